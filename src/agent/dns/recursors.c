/* The order of the recursors; see recursors.h. */
#include "agent/dns/recursors.h"

#include "base/check.h"
#include "codec/addr.h"

/* One lost datagram, or the two queries of one slow name, change nothing. */
#define SILENT_AFTER_COUNT 3

/* Well below the timeout, in which 128 queries a second would fill the server's table of waiting queries. */
#define SILENT_AFTER_MS 500

/* How long a client waits for a silent recursor while another is left. A server on the same network needs far less. */
#define PROBE_PATIENCE_MS 100

bool br_dns_recursor_is_silent(const struct br_dns_recursor *recursor, uint64_t now_ms)
{
    return recursor->unanswered_count >= SILENT_AFTER_COUNT &&
           now_ms - recursor->unanswered_since_ms >= SILENT_AFTER_MS;
}

void br_dns_recursors_set(struct br_dns_recursors *recursors, const struct bruit_addr *addrs, size_t count)
{
    BR_ASSERT(count <= BR_DNS_RECURSORS_MAX);
    for (size_t i = 0; i < BR_DNS_RECURSORS_MAX; i++) {
        struct br_dns_recursor *recursor = &recursors->items[i];
        if (i < count && br_addr_equal(&recursor->addr, &addrs[i]))
            continue;
        for (size_t k = 0; k < BR_DNS_PROBES_MAX; k++)
            if (recursor->probes[k].exchange != NULL)
                br_dns_exchange_cancel(recursor->probes[k].exchange);
        *recursor = (struct br_dns_recursor){.unanswered_count = 0};
        if (i < count)
            recursor->addr = addrs[i];
    }
    recursors->count = count;
}

void br_dns_recursors_note_response(struct br_dns_recursors *recursors, struct br_dns_attempts *attempts,
                                    bool is_denial)
{
    recursors->items[attempts->last_index].unanswered_count = 0;
    if (is_denial) {
        attempts->is_denied = true;
        attempts->asked |= ~0u << attempts->last_index;
    }
}

static void on_probe_done(void *context, struct bruit_bytes response)
{
    struct br_dns_probe *probe = context;
    probe->exchange = NULL;
    if (response.size > 0)
        probe->recursor->unanswered_count = 0;
}

/* Returns false if enough probes are under way. */
static bool start_probe(struct br_dns_recursor *recursor, uv_loop_t *loop, struct br_dns_exchange_options options)
{
    for (struct br_dns_probe *probe = recursor->probes; probe < recursor->probes + BR_DNS_PROBES_MAX; probe++) {
        if (probe->exchange != NULL)
            continue;
        options.recursor = &recursor->addr;
        options.done = on_probe_done;
        options.context = probe;
        *probe = (struct br_dns_probe){recursor, br_dns_exchange_start(loop, &options)};
        return probe->exchange != NULL;
    }
    return false;
}

/* The first that is not silent, or else the one that has been silent for the shortest time, or else `count`. */
static size_t find_best(const struct br_dns_recursors *recursors, unsigned asked, uint64_t now_ms)
{
    size_t best = recursors->count;
    for (size_t i = 0; i < recursors->count; i++) {
        const struct br_dns_recursor *recursor = &recursors->items[i];
        if (asked & 1u << i)
            continue;
        if (!br_dns_recursor_is_silent(recursor, now_ms))
            return i;
        if (best == recursors->count || recursor->unanswered_since_ms > recursors->items[best].unanswered_since_ms)
            best = i;
    }
    return best;
}

static void shorten_timeout(struct br_dns_exchange_options *options)
{
    if (options->timeout_ms > PROBE_PATIENCE_MS)
        options->timeout_ms = PROBE_PATIENCE_MS;
}

/* Sets `last_index`, and may shorten the timeout. Returns false if no recursor is left. */
static bool choose_recursor(struct br_dns_recursors *recursors, uv_loop_t *loop, struct br_dns_attempts *attempts,
                            struct br_dns_exchange_options *options)
{
    size_t best = find_best(recursors, attempts->asked | (attempts->is_denied ? attempts->probed : 0), uv_now(loop));
    if (best == recursors->count)
        return false;
    for (size_t i = 0; i < best; i++) { /* each that has not been asked is silent */
        if (((attempts->asked | attempts->probed) & 1u << i) || !start_probe(&recursors->items[i], loop, *options))
            continue;
        attempts->probed |= 1u << i;
        attempts->last_index = i;
        shorten_timeout(options);
        return true;
    }
    for (size_t i = best + 1; i < recursors->count && attempts->asked == 0; i++)
        if (br_dns_recursor_is_silent(&recursors->items[i], uv_now(loop)))
            (void)start_probe(&recursors->items[i], loop, *options); /* or it would count as silent for ever */
    attempts->asked |= 1u << best;
    attempts->last_index = best;
    return true;
}

struct br_dns_exchange *br_dns_recursors_ask(struct br_dns_recursors *recursors, uv_loop_t *loop,
                                             struct br_dns_attempts *attempts,
                                             const struct br_dns_exchange_options *options)
{
    struct br_dns_exchange *exchange = NULL;
    while (exchange == NULL) {
        struct br_dns_exchange_options chosen = *options;
        if (!choose_recursor(recursors, loop, attempts, &chosen))
            return NULL;
        struct br_dns_recursor *recursor = &recursors->items[attempts->last_index];
        if (attempts->is_denied && br_dns_recursor_is_silent(recursor, uv_now(loop)))
            shorten_timeout(&chosen);
        if (recursor->unanswered_count++ == 0)
            recursor->unanswered_since_ms = uv_now(loop);
        chosen.recursor = &recursor->addr;
        exchange = br_dns_exchange_start(loop, &chosen);
    }
    return exchange;
}
