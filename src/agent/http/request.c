/* Reads the parts of a request and builds its answer; see request.h. */
#include "agent/http/connection.h"

#include "agent/http/pretty.h"
#include "agent/http/target.h"
#include "text/spelling.h"

#include <stdlib.h>

#define STREAM_BLOCK_SIZE 4096

/*
 * A larger body is sent in blocks. The library serves each connection once in a turn of the loop, and the kernel takes
 * megabytes in one call. So a hundred readers of a large answer would otherwise hold the loop for seconds.
 */
#define BODY_BLOCK_SIZE ((size_t)64 * 1024)

/* The kernel needs a millisecond to take back 10 MB, so the server frees only this much of a body in one turn. */
#define FREED_SIZE_MAX ((size_t)4 << 20)

/* A body that is sent in blocks. */
struct br_http_body {
    struct br_http *http;
    struct br_http_body *next; /* in `spent_bodies` */
    struct br_blob bytes;
};

struct br_http_answer {
    struct br_http *http;
    struct MHD_Response *response;
    unsigned status;
    size_t size;
    size_t references;
};

const char *br_http_param(const struct br_http_request *request, const char *name)
{
    return br_http_next_param(request, name, NULL);
}

const char *br_http_next_param(const struct br_http_request *request, const char *name, const char *previous)
{
    return br_http_target_param(&BR_HTTP_CONNECTION_OF(request)->target, name, previous);
}

void br_http_describe(const struct br_http_request *request, const char *ignored, struct br_blob *out)
{
    br_http_target_copy(&BR_HTTP_CONNECTION_OF(request)->target, ignored, out);
}

const char *br_http_header(const struct br_http_request *request, const char *name)
{
    if (BR_HTTP_CONNECTION_OF(request)->handle == NULL) /* a request of local.h */
        return NULL;
    return br_mhd.lookup_connection_value(BR_HTTP_CONNECTION_OF(request)->handle, BR_MHD_HEADER_KIND, name);
}

/* Keeps a user's text from ending a header or an error line. */
static void blank_control_characters(struct br_blob *text, size_t start)
{
    for (size_t i = start; i < text->size; i++)
        if (text->data[i] < ' ' || text->data[i] == 0x7f)
            text->data[i] = ' ';
}

void br_http_fail(struct br_http_request *request, unsigned status, const char *format, ...)
{
    struct br_blob line = BR_BLOB_EMPTY;
    BR_ASSERT(status >= 400 && status < 600);
    BR_SPELL_FORMAT(&line, format);
    blank_control_characters(&line, 0);
    request->status = status;
    br_http_static(request, BR_HTTP_TEXT, br_bytes(NULL, 0));
    request->json.out = line;
}

void br_http_add_header(struct br_http_request *request, const char *name, const char *format, ...)
{
    struct br_blob *headers = &BR_HTTP_CONNECTION_OF(request)->headers;
    br_blob_add(headers, br_bytes(name, strlen(name) + 1));
    size_t start = headers->size;
    BR_BLOB_FORMAT(headers, format);
    blank_control_characters(headers, start);
    br_blob_add(headers, br_bytes("", 1));
}

void br_http_static(struct br_http_request *request, const char *content_type, struct bruit_bytes body)
{
    br_blob_release(&request->json.out);
    request->json = (struct br_json){.layout = BR_JSON_COMPACT};
    request->content_type = content_type;
    request->is_indented = false;
    BR_HTTP_CONNECTION_OF(request)->static_body = body;
}

/* The library asks for no more than the body has left. */
static ssize_t read_body_block(void *body, uint64_t position, char *buffer, size_t capacity)
{
    memcpy(buffer, ((const struct br_http_body *)body)->bytes.data + position, capacity);
    return (ssize_t)capacity;
}

static void on_body_spent(void *context)
{
    struct br_http_body *body = context;
    struct br_http *http = body->http;
    body->next = http->spent_bodies;
    http->spent_bodies = body;
    if (br_http_free_spent_bodies(http) && http->closing_handles == 0)
        br_http_schedule(http);
}

bool br_http_free_spent_bodies(struct br_http *http)
{
    struct br_http_body *body = http->spent_bodies;
    if (body != NULL && body->bytes.size > FREED_SIZE_MAX) {
        body->bytes.size -= FREED_SIZE_MAX;
        br_blob_trim(&body->bytes);
    } else if (body != NULL) {
        http->spent_bodies = body->next;
        br_blob_release(&body->bytes);
        free(body);
    }
    return http->spent_bodies != NULL;
}

/* The response owns the bytes. Returns NULL without memory. */
static struct MHD_Response *create_block_response(struct br_http *http, struct br_blob bytes)
{
    struct br_http_body *body = malloc(sizeof *body);
    if (body == NULL)
        return NULL;
    *body = (struct br_http_body){.http = http, .bytes = bytes};
    struct MHD_Response *response =
        br_mhd.create_response_from_callback(bytes.size, BODY_BLOCK_SIZE, read_body_block, body, on_body_spent);
    if (response == NULL)
        free(body);
    return response;
}

/* Moves the body into a response of the library, and adds its memory to `size`. Returns NULL without memory. */
static struct MHD_Response *create_response(struct br_http_connection *connection, size_t *size)
{
    struct br_http_request *request = &connection->request;
    struct br_blob *body = &request->json.out;
    if (connection->is_stream && request->status == 200)
        return br_mhd.create_response_from_callback(UINT64_MAX, STREAM_BLOCK_SIZE, br_http_on_stream_writable,
                                                    connection, NULL);
    br_json_close_all(&request->json);
    bool is_json = strcmp(request->content_type, BR_HTTP_JSON) == 0;
    if (is_json && body->size > 0 && !request->is_indented && br_http_param(request, "pretty") != NULL)
        br_pretty_finish(&(struct br_pretty){.indent = 0}, body);
    if (body->failed || connection->headers.failed)
        return NULL;
    if (is_json && body->size == 0 && connection->static_body.size == 0)
        request->content_type = NULL; /* some clients would parse the empty body */
    if (body->size == 0)
        return br_mhd.create_response_from_buffer(connection->static_body.size, connection->static_body.data,
                                                  BR_MHD_RESPMEM_PERSISTENT);
    br_blob_trim(body);
    *size += body->size;
    struct MHD_Response *response =
        body->size > 2 * BODY_BLOCK_SIZE
            ? create_block_response(connection->http, *body)
            : br_mhd.create_response_from_buffer(body->size, body->data, BR_MHD_RESPMEM_MUST_FREE);
    if (response != NULL)
        *body = BR_BLOB_EMPTY;
    return response;
}

static bool add_headers(const struct br_http_connection *connection, struct MHD_Response *response)
{
    const char *type = connection->request.content_type, *headers = (const char *)connection->headers.data;
    bool is_complete = (type == NULL || br_mhd.add_response_header(response, "Content-Type", type)) &&
                       br_mhd.add_response_header(response, "X-Content-Type-Options", "nosniff");
    for (size_t at = 0; is_complete && at < connection->headers.size;) {
        const char *name = headers + at, *value = strchr(name, 0) + 1;
        is_complete = *value == 0 || br_mhd.add_response_header(response, name, value);
        at += strlen(name) + strlen(value) + 2;
    }
    return is_complete;
}

struct br_http_answer *br_http_take_answer(struct br_http_request *request)
{
    struct br_http_connection *connection = BR_HTTP_CONNECTION_OF(request);
    size_t size = 0;
    struct MHD_Response *response = create_response(connection, &size);
    struct br_http_answer *answer =
        response != NULL && add_headers(connection, response) ? malloc(sizeof *answer) : NULL;
    if (answer != NULL) {
        *answer = (struct br_http_answer){connection->http, response, request->status, size, 1};
        connection->http->held += size;
    } else if (response != NULL) {
        br_mhd.destroy_response(response);
    }
    br_blob_release(&connection->headers);
    br_http_static(request, BR_HTTP_JSON, br_bytes(NULL, 0));
    request->status = 200;
    return answer;
}

int br_http_queue_answer(struct br_http_connection *connection)
{
    br_http_limit_answer(&connection->request);
    if (connection->answer == NULL)
        connection->answer = br_http_take_answer(&connection->request);
    const struct br_http_answer *answer = connection->answer;
    return answer == NULL ? BR_MHD_NO : br_mhd.queue_response(connection->handle, answer->status, answer->response);
}

void br_http_reuse_answer(struct br_http_request *request, struct br_http_answer *answer)
{
    BR_ASSERT(BR_HTTP_CONNECTION_OF(request)->answer == NULL);
    answer->references++;
    BR_HTTP_CONNECTION_OF(request)->answer = answer;
}

void br_http_answer_release(struct br_http_answer *answer)
{
    if (answer == NULL || --answer->references > 0)
        return;
    br_mhd.destroy_response(answer->response);
    answer->http->held -= answer->size;
    free(answer);
}

int br_http_descriptor(const struct br_http_request *request)
{
    return BR_HTTP_CONNECTION_OF(request)->fd;
}
