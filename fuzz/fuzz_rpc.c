/*
 * The decoder of RPC requests, and the patterns that filter members.
 *
 * The first byte says into pieces of how many bytes the rest is cut, as a connection would deliver it. What one split
 * yields, every other split must yield too: the requests are summed up and compared with those of the whole.
 */
#include "fuzz.h"

#include "base/pattern.h"
#include "agent/features/list.h"
#include "agent/rpc/client.h"

#include <stdlib.h>

struct result {
    int step;     /* how it ended */
    uint64_t sum; /* over all requests */
    size_t count;
};

static void add(struct result *result, struct bruit_bytes bytes)
{
    for (size_t i = 0; i < bytes.size; i++)
        result->sum = (result->sum ^ bytes.data[i]) * UINT64_C(1099511628211);
    result->sum = (result->sum ^ bytes.size) * UINT64_C(1099511628211);
}

static void try_pattern(struct bruit_bytes text)
{
    struct br_pattern *pattern;
    struct br_alloc alloc;
    br_alloc_init(&alloc, NULL, 0);
    if (br_pattern_new(&pattern, &alloc, text) != 0)
        return;
    (void)br_pattern_matches(pattern, br_bytes_text("alive"));
    (void)br_pattern_matches(pattern, br_bytes_text("n\xc3\xa9\xff 1,2"));
    (void)br_pattern_matches(pattern, text);
    br_pattern_free(pattern);
}

/* Adds a request to the sum, by encoding its fields again. Walks its lists, and tries its texts as patterns. */
static void look_at(struct br_request *request, struct result *result, bool is_first)
{
    uint8_t encoded[8192];
    struct br_writer w;
    result->count++;
    result->sum += request->seq + (uintptr_t)request->command;
    if (request->command == NULL || request->command->fields == NULL)
        return;
    br_writer_init(&w, encoded, sizeof encoded);
    br_mp_write_struct(&w, request->command->fields, request->command->field_count, request->args);
    add(result, br_writer_bytes(&w));
    for (size_t i = 0; i < request->command->field_count && is_first; i++) {
        const struct br_mp_field *field = &request->command->fields[i];
        void *place = (char *)request->args + field->offset;
        struct bruit_bytes key, value;
        if (field->kind == BR_MP_TEXT)
            try_pattern(*(struct bruit_bytes *)place);
        while (field->kind == BR_MP_LIST && br_rpc_next_text(place, &key))
            continue;
        while (field->kind == BR_MP_PAIRS && br_rpc_next_pair(place, &key, &value))
            try_pattern(value);
    }
}

/* As agent/rpc/client.c does it: what came is kept until it was consumed, `piece` bytes more come each time. */
static struct result decode(const uint8_t *data, size_t size, size_t piece, bool is_first)
{
    struct br_rpc_decoder decoder;
    struct result result = {.step = BR_MP_MORE};
    size_t start = 0, end = 0;
    struct br_rpc_table table = {.groups[0].commands = br_rpc_session_commands, .count = 1};
    for (const struct br_feature *const *each = br_features; *each != NULL; each++)
        if ((*each)->commands != NULL)
            table.groups[table.count++].commands = (*each)->commands;
    br_rpc_decoder_init(&decoder, &table);
    decoder.has_handshake = true;
    while (end < size && result.step >= 0) {
        end = size - end < piece ? size : end + piece;
        do {
            struct br_request request;
            size_t consumed = 0, unread = end - start;
            /* A copy of its own, so that a sanitizer sees a read beyond what has come. */
            uint8_t *copy = malloc(unread + (unread == 0));
            for (size_t i = 0; i < unread; i++)
                copy[i] = data[start + i];
            result.step = br_rpc_decode(&decoder, br_bytes(copy, unread), &consumed, &request);
            if (consumed > unread)
                abort();
            if (result.step == 0)
                look_at(&request, &result, is_first);
            br_blob_release(&request.converted);
            start += consumed;
            free(copy);
        } while (result.step == 0);
    }
    return result;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2 || size > 4096)
        return 0;
    struct result whole = decode(data + 1, size - 1, size, true);
    struct result pieces = decode(data + 1, size - 1, 1 + data[0] % 16, false);
    if (whole.count != pieces.count || whole.sum != pieces.sum || whole.step != pieces.step)
        abort();
    return 0;
}
