/* The calls that add to a counter or read it. Both borrow the engine. A reset waits as a write does (requests.c). */
#include "driver/thread/call.h"

struct counting {
    struct bruit_thread *thread;
    struct bruit_bytes name;
    int64_t amount;
    bruit_time ttl;
    struct bruit_counter *out;
    char *why;
};

/* Only the first add of a batch wakes the member's thread. A wake for each would cost more than the add. */
static int add_to_counter(void *context, struct bruit_engine *engine, bruit_time now)
{
    const struct counting *c = context;
    int error = bruit_counter_add(engine, c->name, c->amount, c->ttl, c->out, now);
    if (error != 0)
        br_thread_explain_counter(engine, error, c->why);
    else if (c->out->starts_batch && c->thread->lender.is_lent)
        br_thread_loop_note_input(&c->thread->lender, now);
    return error;
}

static int read_counter(void *context, struct bruit_engine *engine, bruit_time now)
{
    const struct counting *c = context;
    return br_thread_read_counter(engine, c->name, c->out, now, c->why);
}

int bruit_thread_counter_add(struct bruit_thread *thread, struct bruit_bytes name, int64_t amount, bruit_time ttl,
                             struct bruit_counter *out)
{
    struct bruit_counter unused;
    struct counting counting = {thread, name, amount, ttl, out != NULL ? out : &unused, br_thread_why()};
    return bruit_thread_inspect(thread, add_to_counter, &counting);
}

int bruit_thread_counter_get(struct bruit_thread *thread, struct bruit_bytes name, struct bruit_counter *out)
{
    return bruit_thread_inspect(thread, read_counter,
                                &(struct counting){.name = name, .out = out, .why = br_thread_why()});
}
