/* The sentence of each kind of entry, and text of others within it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/history/sentence.h"

#define T br_bytes_string
#define SAYS(text, of_kind, verb, ...) \
    expect(text, &(struct br_history_entry){.kind = BR_HISTORY_##of_kind, .action = T(verb), __VA_ARGS__})

static void expect(const char *text, const struct br_history_entry *entry)
{
    struct br_blob out = BR_BLOB_EMPTY;
    br_history_sentence(entry, &out);
    assert_string_equal(br_blob_string(&out), text);
    br_blob_release(&out);
}

static void test_instances_and_nodes(void **state)
{
    (void)state;
    SAYS("service web on w1 turned critical, 35 times: \"http: timeout\"", SERVICE, "health", .member = T("w1"),
         .service = T("web"), .instance = T("web"), .health = T("critical"), .by = T("w1"), .count = 35,
         .detail = T("http: timeout\n"));
    SAYS("instance blue of web on w1 was registered, and is critical", SERVICE, "registered", .member = T("w1"),
         .service = T("web"), .instance = T("blue"), .health = T("critical"));
    SAYS("node w1 was put into maintenance by ops: \"new disk\"", SERVICE, "maintenance", .member = T("w1"),
         .health = T("maintenance"), .by = T("ops"), .detail = T("new disk"));
    SAYS("node w1 was taken out of maintenance, but something else still holds it there", SERVICE, "maintenance-ended",
         .member = T("w1"), .health = T("maintenance"));
    SAYS("a tag was put into maintenance: \"0 members have it (tag zone=x)\"", SERVICE, "maintenance",
         .detail = T("0 members have it (tag zone=x)"));
}

static void test_keys_and_requests(void **state)
{
    (void)state;
    SAYS("key a/b was deleted by an unknown member", KEY, "deleted", .key = T("a/b"));
    SAYS("key a/b was written by w1 (token ci, client 10.0.0.1:5)", KEY, "written", .key = T("a/b"), .by = T("w1"),
         .token = T("ci"), .client = T("10.0.0.1:5"));
    SAYS("this agent took the request DELETE /v1/kv/ for all keys below a/ (no token, client [::1]:5)", REQUEST,
         "DELETE /v1/kv/", .key = T("a/"), .is_prefix = true, .client = T("[::1]:5"));
    SAYS("this agent took the request join", REQUEST, "join", .count = 1);
}

static void test_a_members_instances_are_counted_and_its_first_services_named(void **state)
{
    static const char *const services[] = {"a", "b", "a", "c", "d", "e"};
    struct br_blob list = BR_BLOB_EMPTY;
    (void)state;
    for (size_t i = 0; i < 6; i++) {
        if (i == 3)
            SAYS("member w1 (3 instances of a, b) failed: crashed", MEMBER, "failed", .member = T("w1"),
                 .instances = br_blob_bytes(&list), .instance_count = 3, .detail = T("crashed"));
        br_history_list_instance(&list, T(services[i]), T("id"));
    }
    SAYS("member w1 (6 instances of a, b, c, d and others) joined again", MEMBER, "joined", .was = T("failed"),
         .member = T("w1"), .instances = br_blob_bytes(&list), .instance_count = 6);
    br_blob_release(&list);
}

/* Or a key could forge a second line, or the name of a token. */
static void test_text_of_others_stays_in_quotes(void **state)
{
    char output[300], cut[320];
    (void)state;
    SAYS("key \"k was written by x (token \\\"a\\\")\\n\\x1b[2J\\xff\" was written by w1", KEY, "written",
         .key = T("k was written by x (token \"a\")\n\x1b[2J\xff"), .by = T("w1"));
    SAYS("member w1 changed: tags a=b c", MEMBER, "changed", .member = T("w1"), .detail = T("tags a=b\nc"));
    (void)snprintf(output, sizeof output, "%0239d\xc3\xa4 and more", 0);
    (void)snprintf(cut, sizeof cut, "node w1 turned warning: \"%0239d\"...", 0);
    SAYS(cut, SERVICE, "health", .member = T("w1"), .health = T("warning"), .detail = T(output));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_instances_and_nodes),
        cmocka_unit_test(test_keys_and_requests),
        cmocka_unit_test(test_a_members_instances_are_counted_and_its_first_services_named),
        cmocka_unit_test(test_text_of_others_stays_in_quotes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
