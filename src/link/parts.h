/* What the files of link/ do for each other. */
#ifndef BR_LINK_PARTS_H
#define BR_LINK_PARTS_H

#include "link/link.h"

/* ---- table.c ---- */

/* Adds a link in the stage OWED; NULL without room or memory. */
struct br_link *br_link_new(struct br_links *links, uint32_t slot, enum br_link_purpose purpose);
/* Begins a stage before UP, with its timeout. */
void br_link_enter(struct br_links *links, struct br_link *link, enum br_link_stage stage);
/* The first record has come. */
void br_link_confirm(struct br_links *links, struct br_link *link);
/* Starts or stops the timer of a link that is up, after a change of wants or some traffic. */
void br_link_review(struct br_links *links, struct br_link *link);
/* We close it: says bye if the other side can read one, and tells the listener. */
void br_link_close(struct br_links *links, struct br_link *link, enum br_link_end end, int error);
/* Closes the data link of this direction that has been idle for longest. False if each is wanted or busy. */
bool br_links_close_idle(struct br_links *links, bool is_dialled);
/* The same as br_link_close() for what the other side did wrong, which is counted. */
void br_link_drop(struct br_links *links, struct br_link *link, enum bruit_drop reason);
/* Adds bytes to `in`: 0, or BRUIT_ENOMEM. */
int br_link_keep(struct br_links *links, struct br_link *link, struct bruit_bytes bytes);

/* ---- greeting.c ---- */

/* The stream is open: writes our hello. Returns 0, or an error. */
int br_link_greet(struct br_links *links, struct br_link *link);
/* Bytes of their answer have come. */
void br_link_read_answer(struct br_links *links, struct br_link *link, struct bruit_bytes bytes);
void br_link_free_answer(struct br_links *links, struct br_link *link);

/* ---- traffic.c ---- */

/* Makes the channels that both sides have: 0, or BRUIT_ENOMEM. */
int br_link_match_channels(struct br_links *links, struct br_link *link, struct bruit_bytes theirs);
void br_link_free_channels(struct br_links *links, struct br_link *link);
void br_link_read_records(struct br_links *links, struct br_link *link, struct bruit_bytes bytes);
/* Writes what is owed into `out`, which stays empty if nothing is. Returns 0, BRUIT_ENOMEM or BRUIT_EIO. */
int br_link_write_record(struct br_links *links, struct br_link *link);
/* Tells the listener of the channels that have room again. */
void br_link_tell_writable(struct br_links *links, struct br_link *link);
bool br_link_has_queued(const struct br_links *links, const struct br_link *link);

#endif
