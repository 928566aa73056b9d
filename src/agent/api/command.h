/*
 * Serves RPC commands over HTTP, so that each answer is computed in one place.
 *
 * Query parameters become the fields of the command's body, and the MessagePack of its answer becomes JSON.
 */
#ifndef BR_AGENT_API_COMMAND_H
#define BR_AGENT_API_COMMAND_H

#include "agent/core/agent.h"
#include "agent/http/request.h"

enum br_api_type {
    BR_API_TEXT,
    BR_API_NAME, /* a text that may instead be the rest of the path */
    BR_API_BODY, /* the body of the request; it has no parameter */
    BR_API_FLAG,
    BR_API_COUNT,
    BR_API_INTEGER, /* it may be negative */
    BR_API_NUMBER,
    BR_API_DURATION,
    BR_API_LIST,  /* a repeated parameter */
    BR_API_PAIRS, /* a repeated parameter of the form key=value */
};

struct br_api_field {
    const char *param, *key; /* the names in the URL and in the RPC; a NULL `key` ends the fields */
    enum br_api_type type;
    const char *fallback; /* for an absent parameter; NULL: it is required, unless it may be repeated */
};

struct br_api_command {
    const char *name;
    unsigned error_status; /* for errors without a status in rpc/error.c. With 0, write_answer() gets all errors */
    const struct br_api_field *fields;

    /* The rest is optional. */
    enum {
        BR_API_NO_RECORDS, /* the command opens no stream */
        BR_API_COLLECTED,  /* its records become the array "Answers", without the last one */
        BR_API_LINES,      /* write_record() sends plain text */
    } records;
    /* These replace the conversion to JSON. `error` is NULL after a success, and `body` may be empty. */
    void (*write_answer)(struct br_http_request *request, const char *error, struct bruit_bytes body);
    void (*write_record)(struct br_http_request *request, struct bruit_bytes body);
    bruit_time timeout; /* as in br_http_suspend() */
    br_http_fn *on_timeout;
};

/* In a handler: executes the command with the request's parameters. The answer follows now or later. */
void br_api_serve_command(struct br_http_request *request, const struct br_api_command *command);

/* reply.c: the same with a `body` in MessagePack that the handler has built. An empty one has all fields zero. */
void br_api_call(struct br_http_request *request, const struct br_api_command *command, struct bruit_bytes body);

/* Executes a command that never uses its client. Returns false with a sentence in `why`. */
bool br_api_execute(struct br_agent *agent, const char *name, struct bruit_bytes body, struct br_blob *answer,
                    char why[BR_WHY_MAX]);

/* Finds a command and decodes its body into `request`. Returns false if a number does not fit its field. */
bool br_api_decode(struct br_request *request, const char *name, struct bruit_bytes body);

/* Converts one value of an answer. `key` is as in text/json.h. */
void br_api_write_json(struct br_json *json, const char *key, struct br_reader *r);

/* The same for a whole answer, which is a map, in steps. */
struct br_api_conversion {
    struct br_reader reader; /* borrows the answer */
    uint32_t fields_left, items_left;
    bool is_in_array;
};

void br_api_begin_conversion(struct br_api_conversion *conversion, struct br_json *json, struct bruit_bytes answer);

/* Converts one field, or one item of a field's array. Returns true at the end, where the object is still open. */
bool br_api_convert_next(struct br_api_conversion *conversion, struct br_json *json);

#endif
