/* The offer of TLS in the first message of a stream without it (docs/spec/wire/tls.md). */
#include "codec/heartbeat.h"
#include "link/offer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define OFFER "\xa3\x54\x6c\x73\xc3"

/* The offer must be found as soon as its last byte has come, which is the byte `end` of the message. */
static void expect_found_at(uint8_t *message, size_t end)
{
    for (size_t size = 1; size <= end; size++)
        assert_int_equal(br_tls_offer_find(message[0], br_bytes(message + 1, size - 1)),
                         size < end ? BR_TLS_OFFER_MORE : BR_TLS_OFFER_MADE);
    message[end - 1] = 0xc2;
    assert_int_equal(br_tls_offer_find(message[0], br_bytes(message + 1, end - 1)), BR_TLS_OFFER_MISSING);
}

static void test_the_offer_is_the_first_entry_of_a_map(void **state)
{
    uint8_t message[32] = "\x06\x81\xa1k\x07.....!";
    (void)state;
    assert_int_equal(br_tls_offer_add(message, 5), 10);
    assert_string_equal((const char *)message, "\x06\x82" OFFER "\xa1k\x07!");
    expect_found_at(message, 7);
}

static void test_the_offer_follows_a_heartbeat_state(void **state)
{
    uint8_t message[64] = {0};
    struct br_writer out;
    (void)state;
    br_writer_init(&out, message, sizeof message);
    br_heartbeat_state_encode(
        &out, &(struct br_heartbeat_header){.kind = BR_HEARTBEAT_STATE, .blocks_size = 3, .document_size = 2});
    br_write_bytes(&out, br_bytes_text("bbbdd"));
    size_t size = br_writer_size(&out);
    assert_int_equal(br_tls_offer_add(message, size), size + 5);
    assert_string_equal((const char *)message + size - 5, "bbbdd" OFFER);
    expect_found_at(message, size + 5);
    memset(message + 1, 0xff, sizeof message - 1);
    assert_int_equal(br_tls_offer_find(message[0], br_bytes(message + 1, sizeof message - 1)), BR_TLS_OFFER_MISSING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_offer_is_the_first_entry_of_a_map),
        cmocka_unit_test(test_the_offer_follows_a_heartbeat_state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
