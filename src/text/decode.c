/* Text as people save it; see decode.h. */
#include "text/decode.h"

#include "text/libc.h"

#define LIBICONV_PLUG /* the C library's iconv, also where the header of GNU's comes first, as on FreeBSD */
#include <errno.h>
#include <iconv.h>

#define UTF8_MARK "\xef\xbb\xbf"
#define DAMAGED_UTF16 "it is damaged UTF-16: save it as UTF-8"
#define STREAM_PIECE_SIZE 65536 /* nothing special about it */

static bool has_mark_at(const struct br_blob *text, size_t at, const char *mark)
{
    return text->size - at >= strlen(mark) && memcmp(text->data + at, mark, strlen(mark)) == 0;
}

/* Returns iconv's name, or "" for UTF-8. */
static const char *encoding_of(const struct br_blob *raw)
{
    return has_mark_at(raw, 0, "\xff\xfe") ? "UTF-16LE" : has_mark_at(raw, 0, "\xfe\xff") ? "UTF-16BE" : "";
}

/* Moves all whole characters from `raw` to `out`. Returns NULL, or what is wrong. */
static const char *convert_utf16(const char *encoding, struct br_blob *raw, struct br_blob *out)
{
    size_t left = raw->size, room = raw->size / 2 * 3;
    char *source = (char *)raw->data, *target = (char *)br_blob_reserve(out, room + 1);
    if (target == NULL)
        return "out of memory";
    iconv_t converter = iconv_open("UTF-8", encoding);
    if ((intptr_t)converter == -1)
        return "it is UTF-16, and this system lacks glibc's module gconv/UTF-16.so: save it as UTF-8";
    bool is_damaged = iconv(converter, &source, &left, &target, &room) == (size_t)-1 && errno != EINVAL;
    (void)iconv_close(converter);
    out->size = (size_t)(target - (char *)out->data);
    br_blob_consume(raw, raw->size - left);
    return is_damaged ? DAMAGED_UTF16 : NULL;
}

void br_text_unify_lines(struct br_blob *text)
{
    size_t size = 0;
    for (size_t at = 0; at < text->size;) {
        if ((size == 0 || text->data[size - 1] == '\n') && has_mark_at(text, at, UTF8_MARK)) {
            at += strlen(UTF8_MARK);
            continue;
        }
        uint8_t byte = text->data[at++];
        at += byte == '\r' && has_mark_at(text, at, "\r\n"); /* CR LF that was converted once more */
        at += byte == '\r' && has_mark_at(text, at, "\n");
        text->data[size++] = byte == '\r' ? '\n' : byte;
    }
    text->size = size;
}

const char *br_text_decode(struct br_blob *text)
{
    const char *encoding = encoding_of(text), *problem = NULL;
    if (encoding[0] != 0) {
        struct br_blob raw = *text;
        *text = (struct br_blob){.failed = raw.failed};
        problem = convert_utf16(encoding, &raw, text);
        if (problem == NULL && raw.size > 0)
            problem = DAMAGED_UTF16;
        explicit_bzero(raw.data, raw.capacity); /* it may have a key */
        br_blob_release(&raw);
    }
    if (text->size > 0 && memchr(text->data, 0, text->size) == NULL)
        br_text_unify_lines(text);
    (void)br_blob_string(text); /* its final zero may need memory too */
    return text->failed ? "out of memory" : problem;
}

/* Replaces the stream's text with the next piece. Returns false at the end of the file. */
static bool read_piece(struct br_text_stream *stream)
{
    struct br_blob *raw = &stream->raw, *text = &stream->text;
    uint8_t *place = br_blob_reserve(raw, STREAM_PIECE_SIZE);
    size_t size = place == NULL ? 0 : fread(place, 1, STREAM_PIECE_SIZE, stream->file);
    bool is_first = stream->encoding == NULL;
    raw->size += size;
    text->size = 0;
    if (is_first)
        stream->encoding = encoding_of(raw);
    if (stream->encoding[0] == 0) {
        br_blob_add(text, br_blob_bytes(raw));
        raw->size = 0;
    } else {
        stream->problem = size == 0 && raw->size > 0 ? DAMAGED_UTF16 : convert_utf16(stream->encoding, raw, text);
    }
    if (raw->failed || text->failed)
        stream->problem = "out of memory";
    stream->at = is_first && has_mark_at(text, 0, UTF8_MARK) ? strlen(UTF8_MARK) : 0;
    return size > 0;
}

int br_text_stream_next(struct br_text_stream *stream)
{
    while (stream->at == stream->text.size)
        if (stream->problem != NULL || !read_piece(stream))
            return EOF;
    return stream->text.data[stream->at++];
}
