/* libcurl's sockets and timer on the loop; see multi.h. */
#include "agent/check/multi.h"

#ifdef BR_HAS_CURL

#include <stdlib.h>

static void advance_transfers(struct br_transfers *transfers, curl_socket_t fd, int events)
{
    int count;
    (void)br_curl.multi_socket_action(transfers->multi, fd, events, &count);
    for (CURLMsg *message; (message = br_curl.multi_info_read(transfers->multi, &count)) != NULL;) {
        void *context = NULL;
        (void)br_curl.easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &context);
        BR_ASSERT(context != NULL);
        transfers->on_done(context, message->data.result);
    }
}

static void on_curl_socket_ready(uv_poll_t *poll, int status, int events)
{
    int fd = -1;
    (void)uv_fileno((uv_handle_t *)poll, &fd);
    if (status < 0) { /* libuv has stopped the handle, but an answer may wait in front of the error */
        events = UV_READABLE | UV_WRITABLE;
        (void)uv_poll_start(poll, UV_READABLE, on_curl_socket_ready);
    }
    advance_transfers(poll->data, fd,
                      (events & UV_READABLE ? CURL_CSELECT_IN : 0) | (events & UV_WRITABLE ? CURL_CSELECT_OUT : 0));
}

static void on_curl_timer(uv_timer_t *timer)
{
    advance_transfers(timer->data, CURL_SOCKET_TIMEOUT, 0);
}

/* Without memory the socket is not watched, and its check times out. An error would end all transfers. */
static int watch_curl_socket(CURL *easy, curl_socket_t fd, int what, void *context, void *poll)
{
    struct br_transfers *transfers = context;
    (void)easy;
    if (what == CURL_POLL_REMOVE) {
        if (poll != NULL)
            br_runner_poll_free(poll);
        return 0;
    }
    if (poll == NULL) {
        poll = br_runner_poll_new(transfers->timer.loop, fd, transfers);
        (void)br_curl.multi_assign(transfers->multi, fd, poll);
    }
    int events = (what & CURL_POLL_IN ? UV_READABLE : 0) | (what & CURL_POLL_OUT ? UV_WRITABLE : 0);
    if (poll != NULL)
        (void)uv_poll_start(poll, events, on_curl_socket_ready);
    return 0;
}

static int set_curl_timer(CURLM *multi, long ms, void *context)
{
    struct br_transfers *transfers = context;
    (void)multi;
    if (ms < 0)
        (void)uv_timer_stop(&transfers->timer);
    else /* the timer repeats, because it may fire early by libcurl's clock, and libcurl then sets no new one */
        (void)uv_timer_start(&transfers->timer, on_curl_timer, ms == 0 ? 0 : (uint64_t)ms + 1, 100);
    return 0;
}

struct br_transfers *br_transfers_open(uv_loop_t *loop, br_transfers_done_fn *on_done)
{
    struct br_transfers *transfers = malloc(sizeof *transfers);
    CURLM *multi = transfers != NULL ? br_curl.multi_init() : NULL;
    if (multi == NULL) {
        free(transfers);
        return NULL;
    }
    *transfers = (struct br_transfers){.multi = multi, .on_done = on_done};
    (void)uv_timer_init(loop, &transfers->timer);
    transfers->timer.data = transfers;
    (void)br_curl.multi_setopt(multi, CURLMOPT_SOCKETFUNCTION, watch_curl_socket);
    (void)br_curl.multi_setopt(multi, CURLMOPT_SOCKETDATA, transfers);
    (void)br_curl.multi_setopt(multi, CURLMOPT_TIMERFUNCTION, set_curl_timer);
    (void)br_curl.multi_setopt(multi, CURLMOPT_TIMERDATA, transfers);
    (void)br_curl.multi_setopt(multi, CURLMOPT_PIPELINING, (long)CURLPIPE_NOTHING);
    return transfers;
}

static void close_curl_poll(uv_handle_t *handle, void *transfers)
{
    if (handle->type == UV_POLL && handle->data == transfers)
        br_runner_poll_free((uv_poll_t *)handle);
}

void br_transfers_reload(struct br_transfers *transfers)
{
    if (transfers != NULL)
        transfers->authorities.may_have_changed = true;
}

void br_transfers_close(struct br_transfers *transfers)
{
    if (transfers == NULL)
        return;
    (void)br_curl.multi_cleanup(transfers->multi);
    br_authorities_forget(&transfers->authorities);
    uv_walk(transfers->timer.loop, close_curl_poll, transfers);
    uv_close((uv_handle_t *)&transfers->timer, br_runner_free_handle_data);
}

#endif
