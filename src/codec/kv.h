/*
 * The formats of replicated key-value state: messages between members, and records on disk.
 *
 * Every message has the type byte of the module, a version byte, a kind, and the contents for that kind (below).
 * Numbers are varints (7 bits a byte, least significant first, at most 10 bytes, in their shortest form) unless a
 * fixed size is given. Identities (actors, hashes) have 8 bytes, big endian. Lists have no count and end with the
 * message: the sender adds items until the space is full (br_writer_rewind removes the one that did not fit), and the
 * receiver reads until br_reader_left() is 0.
 *
 *   write     tags key dot hlc [past...] [ttl] [owner] [value]    one sibling, as sent and as stored
 *   message   type version kind ...
 *   record    version ...
 *
 * Decoding allocates nothing: bytes point into the input, and lists of dots go into arrays of the caller, with the
 * limits below. A value outside its limits is an error of the reader, like any other invalid data.
 */
#ifndef BR_CODEC_KV_H
#define BR_CODEC_KV_H

#include "base/bytes.h"

#include <bruit/error.h>
#include <bruit/types.h>

#define BR_KV_VERSION 1 /* of messages and records alike */

#define BR_KV_KEY_MAX 512
#define BR_KV_VALUE_MAX 524288
#define BR_KV_SMALL_VALUE_MAX 65536 /* every member holds so much; larger values are *large* */
#define BR_KV_SIBLINGS_MAX 64 /* of one key, tombstones included */
/* The values of one key together. A key travels and is stored as a whole. */
#define BR_KV_KEY_BYTES_MAX ((size_t)BR_KV_SIBLINGS_MAX * BR_KV_SMALL_VALUE_MAX)

/* Keys with this prefix belong to module/service. They are replicated like all others, but programs never see them. */
#define BR_KV_RESERVED "\377bruit:s"
#define BR_KV_RESERVED_END "\377bruit:t" /* the first key after them */
#define BR_KV_RESERVED_SIZE (sizeof BR_KV_RESERVED - 1)

static inline bool br_kv_is_reserved(struct bruit_bytes key)
{
    return key.size >= BR_KV_RESERVED_SIZE && memcmp(key.data, BR_KV_RESERVED, BR_KV_RESERVED_SIZE) == 0;
}

/* Agents keep Consul's flags, and the two kinds of records below, in ordinary keys with this prefix. */
#define BR_KV_OF_AGENTS ".consul-flags/"

/* Agents keep the services of nodes without an agent in ordinary keys with this prefix (codec/catalog/external.h). */
#define BR_KV_EXTERNAL ".consul-flags/.consul-flags/catalog/"

/*
 * Ordinary keys that describe the present: marks of maintenance, and who runs external checks with which results.
 * Backups, exports, restores and the history of keys leave them alone, and no client writes them as keys.
 */
#define BR_KV_LIVE ".consul-flags/.consul-flags/live/"

static inline bool br_kv_is_live(struct bruit_bytes key)
{
    return br_bytes_has_prefix(key, br_bytes_text(BR_KV_LIVE));
}

/* Is it an ordinary key that belongs to the catalogue of services? All of them begin with BR_KV_CATALOG. */
#define BR_KV_CATALOG ".consul-flags/.consul-flags/"
static inline bool br_kv_is_of_catalog(struct bruit_bytes key)
{
    return br_bytes_has_prefix(key, br_bytes_text(BR_KV_EXTERNAL)) || br_kv_is_live(key);
}

/* The entries of counters (codec/counter/record.h). No program reads, lists or watches them as keys. */
#define BR_KV_COUNTERS BR_KV_LIVE "n/"
#define BR_KV_COUNTERS_END BR_KV_LIVE "n0" /* the first key after them */
static inline bool br_kv_is_counter(struct bruit_bytes key)
{
    return br_bytes_has_prefix(key, br_bytes_text(BR_KV_COUNTERS));
}

static inline bool br_kv_is_service(struct bruit_bytes key)
{
    return br_kv_is_reserved(key) || (br_kv_is_of_catalog(key) && !br_kv_is_counter(key));
}

/* A reserved key goes on with the name of its member, behind one byte for the size. */
static inline bool br_kv_is_record_of(struct bruit_bytes key, struct bruit_bytes member)
{
    return key.size > BR_KV_RESERVED_SIZE + member.size && key.data[BR_KV_RESERVED_SIZE] == member.size &&
           br_kv_is_reserved(key) && memcmp(key.data + BR_KV_RESERVED_SIZE + 1, member.data, member.size) == 0;
}

/* What one write may say that it replaces: all siblings of a key, and as much inherited from them. */
#define BR_KV_PAST_MAX 128

/* Counters stay below: no sum of two of them overflows, and no actor writes that often. */
#define BR_KV_COUNTER_MAX (UINT64_C(1) << 62)

/* ---- what is said of a write --------------------------------------------------------------------------- */

/* The name of one write, unique for all time: who wrote (64 random bits), and its how manyth write it was (from 1). */
struct br_kv_dot {
    uint64_t actor;
    uint64_t counter;
};

/*
 * What a write replaces. Plain: the write of that dot. `is_prefix`: all writes of that actor *on this key* up to and
 * with that counter; said when the writer knew all of them, it lets one message stand in for others that got lost.
 */
struct br_kv_past {
    struct br_kv_dot dot;
    bool is_prefix;
};

enum br_kv_life {
    BR_KV_FOREVER,
    BR_KV_EXPIRES, /* ttl_ms from now on */
    BR_KV_OWNED,   /* dies with the member named by `owner` */
};

struct br_kv_write {
    struct bruit_bytes key; /* 1 to BR_KV_KEY_MAX */
    struct br_kv_dot dot;
    uint64_t hlc;
    bool is_delete; /* a tombstone: no value, no lifetime */
    enum br_kv_life life;
    uint64_t ttl_ms;          /* what is left of it; with BR_KV_EXPIRES */
    struct bruit_bytes owner; /* 1 to BRUIT_NAME_MAX; with BR_KV_OWNED */
    struct bruit_bytes value; /* at most BR_KV_VALUE_MAX */
    const struct br_kv_past *past;
    uint32_t past_count; /* at most BR_KV_PAST_MAX */
};

bool br_kv_dot_equal(struct br_kv_dot a, struct br_kv_dot b);

/* By counter within an actor, actors by number: an order for lists, without a meaning. */
int br_kv_dot_compare(struct br_kv_dot a, struct br_kv_dot b);

/* Who wins among siblings: the greatest (hlc, actor, counter). > 0: a beats b. */
int br_kv_write_compare(uint64_t hlc_a, struct br_kv_dot a, uint64_t hlc_b, struct br_kv_dot b);

/* Clients in LuaJIT, such as APISIX, print numbers with 14 digits. */
#define BR_INDEX_MAX UINT64_C(100000000000000)
#define BR_INDEX_STEP (20 * BRUIT_MICROSECOND)

/* The index of a time since 1970: its steps since 2025, which stay below the limit until 2088. */
static inline uint64_t br_index_of_time(bruit_time wall)
{
    const bruit_time epoch = UINT64_C(1735689600) * BRUIT_SECOND;
    return (wall >= epoch ? wall - epoch : wall) / BR_INDEX_STEP % BR_INDEX_MAX + 1;
}

/* ---- attributes (docs/internals/decisions/0035-attributes.md) ------------------------------------------ */

/*
 * A reader refuses a write with a field that it does not know, in a message and on its disk. So each further
 * property of a write is an *attribute*: an entry of its past under an actor that never writes. Its counter has the
 * content and a check, because a write on an old disk may have inherited the past of those that it replaced.
 */
#define BR_KV_ATTRIBUTE_ACTOR UINT64_C(0x6272756974617474) /* "bruitatt" */
#define BR_KV_ATTRIBUTE_COUNTER_MAX (UINT64_C(1) << 58)
#define BR_KV_ATTRIBUTES_MAX 3 /* of one write */

static inline bool br_kv_is_attribute(const struct br_kv_past *past)
{
    return past->dot.actor == BR_KV_ATTRIBUTE_ACTOR;
}

/* The index that the writer of `dot` has chosen, 1 to BR_INDEX_MAX - 1. Reading gives 0 if it has chosen none. */
struct br_kv_past br_kv_index_attribute(uint64_t index, struct br_kv_dot dot);
uint64_t br_kv_read_index(const struct br_kv_past *past, uint32_t count, struct br_kv_dot dot);

/* The life of its owner that an owned value belongs to. All zero: the write does not say. */
struct br_kv_owner_life {
    uint32_t number; /* as the writer knew it; 0: the owner has none */
    bool is_writer;  /* the owner has written the value itself */
};
struct br_kv_past br_kv_owner_life_attribute(struct br_kv_owner_life named, struct br_kv_dot dot);
struct br_kv_owner_life br_kv_read_owner_life(const struct br_kv_past *past, uint32_t count,
                                              struct br_kv_dot dot);

/* A *writer* is the hash of the name of the member that has made a write, and is never 0. */
uint32_t br_kv_hash_writer(struct bruit_bytes name);
struct br_kv_past br_kv_writer_attribute(uint32_t writer, const struct br_kv_write *write);
uint32_t br_kv_read_writer(const struct br_kv_write *write); /* 0: the write does not say */

/* An *absence* says what the holder of one copy of an owned value knows of the owner's end. 0: nothing. */
#define BR_KV_HIDDEN (1u << 23) /* the holder does not show the value */
#define BR_KV_LEFT (1u << 22)   /* the life that the value names has said goodbye */
#define BR_KV_ENDED (1u << 21)  /* the holder is the owner, and the value belongs to an earlier life */
#define BR_KV_UNSAVED 1u        /* its disk has another absence. Old disks count seconds in the lower 21 bits */
struct br_kv_past br_kv_absence_attribute(uint32_t absence, struct br_kv_dot dot);
uint32_t br_kv_read_absence(const struct br_kv_write *write);

/* A wall clock has shortened the ttl of this copy, so it may be deleted only so many seconds after its end. */
struct br_kv_past br_kv_reprieve_attribute(uint64_t seconds, struct br_kv_dot dot);
uint32_t br_kv_read_reprieve(const struct br_kv_write *write); /* 0: it has none */

/* Is it one of these two, which describe a copy and not the write? */
bool br_kv_is_attribute_of_copy(const struct br_kv_past *past);

/* ---- a change of a key, as the observer of a store sees it (module/kv_observer.h) ---------------------- */

/* The winning value of a key. A value whose ttl is over does not count, but a hidden ephemeral one does. */
struct br_kv_winner {
    bool exists;
    enum br_kv_life life;
    struct bruit_bytes value;
    uint64_t stamp; /* of its write, in ns since 1970 by the writer's clock */
};

enum br_kv_cause {
    BR_KV_BY_OWN_WRITE,
    BR_KV_BY_WRITE,      /* of another member, by gossip or a flood */
    BR_KV_BY_COMPARISON, /* the key came whole: by anti-entropy, or because its value fits no datagram */
    BR_KV_BY_EXPIRY,
};

struct br_kv_observed {
    struct bruit_bytes key;
    struct br_kv_winner before, after; /* the same, if the change concerns only a weaker concurrent value */
    enum br_kv_cause cause;
    bool is_delete;  /* values go, and none comes */
    uint32_t writer; /* of the put or delete; 0: unknown */
    uint64_t stamp;  /* of the put or delete; 0: the value is gone, and no delete has come */
};

typedef void (*br_kv_observer_fn)(void *context, const struct br_kv_observed *change);

/* ---- primitives ---------------------------------------------------------------------------------------- */

uint64_t br_kv_read_number(struct br_reader *r, uint64_t max);
void br_kv_write_number(struct br_writer *w, uint64_t v);
void br_kv_read_dot(struct br_reader *r, struct br_kv_dot *dot); /* counter 1 to BR_KV_COUNTER_MAX */
void br_kv_write_dot(struct br_writer *w, struct br_kv_dot dot);

/*
 * One write. `past` is room for BR_KV_PAST_MAX, which write->past then points to. With `key.data` given to the reader
 * (not NULL), the write is read as one of that key, which the bytes do not repeat; likewise br_kv_write_item() with
 * `has_key` false.
 */
void br_kv_read_item(struct br_reader *r, struct bruit_bytes key, struct br_kv_write *write,
                     struct br_kv_past *past);
void br_kv_write_item(struct br_writer *w, const struct br_kv_write *write, bool has_key);

/* An upper bound of what br_kv_write_item() needs, key included. */
size_t br_kv_item_size_max(const struct br_kv_write *write);

/* ---- messages ------------------------------------------------------------------------------------------ */

enum br_kv_kind {
    BR_KV_WRITE = 1, /* one write, told to everybody, or with a request to be acknowledged */
    BR_KV_ANNOUNCE,  /* there is such a write, too large for a datagram: who lacks it sends BR_KV_WANT */
    BR_KV_ACK,       /* a write that asked for it is held (durably, where there is a disk) */
    BR_KV_WANT,      /* send me these keys, of which I hold these dots */
    BR_KV_KEYS,      /* these keys as I hold them, and which of your dots are gone here */
    BR_KV_DIGEST,    /* what I hold in a few words */
    BR_KV_CONTEXT,   /* my whole context, as of this moment or an earlier one of the session */
    BR_KV_BRANCHES,  /* branches of my hash tree */
    BR_KV_LEAVES,    /* keys below branches */
    BR_KV_EXTENSION, /* enum br_kv_extension */
    BR_KV_ARCHIVE,   /* parts of my archive; only between members that have told each other its sum */
    BR_KV_KIND_END
};

/* The head of a message: its type byte is the caller's. The reader starts behind the type byte; 0: failed. */
void br_kv_write_head(struct br_writer *w, uint8_t type, enum br_kv_kind kind);
enum br_kv_kind br_kv_read_head(struct br_reader *r);

/* BR_KV_WRITE: this, then br_kv_write_item() with the key. ack 0: no acknowledgement is wanted. */
struct br_kv_tell {
    uint64_t ack; /* the sender's number for it, below 2^32 */
};
void br_kv_read_tell(struct br_reader *r, struct br_kv_tell *tell);
void br_kv_write_tell(struct br_writer *w, const struct br_kv_tell *tell);

struct br_kv_announce {
    struct bruit_bytes key;
    struct br_kv_dot dot;
    uint32_t size; /* of the value */
};
void br_kv_read_announce(struct br_reader *r, struct br_kv_announce *announce);
void br_kv_write_announce(struct br_writer *w, const struct br_kv_announce *announce);

struct br_kv_ack {
    uint64_t ack;
    struct br_kv_dot dot; /* of the write */
    uint8_t status;       /* 0: held; else an enum of the module's why not */
};
void br_kv_read_ack(struct br_reader *r, struct br_kv_ack *ack);
void br_kv_write_ack(struct br_writer *w, const struct br_kv_ack *ack);

/*
 * All messages of a comparison (WANT to ARCHIVE) begin with the session: a number that the side which began it chose; 0
 * outside of a comparison.
 */
struct br_kv_session {
    uint64_t id;   /* below 2^32 */
    uint8_t flags; /* the module's: who is answered, what is last */
};
void br_kv_read_session(struct br_reader *r, struct br_kv_session *session);
void br_kv_write_session(struct br_writer *w, const struct br_kv_session *session);

/*
 * BR_KV_EXTENSION has session 0 with the flag for a push, the name, and one of these bytes. A member ignores
 * bytes that it does not know.
 */
enum br_kv_extension {
    BR_KV_OFFER = 1, /* a dot: the sender's log has the writes of that actor up to this one */
    BR_KV_PULL,      /* a position with the bytes wanted */
    BR_KV_BATCH,     /* the position of the pull with the newest counter of the log, then writes with keys */
    BR_KV_FULL,      /* two bytes: the limit at which the named member refuses writes, and the hops left */
    BR_KV_CLOCK,     /* a byte, 1 if an answer is wanted; the wall time in seconds */
    /* 6 is reserved: a member of 0.7 answers it. */
    BR_KV_FLOOD = 7, /* a number; a byte, 1 if more follows; the name of a member without a link; writes with keys */
    BR_KV_FLOOD_RECEIPT, /* that number; a byte, 1 if the disk is behind */
    BR_KV_FLOOD_DETOUR,  /* an actor, whose writes the receiver shall send to the other zones; then as BR_KV_FLOOD */
    BR_KV_COPIES,        /* a byte, 1 if the sender gossips its writes; writes of one actor with keys */
    BR_KV_COPIES_HELD,   /* that actor; pairs of numbers: the first and the last counter of a run that is held */
};

struct br_kv_position {
    struct br_kv_dot after; /* its counter may be 0 */
    uint64_t extent;        /* PULL: bytes; BATCH: a counter */
};
void br_kv_read_position(struct br_reader *r, struct br_kv_position *position);
void br_kv_write_position(struct br_writer *w, const struct br_kv_position *position);

/* An item of WANT: a key by name, or by hash when the name is not known (all keys of that hash are meant). */
struct br_kv_want {
    struct bruit_bytes key; /* empty: by hash */
    uint64_t hash;
    const struct br_kv_dot *dots; /* what we hold of it, tombstones included */
    uint32_t dot_count;           /* at most BR_KV_SIBLINGS_MAX */
};
void br_kv_read_want(struct br_reader *r, struct br_kv_want *want, struct br_kv_dot *dots);
void br_kv_write_want(struct br_writer *w, const struct br_kv_want *want);

/*
 * An item of KEYS begins with this and goes on with `sibling_count` writes without the key. `gone`: dots that the
 * other side said it holds, which we have seen and do not hold any more.
 */
struct br_kv_key_head {
    struct bruit_bytes key;
    const struct br_kv_dot *gone;
    uint32_t gone_count;    /* at most BR_KV_SIBLINGS_MAX */
    uint32_t sibling_count; /* at most BR_KV_SIBLINGS_MAX */
};
void br_kv_read_key_head(struct br_reader *r, struct br_kv_key_head *head, struct br_kv_dot *gone);
void br_kv_write_key_head(struct br_writer *w, const struct br_kv_key_head *head);

/* DIGEST. Equal roots: equal stores. Equal contexts: nothing to learn. Equal actors: CONTEXT may leave names out. */
struct br_kv_digest {
    uint64_t root;
    uint64_t context;
    uint64_t actors;
    uint64_t salt; /* for the short hashes of this session */
    uint64_t key_count;
};
void br_kv_read_digest(struct br_reader *r, struct br_kv_digest *digest);
void br_kv_write_digest(struct br_writer *w, const struct br_kv_digest *digest);

/* A branch: the keys whose hash begins with the first `depth` (0 to 16) half bytes of `prefix`; the rest is 0. */
struct br_kv_path {
    uint64_t prefix;
    uint8_t depth;
};
/* Child 0 to 15 of a path whose depth is below 16. Does the hash of a key lie below the path? */
struct br_kv_path br_kv_path_child(struct br_kv_path path, uint32_t child);
bool br_kv_path_has(struct br_kv_path path, uint64_t hash);
void br_kv_read_path(struct br_reader *r, struct br_kv_path *path);
void br_kv_write_path(struct br_writer *w, struct br_kv_path path);

/* Short hashes have 48 bits: why so many, module/kv/store/tree.h says. */
#define BR_KV_SHORT_MASK ((UINT64_C(1) << 48) - 1)

/*
 * An item of BRANCHES: the children of `path` that are not empty, with their short hashes (salted, see
 * module/kv/store/tree.h).
 */
struct br_kv_branch {
    struct br_kv_path path; /* depth below 16 */
    uint64_t key_count;     /* below path in all */
    uint16_t present;       /* bit i: child i is not empty */
    uint64_t hashes[16];    /* of those present; else 0 */
};
void br_kv_read_branch(struct br_reader *r, struct br_kv_branch *branch);
void br_kv_write_branch(struct br_writer *w, const struct br_kv_branch *branch);

/* An item of LEAVES begins with this, and goes on with `key_count` leaves of it in ascending order of hash. */
struct br_kv_leaf_head {
    struct br_kv_path path;
    uint32_t key_count; /* at most BR_KV_LEAVES_MAX */
};
#define BR_KV_LEAVES_MAX 256
struct br_kv_leaf {
    uint64_t hash;  /* of the key: below the path, of which the bytes repeat nothing */
    uint64_t state; /* the short hash of its siblings */
};
void br_kv_read_leaf_head(struct br_reader *r, struct br_kv_leaf_head *head);
void br_kv_write_leaf_head(struct br_writer *w, const struct br_kv_leaf_head *head);
void br_kv_read_leaf(struct br_reader *r, struct br_kv_path path, struct br_kv_leaf *leaf);
void br_kv_write_leaf(struct br_writer *w, struct br_kv_path path, const struct br_kv_leaf *leaf);

/*
 * One actor of a context, in a CONTEXT message or in the record "c" on disk: all dots up to `base`, and `run_count`
 * runs above it, which follow (each from - to, both included, ascending, apart from each other and from base). The
 * whole of it is read and written by module/kv/store/context.h; names may be left out in a message to somebody with
 * the same actors.
 */
struct br_kv_actor_item {
    uint64_t actor;
    uint64_t base;
    uint32_t run_count;
    bool is_retired; /* only old disks have it, and nobody heeds it */
};
struct br_kv_run {
    uint64_t from;
    uint64_t to;
};
void br_kv_read_actor(struct br_reader *r, bool has_name, struct br_kv_actor_item *item);
void br_kv_write_actor(struct br_writer *w, bool has_name, const struct br_kv_actor_item *item);
/* `after`: the end of what is covered before this run. */
void br_kv_read_run(struct br_reader *r, uint64_t after, struct br_kv_run *run);
void br_kv_write_run(struct br_writer *w, uint64_t after, struct br_kv_run run);

/* ---- records of the store on disk ---------------------------------------------------------------------- */

/* Under "k" + key: this, then the siblings as writes without the key (past: what they replace that is not yet seen). */
struct br_kv_key_record {
    uint64_t saved_ms;      /* wall time of saving: what is left of a ttl goes on from there; the module's */
    uint32_t sibling_count; /* at most BR_KV_SIBLINGS_MAX */
};
void br_kv_read_key_record(struct br_reader *r, struct br_kv_key_record *record);
void br_kv_write_key_record(struct br_writer *w, const struct br_kv_key_record *record);

/* The record "a" of old disks. After it come the earlier actors of the store, with their last seen writes. */
struct br_kv_actor_record {
    uint64_t actor;
    uint64_t counter;   /* of the last own write that another member has seen */
    uint64_t synced_ms; /* wall time of the last completed comparison, or of the first record; 0: unknown */
};
void br_kv_read_actor_record(struct br_reader *r, struct br_kv_actor_record *record);
void br_kv_write_actor_record(struct br_writer *w, const struct br_kv_actor_record *record);
void br_kv_read_name(struct br_reader *r, struct br_kv_dot *seen); /* its counter may be 0 */
void br_kv_write_name(struct br_writer *w, struct br_kv_dot seen);

#endif
