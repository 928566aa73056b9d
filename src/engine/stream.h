/*
 * Streams: one request and at most one answer each (docs/spec/wire/memberlist.md section 5).
 *
 *     we dial      opening -> asking (our message goes out) -> reading (the answer) -> closed
 *                  a module's message has no answer:        -> closed, or reading until they close
 *     they dial    reading (their message) -> answering (ours goes out) -> closed
 *
 * Timer: one deadline for each stream, stream_timeout after it entered its stage; the ping of a probe ends with the
 * probe.
 */
#ifndef BR_ENGINE_STREAM_H
#define BR_ENGINE_STREAM_H

#include "codec/frame.h"
#include "codec/pushpull.h"
#include "engine/identity.h"
#include "link/connection.h"
#include "spread/sync.h"

#include <bruit/engine.h>

/* memberlist refuses the 128th push/pull at once, that is, lets 127 run (section 5.2). */
#define BR_STREAM_SYNCS_MAX 127

/* The most bytes that the driver is given in one operation. */
#define BR_STREAM_CHUNK 65536

enum br_stream_purpose {
    BR_STREAM_THEIRS, /* they dialled; their first message says what for */
    BR_STREAM_SYNC,
    BR_STREAM_JOIN,
    BR_STREAM_LOOK, /* asks for their state without telling ours: identity.h */
    BR_STREAM_PING,
    BR_STREAM_EXAM, /* a ping for watching */
    BR_STREAM_USER, /* a module's message: nothing is answered */
};

/* Why we have opened a sync. */
enum br_sync_reason {
    BR_SYNC_ORDINARY,
    BR_SYNC_RECONNECT, /* with an address, not with a member of the view */
    BR_SYNC_HEIR,      /* of br_host_ask_heir() */
    BR_SYNC_LIST,      /* its answer meets br_host_require_list() */
    BR_SYNC_SUSPECT,   /* the first of br_carry_suspicion() */
};

enum br_stream_stage {
    BR_STREAM_OPENING,
    BR_STREAM_ASKING,
    BR_STREAM_READING,
    BR_STREAM_ANSWERING,
    BR_STREAM_CLOSED, /* the driver has to be told, or it told us */
};

/* Where a sync waits for a module: sync_pause.c. */
enum br_sync_pause { BR_PAUSE_NONE, BR_PAUSE_BEFORE_REQUEST, BR_PAUSE_BEFORE_MERGE, BR_PAUSE_RESUMING };

struct br_stream {
    struct bruit_addr peer;
    bruit_time deadline;
    struct br_frame_reader reader;
    struct br_pushpull_reader pushpull;
    struct br_versions versions;
    struct br_own_entry own; /* of a push/pull */
    struct br_look look;     /* LOOK */
    struct br_buffer in;
    size_t in_size;
    size_t parsed;       /* of a push/pull: the bytes of its body that have been read */
    struct br_buf *user; /* USER: the message, until it is written into a frame */
    struct br_buf *sums; /* SYNC: theirs, for the second stream of a partial sync; or NULL */
    uint32_t sum_count;  /* SYNC: 0 unless it is partial; then `index` is the partner's slot */
    const struct bruit_host *sender; /* USER: the module that waits for the other side to close; or NULL */
    const struct bruit_host *origin; /* USER: the module that has opened it; NULL: the courier */
    uint64_t delivery;               /* its number for the message */
    bruit_time dialled_at;           /* PING and EXAM */
    bruit_time began_at; /* when it was dialled or accepted; once bytes have come, when the first of them came */
    bruit_time heard_at; /* when the latest bytes came */
    struct br_frame out;
    size_t out_sent;
    uint32_t number;  /* 0: it has become a link */
    uint32_t request; /* JOIN: the request and the target's place in it */
    uint32_t index;   /* PING, and SYNC with a live member: the target's slot */
    uint32_t seq;     /* PING */
    uint8_t purpose;  /* enum br_stream_purpose */
    uint8_t reason;   /* SYNC: enum br_sync_reason */
    uint8_t stage;    /* enum br_stream_stage */
    uint8_t pause;    /* enum br_sync_pause */
    const char *refusal; /* of the module, during bruit_sync_resume(); or NULL */
    enum br_connection connection;
    bool spans_stall;  /* we were stalled while it opened, so its request goes out late */
    bool has_offer;    /* the peer's state has the offer of TLS */
    bool is_refused;   /* THEIRS: from an address that <bruit/sources.h> keeps out */
    bool is_syncing;   /* THEIRS: counted as a push/pull */
};

struct br_streams {
    struct br_stream **items;
    uint32_t count;
    uint32_t capacity;
    uint32_t last;   /* number given */
    uint32_t theirs; /* that they dialled, closed ones not counted */
    uint32_t syncs;  /* push/pulls that they asked for */
    uint32_t users;  /* our modules' messages */
};

struct bruit_engine;
struct bruit_host;

void br_streams_fini(struct bruit_engine *engine);
/* A number that no stream and no link has. */
uint32_t br_streams_next_number(struct bruit_engine *engine);

/* Streams that we open: 0, or BRUIT_ENOMEM. br_requests_joined() is called for the target of a join that returned 0. */
int br_stream_sync(struct bruit_engine *engine, const struct bruit_addr *to);
int br_stream_sync_with(struct bruit_engine *engine, uint32_t slot);
int br_stream_sync_for(struct bruit_engine *engine, uint32_t slot, enum br_sync_reason reason);
int br_stream_partial(struct bruit_engine *engine, uint32_t slot, uint32_t sum_count,
                      struct bruit_bytes theirs);
int br_stream_join(struct bruit_engine *engine, const struct bruit_addr *to, uint32_t request,
                   uint32_t index);
/* br_look_ended() follows a look that returned 0. */
int br_stream_look(struct bruit_engine *engine, const struct bruit_addr *to, const struct br_look *look);
int br_stream_examine(struct bruit_engine *engine, uint32_t slot, uint32_t number, bruit_time until);
int br_stream_ping(struct bruit_engine *engine, uint32_t slot, uint32_t seq, bruit_time until);

/* A module's message, copied: 0, BRUIT_ENOMEM, or BRUIT_EFULL. */
int br_stream_user(struct bruit_engine *engine, const struct bruit_addr *to, struct bruit_bytes message);
/* The same, and on_delivered() of `sender` follows, unless that is NULL. */
int br_stream_deliver(struct bruit_engine *engine, const struct bruit_addr *to, struct bruit_bytes message,
                      const struct bruit_host *sender, uint64_t number);

bruit_time br_streams_deadline(const struct bruit_engine *engine);
/* We were stalled. A connection that has opened meanwhile does not show that its peer hangs. */
void br_streams_note_stall(struct bruit_engine *engine);
/* The peer has sent a part of the TLS handshake on this connection, which need not be a stream of ours. */
void br_streams_note_handshake(struct bruit_engine *engine, uint32_t number);
void br_streams_tick(struct bruit_engine *engine);

/* ---- stream_message.c, for stream.c ---- */

/* Writes the message for which we dialled, now that the stream is open: 0, or an error. */
int br_stream_send_request(struct bruit_engine *engine, struct br_stream *stream);
/* More bytes have come: once the message is complete, carries it out or answers it. */
void br_stream_receive(struct bruit_engine *engine, struct br_stream *stream);

/* Refuses a stream that they have opened: answers with the sentence of `reason`, and reads no more of it. */
void br_stream_send_error(struct bruit_engine *engine, struct br_stream *stream, enum bruit_drop reason);
/* Answers a stream that they have begun without TLS, which we require. */
void br_stream_refuse_plain(struct bruit_engine *engine, struct br_stream *stream);

/* ---- sync_pause.c ---- */

/*
 * Offers the sync to a module's on_sync(). `theirs` is NULL before our request. After true, the caller must stop:
 * bruit_sync_resume() will call it again, or the stream has ended for lack of memory.
 */
bool br_stream_pause(struct bruit_engine *engine, struct br_stream *stream, const struct br_their_state *theirs,
                     bool join);
/* Ends the paused syncs whose connections have closed. TLS can no longer tell whether it still trusts their peers. */
void br_streams_end_detached(struct bruit_engine *engine);

/* ---- stream.c, for tls/: the driver's side of streams and links, as it is inside TLS ---- */

struct br_stream *br_streams_find(const struct br_streams *streams, uint32_t number);
void br_streams_sent(struct bruit_engine *engine, uint32_t number);
int br_streams_received(struct bruit_engine *engine, uint32_t number, struct bruit_bytes bytes);
void br_streams_closed(struct bruit_engine *engine, uint32_t number, int error, struct bruit_bytes text);
bool br_streams_next_op(struct bruit_engine *engine, struct bruit_stream_op *out);

/* ---- stream.c, for stream_message.c ---- */

/* Begins a stage, which may take all of stream_timeout. */
void br_stream_enter(struct bruit_engine *engine, struct br_stream *stream, enum br_stream_stage stage);

/*
 * Ends a stream, and has the driver close it. `error` 0: it has done what it was for. `text` says why the other side
 * refused, as far as it told us. Does nothing when the stream has ended already.
 */
void br_stream_end(struct bruit_engine *engine, struct br_stream *stream, int error);
void br_stream_end_with(struct bruit_engine *engine, struct br_stream *stream, int error,
                        struct bruit_bytes text);
/* Ends a stream because of what the other side did, which is counted under `reason`. */
void br_stream_drop(struct bruit_engine *engine, struct br_stream *stream, enum bruit_drop reason, int error);

#endif
