/*
 * Invitations, and the file of notes. The input is read as text, and again as the body of a line with the right size
 * and checksum, which a fuzzer would not find. An invitation that is accepted must survive being written and wrapped.
 */
#include "fuzz.h"

#include "agent/invitation/pem.h"
#include "codec/crc32.h"

#include <stdlib.h>

static void expect_same_after_mail(const struct br_invitation *first)
{
    char why[BR_WHY_MAX];
    struct br_blob line = BR_BLOB_EMPTY, mail = BR_BLOB_EMPTY;
    struct br_invitation second;
    br_invitation_format(first, &line);
    for (size_t at = 0; at < line.size; at += 70)
        br_blob_printf(&mail, "> %.*s\r\n", line.size - at < 70 ? (int)(line.size - at) : 70, (char *)line.data + at);
    br_blob_text(&mail, "Regards");
    if (br_invitation_parse(&second, br_blob_bytes(&mail), why) != 0 ||
        !br_bytes_equal(br_blob_bytes(&first->decoded), br_blob_bytes(&second.decoded)))
        abort();
    br_invitation_release(&second);
    br_blob_release(&line);
    br_blob_release(&mail);
}

static void read_line(struct bruit_bytes text)
{
    char why[BR_WHY_MAX] = "";
    struct br_invitation invitation;
    if (br_invitation_parse(&invitation, text, why) == 0)
        expect_same_after_mail(&invitation);
    else if (why[0] == 0)
        abort();
    br_invitation_release(&invitation);
}

static void read_as_body(struct bruit_bytes body)
{
    uint8_t checksum[4];
    struct br_blob frame = BR_BLOB_EMPTY, line = BR_BLOB_EMPTY;
    br_items_add(&frame, body);
    br_store_u32(checksum, br_crc32(br_blob_bytes(&frame)));
    br_blob_add(&frame, br_bytes(checksum, sizeof checksum));
    br_blob_text(&line, BR_INVITATION_START);
    for (size_t bit = 0; bit < 8 * frame.size; bit += 5) {
        unsigned digit = 0;
        for (size_t k = bit; k < bit + 5; k++)
            digit = 2 * digit + (k < 8 * frame.size && frame.data[k / 8] & 0x80u >> k % 8);
        br_blob_add(&line, br_bytes(&"abcdefghijklmnopqrstuvwxyz234567"[digit], 1));
    }
    read_line(br_blob_bytes(&line));
    br_blob_release(&frame);
    br_blob_release(&line);
}

static void read_as_notes(struct bruit_bytes text)
{
    char why[BR_WHY_MAX];
    struct br_blob first = BR_BLOB_EMPTY, file = BR_BLOB_EMPTY, second = BR_BLOB_EMPTY;
    if (br_pem_read_notes(text, "file", &first, why) == 0) {
        br_pem_write_list(&file, BR_PEM_NOTE, br_blob_bytes(&first));
        if (br_pem_read_notes(br_blob_bytes(&file), "file", &second, why) != 0 ||
            !br_bytes_equal(br_blob_bytes(&first), br_blob_bytes(&second)))
            abort();
    }
    br_blob_release(&first);
    br_blob_release(&file);
    br_blob_release(&second);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    read_line(br_bytes(data, size));
    read_as_body(br_bytes(data, size));
    read_as_notes(br_bytes(data, size));
    return 0;
}
