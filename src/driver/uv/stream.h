/*
 * Streams: maps the engine's numbers to libuv's TCP handles.
 *
 * A table finds open streams by number. If the engine closes a stream whose bytes are not all sent, the stream leaves
 * the table, because another one may get its number. It stays open until the bytes are sent, or until the engine's
 * stream timeout. Outgoing connections are not bound to an address, as in memberlist
 * (docs/spec/wire/memberlist.md, facts before section 1).
 */
#ifndef BR_UV_STREAM_H
#define BR_UV_STREAM_H

#include <bruit/engine.h>

#include "driver/uv/listener.h"

struct br_uv_stream;
struct bruit_uv;

#define BR_STREAM_BUCKETS 64 /* streams_max is 128 by default: chains of two */

struct br_uv_streams {
    struct br_uv_listener listener;
    struct br_uv_stream *buckets[BR_STREAM_BUCKETS];
    struct br_uv_stream *lingering; /* oldest last */
    bruit_time linger_max;
};

/* Takes over the listening `fd` in any case. 0 or libuv's error. Counts its handle. */
int br_uv_streams_init(struct bruit_uv *uv, int fd, bruit_time linger_max);

/* Does everything the engine wants done with streams. */
void br_uv_streams_run(struct bruit_uv *uv);

/* When the next lingering stream has to go; BRUIT_NEVER when there is none. And: those that have to, go. */
bruit_time br_uv_streams_deadline(const struct br_uv_streams *streams);
void br_uv_streams_expire(struct bruit_uv *uv, bruit_time now);

/* Closes the listener and every stream without a word to the engine. */
void br_uv_streams_close(struct bruit_uv *uv);

#endif
