/*
 * The push/pull message: writes our state, and checks and merges that of the other side
 * (docs/spec/wire/memberlist.md, 5.2, 6.7, 11.2).
 *
 * Nothing is merged before the whole message is decoded and the versions of all members fit. A member that the other
 * side considers dead is only suspected, with us as the accuser, so that it can refute. A member that has left is
 * taken as left. Only the partial sync of an uplink (member/uplink.h) can tell us of a failure.
 */
#include "base/check.h"
#include "codec/addr.h"
#include "engine/document.h"
#include "engine/engine.h"
#include "member/pick.h"

int br_exchange_write(struct bruit_engine *engine, bool join, struct br_buffer *out,
                      struct bruit_bytes *message)
{
    struct bruit_document document;
    int status = br_document_export(&document, engine, join);
    size_t size = br_sync_size(&engine->core, NULL, document.size);
    if (status == 0)
        status = br_buffer_reserve(out, &engine->core.alloc, size);
    if (status == 0) {
        uint8_t mark[BR_DATACENTER_MARK_MAX];
        struct br_writer w;
        br_writer_init(&w, out->data, size);
        br_sync_write(&w, &engine->core, NULL, join, br_datacenter_mark(engine, mark),
                      br_bytes(document.buffer.data, document.size));
        BR_ASSERT(!w.failed);
        *message = br_writer_bytes(&w);
        engine->sync.doc_size = (uint32_t)document.size;
    }
    br_document_free(&document);
    return status;
}

static int write_sums(struct bruit_engine *engine, uint32_t count, struct br_buffer *out,
                      struct bruit_bytes *sums)
{
    int status = br_buffer_reserve(out, &engine->core.alloc, (size_t)count * BR_SUM_SIZE);
    if (status != 0)
        return status;
    br_sums_write(&engine->core.view, out->data, count);
    *sums = br_bytes(out->data, (size_t)count * BR_SUM_SIZE);
    return 0;
}

int br_exchange_write_part(struct bruit_engine *engine, uint32_t sum_count, struct bruit_bytes theirs,
                           uint32_t addressee, struct br_buffer *out, struct bruit_bytes *message)
{
    struct br_buffer sums = {0};
    struct br_part part = {.theirs = theirs, .addressee = addressee};
    int status = write_sums(engine, sum_count, &sums, &part.ours);
    size_t size = status != 0 ? 0 : br_sync_size(&engine->core, &part, 0);
    if (status == 0)
        status = br_buffer_reserve(out, &engine->core.alloc, size);
    if (status == 0) {
        uint8_t mark[BR_DATACENTER_MARK_MAX];
        struct br_writer w;
        br_writer_init(&w, out->data, size);
        br_sync_write(&w, &engine->core, &part, false, br_datacenter_mark(engine, mark), br_bytes(NULL, 0));
        BR_ASSERT(!w.failed);
        *message = br_writer_bytes(&w);
    }
    br_buffer_free(&sums, &engine->core.alloc);
    return status;
}

struct bruit_bytes br_exchange_sums(struct bruit_bytes body)
{
    struct br_pushpull_reader reader;
    struct br_entry entry;
    struct bruit_bytes state;
    size_t consumed;
    br_pushpull_reader_init(&reader);
    bool is_partial = br_pushpull_read(&reader, body, &consumed, &entry, &state) == BR_PUSHPULL_HEADER &&
                      !reader.header.join && br_sums_are_valid(reader.header.sums);
    return is_partial ? reader.header.sums : br_bytes(NULL, 0);
}

void br_exchange_follow_up(struct bruit_engine *engine, uint32_t slot, struct bruit_bytes theirs)
{
    struct br_buffer buffer = {0};
    struct bruit_bytes ours;
    uint32_t count = (uint32_t)(theirs.size / BR_SUM_SIZE);
    if (br_view_is_listed(&engine->core.view, slot) && write_sums(engine, count, &buffer, &ours) == 0 &&
        !br_bytes_equal(ours, theirs))
        (void)br_stream_partial(engine, slot, count, theirs); /* without memory, periodic syncs remain */
    br_buffer_free(&buffer, &engine->core.alloc);
}

/*
 * In whose name a state accuses a member: in ours, as in memberlist. But while we wait for our name, gossip goes to our
 * old address and brings neither confirmations nor verdicts. The sender of a state then confirms what we suspect.
 */
static struct bruit_bytes accuser_in_state(const struct bruit_engine *engine, uint32_t slot, struct bruit_bytes sender)
{
    const struct br_core *core = &engine->core;
    bool confirms = engine->name_wait.since != BRUIT_NEVER && br_core_keeps_lives(core) && sender.size > 0 &&
                    slot != 0 && slot != core->self && core->view.state[slot] == BRUIT_SUSPECT;
    return confirms ? sender : br_core_name(core, core->self);
}

/* The uplink or spare at this address, or 0. Only link monitoring lets the subject of its failures refute them. */
static uint32_t find_uplink(const struct bruit_engine *engine, const struct bruit_addr *peer)
{
    const struct br_view *view = &engine->core.view;
    uint32_t slot = br_uplink_of(view) != 0 ? br_engine_member_at(engine, peer) : 0;
    uint32_t count = view->uplinks.is_tree ? 1 : BR_UPLINKS; /* in a tree, declarations come only from above */
    return br_watch_is_on(&engine->watch) && br_is_picked(view->uplinks.slots, count, slot) ? slot : 0;
}

/* One entry of theirs (section 6.7 step 3). Numbers that mean no state we know are ignored. */
static int merge_entry(struct bruit_engine *engine, uint32_t slot, struct br_entry *entry, struct bruit_bytes sender,
                       uint32_t uplink)
{
    uint32_t incarnation = entry->alive.incarnation;
    struct br_suspect suspect = {incarnation, entry->alive.node, accuser_in_state(engine, slot, sender), 0};
    switch (entry->state) {
    case BR_ENTRY_ALIVE: return br_claim_alive_of(engine, slot, &entry->alive);
    case BR_ENTRY_LEFT:
        /* The entry has the life in the peer's view. That can put the goodbye in doubt, but does not prove it. */
        if (slot != 0 &&
            br_process_step(&engine->core, slot, BR_HEARD_VERDICT, br_alive_life(&entry->alive)) == BR_PROCESS_DOUBT) {
            BR_TRACE(&engine->core.tracer, leave_doubted, .node = entry->alive.node, .incarnation = incarnation);
            return br_claim_suspect(engine, &suspect);
        }
        return br_claim_dead(engine, &(struct br_dead){.incarnation = incarnation,
                                                       .node = entry->alive.node,
                                                       .from = entry->alive.node});
    case BR_ENTRY_SUSPECT:
        if (slot == engine->core.self)
            br_claim_suspected_predecessor(engine, &entry->alive);
        return br_claim_suspect(engine, &suspect);
    case BR_ENTRY_DEAD:
        /* Gossip from a hub reaches few of its sites, so its list counts as its gossip. */
        if (uplink != 0 && slot != uplink && slot != engine->core.self)
            return br_claim_dead(engine, &(struct br_dead){.incarnation = incarnation,
                                                           .node = suspect.node,
                                                           .from = br_core_name(&engine->core, uplink)});
        return br_claim_suspect(engine, &suspect);
    default: return 0;
    }
}

/*
 * The member called `name`, 0 for nobody. Syncs name the members in the order in which the sender came to know them,
 * and whoever joined by a sync came to know them in that order: while one member after the other is where it is then
 * expected, nothing has to be looked up. `*slot` is the last one found; `*is_run` says whether it was expected.
 */
static uint32_t find_next(const struct br_core *core, uint32_t *slot, bool *is_run, struct bruit_bytes name)
{
    const struct br_view *view = &core->view;
    uint32_t expected = *slot + 1;
    if (*is_run && br_view_is_listed(view, expected) && br_bytes_equal(br_core_name(core, expected), name)) {
        *slot = expected;
        return expected;
    }
    uint32_t found = br_view_find_text(view, name);
    *is_run = found == expected;
    *slot = found;
    return found;
}

/*
 * memberlist leaves a suspect out of a newcomer's view, which would hide its services there while all others still
 * list them. An engine that neither watches nor has a module with a capability does as memberlist does.
 */
static bool is_worth_adding(const struct bruit_engine *engine, bool is_introduction, const struct br_entry *entry)
{
    bool is_plain = !br_core_watches(&engine->core) && engine->core.capabilities == 0;
    return entry->state == BR_ENTRY_SUSPECT && is_introduction && !is_plain;
}

/*
 * A sync meant for our predecessor may overtake our join, and the partner of that join may be as new as we are. So all
 * syncs introduce us for about one suspicion.
 */
static bool is_newcomer(const struct bruit_engine *engine)
{
    const struct br_core *core = &engine->core;
    bruit_time youth = br_time_mul(core->config.probe_interval, core->config.suspicion_mult);
    return core->view.count == 1 || engine->join.awaits_state ||
           br_time_since(engine->misuse.started_at, core->now) < youth;
}

static uint8_t capabilities_at(const struct br_pushpull_header *header, uint32_t index)
{
    return index < header->capabilities.size ? header->capabilities.data[index] : 0;
}

static struct br_life life_at(const struct br_pushpull_header *header, uint32_t index)
{
    struct br_life life = {0};
    BR_ASSERT_SLOW(index < header->nodes);
    if (index < header->lives.size / 4)
        life.word = br_load_u32(header->lives.data + 4 * (size_t)index);
    size_t width = header->mores.size == header->nodes ? 1 : header->mores.size / header->nodes;
    for (size_t byte = 0; byte < width; byte++)
        life.more = life.more << 8 | header->mores.data[width * index + byte];
    return life;
}

/*
 * Steps over the entries that say of the members after `slot` exactly what we would say, and returns their number.
 * Such an entry changes nothing, and nearly all entries of a cluster at rest are such.
 */
static uint32_t skip_agreed(const struct br_core *core, uint32_t slot, struct br_pushpull_reader *reader,
                            struct br_reader *r)
{
    const struct br_view *view = &core->view;
    const struct br_pushpull_header *header = &reader->header;
    uint32_t count = 0;
    while (br_view_is_listed(view, ++slot) && slot != core->self && view->state[slot] == BRUIT_ALIVE) {
        uint32_t index = header->nodes - reader->entries_left;
        if (reader->entries_left == 0 ||
            (core->capabilities != 0 && capabilities_at(header, index) != view->capabilities[slot]) ||
            !br_core_tells_life(core, slot, life_at(header, index)))
            break;
        size_t size = br_pushpull_skip_alive(reader, br_reader_rest(r), br_core_fragment(core, slot),
                                             view->incarnation[slot]);
        if (size == 0)
            break;
        (void)br_read_bytes(r, size);
        count++;
    }
    return count;
}

/* A state does not say who sent it. A whole one of bruit's begins with its sender; otherwise the host must tell. */
static bool is_senders_entry(const struct br_pushpull_header *header, uint32_t index, const struct br_entry *entry,
                             const struct bruit_addr *peer)
{
    struct bruit_addr addr;
    if (header->lives.size > 0 && header->sums.size == 0)
        return index == 0;
    return br_addr_make(&addr, entry->alive.addr, entry->alive.port) == 0 && br_addr_same_host(&addr, peer);
}

/* What a state says of a third member is hearsay. News of a move ends the old process here. */
static bool is_old_news(struct bruit_engine *engine, uint32_t slot, struct br_alive *alive,
                        const struct bruit_addr *partner)
{
    if (slot == 0 || !br_view_is_live(&engine->core.view, slot))
        return br_hearsay_is_stale(engine, alive, partner);
    br_hearsay_follow_move(engine, slot, alive);
    return false;
}

/* Step by step through a body that was read to its end before. */
static int merge_entries(struct bruit_engine *engine, const struct bruit_addr *peer, enum br_stream_purpose purpose,
                         struct bruit_bytes body, struct bruit_bytes *state)
{
    struct br_pushpull_reader reader;
    struct br_entry entry;
    struct br_reader r;
    uint32_t slot = 0;
    bool is_run = false;
    bool is_new = is_newcomer(engine);
    uint32_t uplink = br_exchange_sums(body).size > 0 ? find_uplink(engine, peer) : 0;
    struct bruit_bytes sender = {0};
    const struct bruit_addr *partner = purpose == BR_STREAM_SYNC ? peer : NULL;
    /* A member behind us in an uplink tree finds no failure itself, so it must hear of those that it has missed. A
     * sync does not name its sender, but a beacon with another sum has come just before. */
    struct bruit_addr differing;
    if (partner == NULL && br_view_is_listed(&engine->core.view, engine->watch.tree.differing)) {
        differing = br_core_addr(&engine->core, engine->watch.tree.differing);
        partner = &differing;
    }
    br_pushpull_reader_init(&reader);
    br_reader_init(&r, body);
    for (;;) {
        size_t consumed;
        int step = br_pushpull_read(&reader, br_reader_rest(&r), &consumed, &entry, state);
        if (step < 0 || step == BR_PUSHPULL_NEED_MORE)
            return BRUIT_EFORMAT;
        (void)br_read_bytes(&r, consumed);
        if (step == BR_PUSHPULL_DONE)
            break;
        if (step != BR_PUSHPULL_ENTRY)
            continue;
        uint32_t index = reader.header.nodes - reader.entries_left - 1;
        entry.alive.capabilities = capabilities_at(&reader.header, index);
        struct br_life life = life_at(&reader.header, index);
        entry.alive.life = life.word;
        entry.alive.more = life.more;
        uint32_t known = find_next(&engine->core, &slot, &is_run, entry.alive.node);
        bool is_added = known == 0 && is_worth_adding(engine, reader.header.join || is_new, &entry);
        bool is_sender = is_senders_entry(&reader.header, index, &entry, peer);
        sender = is_sender && index == 0 ? entry.alive.node : sender;
        if ((is_added || entry.state == BR_ENTRY_ALIVE) &&
            (is_sender ? br_hearsay_is_late_move(engine, known, &entry.alive)
                       : is_old_news(engine, known, &entry.alive, partner)))
            continue;
        int status = is_added ? br_claim_alive_of(engine, 0, &entry.alive) : 0;
        if (status == 0)
            status = merge_entry(engine, known, &entry, sender, uplink);
        if (status != 0)
            return status;
        if (is_run)
            slot += skip_agreed(&engine->core, slot, &reader, &r);
    }
    return 0;
}

int br_exchange_merge(struct bruit_engine *engine, const struct bruit_addr *peer,
                      const struct br_pushpull_header *header, struct bruit_bytes body,
                      struct br_versions *versions, enum br_stream_purpose purpose)
{
    BR_ASSERT_SLOW(engine->core.config.detector == BRUIT_DETECTOR_SWIM);
    struct bruit_bytes state = {0};
    if (!br_versions_fit(versions, &engine->core)) {
        br_core_drop(&engine->core, BRUIT_DROP_VERSIONS);
        return BRUIT_EVERSION;
    }
    engine->is_repairing = !header->join;
    engine->is_catching_up = header->nodes >= engine->core.view.count + BR_PARTIAL_MEMBERS_MIN;
    engine->suspicion.members_min = header->nodes;
    int status = merge_entries(engine, peer, purpose, body, &state);
    engine->suspicion.members_min = 0;
    engine->is_catching_up = false;
    engine->join.has_answer |= status == 0 && purpose == BR_STREAM_SYNC && header->sums.size == 0;
    engine->join.has_list |= status == 0 && header->nodes > 0 && header->sums.size == 0;
    if (header->join)
        br_path_joined(&engine->path);
    if (status == 0 && header->user_state_size > 0)
        br_document_merge(engine, state, header->join, purpose == BR_STREAM_JOIN);
    engine->is_repairing = false;
    return status;
}
