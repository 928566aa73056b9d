/*
 * The internal query by which a member is asked about its TLS, and its answer (docs/spec/wire/tls.md).
 *
 *     question   mark[32]  name          the mark is the ID of a note, a key, or 24 zeros and the ID of a trial
 *     report     mode:u8  flags:u8  seconds_left:u32  key[32]  in_chain:u16  count:u8 authorities[8]...
 *                count:u8 (key[32] flags:u8)...  size:u8 pattern
 *                [count:u8 expiries:u32...  [notice:u32  [tokens:u64]]]
 *
 * A report travels in a datagram, so any member can forge it. So nothing rests on it that a member could not do anyway.
 */
#ifndef BR_CODEC_TLS_REPORT_H
#define BR_CODEC_TLS_REPORT_H

#include "base/bytes.h"

#include <bruit/tls.h>

#define BR_TLS_QUESTION "tls"
#define BR_TLS_QUERY "_serf_" BR_TLS_QUESTION

/* A question with this mark asks when tokens were last used. A report, the other answer, begins below 4. */
#define BR_USES_MARK "bruit asks for uses of tokens 1\n"
#define BR_USES_ANSWER 0xff
#define BR_USES_ID_SIZE 8
#define BR_USES_IDS_MAX 64 /* so that a question fits into Serf's 1,024 bytes */

static inline bool br_tls_asks_for_uses(struct bruit_bytes question)
{
    return question.size >= BRUIT_TLS_MARK_SIZE && memcmp(question.data, BR_USES_MARK, BRUIT_TLS_MARK_SIZE) == 0;
}

/* The start of a mark is enough to tell 16 authorities apart. */
#define BR_REPORT_AUTHORITY_SIZE 8
#define BR_REPORT_EXPIRY_SIZE 4
#define BR_REPORT_SEEN_SIZE (BRUIT_TLS_MARK_SIZE + 1)
#define BR_REPORT_SEEN_MAX 8
#define BR_REPORT_SIZE_MAX 512
/* Where the ID of a trial stands in the mark of a question. It is not 0. */
#define BR_TRIAL_ID_AT (BRUIT_TLS_MARK_SIZE - sizeof(uint64_t))

enum br_report_flag {
    BR_REPORT_STORES = 1,   /* its notes survive a restart */
    BR_REPORT_SETTLING = 2, /* it still has links, or sends datagrams, as before its last change */
    BR_REPORT_HAS_NOTE = 4, /* the note of the question is in force, and no key from before it is read */
    BR_REPORT_UNSAVED = 8,  /* it has a store, but not all of its notes are there yet */
    /* its notes ban the certificate with which the member of the question has last connected to it */
    BR_REPORT_SAW_BANNED = 16,
    BR_REPORT_TRIAL_PASSED = 32, /* all handshakes of the trial of the question have succeeded */
    BR_REPORT_TRIAL_FAILED = 64, /* one of them has not */
    BR_REPORT_NOTE_VOID = 128,   /* in place of HAS_NOTE: it has the note, but what that orders does not hold there */
};

enum br_seen_flag {
    BR_SEEN_SHARED = 1,        /* another name has had the key */
    BR_SEEN_ADMINISTRATOR = 2, /* its certificate has BRUIT_TLS_ADMIN_URI */
};

/* With the mode BRUIT_TLS_OFF, all else is zero. */
struct br_tls_report {
    uint8_t mode, flags;
    uint32_t seconds_left; /* until the first certificate of its chain expires */
    uint8_t key[BRUIT_TLS_MARK_SIZE];
    uint16_t in_chain;              /* bit i: the authority at place i of `authorities` is above its certificate */
    struct bruit_bytes authorities; /* that it trusts */
    /* The keys with which the member of the question has connected to it; and the question's, if another has. */
    struct bruit_bytes seen;
    struct bruit_bytes pattern;  /* only if the question names nobody, because there is no room for both */
    struct bruit_bytes expiries; /* for each of `authorities`, the seconds left of its copy; or empty */
    uint32_t notice_seconds;     /* it should renew once `seconds_left` is below this. 0 without `expiries` */
    uint64_t token_sum;          /* of its signed tokens under the CA that the question names; 0 if it takes none */
};

void br_tls_report_encode(struct br_writer *w, const struct br_tls_report *report);
/* Returns 0, or BRUIT_EFORMAT. `out` points into `bytes`. */
int br_tls_report_decode(struct br_tls_report *out, struct bruit_bytes bytes);

/* Is the authority with this mark, or this start of one, trusted and above the member's certificate? */
bool br_tls_report_has_in_chain(const struct br_tls_report *report, const uint8_t *authority);
/* The seconds until the member's certificate of that authority expires; UINT32_MAX if it has none, or does not say. */
uint32_t br_tls_report_expiry_of(const struct br_tls_report *report, const uint8_t *authority);

#endif
