/* The input is the record of a signed token, and also its rights. Only a bare "write" may make an administrator. */
#include "fuzz.h"

#include "agent/access/rights.h"
#include "base/check.h"
#include "codec/tls/note.h"

static void check_rights(const uint8_t *hash, struct bruit_bytes name, struct bruit_bytes rights)
{
    struct br_tokens one = {.count = 0};
    struct br_blob described = BR_BLOB_EMPTY;
    char why[BR_WHY_MAX];
    if (br_tokens_parse_signed(&one, hash, name, rights, why) != 0) {
        BR_ASSERT(one.count == 0);
        return;
    }
    BR_ASSERT(one.count == 1 && memcmp(&one.items->hash, hash, sizeof one.items->hash) == 0);
    BR_ASSERT(br_bytes_equal(br_token_describe(one.items, &described), name));
    BR_ASSERT(!one.items->writes_all || memchr(rights.data, ':', rights.size) == NULL);
    br_blob_release(&described);
    br_tokens_release(&one);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t buffer[BR_ORDER_NOTE_SIZE_MAX];
    struct br_token_record record;
    struct br_writer w;
    check_rights((uint8_t[BRUIT_TLS_MARK_SIZE]){1}, br_bytes_text("shop"), br_bytes(data, size));
    if (br_token_record_decode(&record, br_bytes(data, size)) != 0)
        return 0;
    BR_ASSERT(br_tls_note_decode(&(struct br_tls_note){0}, record.bytes) != 0);
    br_writer_init(&w, buffer, sizeof buffer);
    br_token_record_write(&w, record.proof.authority, &record);
    br_tls_note_finish(&w, record.proof.signature, record.proof.chain);
    BR_ASSERT(!w.failed && br_bytes_equal(br_writer_bytes(&w), record.bytes));
    check_rights(record.hash, record.name, record.rights);
    return 0;
}
