/*
 * Obstacles: signs that a cluster may exist which we cannot ask; see engine/search.h.
 *
 * A silent seed is no obstacle, because the first member of every cluster has silent seeds. But silence does not take
 * a refusal back. An obstacle ends when its address or name gives another answer, or when it is not asked any more.
 * A refusal is remembered beyond that, because the cluster that it has shown does not go away with a seed's address.
 * There is no timer: readers compare `until`.
 */
#include "base/check.h"
#include "base/siphash.h"
#include "base/text.h"
#include "engine/engine.h"

/* A refusal stands until the next round has had its result, with this much to spare. */
#define REFUSAL_SLACK (30 * BRUIT_SECOND)
/* A resolver tries each of its servers and search domains in turn, which can take minutes. */
#define LOOKUP_TIME_MAX (300 * BRUIT_SECOND)
/* The addresses that a lookup has found are contacted within this time. Until then we have not asked them. */
#define CONTACT_DELAY (250 * BRUIT_MILLISECOND)

#define OBSTACLE_WHY_MAX 400

static uint64_t hash_subject(struct bruit_bytes subject)
{
    static const uint8_t key[16] = {0};
    return br_siphash13(key, subject);
}

static struct br_noted_obstacle *find_obstacle(const struct bruit_engine *engine, uint64_t subject)
{
    struct br_noted_obstacle *all = engine->search.obstacles;
    for (size_t i = 0; all != NULL && i < BR_OBSTACLES_MAX; i++)
        if (all[i].subject == subject && (all[i].is_refusal || all[i].until > engine->core.now))
            return &all[i];
    return NULL;
}

/* The next round finds a lookup again, but perhaps not a refusal. */
static bool is_lesser_obstacle(const struct br_noted_obstacle *a, const struct br_noted_obstacle *b)
{
    return a->is_refusal != b->is_refusal ? b->is_refusal : a->until < b->until;
}

/* The place of the least obstacle; NULL without memory. */
static struct br_noted_obstacle *make_obstacle_room(struct bruit_engine *engine)
{
    struct br_search *search = &engine->search;
    if (search->obstacles == NULL)
        search->obstacles = br_alloc_array(&engine->core.alloc, BR_OBSTACLES_MAX, sizeof *search->obstacles);
    struct br_noted_obstacle *first = search->obstacles;
    for (size_t i = 1; first != NULL && i < BR_OBSTACLES_MAX; i++)
        if (is_lesser_obstacle(&search->obstacles[i], first))
            first = &search->obstacles[i];
    return first;
}

/* The end of an obstacle that is seen now and never again. The next result may take `duration`. */
static bruit_time obstacle_end(const struct br_core *core, bruit_time duration)
{
    return br_time_add(core->now, br_time_add(duration, br_time_mul(core->config.retry_interval, 2)));
}

/* Raises the obstacle that `noted` describes, with this text. */
static void raise_obstacle(struct bruit_engine *engine, struct br_noted_obstacle noted, struct br_text *why)
{
    struct br_core *core = &engine->core;
    struct br_noted_obstacle *obstacle = find_obstacle(engine, noted.subject);
    if (obstacle == NULL && (obstacle = make_obstacle_room(engine)) == NULL)
        return;             /* the next round finds it again */
    (void)br_text_end(why); /* may be cut */
    br_buf_drop(&core->alloc, obstacle->why);
    *obstacle = noted;
    obstacle->why = br_buf_new(&core->alloc, br_bytes_string(why->buffer));
}

static void end_obstacle(struct bruit_engine *engine, uint64_t subject, bruit_time delay)
{
    struct br_noted_obstacle *obstacle = find_obstacle(engine, subject);
    if (obstacle == NULL)
        return;
    bruit_time end = br_time_add(engine->core.now, delay);
    obstacle->until = obstacle->is_refusal ? end : br_time_min(obstacle->until, end);
    obstacle->is_certain = obstacle->is_refusal = false;
}

/* A member with another label closes the connection without a word, so that counts too. */
static bool is_refusal(const struct br_stream *stream, int error)
{
    bool has_listed_members = stream->look.answerer.addr.size != 0;
    return br_connection_has_opened(stream->connection) && !has_listed_members &&
           (error == BRUIT_EKEY || error == BRUIT_EREMOTE || error == BRUIT_EVERSION || error == BRUIT_EFORMAT ||
            error == BRUIT_EREFUSED || error == BRUIT_ERESET);
}

void br_obstacles_note_contact(struct bruit_engine *engine, const struct br_stream *stream, int error,
                               struct bruit_bytes text)
{
    const struct bruit_config *config = &engine->core.config;
    char buffer[OBSTACLE_WHY_MAX];
    struct br_text why;
    BR_ASSERT(stream->purpose == BR_STREAM_JOIN || stream->purpose == BR_STREAM_LOOK ||
              stream->purpose == BR_STREAM_SYNC);
    /* The holder of our name is no seed. If it hangs and is killed, its kernel resets the connection like a refusal. */
    if (stream->purpose == BR_STREAM_LOOK && stream->look.reason == BR_LOOK_RIVAL)
        return;
    if (stream->purpose == BR_STREAM_LOOK && stream->look.reason == BR_LOOK_ATTEMPT &&
        stream->look.index == BR_ATTEMPT_UNAWAITED)
        return;
    /* A seed that we have revoked is in no cluster of ours, so it counts as silent. */
    bool is_revoked = error == BRUIT_EKEY && br_bytes_equal(text, br_bytes_text(BR_TLS_PEER_IS_REVOKED));
    bool is_refused = !is_revoked && is_refusal(stream, error);
    if (!is_refused && engine->search.obstacles == NULL)
        return;
    uint64_t subject = hash_subject(br_bytes(stream->peer.ip, stream->peer.size)) + stream->peer.port;
    bruit_time until = obstacle_end(&engine->core, br_time_add(config->stream_timeout, REFUSAL_SLACK));
    /* A look carries no name, so a seed that refuses ours answers it all the same. */
    bool is_silent = error != 0 && (!br_connection_has_opened(stream->connection) || error == BRUIT_ETIMEOUT);
    if (is_silent || (stream->purpose == BR_STREAM_LOOK && br_name_lists_namesake(engine, &stream->own))) {
        struct br_noted_obstacle *refusal = find_obstacle(engine, subject);
        if (refusal != NULL && refusal->is_refusal) /* the seed may return with the state of its cluster */
            refusal->until = until;
        return;
    }
    if (!is_refused) { /* an exchange that broke off is tried for another round */
        end_obstacle(engine, subject, error == 0 ? 0 : config->retry_interval);
        return;
    }
    br_text_init(&why, buffer, sizeof buffer);
    bool is_former = stream->purpose == BR_STREAM_LOOK &&
                     (stream->look.reason == BR_LOOK_ATTEMPT || stream->look.reason == BR_LOOK_RECONNECT);
    const char *who = stream->purpose == BR_STREAM_SYNC ? "the member at " : "the seed ";
    br_text_string(&why, is_former ? "the former member at " : who);
    br_text_addr(&why, &stream->peer);
    br_text_string(&why, " refuses it (");
    if (text.size > 0)
        br_text_escaped(&why, text);
    else
        br_text_string(&why, error == BRUIT_ERESET ? "it closes the connection: check the label and the key"
                                                   : bruit_strerror(error));
    br_text_char(&why, ')');
    struct br_noted_obstacle noted = {.subject = subject, .until = until, .is_certain = true, .is_refusal = true};
    raise_obstacle(engine, noted, &why);
}

void bruit_seeds_note_lookup(struct bruit_engine *engine, struct bruit_bytes seed, enum bruit_lookup outcome,
                             bruit_time now)
{
    char buffer[OBSTACLE_WHY_MAX];
    struct br_text why;
    br_engine_input(engine, now);
    if (outcome == BRUIT_LOOKUP_NO_ADDRESS) {
        br_founding_forget_addresses(engine);
        return;
    }
    /* Later lookups would put the end of the wait off for ever, although the first has had its answer. */
    if (outcome == BRUIT_LOOKUP_BEGUN && engine->search.has_looked_up)
        return;
    engine->search.has_looked_up = outcome != BRUIT_LOOKUP_BEGUN;
    if (outcome == BRUIT_LOOKUP_ANSWERED) {
        end_obstacle(engine, hash_subject(seed), CONTACT_DELAY);
        return;
    }
    br_text_init(&why, buffer, sizeof buffer);
    br_text_string(&why, "the lookup of the seed ");
    br_text_escaped(&why, seed);
    br_text_string(&why, " gets no answer");
    struct br_noted_obstacle noted = {.subject = hash_subject(seed),
                                      .until = obstacle_end(&engine->core, LOOKUP_TIME_MAX),
                                      .is_certain = outcome == BRUIT_LOOKUP_UNANSWERED};
    raise_obstacle(engine, noted, &why);
}

struct br_obstacle br_host_obstacle(const struct bruit_host *host)
{
    return br_search_obstacle(host->engine);
}

struct br_obstacle br_host_lasting_obstacle(const struct bruit_host *host)
{
    const struct br_noted_obstacle *all = host->engine->search.obstacles;
    for (size_t i = 0; all != NULL && i < BR_OBSTACLES_MAX; i++)
        if (all[i].is_refusal)
            return (struct br_obstacle){.until = BRUIT_NEVER, .why = br_buf_bytes(all[i].why), .is_certain = true};
    struct br_obstacle other = br_host_obstacle(host);
    if (other.is_certain || !host->engine->name_wait.has_live_holder)
        return other;
    /* The holder may be alone with the state, and is no peer of ours. Or it has died, and nobody has noticed yet. */
    return (struct br_obstacle){.until = BRUIT_NEVER,
                                .why = br_bytes_text("a member at another address had its name when last asked")};
}

struct br_obstacle br_search_obstacle(const struct bruit_engine *engine)
{
    const struct br_noted_obstacle *all = engine->search.obstacles;
    struct br_obstacle result = {.until = 0};
    for (size_t i = 0; all != NULL && i < BR_OBSTACLES_MAX; i++) {
        result.until = br_time_max(result.until, all[i].until);
        if (all[i].until > engine->core.now && !result.is_certain) {
            result.why = br_buf_bytes(all[i].why);
            result.is_certain = all[i].is_certain;
        }
    }
    return result;
}

uint32_t br_search_refusal_count(const struct bruit_engine *engine)
{
    const struct br_noted_obstacle *all = engine->search.obstacles;
    uint32_t count = 0;
    for (size_t i = 0; all != NULL && i < BR_OBSTACLES_MAX; i++)
        count += all[i].is_refusal && all[i].until > engine->core.now;
    return count;
}

void br_obstacles_fini(struct bruit_engine *engine)
{
    struct br_noted_obstacle *all = engine->search.obstacles;
    if (all == NULL)
        return;
    for (size_t i = 0; i < BR_OBSTACLES_MAX; i++)
        br_buf_drop(&engine->core.alloc, all[i].why);
    br_alloc_free(&engine->core.alloc, all, BR_OBSTACLES_MAX * sizeof *all);
}
