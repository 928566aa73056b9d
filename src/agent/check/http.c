/* HTTP checks: 2xx is passing, 429 is a warning, and all else is critical. A broken body changes nothing. */
#include "agent/check/transfer.h"

#include "agent/common/public_url.h"
#include "agent/http/request.h"
#include "text/why.h"

#ifdef BR_HAS_CURL

/* The length of the method or header name at the start of `text` (RFC 9110, section 5.6.2). */
static size_t token_size(const char *text)
{
    return strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789!#$%&'*+-.^_`|~");
}

static int validate_http(const struct br_runner_config *config, char why[BR_WHY_MAX])
{
    if (config->method[token_size(config->method)] != 0)
        return br_why(why, BRUIT_EINVAL, "the method must be one word, such as GET or POST");
    for (const char *const *line = config->headers; *line != NULL; line++) {
        size_t size = token_size(*line);
        if (size == 0 || (*line)[size] != ':' || strpbrk(*line, "\r\n") != NULL)
            return br_why(why, BRUIT_EINVAL, "header '%.*s': the name must be one word, and the value one line",
                          (int)(size < 100 ? size : 100), *line);
    }
    return br_transfer_validate(config, config->target, why);
}

/* The whole cluster reads the output. So we leave out user, password and query, also where the server quotes that. */
static void judge_http(struct br_transfer *transfer, const char *error)
{
    struct br_runner *runner = transfer->runner;
    enum br_runner_status status = BR_RUNNER_CRITICAL;
    if (transfer->code / 100 == 2)
        status = BR_RUNNER_PASSING;
    else if (transfer->code == 429)
        status = BR_RUNNER_WARNING;
    br_runner_finish(runner, status, "HTTP %s ", runner->config.method);
    br_url_write_public(&runner->output, runner->config.target);
    if (transfer->code == 0) {
        br_blob_printf(&runner->output, ": %s", error != NULL ? error : "the response ends within its headers");
        return;
    }
    if (runner->config.is_guarded) { /* a redirect says nothing about the health of the service */
        runner->is_answered = transfer->code / 100 != 3;
        br_blob_printf(&runner->output, ": %ld%s", transfer->code,
                       runner->is_answered ? "" : ", and an external check follows no redirect: write the final URL");
        return;
    }
    size_t answer_start = runner->output.size;
    struct br_reader line;
    br_reader_init(&line, br_transfer_head_line(transfer, "HTTP/"));
    while (br_read_u8(&line) > ' ') /* skips the version */
        continue;
    br_blob_printf(&runner->output, ": %.*s Output: ", BR_PRINT_BYTES(br_reader_rest(&line)));
    br_blob_add(&runner->output, br_blob_bytes(&transfer->body));
    br_url_drop_quoted_queries(&runner->output, answer_start, runner->config.target);
}

static void prepare_http(struct br_transfer *transfer)
{
    const struct br_runner_config *config = &transfer->runner->config;
    if (strcmp(config->method, "HEAD") == 0) {
        BR_TRANSFER_SET(transfer, NOBODY, 1L);
    } else if (!transfer->is_method_dropped) {
        const char *body = br_transfer_is_at_own_origin(transfer) ? config->body : "";
        if (br_word_is_one_of(config->method, "POST|PUT|PATCH") || body[0] != 0)
            BR_TRANSFER_SET(transfer, POSTFIELDS, body); /* no copy: the runner outlives its transfer */
        BR_TRANSFER_SET(transfer, CUSTOMREQUEST, config->method);
    }
    br_transfer_default_header(transfer, "Accept: text/plain, text/*, */*");
    br_transfer_default_header(transfer, "Connection: close");
    br_transfer_default_header(transfer, BR_HTTP_CHECK_HEADER ": 1");
}

static bool begin_http(struct br_runner *runner)
{
    static const struct br_transfer_kind kind = {prepare_http, judge_http, .follows_redirects = true};
    return br_transfer_begin(runner, runner->config.target, &kind);
}

const struct br_runner_methods br_runner_http = {validate_http, begin_http, br_transfer_time_out, br_transfer_cancel};

#endif
