/*
 * The bytes of a link (docs/spec/wire/links.md).
 *
 * Each side first sends a hello, as the one message of an ordinary stream, so labels and keys apply. Records follow:
 *
 *     record   sealed:u8  size:u24  body[size]       the body is frames, or their envelope (seal.h)
 *     frame    type:u8  channel:u8  size:u16  payload[size]
 *
 * An envelope also authenticates the record's head, the nonces of both hellos and the number of the record. So nobody
 * can replay, reorder or reflect a record.
 *
 * An invitation to dial is a message in a datagram. A name is its size in one byte, and its bytes.
 *
 *     50  stalled:u32  from:name  to:name
 */
#ifndef BR_LINK_WIRE_H
#define BR_LINK_WIRE_H

#include "codec/wire.h"

#define BR_LINK_NONCE_SIZE 16
#define BR_LINK_CHANNELS_MAX 16
#define BR_LINK_CHANNEL_NAME_MAX 64
#define BR_LINK_CHANNELS_SIZE_MAX (BR_LINK_CHANNELS_MAX * (2 + BR_LINK_CHANNEL_NAME_MAX))
/* Two member names, the list of channels, and 192 bytes for the MessagePack field names and the other fields. */
#define BR_LINK_HELLO_SIZE_MAX (2 * BRUIT_NAME_MAX + BR_LINK_CHANNELS_SIZE_MAX + 192)

#define BR_LINK_HEAD_SIZE 4 /* of a record, and of a frame */
#define BR_LINK_RECORD_MAX 65536
#define BR_LINK_FRAMES_MAX (BR_LINK_RECORD_MAX - BR_LINK_HEAD_SIZE - BR_SEAL_OVERHEAD_V1)
/* A sealed record with nothing but a bye. */
#define BR_LINK_BYE_SIZE_MAX (2 * BR_LINK_HEAD_SIZE + 1 + BR_SEAL_OVERHEAD_V1)

enum br_link_purpose { BR_LINK_WATCH, BR_LINK_DATA };

/* Why an answer ends the link. */
enum br_link_refusal {
    BR_LINK_WELCOME,
    BR_LINK_NOT_ME,   /* the hello is meant for another member */
    BR_LINK_UNKNOWN,  /* the dialler is no live member here, or its name has another address */
    BR_LINK_UNWANTED, /* the member takes no links of this purpose */
    BR_LINK_CROSSED,  /* the member is dialling too, and its link wins */
    BR_LINK_FULL,
};

struct br_link_hello {
    struct bruit_bytes from;
    struct bruit_bytes to;
    struct bruit_bytes nonce;
    struct bruit_bytes channels; /* number:u8 size:u8 name[size], for each */
    struct bruit_bytes addr;     /* that the dialler advertises, with `port`; may be empty */
    uint32_t life;               /* of `from` */
    uint32_t more;               /* of `from` */
    uint32_t known_life;         /* of `to`, as `from` knows it */
    uint32_t known_incarnation;
    uint16_t port;
    uint8_t purpose;
    uint8_t refusal;
    uint8_t receipts; /* always 1: without it, a member of 0.7 sends no receipts */
};

/* Returns 0, or BRUIT_EFORMAT. `body` follows the type byte. */
int br_link_hello_decode(struct br_link_hello *out, struct bruit_bytes body);
void br_link_hello_encode(struct br_writer *w, const struct br_link_hello *hello);

struct br_link_invitation {
    struct bruit_bytes from;
    struct bruit_bytes to;
    uint32_t stalled; /* the ID of the link that the sender wants replaced; 0 if it has none */
};

/* Returns 0, or BRUIT_EFORMAT. `body` follows the type byte; further bytes are ignored. */
int br_link_invitation_decode(struct br_link_invitation *out, struct bruit_bytes body);
void br_link_invitation_encode(struct br_writer *w, const struct br_link_invitation *invitation);

/* Reads the next entry of `channels`; false at their end, or if the reader has failed. */
bool br_link_channel_read(struct br_reader *r, uint8_t *number, struct bruit_bytes *name);
void br_link_channel_write(struct br_writer *w, uint8_t number, struct bruit_bytes name);

/* A reader skips the types that it does not know. */
enum br_link_frame_type {
    BR_LINK_PIECE,   /* a part of a message */
    BR_LINK_LAST,    /* its last part */
    BR_LINK_CREDIT,  /* u32: the receiver may send that many more bytes on the channel */
    BR_LINK_WANT,    /* u8: whether the sender needs the link. The first frame of each side */
    BR_LINK_BYE,     /* u8: 1 before a restart, 2 for an idle link. The sender closes the link on purpose */
    BR_LINK_RECEIPT, /* u32: the records that the sender has read. u8: 1 if it asks for a receipt at once */
    BR_LINK_RESUME,  /* u8 as in a want, and a struct br_link_resume. The first frame, in place of the want */
    BR_LINK_NOTE,    /* a whole message whose receipt is unhurried. */
    BR_LINK_TRIAL,   /* u8: the step of a trial of the line. u32: microseconds. Padding may follow; see trial.c */
};

/* The link replaces an older one. */
struct br_link_resume {
    uint32_t older;    /* its ID */
    uint32_t read;     /* the records that the sender has read on it; it reads no more */
    uint16_t channels; /* by bit, in the sender's numbers: those that it can continue */
};

struct br_link_frame {
    uint8_t type;
    uint8_t channel; /* the sender's number for it */
    struct bruit_bytes payload;
};

/* False at the end, or if the reader has failed. */
bool br_link_frame_read(struct br_reader *r, struct br_link_frame *out);
void br_link_frame_write(struct br_writer *w, const struct br_link_frame *frame);

/* One direction of a link. */
struct br_link_cipher {
    uint8_t nonces[2 * BR_LINK_NONCE_SIZE]; /* the sender's, then the receiver's */
    uint64_t count;                         /* of the records so far */
};

/* The size of the record that begins with these BR_LINK_HEAD_SIZE bytes; 0 if it cannot be one. */
size_t br_link_record_size(const uint8_t *head);
/* Where the frames of a record begin. */
size_t br_link_record_lead(const struct br_wire *wire);
/*
 * Completes a record whose frames of `size` bytes stand behind the lead. `record` has BR_SEAL_TAG more bytes. Returns
 * its size, or 0 if entropy or cipher failed.
 */
size_t br_link_record_finish(const struct br_wire *wire, struct br_link_cipher *cipher, uint8_t *record, size_t size);
/*
 * Opens a whole record. *frames points into it or into the scratch. Returns 0, BRUIT_ENOMEM, or BRUIT_EKEY with the
 * reason in *drop.
 */
int br_link_record_open(const struct br_wire *wire, struct br_scratch *scratch, struct br_link_cipher *cipher,
                        struct bruit_bytes record, struct bruit_bytes *frames, enum bruit_drop *drop);

#endif
