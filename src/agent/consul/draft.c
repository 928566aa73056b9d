/* Renders, indents and hashes an answer in slices; see draft.h. */
#include "agent/consul/draft.h"

#include "base/siphash.h"

#define HASH_BLOCK_SIZE 16384

/* A rest below a block waits for the end. Otherwise equal bodies could differ in their hashes, and wake clients. */
static void hash_body(struct br_draft *draft, const struct br_blob *body, bool is_whole)
{
    while (body->size - draft->hashed_size >= (is_whole ? 1 : HASH_BLOCK_SIZE)) {
        size_t left = body->size - draft->hashed_size, size = left < HASH_BLOCK_SIZE ? left : HASH_BLOCK_SIZE;
        const uint64_t chain[] = {draft->hash,
                                  br_siphash13(draft->hash_key, br_bytes(body->data + draft->hashed_size, size))};
        draft->hash = br_siphash13(draft->hash_key, br_bytes(chain, sizeof chain));
        draft->hashed_size += size;
    }
}

static void swap_bodies(struct br_draft *draft, struct br_http_request *request)
{
    struct br_json own = request->json;
    request->json = draft->json;
    draft->json = own;
}

static bool render_steps(struct br_draft *draft, struct br_http_request *request, struct br_source_mark *mark,
                         bruit_time deadline)
{
    bool is_pretty = br_http_param(request, "pretty") != NULL;
    if (draft->work != NULL)
        swap_bodies(draft, request);
    else
        draft->json = (struct br_json){.layout = BR_JSON_COMPACT};
    while (!draft->source->step(request, mark, &draft->work)) {
        if (is_pretty)
            br_pretty_take(&draft->pretty, &request->json.out);
        hash_body(draft, is_pretty ? &draft->pretty.out : &request->json.out, false);
        if (uv_hrtime() > deadline) {
            swap_bodies(draft, request);
            return false;
        }
    }
    if (request->status != 200) {
        draft->hash = draft->hashed_size = 0; /* an error has replaced the body */
    } else if (is_pretty) {
        br_json_close_all(&request->json);
        br_pretty_finish(&draft->pretty, &request->json.out);
        request->is_indented = true;
    }
    br_draft_discard(draft);
    return true;
}

bool br_draft_advance(struct br_draft *draft, struct br_http_request *request, struct br_source_mark *mark,
                      bruit_time deadline)
{
    BR_ASSERT(request->json.out.size == 0);
    if (draft->source->step == NULL)
        draft->source->render(request, mark);
    else if (!render_steps(draft, request, mark, deadline))
        return false;
    hash_body(draft, &request->json.out, true);
    return true;
}

void br_draft_discard(struct br_draft *draft)
{
    if (draft->work != NULL)
        draft->source->free_work(draft->work);
    draft->work = NULL;
    br_blob_release(&draft->json.out);
    br_blob_release(&draft->pretty.out);
}
