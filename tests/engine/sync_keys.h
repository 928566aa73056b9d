/* A peer's side of the keys that bruit adds to Serf's push/pull document (docs/spec/wire/watch.md). */
#ifndef BR_TEST_ENGINE_SYNC_KEYS_H
#define BR_TEST_ENGINE_SYNC_KEYS_H

#include "codec/serf.h"
#include "module/partition/remembered.h"
#include "support/peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

/* The value of such a key: an array of strings. */
struct strings {
    uint8_t bytes[16][64];
    size_t sizes[16];
    uint32_t count;
};

static inline struct bruit_bytes string_at(const struct strings *list, uint32_t index)
{
    assert_true(index < list->count);
    return br_bytes(list->bytes[index], list->sizes[index]);
}

static inline void add_string(struct strings *list, struct bruit_bytes string)
{
    assert_true(list->count < 16 && string.size <= sizeof list->bytes[0]);
    memcpy(list->bytes[list->count], string.data, string.size);
    list->sizes[list->count++] = string.size;
}

static inline void add_record(struct strings *list, const char *name, struct br_remembered member)
{
    uint8_t bytes[64];
    struct br_writer out;
    member.addr = world_addr(7, (uint8_t)name[0], 7946);
    br_writer_init(&out, bytes, sizeof bytes);
    br_remembered_write_key(&out, bruit_text(name));
    add_string(list, br_writer_bytes(&out));
    br_writer_init(&out, bytes, sizeof bytes);
    br_remembered_write_value(&out, &member, BR_REMEMBERED_NO_WALL);
    add_string(list, br_writer_bytes(&out));
}

/* The record that begins at `index`, which must be about `name`. */
static inline struct br_remembered record_at(const struct strings *list, uint32_t index, const char *name)
{
    struct br_remembered member;
    assert_true(br_remembered_read(&member, string_at(list, index), string_at(list, index + 1), BR_REMEMBERED_NO_WALL));
    assert_true(br_bytes_equal(member.name, bruit_text(name)));
    return member;
}

static inline void write_document(struct br_writer *out, const char *key, const struct strings *list)
{
    br_write_u8(out, BR_SERF_PUSHPULL);
    br_mp_write_map(out, list != NULL);
    if (list != NULL) {
        br_mp_write_str(out, bruit_text(key));
        br_mp_write_array(out, list->count);
        for (uint32_t i = 0; i < list->count; i++)
            br_mp_write_str(out, string_at(list, i));
    }
    assert_false(out->failed);
}

/* Syncs with a document that has only `key`. Returns that key of the answer, which is empty if it is missing. */
static inline struct strings sync_key(struct peer *peer, const char *key, const struct strings *list)
{
    static struct peer_answer answer;
    uint8_t document[1200], message[2048];
    struct br_writer out;
    br_writer_init(&out, document, sizeof document);
    write_document(&out, key, list);
    size_t size = peer_write_state(message, sizeof message, false, NULL, 0, br_writer_bytes(&out));
    answer = (struct peer_answer){0};
    peer_ask(peer, br_bytes(message, size), &answer, NULL);
    assert_true(answer.state.size > 0);

    struct strings theirs = {0};
    const uint8_t *at = memmem(answer.state.data, answer.state.size, key, strlen(key));
    if (at == NULL)
        return theirs;
    struct br_reader in;
    at += strlen(key);
    br_reader_init(&in, br_bytes(at, answer.state.size - (size_t)(at - answer.state.data)));
    struct br_mp_list items = br_mp_read_list(&in);
    for (struct bruit_bytes string; br_serf_next_name(&items, &string);)
        add_string(&theirs, string);
    return theirs;
}

#endif
