/* Whose list of members a module may rely on (module/host.h). */
#include "engine/engine.h"
#include "module/partition/others.h"

static void test_a_required_list_comes_only_from_a_member_asked_for_it(void **state)
{
    uint8_t message[512];
    struct peer_answer answer;
    (void)state;
    begin("");
    struct bruit_host *host = &engine->hosts[0];
    struct br_entry other = peer_entry(peer, "a", 1, 1, BR_ENTRY_ALIVE);
    peer_alive(peer, 1);
    deliver();
    assert_true(br_host_knows_only_rumours(host));
    peer_sync(peer, false, &other, 1, &answer);
    assert_false(br_host_knows_only_rumours(host));

    for (int is_asked_after = 0; is_asked_after <= 1; is_asked_after++) {
        br_host_require_list(host, is_asked_after);
        world_run(w, 3 * S);
        br_host_ask_for_list(host, bruit_member_find(engine, bruit_text("p")));
        br_host_require_list(host, true); /* as each further comparison does */
        world_settle(w, 0);
        world_run(w, 10 * MS);
        size_t size = peer_write_state(message, sizeof message, false, &other, 1, bruit_text(""));
        assert_true(peer_serve(peer, br_bytes(message, size), &answer));
        assert_int_equal(br_host_knows_only_rumours(host), !is_asked_after);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {TEST(test_a_required_list_comes_only_from_a_member_asked_for_it)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
