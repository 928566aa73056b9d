/* The state that all parts of an engine share; see core.h. */
#include "member/core.h"

#include "base/check.h"
#include "codec/addr.h"

static struct bruit_addr long_addr(const struct br_fragment *fragment)
{
    struct bruit_addr addr;
    if (br_addr_make(&addr, br_fragment_addr(fragment), fragment->port) != 0)
        return (struct bruit_addr){0};
    return br_addr_unmapped(&addr);
}

/* Nearly always IPv4, written where it is wanted: to copy it once more would take longer than all the rest. */
struct bruit_addr br_core_addr(const struct br_core *core, uint32_t slot)
{
    BR_ASSERT_SLOW(br_view_is_known(&core->view, slot));
    const struct br_fragment *fragment = br_core_fragment(core, slot);
    struct bruit_bytes ip = br_fragment_addr(fragment);
    if (BR_UNLIKELY(ip.size != 4))
        return long_addr(fragment);
    return (struct bruit_addr){
        .ip = {ip.data[0], ip.data[1], ip.data[2], ip.data[3]}, .port = fragment->port, .size = 4};
}

int br_core_describe(const struct br_core *core, bruit_node node, struct bruit_member *out)
{
    const struct br_fragment *fragment = br_core_fragment(core, node);
    *out = (struct bruit_member){.node = node,
                                 .state = (enum bruit_state)core->view.state[node],
                                 .incarnation = core->view.incarnation[node],
                                 .since = core->view.since[node],
                                 .name = br_fragment_name(fragment),
                                 .meta = br_fragment_meta(fragment),
                                 .is_self = node == core->self,
                                 .evidence = br_cause_evidence(core->view.cause[node])};
    if (out->state == BRUIT_DEAD)
        out->cause = br_cause_kind(core->view.cause[node]);
    if (out->state == BRUIT_DEAD && out->cause == BRUIT_CAUSE_NONE)
        out->cause = BRUIT_CAUSE_SILENT;
    if (br_core_watches(core))
        out->life = br_life_number(out->is_self ? core->life : core->view.life[node]);
    memcpy(out->versions, br_fragment_vsn(fragment).data, sizeof out->versions);
    if (core->config.detector == BRUIT_DETECTOR_SWIM && out->versions[BR_VSN_PMAX] == BR_VERSION_BRUIT)
        out->versions[BR_VSN_PMAX] = BR_PROTOCOL_MAX; /* only a mark for other engines: clients of Serf expect 5 */
    return br_addr_make(&out->addr, br_fragment_addr(fragment), fragment->port);
}
