/* The public part of URLs; see public_url.h. */
#include "agent/common/public_url.h"

#include "base/check.h"

#include <stdio.h>

/* What follows "scheme://", or the whole text if it has no scheme. */
static const char *skip_scheme(const char *url)
{
    const char *colon = url + strcspn(url, ":/?#@");
    return strncmp(colon, "://", 3) == 0 ? colon + 1 + strspn(colon + 1, "/") : url;
}

/*
 * Whether the query may be the rest of a password with a '?' or '#', as in "me:12?34@host". Behind a valid port and a
 * '=', as in "host:80?mail=me@example.com", the '@' belongs to a parameter.
 */
static bool may_end_password(const char *port, const char *path, const char *query)
{
    BR_ASSERT(port <= path);
    return strchr(query, '@') != NULL &&
           (port + strspn(port, "0123456789") < path || query[strcspn(query, "=@")] == '@');
}

void br_url_write_public(struct br_blob *out, const char *url)
{
    const char *authority = skip_scheme(url), *path = authority + strcspn(authority, "/?#");
    const char *query = path + strcspn(path, "?#"), *start = query, *port = path;
    while (start > authority && start[-1] != '@')
        start--;
    while (port > authority && port[-1] != ':' && port[-1] != ']')
        port--;
    bool has_colon = port > authority && port[-1] == ':';
    br_blob_add(out, br_bytes(url, (size_t)(authority - url)));
    if (has_colon && may_end_password(port, path, query)) {
        br_blob_text(out, "...");
        return;
    }
    if (start > path && has_colon) { /* in "me:12/34@host", the password reads as a port and a path */
        br_blob_text(out, "...@");
    } else {
        for (start = path; start > authority && start[-1] != '@';)
            start--;
    }
    br_blob_add(out, br_bytes(start, (size_t)(query - start)));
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
