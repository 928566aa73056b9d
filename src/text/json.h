/*
 * Writes JSON in the form of Go's libraries: with <, > and & escaped, and an empty map as {}. The output must equal
 * Serf's byte for byte, so no library is used.
 *
 * Each function writes one value: a member of an object if it gets a `key`, and an item of an array if `key` is NULL.
 */
#ifndef BR_TEXT_JSON_H
#define BR_TEXT_JSON_H

#include "base/encoding/utf8.h"
#include "text/blob.h"

#define BR_JSON_DEPTH_MAX 8

enum br_json_layout {
    BR_JSON_INDENTED, /* one value a line, two blanks a level */
    BR_JSON_COMPACT,  /* no white space */
    BR_JSON_SPACED,   /* a blank after ',' and ':', and line breaks where `next_break` asks for them */
};

struct br_json {
    struct br_blob out;
    enum br_json_layout layout;
    const char *next_break; /* if set, this white space comes before the next value */
    enum { BR_JSON_AT_START, BR_JSON_AFTER_KEY, BR_JSON_AFTER_VALUE } position;
    unsigned depth;
    char closers[BR_JSON_DEPTH_MAX]; /* '}' or ']' for each open level */
};

/* Open an object or array, and close the innermost one or all. */
void br_json_object(struct br_json *json, const char *key);
void br_json_array(struct br_json *json, const char *key);
void br_json_close(struct br_json *json);
void br_json_close_all(struct br_json *json);

/* Writes a key that is no C string. Its value follows with a `key` of NULL. */
void br_json_key(struct br_json *json, struct bruit_bytes key);

/* Bytes that are not UTF-8 become U+FFFD. */
void br_json_text(struct br_json *json, const char *key, struct bruit_bytes text);
void br_json_string(struct br_json *json, const char *key, const char *text);

/* Loses nothing: if the bytes are not UTF-8, it writes them in base64, and appends "_base64" to the key. */
void br_json_bytes(struct br_json *json, const char *key, struct bruit_bytes bytes);

void br_json_base64(struct br_json *json, const char *key, struct bruit_bytes bytes);
void br_json_uint(struct br_json *json, const char *key, uint64_t number);
void br_json_int(struct br_json *json, const char *key, int64_t number);
void br_json_bool(struct br_json *json, const char *key, bool value);

/* Writes a number with as many digits as a reader needs to get the same double. */
void br_json_double(struct br_json *json, const char *key, double number);

/* Writes a value without escaping it, such as "null" or "%.3f". */
void br_json_printf(struct br_json *json, const char *key, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
