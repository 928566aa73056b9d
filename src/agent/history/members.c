/*
 * The entries of the kind `member`: each change of a member's status.
 *
 * After a start the engine reports each live member anew. The journal leaves out what its earlier runs have said
 * already, and marks what differs as having happened in the gap. A member that has failed or left meanwhile has no
 * event, so the journal looks for each member that it knew.
 */
#include "agent/history/journal.h"

#include "agent/config/tags.h"
#include "agent/disk/snapshot.h"
#include "agent/history/instances.h"
#include "base/siphash.h"
#include "codec/addr.h"
#include "engine/tls/view.h"
#include "member/cause.h"

enum state { UNKNOWN, ALIVE, FAILED, LEFT };

static const char *const state_words[] = {"", "alive", "failed", "left"};

struct recalled {
    uint64_t name, detail;       /* hashes; the detail of a live member has its address and tags */
    uint32_t order;              /* from 1, among what earlier runs have left; 0 if this run has seen the state */
    uint32_t name_at, name_size; /* in `names` */
    enum state state;
    bool was_listed; /* the snapshot has it as alive, so the engine looks for it */
};

struct members {
    struct br_blob recalled; /* the members that have failed or left, and those of which only earlier runs have heard */
    struct br_blob names;    /* of the latter, until the engine has found out who is still there */
    bool awaits_listing;     /* BRUIT_EVENT_STATUS_LISTED will tell of that; else the end of the first sync does */
};

static struct members *members_of(const struct br_agent *agent)
{
    return br_feature_state(agent, &br_feature_history_members);
}

static enum state state_after(const struct br_history_entry *entry)
{
    if (br_history_is(entry, "forgotten"))
        return UNKNOWN;
    return br_history_is(entry, "failed") ? FAILED : br_history_is(entry, "left") ? LEFT : ALIVE;
}

static void add_recalled(struct members *members, struct bruit_bytes name, struct recalled one)
{
    if (name.size == 0)
        return;
    one.name = br_siphash13_salted(0, name);
    one.order = (uint32_t)members->recalled.size + 1;
    one.name_at = (uint32_t)members->names.size;
    one.name_size = (uint32_t)name.size;
    br_blob_add(&members->recalled, br_bytes(&one, sizeof one));
    br_blob_add(&members->names, name);
}

static void recall(void *context, const struct br_history_entry *entry)
{
    struct br_agent *agent = context;
    br_writer_names_note(&agent->writer_names, agent->engine, entry->member); /* its keys may have outlasted it */
    if (!br_bytes_equal(entry->detail, br_bytes_text(BR_HISTORY_RESTART)))
        add_recalled(members_of(agent), entry->member,
                     (struct recalled){.detail = br_siphash13_salted(0, entry->detail), .state = state_after(entry)});
}

/* The journal may have dropped the join of an old member, or be younger than the snapshot. */
void br_history_recall_snapshot(struct br_agent *agent, const struct br_snapshot *file)
{
    for (size_t i = 0; i < br_snapshot_count(file); i++) {
        const struct br_known_member *known = br_snapshot_member(file, i);
        if (known->fate.is_own || br_bytes_equal(br_snapshot_name(file, i), br_bytes_string(agent->options.name)))
            continue;
        members_of(agent)->awaits_listing = true;
        if (known->failed_at_s == 0)
            add_recalled(members_of(agent), br_snapshot_name(file, i), (struct recalled){.was_listed = true});
    }
}

static int compare_recalled(const void *a, const void *b)
{
    const struct recalled *x = a, *y = b;
    return x->name != y->name ? (x->name > y->name) - (x->name < y->name)
                              : (x->order > y->order) - (x->order < y->order);
}

/* Without memory the journal repeats itself, and misses who is gone. */
static int recall_members(struct br_agent *agent)
{
    struct br_blob *all = &members_of(agent)->recalled;
    br_history_recall_members(agent, recall, agent);
    if (all->failed || members_of(agent)->names.failed || all->size == 0) {
        br_blob_release(all);
        return 0;
    }
    struct recalled *items = (void *)all->data;
    size_t count = all->size / sizeof *items, kept = 0;
    qsort(items, count, sizeof *items, compare_recalled);
    for (size_t i = 0; i < count; i++) {
        if (i + 1 < count && items[i + 1].name == items[i].name)
            items[i + 1].was_listed |= items[i].was_listed;
        else if (items[i].state != UNKNOWN || items[i].was_listed)
            items[kept++] = items[i];
    }
    all->size = kept * sizeof *items;
    br_blob_trim(all);
    return 0;
}

/* Notes the new state of a member, and returns what was known. Without memory a later entry only lacks `was`. */
static struct recalled swap_state(struct br_agent *agent, struct bruit_bytes name, enum state state)
{
    struct br_blob *all = &members_of(agent)->recalled;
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

static void add_member_entry(struct br_agent *agent, struct br_history_entry *entry, enum state before)
{
    struct br_blob instances = BR_BLOB_EMPTY;
    entry->kind = BR_HISTORY_MEMBER;
    entry->was = br_bytes_string(state_words[before == UNKNOWN && !br_history_is(entry, "joined") ? ALIVE : before]);
    if (!br_history_is(entry, "changed") && (!br_history_is(entry, "forgotten") || before == ALIVE))
        br_history_list_instances(agent->engine, entry, &instances);
    br_history_add(agent, entry);
    br_blob_release(&instances);
}

static void add_member_event(struct br_agent *agent, uint32_t change, const struct bruit_status_member *member)
{
    struct br_blob detail = BR_BLOB_EMPTY;
    struct br_history_entry entry = {.member = member->name};
    entry.action = br_bytes_string(describe(&detail, agent, change, member));
    entry.detail = br_blob_bytes(&detail);
    struct recalled before = swap_state(agent, member->name, state_after(&entry));
    bool is_repeated = before.order != 0 && before.state == state_after(&entry) && change != BRUIT_MEMBER_UPDATE;
    if (is_repeated && before.state == ALIVE && before.detail != br_siphash13_salted(0, entry.detail)) {
        entry.action = br_bytes_text("changed");
        entry.earliest_ms = br_history_last_ms(agent);
        is_repeated = false;
    }
    if (!member->is_self && !bruit_kv_is_synced(agent->engine) && (before.order != 0 || before.state == UNKNOWN))
        entry.earliest_ms = br_history_last_ms(agent);
    if (!is_repeated)
        add_member_entry(agent, &entry, before.state);
    br_blob_release(&detail);
}

/* Returns the present state of a member of an earlier run, and tells of it unless an event will. */
static enum state add_absence(struct br_agent *agent, const struct recalled *one)
{
    struct bruit_status_member member;
    struct br_history_entry entry = {.member = br_bytes(members_of(agent)->names.data + one->name_at, one->name_size),
                                     .earliest_ms = br_history_last_ms(agent)};
    if (bruit_status_find(agent->engine, entry.member, &member) != 0) {
        /* The engine lists each member of the snapshot, unless a peer says that it has left. */
        entry.action = br_bytes_string(one->was_listed ? "left" : "forgotten");
        entry.detail = br_bytes_text("it was gone when this agent came back");
    } else if (member.status == BRUIT_STATUS_FAILED) {
        entry.action = br_bytes_text("failed");
        entry.detail = br_bytes_text("it has not answered since this agent started");
    } else {
        return one->state;
    }
    if (one->state == state_after(&entry) || (one->state == LEFT && br_history_is(&entry, "forgotten")))
        return one->state;
    add_member_entry(agent, &entry, one->state);
    return state_after(&entry);
}

void br_history_note_absent_members(struct br_agent *agent)
{
    struct members *members = members_of(agent);
    struct recalled *items = (void *)members->recalled.data;
    if (members->awaits_listing || members->names.size == 0)
        return;
    for (size_t i = 0; i < members->recalled.size / sizeof *items; i++) {
        enum state state = items[i].order == 0 ? items[i].state : add_absence(agent, &items[i]);
        if (state != items[i].state)
            items[i] = (struct recalled){.name = items[i].name, .state = state};
    }
    br_blob_release(&members->names);
}

static void on_members_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct bruit_status_member member;
    if (bruit_status_event(event, &member) == 0)
        add_member_event(agent, event->changes, &member);
    if (event->type != BRUIT_EVENT_STATUS_LISTED)
        return;
    members_of(agent)->awaits_listing = false;
    br_history_note_absent_members(agent);
    /* A peer may have named failed members that we have never met. Their return must say that they had failed. */
    for (size_t at = 0; bruit_status_next(agent->engine, &at, &member);)
        if (member.status == BRUIT_STATUS_FAILED && bruit_member_find(agent->engine, member.name) == 0)
            (void)swap_state(agent, member.name, FAILED);
}

static void fini_members(struct br_agent *agent)
{
    br_blob_release(&members_of(agent)->recalled);
    br_blob_release(&members_of(agent)->names);
}

const struct br_feature br_feature_history_members = {
    .state_size = sizeof(struct members),
    .open = recall_members,
    .engine_event = on_members_event,
    .fini = fini_members,
};
