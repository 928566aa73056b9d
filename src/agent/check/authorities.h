/*
 * The certificate authorities of checks, found as a Go program such as Consul finds them: those of SSL_CERT_FILE or
 * else of the system's file, and those of every file in the folders of SSL_CERT_DIR or else in the system's folders.
 * An empty variable counts as unset.
 */
#ifndef BR_AGENT_CHECK_AUTHORITIES_H
#define BR_AGENT_CHECK_AUTHORITIES_H

#include "agent/access/sha256.h"
#include "agent/check/curl.h"

/* All zero: not read yet. */
struct br_authorities {
    bool is_read;
    bool may_have_changed; /* the owner sets it, so that br_authorities_apply() reads the files again */
    struct br_sha256 hash; /* of what that function has gathered */
    uint32_t change_count; /* of `hash` */
    int fd;                /* a file in memory with all certificates; valid if there is a path */
    char path[96];         /* empty: there is no such file */
};

#ifdef BR_HAS_CURL

/* The system's file, or NULL if it has none. */
const char *br_authorities_system_file(void);

/*
 * Reads only the authorities of `file`, which may be NULL, and of every file in or below `folder`. Returns false if
 * that gives no `path`. Call it in the place of br_authorities_apply().
 */
bool br_authorities_read_folder(struct br_authorities *authorities, const char *file, const char *folder);

/*
 * libcurl reads a PEM file itself, and knows no UTF-16. Returns the path of a decoded `copy` in memory, or `path` if
 * decoding changes nothing or fails: libcurl's errors then name the user's file. `path` may be NULL.
 */
const char *br_authorities_decode(struct br_authorities *copy, const char *path);

/* Makes a transfer trust the authorities. The first call reads them. */
void br_authorities_apply(struct br_authorities *authorities, CURL *easy);

/* Frees them. No transfer of the same multi handle may follow, because libcurl may know the next path already. */
void br_authorities_forget(struct br_authorities *authorities);

#endif
#endif
