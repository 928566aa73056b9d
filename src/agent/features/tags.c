/* Changes of our own tags, by the command `tags` or by a reload. */
#include "agent/features/list.h"

#include "agent/disk/saved.h"
#include "agent/features/reload.h"
#include "text/weight.h"
#include "text/why.h"

/* What a call waits for; its `id`. */
enum { AWAITS_BROADCAST, AWAITS_DISK };

struct tags {
    struct br_calls calls;
    uv_timer_t timeout;
    struct br_saver saver;
    uint8_t meta[BRUIT_META_MAX]; /* the tags that are being saved; they are published afterwards */
    size_t meta_size;
    uint8_t configured[BRUIT_META_MAX]; /* the tags that the configuration had when it was last applied */
    size_t configured_size;
};

struct tags_args {
    struct br_mp_list deleted, changed;
};

static const struct br_mp_field tags_fields[] = {
    BR_RPC_FIELD(tags_args, deleted, "DeleteTags", LIST, 1),
    BR_RPC_FIELD(tags_args, changed, "Tags", PAIRS, 0),
};

/* Answers all commands that wait for `step`, because one write or broadcast carries all their changes. */
static void finish_tag_changes(struct br_agent *agent, uint64_t step, const char *error)
{
    struct tags *tags = br_feature_state(agent, &br_feature_tags);
    for (struct br_call *call; (call = br_calls_find(&tags->calls, NULL, step)) != NULL;)
        br_call_finish(call, error, NULL);
}

static void on_broadcast_timeout(uv_timer_t *timer)
{
    finish_tag_changes(timer->data, AWAITS_DISK,
                       "timeout writing the tags file: the tags change when the disk responds");
    finish_tag_changes(timer->data, AWAITS_BROADCAST, "timeout waiting for update broadcast");
}

/* Answers the waiting commands when the engine has broadcast our new tags. */
static void on_tags_event(struct br_agent *agent, const struct bruit_event *event)
{
    if (event->type == BRUIT_EVENT_META_DONE)
        finish_tag_changes(agent, AWAITS_BROADCAST, NULL);
}

/* Publishes the tags once the file has them, so that a restart cannot take them back. */
static void on_tags_saved(void *context, const char *failure)
{
    struct br_agent *agent = context;
    struct tags *tags = br_feature_state(agent, &br_feature_tags);
    if (failure != NULL)
        BR_LOG(agent, ERROR, "%s", failure);
    if (agent->state == BR_AGENT_STOPPED)
        return;
    int error = failure != NULL
                    ? BRUIT_EIO
                    : bruit_set_meta(agent->engine, br_bytes(tags->meta, tags->meta_size), br_agent_now(agent));
    if (error != 0)
        finish_tag_changes(agent, AWAITS_DISK, failure != NULL ? failure : br_agent_strerror(error));
    for (struct br_call *call = tags->calls.first; call != NULL; call = call->next)
        call->id = AWAITS_BROADCAST;
    br_agent_kick(agent);
}

/* `tags`: deletes tags and then sets tags, in Serf's order. Answers after the broadcast, so the caller may exit. */
static const char *execute_tags(struct br_request *request)
{
    struct br_agent *agent = request->agent;
    struct tags_args *args = request->args;
    struct tags *tags = request->state;
    struct br_tag_set set;
    struct bruit_bytes key, value;
    uint8_t meta[BRUIT_META_MAX];
    size_t size = 0;
    int error = 0;
    const char *path = agent->options.tags_file;
    bool is_saving = tags->saver.job.state != BR_JOB_IDLE;
    br_tag_set_read(&set, is_saving ? br_bytes(tags->meta, tags->meta_size) : br_agent_self(agent).meta);
    while (br_rpc_next_text(&args->deleted, &key))
        br_tag_set_remove(&set, key);
    while (error == 0 && br_rpc_next_pair(&args->changed, &key, &value))
        error = br_tag_set_put(&set, key, value);
    if (error != 0 || br_tag_set_encode(&set, (unsigned)agent->options.protocol, meta, &size) != 0)
        return BR_TAGS_TOO_LONG;
    BR_ASSERT(size <= sizeof meta);
    if (!br_weight_is_valid_in(br_bytes(meta, size)))
        return BR_WEIGHT_INVALID;
    if (path != NULL) {
        br_saver_save(&tags->saver, (struct br_save){&agent->disk, path, br_tags_file_text(&set), br_tags_file_write,
                                                     on_tags_saved, agent});
        memcpy(tags->meta, meta, size);
        tags->meta_size = size;
    } else {
        error = bruit_set_meta(agent->engine, br_bytes(meta, size), br_agent_now(agent));
    }
    if (error != 0)
        return br_agent_strerror(error);
    if (tags->calls.count == 0)
        br_agent_start_timer(agent, &tags->timeout, on_broadcast_timeout, agent->options.broadcast_timeout);
    br_call_open(request, &tags->calls, BR_CALL_BLOCKING, path != NULL ? AWAITS_DISK : AWAITS_BROADCAST);
    return NULL;
}

static void keep_configured_tags(struct br_agent *agent, const struct br_options *options)
{
    struct tags *tags = br_feature_state(agent, &br_feature_tags);
    BR_ASSERT(options->meta_size <= sizeof tags->configured);
    memcpy(tags->configured, options->meta, options->meta_size);
    tags->configured_size = options->meta_size;
}

static int open_tags(struct br_agent *agent)
{
    keep_configured_tags(agent, &agent->options);
    return 0;
}

/* Applies to `set` what has changed from the configured tags `before` to those `after`. Returns 0 or BRUIT_EFULL. */
static int apply_tag_changes(struct br_tag_set *set, struct bruit_bytes before, struct bruit_bytes after)
{
    struct br_serf_tags walk;
    struct br_serf_tag tag;
    struct bruit_bytes other;
    int error = 0;
    for (br_serf_tags_open(&walk, before); br_serf_tags_next(&walk, &tag);)
        if (!br_serf_tags_find(after, tag.key, &other))
            br_tag_set_remove(set, tag.key);
    for (br_serf_tags_open(&walk, after); error == 0 && br_serf_tags_next(&walk, &tag);)
        if (!br_serf_tags_find(before, tag.key, &other) || !br_bytes_equal(other, tag.value))
            error = br_tag_set_put(set, tag.key, tag.value);
    return error;
}

static int publish_configured_changes(struct br_agent *agent, const struct br_options *fresh, char why[BR_WHY_MAX])
{
    const struct tags *tags = br_feature_state(agent, &br_feature_tags);
    struct bruit_bytes before = br_bytes(tags->configured, tags->configured_size);
    struct bruit_bytes after = br_bytes(fresh->meta, fresh->meta_size);
    struct br_tag_set set;
    uint8_t meta[BRUIT_META_MAX];
    size_t size = 0;
    if (br_bytes_equal(before, after))
        return 0;
    br_tag_set_read(&set, br_agent_self(agent).meta);
    if (apply_tag_changes(&set, before, after) != 0 ||
        br_tag_set_encode(&set, (unsigned)fresh->protocol, meta, &size) != 0)
        return br_why(why, BRUIT_ETOOBIG, BR_TAGS_TOO_LONG ", with those that \"bruit tags\" has set: delete some");
    return bruit_set_meta(agent->engine, br_bytes(meta, size), br_agent_now(agent));
}

/*
 * Takes over each tag that the configuration has changed, unless a tags file holds the tags. The others stay as
 * `bruit tags` has left them, so that a reload for another purpose does not end the draining of a member.
 */
static void reload_tags(struct br_agent *agent, struct br_options *fresh)
{
    char why[BR_WHY_MAX] = "";
    if (agent->options.tags_file != NULL) {
        BR_LOG(agent, INFO, "the tags stay as they are in %s", agent->options.tags_file);
        return;
    }
    fresh->protocol = agent->options.protocol; /* it decides the encoding, and a reload cannot change it */
    int error = br_options_encode_tags(fresh, why);
    if (error == 0)
        error = publish_configured_changes(agent, fresh, why);
    if (error == 0)
        keep_configured_tags(agent, fresh);
    if (error != 0)
        br_reload_fail(agent, "Failed to update tags: %s", why[0] != 0 ? why : br_agent_strerror(error));
    br_agent_kick(agent);
}

static const struct br_rpc_command commands[] = {{"tags", execute_tags, BR_RPC_BODY(tags_fields)}, {0}};

const struct br_feature br_feature_tags = {
    .state_size = sizeof(struct tags),
    .commands = commands,
    .open = open_tags,
    .engine_event = on_tags_event,
    .reload = reload_tags,
};
