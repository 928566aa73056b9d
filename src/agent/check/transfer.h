/* One run of an HTTP or gRPC check: a request on a new connection, and those that its redirects cause. */
#ifndef BR_AGENT_CHECK_TRANSFER_H
#define BR_AGENT_CHECK_TRANSFER_H

#include "agent/check/dial.h"
#include "agent/check/url.h"

#ifdef BR_HAS_CURL

struct br_transfer;

struct br_transfer_kind {
    /* Adds the options and headers of the kind to each request. */
    void (*prepare)(struct br_transfer *transfer);
    /* Calls br_runner_finish. `error` is NULL if the response is complete. */
    void (*judge)(struct br_transfer *transfer, const char *error);
    bool follows_redirects;
};

struct br_transfer {
    struct br_runner *runner;
    const struct br_transfer_kind *kind;
    struct br_url_origin first_origin;
    unsigned redirect_count;
    bool is_method_dropped; /* a redirect has asked for GET, without a body */

    /* The current request. */
    CURLU *url;
    struct br_url_origin origin;
    struct br_dial *dial; /* or NULL */
    int fd;               /* connected, until libcurl takes it; else -1 */
    CURL *easy;           /* NULL during the dial */
    struct curl_slist *request_headers, *connect_to;
    bool failed; /* a step of the setup ran out of memory */
    char error[CURL_ERROR_SIZE];

    /* Its response. */
    long code;           /* 0 until the final status and all headers have come */
    struct br_blob head; /* the status line, headers and trailers, as far as they fit */
    struct br_blob body; /* its start, up to the runner's `output_max` */
    size_t body_size;
};

/* Sets an option of libcurl. A failure ends the run. */
#define BR_TRANSFER_SET(transfer, option, value) \
    ((transfer)->failed |= br_curl.easy_setopt((transfer)->easy, CURLOPT_##option, value) != CURLE_OK)

/* Loads libcurl, and checks the URL and the TLS name. Returns 0, or an error with a sentence in `why`. */
int br_transfer_validate(const struct br_runner_config *config, const char *url, char why[BR_WHY_MAX]);

/* Starts the runner's attempt, with its configured headers and TLS settings. Returns false without memory. */
bool br_transfer_begin(struct br_runner *runner, const char *url, const struct br_transfer_kind *kind);

/* Whether the current request goes to the scheme, host and port of the check's URL. Only those get its secrets. */
bool br_transfer_is_at_own_origin(const struct br_transfer *transfer);

/* Adds "Name: value", unless the request has this header. Without a value, it suppresses libcurl's own header. */
void br_transfer_default_header(struct br_transfer *transfer, const char *line);

/* Copies the body, and makes the request a POST. */
void br_transfer_set_body(struct br_transfer *transfer, struct bruit_bytes body);

/* The rest of the first line in `head` that begins with `prefix`, without outer spaces; empty if there is none. */
struct bruit_bytes br_transfer_head_line(struct br_transfer *transfer, const char *prefix);

/* For struct br_runner_methods. */
void br_transfer_time_out(struct br_runner *runner, const char *timeout);
void br_transfer_cancel(struct br_runner *runner);

#endif
#endif
