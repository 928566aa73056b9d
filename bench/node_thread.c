/*
 * The member in C that matrix.py times. rows/lab.py describes the orders that it takes.
 *
 * An operation has a function of the engine, one of <bruit/thread.h>, or both. "c:OP" repeats the first within a call.
 * "OP" repeats the second, or else makes a call for each time.
 */
#include <bruit/aggregate.h>
#include <bruit/coord.h>
#include <bruit/delegate.h>
#include <bruit/heartbeat.h>
#include <bruit/keys.h>
#include <bruit/owner.h>
#include <bruit/service.h>
#include <bruit/thread.h>

#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TIMEOUT (20 * BRUIT_SECOND)
#define BATCH 100 /* operations in one call, after which the member may send */
#define DRAWN_MAX 200000
#define VALUE_SIZE 100

static struct bruit_thread *member;
static const char *own_name;
static unsigned seed, turn, number;
static char text[256], keys[DRAWN_MAX][16], names[DRAWN_MAX][16], why[300];
static uint8_t filler[1 << 20];
static struct bruit_topic_reader reader;
static uint64_t change_cursor;
static sem_t updated, heard, answered, installed, changed;

static void require(bool holds, const char *what)
{
    if (holds)
        return;
    (void)fprintf(stderr, "node_thread: %s\n", what);
    exit(1);
}

static int done(int error)
{
    return error == 0 ? 1 : error;
}
static int await(sem_t *event)
{
    return done(sem_wait(event));
}
static unsigned mix(unsigned i)
{
    return i * 2654435761u + seed;
}
static struct bruit_bytes key(void)
{
    return bruit_text(keys[turn % number]);
}
static struct bruit_bytes value(void)
{
    return (struct bruit_bytes){filler, VALUE_SIZE};
}

/* Each differs from the one before it, so that no change is skipped as a repeat. */
static struct bruit_bytes payload(void)
{
    return (struct bruit_bytes){filler + turn % 26, number};
}

/* ------------------------------------------------------------------ functions of the engine */

#define ENGINE(name) \
    static int name(__attribute__((unused)) struct bruit_engine *engine, __attribute__((unused)) bruit_time now)

ENGINE(list_members)
{
    struct bruit_status_member each;
    int count = 0;
    for (size_t at = 0; bruit_status_next(engine, &at, &each);)
        count++;
    return count;
}

ENGINE(set_tags)
{
    uint8_t meta[BRUIT_META_MAX] = {0xff, 0x81, 0xa1, 't', 0xda, (uint8_t)(number >> 8), (uint8_t)number};
    memcpy(meta + 7, payload().data, number);
    return done(bruit_set_meta(engine, (struct bruit_bytes){meta, 7 + number}, now));
}

ENGINE(force_leave)
{
    uint32_t request;
    return done(bruit_force_leave(engine, bruit_text(text), false, &request, now));
}

ENGINE(reach)
{
    struct bruit_reach out;
    bruit_reach_get(engine, &out);
    return out.total > 0;
}

ENGINE(round_trip)
{
    struct bruit_coordinate ours, theirs;
    return bruit_coord_get(engine, bruit_text(own_name), &ours) == 0 &&
           bruit_coord_get(engine, bruit_text(text), &theirs) == 0 && bruit_coord_distance(&ours, &theirs) > 0;
}

ENGINE(stats)
{
    struct bruit_stats out;
    bruit_stats_get(engine, &out);
    return out.memory > 0;
}

ENGINE(set_heartbeat)
{
    return done(bruit_heartbeat_set(engine, bruit_text("k"), payload(), 0, now));
}
ENGINE(set_state)
{
    return done(bruit_delegate_set_state(engine, payload()));
}
ENGINE(broadcast)
{
    return done(bruit_delegate_broadcast(engine, bruit_text("b"), payload(), now));
}

ENGINE(list_topics)
{
    struct bruit_topic_info each;
    size_t count = 0;
    while (bruit_topic_get(engine, count, &each))
        count++;
    return (int)count;
}

ENGINE(get)
{
    struct bruit_kv_entry entry;
    return bruit_kv_get(engine, key(), 0, &entry) == 0 ? (int)entry.value.size : 0;
}

ENGINE(put)
{
    return done(bruit_kv_put(engine, key(), value(), NULL, NULL, now));
}

ENGINE(list_folder)
{
    struct bruit_kv_entry entry = {0};
    int count = 0;
    while (bruit_kv_list(engine, bruit_text("app/07/"), entry.key, &entry))
        count++;
    return count;
}

ENGINE(register_instance)
{
    unsigned i = turn % number;
    struct bruit_service service = {
        .struct_size = sizeof service, .name = names[i / 3], .id = keys[i] + 7, .port = (uint16_t)(1 + turn / number)};
    return done(bruit_service_put(engine, &service, now));
}

ENGINE(find)
{
    const char *name = names[mix(turn) % (number / 3)];
    int count = 0;
    for (const struct bruit_instance *each = NULL; (each = bruit_service_next_named(engine, name, each)) != NULL;)
        count += each->health == BRUIT_HEALTH_PASSING;
    return count;
}

ENGINE(owner)
{
    bruit_node found;
    return bruit_owner_find(engine, key(), &found, 1);
}

ENGINE(owners_among)
{
    struct bruit_owner_tag tag = {bruit_text("role"), bruit_text("worker")};
    bruit_node found[2];
    return bruit_owner_find_among(engine, key(), &tag, 1, found, 2);
}

ENGINE(count_zones)
{
    struct bruit_aggregate_answer answer;
    int error = bruit_aggregate_ask(engine, bruit_text("tag:zone"), BRUIT_AGGREGATE_DISTINCT, 0, &answer, now);
    return error == 0 ? (int)(answer.value + 0.5) : error;
}

/* ------------------------------------------------------------------ parts of other operations */

#define CALLBACK(name)                                                                  \
    static int name(__attribute__((unused)) void *context, struct bruit_engine *engine, \
                    __attribute__((unused)) bruit_time now)

CALLBACK(check_topics)
{
    return bruit_topic_check(engine, bruit_text("t"), true, now);
}

CALLBACK(accept_all)
{
    struct bruit_topic_message message;
    while (bruit_topic_next_unchecked(engine, &message))
        require(bruit_topic_judge(engine, message.cursor, BRUIT_TOPIC_ACCEPT, now) == 0, "cannot judge");
    return 0;
}

CALLBACK(ask_to_install)
{
    uint32_t request;
    return bruit_keys_ask(engine, BRUIT_KEYS_INSTALL, (struct bruit_bytes){filler, 32}, &request, now);
}

CALLBACK(next_change)
{
    struct bruit_kv_change change;
    bool has_one = bruit_kv_next_change(engine, change_cursor, bruit_text("app/"), &change);
    change_cursor = change.cursor;
    return has_one;
}

static void on_event(struct bruit_thread *thread, void *context, const struct bruit_event *event)
{
    (void)context;
    struct bruit_query query;
    if (event->type == BRUIT_EVENT_STATUS && event->changes == BRUIT_MEMBER_UPDATE)
        (void)sem_post(&updated);
    else if (event->type == BRUIT_EVENT_USER)
        (void)sem_post(&heard);
    else if (event->type == BRUIT_EVENT_KEYS_DONE)
        (void)sem_post(&installed);
    else if (event->type == BRUIT_EVENT_KV_CHANGED)
        (void)sem_post(&changed);
    else if (event->type == BRUIT_EVENT_TOPIC_UNCHECKED)
        (void)bruit_thread_call(thread, accept_all, NULL);
    else if (event->type == BRUIT_EVENT_QUERY && bruit_query_read(event, &query) == 0 && !query.is_internal &&
             bruit_thread_respond(thread, query.handle, query.payload) == 0)
        (void)sem_post(&answered);
}

/* ------------------------------------------------------------------ functions of <bruit/thread.h> */

static int draw(void)
{
    require(number <= DRAWN_MAX, "too many keys or instances");
    for (unsigned i = 0; i < number; i++) {
        (void)snprintf(keys[i], sizeof keys[i], "app/%02u/%08x", i % 100, mix(i));
        (void)snprintf(names[i], sizeof names[i], "app%u", i);
    }
    turn = UINT32_MAX; /* the next operation has the turn 0 */
    return 1;
}

static void look_at(void *context, const struct bruit_member *each)
{
    (void)context, (void)each;
}

static int members(void)
{
    return bruit_thread_members(member, look_at, NULL);
}
static int join(void)
{
    return done(bruit_thread_join(member, text, TIMEOUT, why, sizeof why));
}
static int leave(void)
{
    return done(bruit_thread_stop(member, BRUIT_STOP_LEAVE, TIMEOUT, why, sizeof why));
}
static int restart(void)
{
    return done(bruit_thread_stop(member, BRUIT_STOP_RESTART, TIMEOUT, why, sizeof why));
}
static int follow(void)
{
    return await(&updated);
}
static int install(void)
{
    return bruit_thread_call(member, ask_to_install, NULL) == 0 && await(&installed);
}
static int send_event(void)
{
    return done(bruit_thread_send(member, "e", payload()));
}
static int hear(void)
{
    return await(&heard);
}
static int ask(void)
{
    return bruit_thread_ask(member, "q", payload(), TIMEOUT, NULL, NULL) == 2;
}
static int answer(void)
{
    return await(&answered);
}
static int publish(void)
{
    return done(bruit_thread_publish(member, "t", payload(), TIMEOUT));
}
static int subscribe(void)
{
    return done(bruit_thread_topic_subscribe(member, &reader, "t", 0));
}
static int validate(void)
{
    return bruit_thread_call(member, check_topics, NULL) == 0 && subscribe();
}
static int open_topic(void)
{
    return done(bruit_thread_publish(member, keys[turn % number], value(), TIMEOUT));
}
static int thread_put(void)
{
    return done(bruit_thread_put(member, key(), value(), 0, TIMEOUT));
}

static int thread_get(void)
{
    char copy[VALUE_SIZE];
    return bruit_thread_get(member, key(), copy, sizeof copy);
}

static int flush(void)
{
    int error = bruit_thread_put(member, bruit_text("app/k"), payload(), 1, TIMEOUT);
    return done(error != 0 ? error : bruit_thread_flush(member, TIMEOUT, why, sizeof why));
}

static int watch(void)
{
    while (bruit_thread_call(member, next_change, NULL) == 1)
        continue;
    return 1;
}

static int await_change(void)
{
    while (bruit_thread_call(member, next_change, NULL) == 0)
        (void)await(&changed);
    return 1;
}

static int add_note(void)
{
    uint8_t note[8192];
    FILE *file = fopen(text, "rb");
    require(file != NULL, "cannot open the revocation record");
    size_t size = fread(note, 1, sizeof note, file);
    (void)fclose(file);
    return done(bruit_thread_tls_add_note(member, (struct bruit_bytes){note, size}));
}

static int read_topic(void)
{
    struct bruit_topic_message *message = NULL;
    int error = bruit_thread_topic_read(member, &reader, TIMEOUT, &message);
    int result = error != 0 ? error : message->payload.size == number;
    free(message);
    return result;
}

static int request(void)
{
    struct bruit_bytes *reply = NULL;
    int error = bruit_thread_request(member, text, payload(), TIMEOUT, &reply);
    int result = error != 0 ? error : reply->size == number;
    free(reply);
    return result;
}

static int serve(void)
{
    struct bruit_direct_message *message = NULL;
    int error = bruit_thread_receive(member, TIMEOUT, &message);
    if (error == 0)
        error = bruit_thread_answer(member, message->handle, message->payload);
    free(message);
    return done(error);
}

/* ------------------------------------------------------------------ orders */

static const struct operation {
    const char *name;
    int (*of_engine)(struct bruit_engine *engine, bruit_time now);
    int (*of_thread)(void);
    bool is_read; /* bruit_thread_inspect() may make its call */
} operations[] = {
    {"draw", NULL, draw, false},
    {"members", list_members, members, false},
    {"join", NULL, join, false},
    {"leave", NULL, leave, false},
    {"restart", NULL, restart, false},
    {"flush", NULL, flush, false},
    {"tags", set_tags, NULL, false},
    {"follow", NULL, follow, false},
    {"force-leave", force_leave, NULL, false},
    {"reach", reach, NULL, true},
    {"rtt", round_trip, NULL, true},
    {"stats", stats, NULL, true},
    {"heartbeat", set_heartbeat, NULL, false},
    {"install", NULL, install, false},
    {"note", NULL, add_note, false},
    {"event", NULL, send_event, false},
    {"hear", NULL, hear, false},
    {"ask", NULL, ask, false},
    {"answer", NULL, answer, false},
    {"publish", NULL, publish, false},
    {"subscribe", NULL, subscribe, false},
    {"validate", NULL, validate, false},
    {"read", NULL, read_topic, false},
    {"open-topic", NULL, open_topic, false},
    {"topics", list_topics, NULL, true},
    {"request", NULL, request, false},
    {"serve", NULL, serve, false},
    {"get", get, thread_get, false},
    {"put", put, thread_put, false},
    {"list", list_folder, NULL, true},
    {"watch", NULL, watch, false},
    {"changed", NULL, await_change, false},
    {"register", register_instance, NULL, false},
    {"find", find, NULL, true},
    {"owner", owner, NULL, true},
    {"among", owners_among, NULL, true},
    {"zones", count_zones, NULL, true},
    {"state", set_state, NULL, false},
    {"broadcast", broadcast, NULL, false},
};

struct order {
    const struct operation *operation;
    unsigned left, batch;
    long sum;
};

static void record(struct order *order, int result)
{
    require(result >= 0, result >= 0 || *why ? why : bruit_strerror(result));
    order->sum += result;
    order->left--;
    turn++;
}

static int run_batch(void *context, struct bruit_engine *engine, bruit_time now)
{
    struct order *order = context;
    for (unsigned i = 0; i < order->batch && order->left > 0; i++)
        record(order, order->operation->of_engine(engine, now));
    return 0;
}

static long obey(const char *name, unsigned count)
{
    bool is_batched = strncmp(name, "c:", 2) == 0;
    struct order order = {.left = count, .batch = is_batched ? BATCH : 1};
    for (size_t i = 0; i < sizeof operations / sizeof *operations; i++)
        if (strcmp(operations[i].name, name + 2 * is_batched) == 0)
            order.operation = &operations[i];
    require(order.operation != NULL && (!is_batched || order.operation->of_engine != NULL), "unknown operation");
    while (order.left > 0) {
        if (!is_batched && order.operation->of_thread != NULL)
            record(&order, order.operation->of_thread());
        else if (order.operation->is_read)
            require(bruit_thread_inspect(member, run_batch, &order) == 0, "the member has stopped");
        else
            require(bruit_thread_call(member, run_batch, &order) == 0, "the member has stopped");
    }
    return order.sum;
}

static void start(const char *address)
{
    const char *mode = getenv("NODE_MODE");
    struct bruit_config config;
    bruit_config_lan(&config);
    config.watch = BRUIT_WATCH_ON;
    if (mode != NULL && strcmp(mode, "memberlist") == 0) {
        static const struct bruit_module *const modules[] = {&bruit_delegate_module};
        bruit_config_memberlist(&config);
        config.modules = modules;
        config.module_count = 1;
    }
    if (mode != NULL && strcmp(mode, "heartbeat") == 0)
        config.detector = BRUIT_DETECTOR_HEARTBEAT;
    struct bruit_thread_tls tls = {getenv("NODE_CA"), getenv("NODE_CERT"), getenv("NODE_CERT_KEY"),
                                   "{name}.bench.example", 0};
    struct bruit_thread_options options = {.name = own_name,
                                           .bind = address,
                                           .config = &config,
                                           .on_event = on_event,
                                           .kv_memory = 512u << 20,
                                           .data_dir = getenv("NODE_DATA_DIR"),
                                           .gossip_key = getenv("NODE_KEY"),
                                           .tls = tls.ca_file != NULL ? &tls : NULL};
    require(bruit_thread_start(&member, &options, why, sizeof why) == 0, why);
    (void)bruit_thread_listen(member, true); /* plain memberlist has no inbox */
}

int main(int argc, char **argv)
{
    require(argc == 4, "usage: node_thread NAME ADDRESS SEED");
    own_name = argv[1];
    seed = (unsigned)strtoul(argv[3], NULL, 10);
    for (size_t i = 0; i < sizeof filler; i++)
        filler[i] = (uint8_t)('a' + i % 26);
    sem_t *events[] = {&updated, &heard, &answered, &installed, &changed};
    for (size_t i = 0; i < 5; i++)
        require(sem_init(events[i], 0, 0) == 0, "no semaphores");
    start(argv[2]);
    char name[32], count[16], size[16];
    for (long sum = 0; printf("%ld\n", sum) > 0 && fflush(stdout) == 0;) {
        if (scanf("%31s %15s %15s %255s", name, count, size, text) != 4)
            break;
        number = (unsigned)strtoul(size, NULL, 10);
        sum = obey(name, (unsigned)strtoul(count, NULL, 10));
    }
    return 0;
}
