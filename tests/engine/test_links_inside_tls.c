/* What links do differently inside TLS, among whole engines. */
#include "engine/tls_cluster.h"

/* Inside TLS nobody seals with the gossip key. A side that did would never get a link up with the other. */
static void test_links_come_up_although_the_members_have_a_gossip_key(void **state)
{
    struct bruit_bytes key = bruit_text("0123456789abcdef");
    struct bruit_link link;
    (void)state;
    w->config.keys = &key;
    w->config.key_count = 1;
    cluster(3, BRUIT_TLS_REQUIRE);
    for (uint32_t node = 0; node < 3; node++)
        for (size_t i = 0; i < 2; i++)
            assert_true(bruit_link_get(w->nodes[node].engine, i, &link) && link.is_up);
}

int main(void)
{
    const struct CMUnitTest tests[] = {TEST(test_links_come_up_although_the_members_have_a_gossip_key)};
    return cmocka_run_group_tests(tests, make_files, remove_files);
}
