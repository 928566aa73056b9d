/* The text of an address template, and its blocks; see template.h. */
#include "agent/dropin/template.h"

#include "agent/dropin/pipeline.h"

#include <stdlib.h>

#define TEMPLATE_SIZE_MAX 4096
#define BLOCK_DEPTH_MAX 4
/* Nested ranges multiply. */
#define PIPELINES_MAX 10000

struct expansion {
    const struct br_interfaces *host;
    const char *at;
    unsigned depth, pipeline_count;
    bool is_plain;
    char *why;
};

static int expand_body(struct expansion *e, const struct br_pipeline_variable *variables, struct br_blob *out);

static void skip_template_blanks(struct expansion *e)
{
    e->at += strspn(e->at, BR_PIPELINE_BLANKS);
}

static bool take_keyword(struct expansion *e, const char *word)
{
    size_t size = strcspn(e->at, BR_PIPELINE_BLANKS "-}");
    if (!br_bytes_equal(br_bytes(e->at, size), br_bytes_string(word)))
        return false;
    e->at += size;
    skip_template_blanks(e);
    return true;
}

/* Takes "$name :=" if it comes next, and returns the name. */
static struct bruit_bytes take_declaration(struct expansion *e)
{
    struct bruit_bytes name = br_bytes(e->at, strcspn(e->at, BR_PIPELINE_BLANKS ":|}"));
    const char *after = e->at + name.size + strspn(e->at + name.size, BR_PIPELINE_BLANKS);
    if (*e->at != '$' || strncmp(after, ":=", 2) != 0)
        return br_bytes(NULL, 0);
    e->at = after + 2;
    return name;
}

/* Copies the text up to the next {{, and steps into that. Returns false at the end of the template. */
static bool open_action(struct expansion *e, struct br_blob *out)
{
    const char *open = strstr(e->at, "{{");
    size_t size = open == NULL ? strlen(e->at) : (size_t)(open - e->at);
    bool trims = open != NULL && open[2] == '-';
    while (trims && size > 0 && strchr(BR_PIPELINE_BLANKS, e->at[size - 1]) != NULL)
        size--;
    br_blob_add(out, br_bytes(e->at, size));
    if (open == NULL)
        return false;
    e->at = open + 2 + trims;
    skip_template_blanks(e);
    return true;
}

static void close_action(struct expansion *e)
{
    bool trims = *e->at == '-';
    e->at += 2 + trims;
    if (trims)
        skip_template_blanks(e);
}

/* The body runs once for `with`, and once for each item for `range`. Without items it is only checked. */
static int expand_block(struct expansion *e, struct br_pipeline_variable variable, bool is_range,
                        struct br_blob *out)
{
    const struct br_interfaces list = variable.list;
    const char *body = e->at;
    struct br_blob unused = BR_BLOB_EMPTY;
    int error = 0;
    if (e->depth == BLOCK_DEPTH_MAX)
        return br_why(e->why, BRUIT_EINVAL, "with and range nest at most %d deep", BLOCK_DEPTH_MAX);
    e->depth++;
    if (!is_range || list.count == 0)
        error = expand_body(e, &variable, list.count == 0 ? &unused : out);
    for (size_t i = 0; is_range && error == 0 && i < list.count; i++) {
        variable.list = (struct br_interfaces){&list.items[i], 1};
        e->at = body;
        error = expand_body(e, &variable, out);
    }
    e->depth--;
    br_blob_release(&unused);
    return error;
}

static int expand_action(struct expansion *e, const struct br_pipeline_variable *variables, struct br_blob *out)
{
    if (++e->pipeline_count > PIPELINES_MAX)
        return br_why(e->why, BRUIT_EINVAL, "a template runs at most %d pipelines", PIPELINES_MAX);
    bool is_range = take_keyword(e, "range"), is_block = is_range || take_keyword(e, "with");
    struct bruit_bytes name = is_block ? take_declaration(e) : br_bytes(NULL, 0);
    struct br_pipeline pipeline = {
        .host = e->host, .variables = variables, .is_plain = e->is_plain, .out = out, .why = e->why};
    pipeline.list.items = calloc(br_pipeline_capacity(e->host), sizeof *e->host->items);
    if (pipeline.list.items == NULL)
        return br_why(e->why, BRUIT_ENOMEM, "out of memory");
    int error = br_pipeline_run(&pipeline, &e->at);
    if (error == 0 && is_block && pipeline.state != BR_PIPELINE_LIST)
        error = br_why(e->why, BRUIT_EINVAL, "with and range take a list of interfaces");
    if (error == 0 && !is_block && pipeline.state != BR_PIPELINE_TEXT)
        error = br_why(e->why, BRUIT_EINVAL, "end the pipeline with | attr \"address\"");
    if (error == 0)
        close_action(e);
    if (error == 0 && is_block)
        error = expand_block(e, (struct br_pipeline_variable){variables, name, pipeline.list}, is_range, out);
    free(pipeline.list.items);
    return error;
}

/* Expands up to the {{ end }} of the current block, or the whole template if there is none. */
static int expand_body(struct expansion *e, const struct br_pipeline_variable *variables, struct br_blob *out)
{
    while (open_action(e, out)) {
        if (take_keyword(e, "end")) {
            if (e->depth == 0 || !br_pipeline_is_end(e->at))
                return br_why(e->why, BRUIT_EINVAL, "end stands alone, and closes a with or range");
            close_action(e);
            return 0;
        }
        int error = expand_action(e, variables, out);
        if (error != 0)
            return error;
    }
    return e->depth == 0 ? 0 : br_why(e->why, BRUIT_EINVAL, "close each with and range with {{ end }}");
}

static int expand_template(struct expansion *e, struct br_blob *out)
{
    if (strlen(e->at) > TEMPLATE_SIZE_MAX)
        return br_why(e->why, BRUIT_EINVAL, "a template has at most %d bytes", TEMPLATE_SIZE_MAX);
    return expand_body(e, NULL, out);
}

int br_template_expand(const char *text, const struct br_interfaces *host, struct br_blob *out,
                       char why[BR_WHY_MAX])
{
    return expand_template(&(struct expansion){.host = host, .at = text, .why = why}, out);
}

int br_template_expand_plainly(const char *text, const struct br_interfaces *host, struct br_blob *out,
                               char why[BR_WHY_MAX])
{
    return expand_template(&(struct expansion){.host = host, .at = text, .is_plain = true, .why = why}, out);
}
