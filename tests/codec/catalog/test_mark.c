/* Marks of maintenance as keys and values. */
#include "codec/catalog/mark.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static uint8_t buffer[2 * BR_MARK_SIZE_MAX];

static struct bruit_bytes value_of(const struct br_mark *mark)
{
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    br_mark_encode(&w, mark);
    assert_false(w.failed);
    return br_writer_bytes(&w);
}

static bool is_valid(struct br_mark mark)
{
    return br_mark_decode(br_bytes_string(BR_MARK_KEY(&mark)), value_of(&mark), &(struct br_mark){0});
}

static void test_each_target_has_its_key(void **state)
{
    (void)state;
    assert_string_equal(BR_MARK_KEY(&(struct br_mark){.node = "Web/1%"}), BR_MARK_NODES "web%2F1%25//");
    assert_string_equal(BR_MARK_KEY(&(struct br_mark){.node = "n1", .id = "A/b", .service = "C"}),
                        BR_MARK_NODES "n1/A%2Fb/C");
    assert_string_equal(BR_MARK_KEY(&(struct br_mark){.tag = "zone=A"}), BR_MARK_TAGS "zone=A");
}

static void test_a_mark_is_read_as_it_was_written(void **state)
{
    (void)state;
    struct br_mark in = {"N1", "web-1", "web", NULL, "n2", "disk", 5, 7}, out;
    struct bruit_bytes key = br_bytes_string(BR_MARK_KEY(&in)), value = value_of(&in);
    assert_true(br_mark_decode(key, br_bytes(value.data, value.size + 3), &out)); /* a later release's fields */
    const char *const texts[][2] = {{out.node, "N1"}, {out.id, "web-1"}, {out.service, "web"},
                                    {out.tag, ""},    {out.by, "n2"},    {out.reason, "disk"}};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        assert_string_equal(texts[i][0], texts[i][1]);
    assert_true(out.set_ms == 5 && out.until_ms == 7);
    for (size_t size = 0; size < value.size; size++)
        assert_false(br_mark_decode(key, br_bytes(value.data, size), &out));
    assert_false(br_mark_decode(br_bytes_text(BR_MARK_NODES "n1/web-1/shop"), value, &out));
}

static void test_a_mark_has_exactly_one_target(void **state)
{
    (void)state;
    assert_true(is_valid((struct br_mark){.node = "n1"}));
    assert_true(is_valid((struct br_mark){.tag = "zone="}));
    assert_false(is_valid((struct br_mark){0}));
    assert_false(is_valid((struct br_mark){.tag = "zone"}));
    assert_false(is_valid((struct br_mark){.node = "n1", .tag = "zone=a"}));
    assert_false(is_valid((struct br_mark){.node = "n1", .id = "web-1"}));
    assert_false(is_valid((struct br_mark){.tag = "zone=a", .id = "web-1", .service = "web"}));
}

static void test_texts_and_keys_have_limits(void **state)
{
    (void)state;
    char text[BR_MARK_REASON_MAX + 2] = "";
    const char *end = (char *)memset(text, 'x', BR_MARK_REASON_MAX + 1) + BR_MARK_REASON_MAX + 1;
    assert_true(is_valid((struct br_mark){.node = "n1", .reason = end - BR_MARK_REASON_MAX}));
    assert_false(is_valid((struct br_mark){.node = "n1", .reason = text}));
    struct br_mark mark = {.node = end - BRUIT_NAME_MAX, .id = end - BRUIT_SERVICE_ID_MAX, .service = "web"};
    assert_int_equal(strlen(BR_MARK_KEY(&mark)), BR_KV_KEY_MAX + 1);
    assert_false(is_valid(mark));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_target_has_its_key),
        cmocka_unit_test(test_a_mark_is_read_as_it_was_written),
        cmocka_unit_test(test_a_mark_has_exactly_one_target),
        cmocka_unit_test(test_texts_and_keys_have_limits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
