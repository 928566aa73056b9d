/*
 * TLS between members: its state, and what its files do for each other (docs/spec/wire/tls.md).
 *
 *     tunnel.c   TLS around one stream or link        opening.c   the frames with which a tunnel begins
 *     notes.c    the table of revocations             keys.c      the rules of the datagram key
 *     datagram.c envelopes                            settings.c  modes, timers, and the renewal of links
 *     report.c   what an operator is told             tokens.c    signed tokens
 *     bans.c     whom the revocations ban
 *
 * Two rules keep a key from those whom its notes ban. We hold only keys that were made under exactly our notes, and we
 * tell keys only to a peer whom our notes do not ban, and whom our present authorities and pattern admit.
 */
#ifndef BR_ENGINE_TLS_STATE_H
#define BR_ENGINE_TLS_STATE_H

#include "base/check.h"
#include "base/token_bucket.h"
#include "codec/tls/control.h"
#include "codec/tls/note.h"
#include "codec/tls/pattern.h"
#include "codec/tls/replay.h"
#include "engine/engine.h"

#define BR_TLS_KEYS_MAX 8
/* What a visit takes from `repairs`. A search that finds no member takes 1. */
#define BR_REPAIR_TOKENS 64
/* A member keeps the keys of so many peers. So about as many peers know its key, in a cluster of any size. */
#define BR_TLS_SEEN_MAX 64

struct br_seen_peer {
    uint64_t name_hash;
    uint64_t folded_hash; /* of the name without its capitals, which a ban ignores too */
    uint8_t key[BRUIT_TLS_MARK_SIZE];
    struct br_buf *marks; /* of its chain, for a later CRL; NULL if memory was short */
    bool is_administrator;
};

/* A trial has handshakes with so many members, so with all others in a cluster of nine. It takes about 20 ms of CPU. */
#define BR_TRIAL_VISITS 8
/* So many doctors may ask at once without starting each other's trials anew. */
#define BR_TRIAL_IDS 4

struct br_tls_trial {
    uint64_t ids[BR_TRIAL_IDS];        /* the latest first. The latest trial answers for all of them */
    uint32_t numbers[BR_TRIAL_VISITS]; /* of its visits that have not succeeded */
    uint32_t count;
};

/* The log takes so many different refusals in a second. */
#define BR_TLS_LOGGED_MAX 8

struct br_logged_refusal {
    struct bruit_addr addr;
    const char *why;
};

struct br_kept_note {
    struct br_buf *bytes;
    struct br_tls_note parts; /* points into `bytes` */
    struct br_buf *serials;   /* the marks of a CRL */
    uint8_t id[BRUIT_TLS_MARK_SIZE];
    uint8_t issuer[BRUIT_TLS_MARK_SIZE]; /* of a CRL, with the next two */
    uint8_t number[BRUIT_TLS_CRL_NUMBER_SIZE];
    uint64_t issued;
    uint32_t arrival;  /* numbers the records as they come into force here; 0 while we do not trust its CA */
    uint8_t lift;      /* enum br_lift, by other notes */
    bool is_overruled; /* a CRL bans nothing, because of one under another authority */
    bool is_replaced;  /* that one is newer */
    bool is_given;     /* by the program, to this process */
    bool is_only_here; /* it is given, and no peer has shown that it has it */
};

struct br_kept_token {
    struct br_token_key {
        uint8_t hash[BRUIT_TLS_MARK_SIZE], authority[BRUIT_TLS_MARK_SIZE];
    } key; /* also on the disk */
    struct br_buf *bytes;
    uint64_t sum;     /* a hash of the signed text */
    uint32_t arrival; /* numbers the tokens in the order in which we got them */
};

struct br_token_table {
    struct br_kept_token *items; /* sorted by key */
    uint32_t count, capacity;
    uint32_t arrivals;
    uint32_t only_here;                                /* given by the program since a peer last had our sums */
    uint32_t saved_arrivals;                           /* the disk has the records up to this one */
    uint8_t sums[BR_TOKEN_BUCKETS][BR_TOKEN_SUM_SIZE]; /* of the records of trusted CAs */
    void (*changed)(void *context);
    void *context;
};

struct br_datagram_key {
    void *prepared; /* the cipher's; NULL: the place is free */
    struct br_buf *ledger;
    int64_t born_ms;       /* on our clock */
    int64_t first_age_ms;  /* when we got it. An earlier process may have accepted datagrams up to this age */
    bruit_time read_until; /* BRUIT_NEVER for the newest, and for the one in use */
    uint32_t generation;
    uint32_t id;
    uint8_t secret[BR_KEY_SECRET_SIZE];
    bool is_exposed;
    bool is_urgent;
};

struct br_tunnel_bytes {
    struct br_buffer memory;
    size_t size;
    bool has_data; /* they include a chunk of the stream, which waits until they are sent */
};

enum br_tunnel_stage {
    BR_TUNNEL_DIALLING,
    BR_TUNNEL_WAITING, /* for its turn among the handshakes */
    BR_TUNNEL_HANDSHAKE,
    BR_TUNNEL_HELLO,  /* theirs is awaited */
    BR_TUNNEL_UPDATE, /* likewise */
    BR_TUNNEL_OPEN,
    BR_TUNNEL_ENDING, /* the last bytes go out */
};

struct br_tunnel {
    struct br_tls *tls;
    void *session;
    struct bruit_tls_identity peer;
    struct bruit_addr addr;
    struct br_buf *name;           /* the peer's; before its hello, that of the member whom we dialled, or NULL */
    struct br_buf *ledger;         /* of its hello */
    struct br_buf *token_sums;     /* likewise */
    struct br_tunnel_bytes out;    /* encrypted */
    struct br_tunnel_bytes flying; /* the same, while the driver gets it */
    struct br_tunnel_bytes held;   /* WAITING: their bytes. Until OPEN: those of our stream */
    struct br_tunnel_bytes frame;  /* the body of a frame that is not data */
    size_t flown;
    size_t untrusted_size; /* of what came before their hello */
    bruit_time deadline;   /* of a visit, and of ENDING */
    bruit_time expires_at; /* of either side's certificates */
    uint32_t number;
    uint32_t frame_left;
    /* How many revocation records had come into force here (br_tls.arrivals) when this connection began. */
    uint32_t first_arrivals;
    uint32_t told_arrivals; /* the peer has our revocation records up to this value of br_tls.arrivals */
    uint32_t told_tokens;   /* likewise our signed tokens */
    uint32_t told_version;
    uint32_t epoch;
    enum br_connection connection;
    uint8_t head[BR_CONTROL_HEAD];
    uint8_t head_size;
    uint8_t stage; /* enum br_tunnel_stage */
    bool is_dialled;
    bool has_stream;  /* else it is a *visit*, which only exchanges notes and keys; or its stream has ended */
    bool admits_more; /* by its hello, the peer admits certificates that we do not */
    bool is_link;
    bool is_watched;
    bool is_broken; /* a write has failed. A pull tells nobody, so the next tick ends it */
};

struct br_tls {
    struct bruit_engine *engine;
    struct br_core *core;
    const struct bruit_tls_provider *provider; /* NULL until TLS is first switched on */
    enum bruit_tls_mode mode;
    uint8_t pattern_text[BR_TLS_PATTERN_MAX];
    struct bruit_bytes pattern;
    struct br_wire wire; /* the engine's without keys: nothing is sealed twice */
    struct br_rng rng;

    struct br_kept_note *notes; /* sorted by ID */
    uint32_t note_count;
    uint32_t note_capacity;
    size_t notes_size;
    uint64_t store_token;                  /* of the last write of a note */
    uint8_t (*stale)[BRUIT_TLS_MARK_SIZE]; /* the IDs of notes that only the disk still has */
    uint32_t stale_count;
    uint32_t stale_capacity;
    uint32_t arrivals;
    bruit_time arrived_at; /* of the last notes */
    uint8_t ledger_bytes[BR_LEDGER_SIZE_MAX];
    struct bruit_bytes ledger;
    struct br_token_table tokens;

    struct br_datagram_key keys[BR_TLS_KEYS_MAX];
    struct br_datagram_key *newest; /* these two are NULL together */
    struct br_datagram_key *in_use;
    bruit_time key_lifetime;
    bruit_time outbid_at;   /* we may outbid a key again then */
    bruit_time narrowed_at; /* the time that is left to keys from before `narrowed_ms` counts from then */
    int64_t started_ms;     /* when TLS was switched on */
    int64_t narrowed_ms;    /* keys born until then may have reached peers that we no longer trust */
    bool awaits_urgent;     /* no urgent key has come since then */
    uint32_t version;       /* grows with each change of notes or keys that links must hear of */
    struct br_replay replay;

    struct br_tunnel **tunnels;
    uint32_t tunnel_count;
    uint32_t tunnel_capacity;
    struct br_buffer plain;  /* what has been decrypted */
    struct br_buffer joined; /* the head of a frame and the start of its body, which share a record */
    struct br_token_bucket strangers, members, repairs;
    uint64_t handshakes;
    const char *refusal;
    struct bruit_addr refusal_addr;
    bruit_time refused_at;
    bool is_banned;       /* by a note that we have verified */
    bool is_told_revoked; /* by a peer whose proof is missing or cannot be judged, and none has admitted us since */
    struct br_seen_peer seen[BR_TLS_SEEN_MAX];
    struct br_tls_trial trial;
    struct br_logged_refusal logged[BR_TLS_LOGGED_MAX]; /* those that the log does not repeat until `quiet_until` */
    uint32_t logged_count;
    bruit_time expiry_notice; /* of the options, for reports */
    bruit_time quiet_until;
    bruit_time hand_over_at; /* the next visit of a stop may begin then */

    uint32_t epoch;        /* grows when all tunnels are out of date */
    uint32_t last_plain;   /* the number of the last stream before the change of mode */
    bruit_time changed_at; /* of mode or epoch */
    bruit_time replace_at; /* timers: the next key */
    bruit_time spread_at;  /* when we next dial a few members to pass on a new datagram key or signed token */
    bruit_time renew_at;   /* a look for links that are out of date */
    bruit_time save_at;    /* after a failure of the disk */
    bruit_time review_at;  /* after a lack of memory to verify a stored note */
    bruit_time wrap_at;    /* datagrams change from the shared key to ours */
    bruit_time turn_at;    /* the next waiting handshake */
};

static inline int64_t br_tls_now_ms(const struct br_tls *tls)
{
    return (int64_t)(tls->core->now / BRUIT_MILLISECOND);
}

/* ---- notes.c ---- */

void br_notes_fini(struct br_tls *tls);
/* Takes a note without putting it in force yet: br_notes_settle() must follow. BRUIT_ENOENT: another authority. */
int br_notes_take(struct br_tls *tls, struct bruit_bytes bytes);
/* A peer that is not banned has this ledger, or a key with it. */
void br_notes_confirm(struct br_tls *tls, struct bruit_bytes ledger);
int br_notes_load(struct br_tls *tls, struct bruit_bytes id, struct bruit_bytes bytes);
/* The trusted authorities may have changed. br_notes_settle() must follow. */
void br_notes_review(struct br_tls *tls);
/*
 * Computes the digest of our revocation records anew. `arrivals` is an earlier value of br_tls.arrivals, which counts
 * them: if more have come into force since, this drops the datagram keys and expels the banned members.
 */
void br_notes_settle(struct br_tls *tls, uint32_t arrivals);
void br_notes_save(struct br_tls *tls);
/* Is a write of a note under way, or has one failed? */
bool br_notes_are_unsaved(const struct br_tls *tls);
/* Does `ledger` have our notes, for each authority that we trust and, unless `among` is empty, it lists? */
bool br_notes_match(const struct br_tls *tls, struct bruit_bytes ledger, struct bruit_bytes among);

/* ---- bans.c ---- */

/* Marks banned members as left, ends their tunnels, and sets `is_banned`. */
void br_bans_shut_out(struct br_tls *tls);
bool br_bans_cover_marks(const struct br_tls *tls, struct bruit_bytes marks); /* of one chain */
bool br_bans_cover_peer(const struct br_tunnel *tunnel); /* by its marks, and after its hello by its name */
const struct br_buf *br_bans_find_for_peer(const struct br_tunnel *tunnel); /* the smallest such note, or NULL */
/* Is the peer banned, or would it be after a hello with a name of its certificate? */
bool br_bans_may_cover_peer(const struct br_tunnel *tunnel);
/* Refuses a peer that is banned, and marks it as left once it is certain that it has no other certificate by now. */
void br_bans_refuse_peer(struct br_tunnel *tunnel);
/* Was the name readmitted for a new host, while this certificate is one of the old host? */
bool br_bans_cover_old_host(const struct br_tls *tls, struct bruit_bytes name, const struct bruit_tls_identity *peer);

/* ---- tokens.c ---- */

void br_token_table_fini(struct br_tls *tls);
/* Verifies, stores and spreads a record. An outdated one is no error. */
int br_token_table_take(struct br_tls *tls, struct bruit_bytes bytes);
int br_token_table_load(struct br_tls *tls, struct bruit_bytes key, struct bruit_bytes bytes);
void br_token_table_save(struct br_tls *tls);
/* The ledger may list other CAs now. */
void br_token_table_review(struct br_tls *tls);
/* For a hello, and for a report. */
struct bruit_bytes br_token_table_sums(const struct br_tls *tls);
uint64_t br_token_table_sum_of(const struct br_tls *tls, const uint8_t *authority);
/* A peer has shown these sums. If they equal ours, a stop has no tokens to hand over. */
void br_token_table_confirm(struct br_tls *tls, struct bruit_bytes sums);
/* Sends the signed tokens that the peer may lack: those in the buckets whose sums differ in its hello. */
void br_token_table_tell(struct br_tunnel *tunnel);

/* ---- keys.c ---- */

void br_keys_clear(struct br_tls *tls);
void br_keys_after_notes(struct br_tls *tls);
/* Makes a key if we have none. Generation 0 yields to every key that two members have agreed on. */
void br_keys_ensure(struct br_tls *tls, uint32_t generation);
/* We are about to seal datagrams, so all members need our key. */
void br_keys_before_sending(struct br_tls *tls);
/* `trusted` is the peer's ledger. Returns whether the peer should hear of our key again. */
bool br_keys_take(struct br_tls *tls, const struct br_tls_update *update, struct bruit_bytes trusted);
void br_keys_describe(struct br_tls *tls, struct br_tls_update *out);
struct br_datagram_key *br_keys_in_use(struct br_tls *tls);
/* A peer that admits more certificates than we do has our key, or is about to get it. */
void br_keys_expose(struct br_tls *tls);
void br_keys_replace(struct br_tls *tls);
/* We admit fewer certificates. Each key that is made until `until` must give way to an urgent one. */
void br_keys_after_narrowing(struct br_tls *tls, bruit_time until);
/* Is an urgent key still to come, or still to end the others? */
bool br_keys_are_narrowing(const struct br_tls *tls);

/* ---- tunnel.c ---- */

void br_tunnels_fini(struct br_tls *tls);
struct br_tunnel *br_tunnel_find(const struct br_tls *tls, uint32_t number);
void br_tunnel_visit(struct br_tls *tls, uint32_t slot);
void br_tunnel_write(struct br_tunnel *tunnel, enum br_control_type type, struct bruit_bytes body);
/* Both updates are through: the stream's bytes may flow. */
void br_tunnel_open(struct br_tunnel *tunnel);
/* Logs the static sentence, and ends the tunnel and its stream. */
void br_tunnel_fail(struct br_tunnel *tunnel, int error, const char *why);
void br_tunnels_tick(struct br_tls *tls);

/* ---- report.c ---- */

void br_report_fini(struct br_tls *tls);
/* Remembers the name and the certificate of a peer whose hello was welcome. */
void br_report_note_peer(const struct br_tunnel *tunnel);
/* The peer has admitted us. */
void br_report_note_admission(const struct br_tunnel *tunnel);
/* Do we remember that a member of this name was admitted with this key? */
bool br_report_knows_peer(const struct br_tunnel *tunnel);

/* ---- opening.c ---- */

void br_opening_begin(struct br_tunnel *tunnel);
/* Refuses a peer whose certificate our present authorities or pattern do not admit, and returns whether it did. */
bool br_opening_refuse_stranger(struct br_tunnel *tunnel);
void br_opening_take(struct br_tunnel *tunnel, uint8_t type, struct bruit_bytes body);
void br_opening_send_update(struct br_tunnel *tunnel);
void br_opening_refuse(struct br_tunnel *tunnel, enum br_tls_refusal refusal);

#endif
