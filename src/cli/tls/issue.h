/* Makes a P-256 key and its certificate as two new files in PEM. OpenSSL's libcrypto is loaded for it. */
#ifndef BR_CLI_TLS_ISSUE_H
#define BR_CLI_TLS_ISSUE_H

#include "text/blob.h"
#include "text/value.h"

#include <limits.h>

#define BR_ISSUE_AUTHORITY_DAYS "1825"
#define BR_ISSUE_DAYS "365"

struct br_issue {
    char file[PATH_MAX], key_file[PATH_MAX];     /* br_issue_place() fills these */
    const char *authority_file, *authority_key_file; /* NULL: it makes an authority */
    const char *subject;                             /* the common name */
    struct br_blob names; /* from br_issue_add_name(); for an authority, the only names that it may sign */
    int64_t days;         /* afterwards fewer, if the authority expires earlier */
    bool is_client_only;  /* it cannot be a member's */
    bool lacks_root;      /* afterwards: `authority_file` has an intermediate without its root */
    bool is_shortened; /* an authority of the chain expires first; `days` has its time, rounded up */
    char why[BR_WHY_MAX]; /* after a result of false */
};

/* Names the files STEM.pem and STEM-key.pem, where `format` gives the stem. Returns false if one of them exists. */
bool br_issue_place(struct br_issue *issue, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Adds a name of the kind "DNS" or "IP". Returns false if it is none. */
bool br_issue_add_name(struct br_issue *issue, const char *kind, const char *name);

/* Writes both files or neither, and never replaces one. The key has the mode 0600. Releases `names`. */
bool br_issue_write(struct br_issue *issue);

#endif
