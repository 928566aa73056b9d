/* What a member does while it is shut out of its cluster (rules C20 to C24), and what its log says of refusals. */
#include "engine/tls_cluster.h"

#include <bruit/bruit.h>

static struct bruit_engine *engine_at(uint32_t node)
{
    return w->nodes[node].engine;
}

static int put(uint32_t node, const char *key)
{
    int error = bruit_kv_put(engine_at(node), bruit_text(key), bruit_text("v"), NULL, NULL, w->now);
    world_settle(w, node);
    return error;
}

static void whole_cluster(uint32_t count, enum bruit_tls_mode mode)
{
    bruit_config_standard_modules(&w->config);
    cluster(count, mode);
}

static void undo(uint32_t node, const uint8_t *note)
{
    uint8_t id[BRUIT_TLS_MARK_SIZE];
    memcpy(id, note, sizeof id);
    assert_int_equal(give_order(node, "ca", (struct br_order){.lift = BR_LIFT_ALL, .lifted = {id, sizeof id}}), 0);
}

static void expect_for(bruit_time duration, uint32_t node, int standing)
{
    for (bruit_time until = w->now + duration; w->now < until; world_run(w, 20 * BRUIT_MILLISECOND))
        assert_int_equal(bruit_tls_standing(engine_at(node)), standing);
}

static void test_a_revoked_member_refuses_writes_until_a_peer_admits_it(void **state)
{
    struct bruit_kv_entry entry;
    (void)state;
    whole_cluster(3, BRUIT_TLS_REQUIRE);
    assert_int_equal(put(2, "before"), 0);
    assert_int_equal(revoke_member(0, "ca", "n2"), 0);
    world_run(w, 100 * BRUIT_MILLISECOND);
    expect_for(60 * BRUIT_SECOND, 2, BRUIT_EREVOKED);
    assert_int_equal(put(2, "after"), BRUIT_EREVOKED);
    assert_int_equal(bruit_kv_delete(engine_at(2), bruit_text("before"), NULL, NULL, w->now), BRUIT_EREVOKED);
    assert_int_equal(bruit_topic_publish(engine_at(2), bruit_text("t"), bruit_text("m"), w->now), BRUIT_EREVOKED);
    assert_int_equal(bruit_user_event(engine_at(2), bruit_text("e"), bruit_text(""), false, w->now), BRUIT_EREVOKED);
    assert_int_equal(bruit_service_count(engine_at(2), "web", BRUIT_HEALTH_PASSING), BRUIT_EREVOKED);
    assert_int_equal(bruit_kv_get(engine_at(2), bruit_text("before"), 0, &entry), 0);
    assert_int_equal(bruit_tls_standing(engine_at(0)), 0);

    undo(0, last_note);
    assert_true(world_wait_all_alive(w, 60 * BRUIT_SECOND));
    expect_for(10 * BRUIT_SECOND, 2, 0);
    assert_int_equal(put(2, "after"), 0);
}

/* n2 hears of the revocation of n1, but is stopped before the undo. Afterwards it tells n1 that it is revoked. */
static void test_a_peer_that_has_missed_an_undo_shuts_nobody_out(void **state)
{
    uint8_t ban[BRUIT_TLS_MARK_SIZE];
    (void)state;
    whole_cluster(4, BRUIT_TLS_REQUIRE);
    assert_int_equal(revoke_member(0, "ca", "n1"), 0);
    memcpy(ban, last_note, sizeof ban);
    world_run(w, BRUIT_SECOND);
    for (uint32_t other = 0; other < 4; other++)
        if (other != 2)
            world_cut(w, 2, other, true);
    undo(0, ban);
    assert_int_equal(world_join(w, 1, 0), 0);
    world_run(w, 40 * BRUIT_SECOND);
    size_t told = world_traced(w, 1, "this member has been revoked");
    world_cut(w, 2, 1, false);
    (void)world_join(w, 1, 2);
    expect_for(5 * BRUIT_SECOND, 1, 0);
    assert_true(world_traced(w, 1, "this member has been revoked") > told);
}

/* One record bans the keys of all members from `first` on. Other keys make it larger than a refusal may be. */
static void revoke_keys_from(uint32_t first)
{
    uint8_t keys[120 * BRUIT_TLS_MARK_SIZE] = {0};
    struct bruit_tls_identity self;
    for (size_t node = first; node < w->count; node++) {
        providers[node].self(providers[node].context, &self);
        memcpy(keys + node * BRUIT_TLS_MARK_SIZE, self.marks.data, BRUIT_TLS_MARK_SIZE);
    }
    assert_int_equal(give_order(0, "ca", (struct br_order){.marks = {keys, sizeof keys}}), 0);
}

static void test_members_that_were_revoked_together_do_not_vouch_for_each_other(void **state)
{
    (void)state;
    whole_cluster(5, BRUIT_TLS_REQUIRE);
    revoke_keys_from(1);
    world_run(w, BRUIT_SECOND);
    for (uint32_t node = 1; node < 5; node++)
        assert_int_equal(put(node, "key"), BRUIT_EREVOKED);
    expect_for(70 * BRUIT_SECOND, 3, BRUIT_EREVOKED);
}

static void test_a_majority_that_is_revoked_by_name_refuses_writes(void **state)
{
    (void)state;
    whole_cluster(4, BRUIT_TLS_REQUIRE);
    for (uint32_t node = 1; node < 4; node++) /* so that none hears of the ban of another */
        world_cut(w, 0, node, true);
    world_run(w, 60 * BRUIT_SECOND);
    for (uint32_t node = 1; node < 4; node++)
        assert_int_equal(revoke_member(0, "ca", w->nodes[node].name), 0);
    for (uint32_t node = 1; node < 4; node++)
        world_cut(w, 0, node, false);
    world_run(w, 180 * BRUIT_SECOND);
    for (uint32_t node = 1; node < 4; node++)
        assert_int_equal(put(node, "key"), BRUIT_EREVOKED);
}

/* n2 reaches only n1, which was revoked with it. */
static void test_the_revocation_and_its_undo_come_through_a_member_of_the_group(void **state)
{
    (void)state;
    whole_cluster(3, BRUIT_TLS_REQUIRE);
    world_cut(w, 0, 2, true);
    revoke_keys_from(1);
    world_run(w, 10 * BRUIT_SECOND);
    expect_for(30 * BRUIT_SECOND, 2, BRUIT_EREVOKED);
    undo(0, last_note);
    for (uint32_t node = 1; node < 3; node++) {
        (void)world_join(w, node, node - 1);
        world_run(w, 5 * BRUIT_SECOND);
        assert_int_equal(put(node, "key"), 0);
    }
}

static int accept_any_proof(void *context, const struct bruit_tls_proof *proof, struct bruit_tls_crl *crl)
{
    (void)context, (void)proof, (void)crl;
    return 0;
}

static void test_a_forged_proof_revokes_nobody(void **state)
{
    (void)state;
    whole_cluster(2, BRUIT_TLS_REQUIRE);
    providers[0].verify = accept_any_proof;
    assert_int_equal(revoke_member(0, "n0", "n1"), 0);
    expect_for(30 * BRUIT_SECOND, 1, 0);
    assert_true(world_traced(w, 1, "this member has been revoked") > 0);
}

/* The thief of n1 also has a signer's key. Only the name is banned, so n0 reads its frames up to the hello. */
static void test_a_revoked_member_brings_no_record_in_as_a_proof(void **state)
{
    uint8_t key[BRUIT_TLS_MARK_SIZE];
    struct bruit_tls_identity self;
    (void)state;
    whole_cluster(2, BRUIT_TLS_REQUIRE);
    world_cut(w, 0, 1, true);
    world_run(w, 60 * BRUIT_SECOND);
    providers[0].self(providers[0].context, &self);
    memcpy(key, self.marks.data, sizeof key);
    assert_int_equal(revoke_member(0, "ca", "n1"), 0);
    assert_int_equal(give_order(1, "admin", (struct br_order){.marks = {key, sizeof key}}), 0);
    world_cut(w, 0, 1, false);
    (void)world_join(w, 1, 0);
    expect_for(5 * BRUIT_SECOND, 0, 0);
    assert_true(world_traced(w, 0, "this member has been revoked") > 0);
    assert_int_equal(status_of(0).notes, 1);
}

static void test_a_proof_from_a_cluster_with_another_label_is_not_stored(void **state)
{
    (void)state;
    whole_cluster(1, BRUIT_TLS_REQUIRE);
    w->nodes[world_add(w)].config.label = bruit_text("other");
    provide(1, "ca", "n1");
    start(1, BRUIT_TLS_REQUIRE);
    revoke_keys_from(1);
    (void)world_join(w, 1, 0);
    world_run(w, BRUIT_SECOND);
    assert_true(world_traced(w, 1, "this member has been revoked") > 0);
    assert_int_equal(status_of(1).notes, 0);
}

static void (*describe_real_self)(void *context, struct bruit_tls_identity *out);

static void describe_expired_self(void *context, struct bruit_tls_identity *out)
{
    describe_real_self(context, out);
    out->lasts = 0;
}

/* OpenSSL reads the real clock, so the test stands in for the passing of a year. */
static void test_an_expired_member_still_writes_and_counts_only_where_it_needs_tls(void **state)
{
    (void)state;
    whole_cluster(1, BRUIT_TLS_ACCEPT);
    describe_real_self = providers[0].self;
    providers[0].self = describe_expired_self;
    assert_int_equal(bruit_tls_standing(engine_at(0)), 0);
    configure(0, BRUIT_TLS_SEND, PATTERN, false);
    assert_int_equal(bruit_tls_standing(engine_at(0)), BRUIT_EEXPIRED);
    assert_int_equal(bruit_service_count(engine_at(0), "web", BRUIT_HEALTH_PASSING), BRUIT_EEXPIRED);
    assert_int_equal(put(0, "key"), 0);
    providers[0].self = describe_real_self;
    assert_int_equal(bruit_tls_standing(engine_at(0)), 0);
}

static void test_a_host_that_keeps_trying_leaves_room_in_the_log_for_another(void **state)
{
    (void)state;
    cluster(1, BRUIT_TLS_REQUIRE);
    for (uint32_t node = 1; node <= 2; node++) {
        assert_int_equal(world_add(w), node);
        provide(node, "both", node == 1 ? "new1" : "new2");
        start(node, BRUIT_TLS_REQUIRE);
    }
    for (int attempt = 0; attempt < 5; attempt++) {
        assert_int_equal(world_join(w, attempt < 4 ? 1 : 2, 0), 0);
        world_run(w, 100 * BRUIT_MILLISECOND);
    }
    assert_int_equal(world_traced(w, 0, "no connection with 10.0.0.2"), 1);
    assert_int_equal(world_traced(w, 0, "no connection with 10.0.0.3"), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_revoked_member_refuses_writes_until_a_peer_admits_it),
        TEST(test_a_peer_that_has_missed_an_undo_shuts_nobody_out),
        TEST(test_members_that_were_revoked_together_do_not_vouch_for_each_other),
        TEST(test_a_majority_that_is_revoked_by_name_refuses_writes),
        TEST(test_the_revocation_and_its_undo_come_through_a_member_of_the_group),
        TEST(test_a_forged_proof_revokes_nobody),
        TEST(test_a_proof_from_a_cluster_with_another_label_is_not_stored),
        TEST(test_a_revoked_member_brings_no_record_in_as_a_proof),
        TEST(test_an_expired_member_still_writes_and_counts_only_where_it_needs_tls),
        TEST(test_a_host_that_keeps_trying_leaves_room_in_the_log_for_another),
    };
    return cmocka_run_group_tests(tests, make_files, remove_files);
}
