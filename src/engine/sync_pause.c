/*
 * Lets a sync wait for a module: on_sync() of <bruit/module.h>.
 *
 * The stream keeps what it has received, and its deadline runs on. A resumed sync repeats the step at which it paused,
 * with that step's checks, because the view may have changed meanwhile.
 */
#include "base/array.h"
#include "base/check.h"
#include "engine/veto.h"

struct paused_sync {
    struct bruit_sync sync; /* first, for bruit_sync_member() */
    struct br_alloc *alloc;
    struct bruit_member *members;
    uint32_t capacity;
};

static const char *collect_their_member(void *context, const struct bruit_member *member, size_t index)
{
    struct paused_sync *p = context;
    struct bruit_member *all = br_array_reserve(p->alloc, p->members, &p->capacity, (uint32_t)index + 1, sizeof *all);
    if (all == NULL)
        return "no memory";
    p->members = all;
    all[p->sync.member_count++] = *member;
    return NULL;
}

bool br_stream_pause(struct bruit_engine *engine, struct br_stream *stream, const struct br_their_state *theirs,
                     bool join)
{
    const struct bruit_host *host = engine->hosts;
    size_t index = 0;
    while (index < engine->host_count && host[index].hooks.on_sync == NULL)
        index++;
    if (index == engine->host_count || stream->pause == BR_PAUSE_RESUMING)
        return false;
    BR_ASSERT(stream->pause == BR_PAUSE_NONE);
    bool wants_state = theirs == NULL || stream->purpose == BR_STREAM_THEIRS;
    struct paused_sync p = {.sync = {stream->number, join, wants_state, 0}, .alloc = &engine->core.alloc};
    struct bruit_env collector = {.context = &p, .check_merge = collect_their_member};
    stream->pause = theirs == NULL ? BR_PAUSE_BEFORE_REQUEST : BR_PAUSE_BEFORE_MERGE;
    if (theirs != NULL && br_veto_state(&engine->core, &collector, theirs) != NULL)
        br_stream_end(engine, stream, BRUIT_ENOMEM);
    else
        host[index].hooks.on_sync(host[index].state, &p.sync);
    br_alloc_free(p.alloc, p.members, p.capacity * sizeof *p.members);
    return true;
}

const struct bruit_member *bruit_sync_member(const struct bruit_sync *sync, size_t index)
{
    return index < sync->member_count ? &((const struct paused_sync *)sync)->members[index] : NULL;
}

int bruit_sync_resume(struct bruit_engine *engine, uint32_t number, const char *refusal, bruit_time now)
{
    br_engine_input(engine, now);
    struct br_stream *stream = br_streams_find(&engine->streams, number);
    if (stream == NULL || stream->stage == BR_STREAM_CLOSED || stream->pause == BR_PAUSE_NONE)
        return BRUIT_ENOENT;
    BR_ASSERT(stream->pause != BR_PAUSE_RESUMING);
    bool has_theirs = stream->pause == BR_PAUSE_BEFORE_MERGE;
    int status;
    stream->pause = BR_PAUSE_RESUMING;
    stream->refusal = refusal;
    if (has_theirs)
        br_stream_receive(engine, stream);
    else if (refusal != NULL)
        br_stream_end_with(engine, stream, BRUIT_EREFUSED, br_bytes_string(refusal));
    else if ((status = br_stream_send_request(engine, stream)) != 0)
        br_stream_end(engine, stream, status);
    stream->pause = BR_PAUSE_NONE;
    stream->refusal = NULL;
    return 0;
}

void br_streams_end_detached(struct bruit_engine *engine)
{
    for (uint32_t i = 0; i < engine->streams.count; i++) {
        struct br_stream *stream = engine->streams.items[i];
        if (stream->pause == BR_PAUSE_BEFORE_MERGE && stream->connection == BR_CONNECTION_CLOSED)
            br_stream_end(engine, stream, BRUIT_ERESET);
    }
}
