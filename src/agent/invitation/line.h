/*
 * An invitation: the files of one member in one line of text (docs/spec/wire/invitation.md).
 *
 *     line    "bruit1-invite-"  base32(size:u32  body[size]  crc32:u32)
 *     body    size:u8 name  size:u8 pattern  size:u32 key  and four lists: seeds, authorities, certificates, notes
 *     list    size:u32  and so many bytes of items, each size:u32 item
 *
 * A group's line begins with "bruit2-invite-", and its name is *.GROUP.
 *
 * The line travels through terminals, editors and mail. So only its letters and digits count, in either case, and its
 * size says where it ends. The checksum finds damage, and proves nothing about the sender.
 */
#ifndef BR_AGENT_INVITATION_LINE_H
#define BR_AGENT_INVITATION_LINE_H

#include "agent/common/text.h"
#include "text/blob.h"
#include "text/why.h"

#define BR_INVITATION_START "bruit1-invite-"
#define BR_INVITATION_GROUP_START "bruit2-invite-"
/* With 23 more characters, it is the common name of the group's CA. */
#define BR_GROUP_NAME_MAX 40
/* A full table of notes fits, also in UTF-16. */
#define BR_INVITATION_TEXT_MAX ((size_t)16 << 20)

struct br_invitation {
    struct bruit_bytes name, pattern;
    struct bruit_bytes key;                       /* PKCS #8 in DER */
    struct bruit_bytes seeds;                     /* a list of at least one text */
    struct bruit_bytes authorities, certificates; /* lists of at least one in DER; the member's certificate first */
    struct bruit_bytes notes;                     /* a list */
    struct br_blob decoded;                       /* br_invitation_parse() points the other fields into it */
    char group[BR_GROUP_NAME_MAX + 1];            /* empty in the invitation of one host */
    char host[BRUIT_NAME_MAX + 1];                /* br_group_name_host() points `name` here */
};

void br_items_add(struct br_blob *list, struct bruit_bytes item);
/* Takes the first item off `list`. Returns false at the end, and for a rest that is no item. */
bool br_items_take(struct bruit_bytes *list, struct bruit_bytes *item);
size_t br_items_count(struct bruit_bytes list);
/* Counts the items of `list` that `other` lacks, and adds them to `out` unless that is NULL. */
size_t br_items_subtract(struct bruit_bytes list, struct bruit_bytes other, struct br_blob *out);

/* A host, with or without a port, or srv://NAME. An invitation must not make its host run a command or read a file. */
bool br_invitation_is_seed(struct bruit_bytes seed);

/* One label, so that no group lies within another; in small letters, so that a group has one spelling. */
bool br_invitation_is_group_name(struct bruit_bytes name);

/* Appends the line, without a line break. */
void br_invitation_format(const struct br_invitation *invitation, struct br_blob *out);

/*
 * Finds the one invitation in `text`. Returns 0, or with a sentence in `why` that quotes nothing of the text
 *   BRUIT_ENOENT   there is none, or only its beginning: more text may complete it
 *   BRUIT_EFORMAT  it is damaged or of a later release, or there are several
 *   BRUIT_ENOMEM
 * Release `out` in any case.
 */
int br_invitation_parse(struct br_invitation *out, struct bruit_bytes text, char why[BR_WHY_MAX]);

/* Reads `fd` to its end, and parses that. */
int br_invitation_read(struct br_invitation *out, int fd, char why[BR_WHY_MAX]);

/* The same for a path from a command line. It refuses an invitation in place of the path, without quoting it. */
int br_invitation_read_file(struct br_invitation *out, const char *path, char why[BR_WHY_MAX]);

void br_invitation_release(struct br_invitation *invitation);

#endif
