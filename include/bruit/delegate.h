/*
 * A module for clusters of plain memberlist programs (bruit_config_memberlist()): the broadcasts and the state of
 * memberlist's Delegate, as bytes that only the programs understand. Since 0.3.
 *
 *     in memberlist          here
 *     GetBroadcasts          bruit_delegate_broadcast()
 *     LocalState             bruit_delegate_set_state()
 *     MergeRemoteState       BRUIT_EVENT_DELEGATE_STATE
 *     NodeMeta               config.meta, bruit_set_meta()
 *     NotifyMsg              the inbox of <bruit/direct.h>, which also has SendReliable
 *
 * Do not combine it with Serf's modules, which use the same parts of the protocol.
 */
#ifndef BRUIT_DELEGATE_H
#define BRUIT_DELEGATE_H

#include <bruit/engine.h>
#include <bruit/module.h>

#ifdef __cplusplus
extern "C" {
#endif

/* For bruit_config.modules. */
BRUIT_API extern const struct bruit_module bruit_delegate_module;

/*
 * A sync has brought another member's state in `data`; `changes` is 1 if the sync was a join. The event comes only
 * after the first bruit_delegate_set_state().
 */
#define BRUIT_EVENT_DELEGATE_STATE (BRUIT_EVENT_MODULE + 96)

#define BRUIT_DELEGATE_STATE_MAX 20971520 /* memberlist's limit */

/*
 * Sets the state that each sync carries from now on; it is copied, and may be empty. Returns 0, or
 *   BRUIT_ETOOBIG  more than BRUIT_DELEGATE_STATE_MAX bytes
 *   BRUIT_ENOENT   the engine has no delegate module
 *   BRUIT_ENOMEM
 */
BRUIT_API int bruit_delegate_set_state(struct bruit_engine *engine, struct bruit_bytes state);

/*
 * Gossips `message` (copied) to a few members. As in memberlist, it may arrive several times or never, and reaches a
 * large cluster only if each program broadcasts what is new to it. Returns 0, or
 *   BRUIT_EINVAL   the message is empty
 *   BRUIT_ETOOBIG  it does not fit into a datagram: some 1,300 bytes do
 *   BRUIT_EFULL    BRUIT_QUEUE_MAX broadcasts wait
 *   BRUIT_ENOENT   the engine has no delegate module
 *   BRUIT_ENOMEM
 */
BRUIT_API int bruit_delegate_broadcast(struct bruit_engine *engine, struct bruit_bytes message,
                                       bruit_time now);

#ifdef __cplusplus
}
#endif

#endif
