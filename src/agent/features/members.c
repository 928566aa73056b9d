/* Serf's member status, and the commands that list members (docs/spec/wire/serf-rpc.md section 4). */
#include "agent/features/list.h"

#include "agent/core/release.h"
#include "base/pattern.h"

/* Maximum number of tag patterns in one filter. */
#define TAG_PATTERNS_MAX 64

/*
 * Maximum cost of one filter, in pattern steps times characters: about 100 ms. A pattern of ten steps over 65,536
 * names of twenty characters costs a tenth of it.
 */
#define COST_MAX 100000000u

struct filter_args {
    struct bruit_bytes name, status;
    struct br_mp_list tags;
    bool wants_releases;
};

static const struct br_mp_field filter_fields[] = {
    BR_RPC_FIELD(filter_args, name, "Name", TEXT, 2),
    BR_RPC_FIELD(filter_args, status, "Status", TEXT, 1),
    BR_RPC_FIELD(filter_args, tags, "Tags", PAIRS, 0),
    BR_RPC_FIELD(filter_args, wants_releases, "Releases", FLAG, BR_MP_NO_PLACE),
};

/* A NULL pattern matches everything. */
struct filter {
    struct br_alloc alloc;
    struct br_pattern *name, *status, *tag_values[TAG_PATTERNS_MAX];
    struct bruit_bytes tag_keys[TAG_PATTERNS_MAX];
    size_t tag_count;
    uint64_t cost; /* so far */
};

/* Compiles ^TEXT$. Serf joins the parts as plain text, so a|b means ^a or b$. */
static bool compile_anchored(struct filter *filter, struct br_pattern **out, struct bruit_bytes text)
{
    struct br_blob anchored = BR_BLOB_EMPTY;
    br_blob_text(&anchored, "^");
    br_blob_add(&anchored, text);
    br_blob_text(&anchored, "$");
    bool is_valid = !anchored.failed && br_pattern_new(out, &filter->alloc, br_blob_bytes(&anchored)) == 0;
    br_blob_release(&anchored);
    return is_valid;
}

/* Compiles all patterns of a request. Returns false if one is invalid or there are too many. */
static bool compile_filter(struct filter *filter, struct filter_args *args)
{
    struct bruit_bytes value;
    bool is_valid = args->tags.count <= TAG_PATTERNS_MAX &&
                    (args->name.size == 0 || compile_anchored(filter, &filter->name, args->name)) &&
                    (args->status.size == 0 || compile_anchored(filter, &filter->status, args->status));
    while (is_valid && br_rpc_next_pair(&args->tags, filter->tag_keys + filter->tag_count, &value))
        is_valid = compile_anchored(filter, &filter->tag_values[filter->tag_count++], value);
    BR_ASSERT(filter->tag_count <= TAG_PATTERNS_MAX);
    return is_valid;
}

/* Matches one pattern, and adds the work to the filter's cost. */
static bool text_matches(struct filter *filter, struct br_pattern *pattern, struct bruit_bytes text)
{
    if (pattern == NULL)
        return true;
    filter->cost += (text.size + 1) * br_pattern_steps(pattern);
    return br_pattern_matches(pattern, text);
}

/* Whether a member's name, status and tags match all patterns. A missing tag counts as empty. */
static bool member_matches(struct filter *filter, const struct bruit_status_member *member)
{
    struct br_tag_set tags;
    bool is_match = text_matches(filter, filter->name, member->name) &&
                    text_matches(filter, filter->status, br_bytes_string(bruit_status_text(member->status)));
    if (is_match && filter->tag_count > 0)
        br_tag_set_read(&tags, member->meta);
    for (size_t i = 0; i < filter->tag_count && is_match; i++)
        is_match = text_matches(filter, filter->tag_values[i], br_tag_set_get(&tags, filter->tag_keys[i]));
    return is_match;
}

/* Answers with the matching members, or disconnects a client whose patterns would block the loop. */
static void list_members(struct br_request *request, struct filter *filter, bool wants_releases)
{
    struct bruit_status_member member;
    struct br_blob releases = BR_BLOB_EMPTY;
    br_pack_map(request->out, NULL, 1 + (size_t)wants_releases);
    size_t list = br_rpc_begin(request->out, "Members");
    for (size_t at = 0; filter->cost <= COST_MAX && bruit_status_next(request->agent->engine, &at, &member);) {
        if (!member_matches(filter, &member))
            continue;
        br_rpc_write_member(request->out, &member);
        if (wants_releases)
            br_pack_string(&releases, NULL, br_release_of(request->agent->engine, member.name));
    }
    br_rpc_end_array(request->out, list);
    if (wants_releases) {
        list = br_rpc_begin(request->out, "Releases");
        request->out->failed |= releases.failed;
        br_blob_add(request->out, br_blob_bytes(&releases));
        br_rpc_end_array(request->out, list);
    }
    br_blob_release(&releases);
    if (filter->cost > COST_MAX)
        br_caller_reject(request->client, BR_REJECT_TOO_BIG, "a filter whose patterns take too long");
}

/*
 * `members-filtered`: lists the members that match. As in Serf, an invalid pattern closes the connection.
 * `members` has no body, so its arguments are empty and select all members.
 */
static const char *execute_members(struct br_request *request)
{
    struct filter_args *args = request->args;
    struct filter filter = {.cost = 0};
    br_alloc_init(&filter.alloc, NULL, 0);
    if (compile_filter(&filter, args)) {
        list_members(request, &filter, args->wants_releases);
    } else {
        br_caller_reject(request->client, BR_REJECT_INVALID,
                         "Failed to compile regex: a pattern is invalid or too large, "
                         "or there are more than 64 for tags");
    }
    br_pattern_free(filter.name);
    br_pattern_free(filter.status);
    for (size_t i = 0; i < filter.tag_count; i++)
        br_pattern_free(filter.tag_values[i]);
    return NULL;
}

/* Passes the timeouts of the options to the status module. */
static int configure_status(struct br_agent *agent)
{
    struct bruit_status_options status;
    bruit_status_options_default(&status);
    status.broadcast_timeout = agent->options.broadcast_timeout;
    status.reconnect_interval = agent->options.reconnect_interval;
    status.cut_off_timeout = agent->options.cut_off_timeout;
    status.reconnect_timeout = agent->options.reconnect_timeout;
    status.tombstone_timeout = agent->options.tombstone_timeout;
    (void)bruit_status_configure(agent->engine, &status); /* the options have been checked */
    return 0;
}

static const struct br_rpc_command commands[] = {
    {"members", execute_members, BR_RPC_NO_BODY, .rule = {.right = BR_ANY_TOKEN}},
    {"members-filtered", execute_members, BR_RPC_BODY(filter_fields), .rule = {.right = BR_ANY_TOKEN}},
    {0},
};

const struct br_feature br_feature_members = {
    .module = &bruit_status_module, .commands = commands, .open = configure_status};
