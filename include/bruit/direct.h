/*
 * Direct messages: a module that sends a message, or a request with its answer, to one member. Since 0.3.
 *
 * Each send ends with one BRUIT_EVENT_DIRECT_DONE: the other program has taken the message, or there is an error.
 * Nothing arrives twice. What one member sends to another arrives in order. A member may send to itself.
 *
 * In a cluster whose delegate versions are not Serf's (bruit_config_memberlist()), a message to a plain memberlist
 * program is its reliable user message, and its user messages arrive here. Add this module to such a configuration.
 *
 * The bytes are in docs/internals/wire/direct.md.
 */
#ifndef BRUIT_DIRECT_H
#define BRUIT_DIRECT_H

#include <bruit/engine.h>
#include <bruit/module.h>

#ifdef __cplusplus
extern "C" {
#endif

/* For bruit_config.modules. */
BRUIT_API extern const struct bruit_module bruit_direct_module;

/* The inbox is no longer empty: call bruit_direct_next(), now or later, until it returns false. */
#define BRUIT_EVENT_DIRECT (BRUIT_EVENT_MODULE + 88)
/*
 * The send with the number `request` has ended. If `error` is 0, the other program has taken the message, or `data` is
 * its answer. A plain memberlist program has read the message. After these errors, the program has not got it:
 *   BRUIT_EUNREACHABLE  the member has failed or left, or no link to it came up in time
 *   BRUIT_EREFUSED      the member does not listen, or lacks the module
 *   BRUIT_EFULL         its inbox is full
 * After these, it may have:
 *   BRUIT_ETIMEOUT      the timeout has passed, or bruit_direct_cancel() was called
 *   BRUIT_ERESET        the connection has ended
 *   BRUIT_EREMOTE       the program has called bruit_direct_fail(); `data` is its text
 *   BRUIT_ENOMEM        we have no memory for the answer
 */
#define BRUIT_EVENT_DIRECT_DONE (BRUIT_EVENT_MODULE + 89)

#define BRUIT_DIRECT_SIZE_MAX 8388608 /* of a message, a request or an answer */
/* The limits of the inbox, and those of unfinished sends. One member may have a quarter of the latter. */
#define BRUIT_DIRECT_COUNT_MAX 16384
#define BRUIT_DIRECT_BYTES_MAX 67108864

/* ------------------------------------------------------------------ sending */

/*
 * Sends `payload` (copied) to the member with the name `to`, and sets *request. `timeout` is cut to a day. Sends to up
 * to 48 members run at a time; further members wait for their turn. Returns 0, or
 *   BRUIT_EUNREACHABLE  no live member has this name
 *   BRUIT_ENOSYS        the member is not known to take links: a Serf agent, a release before 0.3, or heartbeats
 *   BRUIT_ETOOBIG       more than BRUIT_DIRECT_SIZE_MAX bytes
 *   BRUIT_EFULL         too many sends are unfinished: try again after a BRUIT_EVENT_DIRECT_DONE
 *   BRUIT_EINVAL        a timeout of 0; or an empty message for a plain memberlist program, which would ignore it
 *   BRUIT_ECLOSED       after bruit_leave()
 *   BRUIT_ENOENT        the engine has no direct module
 *   BRUIT_ENOMEM
 */
BRUIT_API int bruit_direct_send(struct bruit_engine *engine, struct bruit_bytes to,
                                struct bruit_bytes payload, bruit_time timeout, uint32_t *request,
                                bruit_time now);

/* The same for a request, which ends with its answer. For a plain memberlist program it returns BRUIT_ENOSYS. */
BRUIT_API int bruit_direct_request(struct bruit_engine *engine, struct bruit_bytes to,
                                   struct bruit_bytes payload, bruit_time timeout, uint32_t *request,
                                   bruit_time now);

/* Ends a send now, with BRUIT_ETIMEOUT. Returns 0, or BRUIT_ENOENT if it has ended. */
BRUIT_API int bruit_direct_cancel(struct bruit_engine *engine, uint32_t request, bruit_time now);

/* ------------------------------------------------------------------ receiving */

/*
 * Opens or closes the inbox. It is closed at first, and senders then get BRUIT_EREFUSED; so do those whose messages
 * wait when it closes. Returns 0, or BRUIT_ENOENT if the engine has no direct module.
 */
BRUIT_API int bruit_direct_listen(struct bruit_engine *engine, bool is_listening, bruit_time now);

struct bruit_direct_message {
    /* `from` and `payload` are valid until the next bruit_direct_next(). */
    struct bruit_bytes from; /* the sender's name; empty from a plain memberlist program */
    struct bruit_bytes payload;
    struct bruit_addr addr; /* the sender's; from a plain memberlist program, the source of the connection */
    uint64_t handle;        /* of a request, for bruit_direct_respond(); 0 for a message */
    bruit_time deadline;    /* when the sender gives up, on our clock; BRUIT_NEVER from a plain program */
};

/*
 * Takes the oldest message or request from the inbox; false if it is empty. The sender of a message learns now that it
 * has arrived. What is not taken before its deadline is dropped.
 */
BRUIT_API bool bruit_direct_next(struct bruit_engine *engine, struct bruit_direct_message *out,
                                 bruit_time now);

/*
 * Answers a request, now or later; `payload` is copied. The sender ignores a late or second answer. Returns 0, or
 *   BRUIT_ERESET   the link has ended, and the sender has an error; or `handle` is not one of a request
 *   BRUIT_ETOOBIG  more than BRUIT_DIRECT_SIZE_MAX bytes
 *   BRUIT_EFULL    BRUIT_DIRECT_BYTES_MAX of answers wait for the network, or half of that for this member
 *   BRUIT_ENOENT   the engine has no direct module
 *   BRUIT_ENOMEM
 */
BRUIT_API int bruit_direct_respond(struct bruit_engine *engine, uint64_t handle, struct bruit_bytes payload,
                                   bruit_time now);

/* The same with an error: the sender gets BRUIT_EREMOTE and `text`. */
BRUIT_API int bruit_direct_fail(struct bruit_engine *engine, uint64_t handle, struct bruit_bytes text,
                                bruit_time now);

/* ------------------------------------------------------------------ sizes of structs: <bruit/version.h> */

BRUIT_API bool bruit_direct_next_sized(struct bruit_engine *engine, struct bruit_direct_message *out,
                                       bruit_time now, size_t size);
#ifndef BRUIT_NATIVE
#define bruit_direct_next(...) bruit_direct_next_sized(__VA_ARGS__, sizeof(struct bruit_direct_message))
#endif

#ifdef __cplusplus
}
#endif

#endif
