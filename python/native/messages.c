/* The operations on messages, which stay in the engine until Python pulls them. */
#include "operations.h"

#include "base/check.h"

/* ---- topics ---- */

static int publish_message(struct br_py_context *c)
{
    int error = bruit_topic_publish(c->engine, c->call->name, c->call->value, c->now);
    if (error != 0 && error != BRUIT_EFULL) {
        br_thread_explain_publish(error, c->why);
        return error;
    }
    br_pack_bool(c->out, NULL, error == 0);
    return 0;
}

/* Python lends its reader for the call, and takes back a changed one. */
static struct bruit_topic_reader *reader_of(const struct br_py_context *c)
{
    BR_ASSERT(c->call->options != NULL);
    return (struct bruit_topic_reader *)(uintptr_t)c->call->options; /* NOLINT(performance-no-int-to-ptr) */
}

static int subscribe_reader(struct br_py_context *c)
{
    bruit_time waited = c->call->number < c->now ? c->call->number : c->now;
    return bruit_topic_subscribe(c->engine, reader_of(c), c->call->name, reader_of(c)->flags, c->now - waited);
}

static void pack_message(struct br_blob *out, const struct bruit_topic_message *message)
{
    br_pack_array(out, NULL, 8);
    br_pack_text(out, NULL, message->topic);
    br_py_pack_bytes(out, message->payload);
    br_pack_text(out, NULL, message->publisher);
    br_pack_uint(out, NULL, message->feed);
    br_pack_uint(out, NULL, message->number);
    br_pack_float(out, NULL, (double)message->age / BRUIT_SECOND);
    br_pack_string(out, NULL, bruit_gap_text(message->gap));
    br_pack_uint(out, NULL, message->lost);
}

bool br_py_pack_messages(struct br_blob *out, struct bruit_engine *engine, struct bruit_topic_reader *reader,
                         bruit_time now)
{
    struct bruit_topic_message message;
    uint32_t count = 0;
    while (out->size < BR_PY_PAGE_SIZE && bruit_topic_read(engine, reader, &message, now)) {
        if (count++ == 0)
            br_py_begin_array(out);
        pack_message(out, &message);
    }
    if (count > 0)
        br_py_end_array(out, count);
    return count > 0;
}

static int set_checked(struct br_py_context *c)
{
    const uint32_t *flags = c->call->options;
    BR_ASSERT(flags != NULL);
    int error = (*flags & BRUIT_TOPIC_EXACT ? bruit_topic_check_exact : bruit_topic_check)(
        c->engine, c->call->name, c->call->number != 0, c->now);
    if (error == BRUIT_EFULL)
        (void)snprintf(c->why, sizeof c->why, "at most %d topics have a check: subscribe to a common prefix",
                       BRUIT_TOPIC_CHECKS_MAX);
    return error;
}

static int take_unchecked(struct br_py_context *c)
{
    struct bruit_topic_message message;
    if (bruit_topic_next_unchecked(c->engine, &message)) {
        br_pack_uint(c->out, NULL, message.cursor);
        pack_message(c->out, &message);
    }
    return 0;
}

static int judge_message(struct br_py_context *c)
{
    const enum bruit_topic_verdict *verdict = c->call->options;
    BR_ASSERT(verdict != NULL);
    int error = bruit_topic_judge(c->engine, c->call->number, *verdict, c->now);
    return error == BRUIT_ENOENT ? 0 : error; /* the message no longer waits */
}

static int list_topics(struct br_py_context *c)
{
    struct bruit_topic_info info;
    for (size_t i = 0; bruit_topic_get(c->engine, i, &info); i++) {
        br_pack_array(c->out, NULL, 6);
        br_pack_text(c->out, NULL, info.name);
        br_pack_uint(c->out, NULL, info.publishers);
        br_pack_uint(c->out, NULL, info.messages);
        br_pack_uint(c->out, NULL, info.lost);
        br_pack_float(c->out, NULL, info.rate);
        br_pack_float(c->out, NULL, (double)info.lag / BRUIT_SECOND);
    }
    return 0;
}

/* ---- direct messages ---- */

static int start_direct(struct br_py_context *c, bool is_request)
{
    const struct br_py_call *call = c->call;
    uint32_t request = 0;
    int error = is_request ? bruit_direct_request(c->engine, call->name, call->value, call->number, &request, c->now)
                           : bruit_direct_send(c->engine, call->name, call->value, call->number, &request, c->now);
    br_pack_uint(c->out, NULL, (uint64_t)-error);
    br_pack_uint(c->out, NULL, request);
    return 0;
}

static int send_direct(struct br_py_context *c)
{
    return start_direct(c, false);
}

static int request_direct(struct br_py_context *c)
{
    return start_direct(c, true);
}

static int cancel_direct(struct br_py_context *c)
{
    return bruit_direct_cancel(c->engine, (uint32_t)c->call->number, c->now);
}

static int set_listening(struct br_py_context *c)
{
    return bruit_direct_listen(c->engine, c->call->number != 0, c->now);
}

static int take_direct(struct br_py_context *c)
{
    struct bruit_direct_message message;
    if (bruit_direct_next(c->engine, &message, c->now)) {
        br_py_pack_bytes(c->out, message.payload);
        br_pack_text(c->out, NULL, message.from);
        br_py_pack_addr(c->out, &message.addr);
        br_pack_uint(c->out, NULL, message.handle);
    }
    return 0;
}

static int explain_answer(struct br_py_context *c, int error)
{
    if (error == BRUIT_ETOOBIG)
        (void)snprintf(c->why, sizeof c->why, "an answer has at most %d bytes", BRUIT_DIRECT_SIZE_MAX);
    if (error == BRUIT_EFULL)
        (void)snprintf(c->why, sizeof c->why, "too many bytes of answers wait for the network: try again");
    br_pack_bool(c->out, NULL, error == 0);
    return error == BRUIT_ERESET ? 0 : error;
}

static int answer_direct(struct br_py_context *c)
{
    return explain_answer(c, bruit_direct_respond(c->engine, c->call->number, c->call->value, c->now));
}

static int fail_direct(struct br_py_context *c)
{
    return explain_answer(c, bruit_direct_fail(c->engine, c->call->number, c->call->value, c->now));
}

/* ---- memberlist's delegate ---- */

static int broadcast_plain(struct br_py_context *c)
{
    int error = bruit_delegate_broadcast(c->engine, c->call->name, c->call->value, c->now);
    if (error == BRUIT_EINVAL || error == BRUIT_ETOOBIG)
        (void)snprintf(c->why, sizeof c->why, "a broadcast has 1 to some 1,300 bytes: direct.send() takes more");
    if (error == BRUIT_EFULL)
        (void)snprintf(c->why, sizeof c->why, "%d broadcasts wait for gossip: try again later", BRUIT_QUEUE_MAX);
    return error;
}

static int set_plain_state(struct br_py_context *c)
{
    int error = bruit_delegate_set_state(c->engine, c->call->value);
    if (error == BRUIT_ETOOBIG)
        (void)snprintf(c->why, sizeof c->why, "the state has at most %d bytes", BRUIT_DELEGATE_STATE_MAX);
    return error;
}

const struct br_py_operation br_py_message_operations[] = {
    {"publish", publish_message, &bruit_topic_module, BR_PY_INPUT},   /* name, value -> false for back-pressure */
    {"subscribe", subscribe_reader, &bruit_topic_module, BR_PY_READ}, /* name, number: how long ago, options: reader */
    {"check", set_checked, &bruit_topic_module, BR_PY_INPUT}, /* name, number: is checked, options: reader's flags */
    {"unchecked", take_unchecked, &bruit_topic_module, BR_PY_INPUT}, /* -> ticket and message, or nothing */
    {"judge", judge_message, &bruit_topic_module, BR_PY_INPUT},      /* number: ticket, options: verdict */
    {"topics", list_topics, &bruit_topic_module, BR_PY_READ},        /* -> topics */

    /* name, value, number: timeout -> error, request */
    {"send direct", send_direct, &bruit_direct_module, BR_PY_INPUT},
    {"request direct", request_direct, &bruit_direct_module, BR_PY_INPUT}, /* the same */
    {"cancel direct", cancel_direct, &bruit_direct_module, BR_PY_INPUT},   /* number: request */
    {"listen", set_listening, &bruit_direct_module, BR_PY_INPUT},          /* number: is listening */
    {"take direct", take_direct, &bruit_direct_module, BR_PY_INPUT},       /* -> the message's fields, or nothing */
    {"answer direct", answer_direct, &bruit_direct_module, BR_PY_INPUT},   /* number: handle, value -> is the link up */
    {"fail direct", fail_direct, &bruit_direct_module, BR_PY_INPUT},       /* the same */

    {"broadcast", broadcast_plain, &bruit_delegate_module, BR_PY_QUICK}, /* name, value */
    {"set state", set_plain_state, &bruit_delegate_module, BR_PY_INPUT}, /* value */
    {0},
};
