/* Lists members for Go; see peers.h. */
#include "peers.h"

static void add_peer(struct go_peers *list, const struct bruit_status_member *member, uint32_t life, bool is_plain)
{
    struct br_serf_tags tags;
    struct br_serf_tag tag;
    /* Serf reads metadata without its marker as the tag `role`. In a plain cluster it is the program's own format. */
    struct go_peer peer = {.member = *member,
                           .life = member->status == BRUIT_STATUS_ALIVE ? life : 0,
                           .first_tag = (uint32_t)(list->tags.size / sizeof tag),
                           .has_tags = !is_plain || (member->meta.size > 0 && member->meta.data[0] == 0xff)};
    for (br_serf_tags_open(&tags, member->meta); peer.has_tags && br_serf_tags_next(&tags, &tag); peer.tag_count++)
        br_blob_add(&list->tags, br_bytes(&tag, sizeof tag));
    br_blob_add(&list->peers, br_bytes(&peer, sizeof peer));
}

static void add_listed_peer(struct go_peers *list, struct bruit_engine *engine,
                            const struct bruit_status_member *member)
{
    struct bruit_member present;
    bool is_known = bruit_member_get(engine, bruit_member_find(engine, member->name), &present) == 0;
    add_peer(list, member, is_known ? present.life : 0, false);
}

static void add_viewed_peer(struct go_peers *list, struct bruit_engine *engine, bruit_node node, bool is_only_live,
                            bool is_plain)
{
    static const enum bruit_status statuses[] = {[BRUIT_ALIVE] = BRUIT_STATUS_ALIVE,
                                                 [BRUIT_SUSPECT] = BRUIT_STATUS_ALIVE,
                                                 [BRUIT_DEAD] = BRUIT_STATUS_FAILED,
                                                 [BRUIT_LEFT] = BRUIT_STATUS_LEFT};
    struct bruit_member member;
    if (bruit_member_get(engine, node, &member) != 0 || (is_only_live && statuses[member.state] != BRUIT_STATUS_ALIVE))
        return;
    struct bruit_status_member listed = {.name = member.name,
                                         .meta = member.meta,
                                         .addr = member.addr,
                                         .status = statuses[member.state],
                                         .cause = member.cause,
                                         .evidence = member.evidence};
    add_peer(list, &listed, member.life, is_plain);
}

static void begin_peers(struct go_peers *list)
{
    list->peers.size = list->tags.size = list->order.size = 0;
}

static void end_peers(struct go_peers *list)
{
    for (size_t at = 0; at < list->peers.size; at += sizeof(struct go_peer))
        br_blob_add(&list->order, br_bytes(&(const uint8_t *){list->peers.data + at}, sizeof(void *)));
}

static int compare_peers(const void *a, const void *b)
{
    return br_bytes_compare((*(struct go_peer *const *)a)->member.name, (*(struct go_peer *const *)b)->member.name);
}

void br_go_read_all_peers(struct go_peers *list, struct bruit_engine *engine, bool is_only_live, bool is_plain)
{
    struct bruit_status_member member;
    begin_peers(list);
    if (is_only_live || is_plain)
        for (bruit_node node = 0; (node = bruit_member_next(engine, node)) != 0;)
            add_viewed_peer(list, engine, node, is_only_live, is_plain);
    else
        for (size_t position = 0; bruit_status_next(engine, &position, &member);)
            add_listed_peer(list, engine, &member);
    end_peers(list);
    if (list->order.size > 0)
        qsort(list->order.data, list->order.size / sizeof(void *), sizeof(void *), compare_peers);
}

void br_go_read_one_peer(struct go_peers *list, struct bruit_engine *engine, bruit_node node, bool is_plain)
{
    begin_peers(list);
    add_viewed_peer(list, engine, node, false, is_plain);
    end_peers(list);
}

void br_go_read_event_peer(struct go_peers *list, struct bruit_engine *engine, const struct bruit_event *event)
{
    struct bruit_status_member member;
    begin_peers(list);
    if (bruit_status_event(event, &member) == 0)
        add_listed_peer(list, engine, &member);
    end_peers(list);
}

int br_go_read_owner_peers(struct go_peers *list, struct bruit_engine *engine, const char *key, size_t key_size,
                           size_t count, const uint8_t *texts, const size_t *sizes, size_t tag_count)
{
    bruit_node owners[BRUIT_OWNERS_MAX];
    begin_peers(list);
    for (size_t i = 0; i < 2 * tag_count; i += 2) {
        struct bruit_owner_tag tag = {br_bytes(texts, sizes[i]), br_bytes(texts + sizes[i], sizes[i + 1])};
        br_blob_add(&list->tags, br_bytes(&tag, sizeof tag));
        texts += sizes[i] + sizes[i + 1];
    }
    int found = list->tags.failed ? BRUIT_ENOMEM
                                  : bruit_owner_find_among(engine, br_bytes(key, key_size),
                                                           (const void *)list->tags.data, tag_count, owners, count);
    begin_peers(list);
    for (int i = 0; i < found; i++)
        add_viewed_peer(list, engine, owners[i], false, false);
    end_peers(list);
    return found;
}
