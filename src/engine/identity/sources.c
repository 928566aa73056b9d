/* Keeps a member without a secret among private addresses: <bruit/sources.h>, and decision 0154. */
#include "engine/engine.h"

#include "base/check.h"
#include "base/text.h"
#include "base/time.h"
#include "codec/network/ranges.h"

#include <bruit/tls.h>

#define REFUSAL_LOG_INTERVAL (60 * BRUIT_SECOND)

/* Keys and the mode of TLS may change while the member runs, so the engine asks this for each address. */
static bool has_secret(const struct bruit_engine *engine)
{
    return (engine->wire.verify_incoming && br_wire_has_keys(&engine->wire)) || br_tls_is_required(engine->tls);
}

static int check_own_address(const struct bruit_engine *engine, char *why, size_t why_size)
{
    const struct bruit_config *config = &engine->core.config;
    if (br_ranges_have(config->cidrs, config->cidr_count, &config->advertise))
        return 0;
    return br_ranges_check_advertised(engine->sources.opened, engine->sources.opened_count, &config->advertise, why,
                                      why_size);
}

int bruit_sources_limit(struct bruit_engine *engine, const struct bruit_sources *given, char *why, size_t why_size)
{
    struct br_sources *sources = &engine->sources;
    BR_ASSERT(!sources->is_limited);
    /* First of all, so that a driver which ignores an error still serves no stranger. */
    *sources = (struct br_sources){.is_limited = true, .is_own = given->is_own, .context = given->context};
    int count = br_ranges_read(NULL, given, why, why_size);
    if (count < 0)
        return count;
    if (count > 0 &&
        (sources->opened = br_alloc_array(&engine->core.alloc, (size_t)count, sizeof *sources->opened)) == NULL) {
        struct br_text text;
        br_text_init(&text, why, why == NULL ? 0 : why_size);
        br_text_string(&text, bruit_strerror(BRUIT_ENOMEM));
        (void)br_text_end(&text); /* may be cut */
        return BRUIT_ENOMEM;
    }
    sources->opened_count = (uint32_t)br_ranges_read(sources->opened, given, NULL, 0);
    BR_ASSERT(sources->opened_count == (uint32_t)count);
    return given->expects_tls || has_secret(engine) ? 0 : check_own_address(engine, why, why_size);
}

enum bruit_drop br_sources_reason(const struct bruit_engine *engine)
{
    return engine->core.config.cidr_count > 0 ? BRUIT_DROP_NOT_ALLOWED : BRUIT_DROP_PUBLIC_ADDRESS;
}

/* The rare half of bruit_sources_admit(). */
__attribute__((noinline)) static bool admit_by_settings(struct bruit_engine *engine, const struct bruit_addr *addr)
{
    struct br_core *core = &engine->core;
    struct br_sources *sources = &engine->sources;
    if (!sources->is_limited || has_secret(engine) || br_ranges_have(sources->opened, sources->opened_count, addr))
        return true;
    if (core->config.cidr_count > 0 ? br_ranges_have(core->config.cidrs, core->config.cidr_count, addr)
                                    : sources->is_own != NULL && sources->is_own(sources->context, addr))
        return true;
    br_core_drop(core, br_sources_reason(engine));
    if (core->now >= sources->quiet_until) {
        sources->quiet_until = br_time_add(core->now, REFUSAL_LOG_INTERVAL);
        BR_TRACE(&core->tracer, source_refused, .ip = *addr, .reason = bruit_drop_text(br_sources_reason(engine)));
    }
    return false;
}

bool bruit_sources_admit(struct bruit_engine *engine, const struct bruit_addr *addr)
{
    return (engine->core.config.cidr_count == 0 && br_ranges_is_private(addr)) || admit_by_settings(engine, addr);
}

void br_sources_fini(struct bruit_engine *engine)
{
    struct br_sources *sources = &engine->sources;
    br_alloc_free(&engine->core.alloc, sources->opened, sources->opened_count * sizeof *sources->opened);
}
