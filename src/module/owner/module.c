/*
 * Ownership: a module that says which members own a key (<bruit/owner.h>). It keeps the table of live members that
 * map.h needs.
 *
 * The table is rebuilt when somebody asks for an owner and members have joined, gone or changed since the last time. So
 * many changes at once cost one table. Suspects stay in it, so that a suspicion moves no keys. Members that are
 * leaving stay in it too, because no hook tells of that status: each lookup passes over them.
 *
 * A lookup with tags reads the tags of its candidates. Once lookups with the same tags have read as many as there are
 * members, they get a table of those that match. So a table never costs much more than has been spent without it.
 */
#include "base/buf.h"
#include "base/check.h"
#include "base/siphash.h"
#include "module/host.h"
#include "module/owner/map.h"
#include "module/owner_filter.h"
#include "module/partition/lookup.h"

#include <bruit/gate.h>
#include <bruit/error.h>

#define CHANGES_THAT_COUNT (BRUIT_CHANGE_JOINED | BRUIT_CHANGE_UPDATED | BRUIT_CHANGE_FAILED | BRUIT_CHANGE_LEFT)

/* The tables for so many sets of tags are kept. Each has at most the size of the whole table. */
#define TAGGED_MAPS_MAX 16

struct tagged_map {
    struct br_buf *tags;     /* owned; each key and value behind its size */
    uint64_t read_count;     /* members whose tags the lookups have read */
    struct br_owner_map map; /* `entries` is NULL until it is built, and then has one spare */
    struct tagged_map *next; /* owned; the one that was used before */
};

struct owner {
    struct bruit_host *host;
    bruit_owner_site_fn site;
    void *context;
    struct br_owner_map map;
    uint32_t capacity;         /* of its entries */
    struct tagged_map *tagged; /* owned; the one that was used last */
    bool is_stale;
};

/* ---- the tables for tags ---- */

/* Frees the list that begins at `link`. */
static void drop_tagged_maps(struct owner *o, struct tagged_map **link)
{
    struct br_alloc *alloc = br_host_alloc(o->host);
    for (struct tagged_map *tagged; (tagged = *link) != NULL;) {
        *link = tagged->next;
        br_buf_drop(alloc, tagged->tags);
        br_alloc_free(alloc, tagged->map.entries, (tagged->map.count + 1) * sizeof tagged->map.entries[0]);
        br_alloc_free(alloc, tagged, sizeof *tagged);
    }
}

/* Without memory the table stays unbuilt. */
static void build_tagged_map(struct owner *o, struct br_owner_map *map, const struct br_owner_filter *filter)
{
    size_t size = (o->map.count + 1) * sizeof map->entries[0];
    struct br_owner_entry *entries = bruit_host_resize(o->host, NULL, 0, size);
    uint32_t count = 0;
    if (entries == NULL)
        return;
    for (uint32_t i = 0; i < o->map.count; i++)
        if (br_owner_filter_admits(filter, o->map.entries[i].node))
            entries[count++] = o->map.entries[i];
    map->entries = bruit_host_resize(o->host, entries, size, (count + 1) * sizeof entries[0]);
    map->count = map->entries == NULL ? 0 : count;
    if (map->entries == NULL)
        (void)bruit_host_resize(o->host, entries, size, 0); /* frees */
    br_owner_map_finish(map);
}

/* NULL without memory, or for tags that are too long to keep. The whole table must be fresh. */
static struct tagged_map *find_tagged_map(struct owner *o, const struct br_owner_filter *filter)
{
    uint8_t bytes[BRUIT_META_MAX];
    struct br_writer w;
    BR_ASSERT(!o->is_stale);
    br_writer_init(&w, bytes, sizeof bytes);
    for (size_t i = 0; i < 2 * filter->count; i++) {
        struct bruit_bytes text = i % 2 == 0 ? filter->tags[i / 2].key : filter->tags[i / 2].value;
        br_write_u16(&w, (uint16_t)text.size);
        br_write_bytes(&w, text);
    }
    if (w.failed)
        return NULL;
    struct bruit_bytes tags = br_bytes(bytes, br_writer_size(&w));
    struct tagged_map **link = &o->tagged;
    for (size_t count = 1; *link != NULL && !br_bytes_equal(br_buf_bytes((*link)->tags), tags); count++) {
        if (count == TAGGED_MAPS_MAX)
            drop_tagged_maps(o, link);
        else
            link = &(*link)->next;
    }
    if (*link == NULL && (*link = br_alloc_new(br_host_alloc(o->host), sizeof **link)) != NULL &&
        ((*link)->tags = br_buf_new(br_host_alloc(o->host), tags)) == NULL)
        drop_tagged_maps(o, link);
    struct tagged_map *tagged = *link;
    if (tagged == NULL)
        return NULL;
    if (tagged->map.entries == NULL && tagged->read_count >= o->map.count)
        build_tagged_map(o, &tagged->map, filter);
    *link = tagged->next;
    tagged->next = o->tagged;
    o->tagged = tagged;
    return tagged;
}

/* ---- the table ---- */

static struct bruit_owner_site site_of(const struct owner *o, const struct bruit_member *member)
{
    struct bruit_owner_site site = {.weight = 1};
    if (o->site != NULL)
        o->site(o->context, member, &site);
    if (site.weight > BRUIT_OWNER_WEIGHT_MAX)
        site.weight = BRUIT_OWNER_WEIGHT_MAX;
    return site;
}

static bool is_live(const struct bruit_member *member)
{
    return member->state == BRUIT_ALIVE || member->state == BRUIT_SUSPECT;
}

/* Makes room for `count` entries and a few more, and gives memory back when there is far too much. */
static int reserve_owners(struct owner *o, size_t count)
{
    if (count <= o->capacity && o->capacity <= 4 * count + 16)
        return 0;
    size_t capacity = count + count / 8 + 4;
    struct br_owner_entry *entries =
        bruit_host_resize(o->host, o->map.entries, o->capacity * sizeof entries[0], capacity * sizeof entries[0]);
    if (entries == NULL)
        return count <= o->capacity ? 0 : BRUIT_ENOMEM;
    o->map.entries = entries;
    o->capacity = (uint32_t)capacity;
    return 0;
}

static void add_owner(struct owner *o, bruit_node node)
{
    struct bruit_member member;
    if (bruit_member_get(bruit_host_engine(o->host), node, &member) != 0 || !is_live(&member))
        return;
    struct bruit_owner_site site = site_of(o, &member);
    if (site.weight > 0 && o->map.count < o->capacity)
        o->map.entries[o->map.count++] = br_owner_entry(member.name, node, site.weight, site.zone);
}

static int refresh(struct owner *o)
{
    const struct bruit_engine *engine = bruit_host_engine(o->host);
    if (!o->is_stale)
        return 0;
    drop_tagged_maps(o, &o->tagged);
    int error = reserve_owners(o, bruit_member_alive_count(engine));
    if (error != 0)
        return error;
    o->map.count = 0;
    for (bruit_node node = 0; (node = bruit_member_next(engine, node)) != 0;)
        add_owner(o, node);
    br_owner_map_finish(&o->map);
    o->is_stale = false;
    return 0;
}

/* ---- hooks ---- */

static int owner_init(void *self, struct bruit_host *host)
{
    struct owner *o = self;
    o->host = host;
    o->is_stale = true;
    return 0;
}

static void owner_fini(void *self)
{
    struct owner *o = self;
    if (o->tagged != NULL)
        drop_tagged_maps(o, &o->tagged);
    (void)bruit_host_resize(o->host, o->map.entries, o->capacity * sizeof o->map.entries[0], 0); /* frees */
}

static void owner_on_member(void *self, bruit_node node, uint32_t changes)
{
    struct owner *o = self;
    (void)node;
    o->is_stale |= (changes & CHANGES_THAT_COUNT) != 0;
}

const struct bruit_module bruit_owner_module = {
    .struct_size = sizeof bruit_owner_module,
    .name = "owner",
    .state_size = sizeof(struct owner),
    .init = owner_init,
    .fini = owner_fini,
    .on_member = owner_on_member,
};

/* ---- asking ---- */

int bruit_owner_configure(struct bruit_engine *engine, bruit_owner_site_fn site, void *context)
{
    struct owner *o = bruit_engine_module(engine, &bruit_owner_module);
    if (o == NULL)
        return BRUIT_ENOENT;
    o->site = site;
    o->context = context;
    o->is_stale = true;
    return 0;
}

int bruit_owner_find(struct bruit_engine *engine, struct bruit_bytes key, bruit_node *owners, size_t count)
{
    return bruit_owner_find_among(engine, key, NULL, 0, owners, count);
}

struct candidates {
    struct br_owner_filter filter;
    uint64_t *read_count;
};

static bool has_owner_tags(const void *context, bruit_node node)
{
    const struct candidates *candidates = context;
    ++*candidates->read_count;
    return br_owner_filter_admits(&candidates->filter, node);
}

static bool has_owner_tags_and_stays(const void *context, bruit_node node)
{
    const struct candidates *candidates = context;
    return !br_owner_is_leaving(candidates->filter.engine, node) && has_owner_tags(context, node);
}

int bruit_owner_find_among(struct bruit_engine *engine, struct bruit_bytes key, const struct bruit_owner_tag *tags,
                           size_t tag_count, bruit_node *owners, size_t count)
{
    struct candidates candidates = {{engine, tags, tag_count}, &(uint64_t){0}};
    struct br_owner_subset matching = {has_owner_tags, &candidates}, staying = {has_owner_tags_and_stays, &candidates};
    struct owner *o = bruit_engine_module(engine, &bruit_owner_module);
    if (o == NULL)
        return br_module_missing(engine, &bruit_owner_module);
    if (count == 0 || count > BRUIT_OWNERS_MAX || (tags == NULL && tag_count > 0))
        return BRUIT_EINVAL;
    int error = bruit_gate(engine, BRUIT_READ_MEMBERS, key, 0); /* or a newcomer would own every key */
    if (error != 0 || (error = refresh(o)) != 0)
        return error;
    struct tagged_map *tagged = tag_count > 0 ? find_tagged_map(o, &candidates.filter) : NULL;
    const struct br_owner_map *map = tagged != NULL && tagged->map.entries != NULL ? &tagged->map : &o->map;
    if (map != &o->map)
        candidates.filter.count = 0;
    else if (tagged != NULL)
        candidates.read_count = &tagged->read_count;
    bool has_leaving = br_status_next_leaving(engine, &(uint32_t){0}) != 0;
    size_t found = has_leaving ? br_owner_map_find(map, key, &staying, owners, count) : 0;
    if (found == 0)
        found = br_owner_map_find(map, key, candidates.filter.count > 0 ? &matching : NULL, owners, count);
    return (int)found;
}

int br_owner_find_if(struct bruit_engine *engine, struct bruit_bytes key,
                     bool (*admits)(const void *engine, bruit_node node), bruit_node *owners, size_t count)
{
    struct owner *o = bruit_engine_module(engine, &bruit_owner_module);
    BR_ASSERT(o != NULL);
    int error = bruit_gate(engine, BRUIT_READ_MEMBERS, key, 0);
    if (error != 0 || (error = refresh(o)) != 0)
        return error;
    return (int)br_owner_map_find(&o->map, key, &(struct br_owner_subset){admits, engine}, owners, count);
}

uint64_t br_owner_view_checksum(const struct bruit_engine *engine)
{
    static const uint8_t leaving_key[16] = "leaving members";
    uint64_t checksum = bruit_view_checksum(engine);
    uint32_t position = 0;
    for (bruit_node node; (node = br_status_next_leaving(engine, &position)) != 0;)
        checksum ^= br_siphash13(leaving_key, bruit_member_name(engine, node));
    return checksum;
}

static uint64_t weigh_leaving_owners(const struct owner *o)
{
    const struct bruit_engine *engine = bruit_host_engine(o->host);
    struct bruit_member member;
    uint64_t weight = 0;
    uint32_t position = 0;
    for (bruit_node node; (node = br_status_next_leaving(engine, &position)) != 0;)
        if (bruit_member_get(engine, node, &member) == 0 && is_live(&member))
            weight += site_of(o, &member).weight;
    return weight;
}

int bruit_owner_get(struct bruit_engine *engine, bruit_node node, struct bruit_owner_info *out)
{
    struct owner *o = bruit_engine_module(engine, &bruit_owner_module);
    struct bruit_member member;
    if (o == NULL || bruit_member_get(engine, node, &member) != 0)
        return BRUIT_ENOENT;
    int error = refresh(o);
    if (error != 0)
        return error;
    out->site = site_of(o, &member);
    uint64_t staying = o->map.total_weight - weigh_leaving_owners(o);
    uint64_t total = staying > 0 ? staying : o->map.total_weight;
    bool owns = is_live(&member) && total > 0 && (staying == 0 || !br_owner_is_leaving(engine, node));
    out->share = owns ? (double)out->site.weight / (double)total : 0.0;
    return 0;
}
