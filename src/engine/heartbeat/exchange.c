/*
 * Heartbeat gossip: the message of a stream, which each side sends once; exchange.c is the same for SWIM.
 *
 * When a member joins or reconnects, the message contains all live members with their content, and the document of the
 * modules (document.h). In a periodic exchange it is the document only, since gossip spreads everything else. Entries
 * are treated like those of a datagram, but not answered.
 */
#include "base/check.h"
#include "engine/heartbeat/core.h"
#include "engine/document.h"

/* ---- writing ---- */

static bool is_told(const struct br_core *core, uint32_t slot)
{
    return br_view_is_listed(&core->view, slot) && core->view.state[slot] == BRUIT_ALIVE;
}

static void write_members(struct bruit_engine *engine, struct br_writer *w)
{
    const struct br_core *core = &engine->core;
    struct br_heartbeat_content content;
    for (uint32_t slot = 1; slot < core->view.used; slot++) {
        if (!is_told(core, slot))
            continue;
        struct br_heartbeat_entry entry =
            br_heartbeat_content_of(engine, slot, 0, 0, sizeof content.items, &content);
        if (entry.version != 0)
            br_heartbeat_entry_encode(w, &entry);
    }
}

/* The largest entry of a member without its items. Its fragment has the identity; all the rest is below 96 bytes. */
#define MEMBER_SIZE_MAX(core, slot) (96 + (size_t)br_core_fragment(core, slot)->size)

static size_t members_size_max(const struct br_core *core)
{
    size_t size = 0;
    for (uint32_t slot = 1; slot < core->view.used; slot++)
        if (is_told(core, slot))
            size += MEMBER_SIZE_MAX(core, slot) +
                    (br_items_find(&core->items, slot) == NULL ? 0 : BR_ITEMS_ENCODED_MAX);
    return size;
}

int br_heartbeat_state_write(struct bruit_engine *engine, bool join, struct br_buffer *out,
                             struct bruit_bytes *message)
{
    struct bruit_document document;
    int status = br_document_export(&document, engine, join);
    uint8_t buffer[BR_DATACENTER_MARK_MAX];
    struct bruit_bytes mark = br_datacenter_mark(engine, buffer);
    uint32_t document_size = (uint32_t)document.size + br_heartbeat_mark_size(mark);
    size_t size = BR_HEARTBEAT_STATE_HEADER + document_size + (join ? members_size_max(&engine->core) : 0);
    if (status == 0)
        status = br_buffer_reserve(out, &engine->core.alloc, size);
    if (status == 0) {
        struct br_writer w;
        struct br_heartbeat_header header = {.join = join, .document_size = document_size};
        br_writer_init(&w, out->data, size);
        br_heartbeat_state_encode(&w, &header);
        if (join)
            write_members(engine, &w);
        header.blocks_size = (uint32_t)(br_writer_size(&w) - BR_HEARTBEAT_STATE_HEADER);
        br_write_bytes(&w, br_bytes(document.buffer.data, document.size));
        br_heartbeat_mark_encode(&w, mark);
        BR_ASSERT(!w.failed);
        *message = br_writer_bytes(&w);
        br_writer_rewind(&w, 0);
        br_heartbeat_state_encode(&w, &header);
        engine->sync.doc_size = (uint32_t)document.size;
    }
    br_document_free(&document);
    return status;
}

/* ---- merging ---- */

int br_heartbeat_state_merge(struct bruit_engine *engine, const struct br_heartbeat_header *header,
                             struct bruit_bytes rest, bool active)
{
    BR_ASSERT((uint64_t)header->blocks_size + header->document_size <= rest.size);
    struct br_heartbeat_exchange x = {.engine = engine, .kind = BR_HEARTBEAT_DELTA};
    struct br_heartbeat_block block;
    struct br_reader r;
    br_reader_init(&r, br_bytes(rest.data, header->blocks_size));
    if (br_heartbeat_check(r) != 0) {
        br_core_drop(&engine->core, BRUIT_DROP_MALFORMED);
        return BRUIT_EFORMAT;
    }
    int status = 0;
    int type;
    br_writer_init(&x.answer, NULL, 0);
    br_writer_fail(&x.answer); /* there is no answer */
    while (status == 0 && (type = br_heartbeat_block_decode(&block, &r)) > 0)
        if (type == BR_HEARTBEAT_BLOCK_ENTRY)
            status = br_heartbeat_claim(&x, &block.entry);
    struct bruit_bytes document = br_bytes(rest.data + header->blocks_size, header->document_size);
    document.size -= br_heartbeat_mark_size(br_heartbeat_mark_find(document));
    if (status == 0 && document.size > 0)
        br_document_merge(engine, document, header->join, active);
    return status;
}
