/*
 * The internal declarations of the driver, with its state, struct bruit_uv.
 *
 *   driver.c     the turn: receive, tick, pull, send, set the timer
 *   setup.c      new and close
 *   udp.c        the socket and its batches           stream.c   TCP: maps the engine's numbers to handles
 *   resolve.c    joins by name                        post.c     calls from other threads
 *   advertise.c  our address, with advertise/         sock.c     conversion of addresses and errors
 *   lookup/      from seeds to addresses              seeds/     looks up the kept seeds, in rounds and at a stop
 *   store.c      batches for the disk                 listener.c accepts TCP connections
 *   own.c        the public addresses of this host
 *
 * In one turn the driver reads the sockets, calls the tick if the deadline has come, and pulls until there is no more
 * output. Callbacks of the program run inside a turn; their requests extend it (`again`). After bruit_uv_close() the
 * engine gets no more input and is not pulled. It is freed when the last handle has closed.
 */
#ifndef BR_UV_DRIVER_H
#define BR_UV_DRIVER_H

#include <bruit/uv.h>

#include "driver/uv/advertise.h"
#include "driver/uv/fork.h"
#include "driver/uv/own.h"
#include "driver/uv/post.h"
#include "driver/uv/refusal.h"
#include "driver/uv/resolve.h"
#include "driver/uv/seeds.h"
#include "driver/uv/store.h"
#include "driver/uv/stream.h"
#include "driver/uv/udp.h"

#include <uv.h>

/* One pass over the datagrams that wait. It takes several turns of the loop if they are expensive. */
struct br_uv_drain {
    unsigned next, count; /* the slots from `next` on are yet to be handled */
    unsigned batches_left;
    bruit_time began_at;
    bruit_time done_until; /* when the latest finished pass began */
};

struct bruit_uv {
    uv_loop_t *loop;
    struct bruit_engine *engine;
    bruit_time now; /* the latest time the engine may have been told */
    bruit_time slept;     /* how long the host was suspended since our start; part of `now` */
    int64_t slept_before; /* the same before our start */
    bruit_time
        sleep_due_at;   /* when, by CLOCK_MONOTONIC, we next look for a suspension; 0 before the first look */
    bruit_time woke_at; /* when we noticed the last one; 0: never */

    void (*on_event)(struct bruit_uv *uv, void *context, const struct bruit_event *event);
    void *context;

    struct bruit_addr bound;
    uint16_t seed_port, seed_last_port; /* for seeds without a port; the last is 0 without a range */
    struct br_udp udp;
    struct br_address_watch address;
    struct br_own_addrs own_addrs;
    const struct bruit_addr *first_seeds; /* valid only during br_uv_new_with_seeds() */
    size_t first_seed_count;
    bruit_time address_checked_at;
    uint64_t misaddressed;  /* datagrams for other members, until then */
    uint64_t dialled;       /* streams that the engine had opened, until then */
    bruit_time received_at; /* of the latest datagram */
    struct br_uv_drain drain;
    struct br_uv_streams streams;
    struct br_uv_refusals refusals;
    struct br_uv_post post;
    struct br_uv_joins joins;
    struct br_uv_seeds seeds;
    struct br_uv_store store;

    bool closes_in_forks;
    struct br_fork_socket udp_in_forks, listener_in_forks;

    uv_poll_t poll;
    uv_timer_t timer;
    uint64_t armed_ms;  /* when the timer fires, on libuv's clock; 0: not armed */
    bool wants_write;   /* the kernel's buffer is full, and poll tells us when it is not */
    bool late;          /* the tick is late, and sockets are being drained before it */
    bool may_tick_late; /* they were */

    bool in_turn;
    bool again; /* the engine was told something: pull another round */

    unsigned handle_count; /* open libuv handles, streams included, and a last batch for the disk */
    bool closing;
    bruit_uv_closed_fn on_closed;
    void *closed_context;

    struct bruit_uv_stats stats;
};

/* bruit_uv_new() for a caller that knows some seeds already, so that no join has to move the advertised address. */
int br_uv_new_with_seeds(struct bruit_uv **out, uv_loop_t *loop, const struct bruit_uv_options *options,
                         const struct bruit_addr *seeds, size_t seed_count, char *why, size_t why_size);

/* Pulls and does what the engine wants until it wants nothing, then re-arms the timer. */
void br_uv_turn(struct bruit_uv *uv);

/* Of every handle: its close callback calls this once it is done with its own memory. */
void br_uv_handle_closed(struct bruit_uv *uv);

/* The callbacks of the UDP socket and of a wakeup from another thread. */
void br_uv_on_socket(uv_poll_t *poll, int status, int events);
void br_uv_on_wake(uv_async_t *async);

#endif
