/*
 * Time: processes the next packet or timer, repeatedly, on one or several threads.
 *
 * Shards advance in windows that are no longer than the shortest latency between two nodes. Data sent in a window
 * arrives after it, so shards need not wait for each other inside. Between two windows, data for other shards is
 * delivered, and the next window begins with the next event.
 */
#include "base/check.h"
#include "base/time.h"
#include "sim/world/core.h"
#include "sim/world/script.h"

#include <stdlib.h>

#define POLL_EVENTS 256

/* ---- one shard ---- */

static bruit_time next_in(struct br_sim_shard *shard)
{
    return br_time_min(br_sim_queue_time(&shard->queue), br_sim_wheel_min_time(&shard->wakes));
}

/* One packet, or one node; packets first. */
static void do_one(struct br_sim_shard *shard)
{
    const struct bruit_sim *sim = shard->sim;
    bruit_time packet_time = br_sim_queue_time(&shard->queue);
    bruit_time wake_time = br_sim_wheel_min_time(&shard->wakes);
    BR_ASSERT_SLOW(br_time_min(packet_time, wake_time) >= shard->now);
    if (packet_time <= wake_time) {
        shard->now = packet_time;
        struct br_sim_packet *packet = br_sim_queue_pop(&shard->queue);
        bool is_own = packet->kind == BR_SIM_RETRY;
        br_sim_arrive(br_sim_node(sim, is_own ? packet->from : packet->to), packet);
    } else {
        shard->now = wake_time;
        uint32_t id = br_sim_wheel_min(&shard->wakes); /* which waking moves or takes out */
        br_sim_wake(br_sim_node(sim, id * sim->shard_count + shard->index));
    }
}

static bool is_interrupted(const struct bruit_sim *sim)
{
    return atomic_load_explicit(&sim->interrupted, memory_order_relaxed);
}

/* What other shards sent to us in the last window. The packets are ours from now on. */
static void import(struct br_sim_shard *shard)
{
    struct bruit_sim *sim = shard->sim;
    for (uint32_t i = 0; i < sim->shard_count; i++) {
        const struct br_sim_box *box = &sim->shards[i].outbox[sim->parity ^ 1][shard->index];
        for (size_t n = 0; n < box->count; n++) {
            const struct br_sim_item *item = &box->items[n];
            if (br_sim_queue_push(&shard->queue, item->time, item->order, item->packet) != 0)
                shard->stats.short_of_memory++;
        }
    }
}

static void run_window(struct br_sim_shard *shard)
{
    import(shard);
    while (next_in(shard) <= shard->sim->window_end)
        do_one(shard);
}

/* ---- all shards ---- */

static bruit_time next_of_all(const struct bruit_sim *sim)
{
    bruit_time next = BRUIT_NEVER;
    for (uint32_t i = 0; i < sim->shard_count; i++) {
        next = br_time_min(next, next_in(&sim->shards[i]));
        next = br_time_min(next, sim->shards[i].outbox_min[sim->parity]);
    }
    return next;
}

/* The boxes that were written become those that are read; what was read is empty again. */
static void turn_boxes(struct bruit_sim *sim)
{
    sim->parity ^= 1;
    for (uint32_t i = 0; i < sim->shard_count; i++) {
        for (uint32_t to = 0; to < sim->shard_count; to++)
            sim->shards[i].outbox[sim->parity][to].count = 0;
        sim->shards[i].outbox_min[sim->parity] = BRUIT_NEVER;
    }
}

static bool has_work_in_window(struct br_sim_shard *shard)
{
    const struct bruit_sim *sim = shard->sim;
    for (uint32_t i = 0; i < sim->shard_count; i++)
        if (sim->shards[i].outbox[sim->parity ^ 1][shard->index].count > 0)
            return true;
    return next_in(shard) <= sim->window_end;
}

/* In a quiet world most windows concern one shard. Waking the other threads would cost far more than its work. */
static void run_window_of_all(struct bruit_sim *sim)
{
    struct br_sim_shard *busy = NULL;
    for (uint32_t i = 0; i < sim->shard_count; i++) {
        if (!has_work_in_window(&sim->shards[i]))
            continue;
        if (busy != NULL) {
            br_sim_parallel(sim, run_window);
            return;
        }
        busy = &sim->shards[i];
    }
    BR_ASSERT(busy != NULL); /* a window begins with an event */
    run_window(busy);
}

static void run_shards(struct bruit_sim *sim, bruit_time until)
{
    for (bruit_time next; (next = next_of_all(sim)) <= until && !is_interrupted(sim);) {
        sim->window_end = br_time_min(next + sim->window - 1, until);
        turn_boxes(sim);
        run_window_of_all(sim);
        (void)br_sim_poll(sim);
    }
    /* Nothing may stay in the boxes when others look at the world. */
    turn_boxes(sim);
    for (uint32_t i = 0; i < sim->shard_count; i++)
        import(&sim->shards[i]);
    turn_boxes(sim);
}

static bruit_time next_act(const struct bruit_sim *sim)
{
    return sim->act_count == 0 ? BRUIT_NEVER : sim->acts[sim->act_count - 1].time;
}

/* A callback may ask for an act before `until`. The moment that has begun is completed first. */
static bruit_time end_of_run(const struct bruit_sim *sim, bruit_time until)
{
    bruit_time act = next_act(sim), now = sim->shards[0].now;
    if (act > until)
        return until;
    return act > now ? act - 1 : now;
}

static void run_alone(struct bruit_sim *sim, bruit_time until)
{
    struct br_sim_shard *shard = &sim->shards[0];
    for (uint32_t events = 1; next_in(shard) <= end_of_run(sim, until) && !is_interrupted(sim); events++) {
        do_one(shard);
        if (events % POLL_EVENTS == 0)
            (void)br_sim_poll(sim);
    }
}

static void run_events(struct bruit_sim *sim, bruit_time until)
{
    sim->is_running = true;
    if (sim->shard_count == 1) {
        run_alone(sim, until);
        until = end_of_run(sim, until);
    } else {
        run_shards(sim, until);
    }
    sim->is_running = false;
    bruit_time reached = is_interrupted(sim) ? sim->now : until;
    size_t held = 0;
    for (uint32_t i = 0; i < sim->shard_count; i++) {
        if (is_interrupted(sim))
            reached = br_time_max(reached, sim->shards[i].now);
        held += sim->shards[i].held;
    }
    sim->now = reached;
    if (held > sim->held_peak)
        sim->held_peak = held;
    for (uint32_t i = 0; i < sim->shard_count; i++)
        sim->shards[i].now = reached;
}

/* ---- acts ---- */

static bool is_before(const struct br_sim_act *a, const struct br_sim_act *b)
{
    return a->time != b->time ? a->time < b->time : a->order < b->order;
}

/* Few and far between: a list in order, the first at the end. */
static int insert_act(struct bruit_sim *sim, struct br_sim_act new)
{
    if (sim->act_count == sim->act_capacity) {
        size_t wanted = sim->act_capacity == 0 ? 16 : 2 * sim->act_capacity;
        struct br_sim_act *acts = realloc(sim->acts, wanted * sizeof *acts);
        if (acts == NULL)
            return BRUIT_ENOMEM;
        sim->acts = acts;
        sim->act_capacity = wanted;
    }
    new.time = br_time_max(new.time, bruit_sim_now(sim));
    size_t at = sim->act_count++;
    for (; at > 0 && is_before(&sim->acts[at - 1], &new); at--)
        sim->acts[at] = sim->acts[at - 1];
    sim->acts[at] = new;
    return 0;
}

int bruit_sim_at(struct bruit_sim *sim, bruit_time time, bruit_sim_act act, void *context)
{
    return insert_act(sim, (struct br_sim_act){time, sim->act_order++, act, context});
}

int br_sim_repeat_act(struct bruit_sim *sim, bruit_time time)
{
    BR_ASSERT(sim->running_act.act != NULL);
    struct br_sim_act again = sim->running_act;
    again.time = time;
    return insert_act(sim, again);
}

static void do_acts(struct bruit_sim *sim)
{
    while (next_act(sim) <= sim->now && !is_interrupted(sim)) {
        sim->running_act = sim->acts[--sim->act_count];
        sim->running_act.act(sim, sim->running_act.context);
        sim->running_act.act = NULL;
    }
}

/* ---- running ---- */

bruit_time bruit_sim_now(const struct bruit_sim *sim)
{
    return sim->is_running ? sim->shards[0].now : sim->now;
}

static void set_now(struct bruit_sim *sim, bruit_time time)
{
    sim->now = time;
    for (uint32_t i = 0; i < sim->shard_count; i++)
        sim->shards[i].now = time;
}

static void run_acts_until(struct bruit_sim *sim, bruit_time time)
{
    for (bruit_time act; (act = next_act(sim)) <= time && !is_interrupted(sim);) {
        if (act > sim->now)
            run_events(sim, act - 1);
        if (is_interrupted(sim))
            return;
        /* A callback may have asked for an earlier moment, even one that had begun. */
        set_now(sim, br_time_max(next_act(sim), sim->now));
        do_acts(sim);
    }
}

void bruit_sim_run_until(struct bruit_sim *sim, bruit_time time)
{
    do {
        run_acts_until(sim, time);
        if (time >= sim->now && !is_interrupted(sim))
            run_events(sim, time);
    } while (next_act(sim) <= time && !is_interrupted(sim));
}

void br_sim_run_to_start_of(struct bruit_sim *sim, bruit_time time)
{
    BR_ASSERT(time > sim->now);
    bruit_sim_run_until(sim, time - 1);
    if (!is_interrupted(sim))
        set_now(sim, time);
}

void bruit_sim_run(struct bruit_sim *sim, bruit_time duration)
{
    bruit_sim_run_until(sim, br_time_add(sim->now, duration));
}

bool bruit_sim_step(struct bruit_sim *sim, bruit_time until)
{
    bruit_time next = br_time_min(next_of_all(sim), next_act(sim));
    bool any = next <= until;
    bruit_sim_run_until(sim, any ? br_time_max(next, sim->now) : until);
    return any;
}

bool bruit_sim_wait(struct bruit_sim *sim, bruit_sim_predicate holds, void *context, bruit_time most,
                    bruit_time every)
{
    bruit_time end = br_time_add(sim->now, most);
    if (every == 0)
        every = 10 * BRUIT_MILLISECOND;
    while (!holds(sim, context)) {
        if (sim->now >= end || is_interrupted(sim))
            return false;
        bruit_sim_run_until(sim, br_time_min(end, br_time_add(sim->now, every)));
    }
    return true;
}

void bruit_sim_interrupt(struct bruit_sim *sim)
{
    atomic_store(&sim->interrupted, true);
}

void br_sim_set_poll(struct bruit_sim *sim, bruit_sim_predicate is_stopped, void *context)
{
    sim->poll = is_stopped;
    sim->poll_context = context;
}

bool br_sim_poll(struct bruit_sim *sim)
{
    bool is_stopped = sim->poll != NULL && sim->poll(sim, sim->poll_context);
    if (is_stopped)
        bruit_sim_interrupt(sim);
    return is_stopped;
}

bool bruit_sim_interrupted(struct bruit_sim *sim)
{
    return atomic_exchange(&sim->interrupted, false);
}

/* ---- threads ---- */

#ifdef __wasi__

void br_sim_parallel(struct bruit_sim *sim, void (*job)(struct br_sim_shard *shard))
{
    job(&sim->shards[0]);
}

const char *br_sim_shards_init(struct bruit_sim *sim)
{
    return sim->shard_count == 1 ? NULL : "this system has no threads: use one shard";
}

void br_sim_shards_fini(struct bruit_sim *sim)
{
    (void)sim;
}

#else

#include <sched.h>

/*
 * A window is often done sooner than a thread wakes up. So a thread spins for some 10 microseconds, and then yields for
 * about as long as a full sync takes, before it sleeps. Yielding leaves a busy core to those who are waited for.
 */
#define SPINS 300
#define YIELDS 10000

/* Returns false when the thread should sleep instead. */
static bool pause_a_little(int turn)
{
    if (turn >= SPINS)
        return turn < SPINS + YIELDS && sched_yield() == 0;
#if defined(__x86_64__) || defined(__i386__)
    __builtin_ia32_pause();
#endif
    return true;
}

static bool has_changed(atomic_uint *number, unsigned from)
{
    for (int turn = 0; atomic_load_explicit(number, memory_order_acquire) == from; turn++)
        if (!pause_a_little(turn))
            return false;
    return true;
}

static unsigned wait_for_job(struct bruit_sim *sim, unsigned last)
{
    if (!has_changed(&sim->job_number, last)) {
        pthread_mutex_lock(&sim->mutex);
        while (atomic_load(&sim->job_number) == last)
            pthread_cond_wait(&sim->wake, &sim->mutex);
        pthread_mutex_unlock(&sim->mutex);
    }
    return atomic_load_explicit(&sim->job_number, memory_order_acquire);
}

static void *work(void *context)
{
    struct br_sim_shard *shard = context;
    struct bruit_sim *sim = shard->sim;
    for (unsigned number = 0;;) {
        number = wait_for_job(sim, number);
        if (atomic_load(&sim->is_ending))
            return NULL;
        sim->job(shard);
        if (atomic_fetch_sub(&sim->job_pending, 1) == 1) {
            pthread_mutex_lock(&sim->mutex);
            pthread_cond_signal(&sim->done);
            pthread_mutex_unlock(&sim->mutex);
        }
    }
}

static void publish(struct bruit_sim *sim)
{
    pthread_mutex_lock(&sim->mutex);
    atomic_fetch_add(&sim->job_number, 1);
    pthread_cond_broadcast(&sim->wake);
    pthread_mutex_unlock(&sim->mutex);
}

static void wait_for_all(struct bruit_sim *sim)
{
    int turn = 0;
    do {
        if (atomic_load_explicit(&sim->job_pending, memory_order_acquire) == 0)
            return;
    } while (pause_a_little(turn++));
    pthread_mutex_lock(&sim->mutex);
    while (atomic_load(&sim->job_pending) != 0)
        pthread_cond_wait(&sim->done, &sim->mutex);
    pthread_mutex_unlock(&sim->mutex);
}

void br_sim_parallel(struct bruit_sim *sim, void (*job)(struct br_sim_shard *shard))
{
    if (sim->shard_count > 1) {
        sim->job = job;
        atomic_store(&sim->job_pending, sim->shard_count - 1);
        publish(sim);
    }
    job(&sim->shards[0]);
    if (sim->shard_count > 1)
        wait_for_all(sim);
}

const char *br_sim_shards_init(struct bruit_sim *sim)
{
    if (pthread_mutex_init(&sim->mutex, NULL) != 0 || pthread_cond_init(&sim->wake, NULL) != 0 ||
        pthread_cond_init(&sim->done, NULL) != 0)
        return "the system has no locks to give: use one shard";
    sim->has_mutex = true;
    for (uint32_t i = 1; i < sim->shard_count; i++) {
        if (pthread_create(&sim->shards[i].thread, NULL, work, &sim->shards[i]) != 0)
            return "the system refused a thread: use fewer shards";
        sim->shards[i].has_thread = true;
    }
    return NULL;
}

void br_sim_shards_fini(struct bruit_sim *sim)
{
    if (!sim->has_mutex)
        return;
    atomic_store(&sim->is_ending, true);
    publish(sim);
    for (uint32_t i = 1; i < sim->shard_count; i++)
        if (sim->shards[i].has_thread)
            (void)pthread_join(sim->shards[i].thread, NULL); /* it ends by itself */
    pthread_cond_destroy(&sim->done);
    pthread_cond_destroy(&sim->wake);
    pthread_mutex_destroy(&sim->mutex);
}

#endif
