/* Serf's member status, and the commands that list members (docs/spec/wire/serf-rpc.md section 4). */
#include "agent/features/list.h"

#include "agent/core/release.h"
#include "agent/rpc/caller.h"
#include "agent/rpc/slices.h"
#include "base/pattern.h"

#include <stdlib.h>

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

/* An answer that is being written. A member that joins meanwhile may be missing. */
struct member_list {
    struct br_slices slices;
    struct filter filter;
    struct br_blob tags; /* a copy of the request's, for `tag_keys` */
    size_t position, start;
    bool wants_releases;
    struct br_blob releases;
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

static void end_member_list(struct member_list *list)
{
    struct br_blob *out = &list->slices.out;
    br_rpc_end_array(out, list->start);
    if (!list->wants_releases)
        return;
    size_t start = br_rpc_begin(out, "Releases");
    out->failed |= list->releases.failed;
    br_blob_add(out, br_blob_bytes(&list->releases));
    br_rpc_end_array(out, start);
}

/* Writes the next member if it matches, or disconnects a client whose patterns take too long. */
static bool list_next_member(struct br_slices *slices)
{
    struct member_list *list = BR_LIST_OF(slices, struct member_list, slices);
    const struct bruit_engine *engine = slices->client->agent->engine;
    struct bruit_status_member member;
    if (list->filter.cost > COST_MAX) {
        br_caller_reject(slices->client, BR_REJECT_TOO_BIG, "a filter whose patterns take too long");
        br_blob_release(&slices->out); /* half a list is no answer */
        return true;
    }
    if (!bruit_status_next(engine, &list->position, &member)) {
        end_member_list(list);
        return true;
    }
    if (!member_matches(&list->filter, &member))
        return false;
    br_rpc_write_member(&slices->out, &member);
    if (list->wants_releases)
        br_pack_string(&list->releases, NULL, br_release_of(slices->client->agent, member.name));
    return false;
}

static void release_member_list(struct br_slices *slices)
{
    struct member_list *list = BR_LIST_OF(slices, struct member_list, slices);
    br_pattern_free(list->filter.name);
    br_pattern_free(list->filter.status);
    for (size_t i = 0; i < list->filter.tag_count; i++)
        br_pattern_free(list->filter.tag_values[i]);
    br_blob_release(&list->tags);
    br_blob_release(&list->releases);
}

/*
 * `members-filtered`: lists the members that match. As in Serf, an invalid pattern closes the connection.
 * `members` has no body, so its arguments are empty and select all members.
 */
static const char *execute_members(struct br_request *request)
{
    struct filter_args *args = request->args;
    if (!br_slices_admit(request))
        return BR_SLICES_BUSY;
    struct member_list *list = malloc(sizeof *list);
    if (list == NULL)
        return br_agent_strerror(BRUIT_ENOMEM);
    *list = (struct member_list){.slices = {.step = list_next_member, .release = release_member_list},
                                 .wants_releases = args->wants_releases};
    br_alloc_init(&list->filter.alloc, NULL, 0);
    if (args->tags.count > 0)
        br_blob_add(&list->tags, args->tags.items);
    args->tags.items = br_blob_bytes(&list->tags);
    if (list->tags.failed || !compile_filter(&list->filter, args)) {
        br_caller_reject(request->client, list->tags.failed ? BR_REJECT_NO_MEMORY : BR_REJECT_INVALID,
                         "Failed to compile regex: a pattern is invalid or too large, "
                         "or there are more than 64 for tags");
        release_member_list(&list->slices);
        free(list);
        return NULL;
    }
    br_pack_map(request->out, NULL, 1 + (size_t)args->wants_releases);
    list->start = br_rpc_begin(request->out, "Members");
    br_request_write_in_slices(request, &list->slices);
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
    {"members", execute_members, BR_RPC_NO_BODY, .rule = {.right = BR_ANY_TOKEN}, .cancel = br_slices_cancel},
    {"members-filtered", execute_members, BR_RPC_BODY(filter_fields), .rule = {.right = BR_ANY_TOKEN},
     .cancel = br_slices_cancel},
    {0},
};

const struct br_feature br_feature_members = {
    .module = &bruit_status_module, .commands = commands, .open = configure_status};
