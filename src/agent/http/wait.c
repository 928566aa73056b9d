/* Requests that are answered later: after a wait, after a second call of the handler, or in slices; see request.h. */
#include "agent/http/connection.h"

#include "agent/http/local.h"

/* The server writes a large answer for this long, and then leaves the same time to DNS and probes. */
#define SLICE_MS 2

void br_http_on_timeout(uv_timer_t *timer)
{
    struct br_http_connection *connection = timer->data;
    BR_ASSERT(connection->state == BR_HTTP_WAITING);
    connection->on_timeout(&connection->request);
    if (!connection->request.is_overdue)
        br_http_finish(&connection->request);
}

void br_http_suspend(struct br_http_request *request, struct br_list *list, bruit_time timeout, br_http_fn *on_timeout)
{
    struct br_http_connection *connection = BR_HTTP_CONNECTION_OF(request);
    br_http_set_state(connection, BR_HTTP_WAITING);
    br_list_push_back(list, &request->link);
    connection->on_timeout = on_timeout;
    if (on_timeout == NULL)
        return;
    /* The loop's clock stands still during a turn, and has millisecond resolution. */
    uv_update_time(connection->timer.loop);
    (void)uv_timer_start(&connection->timer, br_http_on_timeout, timeout / BRUIT_MILLISECOND + 2, 0);
}

static void resume_request(struct br_http_request *request)
{
    struct br_http_connection *connection = BR_HTTP_CONNECTION_OF(request);
    br_http_set_state(connection, BR_HTTP_RECEIVING);
    br_http_unpark(connection);
}

bool br_http_is_postponed(const struct br_http_connection *connection)
{
    return connection->state == BR_HTTP_WAITING && connection->on_timeout == resume_request;
}

bool br_http_postpone(struct br_http_request *request, bruit_time timeout)
{
    struct br_http_connection *connection = BR_HTTP_CONNECTION_OF(request);
    if (connection->was_postponed)
        return false;
    connection->was_postponed = true;
    br_http_suspend(request, &connection->http->postponed, timeout, resume_request);
    return true;
}

bool br_http_retry_soon(struct br_http_request *request)
{
    if (br_http_is_local(request))
        return false;
    br_http_suspend(request, &BR_HTTP_CONNECTION_OF(request)->http->postponed, 5 * BRUIT_MILLISECOND, resume_request);
    return true;
}

bool br_http_retry_within(struct br_http_request *request, bruit_time patience)
{
    struct br_http_connection *connection = BR_HTTP_CONNECTION_OF(request);
    bruit_time now = uv_hrtime();
    if (connection->retries_since == 0)
        connection->retries_since = now;
    return now - connection->retries_since < patience && br_http_retry_soon(request);
}

void br_http_resume_postponed(struct br_http *http)
{
    while (!br_list_is_empty(&http->postponed))
        resume_request(BR_LIST_OF(http->postponed.next, struct br_http_request, link));
}

/* Returns true if the answer is complete. */
static bool write_slice(struct br_http_connection *connection)
{
    uint64_t deadline = uv_hrtime() + SLICE_MS * BRUIT_MILLISECOND;
    struct br_http_request *request = &connection->request;
    bool is_pretty = strcmp(request->content_type, BR_HTTP_JSON) == 0 && br_http_param(request, "pretty") != NULL;
    while (!connection->step(request)) {
        if (is_pretty)
            br_pretty_take(&connection->pretty, &request->json.out);
        if (uv_hrtime() > deadline)
            return false;
    }
    if (is_pretty) {
        br_json_close_all(&request->json);
        br_pretty_finish(&connection->pretty, &request->json.out);
        request->is_indented = true;
    }
    return true;
}

/* Only the oldest request goes on. Otherwise many clients would fill the loop's time, and the memory with bodies. */
static void on_slice_due(struct br_http_request *request)
{
    struct br_http_connection *connection = BR_HTTP_CONNECTION_OF(request);
    request->is_overdue = connection->http->sliced.next != &request->link || !write_slice(connection);
    uv_update_time(connection->timer.loop);
    if (request->is_overdue)
        (void)uv_timer_start(&connection->timer, br_http_on_timeout, SLICE_MS, 0);
}

void br_http_write_in_slices(struct br_http_request *request, bool (*step)(struct br_http_request *request))
{
    struct br_http_connection *connection = BR_HTTP_CONNECTION_OF(request);
    BR_ASSERT(!br_http_is_local(request));
    connection->step = step;
    connection->pretty = (struct br_pretty){.indent = 0};
    if (!write_slice(connection))
        br_http_suspend(request, &connection->http->sliced, 0, on_slice_due);
}
