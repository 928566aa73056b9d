/* The public part of URLs; see public_url.h. */
#include "codec/catalog/public_url.h"

/* The index of the first of `marks` from `at` on, or the size of the URL. */
static size_t find_in_url(struct bruit_bytes url, size_t at, const char *marks)
{
    while (at < url.size && strchr(marks, url.data[at]) == NULL)
        at++;
    return at;
}

static size_t skip_in_url(struct bruit_bytes url, size_t at, const char *marks)
{
    while (at < url.size && strchr(marks, url.data[at]) != NULL)
        at++;
    return at;
}

/* The index behind the last of `marks` before `at`, or `start`. */
static size_t find_back_in_url(struct bruit_bytes url, size_t start, size_t at, const char *marks)
{
    while (at > start && strchr(marks, url.data[at - 1]) == NULL)
        at--;
    return at;
}

/*
 * Whether the query may be the rest of a password with a '?' or '#', as in "me:12?34@host". Behind a valid port and a
 * '=', as in "host:80?mail=me@example.com", the '@' belongs to a parameter.
 */
static bool may_end_password(struct bruit_bytes url, size_t port, size_t path, size_t query)
{
    size_t sign = find_in_url(url, query, "@");
    return sign < url.size && (skip_in_url(url, port, "0123456789") < path || sign < find_in_url(url, query, "="));
}

struct br_public_url br_url_find_public(struct bruit_bytes url)
{
    size_t colon = find_in_url(url, 0, ":/?#@");
    bool has_scheme = url.size - colon >= 3 && memcmp(url.data + colon, "://", 3) == 0;
    size_t authority = has_scheme ? skip_in_url(url, colon + 1, "/") : 0;
    size_t path = find_in_url(url, authority, "/?#"), query = find_in_url(url, path, "?#");
    size_t start = find_back_in_url(url, authority, query, "@"), port = find_back_in_url(url, authority, path, ":]");
    bool has_colon = port > authority && url.data[port - 1] == ':';
    size_t host = find_back_in_url(url, authority, path, "@");
    const char *mark = "";
    if (has_colon && may_end_password(url, port, path, query)) {
        mark = "...";
        start = query;
    } else if (start > path && has_colon) { /* in "me:12/34@host", the password reads as a port and a path */
        mark = "...@";
    } else {
        start = host;
    }
    return (struct br_public_url){br_bytes(url.data, authority), br_bytes_string(mark),
                                  br_bytes(url.data + start, query - start), br_bytes(url.data + host, path - host)};
}
