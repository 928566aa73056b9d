/* Shows the agent what TLS between members knows, beyond bruit_tls_status_get(). */
#ifndef BR_ENGINE_TLS_VIEW_H
#define BR_ENGINE_TLS_VIEW_H

#include "codec/tls/note.h"

/* Valid until the next input. */
struct br_tls_note_view {
    const uint8_t *id;
    const struct br_tls_note *parts;
    size_t serial_count; /* of a CRL */
    uint32_t arrival;    /* rises with each note that comes into force */
    bool is_in_force;    /* false while its authority is not trusted */
    bool is_replaced;    /* a CRL, by a newer one under another authority */
    bool is_given;       /* by bruit_tls_add_note(), to this process */
    uint8_t lift;        /* enum br_lift, by other notes; or 0 */
};

/* False after the last. */
bool br_tls_note_at(const struct bruit_engine *engine, size_t index, struct br_tls_note_view *out);

/* Would the note at `by` alone give the note at `index` the lift that it has? */
bool br_tls_note_is_lifted_by(const struct bruit_engine *engine, size_t index, size_t by);

/* How much of the table the notes in force take, by number or by size. The others give way. */
uint32_t br_tls_notes_percent(const struct bruit_engine *engine);

/* Do our notes ban this name, or the certificate with which its member has last connected to us? */
bool br_tls_has_revoked(const struct bruit_engine *engine, struct bruit_bytes name);

/* Is the note with this ID in force? */
bool br_tls_has_note(const struct bruit_engine *engine, const uint8_t *id);

/* The peer and the time of bruit_tls_status.refusal. */
struct br_tls_refusal_seen {
    struct bruit_addr addr;
    bruit_time at;
};
struct br_tls_refusal_seen br_tls_latest_refusal(const struct bruit_engine *engine);

#endif
