/*
 * The tag `rc_tm`, with which a member asks to be forgotten sooner after its failure
 * (docs/internals/decisions/0127-forgotten-sooner.md). Name and format are Consul's.
 */
#include "base/text.h"
#include "module/serf/status/core.h"

/* Returns false if the member has the tag, and its value is no duration. */
static bool read_timeout_tag(const struct br_status *s, uint32_t entry, bruit_time *timeout)
{
    struct bruit_status_member member;
    struct bruit_bytes text, bad_unit;
    br_roll_describe(&s->roll, entry, &member);
    *timeout = 0;
    return !br_serf_tags_find(member.meta, BR_TIMEOUT_TAG, &text) || br_duration_read(timeout, text, &bad_unit);
}

uint32_t br_timeout_tag_seconds(const struct br_status *s, uint32_t entry)
{
    bruit_time timeout;
    if (!read_timeout_tag(s, entry, &timeout))
        return 0;
    return (uint32_t)br_time_min((timeout + BRUIT_SECOND - 1) / BRUIT_SECOND, UINT32_MAX);
}

void br_timeout_tag_check(const struct br_status *s, uint32_t entry)
{
    bruit_time timeout;
    if (br_status_is_self(s, entry) && !read_timeout_tag(s, entry, &timeout))
        BR_TRACE(s->tracer, module_warning, .name = "status",
                 .text = br_bytes_text("The tag rc_tm has no effect: write a duration such as 90s or 5m"));
}
