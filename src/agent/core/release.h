/* The release of a member, as far as its traits tell. No message carries a release number. */
#ifndef BR_AGENT_CORE_RELEASE_H
#define BR_AGENT_CORE_RELEASE_H

#include <bruit/member.h>

/*
 * Returns a constant such as "0.4+", or "unknown". It is only a lower bound: older members drop the traits that they do
 * not know, and a later release has all those of ours.
 */
const char *br_release_of(const struct bruit_engine *engine, struct bruit_bytes name);

#endif
