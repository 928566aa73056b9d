/* The sentences by which commands and agents of different releases tell errors apart. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/rpc/error.h"

#include <bruit/error.h>

static void expect(enum br_rpc_error error, const char *sentence)
{
    assert_int_equal(br_rpc_error_parse(br_bytes_string(sentence)), error);
}

/* Agents that are installed somewhere send these. If this test fails, restore the sentence in the table. */
static void test_released_sentences_keep_their_codes(void **state)
{
    (void)state;
    expect(BR_RPC_UNSUPPORTED, "Unsupported command");
    expect(BR_RPC_NO_TOKEN, "Authentication required");
    expect(BR_RPC_WRONG_TOKEN, "Invalid authentication token");
    expect(BR_RPC_DENIED, "Permission denied: this token may only read: send a write token");
    expect(BR_RPC_SHUT_OUT, "this agent is shut out of its cluster, because it has been revoked: ask another agent");
    expect(BR_RPC_REVOKED, bruit_strerror(BRUIT_EREVOKED));
    expect(BR_RPC_UNTRUSTED_SIGNER, "Neither an authority of this agent has signed this, nor an administrator of one");
    expect(BR_RPC_NO_SUCH_KEY, "there is no such key");
    expect(BR_RPC_MAY_LACK_KEYS, "this agent may lack keys, because it has no room for the state of the cluster: "
                                 "ask another agent, or raise the limit that \"bruit kv stat\" names");
    expect(BR_RPC_KEY_CHANGED, "the key has version fa8f28869f1accb1 by now: read it again");
    expect(BR_RPC_UNKNOWN_SERVICE, "Unknown service ID \"web\". Ensure that the service ID is passed");
    expect(BR_RPC_UNKNOWN_CHECK, "Unknown check ID \"web\". Ensure that the check ID is passed");
    expect(BR_RPC_AGENT_STOPS, "This agent is stopping");
    expect(BR_RPC_SERVICE_RESERVED, "This agent has restarted, and still waits for the last owner of this ID");
    expect(BR_RPC_SERVICE_DISMISSED, "The service was deregistered or replaced meanwhile");
}

static void test_each_code_has_a_sentence_of_its_own(void **state)
{
    (void)state;
    for (enum br_rpc_error error = BR_RPC_OTHER_ERROR + 1; error < BR_RPC_ERROR_COUNT; error++)
        expect(error, br_rpc_error_text(error));
}

static void test_similar_sentences_get_no_code(void **state)
{
    (void)state;
    expect(BR_RPC_OK, "");
    expect(BR_RPC_OTHER_ERROR, "Permission");
    expect(BR_RPC_OTHER_ERROR, "This agent is stopping for a restart: ask its successor to leave");
    expect(BR_RPC_OTHER_ERROR, "That member answers with an error: there is no such key");
    expect(BR_RPC_DENIED, "Permission denied: team lacks the scope 'read key:there is no such key'");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_released_sentences_keep_their_codes),
        cmocka_unit_test(test_each_code_has_a_sentence_of_its_own),
        cmocka_unit_test(test_similar_sentences_get_no_code),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
