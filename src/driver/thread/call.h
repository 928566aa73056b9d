/*
 * Blocking calls to a member. A call lies on the stack of its caller. The caller posts it to the member's thread,
 * or borrows the engine and starts the call itself. Both hold the lock of loop.h while they touch the call.
 *
 *     start() -+-> a result ---------------------------------------------------+-> the caller goes on
 *              +-> BR_THREAD_WAITS -> an event, the timer or the leave ends it +
 */
#ifndef BR_DRIVER_THREAD_CALL_H
#define BR_DRIVER_THREAD_CALL_H

#include "driver/disk/key_record.h"
#include "driver/thread/background.h"
#include "driver/thread/loop.h"
#include "driver/thread/modules.h"
#include "driver/thread/tls.h"

#include <bruit/thread.h>
#include <bruit/uv.h>

#include <limits.h>
#include <uv.h>

#define BR_THREAD_WAITS INT_MIN

/* What the start of a call does, which decides the thread that runs it. */
enum br_thread_access {
    BR_THREAD_POSTS,     /* anything: the member's thread */
    BR_THREAD_READS,     /* it gives the engine no input, and calls no callback: the caller's thread */
    BR_THREAD_PUBLISHES, /* the caller's thread, unless the input may reach a hook of the program */
};

struct bruit_thread {
    uv_thread_t id;
    uv_loop_t loop;
    struct br_thread_loop lender;
    bool has_input_hooks; /* any input may call the program's allocator or modules */
    bruit_time lead_since;
    uint64_t lead_bytes; /* published since then; see may_overrun_readers() */
    uv_async_t stop;
    uv_timer_t wall_timer;
    struct bruit_uv *uv;
    struct br_sqlite *disk;         /* NULL without options.data_dir */
    struct br_key_record keys;      /* unused without it */
    struct br_thread_call *waiting; /* a list */
    bool has_left;
    bool expects_join; /* by the options, until a join has ended or runs in the background */
    uint32_t join_flags;
    struct br_background_join background;
    struct br_thread_tls tls;
    struct bruit_cipher cipher; /* for options.gossip_key */
    bool has_cipher;
    void (*on_event)(struct bruit_thread *thread, void *context, const struct bruit_event *event);
    void *context;
    char address[BRUIT_ADDR_TEXT_MAX];
};

struct br_thread_call {
    /* Set by the caller. `start` and `on_event` return the result of the call, or BR_THREAD_WAITS. */
    bruit_thread_call_fn start;
    int (*on_event)(void *context, struct bruit_engine *engine, const struct bruit_event *event); /* or NULL */
    void (*on_end)(void *context); /* of a wait; or NULL */
    void *context;
    enum br_thread_access access;
    size_t size; /* of what the call publishes */
    bool may_wait;
    bruit_time timeout;

    struct bruit_thread *thread;
    struct br_thread_call *next;
    uv_timer_t timer;
    struct br_thread_waiter waiter;
    int result;
};

/* The main function of the member's thread, and whether it is the one that calls. */
void br_thread_main(void *thread);
bool br_thread_is_current(const struct bruit_thread *thread);

/* Runs a call from any thread, and returns its result. */
int br_thread_call_run(struct bruit_thread *thread, struct br_thread_call *call);

/*
 * The calling thread's buffer for bruit_thread_strerror(), of BR_THREAD_WHY_MAX bytes. Each call empties it. A caller
 * passes it on in its context, so that the member's thread can explain an error there.
 */
char *br_thread_why(void);

/* Replaces the result of the calling thread's last call, and its sentence. `detail` may be empty. */
void br_thread_fail(int error, const char *sentence, const char *detail);

/* Ends a waiting call, on the member's thread. */
void br_thread_call_end(struct br_thread_call *call, int result);

/* Passes an event of the driver to the program and to the waiting calls. */
void br_thread_on_event(struct bruit_uv *uv, void *context, const struct bruit_event *event);

#endif
