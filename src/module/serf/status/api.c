/*
 * Serf's member status: the functions of <bruit/status.h> that read it.
 */
#include "module/serf/parts.h"
#include "module/serf/status/core.h"

int bruit_status_event(const struct bruit_event *event, struct bruit_status_member *out)
{
    struct bruit_bytes *const texts[] = {&out->name, &out->meta};
    return br_parts_read(event, BRUIT_EVENT_STATUS, out, sizeof *out, texts, 2);
}

const char *bruit_status_text(enum bruit_status status)
{
    static const char *const texts[] = {"none", "alive", "leaving", "left", "failed"};
    return (unsigned)status < sizeof texts / sizeof texts[0] ? texts[status] : "none";
}

int bruit_status_configure(struct bruit_engine *engine, const struct bruit_status_options *options)
{
    struct br_status *s = br_status_of(engine);
    if (s == NULL)
        return BRUIT_ENOENT;
    if (options->struct_size != sizeof *options)
        return BRUIT_EINVAL;
    s->options = *options;
    return 0;
}

bruit_time bruit_status_reconnect_timeout(const struct bruit_engine *engine)
{
    const struct br_status *s = br_status_of(engine);
    return s == NULL ? 0 : s->options.reconnect_timeout;
}

int bruit_status_get(const struct bruit_engine *engine, bruit_node node, struct bruit_status_info *out)
{
    const struct br_status *s = br_status_of(engine);
    uint32_t entry = s == NULL ? BR_ROLL_NONE : br_roll_of_node(&s->roll, node);
    if (entry == BR_ROLL_NONE)
        return BRUIT_ENOENT;
    const struct br_roll_entry *e = &s->roll.entries[entry];
    *out = (struct bruit_status_info){(enum bruit_status)e->status, e->status_time, br_roll_gone_at(e)};
    return 0;
}

size_t bruit_status_count(const struct bruit_engine *engine)
{
    const struct br_status *s = br_status_of(engine);
    return s == NULL ? 0 : br_roll_count(&s->roll);
}

bool bruit_status_next(const struct bruit_engine *engine, size_t *position, struct bruit_status_member *out)
{
    const struct br_status *s = br_status_of(engine);
    if (s == NULL)
        return false;
    while (*position < s->roll.used) {
        uint32_t entry = (uint32_t)(*position)++;
        if (!s->roll.entries[entry].used)
            continue;
        br_roll_describe(&s->roll, entry, out);
        return true;
    }
    return false;
}

int bruit_status_find(const struct bruit_engine *engine, struct bruit_bytes name,
                      struct bruit_status_member *out)
{
    const struct br_status *s = br_status_of(engine);
    uint32_t entry = s == NULL ? BR_ROLL_NONE : br_roll_find(&s->roll, name);
    if (entry == BR_ROLL_NONE)
        return BRUIT_ENOENT;
    br_roll_describe(&s->roll, entry, out);
    return 0;
}

void bruit_status_witness(struct bruit_engine *engine, uint64_t seen)
{
    struct br_status *s = br_status_of(engine);
    if (s != NULL)
        br_lamport_witness(&s->clock, seen);
}

size_t bruit_status_queued(const struct bruit_engine *engine)
{
    const struct br_status *s = br_status_of(engine);
    return s == NULL ? 0 : bruit_host_queued(s->host, 0);
}

void bruit_status_counts(const struct bruit_engine *engine, struct bruit_status_counts *out)
{
    const struct br_status *s = br_status_of(engine);
    *out = (struct bruit_status_counts){0};
    if (s == NULL)
        return;
    out->member_time = s->clock.time;
    out->members = br_roll_count(&s->roll);
    out->failed = s->roll.count[BRUIT_STATUS_FAILED];
    out->left = s->roll.count[BRUIT_STATUS_LEFT];
}
