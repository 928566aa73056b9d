/*
 * Calls from other threads: a list with a lock, and one uv_async_t that wakes the loop.
 *
 * Each posted function is called exactly once: by the loop, or without a driver if the driver closes first. The
 * thread of the loop also uses the async handle, to be called again on a later turn.
 */
#ifndef BR_UV_POST_H
#define BR_UV_POST_H

#include <bruit/uv.h>

#include <uv.h>

struct br_uv_posted;

struct br_uv_post {
    uv_async_t async;
    uv_mutex_t lock; /* of the three below */
    struct br_uv_posted *first;
    struct br_uv_posted **last;
    bool is_closed;
};

/* 0 or libuv's error. Counts its handle. `on_wake` is called on the loop's thread. */
int br_uv_post_init(struct bruit_uv *uv, uv_async_cb on_wake);
/* The loop will call `on_wake` soon. Any thread may call it, but only before br_uv_post_close(). */
void br_uv_post_wake(struct bruit_uv *uv);
/* Calls what was posted up to now; stops when one of the functions closes the driver. */
void br_uv_post_run(struct bruit_uv *uv);
/* Takes no more. */
void br_uv_post_close(struct bruit_uv *uv);
/* Calls what is left without a driver. */
void br_uv_post_drop(struct bruit_uv *uv);
/* After br_uv_post_drop, when no thread can be inside bruit_uv_post any more. */
void br_uv_post_fini(struct bruit_uv *uv);

#endif
