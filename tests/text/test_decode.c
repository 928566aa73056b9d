/* Text as people save it becomes UTF-8 with LF. What is no text, or is damaged, is never read as something else. */
#include "text/decode.h"

#include <setjmp.h>

#include <cmocka.h>

#define BYTES(literal) br_bytes(literal, sizeof(literal) - 1)
#define MARK "\xef\xbb\xbf"
#define SMILEY "\xf0\x9f\x98\x80"

/* Without `wanted`, the text must be refused. */
static void expect_decoded(struct bruit_bytes saved, struct bruit_bytes wanted)
{
    struct br_blob text = BR_BLOB_EMPTY;
    br_blob_add(&text, saved);
    const char *problem = br_text_decode(&text);
    assert_int_equal(problem != NULL, wanted.data == NULL);
    assert_true(problem != NULL || br_bytes_equal(br_blob_bytes(&text), wanted));
    br_blob_release(&text);
}

static void test_every_spelling_gives_the_same(void **state)
{
    (void)state;
    expect_decoded(BYTES(""), BYTES(""));
    expect_decoded(BYTES("\xff\xfe"), BYTES(""));
    expect_decoded(BYTES("a\r\r\nb\r\rc"), BYTES("a\nb\n\nc"));
    expect_decoded(BYTES(MARK "a\r\n\r\n" MARK "b\rc" MARK "\r"), BYTES("a\n\nb\nc" MARK "\n"));
    expect_decoded(BYTES("\xff\xfex\0\r\0\n\0\x3d\xd8\x00\xde\xac\x20"), BYTES("x\n" SMILEY "\xe2\x82\xac"));
    expect_decoded(BYTES("\xfe\xff\0x\0\r\0\n\xd8\x3d\xde\x00"), BYTES("x\n" SMILEY));
}

static void test_binary_stays_and_damage_is_refused(void **state)
{
    (void)state;
    expect_decoded(BYTES("\x30\x82\r\n\0\r"), BYTES("\x30\x82\r\n\0\r"));
    expect_decoded(BYTES("\xff\xfex\0y"), br_bytes(NULL, 0));
    expect_decoded(BYTES("\xff\xfex\0\x3d\xd8"), br_bytes(NULL, 0));
    expect_decoded(BYTES("\xff\xfe\x00\xdex\0"), br_bytes(NULL, 0));
}

/* Behind the mark, each piece of the stream ends in the middle of a surrogate pair. */
static void test_a_stream_joins_characters_across_its_pieces(void **state)
{
    enum { COUNT = 40000 };
    struct br_blob saved = BR_BLOB_EMPTY;
    (void)state;
    br_blob_text(&saved, "\xff\xfe");
    for (int i = 0; i <= COUNT; i++)
        br_blob_add(&saved, BYTES("\x3d\xd8\x00\xde"));
    for (size_t cut = 1; cut <= 4; cut++) {
        struct br_text_stream stream = {.file = fmemopen(saved.data, saved.size - cut, "r")};
        for (int i = 0; i < 4 * COUNT; i++)
            assert_int_equal(br_text_stream_next(&stream), (uint8_t)SMILEY[i % 4]);
        assert_int_equal(br_text_stream_next(&stream), EOF);
        assert_int_equal(stream.problem == NULL, cut == 4);
        assert_int_equal(fclose(stream.file), 0);
        br_blob_release(&stream.raw);
        br_blob_release(&stream.text);
    }
    br_blob_release(&saved);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_every_spelling_gives_the_same),
                                       cmocka_unit_test(test_binary_stays_and_damage_is_refused),
                                       cmocka_unit_test(test_a_stream_joins_characters_across_its_pieces)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
