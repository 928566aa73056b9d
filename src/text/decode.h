/*
 * Turns text as people save it into UTF-8. Notepad puts a byte order mark before it, PowerShell's `>` writes UTF-16
 * with such a mark, and lines may end with CR LF or CR. Nothing is guessed: text without a mark is taken for UTF-8.
 */
#ifndef BR_TEXT_DECODE_H
#define BR_TEXT_DECODE_H

#include "text/blob.h"

/*
 * Makes `text` UTF-8 with LF. Byte order marks go from the start of each line, where joined files have them.
 * What has a zero byte is no text, but DER for example, and keeps its line ends and marks.
 * Returns NULL, or what is wrong and what to do, such as "it is damaged UTF-16: save it as UTF-8".
 */
const char *br_text_decode(struct br_blob *text);

/* Only its step for line ends and marks. */
void br_text_unify_lines(struct br_blob *text);

/* For a text that may be larger than the memory. Its line ends stay. Set only `file`, and release the two blobs. */
struct br_text_stream {
    FILE *file;
    const char *problem; /* as from br_text_decode() */

    const char *encoding; /* NULL before the first byte */
    struct br_blob raw, text;
    size_t at;
};

/* Returns the next byte in UTF-8; or EOF at the end, with a `problem`, or with ferror(). */
int br_text_stream_next(struct br_text_stream *stream);

#endif
