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

/* The size of the query that `text` begins with, with its '?'; or 0. One without a '=' must begin like our own. */
static size_t quoted_query_size(struct bruit_bytes text, struct bruit_bytes own_start)
{
    size_t size = 1;
    if (text.data[0] != '?')
        return 0;
    while (size < text.size && text.data[size] > ' ' && strchr("\"<>", text.data[size]) == NULL)
        size++;
    return memchr(text.data, '=', size) != NULL || br_bytes_has_prefix(text, own_start) ? size : 0;
}

void br_url_drop_quoted_queries(struct br_blob *text, const char *url)
{
    const char *query = strchr(url, '?');
    if (query == NULL || query[1] == 0)
        return;
    size_t kept = 0;
    for (size_t at = 0; at < text->size;) {
        size_t size = quoted_query_size(br_bytes(text->data + at, text->size - at), br_bytes(query, 2));
        if (size == 0)
            text->data[kept++] = text->data[at++];
        at += size;
    }
    text->size = kept;
}
