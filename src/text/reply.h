/*
 * Reads the values in an agent's reply, which is one MessagePack object.
 *
 * Each function reads the field `key` of a map, or with NULL the value itself. A missing field is zero or empty, as in
 * Go. A value of the wrong type reads as zero too and marks the decoder invalid: read everything, then check once.
 */
#ifndef BR_TEXT_REPLY_H
#define BR_TEXT_REPLY_H

#include "codec/msgpack.h"

/* Shared by all values of a reply. */
struct br_decoder {
    bool is_invalid;
    struct br_decoded_list *lists; /* owned */
};

/* One value, borrowed from the reply. */
struct br_reply {
    struct br_decoder *decoder;
    struct bruit_bytes encoded;
    struct bruit_bytes key;        /* the key of a pair, or the first sort key */
    struct bruit_bytes second_key; /* the second sort key */
};

/* Valid until br_decoder_release(). */
struct br_replies {
    struct br_reply *items;
    size_t count;
};

/* Frees the lists of the last reply. `is_invalid` remains. */
void br_decoder_release(struct br_decoder *decoder);

/* A nested value, such as a map in a map. */
struct br_reply br_reply_field(struct br_reply reply, const char *key);

/* BR_MP_INVALID for a missing field. */
enum br_mp_type br_reply_type(struct br_reply reply, const char *key);

struct bruit_bytes br_reply_text(struct br_reply reply, const char *key);
uint64_t br_reply_uint(struct br_reply reply, const char *key);
int64_t br_reply_int(struct br_reply reply, const char *key);
double br_reply_double(struct br_reply reply, const char *key);
bool br_reply_bool(struct br_reply reply, const char *key);

/* Whether the field is a text that equals `text`. */
bool br_reply_is(struct br_reply reply, const char *key, const char *text);

/* The items of an array. Here a missing field is invalid. */
struct br_replies br_reply_list(struct br_reply reply, const char *key);
/* The same for a field that a reply may lack, such as one from Serf's agent. */
struct br_replies br_reply_optional_list(struct br_reply reply, const char *key);

/* The values of a map, each with its `key`. */
struct br_replies br_reply_pairs(struct br_reply reply, const char *key);

/* Sorts a list of maps by one or two of their text fields, or with two NULLs pairs by their keys. Returns `list`. */
struct br_replies br_replies_sort(struct br_replies list, const char *key, const char *second_key);

#endif
