/* The stream below a link: what the driver reports of it, and what the driver is told to do; see link.h. */
#include "base/check.h"
#include "link/parts.h"

/* ---- what the driver reports ---- */

void br_link_opened(struct br_links *links, struct br_link *link, bool offers_tls)
{
    if (link->stage != BR_LINK_OPENING || !br_connection_hear(&link->connection, BR_DRIVER_OPENED))
        return;
    links->core->stats.streams_out++;
    br_link_enter(links, link, BR_LINK_GREETING);
    int status = br_link_greet(links, link, offers_tls);
    if (status != 0)
        br_link_close(links, link, BR_LINK_END_ORDERLY, status);
}

void br_link_sent(struct br_links *links, struct br_link *link)
{
    if (!br_connection_hear(&link->connection, BR_DRIVER_SENT))
        return;
    links->may_owe = true;
    br_frame_free(&link->out, &links->core->alloc);
    br_link_review(links, link);
    br_link_tell_writable(links, link);
}

int br_link_keep(struct br_links *links, struct br_link *link, struct bruit_bytes bytes)
{
    if (bytes.size == 0)
        return 0;
    if (br_buffer_reserve(&link->in, &links->core->alloc, link->in_size + bytes.size) != 0)
        return BRUIT_ENOMEM;
    BR_ASSERT(bytes.data != NULL);
    memcpy(link->in.data + link->in_size, bytes.data, bytes.size);
    link->in_size += bytes.size;
    return 0;
}

void br_link_received(struct br_links *links, struct br_link *link, struct bruit_bytes bytes)
{
    link->bytes_in += bytes.size;
    if (link->stage == BR_LINK_GREETING)
        br_link_read_answer(links, link, bytes);
    else if (link->stage == BR_LINK_CONFIRMING || (link->stage == BR_LINK_UP && !link->is_superseded))
        br_link_read_records(links, link, bytes);
}

void br_link_closed(struct br_links *links, struct br_link *link, int error)
{
    (void)br_connection_hear(&link->connection, BR_DRIVER_CLOSED);
    if ((link->stage == BR_LINK_UP && link->is_superseded) ||
        br_link_wait_for_guest(links, link, error == 0 ? BRUIT_ERESET : error)) {
        link->number = 0; /* the link stays, until another one takes its place or its timer ends it */
        br_frame_free(&link->out, &links->core->alloc);
        return;
    }
    if (link->stage <= BR_LINK_UP) {
        bool is_fin = error == 0 && link->stage == BR_LINK_UP;
        br_link_detach(links, link, BR_LINK_CLOSED, is_fin ? BR_LINK_END_FIN : BR_LINK_END_ERROR,
                       error == 0 ? BRUIT_ERESET : error);
    }
    br_link_free(links, link);
}

/* ---- what the driver is told ---- */

/*
 * We must not call the listener while the driver pulls. So if we cannot write a record, we leave it to the next
 * tick to end the link.
 */
static void write_owed(struct br_links *links, struct br_link *link)
{
    if (link->out.bytes.size == 0 && link->stage == BR_LINK_CLOSING && link->farewell != BR_BYE_NONE)
        br_link_write_bye(link);
    if (link->out.bytes.size > 0 || link->has_failed || br_link_write_record(links, link) == 0)
        return;
    link->has_failed = true;
    br_link_set_timer(links, &link->deadline, 0);
}

static bool take_link_op(struct br_links *links, struct br_link *link, struct bruit_stream_op *out)
{
    *out = (struct bruit_stream_op){.stream = link->number, .to = link->peer};
    if (link->stage == BR_LINK_OPENING && link->connection == BR_CONNECTION_OWED) {
        (void)br_connection_tell(&link->connection, BRUIT_STREAM_OPEN, out);
        out->stream = link->number = links->listener->number(links->context);
        BR_ASSERT(link->number != 0);                /* 0 means that a link has no stream */
        br_link_enter(links, link, BR_LINK_OPENING); /* its time begins only now */
        return true;
    }
    if (link->stage != BR_LINK_CLOSED) {
        if (link->connection == BR_CONNECTION_SENDING)
            return false;
        write_owed(links, link);
        if (link->out.bytes.size > 0) {
            out->bytes = link->out.bytes;
            out->is_link = true;
            out->is_watched = link->purpose == BR_LINK_WATCH;
            link->bytes_out += out->bytes.size;
            return br_connection_tell(&link->connection, BRUIT_STREAM_SEND, out);
        }
        if (link->stage != BR_LINK_CLOSING)
            return false;
    }
    bool is_told = br_connection_tell(&link->connection, BRUIT_STREAM_CLOSE, out);
    br_link_free(links, link);
    return is_told;
}

bool br_links_next_op(struct br_links *links, struct bruit_stream_op *out)
{
    for (uint32_t i = links->count; i > 0 && links->may_owe; i--)
        if (take_link_op(links, links->items[i - 1], out))
            return true;
    links->may_owe = false;
    return false;
}
