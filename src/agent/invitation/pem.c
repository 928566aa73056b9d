/* Blocks of PEM; see pem.h. */
#include "agent/invitation/pem.h"

#include "agent/syntax/json.h"
#include "codec/tls/note.h"

#define BYTES_PER_LINE 48

void br_pem_write(struct br_blob *out, const char *label, struct bruit_bytes content)
{
    char line[BYTES_PER_LINE / 3 * 4 + 1];
    br_blob_printf(out, "-----BEGIN %s-----\n", label);
    for (size_t at = 0; at < content.size; at += BYTES_PER_LINE) {
        size_t left = content.size - at;
        br_base64_encode(br_bytes(content.data + at, left < BYTES_PER_LINE ? left : BYTES_PER_LINE), line);
        br_blob_printf(out, "%s\n", line);
    }
    br_blob_printf(out, "-----END %s-----\n", label);
}

void br_pem_write_list(struct br_blob *out, const char *label, struct bruit_bytes list)
{
    for (struct bruit_bytes item; br_items_take(&list, &item);)
        br_pem_write(out, label, item);
}

/* Returns false unless `text` has this boundary. Otherwise moves `text` behind it, and sets what stood before. */
static bool pass_boundary(struct bruit_bytes *text, const char *word, const char *label, struct bruit_bytes *before)
{
    char boundary[64];
    size_t size = (size_t)snprintf(boundary, sizeof boundary, "-----%s %s-----", word, label);
    for (size_t at = 0; at + size <= text->size; at++)
        if (memcmp(text->data + at, boundary, size) == 0) {
            *before = br_bytes(text->data, at);
            *text = br_bytes(text->data + at + size, text->size - at - size);
            return true;
        }
    return false;
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static int decode_block(struct bruit_bytes block, struct br_blob *content)
{
    char why[BR_WHY_MAX];
    struct br_blob digits = BR_BLOB_EMPTY;
    for (size_t i = 0; i < block.size; i++)
        if (!is_blank(block.data[i]))
            br_blob_add(&digits, br_bytes(block.data + i, 1));
    const char *text = br_blob_string(&digits);
    size_t size = digits.size;
    uint8_t *place = br_blob_reserve(content, size + 1);
    int error = place == NULL || digits.failed                                                  ? BRUIT_ENOMEM
                : strlen(text) != digits.size || br_base64_decode(text, place, &size, why) != 0 ? BRUIT_EFORMAT
                                                                                                : 0;
    content->size += error == 0 ? size : 0;
    br_secret_release(&digits);
    return error;
}

int br_pem_take(struct bruit_bytes *text, const char *label, struct br_blob *content)
{
    struct bruit_bytes before, block;
    if (!pass_boundary(text, "BEGIN", label, &before))
        return BRUIT_ENOENT;
    return pass_boundary(text, "END", label, &block) ? decode_block(block, content) : BRUIT_EFORMAT;
}

int br_pem_read_list(struct bruit_bytes text, const char *label, struct br_blob *list)
{
    struct br_blob content = BR_BLOB_EMPTY;
    int error;
    for (; (error = br_pem_take(&text, label, &content)) == 0; content.size = 0)
        br_items_add(list, br_blob_bytes(&content));
    br_blob_release(&content);
    return list->failed ? BRUIT_ENOMEM : error == BRUIT_ENOENT ? 0 : error;
}

void br_pem_read_certificates(const char *path, struct br_blob *list)
{
    struct br_json_file file;
    if (br_json_file_read(&file, path, (char[BR_WHY_MAX]){0}) == 0)
        (void)br_pem_read_list(br_blob_bytes(&file.text), BR_PEM_CERTIFICATE, list);
    br_json_file_release(&file);
}

/* Blanks, and lines that begin with #. */
static bool has_only_comments(struct bruit_bytes text)
{
    bool is_comment = false;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        is_comment = c == '#' || (is_comment && c != '\n' && c != '\r');
        if (!is_comment && !is_blank(c))
            return false;
    }
    return true;
}

static int take_note(struct bruit_bytes *text, struct br_blob *content)
{
    struct bruit_bytes before = *text, rest = *text;
    struct br_tls_note note;
    (void)pass_boundary(&rest, "BEGIN", BR_PEM_NOTE, &before); /* without one, all the text stands before */
    int error = has_only_comments(before) ? br_pem_take(text, BR_PEM_NOTE, content) : BRUIT_EFORMAT;
    return error != 0 ? error : br_tls_note_decode(&note, br_blob_bytes(content));
}

int br_pem_read_notes(struct bruit_bytes text, const char *path, struct br_blob *list, char why[BR_WHY_MAX])
{
    struct br_blob content = BR_BLOB_EMPTY;
    struct br_tls_note note;
    size_t count = 0;
    int error = BRUIT_ENOENT;
    if (br_tls_note_decode(&note, text) == 0)
        br_items_add(list, text);
    else
        for (; (error = take_note(&text, &content)) == 0; content.size = 0, count++)
            br_items_add(list, br_blob_bytes(&content));
    br_blob_release(&content);
    if (list->failed || error == BRUIT_ENOMEM)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    if (error == BRUIT_ENOENT)
        return 0;
    return br_why(why, BRUIT_EFORMAT,
                  "%.300s is damaged at its revocation no. %zu, or is not a file that \"bruit revoke\" has written",
                  path, count + 1);
}
