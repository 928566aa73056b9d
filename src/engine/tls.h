/* Where TLS between members (<bruit/tls.h>) meets the rest of the engine. tls/state.h is the map of its room. */
#ifndef BR_ENGINE_TLS_H
#define BR_ENGINE_TLS_H

#include "codec/wire.h"
#include "member/send.h"

#include <bruit/engine.h>

struct br_tls;

/* Signed tokens have a space of their own in the store. */
#define BR_STORE_OF_TOKENS (BR_STORE_OF_TLS + 1)

void br_tls_free(struct br_tls *tls);
bruit_time br_tls_deadline(const struct br_tls *tls);
void br_tls_tick(struct br_tls *tls);
/* At each look of a stop. Returns how many notes and tokens of the program no peer is known to have. */
uint32_t br_tls_hand_over(struct br_tls *tls);
const char *br_tls_word_for_notes(const struct br_tls *tls); /* for the log; `tls` may be NULL */
bool br_tls_is_required(const struct br_tls *tls);           /* `tls` may be NULL */
bool br_tls_are_notes_on_disk(const struct br_tls *tls);
bool br_tls_has_notes(const struct br_tls *tls); /* in force; signed tokens count too */
/* The member at this address has answered our join or sync. `peer_has_notes`: it has said so. */
void br_tls_synced(struct br_tls *tls, const struct bruit_addr *peer, bool is_join, bool peer_has_notes);
/* The store has reported on writes, ours or those of a module. */
void br_tls_stored(struct br_tls *tls, int status);
/* The text of BRUIT_EKEY when we refuse a peer by our notes. */
#define BR_TLS_PEER_IS_REVOKED "it has been revoked"
bool br_tls_bans_name(const struct br_tls *tls, struct bruit_bytes name);

/* Has a note given this name to a new host? */
bool br_tls_readmits_name(const struct br_tls *tls, struct bruit_bytes name);
/* Answers the question of codec/tls/report.h, also if TLS is off. False: it is another question. */
struct bruit_host;
struct bruit_question;
bool br_tls_answer(struct bruit_host *host, const struct bruit_question *question);

/* Seals the datagram in `buffer`, which has room for wire.wrapping more. Returns 0, or an error. */
int br_tls_wrap(struct br_tls *tls, const struct br_send *send, uint8_t *buffer, size_t *size);
/* Takes off the envelope, if there is one. Returns the wire by which to read the rest; NULL if it is dropped. */
const struct br_wire *br_tls_unwrap(struct br_tls *tls, const struct bruit_addr *from, struct bruit_bytes *packet);

/* What the driver reports. True: it is dealt with. False: the stream has no TLS, and gets it as it is. */
void br_tunnel_opened(struct br_tls *tls, uint32_t number);
bool br_tunnel_sent(struct br_tls *tls, uint32_t number);
bool br_tunnel_received(struct br_tls *tls, uint32_t number, struct bruit_bytes bytes);
bool br_tunnel_closed(struct br_tls *tls, uint32_t number, int error);
bool br_tunnels_next_op(struct br_tls *tls, struct bruit_stream_op *out);
/* False if the stream has TLS, and its peer is not the member `name`. */
bool br_tunnel_may_speak_for(const struct br_tls *tls, uint32_t number, struct bruit_bytes name);

/* ---- tls/reuse.c: data links in place of streams, to members that no datagram reaches ---- */

/* Our channel follows those of the modules. With BR_MODULES_MAX of them there is none. */
unsigned br_reuse_channel(const struct bruit_engine *engine);
/*
 * Registers the engine's own channel on data links. It carries messages that would otherwise each need a new TLS
 * connection. The engine calls this when a module registers a channel, which is before any link opens.
 */
void br_reuse_add_channel(struct bruit_engine *engine);
/* `slot` may be 0, which stands for the member at `to`. An empty message is a greeting. False: use a stream. */
bool br_reuse_send(struct bruit_engine *engine, uint32_t slot, const struct bruit_addr *to, struct bruit_bytes message);
void br_reuse_receive(struct bruit_engine *engine, uint32_t slot, struct bruit_bytes message);
/* A dial has ended either way: lets the link go unless it is worth keeping. */
void br_reuse_review(struct bruit_engine *engine, uint32_t slot);
/*
 * Call this after the detector's tick. Counts recent traffic on a data link as the ack of a probe's TCP ping, which
 * saves a connection.
 */
void br_reuse_serve_probe(struct bruit_engine *engine);

#endif
