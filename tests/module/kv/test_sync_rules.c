/*
 * The rules of comparisons that are larger than one question: trees, pushes, mirrors, archives and the budget
 * (docs/spec/wire/kv.md). The next comparison would repair a mistake in any of them, so we look at each message.
 */
#include "module/kv/puppets.h"

#define THEIR_KEYS 1200

static const struct br_kv_path root;
static uint64_t salt;

/* Gives n0 the turn, and answers its digest with a context of `seen` writes, and with the sum of an archive. */
static void answer_with(uint64_t seen, uint64_t key_count, uint64_t archive, uint8_t flags)
{
    struct br_kv_digest digest;
    br_kv_read_digest(&heard[1][BR_KV_DIGEST].body, &digest);
    salt = digest.salt;
    begin_session(1, BR_KV_CONTEXT, heard[1][BR_KV_DIGEST].session.id, ANSWER | flags);
    br_kv_write_digest(&out, &(struct br_kv_digest){1, 1, 1, salt, key_count});
    write_archive_sum(archive);
    br_write_u8(&out, BR_KV_VERSION);
    br_write_u8(&out, 1);
    br_kv_write_actor(&out, true, &(struct br_kv_actor_item){.actor = THEIR_ACTOR, .base = seen});
    say(1);
}

static void compare(uint64_t seen, uint64_t key_count, uint64_t archive)
{
    give_turn();
    answer_with(seen, key_count, archive, 0);
}

static uint64_t hash_of(uint64_t number)
{
    return br_kv_hash(bruit_text(key_name(number)));
}

static uint64_t number_of(uint64_t hash)
{
    static uint64_t hashes[THEIR_KEYS + 1];
    for (uint64_t number = 1; number <= THEIR_KEYS; number++) {
        hashes[number] = hashes[number] != 0 ? hashes[number] : hash_of(number);
        if (hashes[number] == hash)
            return number;
    }
    fail_msg("a key that nobody has");
    return 0;
}

static int by_hash(const void *a, const void *b)
{
    uint64_t left = ((const struct br_kv_leaf *)a)->hash, right = ((const struct br_kv_leaf *)b)->hash;
    return (left > right) - (left < right);
}

/* Writes what a store with their first `count` writes answers about a path. */
static void write_path_answer(struct br_kv_path path, uint64_t count)
{
    static struct br_kv_leaf leaves[THEIR_KEYS];
    struct br_kv_branch branch = {.path = path};
    for (uint64_t number = 1; number <= count; number++) {
        uint64_t hash = hash_of(number), sum = br_kv_sibling_hash(hash, their_dot(number), number);
        if (!br_kv_path_has(path, hash))
            continue;
        leaves[branch.key_count++] = (struct br_kv_leaf){hash, br_kv_short(sum, salt)};
        branch.present |= (uint16_t)(1u << (hash >> 60));
        branch.hashes[hash >> 60] ^= sum;
    }
    if (path.depth == 0 && count > 8) {
        for (unsigned child = 0; child < 16; child++)
            branch.hashes[child] = branch.hashes[child] == 0 ? 0 : br_kv_short(branch.hashes[child], salt);
        br_write_u8(&out, BR_KV_IS_BRANCH);
        br_kv_write_branch(&out, &branch);
        return;
    }
    qsort(leaves, (size_t)branch.key_count, sizeof *leaves, by_hash);
    br_write_u8(&out, BR_KV_IS_LEAF);
    br_kv_write_leaf_head(&out, &(struct br_kv_leaf_head){path, (uint32_t)branch.key_count});
    for (uint64_t i = 0; i < branch.key_count; i++)
        br_kv_write_leaf(&out, path, &leaves[i]);
}

/* Answers the open question about paths, and returns how many it had. */
static unsigned answer_paths(uint64_t count)
{
    struct heard *h = EXPECT_ONE(1, BR_KV_BRANCHES);
    unsigned paths = 0;
    assert_int_equal(br_read_u64(&h->body), salt);
    begin_session(1, BR_KV_LEAVES, h->session.id, ANSWER);
    for (struct br_kv_path path; br_reader_left(&h->body) > 0; paths++) {
        br_kv_read_path(&h->body, &path);
        write_path_answer(path, count);
    }
    say(1);
    return paths;
}

/* Answers the peer's newest question for keys with its writes `number + shift`, and returns how many it had. */
static unsigned answer_wants(uint32_t node, uint64_t shift, size_t size)
{
    struct heard *h = &heard[node][BR_KV_WANT];
    struct br_kv_dot dots[BR_KV_SIBLINGS_MAX];
    unsigned count = 0;
    begin_session(node, BR_KV_KEYS, h->session.id, ANSWER);
    for (struct br_kv_want want; br_reader_left(&h->body) > 0; count++) {
        br_kv_read_want(&h->body, &want, dots);
        uint64_t number = number_of(want.key.size > 0 ? br_kv_hash(want.key) : want.hash);
        struct br_kv_write write = {.key = bruit_text(key_name(number)),
                                    .dot = their_dot(number + shift),
                                    .hlc = number,
                                    .value = {filler, size}};
        br_kv_write_key_head(&out, &(struct br_kv_key_head){.key = write.key, .sibling_count = 1});
        br_kv_write_item(&out, &write, false);
    }
    say(node);
    return count;
}

static unsigned answer_all_wants(uint32_t node)
{
    unsigned count = 0;
    while (count_of(node, BR_KV_WANT) > 0)
        count += answer_wants(node, 0, 3);
    return count;
}

static void push_theirs(uint64_t first, uint64_t last)
{
    begin_session(1, BR_KV_KEYS, 0, BR_KV_PUSH);
    for (uint64_t number = first; number <= last; number++)
        write_their_key(number, 3);
    say(1);
}

static void expect_complete(uint64_t keys)
{
    assert_int_equal(stat_now().keys, keys);
    assert_int_equal(stat_now().sync, BRUIT_KV_EQUAL);
    assert_int_equal(world_traced(w, 0, ": repaired"), 1);
    assert_int_equal(malformed(), 0);
}

/* ---- digests ---- */

static void test_a_digest_carries_a_new_salt_the_clock_the_archive_and_the_actor(void **state)
{
    struct br_kv_digest digest;
    (void)state;
    begin(1);
    for (uint64_t writes = 0, last_id = 0; writes <= 1; writes++) {
        give_turn();
        struct heard *h = &heard[1][BR_KV_DIGEST];
        br_kv_read_digest(&h->body, &digest);
        assert_true(digest.salt != salt && h->session.id != last_id);
        assert_true(digest.root == stat_now().root && digest.key_count == writes);
        assert_in_range(br_kv_read_number(&h->body, UINT64_MAX) - 1700000000, w->now / S - 1, w->now / S);
        assert_int_equal(br_read_u64(&h->body), 0);
        assert_true(writes == 0 || br_read_u64(&h->body) == stat_now().actor);
        assert_true(!h->body.failed && br_reader_left(&h->body) == 0);
        salt = digest.salt;
        last_id = h->session.id;
        say_digest(1, last_id, ANSWER, digest);
        kv_put(w, 0, "key", "value");
    }
    assert_int_equal(world_traced(w, 0, "Compared"), 0);
}

static void test_a_context_tells_the_asker_its_newest_write_that_we_have_received(void **state)
{
    struct br_kv_digest digest;
    struct br_kv_dot dot;
    (void)state;
    begin(1);
    tell_write(1, 1, 0);
    for (uint64_t newest = 1; newest <= 3; newest += 2, push_theirs(2, 3)) {
        begin_session(1, BR_KV_DIGEST, 7, 0);
        br_kv_write_digest(&out, &(struct br_kv_digest){0});
        br_kv_write_number(&out, 1700000000 + w->now / S + 7200);
        br_write_u64(&out, 0);
        br_write_u64(&out, THEIR_ACTOR);
        say(1);
        struct br_reader *r = &EXPECT_ONE(1, BR_KV_CONTEXT)->body;
        br_kv_read_digest(r, &digest);
        assert_int_equal(br_read_u8(r), BR_KV_WITH_ARCHIVE);
        assert_int_equal(br_read_u64(r), 0);
        assert_int_equal(br_read_u8(r), BR_KV_WITH_HEARD);
        br_kv_read_dot(r, &dot);
        assert_true(br_kv_dot_equal(dot, their_dot(newest)) && br_read_u64(r) == newest);
    }
    assert_int_equal(stat_now().clock_member, member_of(1));
}

/* ---- the tree ---- */

static void test_only_the_branch_and_the_key_that_differ_are_asked_for(void **state)
{
    (void)state;
    begin(1);
    push_theirs(1, 99);
    compare(100, 100, 0);
    assert_int_equal(answer_paths(100), 1);
    assert_int_equal(answer_paths(100), 1);
    assert_int_equal(answer_all_wants(1), 1);
    expect_complete(100);
    EXPECT_NONE(1, BR_KV_KEYS);
}

static void test_a_branch_has_the_salted_sums_of_its_children(void **state)
{
    (void)state;
    begin(1);
    push_theirs(1, 100);
    begin_session(1, BR_KV_BRANCHES, 7, 0);
    br_write_u64(&out, salt = SALT);
    br_kv_write_path(&out, root);
    br_kv_write_path(&out, br_kv_path_child(root, 3));
    say(1);
    br_writer_init(&out, buffer, sizeof buffer);
    write_path_answer(root, 100);
    struct br_reader *r = &EXPECT_ONE(1, BR_KV_LEAVES)->body;
    assert_true(br_bytes_equal(br_read_bytes(r, br_writer_size(&out)), br_writer_bytes(&out)));
    assert_true(br_reader_left(r) > 0);
    assert_int_not_equal(br_kv_short(1, SALT), br_kv_short(1, SALT + 1));
}

static void test_leaves_out_of_order_or_of_another_path_are_malformed(void **state)
{
    (void)state;
    begin(1);
    for (uint8_t depth = 0; depth <= 1; depth++) {
        struct br_kv_path path = {.depth = depth};
        uint64_t syncs = stat_now().syncs;
        compare(2, 2, 0);
        begin_session(1, BR_KV_LEAVES, EXPECT_ONE(1, BR_KV_BRANCHES)->session.id, ANSWER);
        br_write_u8(&out, BR_KV_IS_LEAF);
        br_kv_write_leaf_head(&out, &(struct br_kv_leaf_head){path, 2});
        br_kv_write_leaf(&out, path, &(struct br_kv_leaf){.hash = 2});
        br_kv_write_leaf(&out, path, &(struct br_kv_leaf){.hash = depth == 0 ? 1 : 3});
        say(1);
        assert_int_equal(malformed(), depth + 1);
        expect_failure("cannot be read", syncs);
    }
}

static void test_questions_have_256_keys_and_more_only_while_large_answers_come_quickly(void **state)
{
    (void)state;
    begin(1);
    compare(THEIR_KEYS, THEIR_KEYS, 0);
    assert_int_equal(answer_paths(THEIR_KEYS), 1);
    world_run(w, BR_KV_QUICK);
    assert_int_equal(answer_paths(THEIR_KEYS), 16);
    assert_int_equal(EXPECT_ONE(1, BR_KV_WANT)->session.flags, 0);
    assert_int_equal(answer_wants(1, 0, 1), 256);
    assert_int_equal(EXPECT_ONE(1, BR_KV_WANT)->session.flags, 0);
    assert_int_equal(answer_wants(1, 0, 100), 256);
    assert_int_equal(EXPECT_ONE(1, BR_KV_WANT)->session.flags, BR_KV_BULK);
    assert_int_equal(answer_wants(1, 0, 100), THEIR_KEYS - 512);
    expect_complete(THEIR_KEYS);
    compare(THEIR_KEYS, 4 * THEIR_KEYS, 0);
    assert_int_equal(EXPECT_ONE(1, BR_KV_BRANCHES)->session.flags, BR_KV_BULK);
}

static void test_keys_that_arrive_during_a_comparison_are_not_asked_for(void **state)
{
    (void)state;
    begin(1);
    compare(THEIR_KEYS, THEIR_KEYS, 0);
    assert_int_equal(answer_paths(THEIR_KEYS), 1);
    world_run(w, BR_KV_QUICK); /* or one question would have all keys */
    assert_int_equal(answer_paths(THEIR_KEYS), 16);
    for (uint64_t first = 1; first <= THEIR_KEYS; first += 100)
        push_theirs(first, first + 99);
    assert_int_equal(answer_all_wants(1), 256); /* the question that was open, and no further one */
    assert_int_equal(stat_now().keys, THEIR_KEYS);
}

static void test_a_full_store_stops_asking_for_new_keys_after_64_refusals(void **state)
{
    (void)state;
    options.keys_max = 1;
    begin(1);
    for (unsigned round = 0; round < 2; round++) {
        compare(THEIR_KEYS, THEIR_KEYS, 0);
        (void)answer_paths(THEIR_KEYS);
        uint64_t id = EXPECT_ONE(1, BR_KV_BRANCHES)->session.id;
        begin_session(1, BR_KV_LEAVES, id, ANSWER); /* deeper questions stay open for the last child */
        for (uint32_t child = 0; child < 15; child++)
            write_path_answer(br_kv_path_child(root, child), THEIR_KEYS / 4);
        br_write_u8(&out, BR_KV_IS_BRANCH);
        br_kv_write_branch(&out, &(struct br_kv_branch){br_kv_path_child(root, 15), 20, UINT16_MAX, {0}});
        say(1);
        assert_int_equal(answer_all_wants(1), 256);
        assert_int_equal(answer_paths(THEIR_KEYS), 16);
        assert_in_range(answer_all_wants(1), 1, THEIR_KEYS / 4 - 256);
        assert_true(stat_now().is_incomplete && stat_now().limit == BRUIT_KV_LIMIT_KEYS);
    }
    assert_int_equal(world_traced(w, 0, ": incomplete"), 2);
}

static void test_a_comparison_ends_when_its_peer_leaves(void **state)
{
    (void)state;
    begin(2);
    compare(1, 1, 0);
    world_leave(w, 1, S);
    world_run(w, 7 * S);
    assert_int_equal(world_traced(w, 0, "peer is gone"), 1);
}

static void test_a_key_that_we_lack_is_asked_for_by_its_hash_and_one_that_we_have_by_its_name(void **state)
{
    struct br_kv_dot dots[BR_KV_SIBLINGS_MAX];
    unsigned names = 0, hashes = 0;
    (void)state;
    begin(1);
    push_theirs(1, 3);
    kv_put(w, 0, key_name(4), "concurrent");
    compare(8, 8, 0);
    (void)answer_paths(8);
    struct br_reader *r = &EXPECT_ONE(1, BR_KV_WANT)->body;
    for (struct br_kv_want want; br_reader_left(r) > 0; hashes += want.key.size == 0) {
        br_kv_read_want(r, &want, dots);
        names += want.key.size > 0;
    }
    assert_true(names == 1 && hashes == 4);
}

static void test_only_the_leaf_with_a_delete_that_is_not_durable_is_incomplete(void **state)
{
    (void)state;
    begin_with_a_disk(1);
    kv_put(w, 0, key_name(1), "value");
    world_run(w, S);
    kv_delete(w, 0, key_name(1));
    for (uint32_t next = 0; next <= 1; next++) {
        begin_session(1, BR_KV_BRANCHES, 7, 0);
        br_write_u64(&out, SALT);
        br_kv_write_path(&out, br_kv_path_child(root, ((uint32_t)(hash_of(1) >> 60) + next) % 16));
        say(1);
        assert_int_equal(br_read_u8(&EXPECT_ONE(1, BR_KV_LEAVES)->body),
                         next == 0 ? BR_KV_IS_HALF_LEAF : BR_KV_IS_LEAF);
    }
}

static void test_a_context_with_too_many_writers_is_refused_and_not_called_malformed(void **state)
{
    (void)state;
    options.actors_max = 2;
    begin(1);
    for (uint64_t actors = 0; actors <= 3; actors += 3) {
        give_turn();
        begin_session(1, BR_KV_CONTEXT, heard[1][BR_KV_DIGEST].session.id, ANSWER);
        br_kv_write_digest(&out, &(struct br_kv_digest){.root = 1, .actors = 1});
        write_archive_sum(0);
        br_write_u16(&out, actors == 0 ? 0 : BR_KV_VERSION << 8 | 1);
        for (uint64_t actor = 1; actor <= actors; actor++)
            br_kv_write_actor(&out, true, &(struct br_kv_actor_item){.actor = actor, .base = 1});
        say(1);
        assert_int_equal(malformed(), 1);
        assert_int_equal(stat_now().limit, actors == 0 ? BRUIT_KV_LIMIT_NONE : BRUIT_KV_LIMIT_WRITERS);
    }
}

/* ---- pushes ---- */

static void test_pushes_end_after_one_full_message_in_each_comparison(void **state)
{
    (void)state;
    begin(1);
    kv_put_many(w, 0, 0, 300, 1000);
    world_run(w, 5 * S);
    struct br_kv *kv = br_kv_of(engine);
    for (unsigned step = 0; step < 2; step++) { /* so much goes unasked only over a line that has proved wide */
        bruit_host_input(kv->host, w->now);
        br_kv_expect_large(kv, br_kv_next_peer(kv, 0), SIZE_MAX);
        (void)br_host_try_line(kv->host, br_kv_next_peer(kv, 0), BR_LINE_OUT);
        world_settle(w, 0);
        world_run(w, 50 * MS);
    }
    for (unsigned round = 0; round < 2; round++) {
        compare(0, 0, 0);
        assert_int_equal(answer_paths(0), 1); /* too many of ours for one list */
        assert_int_equal(answer_paths(0), 16);
        assert_int_equal(count_of(1, BR_KV_KEYS), 2);
        assert_in_range(br_reader_left(&heard[1][BR_KV_KEYS].body), 1000, 1100);
    }
}

static void test_a_fetched_key_is_pushed_back_with_what_the_peer_lacks_of_it(void **state)
{
    struct br_kv_dot gone[BR_KV_SIBLINGS_MAX];
    struct br_kv_key_head head;
    (void)state;
    begin(1);
    tell_write(1, 1, 0);
    kv_put(w, 0, key_name(1), "replaced");
    kv_put(w, 0, key_name(2), "concurrent");
    compare(1, 2, 0);
    (void)answer_paths(2);
    assert_int_equal(answer_all_wants(1), 2);
    struct br_reader *r = &EXPECT_ONE(1, BR_KV_KEYS)->body;
    for (unsigned i = 0; i < 2; i++) {
        br_kv_read_key_head(r, &head, gone);
        uint64_t number = number_of(br_kv_hash(head.key));
        assert_true(head.sibling_count == 1 && head.gone_count == (number == 1));
        assert_int_equal(read_write(r, key_name(number)).dot.actor, stat_now().actor);
    }
    assert_true(br_reader_left(r) == 0 && kv_siblings(w, 0, key_name(2)) == 2);
}

static void test_a_push_removes_the_values_of_others_that_it_calls_gone(void **state)
{
    struct br_kv_dot gone = their_dot(1);
    (void)state;
    begin(1);
    push_theirs(1, 2);
    begin_session(1, BR_KV_KEYS, 0, BR_KV_PUSH);
    br_kv_write_key_head(&out, &(struct br_kv_key_head){bruit_text(key_name(1)), &gone, 1, 0});
    say(1);
    assert_true(kv_get(w, 0, key_name(1)) == NULL && stat_now().keys == 1);
}

static void test_a_write_that_is_not_durable_is_not_pushed_and_leaves_the_comparison_incomplete(void **state)
{
    (void)state;
    begin_with_a_disk(1);
    uint64_t syncs = stat_now().syncs;
    compare(1, 0, 0);
    kv_put(w, 0, "key", "value");
    (void)answer_paths(0);
    EXPECT_NONE(1, BR_KV_KEYS);
    expect_failure(": incomplete", syncs);
}

static void test_a_newcomer_that_lacks_1024_keys_is_left_to_compare_but_only_once(void **state)
{
    struct br_kv_digest digest;
    (void)state;
    options.sync_interval = 10 * S;
    begin(1);
    push_theirs(1, 1024);
    assert_int_equal(await(BR_KV_DIGEST, 15 * S), 1);
    (void)count_of(1, TURN); /* the digest that followed the change */
    answer_with(0, 0, 0, BR_KV_NEW);
    EXPECT_NONE(1, BR_KV_BRANCHES);
    struct br_reader *r = &EXPECT_ONE(1, TURN)->body;
    br_kv_read_digest(r, &digest);
    assert_true(digest.key_count == 1024 && br_reader_left(r) > 8);
    assert_in_range(time_until(BR_KV_DIGEST, 15 * S), 4990 * MS, 10010 * MS);
    answer_with(0, 0, 0, BR_KV_NEW);
    (void)EXPECT_ONE(1, BR_KV_BRANCHES);
}

/* Each walk would visit all our keys, and a larger store would be walked more often during its copy. */
static void test_a_newcomer_is_left_to_compare_while_it_gains_1024_keys(void **state)
{
    (void)state;
    options.sync_interval = 10 * S;
    begin(1);
    for (uint64_t keys = 0; keys < 4096; keys += 1024)
        push_theirs(keys + 1, keys + 1024);
    assert_int_equal(await(BR_KV_DIGEST, 15 * S), 1);
    for (uint64_t keys = 0; keys <= 2048; keys += 1024) {
        answer_with(0, keys, 0, BR_KV_NEW);
        EXPECT_NONE(1, BR_KV_BRANCHES);
        assert_in_range(time_until(BR_KV_DIGEST, 15 * S), 4990 * MS, 10010 * MS);
    }
    answer_with(0, 2048 + 1023, 0, BR_KV_NEW);
    (void)EXPECT_ONE(1, BR_KV_BRANCHES);
}

/* ---- mirrors ---- */

/* n0 lacks `count` keys of n1, and has learnt which. */
static void list_missing_keys(uint64_t count)
{
    compare(count, count, 0);
    (void)answer_paths(count);
    (void)answer_paths(count);
}

static void test_mirrors_share_the_keys_if_256_are_missing(void **state)
{
    (void)state;
    begin(2);
    list_missing_keys(256);
    assert_int_equal(answer_all_wants(1), 128);
    assert_int_equal(stat_now().sync, BRUIT_KV_BEHIND);
    assert_int_equal(answer_all_wants(2), 128);
    expect_complete(256);
    list_missing_keys(256 + 255);
    EXPECT_NONE(2, BR_KV_WANT);
    assert_int_equal(answer_all_wants(1), 255);
}

static void test_a_mirror_with_other_values_is_dismissed_and_the_peer_is_asked(void **state)
{
    (void)state;
    begin(2);
    list_missing_keys(600);
    (void)EXPECT_ONE(2, BR_KV_WANT);
    assert_int_equal(answer_wants(2, THEIR_KEYS, 3), 256);
    assert_int_equal(stat_now().keys, 0);
    assert_int_equal(answer_all_wants(1), 600);
    EXPECT_NONE(2, BR_KV_WANT);
    expect_complete(600);
}

static void test_a_silent_mirror_loses_its_share_after_a_second(void **state)
{
    (void)state;
    begin(2);
    list_missing_keys(256);
    begin_session(2, BR_KV_KEYS, EXPECT_ONE(2, BR_KV_WANT)->session.id + 2, ANSWER); /* not its answer */
    say(2);
    assert_int_equal(answer_all_wants(1), 128);
    assert_in_range(time_until(BR_KV_WANT, 2 * S), 1020 * MS, 1035 * MS); /* and eight round trips */
    assert_int_equal(answer_wants(1, 0, 3), 128);
    expect_complete(256);
}

/* ---- archives ---- */

static struct br_kv_archive archive;

/* The peer's archive has `count` actors. */
static void compare_archives(uint64_t count)
{
    br_kv_archive_init(&archive, br_kv_of(engine)->alloc);
    for (uint64_t actor = 1; actor <= count; actor++)
        assert_int_equal(br_kv_archive_add(&archive, actor, (struct br_kv_run){1, 3}), BR_KV_ACCEPTED);
    compare(0, 0, archive.sum);
    begin_session(1, BR_KV_ARCHIVE, EXPECT_ONE(1, BR_KV_ARCHIVE)->session.id, ANSWER);
    br_kv_write_path(&out, root);
}

static void write_ranges(struct br_kv_path path)
{
    br_write_u8(&out, 1);
    br_kv_write_number(&out, br_kv_archive_sum(&archive, path).size);
    br_kv_archive_write(&archive, path, &out);
}

static void write_archive_branch(void)
{
    br_write_u8(&out, 0);
    br_write_u16(&out, UINT16_MAX);
    for (uint32_t child = 0; child < 16; child++)
        br_write_u64(&out, br_kv_archive_sum(&archive, br_kv_path_child(root, child)).sum);
}

/* Answers only the first path of the open question. */
static void answer_one_archive_path(void)
{
    struct br_kv_path path;
    struct heard *h = EXPECT_ONE(1, BR_KV_ARCHIVE);
    br_kv_read_path(&h->body, &path);
    begin_session(1, BR_KV_ARCHIVE, h->session.id, ANSWER);
    br_kv_write_path(&out, path);
    write_ranges(path);
    say(1);
}

static void test_the_archive_comes_before_the_keys_and_is_served_in_turn(void **state)
{
    (void)state;
    begin(1);
    compare_archives(200);
    write_archive_branch();
    say(1);
    for (unsigned child = 0; child < 16; child++)
        answer_one_archive_path();
    (void)answer_paths(0);
    assert_int_equal(stat_now().archived, 200);
    for (uint64_t held = 100; held <= 101; held++) { /* an asker that lacks half of it gets all at once */
        begin_session(1, BR_KV_ARCHIVE, 7, 0);
        br_kv_write_path(&out, root);
        br_kv_write_number(&out, held);
        say(1);
        br_writer_init(&out, buffer, sizeof buffer);
        br_kv_write_path(&out, root);
        if (held == 100)
            write_ranges(root);
        else
            write_archive_branch();
        assert_true(br_bytes_equal(br_reader_rest(&EXPECT_ONE(1, BR_KV_ARCHIVE)->body), br_writer_bytes(&out)));
    }
    compare(0, 0, archive.sum);
    EXPECT_NONE(1, BR_KV_ARCHIVE);
    br_kv_archive_fini(&archive);
}

static void test_the_keys_wait_two_seconds_for_the_archive_and_its_rest_follows_soon(void **state)
{
    (void)state;
    options.sync_interval = 1000 * S;
    begin(1);
    compare_archives(200);
    write_archive_branch();
    world_run(w, 1900 * MS);
    say(1);
    world_run(w, 100 * MS);
    answer_one_archive_path();
    br_kv_archive_fini(&archive);
    assert_int_equal(answer_paths(0), 1);
    assert_in_range(stat_now().archived, 1, 30);
    assert_in_range(time_until(BR_KV_DIGEST, S), 190 * MS, 410 * MS);
    answer_equal(1);
    assert_int_equal(await(BR_KV_DIGEST, S), 0);
}

static void test_a_damaged_archive_ends_the_comparison(void **state)
{
    static const struct bruit_bytes answers[] = {{(const uint8_t *)"\2", 1},
                                                 {(const uint8_t *)"\1\1\1", 3},
                                                 {(const uint8_t *)"\1\0\0", 3},
                                                 {(const uint8_t *)"\0\0\1", 3}};
    (void)state;
    begin(1);
    for (size_t i = 0; i < sizeof answers / sizeof *answers; i++) {
        compare_archives(1);
        br_kv_archive_fini(&archive);
        br_write_bytes(&out, answers[i]);
        say(1);
        assert_true(malformed() == i + 1 && world_traced(w, 0, "cannot be read") == i + 1);
    }
}

/* ---- the budget ---- */

static void ask_for_key(uint32_t node, uint64_t id)
{
    begin_session(node, BR_KV_WANT, id, 0);
    br_kv_write_want(&out, &(struct br_kv_want){.key = bruit_text(key_name(0))});
    say(node);
}

static void test_beyond_the_budget_16_questions_wait_and_each_peer_gets_its_turn(void **state)
{
    (void)state;
    options.sync_budget = 10000;
    begin(2);
    kv_put_many(w, 0, 0, 1, 20000);
    world_run(w, S);
    uint64_t sent = stat_now().bytes_out;
    for (uint64_t id = 1; id <= 17; id++)
        ask_for_key(1, id);
    assert_int_equal(EXPECT_ONE(1, BR_KV_KEYS)->session.flags, ANSWER);
    assert_in_range(stat_now().bytes_out - sent, 20000, 20100);
    assert_int_equal(kv_drops(w, 0, BRUIT_DROP_KV_BUSY), 0);
    ask_for_key(1, 18);
    ask_for_key(2, 1);
    assert_int_equal(kv_drops(w, 0, BRUIT_DROP_KV_BUSY), 2);
    assert_in_range(time_until(BR_KV_KEYS, 3 * S), 880 * MS, 950 * MS);
    assert_int_equal(heard[1][BR_KV_KEYS].session.id, 2);
    assert_int_equal(await(BR_KV_KEYS, 3 * S), 2);
    assert_in_range(time_until(BR_KV_KEYS, 3 * S), 1990 * MS, 2020 * MS);
    assert_int_equal(heard[1][BR_KV_KEYS].session.id, 3);
}

static void test_our_own_questions_keep_to_the_budget(void **state)
{
    (void)state;
    options.sync_budget = 1000;
    begin(1);
    list_missing_keys(300);
    (void)EXPECT_ONE(1, BR_KV_WANT);
    assert_int_equal(answer_wants(1, 0, 3), 256);
    assert_in_range(time_until(BR_KV_WANT, 3 * S), 1500 * MS, 1800 * MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_digest_carries_a_new_salt_the_clock_the_archive_and_the_actor),
        TEST(test_a_context_tells_the_asker_its_newest_write_that_we_have_received),
        TEST(test_only_the_branch_and_the_key_that_differ_are_asked_for),
        TEST(test_a_branch_has_the_salted_sums_of_its_children),
        TEST(test_leaves_out_of_order_or_of_another_path_are_malformed),
        TEST(test_questions_have_256_keys_and_more_only_while_large_answers_come_quickly),
        TEST(test_a_full_store_stops_asking_for_new_keys_after_64_refusals),
        TEST(test_a_comparison_ends_when_its_peer_leaves),
        TEST(test_a_key_that_we_lack_is_asked_for_by_its_hash_and_one_that_we_have_by_its_name),
        TEST(test_only_the_leaf_with_a_delete_that_is_not_durable_is_incomplete),
        TEST(test_a_context_with_too_many_writers_is_refused_and_not_called_malformed),
        TEST(test_pushes_end_after_one_full_message_in_each_comparison),
        TEST(test_a_fetched_key_is_pushed_back_with_what_the_peer_lacks_of_it),
        TEST(test_a_push_removes_the_values_of_others_that_it_calls_gone),
        TEST(test_a_write_that_is_not_durable_is_not_pushed_and_leaves_the_comparison_incomplete),
        TEST(test_a_newcomer_that_lacks_1024_keys_is_left_to_compare_but_only_once),
        TEST(test_a_newcomer_is_left_to_compare_while_it_gains_1024_keys),
        TEST(test_mirrors_share_the_keys_if_256_are_missing),
        TEST(test_a_mirror_with_other_values_is_dismissed_and_the_peer_is_asked),
        TEST(test_a_silent_mirror_loses_its_share_after_a_second),
        TEST(test_the_archive_comes_before_the_keys_and_is_served_in_turn),
        TEST(test_the_keys_wait_two_seconds_for_the_archive_and_its_rest_follows_soon),
        TEST(test_a_damaged_archive_ends_the_comparison),
        TEST(test_beyond_the_budget_16_questions_wait_and_each_peer_gets_its_turn),
        TEST(test_our_own_questions_keep_to_the_budget),
        TEST(test_keys_that_arrive_during_a_comparison_are_not_asked_for),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
