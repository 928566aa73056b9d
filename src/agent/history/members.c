/*
 * The entries of the kind `member`: each change of a member's status.
 *
 * After a start the engine reports each member anew. The journal leaves out what its earlier runs have said already,
 * and marks what differs as having happened in the gap.
 */
#include "agent/history/journal.h"

#include "agent/config/tags.h"
#include "agent/history/instances.h"
#include "base/siphash.h"
#include "codec/addr.h"
#include "engine/tls/view.h"
#include "member/cause.h"

enum state { UNKNOWN, ALIVE, FAILED, LEFT };

static const char *const state_words[] = {"", "alive", "failed", "left"};

struct recalled {
    uint64_t name;  /* a hash */
    uint32_t order; /* from 1, among the entries of earlier runs; 0 if this run has seen the state */
    enum state state;
};

struct members {
    struct br_blob recalled; /* the members that have failed or left, and those of which only earlier runs have heard */
};

static enum state state_after(const struct br_history_entry *entry)
{
    if (br_history_is(entry, "forgotten"))
        return UNKNOWN;
    return br_history_is(entry, "failed") ? FAILED : br_history_is(entry, "left") ? LEFT : ALIVE;
}

static void recall(void *context, const struct br_history_entry *entry)
{
    struct br_agent *agent = context;
    struct br_blob *all = &((struct members *)br_feature_state(agent, &br_feature_history_members))->recalled;
    br_writer_names_note(&agent->writer_names, agent->engine, entry->member); /* its keys may have outlasted it */
    struct recalled one = {br_siphash13_salted(0, entry->member), (uint32_t)all->size + 1, state_after(entry)};
    br_blob_add(all, br_bytes(&one, sizeof one));
}

static int compare_recalled(const void *a, const void *b)
{
    const struct recalled *x = a, *y = b;
    return x->name != y->name ? (x->name > y->name) - (x->name < y->name)
                              : (x->order > y->order) - (x->order < y->order);
}

/* Without memory the journal only repeats itself. */
static int recall_members(struct br_agent *agent)
{
    struct br_blob *all = &((struct members *)br_feature_state(agent, &br_feature_history_members))->recalled;
    br_history_recall_members(agent, recall, agent);
    if (all->failed || all->size == 0) {
        br_blob_release(all);
        return 0;
    }
    struct recalled *items = (void *)all->data;
    size_t count = all->size / sizeof *items, kept = 0;
    qsort(items, count, sizeof *items, compare_recalled);
    for (size_t i = 0; i < count; i++)
        if ((i + 1 == count || items[i + 1].name != items[i].name) && items[i].state != UNKNOWN)
            items[kept++] = items[i];
    all->size = kept * sizeof *items;
    br_blob_trim(all);
    return 0;
}

/* Notes the new state of a member, and returns what was known. Without memory a later entry only lacks `was`. */
static struct recalled swap_state(struct br_agent *agent, struct bruit_bytes name, enum state state)
{
    struct br_blob *all = &((struct members *)br_feature_state(agent, &br_feature_history_members))->recalled;
    struct recalled fresh = {.name = br_siphash13_salted(0, name), .state = state}, old = {.state = UNKNOWN};
    bool is_kept = (state == FAILED || state == LEFT) && br_blob_reserve(all, sizeof fresh) != NULL;
    struct recalled *items = (void *)all->data;
    size_t count = all->size / sizeof fresh, at = 0;
    while (at < count && items[at].name != fresh.name)
        at++;
    if (at < count) {
        old = items[at];
        items[at] = items[--count];
    }
    if (is_kept)
        items[count++] = fresh;
    all->size = count * sizeof fresh;
    if (count == 0)
        br_blob_release(all);
    return old;
}

static void describe_tags(struct br_blob *out, struct bruit_bytes meta)
{
    struct br_tag_set set;
    br_tag_set_read(&set, meta);
    for (size_t i = 0; i < set.count; i++)
        br_blob_printf(out, "%s%.*s=%.*s", i == 0 ? ", tags " : " ", BR_PRINT_BYTES(set.tags[i].key),
                       BR_PRINT_BYTES(set.tags[i].value));
}

/* Returns the action. */
static const char *describe(struct br_blob *detail, const struct br_agent *agent, uint32_t change,
                            const struct bruit_status_member *member)
{
    char evidence[BR_EVIDENCE_TEXT_MAX];
    switch (change) {
    case BRUIT_MEMBER_FAILED:
        if (bruit_cause_text(member->cause)[0] != 0)
            br_blob_printf(detail, "%s: %s", bruit_cause_text(member->cause),
                           br_evidence_format(member->cause, member->evidence, evidence));
        return "failed";
    case BRUIT_MEMBER_LEAVE:
        br_blob_text(detail, br_tls_has_revoked(agent->engine, member->name) ? "it has been revoked" : "");
        return "left";
    case BRUIT_MEMBER_REAP: return "forgotten";
    default:
        br_blob_printf(detail, "address %s", BR_ADDR_TEXT(member->addr));
        describe_tags(detail, member->meta);
        return change == BRUIT_MEMBER_JOIN ? "joined" : "changed";
    }
}

static void add_member_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct bruit_status_member member;
    struct br_blob detail = BR_BLOB_EMPTY, instances = BR_BLOB_EMPTY;
    if (bruit_status_event(event, &member) != 0)
        return;
    struct br_history_entry entry = {.kind = BR_HISTORY_MEMBER, .member = member.name};
    entry.action = br_bytes_string(describe(&detail, agent, event->changes, &member));
    entry.detail = br_blob_bytes(&detail);
    struct recalled before = swap_state(agent, member.name, state_after(&entry));
    if (before.order != 0 && before.state == state_after(&entry) && event->changes != BRUIT_MEMBER_UPDATE) {
        br_blob_release(&detail);
        return;
    }
    bool was_listed = before.state == UNKNOWN && event->changes != BRUIT_MEMBER_JOIN;
    entry.was = br_bytes_string(state_words[was_listed ? ALIVE : before.state]);
    if (!member.is_self && !bruit_kv_is_synced(agent->engine))
        entry.earliest_ms = br_history_last_ms(agent);
    if (event->changes != BRUIT_MEMBER_UPDATE && event->changes != BRUIT_MEMBER_REAP)
        br_history_list_instances(agent->engine, &entry, &instances);
    br_history_add(agent, &entry);
    br_blob_release(&detail);
    br_blob_release(&instances);
}

static void fini_members(struct br_agent *agent)
{
    br_blob_release(&((struct members *)br_feature_state(agent, &br_feature_history_members))->recalled);
}

const struct br_feature br_feature_history_members = {
    .state_size = sizeof(struct members),
    .open = recall_members,
    .engine_event = add_member_event,
    .fini = fini_members,
};
