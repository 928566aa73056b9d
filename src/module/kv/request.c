/*
 * Our writes that the program waits for: until they are durable here, and until k members hold them.
 *
 * A member that should hold a write receives it directly, with a number, and confirms it when it is durable there. At
 * first as many members are asked as are missing. After each ASK_AGAIN, those without an answer are asked again, and
 * one more member for each holder that is still missing. So a few members that do not answer cost time but do not
 * prevent the result. At the timeout the program is told how many hold the write.
 *
 *     state       event                                       next state
 *     STORING     the write is durable, and needs holders     ASKING
 *     STORING     any other result of the disk                REPORTING
 *     ASKING      enough members hold it, or the timeout      REPORTING
 *     REPORTING   the queue of events takes the result        (the slot is free)
 */
#include "base/bytes.h"
#include "base/check.h"
#include "module/kv/core.h"

/* A round trip and a write to disk fit in it twice on a bad day; nothing special about the number. */
#define ASK_AGAIN (500 * BRUIT_MILLISECOND)
#define EMIT_AGAIN (100 * BRUIT_MILLISECOND)
#define ASKED_MAX 128

enum request_state { STORING, ASKING, REPORTING };
enum holder_answer { SILENT, HOLDS, REFUSES };

struct br_kv_holder {
    bruit_node node;
    enum holder_answer answer;
};

struct br_kv_request {
    uint32_t number; /* 0: a free slot */
    enum request_state state;
    uint32_t wanted;
    uint32_t held;
    int error; /* REPORTING */
    struct br_kv_dot dot;
    bruit_time deadline;
    bruit_time retry_at;
    struct br_buf *item;        /* held from ASKING on */
    struct br_kv_holder *asked; /* owned */
    uint32_t asked_count;
    uint32_t asked_capacity;
};

/* A number combines the slot with a serial number, so that a late answer matches no later request. */
static struct br_kv_request *find_request(const struct br_kv *kv, uint64_t number)
{
    uint64_t slot = number % BRUIT_KV_REQUESTS_MAX;
    if (number == 0 || slot >= kv->requests.capacity || kv->requests.slots[slot].number != number)
        return NULL;
    return &kv->requests.slots[slot];
}

/* As many slots as were ever in use at once: most members have few. */
static bool grow_slots(struct br_kv *kv)
{
    uint32_t capacity = kv->requests.capacity == 0 ? 8 : 2 * kv->requests.capacity;
    struct br_kv_request *more = br_alloc_resize(
        kv->alloc, kv->requests.slots, kv->requests.capacity * sizeof *more, capacity * sizeof *more);
    if (more == NULL)
        return false;
    memset(more + kv->requests.capacity, 0, (capacity - kv->requests.capacity) * sizeof *more);
    kv->requests.slots = more;
    kv->requests.capacity = capacity;
    return true;
}

static struct br_kv_request *find_free(struct br_kv *kv, uint32_t *number)
{
    uint32_t slot = 0;
    if (kv->requests.count == kv->requests.capacity && !grow_slots(kv))
        return NULL;
    while (kv->requests.slots[slot].number != 0)
        slot++;
    if (++kv->requests.last > UINT32_MAX / BRUIT_KV_REQUESTS_MAX)
        kv->requests.last = 1;
    *number = kv->requests.last * BRUIT_KV_REQUESTS_MAX + slot;
    return &kv->requests.slots[slot];
}

uint32_t br_kv_request_new(struct br_kv *kv, uint32_t wanted, bruit_time timeout)
{
    BR_ASSERT(wanted <= BRUIT_KV_ACK_MAX);
    uint32_t number = 0;
    if (kv->requests.count >= BRUIT_KV_REQUESTS_MAX)
        return 0;
    struct br_kv_request *r = find_free(kv, &number);
    if (r == NULL)
        return 0;
    *r = (struct br_kv_request){.number = number,
                                .wanted = wanted == 0 ? 1 : wanted,
                                .deadline = br_time_add(br_kv_now(kv), timeout),
                                .retry_at = BRUIT_NEVER};
    kv->requests.count++;
    kv->requests.due_at = br_time_min(kv->requests.due_at, r->deadline);
    return number;
}

static void free_request(struct br_kv *kv, struct br_kv_request *r)
{
    BR_ASSERT(r->number != 0);
    BR_ASSERT(kv->requests.count > 0);
    br_buf_drop(kv->alloc, r->item);
    br_alloc_free(kv->alloc, r->asked, r->asked_capacity * sizeof *r->asked);
    *r = (struct br_kv_request){0};
    kv->requests.count--;
}

void br_kv_requests_fini(struct br_kv *kv)
{
    for (uint32_t i = 0; i < kv->requests.capacity; i++)
        if (kv->requests.slots[i].number != 0)
            free_request(kv, &kv->requests.slots[i]);
    br_alloc_free(kv->alloc, kv->requests.slots, kv->requests.capacity * sizeof *kv->requests.slots);
}

void br_kv_request_drop(struct br_kv *kv, uint32_t number)
{
    struct br_kv_request *r = find_request(kv, number);
    if (r != NULL)
        free_request(kv, r);
}

/* ------------------------------------------------------------------ the end */

static void report_result(struct br_kv *kv, struct br_kv_request *r, int error)
{
    r->error = error;
    r->state = REPORTING;
    struct bruit_kv_done done;
    memset(&done, 0, sizeof done); /* the event copies the padding too */
    done.request = r->number;
    done.wanted = r->wanted;
    done.held = r->held;
    done.error = r->error;
    struct bruit_event event = {.type = BRUIT_EVENT_KV_DONE,
                                .request = r->number,
                                .error = r->error,
                                .data = br_bytes(&done, sizeof done)};
    if (bruit_host_emit(kv->host, &event) == 0) {
        free_request(kv, r);
        return;
    }
    r->retry_at = br_time_add(br_kv_now(kv), EMIT_AGAIN);
    kv->requests.due_at = br_time_min(kv->requests.due_at, r->retry_at);
}

/* ------------------------------------------------------------------ asking */

static bool was_asked(const struct br_kv_request *r, bruit_node node)
{
    for (uint32_t i = 0; i < r->asked_count; i++)
        if (r->asked[i].node == node)
            return true;
    return false;
}

/* Up to `count` peers more, each as likely as any other. */
static void choose_random(struct br_kv *kv, struct br_kv_request *r, uint32_t count)
{
    uint32_t first = r->asked_count, room = r->asked_capacity - first;
    uint64_t seen = 0;
    count = count < room ? count : room;
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;) {
        if (first > 0 && was_asked(r, node))
            continue;
        uint64_t place = seen < count ? seen : bruit_host_random_below(kv->host, seen + 1);
        seen++;
        if (place >= count)
            continue;
        r->asked[first + place] = (struct br_kv_holder){.node = node};
        if (first + place >= r->asked_count)
            r->asked_count = first + (uint32_t)place + 1;
    }
}

/* A write that is not durable yet has no timeout: the disk says what becomes of it, and only then is it known. */
static bruit_time request_deadline(const struct br_kv_request *r)
{
    if (r->state == REPORTING)
        return r->retry_at;
    return r->state == ASKING ? br_time_min(r->deadline, r->retry_at) : BRUIT_NEVER;
}

/* Those who have not said anything, and for each that is still missing one more. */
static void ask_holders(struct br_kv *kv, struct br_kv_request *r)
{
    BR_ASSERT(r->state == ASKING);
    BR_ASSERT(r->held < r->wanted);
    choose_random(kv, r, r->wanted - r->held);
    for (uint32_t i = 0; i < r->asked_count; i++)
        if (r->asked[i].answer == SILENT && bruit_host_is_peer(kv->host, r->asked[i].node))
            (void)br_kv_send_write(kv, r->asked[i].node, r->item, r->number); /* lost: asked again */
    r->retry_at = br_time_add(br_kv_now(kv), ASK_AGAIN);
    kv->requests.due_at = br_time_min(kv->requests.due_at, request_deadline(r));
}

void br_kv_request_durable(struct br_kv *kv, uint32_t number, struct br_kv_dot dot, struct br_buf *item,
                           int error)
{
    struct br_kv_request *r = find_request(kv, number);
    if (r == NULL)
        return;
    r->dot = dot;
    r->held = error == 0;
    if (error != 0 || r->wanted <= 1 || item == NULL) {
        report_result(kv, r, error);
        return;
    }
    r->asked = br_alloc_array(kv->alloc, ASKED_MAX, sizeof *r->asked);
    r->asked_capacity = r->asked == NULL ? 0 : ASKED_MAX;
    r->item = br_buf_hold(item);
    r->state = ASKING;
    ask_holders(kv, r);
}

void br_kv_request_acked(struct br_kv *kv, uint64_t ack, struct br_kv_dot dot, bruit_node node,
                         uint8_t status)
{
    struct br_kv_request *r = find_request(kv, ack);
    if (r == NULL || r->state != ASKING || !br_kv_dot_equal(r->dot, dot))
        return;
    for (uint32_t i = 0; i < r->asked_count; i++) {
        struct br_kv_holder *asked = &r->asked[i];
        if (asked->node != node || asked->answer == HOLDS)
            continue;
        asked->answer = status == 0 ? HOLDS : REFUSES;
        r->held += status == 0;
    }
    if (r->held >= r->wanted)
        report_result(kv, r, 0);
}

/* ------------------------------------------------------------------ time */

static void tick_request(struct br_kv *kv, struct br_kv_request *r, bruit_time now)
{
    if (r->state == REPORTING && r->retry_at <= now)
        report_result(kv, r, r->error);
    else if (r->state == ASKING && r->deadline <= now)
        report_result(kv, r, BRUIT_ETIMEOUT);
    else if (r->state == ASKING && r->retry_at <= now)
        ask_holders(kv, r);
}

void br_kv_requests_tick(struct br_kv *kv)
{
    bruit_time now = br_kv_now(kv), next = BRUIT_NEVER;
    for (uint32_t i = 0; i < kv->requests.capacity; i++) {
        struct br_kv_request *r = &kv->requests.slots[i];
        if (r->number != 0)
            tick_request(kv, r, now);
        if (r->number != 0)
            next = br_time_min(next, request_deadline(r));
    }
    kv->requests.due_at = next;
}
