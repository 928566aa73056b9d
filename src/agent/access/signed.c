/* Signed tokens beside those of the file; see rights.h. */
#include "agent/access/rights.h"

#include "text/why.h"

#include <stdlib.h>
#include <time.h>

/* Writes the lines that a token file would have, and returns how many words should be scopes. */
static size_t write_lines(struct br_blob *out, const uint8_t *hash, struct bruit_bytes name, struct bruit_bytes rights)
{
    size_t scope_count = 0;
    for (size_t at = 0, end = 0; at < rights.size; at = ++end) {
        while (end < rights.size && rights.data[end] != ' ')
            end++;
        struct bruit_bytes word = br_bytes(rights.data + at, end - at);
        bool is_scope = !br_bytes_equal(word, br_bytes_text("read")) && !br_bytes_equal(word, br_bytes_text("write"));
        br_blob_text(out, at == 0 ? "" : is_scope ? " " : "\n");
        br_blob_add(out, word);
        scope_count += is_scope;
        if (!is_scope)
            br_blob_printf(out, "-hash %s name=%.*s", BR_SHA256_TEXT(hash), BR_PRINT_BYTES(name));
    }
    return scope_count;
}

int br_tokens_parse_signed(struct br_tokens *one, const uint8_t *hash, struct bruit_bytes name,
                           struct bruit_bytes rights, char why[BR_WHY_MAX])
{
    struct br_blob lines = BR_BLOB_EMPTY;
    size_t scope_count = write_lines(&lines, hash, name, rights), found = 0;
    int error = lines.failed ? br_why(why, BRUIT_ENOMEM, "out of memory")
                             : br_tokens_parse(one, br_blob_bytes(&lines), true, why);
    br_blob_release(&lines);
    if (error != 0)
        return error;
    /* A file takes some words for blanks or comments. A token that lost its only scope so could do everything. */
    bool is_exact = one->count == 1 && memcmp(&one->items->hash, hash, sizeof one->items->hash) == 0;
    for (size_t i = 0; i < one->items->grant_count; i++) {
        found += one->items->grants[i].kind != BR_SCOPE_NONE;
        is_exact &= br_bytes_equal(one->items->grants[i].name, name);
    }
    if (is_exact && found == scope_count && !(one->items->reads_all && found > 0))
        return 0;
    br_tokens_release(one);
    return br_why(why, BRUIT_EINVAL,
                  "the name and each scope must be one word, and each \"read\" or \"write\" needs its own scopes. "
                  "\"write\" includes reading");
}

static int compare_with_signed(const void *hash, const void *one)
{
    return memcmp(hash, &((const struct br_tokens *)one)->items->hash, sizeof(struct br_sha256));
}

struct br_token *br_access_find(const struct br_access *access, const struct br_sha256 *hash)
{
    const struct br_token *own = br_tokens_find_hash(&access->tokens, hash);
    if (own != NULL)
        return &access->tokens.items[own - access->tokens.items];
    const struct br_tokens *one = access->signed_tokens.size == 0 ? NULL
                                                                  : bsearch(hash, access->signed_tokens.data,
                                                                            access->signed_tokens.size / sizeof *one,
                                                                            sizeof *one, compare_with_signed);
    return one != NULL ? one->items : NULL;
}

bool br_access_is_removed(const struct br_access *access, const struct br_sha256 *hash)
{
    size_t count = access->removed.size / sizeof *hash;
    return access->removed.failed ||
           (count > 0 && bsearch(hash, access->removed.data, count, sizeof *hash, br_sha256_compare) != NULL);
}

bool br_access_may_learn(const struct br_access *access, const struct br_sha256 *hash)
{
    return access->awaits_signed && br_access_find(access, hash) == NULL && !br_access_is_removed(access, hash);
}

const struct br_token *br_access_use(struct br_access *access, const struct br_sha256 *hash)
{
    struct br_token *token = br_access_find(access, hash);
    if (token == NULL || br_access_is_removed(access, hash))
        return NULL;
    token->used_at = (uint64_t)time(NULL);
    return token;
}

static int compare_id_with_signed(const void *key, const void *one)
{
    const struct bruit_bytes *id = key;
    return memcmp(id->data, &((const struct br_tokens *)one)->items->hash, id->size);
}

uint64_t br_access_last_use(const struct br_access *access, struct bruit_bytes id)
{
    for (size_t i = 0; i < access->tokens.count; i++)
        if (memcmp(id.data, &access->tokens.items[i].hash, id.size) == 0)
            return access->tokens.items[i].used_at;
    size_t count = access->signed_tokens.size / sizeof(struct br_tokens);
    const struct br_tokens *one =
        count == 0 ? NULL : bsearch(&id, access->signed_tokens.data, count, sizeof *one, compare_id_with_signed);
    return one != NULL ? one->items->used_at : 0;
}

void br_access_inherit_uses(const struct br_access *access, struct br_tokens *fresh)
{
    for (size_t i = 0; i < fresh->count; i++) {
        const struct br_token *old = br_access_find(access, &fresh->items[i].hash);
        fresh->items[i].used_at = old != NULL ? old->used_at : 0;
    }
}
