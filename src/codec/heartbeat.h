/*
 * The messages of heartbeat gossip. They use message type 48, which memberlist does not use.
 *
 *     30  format:u8  kind:u8  entry of the sender  block block ...                    in datagrams
 *     30  format:u8  05       join:u8  blocks:u32  document:u32  block ...  document    on streams
 *
 * A block is an *entry*, which is about one member, or is about a *bucket*: all members that have not left and whose
 * ids begin with the same bits, in the order of their ids. The id of a member is a hash of its name.
 *
 *     entry   01  id:u64  flags:u8  generation  heartbeat  version  tag:u16  [floor]  [identity]  [items]
 *     beats   02  depth:u8  bucket  checksum:u32  count:u8  count residues
 *     newer   03  depth:u8  bucket  checksum:u32  count:u8  bit set of count bits  residues of those in it
 *     list    04  depth:u8  bucket  count:u8   the next `count` entries are all members that the sender knows there
 *
 * A *residue* is a heartbeat in one byte: its remainder modulo 255, or 255 when nothing is said about the member. The
 * receiver takes the heartbeat with this remainder that is nearest to the one it knows, which is right as long as the
 * two are at most 127 apart. With 0x80 added to `depth`, residues have two bytes (modulo 65,535).
 *
 * The checksum covers the members of the bucket with their generations, versions and identities, and the whole
 * heartbeats. A receiver that gets the same checksum knows the same members and has found the right heartbeats.
 * Otherwise both sides exchange entries.
 *
 * Numbers without a size are varints, least significant seven bits first. Form and bounds are checked here, and the
 * whole message is read once before anything of it is used. detect/heartbeat/silence.h says what the numbers mean, and
 * spread/digest.h who is sent what.
 */
#ifndef BR_CODEC_HEARTBEAT_H
#define BR_CODEC_HEARTBEAT_H

#include "codec/pushpull.h"

#define BR_HEARTBEAT_FORMAT 1

/* The most members of a bucket, since the count is a byte. The members of a larger one are sent as entries. */
#define BR_HEARTBEAT_BUCKET_MAX 255

/* Leading bits of an id that a bucket may have; 2^20 buckets are more than there can be members. */
#define BR_HEARTBEAT_DEPTH_MAX 20

/* Bounds for the items of one entry. */
#define BR_HEARTBEAT_KEY_MAX 64
#define BR_HEARTBEAT_VALUE_MAX 512
#define BR_HEARTBEAT_ITEMS_MAX 64

enum br_heartbeat_kind {
    BR_HEARTBEAT_SYN = 0,   /* push-pull: answered with an ACK */
    BR_HEARTBEAT_ACK = 1,   /* answered with an ACK2 when the other side lacks something */
    BR_HEARTBEAT_ACK2 = 2,  /* answered with a DELTA when something is wanted */
    BR_HEARTBEAT_DELTA = 3, /* what was wanted; never answered */
    BR_HEARTBEAT_PULL = 4,  /* a SYN that tells nothing: answered with an ACK2 */
    BR_HEARTBEAT_STATE = 5, /* on streams: everything */
};

enum br_heartbeat_flag {
    BR_HEARTBEAT_LEFT = 1,     /* the member has left */
    BR_HEARTBEAT_WANTED = 2,   /* a question: send me what is above `version`, and deletions above `floor` */
    BR_HEARTBEAT_IDENTITY = 4, /* the identity follows */
    BR_HEARTBEAT_ITEMS = 8,    /* items follow, in the order of their versions */
    BR_HEARTBEAT_RESET = 16,   /* with ITEMS: drop all earlier items first */
    BR_HEARTBEAT_FLAGS = 31,
};

/* An item that a member publishes about itself. `ttl` is its remaining lifetime in seconds; 0: it does not expire. */
struct br_heartbeat_item {
    uint32_t version;
    uint32_t ttl;
    bool is_deleted;
    struct bruit_bytes key;
    struct bruit_bytes value;
};

struct br_heartbeat_entry {
    uint64_t id;
    uint32_t generation;
    uint32_t heartbeat;
    /* How far the sender's knowledge goes; with content: how far it goes once that is taken in. */
    uint32_t version;
    uint32_t floor; /* with WANTED or ITEMS: deletions up to this version may be forgotten */
    uint16_t tag;   /* of the identity: the lower half of its hash; 0: not known */
    uint8_t flags;
    uint8_t item_count;
    struct br_alive identity; /* with IDENTITY; its incarnation is the version at which it was last changed */
    struct bruit_bytes items; /* of the message: br_heartbeat_item_next() */
};

enum br_heartbeat_block_type {
    BR_HEARTBEAT_END = 0,
    BR_HEARTBEAT_BLOCK_ENTRY = 1,
    BR_HEARTBEAT_BLOCK_COUNTERS = 2,
    BR_HEARTBEAT_BLOCK_NEWER = 3,
    BR_HEARTBEAT_BLOCK_LIST = 4,
};

struct br_heartbeat_bucket {
    uint8_t depth;
    uint8_t count;
    bool is_wide;   /* residues of two bytes */
    uint32_t index; /* its leading `depth` bits */
    uint32_t checksum;
    uint8_t set[32];                            /* a bit for each member about which something is said */
    uint16_t residues[BR_HEARTBEAT_BUCKET_MAX]; /* by place in the bucket; of those not in the set: 0 */
};

struct br_heartbeat_block {
    struct br_heartbeat_entry entry;
    struct br_heartbeat_bucket bucket;
};

struct br_heartbeat_header {
    enum br_heartbeat_kind kind;
    struct br_heartbeat_entry sender; /* datagrams */
    bool join;                        /* streams */
    uint32_t blocks_size;
    uint32_t document_size;
};

/* ---- reading ------------------------------------------------------------------------------------------- */

/* The header of a datagram's message, `r` behind it then: 0, or BRUIT_EFORMAT. */
int br_heartbeat_header_decode(struct br_heartbeat_header *out, struct br_reader *r);

/*
 * The next block: an enum br_heartbeat_block_type (END at the end), or BRUIT_EFORMAT. Only the member of `out` that the
 * type names is filled. What it borrows lives as long as the message.
 */
int br_heartbeat_block_decode(struct br_heartbeat_block *out, struct br_reader *r);

/* Whether all blocks can be decoded: 0, or BRUIT_EFORMAT. `r` is where it was. */
int br_heartbeat_check(struct br_reader r);

/* The next item of an entry, from `items`, which was checked with the entry: false at the end. */
bool br_heartbeat_item_next(struct bruit_bytes *items, struct br_heartbeat_item *out);

/*
 * The header of a STATE, from the body (what follows the type byte) as far as it has come: 0 with its size in *size,
 * BR_MP_MORE, or BRUIT_EFORMAT.
 */
int br_heartbeat_state_decode(struct br_heartbeat_header *out, struct bruit_bytes growing, size_t *size);

/*
 * The document of a STATE may end with the mark of a datacenter (engine/identity/datacenter.c), its size in one
 * byte, and eight fixed bytes. An empty mark takes no bytes, and is what a document
 * without one gives.
 */
uint32_t br_heartbeat_mark_size(struct bruit_bytes mark);
void br_heartbeat_mark_encode(struct br_writer *w, struct bruit_bytes mark);
struct bruit_bytes br_heartbeat_mark_find(struct bruit_bytes document);

/* ---- writing ------------------------------------------------------------------------------------------- */

/* The type byte and the header; a full writer says so itself, here and below. */
void br_heartbeat_header_encode(struct br_writer *w, enum br_heartbeat_kind kind,
                                const struct br_heartbeat_entry *sender);
void br_heartbeat_state_encode(struct br_writer *w, const struct br_heartbeat_header *header);
#define BR_HEARTBEAT_STATE_HEADER 12 /* bytes of it, type byte included */

/* An entry; with IDENTITY the identity is `identity`, with ITEMS the items are `items` as they are. */
void br_heartbeat_entry_encode(struct br_writer *w, const struct br_heartbeat_entry *entry);
void br_heartbeat_item_encode(struct br_writer *w, const struct br_heartbeat_item *item);
size_t br_heartbeat_item_size(const struct br_heartbeat_item *item);
void br_heartbeat_counters_encode(struct br_writer *w, const struct br_heartbeat_bucket *bucket);
void br_heartbeat_newer_encode(struct br_writer *w, const struct br_heartbeat_bucket *bucket);
void br_heartbeat_list_encode(struct br_writer *w, const struct br_heartbeat_bucket *bucket);

static inline bool br_heartbeat_bucket_has(const struct br_heartbeat_bucket *bucket, unsigned place)
{
    return ((unsigned)bucket->set[place / 8] >> (place % 8) & 1u) != 0;
}

static inline void br_heartbeat_bucket_add(struct br_heartbeat_bucket *bucket, unsigned place)
{
    bucket->set[place / 8] = (uint8_t)(bucket->set[place / 8] | 1u << (place % 8));
}

/* The residue of a heartbeat; and the heartbeat with this residue that is nearest to `near`. */
uint16_t br_heartbeat_residue(const struct br_heartbeat_bucket *bucket, uint32_t heartbeat);
uint32_t br_heartbeat_whole(const struct br_heartbeat_bucket *bucket, uint16_t residue, uint32_t near);

/* The id of a member: the hash of its name with a fixed key, the same on every machine. */
uint64_t br_heartbeat_id(struct bruit_bytes name);

#endif
