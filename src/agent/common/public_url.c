/* The public part of URLs; see public_url.h. */
#include "agent/common/public_url.h"

#include "codec/catalog/public_url.h"

#include <stdio.h>

void br_url_write_public(struct br_blob *out, const char *url)
{
    struct br_public_url parts = br_url_find_public(br_bytes_string(url));
    br_blob_add(out, parts.scheme);
    br_blob_add(out, parts.mark);
    br_blob_add(out, parts.rest);
}

const char *br_url_public(const char *url, char out[BR_PUBLIC_URL_MAX])
{
    struct br_blob text = BR_BLOB_EMPTY;
    br_url_write_public(&text, url);
    (void)snprintf(out, BR_PUBLIC_URL_MAX, "%s", br_blob_string(&text));
    br_blob_release(&text);
    return out;
}

/* A shorter value of a parameter is hardly a secret, and may well be an ordinary word of the answer. */
#define QUOTED_VALUE_MIN 8

/* Removes each word from its '?' on, if that has a '=' or begins like our own query. */
static void drop_queries(struct br_blob *text, const char *own_query)
{
    size_t kept = 0;
    for (size_t at = 0, size; at < text->size; at += size) {
        const uint8_t *word = text->data + at;
        size = 1;
        while (word[0] == '?' && at + size < text->size && word[size] > ' ' && strchr("\"<>", word[size]) == NULL)
            size++;
        if (word[0] == '?' && (memchr(word, '=', size) != NULL || memmem(word, size, own_query, 2) != NULL))
            continue;
        memmove(text->data + kept, word, size);
        kept += size;
    }
    text->size = kept;
}

static void mask_value(struct br_blob *text, size_t from, struct bruit_bytes value)
{
    uint8_t *end = text->data + text->size;
    for (uint8_t *at = text->data + from; (at = memmem(at, (size_t)(end - at), value.data, value.size)) != NULL;
         at += value.size)
        memset(at, '*', value.size);
}

void br_url_drop_quoted_queries(struct br_blob *text, size_t from, const char *url)
{
    const char *query = strchr(url, '?');
    if (query == NULL || query[1] == 0 || from >= text->size)
        return;
    for (const char *at = query; *at == '?' || *at == '&'; at += 1 + strcspn(at + 1, "&#")) {
        const char *value = at + 1 + strcspn(at + 1, "=&#");
        value = *value == '=' ? value + 1 : at + 1;
        if (strcspn(value, "&#") >= QUOTED_VALUE_MIN)
            mask_value(text, from, br_bytes(value, strcspn(value, "&#")));
    }
    drop_queries(text, query);
}
