/* Writes and parses the line of an invitation; see line.h. */
#include "agent/invitation/line.h"

#include "base/check.h"
#include "codec/crc32.h"
#include "codec/tls/note.h"
#include "codec/tls/pattern.h"
#include "text/file.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* BR_INVITATION_START without its dashes. */
#define MARKER "bruit1invite"
#define MARKER_SIZE (sizeof MARKER - 1)
#define VERSION_AT 5
#define FRAME_SIZE 8 /* the size and the checksum */
#define BODY_SIZE_MAX (2 * (size_t)BRUIT_TLS_NOTES_SIZE_MAX)
#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define COPY_AGAIN "copy the whole line again, or make a new one with \"bruit invite\""

static const char digits[] = "abcdefghijklmnopqrstuvwxyz234567"; /* RFC 4648, section 6 */

void br_invitation_release(struct br_invitation *invitation)
{
    br_secret_release(&invitation->decoded);
    *invitation = (struct br_invitation){.decoded = BR_BLOB_EMPTY};
}

/* ---- lists ---- */

static void add_u32(struct br_blob *out, uint32_t number)
{
    uint8_t bytes[4];
    br_store_u32(bytes, number);
    br_blob_add(out, br_bytes(bytes, sizeof bytes));
}

void br_items_add(struct br_blob *list, struct bruit_bytes item)
{
    BR_ASSERT(item.size <= UINT32_MAX);
    add_u32(list, (uint32_t)item.size);
    br_blob_add(list, item);
}

bool br_items_take(struct bruit_bytes *list, struct bruit_bytes *item)
{
    struct br_reader r;
    br_reader_init(&r, *list);
    *item = br_read_bytes(&r, br_read_u32(&r));
    if (!r.failed)
        *list = br_reader_rest(&r);
    return !r.failed;
}

size_t br_items_subtract(struct bruit_bytes list, struct bruit_bytes other, struct br_blob *out)
{
    size_t count = 0;
    for (struct bruit_bytes item; br_items_take(&list, &item);) {
        bool is_found = false;
        for (struct bruit_bytes rest = other, one; !is_found && br_items_take(&rest, &one);)
            is_found = br_bytes_equal(item, one);
        count += !is_found;
        if (!is_found && out != NULL)
            br_items_add(out, item);
    }
    return count;
}

size_t br_items_count(struct bruit_bytes list)
{
    size_t count = 0;
    for (struct bruit_bytes item; br_items_take(&list, &item);)
        count++;
    return count;
}

/* ---- the body ---- */

static bool consists_of(struct bruit_bytes text, const char *allowed)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] == 0 || strchr(allowed, text.data[i]) == NULL)
            return false;
    return text.size > 0;
}

bool br_invitation_is_seed(struct bruit_bytes seed)
{
    size_t skipped = seed.size > 6 && memcmp(seed.data, "srv://", 6) == 0 ? 6 : 0;
    return seed.size > 0 && seed.size <= UINT8_MAX &&
           consists_of(br_bytes(seed.data + skipped, seed.size - skipped), ALPHANUMERIC ".-_:[]%");
}

bool br_invitation_is_group_name(struct bruit_bytes name)
{
    return name.size <= BR_GROUP_NAME_MAX && consists_of(name, "abcdefghijklmnopqrstuvwxyz0123456789-_");
}

static bool is_der(struct bruit_bytes item)
{
    return item.size > 0;
}

static bool is_note(struct bruit_bytes item)
{
    struct br_tls_note note;
    return br_tls_note_decode(&note, item) == 0;
}

static bool is_list_of(struct bruit_bytes list, bool (*is_valid)(struct bruit_bytes item), size_t count_min)
{
    size_t count = 0;
    for (struct bruit_bytes item; br_items_take(&list, &item); count++)
        if (!is_valid(item))
            return false;
    return list.size == 0 && count >= count_min;
}

static void write_body(const struct br_invitation *invitation, struct br_blob *out)
{
    BR_ASSERT(invitation->name.size <= UINT8_MAX);
    BR_ASSERT(invitation->pattern.size <= UINT8_MAX);
    br_blob_add(out, br_bytes(&(uint8_t){(uint8_t)invitation->name.size}, 1));
    br_blob_add(out, invitation->name);
    br_blob_add(out, br_bytes(&(uint8_t){(uint8_t)invitation->pattern.size}, 1));
    br_blob_add(out, invitation->pattern);
    br_items_add(out, invitation->key);
    br_items_add(out, invitation->seeds);
    br_items_add(out, invitation->authorities);
    br_items_add(out, invitation->certificates);
    br_items_add(out, invitation->notes);
}

/* Returns whether the name is that of a group, whose hosts can put their own into the pattern. */
static bool read_group(struct br_invitation *out)
{
    if (out->name.size < 2 || memcmp(out->name.data, "*.", 2) != 0 || out->pattern.size < 7 ||
        memcmp(out->pattern.data, "{name}.", 7) != 0 ||
        !br_invitation_is_group_name(br_bytes(out->name.data + 2, out->name.size - 2)))
        return false;
    memcpy(out->group, out->name.data + 2, out->name.size - 2);
    return true;
}

static bool read_body(struct br_invitation *out, struct bruit_bytes body)
{
    struct br_reader r;
    br_reader_init(&r, body);
    out->name = br_read_bytes(&r, br_read_u8(&r));
    out->pattern = br_read_bytes(&r, br_read_u8(&r));
    out->key = br_read_bytes(&r, br_read_u32(&r));
    out->seeds = br_read_bytes(&r, br_read_u32(&r));
    out->authorities = br_read_bytes(&r, br_read_u32(&r));
    out->certificates = br_read_bytes(&r, br_read_u32(&r));
    out->notes = br_read_bytes(&r, br_read_u32(&r));
    return !r.failed && br_reader_left(&r) == 0 && (read_group(out) || consists_of(out->name, ALPHANUMERIC ".-_")) &&
           out->name.size <= BRUIT_NAME_MAX && consists_of(out->pattern, ALPHANUMERIC ".-_{}") &&
           br_tls_pattern_check(out->pattern) == NULL && is_der(out->key) &&
           is_list_of(out->seeds, br_invitation_is_seed, 1) && is_list_of(out->authorities, is_der, 1) &&
           is_list_of(out->certificates, is_der, 1) && is_list_of(out->notes, is_note, 0);
}

/* ---- the text ---- */

static size_t digits_for(size_t size)
{
    return (8 * size + 4) / 5;
}

static void encode_base32(struct bruit_bytes bytes, struct br_blob *out)
{
    uint8_t *place = br_blob_reserve(out, digits_for(bytes.size));
    for (size_t i = 0; place != NULL && i < digits_for(bytes.size); i++, out->size++) {
        size_t at = 5 * i / 8;
        unsigned pair = (unsigned)bytes.data[at] << 8 | (at + 1 < bytes.size ? bytes.data[at + 1] : 0u);
        place[i] = (uint8_t)digits[pair >> (11 - 5 * i % 8) & 31];
    }
}

/* `text` has digits_for(size) characters. `spare_bits` are those that fill the last one. */
static bool decode_base32(const uint8_t *text, uint8_t *out, size_t size, unsigned *spare_bits)
{
    unsigned bits = 0, count = 0;
    for (size_t i = 0; i < digits_for(size); i++) {
        const char *digit = memchr(digits, text[i], sizeof digits - 1);
        if (digit == NULL)
            return false;
        bits = bits << 5 | (unsigned)(digit - digits);
        count += 5;
        if (count >= 8) {
            count -= 8;
            *out++ = (uint8_t)(bits >> count);
            bits &= (1u << count) - 1;
        }
    }
    *spare_bits = bits;
    return true;
}

void br_invitation_format(const struct br_invitation *invitation, struct br_blob *out)
{
    struct br_blob body = BR_BLOB_EMPTY, framed = BR_BLOB_EMPTY;
    write_body(invitation, &body);
    br_items_add(&framed, br_blob_bytes(&body));
    add_u32(&framed, br_crc32(br_blob_bytes(&framed)));
    br_blob_text(out, invitation->group[0] != 0 ? BR_INVITATION_GROUP_START : BR_INVITATION_START);
    encode_base32(br_blob_bytes(&framed), out);
    out->failed |= body.failed || framed.failed;
    br_secret_release(&body);
    br_secret_release(&framed);
}

/* This drops line breaks, the marks of quoted mail, byte order marks, and the zeros of UTF-16 alike. */
static void keep_letters_and_digits(struct bruit_bytes text, struct br_blob *out)
{
    uint8_t *place = br_blob_reserve(out, text.size);
    for (size_t i = 0; place != NULL && i < text.size; i++) {
        uint8_t c = br_tls_fold_name_byte(text.data[i]);
        if ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'))
            place[out->size++] = c;
    }
}

/* Returns `text` from the first marker of any version on, or nothing. */
static struct bruit_bytes find_marker(struct bruit_bytes text)
{
    for (size_t at = 0; at + MARKER_SIZE <= text.size; at++) {
        const uint8_t *here = text.data + at;
        if (memcmp(here, MARKER, VERSION_AT) == 0 && here[VERSION_AT] <= '9' &&
            memcmp(here + VERSION_AT + 1, &MARKER[VERSION_AT + 1], MARKER_SIZE - VERSION_AT - 1) == 0)
            return br_bytes(here, text.size - at);
    }
    return br_bytes(NULL, 0);
}

static int refuse_as_damaged(char *why)
{
    return br_why(why, BRUIT_EFORMAT, "the invitation is damaged: " COPY_AGAIN);
}

/* `text` follows the marker. */
static int decode_frame(struct br_invitation *out, struct bruit_bytes text, char *why)
{
    uint8_t head[4];
    unsigned spare_bits;
    if (text.size < digits_for(sizeof head))
        return br_why(why, BRUIT_ENOENT, "the invitation is cut short: " COPY_AGAIN);
    if (!decode_base32(text.data, head, sizeof head, &spare_bits) || br_load_u32(head) > BODY_SIZE_MAX)
        return refuse_as_damaged(why);
    size_t size = br_load_u32(head) + (size_t)FRAME_SIZE, length = digits_for(size);
    if (text.size < length)
        return br_why(why, BRUIT_ENOENT, "the invitation is cut short, and lacks %zu of its characters: " COPY_AGAIN,
                      length - text.size);
    uint8_t *bytes = br_blob_reserve(&out->decoded, size);
    if (bytes == NULL)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    if (!decode_base32(text.data, bytes, size, &spare_bits) || spare_bits != 0 ||
        br_load_u32(bytes + size - 4) != br_crc32(br_bytes(bytes, size - 4)) ||
        !read_body(out, br_bytes(bytes + sizeof head, size - FRAME_SIZE)))
        return refuse_as_damaged(why);
    out->decoded.size = size;
    /* A reply to a mail may quote the same line again. */
    for (struct bruit_bytes rest = br_bytes(text.data + length, text.size - length);
         (rest = find_marker(rest)).size > 0;
         rest = br_bytes(rest.data + MARKER_SIZE + length, rest.size - MARKER_SIZE - length))
        if (rest.size < MARKER_SIZE + length || memcmp(rest.data + MARKER_SIZE, text.data, length) != 0)
            return br_why(why, BRUIT_EFORMAT, "there are several invitations: give each host only its own");
    return 0;
}

int br_invitation_parse(struct br_invitation *out, struct bruit_bytes text, char why[BR_WHY_MAX])
{
    struct br_blob kept = BR_BLOB_EMPTY;
    int error;
    *out = (struct br_invitation){.decoded = BR_BLOB_EMPTY};
    keep_letters_and_digits(text, &kept);
    struct bruit_bytes line = find_marker(br_blob_bytes(&kept));
    if (kept.failed)
        error = br_why(why, BRUIT_ENOMEM, "out of memory");
    else if (line.size == 0)
        error = br_why(why, BRUIT_ENOENT,
                       "this is no invitation: \"bruit invite NAME\" prints one, as " BR_INVITATION_START "...");
    else if (line.data[VERSION_AT] != '1' && line.data[VERSION_AT] != '2')
        error = br_why(why, BRUIT_EFORMAT, "the invitation is from a later release: upgrade bruit on this host");
    else
        error = decode_frame(out, br_bytes(line.data + MARKER_SIZE, line.size - MARKER_SIZE), why);
    br_secret_release(&kept);
    return error;
}

int br_invitation_read(struct br_invitation *out, int fd, char why[BR_WHY_MAX])
{
    struct br_blob text = BR_BLOB_EMPTY;
    *out = (struct br_invitation){.decoded = BR_BLOB_EMPTY};
    int error = br_read_descriptor(&text, fd, BR_INVITATION_TEXT_MAX, "the invitation", why);
    if (error == BRUIT_ETOOBIG)
        error = br_why(why, BRUIT_EFORMAT, "this is no invitation: it has more than 16 MiB");
    if (error == 0)
        error = br_invitation_parse(out, br_blob_bytes(&text), why);
    br_secret_release(&text);
    return error;
}

int br_invitation_read_file(struct br_invitation *out, const char *path, char why[BR_WHY_MAX])
{
    *out = (struct br_invitation){.decoded = BR_BLOB_EMPTY};
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    /* A path is rarely so long, and a part of an invitation that has its key is longer. */
    if (fd < 0 && (strstr(path, BR_INVITATION_START) != NULL || strlen(path) > 200))
        return br_why(why, BRUIT_EINVAL,
                      "give the path of a file, and not the invitation: every local user can read a command line. "
                      "This one is exposed, also in sudo's log: revoke its certificate or group, and invite again");
    if (fd < 0)
        return br_why_errno(why, "open", path);
    int error = br_invitation_read(out, fd, why);
    (void)close(fd); /* only read */
    return error;
}
