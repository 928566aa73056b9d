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
    bool is_at_else; /* the last body has ended with the word else, and `at` is behind it */
    char *why;
};

static int expand_body(struct expansion *e, const struct br_pipeline_variable *variables, struct br_blob *out);
static int expand_action(struct expansion *e, const struct br_pipeline_variable *variables, struct br_blob *out);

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

enum block { NO_BLOCK, IF, WITH, RANGE };

/* Expands what follows an `else`, with the block's {{ end }}. */
static int expand_else(struct expansion *e, const struct br_pipeline_variable *variables, struct br_blob *out)
{
    e->is_at_else = false;
    if (strncmp(e->at, "if ", 3) == 0) /* its end is ours too */
        return expand_action(e, variables, out);
    if (!br_pipeline_is_end(e->at))
        return br_why(e->why, BRUIT_EINVAL, "else stands alone, or before if");
    close_action(e);
    int error = expand_body(e, variables, out);
    return error == 0 && e->is_at_else ? br_why(e->why, BRUIT_EINVAL, "a block has only one else") : error;
}

/* The body runs once for each item of a `range`, and else once. A branch that is not taken is only checked. */
static int expand_block(struct expansion *e, enum block block, struct br_pipeline_variable variable,
                        struct br_blob *out)
{
    const struct br_interfaces list = variable.list;
    const char *body = e->at;
    bool is_empty = variable.text != NULL ? variable.text[0] == 0 : list.count == 0;
    struct br_blob unused = BR_BLOB_EMPTY;
    int error = 0;
    if (e->depth == BLOCK_DEPTH_MAX)
        return br_why(e->why, BRUIT_EINVAL, "with and range nest at most %d deep", BLOCK_DEPTH_MAX);
    e->depth++;
    if (block != RANGE || is_empty)
        error = expand_body(e, block == IF ? variable.outer : &variable, is_empty ? &unused : out);
    for (size_t i = 0; block == RANGE && error == 0 && i < list.count; i++) {
        variable.list = (struct br_interfaces){&list.items[i], 1};
        e->at = body;
        error = expand_body(e, &variable, out);
    }
    if (error == 0 && e->is_at_else)
        error = expand_else(e, variable.outer, is_empty ? out : &unused);
    e->depth--;
    br_blob_release(&unused);
    return error;
}

static int check_result(const struct br_pipeline *pipeline, enum block block)
{
    if (block == RANGE && pipeline->state != BR_PIPELINE_LIST)
        return br_why(pipeline->why, BRUIT_EINVAL, "range takes a list of interfaces");
    if (block == NO_BLOCK && pipeline->state != BR_PIPELINE_TEXT)
        return br_why(pipeline->why, BRUIT_EINVAL, "end the pipeline with | attr \"address\"");
    return 0;
}

static int expand_action(struct expansion *e, const struct br_pipeline_variable *variables, struct br_blob *out)
{
    if (++e->pipeline_count > PIPELINES_MAX)
        return br_why(e->why, BRUIT_EINVAL, "a template runs at most %d pipelines", PIPELINES_MAX);
    enum block block = take_keyword(e, "range")  ? RANGE
                       : take_keyword(e, "with") ? WITH
                       : take_keyword(e, "if")   ? IF
                                                 : NO_BLOCK;
    struct bruit_bytes name = block == WITH || block == RANGE ? take_declaration(e) : br_bytes(NULL, 0);
    struct br_blob text = BR_BLOB_EMPTY;
    struct br_pipeline pipeline = {.host = e->host, .variables = variables, .out = &text, .why = e->why};
    pipeline.list.items = calloc(br_pipeline_capacity(e->host), sizeof *e->host->items);
    if (pipeline.list.items == NULL)
        return br_why(e->why, BRUIT_ENOMEM, "out of memory");
    int error = br_pipeline_run(&pipeline, &e->at);
    if (error == 0)
        error = check_result(&pipeline, block);
    if (error == 0)
        close_action(e);
    const char *value = pipeline.state == BR_PIPELINE_TEXT ? br_blob_string(&text) : NULL;
    if (block == NO_BLOCK)
        br_blob_add(out, br_blob_bytes(&text));
    else if (error == 0)
        error = expand_block(e, block, (struct br_pipeline_variable){variables, name, pipeline.list, value}, out);
    br_blob_release(&text);
    free(pipeline.list.items);
    return error;
}

/* Steps over an action that is a comment, if this is one. */
static bool skip_template_comment(struct expansion *e)
{
    const char *end = strncmp(e->at, "/*", 2) == 0 ? strstr(e->at + 2, "*/") : NULL;
    if (end == NULL || !br_pipeline_is_end(end + 2 + strspn(end + 2, BR_PIPELINE_BLANKS)))
        return false;
    e->at = end + 2;
    skip_template_blanks(e);
    close_action(e);
    return true;
}

/* Expands up to the {{ end }} or `else` of the current block, or the whole template if there is none. */
static int expand_body(struct expansion *e, const struct br_pipeline_variable *variables, struct br_blob *out)
{
    while (open_action(e, out)) {
        e->is_at_else = take_keyword(e, "else");
        if (e->is_at_else)
            return e->depth > 0 ? 0 : br_why(e->why, BRUIT_EINVAL, "else needs an if, with or range");
        if (take_keyword(e, "end")) {
            if (e->depth == 0 || !br_pipeline_is_end(e->at))
                return br_why(e->why, BRUIT_EINVAL, "end stands alone, and closes a with or range");
            close_action(e);
            return 0;
        }
        int error = skip_template_comment(e) ? 0 : expand_action(e, variables, out);
        if (error != 0)
            return error;
    }
    return e->depth == 0 ? 0 : br_why(e->why, BRUIT_EINVAL, "close each with and range with {{ end }}");
}

int br_template_expand(const char *text, const struct br_interfaces *host, struct br_blob *out, char why[BR_WHY_MAX])
{
    if (strlen(text) > TEMPLATE_SIZE_MAX)
        return br_why(why, BRUIT_EINVAL, "a template has at most %d bytes", TEMPLATE_SIZE_MAX);
    return expand_body(&(struct expansion){.host = host, .at = text, .why = why}, NULL, out);
}
