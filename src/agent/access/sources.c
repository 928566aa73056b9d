/* See sources.h. */
#include "agent/access/sources.h"

#include "agent/common/text.h"
#include "base/check.h"
#include "codec/addr.h"
#include "codec/network/ranges.h"
#include "text/pack.h"
#include "text/why.h"

#include <stdlib.h>
#include <uv.h>

#define LOG_INTERVAL_MS 60000
/* The doctor shows a refusal for as long as one of gossip. */
#define SHOWN_MS 130000

#define OR_OPEN_TO ", or trust a range with -open-to or " BRUIT_OPEN_TO_VARIABLE

static const struct {
    const char *name, *refusal;
} listeners[BR_LISTENER_COUNT] = {
    [BR_LISTENER_RPC] = {"RPC", "Permission denied: without a token, the RPC serves only private addresses: give the "
                                "agent a token with token_file or rpc_auth" OR_OPEN_TO},
    [BR_LISTENER_HTTP] = {"HTTP", "Permission denied: without a token, HTTP serves only private addresses: give the "
                                  "agent tokens with token_file, or require client certificates" OR_OPEN_TO},
    [BR_LISTENER_DNS] = {"DNS", "DNS serves only private addresses: ask from a private network" OR_OPEN_TO},
};

static uint64_t monotonic_ms(void)
{
    return uv_hrtime() / BRUIT_MILLISECOND;
}

int br_client_sources_init(struct br_client_sources *sources, struct br_log *log, const char *open_to,
                           char why[BR_WHY_MAX])
{
    BR_ASSERT(sources->opened == NULL);
    const struct bruit_sources given = br_own_sources(&sources->own, open_to, false);
    int count = br_ranges_read(NULL, &given, why, BR_WHY_MAX);
    sources->log = log;
    if (count <= 0)
        return count;
    sources->opened = calloc((size_t)count, sizeof *sources->opened);
    if (sources->opened == NULL)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    sources->opened_count = (size_t)br_ranges_read(sources->opened, &given, NULL, 0);
    return 0;
}

void br_client_sources_fini(struct br_client_sources *sources)
{
    free(sources->opened);
    *sources = (struct br_client_sources){.log = NULL};
}

bool br_client_sources_admit(struct br_client_sources *sources, enum br_listener listener,
                             const struct bruit_addr *addr)
{
    BR_ASSERT(listener < BR_LISTENER_COUNT);
    if (br_ranges_is_private(addr) || br_ranges_have(sources->opened, sources->opened_count, addr) ||
        br_own_addrs_have(&sources->own, addr))
        return true;
    if (addr->size == 0) /* the client has reset its connection already */
        return false;
    struct br_refused_client *refused = &sources->refused[listener];
    bool is_first = refused->addr.size == 0;
    refused->addr = *addr;
    refused->at_ms = monotonic_ms();
    if (sources->log == NULL || (!is_first && refused->at_ms - refused->logged_ms < LOG_INTERVAL_MS))
        return false;
    const char *ip = BR_IP_TEXT(*addr);
    refused->logged_ms = refused->at_ms;
    br_log(sources->log, BRUIT_TRACE_WARN, "agent", "Refused the address %s: %s", ip, listeners[listener].refusal);
    return false;
}

const char *br_listener_refusal(enum br_listener listener)
{
    BR_ASSERT(listener < BR_LISTENER_COUNT);
    return listeners[listener].refusal;
}

static bool is_shown(const struct br_refused_client *refused, uint64_t now_ms)
{
    return refused->addr.size != 0 && now_ms - refused->at_ms < SHOWN_MS;
}

void br_client_sources_write_stats(const struct br_client_sources *sources, struct br_blob *out)
{
    uint64_t now_ms = monotonic_ms();
    size_t count = 0;
    for (int i = 0; i < BR_LISTENER_COUNT; i++)
        count += is_shown(&sources->refused[i], now_ms);
    if (count > 0)
        br_pack_map(out, "refused_sources", count);
    for (int i = 0; i < BR_LISTENER_COUNT; i++)
        if (is_shown(&sources->refused[i], now_ms))
            br_pack_string(out, listeners[i].name, BR_IP_TEXT(sources->refused[i].addr));
}
