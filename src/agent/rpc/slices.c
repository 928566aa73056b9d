/* Long answers; see slices.h. */
#include "agent/rpc/slices.h"

#include "agent/rpc/client.h"

#include <stdlib.h>

/* The server writes for this long, and then leaves the same time to DNS and probes. */
#define SLICE_MS 2
/* The least work of a slice. So a short answer comes at once, even if the machine stalls. */
#define SLICE_STEPS_MIN 16

/* So many answers may wait, each with a copy of its request. Further requests stay in their clients' input, which
 * counts towards BR_RPC_HELD_MAX. */
#define SLICED_CALLS_MAX 8

static struct br_slices *slices_of(const struct br_call *call)
{
    return (struct br_slices *)(uintptr_t)call->value; /* NOLINT(performance-no-int-to-ptr) */
}

static void free_slices(struct br_slices *slices)
{
    slices->release(slices);
    br_blob_release(&slices->out);
    free(slices);
}

void br_slices_cancel(struct br_agent *agent, struct br_call *call)
{
    (void)agent;
    free_slices(slices_of(call));
}

/* Returns true if the answer is complete. */
static bool write_rpc_slice(struct br_slices *slices)
{
    uint64_t deadline = uv_hrtime() + SLICE_MS * BRUIT_MILLISECOND;
    for (size_t count = 1; !slices->step(slices); count++)
        if (count >= SLICE_STEPS_MIN && uv_hrtime() > deadline)
            return false;
    return true;
}

static void plan_rpc_slice(struct br_rpc *rpc);

/* Only the oldest call goes on. Otherwise many clients would fill the loop's time, and the memory with answers. */
static void on_rpc_slice_due(uv_timer_t *timer)
{
    struct br_rpc *rpc = timer->data;
    struct br_call *call = rpc->sliced.first;
    struct br_slices *slices = call == NULL ? NULL : slices_of(call);
    bool is_complete = slices == NULL || write_rpc_slice(slices);
    if (is_complete && slices != NULL) {
        br_call_finish(call, NULL, &slices->out);
        free_slices(slices);
    }
    if (is_complete)
        br_rpc_resume_postponed(rpc);
    plan_rpc_slice(rpc);
}

static void plan_rpc_slice(struct br_rpc *rpc)
{
    if (rpc->sliced.count == 0 || uv_is_active((uv_handle_t *)&rpc->slice_timer))
        return;
    uv_update_time(rpc->slice_timer.loop); /* the loop's clock has stood still during the slice */
    (void)uv_timer_start(&rpc->slice_timer, on_rpc_slice_due, SLICE_MS, 0);
}

bool br_slices_admit(struct br_request *request)
{
    BR_ASSERT(request->client->ops == &br_client_ops);
    if (BR_CLIENT_OF(request->client)->rpc->sliced.count >= SLICED_CALLS_MAX)
        br_request_postpone(request, BRUIT_NEVER);
    return !request->is_postponed;
}

void br_request_write_in_slices(struct br_request *request, struct br_slices *slices)
{
    BR_ASSERT(request->client->ops == &br_client_ops);
    BR_ASSERT(request->command->cancel == br_slices_cancel);
    struct br_rpc *rpc = BR_CLIENT_OF(request->client)->rpc;
    struct br_call *call = NULL;
    slices->client = request->client;
    slices->out = *request->out;
    *request->out = BR_BLOB_EMPTY;
    if (write_rpc_slice(slices)) {
        *request->out = slices->out;
        slices->out = BR_BLOB_EMPTY;
    } else {
        call = br_call_open(request, &rpc->sliced, BR_CALL_BLOCKING, 0);
    }
    if (call == NULL)
        free_slices(slices);
    else
        call->value = (uintptr_t)slices;
    plan_rpc_slice(rpc);
}
