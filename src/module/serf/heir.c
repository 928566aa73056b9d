/* The search for an heir of the user events; see heir.h. */
#include "module/serf/heir.h"

#include "base/bytes.h"
#include "base/check.h"
#include "base/time.h"
#include "codec/msgpack.h"
#include "module/host.h"

/* How long a sync may be without an answer before the next one begins. The pause doubles up to the second value. */
#define HEIR_PAUSE_MIN (100 * BRUIT_MILLISECOND)
#define HEIR_PAUSE_MAX (1600 * BRUIT_MILLISECOND)

int br_heir_export(struct bruit_host *host, struct bruit_document *document)
{
    uint8_t buffer[BRUIT_NAME_MAX + 8];
    struct br_writer w;
    if (!bruit_is_stopping(bruit_host_engine(host)))
        return 0;
    br_writer_init(&w, buffer, sizeof buffer);
    br_mp_write_str(&w, br_host_self(host).name);
    BR_ASSERT(!w.failed);
    return bruit_document_write(document, br_writer_bytes(&w));
}

static bool may_inherit_events(const struct br_heir_search *search, const struct bruit_host *host,
                               bruit_node node)
{
    for (uint32_t i = 0; i < search->passed_count; i++)
        if (search->passed[i] == node)
            return false;
    return bruit_host_is_staying(host, node);
}

void br_heir_merge(struct br_heir_search *search, struct bruit_host *host, const struct bruit_document *document,
                   uint64_t clock)
{
    const struct bruit_engine *engine = bruit_host_engine(host);
    struct br_reader r;
    if (!bruit_is_stopping(engine))
        return;
    br_reader_init(&r, bruit_document_find(document, "Stopping"));
    if (br_reader_left(&r) == 0) {
        bruit_node node = br_host_answerer(host);
        search->is_found |= node != 0 && clock >= search->clock && may_inherit_events(search, host, node);
        return;
    }
    bruit_node node = bruit_member_find(engine, br_mp_read_bytes(&r));
    if (node != 0 && may_inherit_events(search, host, node) && search->passed_count < BR_HEIR_PASSED_MAX) {
        search->passed[search->passed_count++] = node;
        search->ask_at = search->pause = 0;
    }
}

bool br_heir_is_possible(const struct br_heir_search *search, const struct bruit_host *host)
{
    for (bruit_node node = 0; (node = bruit_member_next(bruit_host_engine(host), node)) != 0;)
        if (may_inherit_events(search, host, node))
            return true;
    return false;
}

/* Each member that may stay is as likely as any other. Suspects count, because they may be the only ones. */
static bruit_node pick_heir(const struct br_heir_search *search, struct bruit_host *host)
{
    bruit_node picked = 0;
    uint64_t seen = 0;
    for (bruit_node node = 0; (node = bruit_member_next(bruit_host_engine(host), node)) != 0;)
        if (may_inherit_events(search, host, node) && bruit_host_random_below(host, ++seen) == 0)
            picked = node;
    return picked;
}

bool br_heir_seek(struct br_heir_search *search, struct bruit_host *host, uint64_t clock)
{
    BR_ASSERT(!search->is_found);
    if (search->passed_count == BR_HEIR_PASSED_MAX)
        return false;
    bruit_node node = bruit_host_now(host) < search->ask_at ? 0 : pick_heir(search, host);
    if (node == 0)
        return true;
    if (search->clock == 0) /* later events are those of others, who have heard that we stop */
        search->clock = clock;
    (void)br_host_ask_heir(host, node); /* without memory: there is a next time */
    search->pause = br_time_min(br_time_max(2 * search->pause, HEIR_PAUSE_MIN), HEIR_PAUSE_MAX);
    search->ask_at = br_time_add(bruit_host_now(host), search->pause);
    return true;
}
