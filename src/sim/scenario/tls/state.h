/*
 * TLS in a run: the files on each host, what the operator has signed, and what each engine knows of it.
 *
 *     words.c    the statements              files.c   modes, certificates and authorities, and their reload
 *     revoke.c   revocations and notes       touch.c   who can still talk to whom, for the truth of the run
 *
 * A *revocation* is one `revoke` that a member has taken. A *note* carries or lifts some of them. Sets of either are
 * bits. What a note means is worked out here, and not asked of the engine, so that the checks can contradict it.
 */
#ifndef BR_SIM_SCENARIO_TLS_STATE_H
#define BR_SIM_SCENARIO_TLS_STATE_H

#include "sim/scenario/run.h"
#include "sim/scenario/tls/provider.h"

/* Each `revoke` makes one note, and each `unrevoke` at most one more for each revocation. */
#define BR_REVOCATIONS_MAX BR_SIM_CRL_MAX
#define BR_SIGNED_NOTES_MAX (2 * BR_REVOCATIONS_MAX)

/* br_statement.number of a `revoke`. */
enum br_ban { BR_BAN_BOTH, BR_BAN_NAME, BR_BAN_KEY, BR_BAN_CRL };

struct br_revocation {
    struct br_sim_certificate certificate;
    enum br_ban ban;
    uint32_t note; /* the first that had it */
    bool is_undone;
};

struct br_signed_note {
    uint8_t id[BRUIT_TLS_MARK_SIZE];
    uint32_t bans, lifts;
    uint8_t authority;
    bool is_crl;
};

struct br_tls_files {
    enum bruit_tls_mode mode;
    uint8_t trusted;
    struct br_sim_certificate certificate;
};

struct br_tls_host {
    struct br_run *run;
    uint32_t node;
    struct br_tls_files files;
    struct br_sim_provider provider; /* with the files that its process has read */
    enum bruit_tls_mode mode;        /* of its process; off while none runs */
    uint32_t bans;                   /* br_tls_bans_of() at the last review */
    bruit_time revoked_at;           /* the last time; BRUIT_NEVER: it never was */
    bruit_time renewed_at;           /* likewise, by `certify` */
    bool must_reload;
    bool is_unfit; /* another member refuses its certificate or its mode, which counts as a fault */
};

struct br_run_tls {
    struct br_tls_files latest; /* a new host gets these, with a certificate of its own */
    uint64_t epoch;             /* the right wall time at the start of the run */
    uint32_t serials;
    struct br_revocation revocations[BR_REVOCATIONS_MAX];
    uint32_t revocation_count;
    struct br_signed_note notes[BR_SIGNED_NOTES_MAX];
    uint32_t note_count;
    uint32_t disputed; /* the revocations of notes whose authority some member did not trust at some time */
    struct br_tls_host hosts[];
};

/* ---- files.c ---- */

/* The files of a host, which it gets when they are first needed. */
struct br_tls_files *br_tls_files_of(struct br_run *run, uint32_t node);

/* ---- revoke.c ---- */

void br_tls_revoke(struct br_run_statement *st, uint32_t node);
void br_tls_unrevoke(struct br_run_statement *st, uint32_t node);
/* The notes that are in force in the engine of `node`, and the CRLs that these replace. */
uint64_t br_tls_notes_of(const struct br_run *run, uint32_t node);
/* The notes of these authorities. */
uint64_t br_tls_notes_signed_by(const struct br_run *run, uint8_t authorities);
/* The revocations that `node` knows of, without those that it knows to be undone. */
uint32_t br_tls_bans_of(const struct br_run *run, uint32_t node);
/* "A member that has only just renewed may still have connections from that one". */
bool br_tls_may_use_earlier_certificate(const struct br_run *run, uint32_t node);
/* Whether one of these revocations is about the certificate or its name. */
bool br_tls_is_banned(const struct br_run *run, uint32_t revocations, const struct br_sim_certificate *certificate);
/* Brings `disputed` up to date. Call it whenever a note is signed, or a process reads its files. */
void br_tls_find_disputes(struct br_run *run);

/* ---- touch.c ---- */

/* Whether, at the last review, `judge` required TLS and knew `node` to be revoked. */
bool br_tls_shuts_out(const struct br_run *run, uint32_t judge, uint32_t node);

/* ---- checks/secrecy.c: see struct br_sim_tls_listener ---- */

uint32_t br_tls_note_key(struct br_run *run, uint32_t node, struct bruit_bytes secret);
void br_tls_note_seal(struct br_run *run, uint32_t node, uint32_t key);
void br_tls_note_open(struct br_run *run, uint32_t node, uint32_t key);
void br_tls_note_write(struct br_run *run, uint32_t node, const struct br_sim_certificate *peer,
                       struct bruit_bytes plain);
/* The running process of `node` stops trusting an authority. */
void br_tls_note_drop(struct br_run *run, uint32_t node);

#endif
