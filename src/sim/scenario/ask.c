/*
 * The requests of a scenario to engines: metadata, keys, events, queries, removals; and invalid data for their ports.
 *
 * The simulation does not record such requests, so this file reports each to the recorder. It also answers queries in
 * place of the program of a node.
 */
#include "base/bytes.h"
#include "base/check.h"
#include "sim/scenario/record.h"
#include "sim/scenario/run.h"
#include "sim/scenario/topics.h"

#include <bruit/event.h>
#include <bruit/query.h>
#include <bruit/status.h>

#include <stdlib.h>
#include <string.h>

static void set_meta(struct br_run_statement *st, uint32_t node, struct bruit_bytes meta)
{
    struct br_run *run = st->run;
    struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    if (!br_run_is_member(run, node) || bruit_sim_condition(run->sim, node) != BRUIT_SIM_RUNNING)
        return;
    if (run->recorder != NULL)
        br_recorder_meta(run->recorder, node, meta, bruit_sim_clock(run->sim, node));
    if (bruit_set_meta(engine, meta, bruit_sim_clock(run->sim, node)) != 0)
        st->shortfall = "an engine has refused the metadata";
    bruit_sim_kick(run->sim, node);
}

/* As an agent with -keyring-file does. */
static void save_keyring(struct br_run *run, uint32_t node, const struct bruit_engine *engine)
{
    struct br_keyring_file *file = run->nodes[node].keyring;
    if (file == NULL && (file = run->nodes[node].keyring = malloc(sizeof *file)) == NULL) {
        br_run_stop_for_memory(run);
        return;
    }
    file->count = 0;
    for (struct bruit_bytes key; (key = bruit_key_get(engine, file->count)).size != 0; file->count++) {
        BR_ASSERT(file->count < BR_KEYRING_FILE_MAX);
        file->keys[file->count] = br_bytes(memcpy(file->bytes[file->count], key.data, key.size), key.size);
    }
}

static void change_key(struct br_run_statement *st, uint32_t node, struct bruit_bytes key)
{
    struct br_run *run = st->run;
    enum br_secret_how how = st->statement->key;
    struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    if (engine == NULL) {
        st->shortfall = "only a running process changes its keyring, and one of its nodes has none at that time";
        return;
    }
    if (run->recorder != NULL)
        br_recorder_key(run->recorder, node, (uint32_t)how, key, bruit_sim_clock(run->sim, node));
    int status = how == BR_SECRET_ADD   ? bruit_key_add(engine, key)
                 : how == BR_SECRET_USE ? bruit_key_use(engine, key)
                                        : bruit_key_remove(engine, key);
    if (status == 0)
        save_keyring(run, node, engine);
    else
        st->shortfall = "one of its nodes has refused it: a key is added before it is used, and the one in use stays";
    st->has_effect |= status == 0 && bruit_key_get(engine, 0).size != 0;
    st->hindrance = "no engine took it: that needs the setting \"keys\", a key is added before it is used, and the one "
                    "in use cannot be removed";
}

/* A datagram from outside, or in the name of another node. */
static void throw_at(struct br_run_statement *st, uint32_t node)
{
    struct br_run *run = st->run;
    const struct br_statement *s = st->statement;
    struct bruit_addr from = {.ip = {192, 0, 2, 1}, .port = 50000, .size = 4}; /* RFC 5737: for examples */
    uint32_t sender = s->has_whom ? br_run_first(run, &s->whom, BRUIT_SIM_NOBODY) : BRUIT_SIM_NOBODY;
    if (sender != BRUIT_SIM_NOBODY)
        from = bruit_sim_addr(run->sim, sender);
    if (bruit_sim_condition(run->sim, node) != BRUIT_SIM_RUNNING)
        return;
    struct bruit_sim_input input = {.type = BRUIT_SIM_IN_DATAGRAM,
                                    .now = bruit_sim_clock(run->sim, node),
                                    .addr = from,
                                    .bytes = {s->text, s->text_size}};
    if (run->recorder != NULL)
        br_recorder_input(run->recorder, run->sim, node, &input);
    (void)bruit_recv_datagram(bruit_sim_engine(run->sim, node), &from, input.bytes, input.now);
    bruit_sim_kick(run->sim, node);
}

static void force_leave(struct br_run_statement *st, uint32_t node, uint32_t subject)
{
    struct br_run *run = st->run;
    bool prunes = st->statement->prunes;
    struct bruit_bytes name = bruit_sim_name(run->sim, subject);
    bruit_time now = bruit_sim_clock(run->sim, node);
    uint32_t request;
    if (run->recorder != NULL)
        br_recorder_forget(run->recorder, node, name, prunes, now);
    run->changed = br_run_now(run);
    run->nodes[subject].forced_out = run->changed + (run->changed == 0); /* 0 would mean never */
    if (bruit_sim_engine(run->sim, subject) != NULL)
        br_run_shock(run, subject); /* It has to refute. */
    int status = bruit_force_leave(bruit_sim_engine(run->sim, node), name, prunes, &request, now);
    if (status == BRUIT_EBUSY)
        st->shortfall = "an engine takes 16 such requests at a time, and refused some; spread them over several times";
}

static void forget(struct br_run_statement *st, uint32_t node)
{
    struct br_run *run = st->run;
    if (!br_run_is_member(run, node) || bruit_sim_condition(run->sim, node) != BRUIT_SIM_RUNNING)
        return;
    for (uint32_t i = 0; i < run->count; i++)
        if (i != node && br_scenario_has(run->scenario, &st->statement->whom, run->scenario->config.seed, i))
            force_leave(st, node, i);
    bruit_sim_kick(run->sim, node);
}

/* ------------------------------------------------------------------ events and queries */

static void send_event(struct br_run_statement *st, uint32_t node)
{
    struct br_run *run = st->run;
    struct bruit_bytes name = {st->statement->text, st->statement->text_size};
    bruit_time now = bruit_sim_clock(run->sim, node);
    uint8_t *payload = calloc(1, (size_t)st->statement->size + 1);
    if (payload == NULL)
        return;
    if (run->recorder != NULL)
        br_recorder_event(run->recorder, node, name, st->statement->size, now);
    int status = bruit_user_event(bruit_sim_engine(run->sim, node), name,
                                  (struct bruit_bytes){payload, (size_t)st->statement->size}, false, now);
    run->nodes[node].refused += status != 0;
    free(payload);
    bruit_sim_kick(run->sim, node);
}

/* Members that join later may answer too, so a count of the answers would prove nothing. */
static bool await_answers(struct br_run *run, uint32_t node)
{
    struct br_run_node *asker = &run->nodes[node];
    if (asker->awaited == NULL && (asker->awaited = calloc(run->capacity, sizeof *asker->awaited)) == NULL)
        return false;
    asker->has_asked_others = false;
    for (uint32_t i = 0; i < run->count; i++) {
        int state = bruit_sim_belief(run->sim, node, i);
        bool is_first_of_name = bruit_sim_named(run->sim, bruit_sim_name(run->sim, i)) == i; /* answers carry names */
        asker->awaited[i] = is_first_of_name && (state == BRUIT_ALIVE || state == BRUIT_SUSPECT);
        asker->has_asked_others |= asker->awaited[i] && !br_run_have_one_name(run, i, node);
    }
    return true;
}

static void follow_own_query(struct br_run *run, uint32_t node, const struct bruit_event *event)
{
    struct br_run_node *asker = &run->nodes[node];
    struct bruit_query_answer answer;
    if (event->type == BRUIT_EVENT_QUERY_DONE) {
        asker->is_answered = memchr(asker->awaited, true, run->count) == NULL;
    } else if (bruit_query_answer_read(event, &answer) == 0) {
        uint32_t from = bruit_sim_named(run->sim, answer.from);
        if (from != BRUIT_SIM_NOBODY)
            asker->awaited[from] = false;
    }
}

static void start_query(struct br_run_statement *st, uint32_t node)
{
    struct br_run *run = st->run;
    bruit_time now = bruit_sim_clock(run->sim, node);
    struct bruit_query_params params = {.struct_size = sizeof params,
                                        .name = {st->statement->text, st->statement->text_size},
                                        .timeout = st->statement->time,
                                        .until = BRUIT_QUERY_UNTIL_RESPONDED};
    if (!await_answers(run, node)) {
        br_run_stop_for_memory(run);
        return;
    }
    if (run->recorder != NULL)
        br_recorder_query(run->recorder, node, params.name, params.timeout, now);
    int status = bruit_query_start(bruit_sim_engine(run->sim, node), &params, &run->nodes[node].query, now);
    run->nodes[node].refused += status != 0;
    run->nodes[node].is_asking = status == 0;
    run->nodes[node].is_answered = false;
    bruit_sim_kick(run->sim, node);
}

/* Expectations of events, by name. */
static void hear(struct br_run *run, uint32_t node, const struct bruit_event *event)
{
    struct bruit_user_event heard;
    if (bruit_event_read(event, &heard) != 0)
        return;
    for (uint32_t i = 0; i < run->scenario->statement_count; i++) {
        struct br_run_statement *st = &run->statements[i];
        const struct br_statement *s = st->statement;
        if (s->verb == BR_EXPECT_HEARD && s->text_size == heard.name.size &&
            memcmp(s->text, heard.name.data, s->text_size) == 0)
            st->subjects[node] = br_run_now(run) >= s->at ? BR_RUN_HEARD_IN_TIME : BR_RUN_HEARD_TOO_EARLY;
    }
}

void br_run_answered(struct br_run *run, uint32_t node, const struct bruit_event *event)
{
    struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    struct bruit_query query;
    if (event->type == BRUIT_EVENT_USER)
        hear(run, node, event);
    else if (event->type == BRUIT_EVENT_TOPIC) /* asks for the next event, so that the hash needs no check */
        (void)bruit_topic_newest(engine);
    else if (event->type == BRUIT_EVENT_TOPIC_UNCHECKED)
        br_run_topic_unchecked(run, node);
    else if (event->type == BRUIT_EVENT_QUERY && bruit_query_read(event, &query) == 0 && !query.is_internal)
        (void)bruit_query_respond(engine, query.handle, (struct bruit_bytes){0},
                                  bruit_sim_clock(run->sim, node));
    else if ((event->type == BRUIT_EVENT_QUERY_RESPONSE || event->type == BRUIT_EVENT_QUERY_DONE) &&
             run->nodes[node].is_asking && event->request == run->nodes[node].query)
        follow_own_query(run, node, event);
}

void br_run_ask(struct br_run_statement *st, uint32_t node)
{
    const struct br_statement *s = st->statement;
    struct bruit_bytes text = {s->text, s->text_size};
    bool can_ask =
        br_run_is_member(st->run, node) && bruit_sim_condition(st->run->sim, node) == BRUIT_SIM_RUNNING;
    switch (s->verb) {
    case BR_ACT_META: set_meta(st, node, text); break;
    case BR_ACT_KEY: change_key(st, node, text); break;
    case BR_ACT_THROW: throw_at(st, node); break;
    case BR_ACT_FORGET: forget(st, node); break;
    case BR_ACT_PUBLISH:
    case BR_ACT_KEEP:
    case BR_ACT_JUDGE: br_run_topic_act(st, node); break;
    case BR_ACT_EVENT:
        if (can_ask)
            send_event(st, node);
        break;
    case BR_ACT_PUT:
        if (can_ask)
            br_run_put(st, node);
        break;
    case BR_ACT_WITHDRAW:
        if (can_ask)
            br_run_withdraw(st->run, node);
        break;
    case BR_ACT_QUERY:
        if (can_ask)
            start_query(st, node);
        break;
    default: break;
    }
}
