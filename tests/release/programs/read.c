/* A member that reads what its input names: read NAME ADDRESS SEED... See ../reads.py for its commands. */
#include <bruit/gate.h>
#include <bruit/thread.h>

#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { NONE, FOUND, PARTIAL, DONE, NO, YES };

static char command[20], name[100];

static bool is(const char *word)
{
    return strcmp(command, word) == 0;
}

static const char *word_for(int result)
{
    static const char *const words[] = {"none", "found", "partial", "done", "false", "true"};
    switch (result) {
    case BRUIT_ENOENT: return "none";
    case BRUIT_EBUSY: return "waits";
    case BRUIT_EFULL: return "fails: full";
    case BRUIT_EUNREACHABLE: return "fails: cut off";
    case BRUIT_EREVOKED: return "fails: revoked";
    case BRUIT_EEXPIRED: return "fails: expired";
    default: return result < 0 ? bruit_strerror(result) : words[result];
    }
}

static int found_if_any(int count)
{
    return count > 0 ? FOUND : count;
}

/* As <bruit/gate.h> says: read first, and then tell the gate. */
static int gated(struct bruit_engine *engine, enum bruit_read read, int result)
{
    uint32_t flags = (result == NONE ? BRUIT_READ_EMPTY : 0) | (strstr(command, "stale") ? BRUIT_READ_STALE : 0);
    int error = bruit_gate(engine, read, bruit_text(name), flags);
    return error != 0 ? error : result;
}

static int ask_engine(void *context, struct bruit_engine *engine, bruit_time now)
{
    struct bruit_service service = {.struct_size = sizeof service, .id = "held", .name = "held", .port = 80};
    struct bruit_aggregate_answer total;
    struct bruit_kv_entry entry;
    bruit_node owner;
    (void)context;
    if (is("hold")) {
        int error = bruit_service_put(engine, &service, now);
        error = error != 0 ? error : bruit_aggregate_publish_number(engine, bruit_text("held"), 1, now);
        return error != 0 ? error : DONE;
    }
    if (is("complete"))
        return bruit_kv_is_complete(engine) ? YES : NO;
    if (is("stale-key"))
        return gated(engine, BRUIT_READ_KEY, bruit_kv_get(engine, bruit_text(name), 0, &entry) == 0);
    if (is("keys") || is("stale-keys"))
        return gated(engine, BRUIT_READ_KEYS, bruit_kv_list(engine, bruit_text(name), bruit_text(""), &entry));
    if (is("services"))
        return found_if_any(bruit_service_count(engine, name, BRUIT_HEALTH_PASSING));
    if (is("owners"))
        return found_if_any(bruit_owner_find(engine, bruit_text(name), &owner, 1));
    if (!is("aggregate"))
        errx(3, "there is no command %s", command);
    int error = bruit_aggregate_ask(engine, bruit_text(name), BRUIT_AGGREGATE_SUM, 0, &total, now);
    return gated(engine, BRUIT_READ_AGGREGATE, error != 0 ? NONE : total.is_exact ? FOUND : PARTIAL);
}

static int answer(struct bruit_thread *member)
{
    if (is("key"))
        return found_if_any(bruit_thread_get(member, bruit_text(name), NULL, 0));
    int error = is("hold") ? bruit_thread_put(member, bruit_text(name), bruit_text("old"), 1, 60 * BRUIT_SECOND) : 0;
    return error != 0 ? error : bruit_thread_call(member, ask_engine, NULL);
}

static void on_event(struct bruit_thread *member, void *context, const struct bruit_event *event)
{
    (void)member, (void)context;
    if (event->type == BRUIT_EVENT_NAME_LOST)
        warnx("minority in name conflict resolution"); /* as the others log it */
}

int main(int argc, char **argv)
{
    const char *files = getenv("READ_TLS"), *memory = getenv("READ_MEMORY");
    char why[300], ca[500], cert[500], key[500];
    struct bruit_thread *member;
    if (argc < 3 || memory == NULL || setvbuf(stdout, NULL, _IOLBF, 0) != 0)
        return 3;
    struct bruit_thread_tls tls = {.ca_file = ca, .cert_file = cert, .key_file = key, .name = "{name}.test"};
    struct bruit_thread_options options = {.on_event = on_event,
                                           .name = argv[1],
                                           .bind = argv[2],
                                           .expects_join = argc > 3,
                                           .kv_memory = strtoull(memory, NULL, 10)};
    if (files != NULL) {
        (void)snprintf(ca, sizeof ca, "%s/ca.pem", files);
        (void)snprintf(cert, sizeof cert, "%s/%s.pem", files, argv[1]);
        (void)snprintf(key, sizeof key, "%s/%s-key.pem", files, argv[1]);
        options.tls = &tls;
    }
    puts("starting");
    if (bruit_thread_start(&member, &options, why, sizeof why) != 0 ||
        (argc > 3 &&
         bruit_thread_join_in_background(member, (const char *const *)argv + 3, NULL, NULL, why, sizeof why) != 0))
        errx(3, "%s", why);
    puts("started");
    while (scanf("%19s %99s", command, name) == 2)
        puts(word_for(answer(member)));
    return 0;
}
