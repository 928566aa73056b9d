/* Text in quotes; see quote.h. */
#include "text/quote.h"

#include "text/json.h"

static void write_ascii(struct br_blob *out, uint8_t c)
{
    static const char names[] = "\a\b\t\n\v\f\r"; /* 7 to 13 */
    static const char letters[] = "abtnvfr";
    const char *name = c == 0 ? NULL : strchr(names, c);
    if (name != NULL)
        br_blob_printf(out, "\\%c", letters[name - names]);
    else if (c == '"' || c == '\\')
        br_blob_printf(out, "\\%c", c);
    else if (c < 0x20 || c == 0x7f)
        br_blob_printf(out, "\\x%02x", c);
    else
        br_blob_add(out, br_bytes(&c, 1));
}

/* A carriage return alone would let the rest of the text overwrite its line. */
static bool begins_with_layout(struct bruit_bytes text)
{
    uint8_t c = text.data[0];
    return c == '\t' || c == '\n' || c == '"' || c == '\\' || (c == '\r' && text.size > 1 && text.data[1] == '\n');
}

static void write_escaped(struct br_blob *out, struct bruit_bytes text, bool keeps_layout)
{
    while (text.size > 0) {
        size_t size = br_rune_size(text);
        if (keeps_layout && begins_with_layout(text))
            br_blob_add(out, br_bytes(text.data, 1));
        else if (keeps_layout && text.data[0] == 0x7f) /* JSON allows this character, and has no \x7f */
            br_blob_text(out, "\\u007f");
        else if (size == 1)
            write_ascii(out, text.data[0]);
        else if (size == 0)
            br_blob_printf(out, "\\x%02x", text.data[0]);
        else if (size == 2 && text.data[0] == 0xc2 && text.data[1] < 0xa0)
            br_blob_printf(out, "\\u00%02x", text.data[1]);
        else
            br_blob_add(out, br_bytes(text.data, size));
        size += size == 0;
        text = br_bytes(text.data + size, text.size - size);
    }
}

void br_quote(struct br_blob *out, struct bruit_bytes text)
{
    br_blob_text(out, "\"");
    write_escaped(out, text, false);
    br_blob_text(out, "\"");
}

void br_quote_lines(struct br_blob *out, struct bruit_bytes text)
{
    write_escaped(out, text, true);
}

void br_quote_plain(struct br_blob *out, struct bruit_bytes text)
{
    size_t start = out->size;
    br_blob_add(out, text);
    for (size_t i = start; i < out->size; i++) {
        uint8_t *at = out->data + i;
        bool is_pair = at[0] == 0xc2 && i + 1 < out->size && (at[1] & 0xe0) == 0x80; /* U+0080 to U+009F */
        if (is_pair)
            at[1] = ' ';
        if (is_pair || at[0] == 0x7f || (at[0] < 0x20 && at[0] != '\t'))
            at[0] = ' ';
    }
}
