/* Finds the interface that a new member must use to be reached by its seeds; see job.h. */
#include "cli/invite/job.h"

#include "driver/uv/advertise.h"
#include "driver/uv/lookup.h"

/* So many seeds show the way well enough. */
#define SEEDS_ASKED_MAX 16
/* The command works without DNS too. The agent then says so if its address is wrong. */
#define LOOKUP_TIMEOUT_MS 2000

struct seed_addrs {
    struct bruit_addr items[SEEDS_ASKED_MAX];
    size_t count;
};

static void on_looked_up(void *timer)
{
    (void)uv_timer_stop(timer); /* always succeeds */
}

static void on_timeout(uv_timer_t *timer)
{
    br_uv_lookups_free(timer->data);
    timer->data = NULL;
}

static void look_up(const char *const *names, size_t count, struct seed_addrs *out)
{
    uv_loop_t loop;
    uv_timer_t timer;
    if (!br_uv_names_fit(names, count) || uv_loop_init(&loop) != 0)
        return;
    (void)uv_timer_init(&loop, &timer); /* a timer with a callback cannot fail */
    timer.data = br_uv_lookups_new(names, count, BR_GOSSIP_PORT);
    if (timer.data != NULL && br_uv_lookups_start(timer.data, &loop, on_looked_up, &timer))
        (void)uv_timer_start(&timer, on_timeout, LOOKUP_TIMEOUT_MS, 0);
    while (uv_is_active((uv_handle_t *)&timer))
        (void)uv_run(&loop, UV_RUN_ONCE);
    struct br_uv_lookups *found = timer.data;
    for (size_t i = 0; found != NULL && i < found->count; i++)
        for (size_t k = 0; k < found->items[i].count && out->count < SEEDS_ASKED_MAX; k++)
            out->items[out->count++] = found->items[i].addrs[k];
    br_uv_lookups_free(found);
    uv_close((uv_handle_t *)&timer, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&loop);
}

void br_host_choose_interface(struct br_host *host, struct bruit_bytes seeds)
{
    char texts[SEEDS_ASKED_MAX][BR_JOIN_NAME_SIZE_MAX + 1];
    const char *names[SEEDS_ASKED_MAX];
    struct seed_addrs addrs = {.count = 0};
    size_t count = 0;
    if (host->is_member || host->options.iface != NULL || br_options_has_address(&host->options))
        return;
    for (struct bruit_bytes seed; count < SEEDS_ASKED_MAX && br_items_take(&seeds, &seed); count++) {
        (void)snprintf(texts[count], sizeof texts[count], "%.*s", BR_PRINT_BYTES(seed));
        names[count] = texts[count];
    }
    look_up(names, count, &addrs);
    if (addrs.count == 0) /* a name that gets no answer must not hide the literal addresses beside it */
        addrs.count = br_uv_literal_seeds(names, count, addrs.items, SEEDS_ASKED_MAX);
    br_advertise_suggest_interface(addrs.items, addrs.count, host->interface);
}
