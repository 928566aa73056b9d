/*
 * The rules of docs/spec/wire/kv.md, one by one. n0 has the kv module, and the test plays its peers. Among whole
 * engines a comparison repairs whatever another rule has missed, so only the time or the traffic would show it.
 */
#include "module/kv/puppets.h"

/* ---- single writes ---- */

static void test_only_a_new_write_is_passed_on(void **state)
{
    (void)state;
    begin(2);
    struct bruit_kv_stat before = stat_now();
    tell_write(1, 1, 0);
    size_t size = br_writer_size(&out);
    assert_int_equal(stat_now().bytes_in - before.bytes_in, size);
    assert_int_equal(stat_now().bytes_out - before.bytes_out, size);
    world_run(w, 2 * S);
    assert_int_equal(told_write(EXPECT(2, BR_KV_WRITE), NULL).dot.counter, 1);
    tell_write(1, 1, 0);
    world_run(w, 2 * S);
    EXPECT_NONE(2, BR_KV_WRITE);
    EXPECT_NONE(1, BR_KV_ACK);
    struct bruit_kv_stat stat = stat_now();
    assert_true(stat.merged == 1 && stat.writes == 0 && stat.keys == 1 && stat.bytes == 14 && stat.peers == 2);
}

static void test_a_write_is_acknowledged_when_it_is_durable_and_refused_at_once(void **state)
{
    struct br_kv_ack ack;
    (void)state;
    options.keys_max = 1;
    begin_with_a_disk(2);
    tell_write(1, 1, 41);
    world_run(w, 85 * MS);
    EXPECT_NONE(1, BR_KV_ACK);
    world_run(w, 20 * MS);
    struct heard *h = EXPECT_ONE(1, BR_KV_ACK);
    br_kv_read_ack(&h->body, &ack);
    assert_true(ack.ack == 41 && ack.status == 0 && br_kv_dot_equal(ack.dot, their_dot(1)));
    assert_true(br_bytes_equal(br_read_short(&h->body), bruit_text("n0")));
    world_run(w, S);
    assert_int_equal(told_write(EXPECT(2, BR_KV_WRITE), NULL).dot.counter, 1);
    EXPECT_NONE(2, ASKED_WRITE);

    tell_write(1, 2, 42);
    br_kv_read_ack(&EXPECT_ONE(1, BR_KV_ACK)->body, &ack);
    assert_true(ack.ack == 42 && ack.status != 0);
    assert_int_equal(kv_drops(w, 0, BRUIT_DROP_KV_FULL), 1);
}

static void announce(uint32_t node, uint64_t counter, const char *key)
{
    begin_message(BR_KV_ANNOUNCE);
    br_kv_write_announce(&out, &(struct br_kv_announce){bruit_text(key), their_dot(counter), 5000});
    write_name(node);
    say(node);
}

static void test_an_announced_value_is_fetched_once_in_two_seconds(void **state)
{
    struct br_kv_dot dots[BR_KV_SIBLINGS_MAX];
    struct br_kv_want want;
    struct br_kv_announce passed;
    (void)state;
    begin(2);
    kv_put(w, 0, key_name(1), "ours");
    announce(1, 1, key_name(1));
    br_kv_read_want(&EXPECT_ONE(1, BR_KV_WANT)->body, &want, dots);
    assert_true(want.key.size == 11 && want.dot_count == 1 && dots[0].actor == stat_now().actor);
    announce(1, 2, key_name(2));
    (void)EXPECT_ONE(1, BR_KV_WANT);
    world_run(w, 1900 * MS);
    announce(2, 1, key_name(1));
    EXPECT_NONE(2, BR_KV_WANT);
    world_run(w, 100 * MS);
    announce(2, 1, key_name(1));
    announce(2, 1, key_name(1));
    assert_int_equal(EXPECT_ONE(2, BR_KV_WANT)->session.id, 0);

    begin_session(2, BR_KV_KEYS, 0, ANSWER);
    write_their_key(1, 5000);
    say(2);
    assert_int_equal(kv_siblings(w, 0, key_name(1)), 2);
    world_run(w, 3 * S);
    br_kv_read_announce(&EXPECT(1, BR_KV_ANNOUNCE)->body, &passed);
    assert_true(passed.size == 5000 && br_kv_dot_equal(passed.dot, their_dot(1)));
    announce(1, 1, key_name(1));
    EXPECT_NONE(1, BR_KV_WANT);
}

static void test_a_push_is_merged_and_not_passed_on(void **state)
{
    (void)state;
    begin(2);
    kv_put(w, 0, "own", "value");
    struct br_kv_dot own = {stat_now().actor, 1};
    begin_session(1, BR_KV_KEYS, 0, BR_KV_PUSH);
    write_their_key(1, 5000);
    br_kv_write_key_head(&out, &(struct br_kv_key_head){.key = bruit_text("own"), .gone = &own, .gone_count = 1});
    say(1);
    world_run(w, S);
    assert_int_equal(stat_now().keys, 2); /* only a comparison may take our own values away */
    EXPECT_NONE(2, BR_KV_ANNOUNCE);
    EXPECT_NONE(1, BR_KV_KEYS);
}

/* Every proper prefix of the message in `out`, and the message with a byte more. */
static void expect_damage_to_be_counted(size_t least, bool is_end_checked)
{
    size_t size = br_writer_size(&out);
    for (size_t cut = least; cut <= size + is_end_checked; cut += cut + 1 == size ? 2 : 1) {
        uint64_t before = malformed();
        puppet_say(w, 1, br_bytes(buffer, cut));
        assert_int_equal(malformed(), before + 1);
    }
}

static void test_damaged_messages_are_counted_and_change_nothing(void **state)
{
    (void)state;
    begin(1);
    begin_message(BR_KV_WRITE);
    br_kv_write_tell(&out, &(struct br_kv_tell){.ack = 3});
    write_theirs(1, 3, true);
    write_name(1);
    expect_damage_to_be_counted(0, true);
    begin_message(BR_KV_ANNOUNCE);
    br_kv_write_announce(&out, &(struct br_kv_announce){bruit_text("k"), their_dot(1), 5000});
    write_name(1);
    expect_damage_to_be_counted(3, true);
    begin_message(BR_KV_ACK);
    br_kv_write_ack(&out, &(struct br_kv_ack){.ack = 1, .dot = their_dot(1)});
    write_name(1);
    expect_damage_to_be_counted(3, false);
    begin_session(1, BR_KV_KEYS, 0, BR_KV_PUSH);
    size_t head = br_writer_size(&out);
    write_their_key(1, 3);
    expect_damage_to_be_counted(head + 1, false);
    for (unsigned kind = OFFER; kind <= BATCH; kind++) {
        begin_extension(1, kind);
        br_kv_write_dot(&out, their_dot(1));
        expect_damage_to_be_counted(head, false);
    }
    EXPECT_NONE(1, BATCH);
    EXPECT_NONE(1, PULL);
    EXPECT_NONE(1, BR_KV_WANT);
    EXPECT_NONE(1, BR_KV_ACK);

    begin_session(1, BR_KV_DIGEST, 7, 0);
    write_digest_with_trailer((struct br_kv_digest){0});
    expect_damage_to_be_counted(3, false);
    begin_session(1, BR_KV_WANT, 7, 0);
    br_kv_write_want(&out, &(struct br_kv_want){.key = bruit_text("k")});
    expect_damage_to_be_counted(head + 1, false);
    uint64_t before = malformed();
    begin_session(1, BR_KV_CONTEXT, 7, 0); /* no question */
    say(1);
    puppet_say(w, 1, bruit_text("another module's"));
    begin_extension(1, KINDS + 20); /* of a later release */
    say(1);
    assert_int_equal(malformed(), before + 2);
    assert_int_equal(stat_now().keys, 0);
}

static void test_on_a_link_no_member_speaks_for_another(void **state)
{
    (void)state;
    begin(2);
    begin_session(2, BR_KV_BRANCHES, 0, 0);
    br_write_u64(&out, SALT);
    say(1);
    assert_int_equal(count_of(1, BR_KV_LEAVES) + count_of(2, BR_KV_LEAVES), 0);
    assert_int_equal(kv_drops(w, 0, BRUIT_DROP_KV_STRANGER), 1);
    say(2);
    assert_int_equal(br_reader_left(&EXPECT_ONE(2, BR_KV_LEAVES)->body), 4);
}

/* ---- writes that wait for holders ---- */

static uint32_t put_held_by(uint32_t holders)
{
    struct bruit_kv_write how = {.struct_size = sizeof how, .ack = holders};
    uint32_t request;
    assert_int_equal(kv_put_how(w, 0, "held", "value", &how, &request), 0);
    return request;
}

static void acknowledge(uint32_t node, uint32_t request, uint64_t counter, uint8_t status)
{
    begin_message(BR_KV_ACK);
    br_kv_write_ack(&out, &(struct br_kv_ack){request, {kv_stat(w, 0).actor, counter}, status});
    write_name(node);
    say(node);
}

static void test_few_are_asked_to_hold_a_write_and_more_if_they_are_late(void **state)
{
    uint64_t number;
    (void)state;
    begin(4);
    uint32_t request = put_held_by(2), first = await(ASKED_WRITE, 5 * MS), other = first % 4 + 1;
    assert_int_equal(told_write(&heard[first][ASKED_WRITE], &number).dot.counter, 1);
    assert_int_equal(number, request);
    assert_int_equal(await(ASKED_WRITE, 20 * MS), 0);
    world_run(w, 10 * MS);
    for (uint32_t node = 1; node <= 4; node++)
        assert_int_equal(count_of(node, ASKED_WRITE), node != first);
    assert_in_range(time_until(ASKED_WRITE, S), 460 * MS, 475 * MS);
    acknowledge(other, request, 1, 0);
    assert_true(kv_done(0, request)->error == 0 && kv_done(0, request)->held == 2);

    forget_heard();
    for (uint64_t counter = 2; counter < 6; counter++) { /* the member that has answered is asked first */
        request = put_held_by(2);
        assert_int_equal(await(ASKED_WRITE, 5 * MS), other);
        world_run(w, 35 * MS); /* and has been slow, so it gets more time */
        acknowledge(other, request, counter, 0);
        assert_int_equal(await(ASKED_WRITE, 0), 0);
    }
}

static void test_each_holder_counts_once_and_only_for_its_write(void **state)
{
    (void)state;
    begin(3);
    uint32_t request = put_held_by(4);
    acknowledge(1, request, 1, 0);
    acknowledge(1, request, 1, 0);
    acknowledge(2, request, 1, 1);
    acknowledge(3, request, 2, 0);
    acknowledge(3, request + BRUIT_KV_REQUESTS_MAX, 1, 0);
    forget_heard();
    world_run(w, 4950 * MS);
    assert_null(kv_done(0, request));
    assert_int_equal(count_of(1, ASKED_WRITE) + count_of(2, ASKED_WRITE), 0);
    assert_int_equal(count_of(3, ASKED_WRITE), 9);
    world_run(w, 50 * MS);
    const struct bruit_kv_done *done = kv_done(0, request);
    assert_true(done->error == BRUIT_ETIMEOUT && done->held == 2 && done->wanted == 4 && done->full_member == 0);
}

static void test_a_request_that_is_forgotten_frees_its_place(void **state)
{
    struct bruit_kv_write how = {.struct_size = sizeof how, .ack = 2};
    uint32_t request = 0, refused;
    (void)state;
    begin(1);
    for (int i = 0; i < BRUIT_KV_REQUESTS_MAX; i++)
        request = put_held_by(2);
    assert_int_equal(kv_put_how(w, 0, "held", "more", &how, &refused), BRUIT_EFULL);
    assert_true(kv_has(w, 0, "held", "value"));
    bruit_kv_forget(engine, request);
    bruit_kv_forget(engine, request);
    assert_int_equal(stat_now().requests, BRUIT_KV_REQUESTS_MAX - 1);
    assert_int_not_equal(put_held_by(2), request);
    w->hears = NULL;
    bruit_kv_forget(engine, 0);
    assert_int_equal(stat_now().requests, BRUIT_KV_REQUESTS_MAX);
}

/* ---- bursts ---- */

static uint64_t offered(uint32_t node)
{
    struct br_kv_dot dot;
    br_kv_read_dot(&EXPECT(node, OFFER)->body, &dot);
    return dot.counter;
}

/* Pulls, and returns how many writes the batch has. They follow each other. */
static uint64_t pull(uint32_t node, struct br_kv_dot after, uint64_t bytes, uint64_t newest)
{
    struct br_kv_position position = {after, bytes};
    uint64_t count = 0;
    begin_extension(node, PULL);
    br_kv_write_position(&out, &position);
    say(node);
    struct heard *h = EXPECT_ONE(node, BATCH);
    br_kv_read_position(&h->body, &position);
    assert_true(br_kv_dot_equal(position.after, after));
    assert_int_equal(position.extent, newest);
    while (br_reader_left(&h->body) > 0)
        assert_int_equal(read_write(&h->body, NULL).dot.counter, after.counter + ++count);
    return count;
}

static void test_gossip_carries_32_writes_at_once_and_a_burst_is_offered(void **state)
{
    (void)state;
    begin(1);
    kv_put_many(w, 0, 0, 32, 10);
    world_run(w, 6 * S);
    EXPECT_NONE(1, OFFER);
    kv_put_many(w, 0, 0, 4, 2000);
    world_run(w, 6 * S);
    EXPECT_NONE(1, OFFER);
    kv_put_many(w, 0, 0, 5, 2000);
    world_run(w, 6 * S);
    assert_int_equal(offered(1), 41);
    forget_heard();

    kv_put_many(w, 0, 0, 100, 10);
    world_run(w, 900 * MS);
    assert_int_equal(offered(1), 41 + 33);
    world_run(w, 2 * S);
    assert_int_equal(offered(1), 141);
    assert_int_equal(told_write(EXPECT(1, BR_KV_WRITE), NULL).dot.counter, 141);
    world_run(w, 3 * S);
    EXPECT_NONE(1, OFFER);
}

static void test_a_pull_gets_the_writes_of_the_last_four_seconds(void **state)
{
    (void)state;
    begin(1);
    kv_put_many(w, 0, 0, 100, 960);
    world_run(w, 2 * S);
    kv_put_many(w, 0, 100, 2100, 0);
    uint64_t actor = stat_now().actor;
    assert_int_equal(pull(1, (struct br_kv_dot){actor, 0}, 9500, 2200), 10);
    assert_int_equal(pull(1, (struct br_kv_dot){actor, 95}, 500, 2200), 1);
    assert_int_equal(pull(1, (struct br_kv_dot){actor, 100}, 1 << 30, 2200), 2048);
    assert_int_equal(pull(1, (struct br_kv_dot){actor, 2200}, 9500, 0), 0);
    assert_int_equal(pull(1, their_dot(0), 9500, 0), 0);
    world_run(w, 2100 * MS);
    assert_int_equal(pull(1, (struct br_kv_dot){actor, 2190}, 9500, 2200), 10);
    world_run(w, 1900 * MS);
    assert_int_equal(pull(1, (struct br_kv_dot){actor, 0}, 9500, 0), 0);
}

static void offer(uint32_t node, uint64_t counter)
{
    begin_extension(node, OFFER);
    br_kv_write_dot(&out, their_dot(counter));
    say(node);
}

static void send_batch(uint32_t node, uint64_t after, uint64_t count, size_t size, uint64_t newest)
{
    begin_extension(node, BATCH);
    br_kv_write_position(&out, &(struct br_kv_position){their_dot(after), newest});
    for (uint64_t i = 1; i <= count; i++)
        write_theirs(after + i, size, true);
    say(node);
}

static struct br_kv_position pulled(uint32_t node)
{
    struct br_kv_position position;
    br_kv_read_position(&EXPECT_ONE(node, PULL)->body, &position);
    return position;
}

static void test_an_offer_is_pulled_and_offered_in_turn(void **state)
{
    (void)state;
    begin(2);
    tell_write(1, 1, 0);
    tell_write(1, 2, 0);
    offer(1, 1);
    EXPECT_NONE(1, PULL);
    assert_int_equal(stat_now().sync, BRUIT_KV_EQUAL);
    offer(1, 9);
    assert_int_equal(pulled(1).after.counter, 2);
    send_batch(2, 2, 3, 10, 9); /* not from the source */
    send_batch(1, 3, 3, 10, 9); /* not for this pull */
    assert_true(stat_now().keys == 2 && stat_now().sync == BRUIT_KV_BEHIND);
    send_batch(1, 2, 3, 10, 12);
    assert_int_equal(pulled(1).after.counter, 5);
    send_batch(1, 5, 4, 10, 12);
    assert_int_equal(pulled(1).after.counter, 9);
    assert_int_equal(stat_now().sync, BRUIT_KV_BEHIND);
    send_batch(1, 9, 3, 10, 12);
    assert_true(stat_now().keys == 12 && stat_now().sync == BRUIT_KV_EQUAL);
    assert_int_equal(pull(2, their_dot(2), 9500, 12), 10);

    bruit_time drained = w->now;
    int polls = 0;
    for (; await(PULL, S) != 0; polls++) { /* more may follow */
        assert_in_range(w->now - drained, 5 * MS, 700 * MS);
        send_batch(1, 12, 0, 0, 0);
    }
    assert_in_range(polls, 4, 7);
    assert_int_equal(offered(2), 12);
    offer(2, 12);
    EXPECT_NONE(2, PULL);
}

static void test_batches_grow_while_they_come_quickly_and_shrink_when_they_do_not(void **state)
{
    (void)state;
    begin(1);
    offer(1, 1000);
    assert_int_equal(pulled(1).extent, 16384);
    send_batch(1, 0, 1, 8000, 1000);
    assert_int_equal(pulled(1).extent, 16384); /* so small a batch says nothing */
    uint64_t after = 1;
    for (uint64_t size = 16384; size <= BR_KV_BULK_MAX; size *= 2) {
        send_batch(1, after, size / 16384, 9000, 1000);
        after += size / 16384;
        assert_int_equal(pulled(1).extent, size < BR_KV_BULK_MAX ? 2 * size : size);
    }
    world_run(w, 650 * MS);
    forget_heard();
    send_batch(1, after, 1, 9000, 1000);
    assert_int_equal(pulled(1).extent, BR_KV_BULK_MAX / 2);
    world_run(w, 1300 * MS); /* and a slow source gets more time */
    EXPECT_NONE(1, PULL);

    send_batch(1, after + 1, 0, 0, 1000); /* it has used up its budget */
    assert_in_range(time_until(PULL, S), 90 * MS, 105 * MS);
}

static void test_a_source_that_never_answers_gets_five_pulls_and_then_stores_are_compared(void **state)
{
    (void)state;
    options.sync_interval = 3600 * S;
    begin(1);
    offer(1, 9);
    (void)pulled(1);
    for (bruit_time pause = 150 * MS; pause <= 1200 * MS; pause *= 2)
        assert_in_range(time_until(PULL, 2 * S), pause - 10 * MS, pause + 10 * MS);
    assert_in_range(time_until(BR_KV_DIGEST, 5 * S), 3400 * MS, 4410 * MS);
    EXPECT_NONE(1, PULL);
}

static void test_another_peer_replaces_a_source_that_is_silent_or_lags(void **state)
{
    (void)state;
    begin(2);
    offer(1, 9);
    offer(2, 9);
    world_run(w, 1000 * MS);
    assert_int_equal(count_of(1, PULL), 3);
    EXPECT_NONE(2, PULL);
    assert_int_equal(await(PULL, 100 * MS), 2);

    send_batch(2, 0, 3, 10, 9); /* one that has answered before gets no second pull */
    assert_int_equal(pulled(2).after.counter, 3);
    assert_int_equal(await(PULL, 200 * MS), 1);

    send_batch(1, 3, 1, 10, 4);
    offer(2, 9);
    bruit_time offered_at = w->now;
    while (await(PULL, 300 * MS) == 1)
        send_batch(1, 4, 0, 0, 0);
    assert_in_range(w->now - offered_at, 240 * MS, 390 * MS);
    send_batch(2, 4, 5, 10, 9);
    assert_int_equal(stat_now().keys, 9);
}

static void test_a_batch_with_other_writes_than_were_pulled_ends_the_pulling(void **state)
{
    (void)state;
    begin(1);
    offer(1, 9);
    (void)pulled(1);
    begin_extension(1, BATCH);
    br_kv_write_position(&out, &(struct br_kv_position){their_dot(0), 9});
    write_theirs(1, 3, true);
    write_theirs(1, 3, true);
    write_theirs(2, 3, true);
    say(1);
    assert_true(malformed() == 1 && stat_now().keys == 1);
    assert_int_equal(await(PULL, 3 * S), 0);
}

/* ---- answering a comparison ---- */

static struct br_kv_digest ask_digest(struct br_kv_digest ours, unsigned answer)
{
    struct br_kv_digest theirs;
    say_digest(1, 7, 0, ours);
    struct heard *h = EXPECT_ONE(1, answer);
    assert_true(h->session.id == 7 && (h->session.flags & (ANSWER | BR_KV_UNSYNCED)) == ANSWER);
    br_kv_read_digest(&h->body, &theirs);
    assert_int_equal(theirs.salt, ours.salt);
    return theirs;
}

static void test_a_digest_is_answered_with_the_context_unless_it_is_equal(void **state)
{
    (void)state;
    begin(1);
    kv_put_many(w, 0, 0, 3, 10);
    struct br_kv_digest digest = ask_digest((struct br_kv_digest){.salt = SALT}, BR_KV_CONTEXT), other = digest;
    size_t with_names = br_reader_left(&heard[1][BR_KV_CONTEXT].body);
    assert_true(digest.key_count == 3 && digest.root == stat_now().root);
    (void)ask_digest(digest, BR_KV_DIGEST);
    other.root++;
    (void)ask_digest(other, BR_KV_CONTEXT);
    assert_int_equal(br_reader_left(&heard[1][BR_KV_CONTEXT].body), with_names - 8);
    other = digest;
    other.context++;
    (void)ask_digest(other, BR_KV_CONTEXT);

    say_digest(1, 0, BR_KV_TURN, digest);
    assert_int_equal(await(BR_KV_DIGEST, S), 0);
    say_digest(1, 0, BR_KV_TURN, other);
    assert_in_range(time_until(BR_KV_DIGEST, S), 190 * MS, 205 * MS);
}

/* Returns the tag of the answer about the root, and leaves the rest to be read. */
static uint8_t ask_root(uint8_t flags)
{
    begin_session(1, BR_KV_BRANCHES, 7, flags);
    br_write_u64(&out, SALT);
    br_kv_write_path(&out, (struct br_kv_path){0});
    say(1);
    return br_read_u8(&EXPECT_ONE(1, BR_KV_LEAVES)->body);
}

static void test_up_to_eight_keys_are_listed_or_120_in_bulk(void **state)
{
    struct br_kv_branch branch;
    (void)state;
    begin(1);
    kv_put_many(w, 0, 0, 8, 10);
    assert_int_equal(ask_root(0), BR_KV_IS_LEAF);
    kv_put_many(w, 0, 8, 1, 10);
    assert_int_equal(ask_root(0), BR_KV_IS_BRANCH);
    br_kv_read_branch(&heard[1][BR_KV_LEAVES].body, &branch);
    uint16_t present = 0;
    for (uint64_t i = 0; i < 9; i++)
        present |= (uint16_t)(1u << (br_kv_hash(bruit_text(key_name(i))) >> 60));
    assert_true(branch.key_count == 9 && branch.present == present);
    kv_put_many(w, 0, 9, 111, 10);
    assert_int_equal(ask_root(BR_KV_BULK), BR_KV_IS_LEAF);
    kv_put_many(w, 0, 120, 1, 10);
    assert_int_equal(ask_root(BR_KV_BULK), BR_KV_IS_BRANCH);
}

/* Asks for the first `count` keys by their hashes, and returns how many the answer has. */
static uint32_t ask_keys(uint32_t count, uint8_t flags)
{
    struct br_kv_dot gone[BR_KV_SIBLINGS_MAX];
    struct br_kv_key_head head;
    uint32_t answered = 0;
    begin_session(1, BR_KV_WANT, 7, flags);
    for (uint32_t i = 0; i < count; i++)
        br_kv_write_want(&out, &(struct br_kv_want){.hash = br_kv_hash(bruit_text(key_name(i)))});
    say(1);
    for (struct heard *h = EXPECT_ONE(1, BR_KV_KEYS); br_reader_left(&h->body) > 0; answered++) {
        br_kv_read_key_head(&h->body, &head, gone);
        assert_true(br_bytes_equal(head.key, bruit_text(key_name(answered))) && head.sibling_count == 1);
        (void)read_write(&h->body, key_name(answered));
    }
    return answered;
}

static void test_an_answer_has_the_keys_that_fit_and_says_if_that_is_all(void **state)
{
    (void)state;
    begin(1);
    kv_put_many(w, 0, 0, 30, 10000);
    assert_int_equal(ask_keys(4, 0), 4);
    assert_int_equal(heard[1][BR_KV_KEYS].session.flags, ANSWER);
    assert_int_equal(ask_keys(5, 0), 4);
    assert_int_equal(heard[1][BR_KV_KEYS].session.flags, BR_KV_ANSWER);
    assert_int_equal(ask_keys(30, BR_KV_BULK), 26);
    kv_put_many(w, 0, 0, 1, 60000);
    assert_int_equal(ask_keys(2, 0), 1);
}

static void test_an_answer_omits_what_the_asker_holds_and_names_what_is_gone(void **state)
{
    struct br_kv_dot held[] = {their_dot(1), their_dot(9)}, gone[BR_KV_SIBLINGS_MAX];
    struct br_kv_key_head head;
    (void)state;
    begin(1);
    tell_write(1, 1, 0);
    kv_put(w, 0, key_name(1), "replaced");
    begin_session(1, BR_KV_WANT, 7, 0);
    br_kv_write_want(&out, &(struct br_kv_want){.key = bruit_text(key_name(1)), .dots = held, .dot_count = 2});
    say(1);
    br_kv_read_key_head(&EXPECT_ONE(1, BR_KV_KEYS)->body, &head, gone);
    assert_true(head.sibling_count == 1 && head.gone_count == 1 && gone[0].counter == 1);

    held[0] = (struct br_kv_dot){stat_now().actor, 1};
    begin_session(1, BR_KV_WANT, 7, 0);
    br_kv_write_want(&out, &(struct br_kv_want){.key = bruit_text(key_name(1)), .dots = held, .dot_count = 2});
    say(1);
    br_kv_read_key_head(&EXPECT_ONE(1, BR_KV_KEYS)->body, &head, gone);
    assert_int_equal(head.sibling_count + head.gone_count, 0);
}

static void test_no_answer_shows_a_write_before_it_is_durable(void **state)
{
    (void)state;
    begin_with_a_disk(1);
    kv_put_many(w, 0, 0, 2, 10);
    for (int i = 0; i < 3; i++) /* even the actor is a secret so far; a repetition is answered once */
        say_digest(1, 7, 0, (struct br_kv_digest){0});
    world_run(w, 70 * MS);
    EXPECT_NONE(1, BR_KV_CONTEXT);
    world_run(w, 40 * MS);
    (void)EXPECT_ONE(1, BR_KV_CONTEXT);

    kv_put_many(w, 0, 1, 1, 10);
    assert_int_equal(ask_keys(2, 0), 1);
    assert_int_equal(ask_root(0), BR_KV_IS_LEAF);
    kv_delete(w, 0, key_name(0));
    assert_int_equal(ask_root(0), BR_KV_IS_HALF_LEAF);
    world_run(w, 100 * MS);
    assert_int_equal(ask_root(0), BR_KV_IS_LEAF);
}

/* ---- asking in a comparison ---- */

static void test_a_complete_comparison_brings_the_keys_and_then_the_context(void **state)
{
    (void)state;
    begin(1);
    uint64_t syncs = stat_now().syncs;
    compare_until_leaves(BR_KV_IS_LEAF, 3);
    say(1);
    assert_int_equal(stat_now().sync, BRUIT_KV_BEHIND);
    begin_keys(BR_KV_ANSWER); /* without the key, and not the last word */
    say(1);
    begin_keys(ANSWER);
    write_their_key(3, 10);
    say(1);
    struct bruit_kv_stat stat = stat_now();
    assert_true(stat.keys == 1 && stat.sync == BRUIT_KV_EQUAL && stat.syncs == syncs + 1);
    assert_in_range(w->now - stat.synced_at, 0, 5 * MS);
    assert_true(has_joined_contexts());
    EXPECT_NONE(1, TURN); /* it was our turn */
    EXPECT_NONE(1, BR_KV_KEYS);
}

static void test_contexts_are_not_joined_if_anything_was_left_out(void **state)
{
    (void)state;
    begin(1);
    uint64_t syncs = stat_now().syncs;
    compare_until_leaves(BR_KV_IS_LEAF, 3);
    say(1);
    begin_keys(ANSWER); /* the key is not available */
    say(1);
    expect_failure("incomplete", syncs);

    compare_until_leaves(BR_KV_IS_LEAF, 3);
    begin_session(1, BR_KV_LEAVES, heard[1][BR_KV_BRANCHES].session.id, ANSWER); /* no word of the path */
    say(1);
    expect_failure("incomplete", syncs);

    tell_write(1, 2, 0);
    compare_until_leaves(BR_KV_IS_HALF_LEAF, 0); /* it does not say that our key is deleted */
    say(1);
    expect_failure("incomplete", syncs);

    compare_until_leaves(BR_KV_IS_LEAF, 0);
    buffer[br_writer_size(&out) - 4]++; /* the last byte of its life */
    say(1);
    expect_failure("peer restarted", syncs);
    assert_false(has_joined_contexts());
    assert_int_equal(malformed(), 0);
}

static void test_an_answer_that_makes_no_sense_ends_the_comparison(void **state)
{
    (void)state;
    begin(1);
    uint64_t syncs = stat_now().syncs;
    compare_until_leaves(BR_KV_IS_HALF_LEAF + 1, 3);
    say(1);
    expect_failure("cannot be read", syncs);

    compare_until_leaves(BR_KV_IS_LEAF, 0);
    br_write_u8(&out, BR_KV_IS_BRANCH); /* the same path again */
    br_kv_write_branch(&out, &(struct br_kv_branch){.key_count = 1, .present = 1});
    say(1);
    expect_failure("cannot be read", syncs);

    compare_until_leaves(BR_KV_IS_LEAF, 3);
    say(1);
    begin_keys(BR_KV_ANSWER);
    br_write_u8(&out, 0);
    say(1);
    expect_failure("cannot be read", syncs);

    give_turn();
    begin_session(1, BR_KV_DIGEST, heard[1][BR_KV_DIGEST].session.id, ANSWER);
    say(1);
    give_turn();
    begin_session(1, BR_KV_CONTEXT, heard[1][BR_KV_DIGEST].session.id, ANSWER);
    say(1);
    expect_failure("context cannot be read", syncs);
    assert_int_equal(malformed(), 5);

    compare_until_leaves(BR_KV_IS_LEAF, 3);
    buffer[2] = BR_KV_KEYS;
    say(1);
    expect_failure("an answer to something else", syncs);
    assert_false(has_joined_contexts());
}

static void test_a_key_that_the_peer_lacks_is_pushed_unless_it_has_seen_the_write(void **state)
{
    struct br_kv_dot gone[BR_KV_SIBLINGS_MAX], deleted = their_dot(2);
    struct br_kv_key_head head;
    struct br_kv_want want;
    (void)state;
    begin(1);
    kv_put(w, 0, "own", "value");
    tell_write(1, 2, 0);
    compare_until_leaves(BR_KV_IS_LEAF, 0);
    say(1);
    begin_keys(ANSWER);
    br_kv_read_want(&heard[1][BR_KV_WANT].body, &want, gone);
    assert_true(br_bytes_equal(want.key, bruit_text(key_name(2))) && want.dot_count == 1);
    assert_int_equal(br_reader_left(&heard[1][BR_KV_WANT].body), 0);
    br_kv_write_key_head(&out, &(struct br_kv_key_head){.key = want.key, .gone = &deleted, .gone_count = 1});
    say(1);
    assert_null(kv_get(w, 0, key_name(2)));
    struct heard *h = EXPECT_ONE(1, BR_KV_KEYS);
    br_kv_read_key_head(&h->body, &head, gone);
    assert_true(h->session.flags == BR_KV_PUSH && br_bytes_equal(head.key, bruit_text("own")));
    assert_int_equal(read_write(&h->body, "own").value.size, 5);
    assert_int_equal(br_reader_left(&h->body), 0);
}

static void test_each_question_is_repeated_three_times_and_only_its_answer_counts(void **state)
{
    (void)state;
    begin(2);
    uint64_t syncs = stat_now().syncs;
    give_turn();
    assert_in_range(time_until(BR_KV_DIGEST, 3 * S), 1990 * MS, 2010 * MS);
    answer_context(their_dot(3));
    uint64_t id = EXPECT_ONE(1, BR_KV_BRANCHES)->session.id;
    answer_context(their_dot(3));
    begin_session(2, BR_KV_LEAVES, id, ANSWER);
    say(2);
    for (bruit_time pause = 2 * S; pause <= 8 * S; pause *= 2) {
        assert_in_range(time_until(BR_KV_BRANCHES, 9 * S), pause - 20 * MS, pause + 10 * MS);
        assert_int_equal(heard[1][BR_KV_BRANCHES].session.id, id);
    }
    assert_int_equal(await(BR_KV_BRANCHES, 15900 * MS), 0);
    assert_int_equal(world_traced(w, 0, "no answer"), 0);
    world_run(w, 200 * MS);
    expect_failure("no answer", syncs);
}

static void test_a_peer_that_answers_a_ping_replaces_a_silent_one(void **state)
{
    (void)state;
    begin(3);
    give_turn();
    begin_session(3, BR_KV_LEAVES, 0, ANSWER);
    br_write_u32(&out, 1); /* the members that it lists */
    say(3);                /* too early */
    assert_int_equal(await(PING, 3 * S), 2);
    (void)EXPECT_ONE(3, PING);
    EXPECT_NONE(1, PING);
    EXPECT_NONE(3, BR_KV_DIGEST);
    say(3);
    (void)EXPECT_ONE(3, BR_KV_DIGEST);
}

/* ---- when stores are compared ---- */

static bruit_time time_to_compare(bruit_time most, uint32_t *peer)
{
    bruit_time start = w->now;
    *peer = await(BR_KV_DIGEST, most);
    assert_int_not_equal(*peer, 0);
    return w->now - start;
}

static void test_stores_are_compared_every_ten_seconds_once_they_are_used(void **state)
{
    uint32_t peer, peers = 0;
    (void)state;
    options.sync_interval = 10 * S;
    begin(3);
    assert_in_range(time_to_compare(400 * S, &peer), 200 * S, 376 * S);
    answer_equal(peer);
    kv_put(w, 0, "key", "value");
    assert_in_range(time_to_compare(20 * S, &peer), 5 * S, 10010 * MS);
    answer_equal(peer);
    give_turn();
    for (int i = 0; i < 20; i++) {
        answer_equal(i == 0 ? 1 : peer);
        assert_in_range(time_to_compare(20 * S, &peer), 7490 * MS, 12510 * MS);
        peers |= 1u << peer;
    }
    assert_int_equal(peers, 2 | 4 | 8);
}

static void test_a_gap_brings_a_comparison_and_failures_double_the_pause(void **state)
{
    uint32_t peer;
    (void)state;
    options.sync_interval = 100 * S;
    begin(1);
    tell_write(1, 1, 0);
    assert_int_equal(await(BR_KV_DIGEST, 3 * S), 0);
    tell_write(1, 3, 0);
    assert_int_equal(stat_now().sync, BRUIT_KV_BEHIND);
    assert_in_range(time_to_compare(3 * S, &peer), 990 * MS, 2010 * MS);
    for (bruit_time pause = S; pause <= 32 * S; pause *= 2) {
        say_digest(1, heard[1][BR_KV_DIGEST].session.id, ANSWER, (struct br_kv_digest){.root = 1});
        assert_in_range(time_to_compare(70 * S, &peer), pause - 10 * MS, 2 * pause + 100 * MS);
    }
    (void)count_of(1, TURN); /* the digests that followed the two writes */
    answer_context(their_dot(3));
    (void)EXPECT_ONE(1, BR_KV_BRANCHES);
    begin_session(1, BR_KV_LEAVES, heard[1][BR_KV_BRANCHES].session.id, ANSWER);
    say(1);
    (void)EXPECT_ONE(1, TURN); /* it may lack what we have */
}

static void test_comparisons_follow_each_other_for_ten_seconds_after_many_failures(void **state)
{
    uint32_t peer;
    (void)state;
    options.sync_interval = 1000 * S;
    begin(3);
    kv_put(w, 0, "key", "value");
    world_pause(w, 3);
    assert_true(world_wait_state(w, 0, 3, BRUIT_DEAD, 60 * S));
    for (bruit_time end = w->now + 10 * S; w->now < end; answer_equal(peer))
        assert_true(time_to_compare(2 * S, &peer) <= 1010 * MS);
    if ((peer = await(BR_KV_DIGEST, 2 * S)) != 0)
        answer_equal(peer);
    assert_int_equal(await(BR_KV_DIGEST, 15 * S), 0);
}

/* ---- catching up ---- */

/* n0 expects a cluster, and its peers have not answered yet. */
static void begin_unsynced(uint32_t peers)
{
    options.sync_interval = 1000 * S;
    start_alone();
    assert_int_equal(bruit_kv_expect_join(engine, true, w->now), 0);
    puppets_start(w, &bruit_kv_module, peers);
    assert_int_equal(world_join(w, 0, 1), 0); /* too late to make it a seed */
    assert_int_equal(bruit_kv_expect_join(engine, false, w->now), 0);
    world_run(w, 2 * S);
    forget_heard();
}

static uint32_t members_told = 1; /* how many members a pong says that its sender lists */

static void pong(uint32_t node, uint8_t flags)
{
    begin_session(node, BR_KV_LEAVES, 0, ANSWER | flags);
    br_write_u32(&out, members_told);
    say(node);
}

/* The flags in the answer to a digest. */
static unsigned flags_told(uint8_t ours)
{
    say_digest(1, 9, ours, (struct br_kv_digest){0});
    unsigned kind = count_of(1, BR_KV_CONTEXT) > 0 ? BR_KV_CONTEXT : BR_KV_DIGEST;
    (void)count_of(1, BR_KV_DIGEST);
    return heard[1][kind].session.flags & ~(unsigned)ANSWER;
}

/* Answers each question of n0 for this time as an empty store with these flags. */
static void play_empty_peer(uint32_t node, uint8_t flags, bruit_time duration)
{
    for (bruit_time end = w->now + duration; w->now < end; world_run(w, 50 * MS)) {
        struct br_kv_digest digest;
        if (count_of(node, PING) > 0)
            pong(node, flags);
        if (count_of(node, BR_KV_DIGEST) == 0)
            continue;
        br_kv_read_digest(&heard[node][BR_KV_DIGEST].body, &digest);
        say_digest(node, heard[node][BR_KV_DIGEST].session.id, ANSWER | flags, digest);
    }
}

static void test_a_newcomer_pings_five_times_a_second_and_compares_with_the_first_synced_peer(void **state)
{
    (void)state;
    begin_unsynced(3);
    world_run(w, 2 * S);
    for (uint32_t node = 1; node <= 3; node++)
        assert_in_range(count_of(node, PING), 10, 12);
    assert_int_equal(flags_told(0), BR_KV_UNSYNCED | BR_KV_NEW);
    assert_false(bruit_kv_can_answer(engine, bruit_text(key_name(1)), false));
    forget_heard();
    pong(2, 0);
    pong(3, 0);
    assert_int_equal(flags_told(0), BR_KV_UNSYNCED | BR_KV_HAS_SOURCE | BR_KV_NEW);
    play_empty_peer(3, 0, 500 * MS);
    assert_true(bruit_kv_is_synced(engine) && world_events(w, 0, BRUIT_EVENT_KV_SYNCED, NULL, 0) == 1);
    assert_true(flags_told(0) == 0 && bruit_kv_can_answer(engine, bruit_text(key_name(1)), false));
    forget_heard();
    assert_int_equal(await(PING, 400 * MS), 0);
}

static void test_newcomers_sync_each_other_only_when_none_has_a_source(void **state)
{
    (void)state;
    w->config.start_empty = true; /* or n0 would wait for the silent n3 */
    begin_unsynced(3);
    for (unsigned round = 0; round < 200; round++) {
        assert_true(round > 100 || !bruit_kv_is_synced(engine));
        play_empty_peer(1, round < 100 ? BR_KV_UNSYNCED | BR_KV_HAS_SOURCE : BR_KV_UNSYNCED, 50 * MS);
        play_empty_peer(2, BR_KV_UNSYNCED, 50 * MS);
    }
    assert_true(bruit_kv_is_synced(engine)); /* n3 is no seed, so its silence does not count */
}

/* The member that n0 has not heard of yet may have keys, or know of a store that has. */
static void test_a_newcomer_founds_no_cluster_while_a_peer_lists_more_members(void **state)
{
    (void)state;
    begin_unsynced(1);
    members_told = 3;
    play_empty_peer(1, BR_KV_UNSYNCED, 5 * S);
    assert_false(bruit_kv_is_synced(engine));
    begin_session(1, BR_KV_BRANCHES, 0, 0);
    br_write_u64(&out, SALT);
    say(1);
    assert_int_equal(br_read_u32(&EXPECT_ONE(1, BR_KV_LEAVES)->body), 2);
    members_told = 2;
    play_empty_peer(1, BR_KV_UNSYNCED, 500 * MS);
    members_told = 1;
    assert_true(bruit_kv_is_synced(engine));
}

static void test_a_peer_with_a_source_extends_the_wait_by_30_seconds(void **state)
{
    (void)state;
    begin_unsynced(2);
    play_empty_peer(2, BR_KV_UNSYNCED | BR_KV_HAS_SOURCE, 40 * S);
    world_run(w, 29 * S);
    tell_write(1, 1, 0);
    assert_false(bruit_kv_is_synced(engine) || bruit_kv_can_answer(engine, bruit_text("key"), true));
    assert_true(bruit_kv_can_answer(engine, bruit_text(key_name(1)), false));
    world_run(w, 1100 * MS);
    assert_true(bruit_kv_is_synced(engine));
}

static void test_a_join_that_has_found_nobody_leaves_the_store_synced_without_an_event(void **state)
{
    (void)state;
    options.sync_interval = 10 * S;
    start_alone();
    for (size_t is_expected = 0; is_expected <= 1; is_expected++) {
        assert_true(!is_expected || bruit_kv_expect_join(engine, true, w->now) == 0);
        assert_int_equal(bruit_kv_is_synced(engine), !is_expected);
        bruit_kv_join_ended(engine, w->now);
        world_settle(w, 0);
        assert_int_equal(bruit_kv_is_synced(engine), !is_expected); /* the expected join is another one */
        assert_true(!is_expected || bruit_kv_expect_join(engine, false, w->now) == 0);
        world_settle(w, 0);
        assert_true(bruit_kv_is_synced(engine) && !bruit_kv_is_held_back(engine, (char[8]){0}, 8));
        assert_int_equal(world_events(w, 0, BRUIT_EVENT_KV_SYNCED, NULL, 0), is_expected);
    }
}

/* ---- stores of 0.1 and 0.2 ---- */

static bool has_record(char name)
{
    world_run(w, 200 * MS);
    for (size_t i = 0; i < w->nodes[0].record_count; i++)
        if (w->nodes[0].records[i].key_size == 1 && w->nodes[0].records[i].bytes[0] == (uint8_t)name)
            return true;
    return false;
}

static int load_doubts(uint64_t first, uint64_t second)
{
    br_writer_init(&out, buffer, sizeof buffer);
    br_write_u8(&out, BR_KV_VERSION);
    br_kv_write_name(&out, (struct br_kv_dot){first, 1});
    br_kv_write_name(&out, (struct br_kv_dot){second, 1});
    return bruit_kv_load(engine, bruit_text("o"), br_writer_bytes(&out));
}

static void compare_with_flags(uint8_t flags)
{
    give_turn();
    heard[1][BR_KV_DIGEST].count = 1;
    play_empty_peer(1, flags, 100 * MS);
}

static void test_a_stale_store_stays_so_until_it_meets_a_current_one(void **state)
{
    (void)state;
    w->has_disks = w->config.has_store = true;
    assert_int_equal(world_start(w, world_add(w)), 0);
    engine = w->nodes[0].engine;
    assert_int_equal(bruit_kv_configure(engine, &options), 0);
    assert_int_equal(load_doubts(5, 5), BRUIT_EFORMAT);
    assert_int_equal(bruit_kv_load(engine, bruit_text("f"), br_bytes(buffer, 2)), BRUIT_EFORMAT);
    assert_int_equal(load_doubts(5, 6), 0);
    w->config.has_store = false;
    puppets_start(w, &bruit_kv_module, 1);
    static const uint8_t no_proofs[] = {BR_KV_STALE, BR_KV_STALE | BR_KV_FORGOT, BR_KV_NEW};
    for (size_t i = 0; i < 3; i++) {
        compare_with_flags(no_proofs[i]);
        assert_int_equal(flags_told(0), BR_KV_STALE);
    }
    compare_with_flags(0);
    assert_int_equal(flags_told(0), 0);
    compare_with_flags(BR_KV_STALE | BR_KV_FORGOT);
    assert_false(flags_told(0) != 0 || has_record('f'));
    compare_with_flags(BR_KV_FORGOT);
    assert_true(flags_told(0) == BR_KV_FORGOT && has_record('f') && !has_record('o'));
    for (uint64_t counter = 1; counter <= 2; counter++) {
        begin_session(1, BR_KV_KEYS, 0, counter == 1 ? BR_KV_PUSH | BR_KV_STALE : BR_KV_PUSH);
        write_their_key(counter, 3);
        say(1);
        assert_int_equal(stat_now().keys, counter - 1);
    }
}

/* Returns how many values n0 sends of the first of their keys. The id 0 marks a fetch after an announcement. */
static uint32_t count_fetched(uint64_t id)
{
    struct br_kv_key_head head;
    struct br_kv_dot gone[BR_KV_SIBLINGS_MAX];
    begin_session(1, BR_KV_WANT, id, 0);
    br_kv_write_want(&out, &(struct br_kv_want){.key = bruit_text(key_name(1))});
    say(1);
    br_kv_read_key_head(&EXPECT_ONE(1, BR_KV_KEYS)->body, &head, gone);
    return head.sibling_count;
}

static void test_a_stale_store_gives_a_fetch_only_what_it_has_announced(void **state)
{
    (void)state;
    w->has_disks = w->config.has_store = true;
    assert_int_equal(world_start(w, world_add(w)), 0);
    engine = w->nodes[0].engine;
    assert_int_equal(bruit_kv_configure(engine, &options), 0);
    assert_int_equal(load_doubts(5, 6), 0);
    w->config.has_store = false;
    puppets_start(w, &bruit_kv_module, 1);
    begin_session(1, BR_KV_KEYS, 0, BR_KV_PUSH);
    write_their_key(1, 3);
    say(1);
    assert_int_equal(count_fetched(0), 0);
    assert_int_equal(count_fetched(7), 1);
}

/* ---- lifetimes ---- */

#define MORTALS 40

static void push_mortals(const char *owner)
{
    begin_session(1, BR_KV_KEYS, 0, BR_KV_PUSH);
    for (uint64_t counter = 1; counter <= MORTALS; counter++) {
        struct br_kv_write write = {.key = bruit_text(key_name(counter)),
                                    .dot = their_dot(counter),
                                    .hlc = counter,
                                    .life = owner == NULL ? BR_KV_EXPIRES : BR_KV_OWNED,
                                    .ttl_ms = owner == NULL ? 5000 : 0,
                                    .owner = bruit_text(owner == NULL ? "" : owner)};
        struct bruit_member member = {0};
        (void)bruit_member_get(engine, bruit_member_find(engine, write.owner), &member); /* else it has no life */
        struct br_kv_owner_life named = {.number = member.life};
        struct br_kv_past life = br_kv_owner_life_attribute(named, write.dot);
        write.past = &life;
        write.past_count = member.life != 0;
        br_kv_write_key_head(&out, &(struct br_kv_key_head){.key = write.key, .sibling_count = 1});
        br_kv_write_item(&out, &write, false);
    }
    say(1);
    assert_int_equal(stat_now().keys, MORTALS);
}

static uint64_t removed_by(bruit_time time)
{
    world_run_until(w, time);
    return br_kv_of(engine)->store.counter;
}

static void test_an_expired_value_is_removed_by_its_first_peer_and_later_by_anybody(void **state)
{
    (void)state;
    options.ttl_grace = 10 * S;
    begin(1);
    bruit_time expiry = w->now + 5 * S;
    push_mortals(NULL);
    assert_int_equal(removed_by(expiry + 10 * S - MS), 0);
    assert_null(kv_get(w, 0, key_name(1)));
    uint64_t first = removed_by(expiry + 10 * S + 5 * MS);
    assert_in_range(first, 8, MORTALS - 8);
    assert_int_equal(removed_by(expiry + 20 * S - MS), first);
    assert_in_range(removed_by(expiry + 25 * S), first + 1, MORTALS - 1);
    assert_int_equal(removed_by(expiry + 30 * S + 5 * MS), MORTALS);
}

static void test_the_values_of_an_owner_that_is_gone_are_hidden_and_then_removed_in_turns(void **state)
{
    (void)state;
    options.owner_grace = 10 * S;
    w->config.watch = BRUIT_WATCH_ON;
    begin(4);
    push_mortals("n4");
    assert_int_equal(removed_by(w->now + 60 * S), 0);
    world_leave(w, 4, S);
    assert_true(world_wait_state(w, 0, 4, BRUIT_LEFT, 5 * S));
    bruit_time due = w->now + 10 * S;
    world_run_until(w, due - 20 * MS);
    assert_non_null(kv_get(w, 0, key_name(1)));
    assert_int_equal(removed_by(due + 20 * MS), 0);
    assert_null(kv_get(w, 0, key_name(1)));
    assert_int_equal(removed_by(due + 10 * S - 20 * MS), 0);
    assert_in_range(removed_by(due + 10 * S + 20 * MS), 1, MORTALS / 2);
    assert_int_equal(removed_by(due + 30 * S + 20 * MS), MORTALS);
}

static void test_the_values_of_an_unknown_owner_are_hidden_and_kept(void **state)
{
    (void)state;
    options.owner_grace = 10 * S;
    begin(1);
    push_mortals("nobody");
    world_run(w, options.owner_grace);
    assert_null(kv_get(w, 0, key_name(1)));
    assert_int_equal(removed_by(w->now + 100 * S), 0);
}

/* ---- health ---- */

static void say_full(uint32_t node, uint8_t limit, uint8_t hops)
{
    begin_extension(node, FULL);
    br_write_u8(&out, limit);
    br_write_u8(&out, hops);
    say(node);
    world_run(w, 2 * S);
}

static void test_the_notice_of_a_full_member_is_passed_on_and_expires(void **state)
{
    (void)state;
    begin(2);
    say_full(1, BRUIT_KV_LIMIT_NONE, 1);
    say_full(1, BRUIT_KV_LIMIT_DISK + 1, 1);
    say_full(1, BRUIT_KV_LIMIT_KEYS, 17);
    assert_true(malformed() == 3 && stat_now().full_member == 0);
    say_full(1, BRUIT_KV_LIMIT_DISK, 16);
    struct heard *h = EXPECT(2, FULL);
    assert_true(br_bytes_equal(h->name, bruit_text("n1")));
    assert_int_equal(br_read_u16(&h->body), BRUIT_KV_LIMIT_DISK << 8 | 15);
    say_full(1, BRUIT_KV_LIMIT_KEYS, 16); /* too soon */
    world_run(w, S);
    say_full(1, BRUIT_KV_LIMIT_WRITERS, 0);
    EXPECT_NONE(2, FULL);
    assert_int_equal(world_traced(w, 0, "its disk is full") + world_traced(w, 0, "too many"), 1);
    world_run(w, 22900 * MS);
    struct bruit_kv_stat stat = stat_now();
    assert_true(stat.full_member == member_of(1) && stat.full_limit == BRUIT_KV_LIMIT_WRITERS);
    assert_true(stat.sync == BRUIT_KV_BEHIND && !stat.is_incomplete);
    world_run(w, 200 * MS);
    stat = stat_now();
    assert_true(stat.full_member == 0 && stat.full_limit == BRUIT_KV_LIMIT_NONE && stat.sync == BRUIT_KV_EQUAL);
}

static void test_a_full_member_says_so_every_ten_seconds_until_a_comparison_is_complete(void **state)
{
    (void)state;
    options.bytes_max = 20;
    begin(1);
    tell_write(1, 1, 0);
    tell_write(1, 2, 0);
    assert_true(stat_now().is_incomplete && stat_now().limit == BRUIT_KV_LIMIT_MEMORY);
    for (int i = 0; i < 7; i++) {
        world_run(w, 3 * S);
        assert_int_equal(br_read_u16(&EXPECT(1, FULL)->body), BRUIT_KV_LIMIT_MEMORY << 8 | 16);
        assert_int_equal(world_traced(w, 0, "its memory limit is reached"), i < 6 ? 1 : 2);
        world_run(w, i < 6 ? 6900 * MS : 0);
        EXPECT_NONE(1, FULL);
        world_run(w, 100 * MS);
    }
    give_turn();
    answer_equal(1);
    assert_false(stat_now().is_incomplete);
    assert_int_equal(await(FULL, 20 * S), 0);
}

static void say_clock(bool wants_answer, int64_t seconds_ahead)
{
    begin_extension(1, CLOCK);
    br_write_u8(&out, wants_answer);
    br_kv_write_number(&out, (uint64_t)(1700000000 + (int64_t)(w->now / S) + seconds_ahead));
    say(1);
}

static void test_a_wrong_clock_is_named_and_asked_about_until_it_is_right(void **state)
{
    (void)state;
    begin(1);
    say_clock(true, 3590);
    struct heard *h = EXPECT_ONE(1, CLOCK);
    assert_int_equal(br_read_u8(&h->body), 0);
    assert_in_range(br_kv_read_number(&h->body, UINT64_MAX) - 1700000000, w->now / S - 1, w->now / S);
    assert_int_equal(stat_now().clock_member, 0);
    say_clock(false, -7200);
    for (int i = 0; i < 2; i++) {
        assert_in_range(time_until(CLOCK, 30 * S), 24900 * MS, 25100 * MS);
        assert_int_equal(br_read_u8(&heard[1][CLOCK].body), 1);
        assert_int_equal(stat_now().clock_member, member_of(1));
        assert_in_range(-stat_now().clock_seconds, 7200, 7201);
    }
    say_clock(false, 7200);
    assert_in_range(stat_now().clock_seconds, 7199, 7200);
    say_clock(false, 0);
    assert_true(stat_now().clock_member == 0 && stat_now().clock_seconds == 0);
    assert_int_equal(await(CLOCK, 60 * S), 0);
}

static void test_a_store_is_behind_for_25_seconds_after_a_claim_that_nothing_follows(void **state)
{
    (void)state;
    begin(1);
    announce(1, 5, "large");
    world_run(w, 20 * S);
    announce(1, 1, "older");
    world_run(w, 4900 * MS);
    assert_int_equal(stat_now().sync, BRUIT_KV_BEHIND);
    world_run(w, 200 * MS);
    assert_int_equal(stat_now().sync, BRUIT_KV_EQUAL);

    say_digest(1, 0, BR_KV_TURN, (struct br_kv_digest){.root = 1, .key_count = 1});
    assert_int_equal(stat_now().sync, BRUIT_KV_BEHIND);
    assert_int_equal(await(BR_KV_DIGEST, S), 1);
    answer_equal(1);
    assert_int_equal(stat_now().sync, BRUIT_KV_EQUAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_only_a_new_write_is_passed_on),
        TEST(test_a_write_is_acknowledged_when_it_is_durable_and_refused_at_once),
        TEST(test_an_announced_value_is_fetched_once_in_two_seconds),
        TEST(test_a_push_is_merged_and_not_passed_on),
        TEST(test_damaged_messages_are_counted_and_change_nothing),
        TEST(test_on_a_link_no_member_speaks_for_another),
        TEST(test_few_are_asked_to_hold_a_write_and_more_if_they_are_late),
        TEST(test_each_holder_counts_once_and_only_for_its_write),
        TEST(test_a_request_that_is_forgotten_frees_its_place),
        TEST(test_gossip_carries_32_writes_at_once_and_a_burst_is_offered),
        TEST(test_a_pull_gets_the_writes_of_the_last_four_seconds),
        TEST(test_an_offer_is_pulled_and_offered_in_turn),
        TEST(test_batches_grow_while_they_come_quickly_and_shrink_when_they_do_not),
        TEST(test_a_source_that_never_answers_gets_five_pulls_and_then_stores_are_compared),
        TEST(test_another_peer_replaces_a_source_that_is_silent_or_lags),
        TEST(test_a_batch_with_other_writes_than_were_pulled_ends_the_pulling),
        TEST(test_a_digest_is_answered_with_the_context_unless_it_is_equal),
        TEST(test_up_to_eight_keys_are_listed_or_120_in_bulk),
        TEST(test_an_answer_has_the_keys_that_fit_and_says_if_that_is_all),
        TEST(test_an_answer_omits_what_the_asker_holds_and_names_what_is_gone),
        TEST(test_no_answer_shows_a_write_before_it_is_durable),
        TEST(test_a_complete_comparison_brings_the_keys_and_then_the_context),
        TEST(test_contexts_are_not_joined_if_anything_was_left_out),
        TEST(test_an_answer_that_makes_no_sense_ends_the_comparison),
        TEST(test_a_key_that_the_peer_lacks_is_pushed_unless_it_has_seen_the_write),
        TEST(test_each_question_is_repeated_three_times_and_only_its_answer_counts),
        TEST(test_a_peer_that_answers_a_ping_replaces_a_silent_one),
        TEST(test_stores_are_compared_every_ten_seconds_once_they_are_used),
        TEST(test_a_gap_brings_a_comparison_and_failures_double_the_pause),
        TEST(test_comparisons_follow_each_other_for_ten_seconds_after_many_failures),
        TEST(test_a_newcomer_pings_five_times_a_second_and_compares_with_the_first_synced_peer),
        TEST(test_newcomers_sync_each_other_only_when_none_has_a_source),
        TEST(test_a_newcomer_founds_no_cluster_while_a_peer_lists_more_members),
        TEST(test_a_peer_with_a_source_extends_the_wait_by_30_seconds),
        TEST(test_a_join_that_has_found_nobody_leaves_the_store_synced_without_an_event),
        TEST(test_a_stale_store_gives_a_fetch_only_what_it_has_announced),
        TEST(test_a_stale_store_stays_so_until_it_meets_a_current_one),
        TEST(test_an_expired_value_is_removed_by_its_first_peer_and_later_by_anybody),
        TEST(test_the_values_of_an_owner_that_is_gone_are_hidden_and_then_removed_in_turns),
        TEST(test_the_values_of_an_unknown_owner_are_hidden_and_kept),
        TEST(test_the_notice_of_a_full_member_is_passed_on_and_expires),
        TEST(test_a_full_member_says_so_every_ten_seconds_until_a_comparison_is_complete),
        TEST(test_a_wrong_clock_is_named_and_asked_about_until_it_is_right),
        TEST(test_a_store_is_behind_for_25_seconds_after_a_claim_that_nothing_follows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
