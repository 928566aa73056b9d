/* What the files of link/ do for each other. */
#ifndef BR_LINK_PARTS_H
#define BR_LINK_PARTS_H

#include "link/link.h"

/* A receiver renews the credit of a channel whenever it has consumed this many bytes. Part of the wire. */
#define BR_LINK_CREDIT_STEP 262144
/* 10 MB a second at a round trip of 100 ms. Part of the wire: each side starts with it. */
#define BR_LINK_CREDIT_FIRST 1048576
#define BR_LINK_RECEIPT_SIZE 5

static inline bool br_link_has_channel(const struct br_link *link, unsigned channel)
{
    return link->common >> channel & 1;
}

static inline size_t br_size_min(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* The dialler sends the first record, and nobody reads a superseded link. */
static inline bool br_link_may_write(const struct br_link *link)
{
    return link->stage == BR_LINK_UP ? !link->is_superseded : link->stage == BR_LINK_CONFIRMING && link->is_dialled;
}

/* Names a link on both of its sides. */
static inline uint32_t br_link_id(const struct br_link *link)
{
    return (br_load_u32(link->sending.nonces) ^ br_load_u32(link->receiving.nonces)) | 1;
}

/* Compares two counts of records, which wrap around. */
static inline bool br_link_is_later(uint32_t count, uint32_t other)
{
    return count != other && count - other < UINT32_MAX / 2;
}

/* ---- table.c ---- */

void br_link_set_timer(struct br_links *links, bruit_time *timer, bruit_time delay);
/* Also takes the timer out of the table's deadline, or the driver would wake the engine for nothing. */
void br_link_cancel_timer(struct br_links *links, bruit_time *timer);
/* A link with this member in a stage from `first` to UP, or NULL. */
struct br_link *br_links_find(const struct br_links *links, uint32_t slot, unsigned purpose, enum br_link_stage first);
/* A link with this member that is not up yet, or NULL. */
struct br_link *br_links_find_unfinished(const struct br_links *links, uint32_t slot, enum br_link_purpose purpose);
/* Begins a link with a live member; NULL without room or memory. */
struct br_link *br_link_dial(struct br_links *links, uint32_t slot, enum br_link_purpose purpose);
/* Adds a link in the stage OPENING; NULL without room or memory. */
struct br_link *br_link_new(struct br_links *links, uint32_t slot, enum br_link_purpose purpose);
/* Begins a stage before UP, with its timeout. */
void br_link_enter(struct br_links *links, struct br_link *link, enum br_link_stage stage);
/* The first frame has come. `resume` is NULL unless that frame continues an older link. */
void br_link_confirm(struct br_links *links, struct br_link *link, const struct br_link_resume *resume);
/* Starts or stops the timer of a link that is up, after a change of wants or some traffic. */
void br_link_review(struct br_links *links, struct br_link *link);
/* Detaches the link from its member, and tells the listener unless another link stands in for it. */
void br_link_detach(struct br_links *links, struct br_link *link, enum br_link_stage stage, enum br_link_end end,
                    int error);
/* Takes the link out of the table. The driver has no stream of it any more. */
void br_link_free(struct br_links *links, struct br_link *link);
/* Closes the link from our side: says bye if the other side can read one, and tells the listener. */
void br_link_close(struct br_links *links, struct br_link *link, enum br_link_end end, int error);
/* Closes the data link of this direction that has been idle for longest. False if each is wanted or busy. */
bool br_links_close_idle(struct br_links *links, bool is_dialled);
/* The other side has sent something invalid. Counts that, and closes the link. */
void br_link_drop(struct br_links *links, struct br_link *link, enum bruit_drop reason);

/* ---- wants.c ---- */

/* A link or a dial for this want has ended with `error`. */
void br_links_plan_redial(struct br_links *links, struct br_link_want *want, int error);
/* Dials for each want whose pause is over. */
void br_links_dial_wants(struct br_links *links);

/* ---- stream.c ---- */

/* Adds bytes to `in`: 0, or BRUIT_ENOMEM. */
int br_link_keep(struct br_links *links, struct br_link *link, struct bruit_bytes bytes);

/* ---- greeting.c ---- */

/* The stream is open: writes our hello. Returns 0, or an error. */
int br_link_greet(struct br_links *links, struct br_link *link, bool offers_tls);
/* Bytes of their answer have come. */
void br_link_read_answer(struct br_links *links, struct br_link *link, struct bruit_bytes bytes);
void br_link_free_answer(struct br_links *links, struct br_link *link);

/* ---- traffic.c ---- */

/* Makes the channels that both sides have: 0, or BRUIT_ENOMEM. */
int br_link_match_channels(struct br_links *links, struct br_link *link, struct bruit_bytes theirs);
void br_link_free_channels(struct br_links *links, struct br_link *link);
/* Frees the frames that we have sent in the first `read` records. */
void br_link_free_receipted(struct br_links *links, struct br_channel *channel, uint32_t read);
/* Writes what is owed into `out`, which stays empty if nothing is. Returns 0, BRUIT_ENOMEM or BRUIT_EIO. */
int br_link_write_record(struct br_links *links, struct br_link *link);
/* Writes the bye as `out`, which stays empty only if entropy or cipher fail. */
void br_link_write_bye(struct br_link *link);
/* Tells the listener of the channels that have room again. */
void br_link_tell_writable(struct br_links *links, struct br_link *link);
bool br_link_has_queued(const struct br_links *links, const struct br_link *link);
/* Makes our first frame on `link` say how much of `older` we have read. */
void br_link_offer_resume(struct br_link *link, const struct br_link *older);
/* Moves the channels that resume from `older` to `link`, and queues again what the other side has not read. */
void br_link_move_channels(struct br_links *links, struct br_link *link, struct br_link *older,
                           const struct br_link_resume *theirs);

/* For br_links_verify(): the queues agree with their counts, and what can go is announced to the driver. */
void br_link_verify_channels(const struct br_links *links, const struct br_link *link);

/* ---- receive.c ---- */

void br_link_read_records(struct br_links *links, struct br_link *link, struct bruit_bytes bytes);

/* ---- stall.c ---- */

/* Plans our receipt, because the other side has sent data or has asked for one. */
void br_link_owe_receipt(struct br_links *links, struct br_link *link, enum br_link_haste haste);
/* Has a receipt waited so long that it should go with a record that we write anyway? */
bool br_link_receipt_has_waited(const struct br_links *links, const struct br_link *link);
/* The record that we have just written needs a receipt. */
void br_link_await(struct br_links *links, struct br_link *link, enum br_link_haste haste);
/* Bytes have come on a link that is up. */
void br_link_heard(struct br_links *links, struct br_link *link);
/* Finds out whether a data link that is up still delivers. */
void br_link_check(struct br_links *links, struct br_link *link);
/* The link no longer delivers. Dials its replacement, or closes the link if that has failed for too long. */
void br_link_stall(struct br_links *links, struct br_link *link);
/* They have welcomed our `link`, which will take the place of `older`. */
void br_link_supersede(struct br_links *links, struct br_link *link, struct br_link *older);
/* For a link that is up. */
void br_link_tick_stall(struct br_links *links, struct br_link *link);

/* ---- stagger.c ---- */

/* A want has come on this link, or ours has changed. */
void br_link_stagger(struct br_links *links, struct br_link *link);
void br_link_tick_stagger(struct br_links *links, struct br_link *link);

/* ---- trial.c ---- */

/* Room for the frame that we owe; 0 if there is none. */
size_t br_link_trial_size(const struct br_link *link);
/* Writes that frame. It must precede the receipt in its record, and no piece may follow it. */
void br_link_write_trial(struct br_link *link, struct br_writer *w);
void br_link_take_trial(struct br_links *links, struct br_link *link, struct bruit_bytes payload);
void br_link_note_trial_receipt(struct br_links *links, struct br_link *link);

/* ---- invite.c ---- */

void br_link_plan_invitation(struct br_links *links, struct br_link *link);
void br_link_tick_invitation(struct br_links *links, struct br_link *link);
/* The kernel has ended our dial. Returns whether the link stays for a moment, without a stream, and invites. */
bool br_link_wait_for_guest(struct br_links *links, struct br_link *link, int error);
/* Should this dial of ours give way to one of theirs, whichever name is smaller? */
bool br_link_is_hopeless(const struct br_link *link);

#endif
