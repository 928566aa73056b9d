/*
 * gRPC checks: one call of grpc.health.v1.Health/Check over HTTP/2. Only the answer SERVING is passing.
 *
 *     frame      0 (not compressed) | size of the message (4 bytes) | message, in Protocol Buffers
 *     request    0x0a | size (varint) | name of the service
 *     response   0x08 | status; an empty message means status 0
 *
 * The trailer grpc-status is 0 if the call itself has succeeded.
 */
#include "agent/check/transfer.h"

#include "agent/common/public_url.h"
#include "text/why.h"

#include <stdlib.h>

#ifdef BR_HAS_CURL

#define URL_MAX 320
#define SERVICE_MAX 1024
#define FRAME_HEADER_SIZE 5
#define SERVICE_FIELD 0x0a
#define STATUS_FIELD 0x08

enum serving_status { UNKNOWN, SERVING, NOT_SERVING, SERVICE_UNKNOWN };

/* The name behind "host:port/". An empty name asks about the whole server. */
static struct bruit_bytes service_of(const char *target)
{
    const char *slash = strchr(target, '/');
    return br_bytes_string(slash != NULL ? slash + 1 : "");
}

static int make_grpc_url(const struct br_runner_config *config, char url[URL_MAX], char why[BR_WHY_MAX])
{
    char host[256];
    uint16_t port;
    int error = br_runner_parse_endpoint(br_bytes(config->target, strcspn(config->target, "/")), host, &port, why);
    if (error != 0)
        return error;
    bool is_ipv6 = strchr(host, ':') != NULL;
    (void)snprintf(url, URL_MAX, "%s://%s%s%s:%u/grpc.health.v1.Health/Check", config->use_tls ? "https" : "http",
                   is_ipv6 ? "[" : "", host, is_ipv6 ? "]" : "", port);
    return 0;
}

static int validate_grpc(const struct br_runner_config *config, char why[BR_WHY_MAX])
{
    char url[URL_MAX];
    if (service_of(config->target).size > SERVICE_MAX)
        return br_why(why, BRUIT_EINVAL, "the name of the gRPC service has more than %d bytes", SERVICE_MAX);
    int error = make_grpc_url(config, url, why);
    if (error == 0)
        error = br_transfer_validate(config, url, why);
    if (error != 0 || (br_curl.version_info(CURLVERSION_NOW)->features & CURL_VERSION_HTTP2) != 0)
        return error;
    return br_why(why, BRUIT_ENOSYS, "gRPC checks need HTTP/2, which this libcurl lacks: use a TCP check");
}

static void set_health_request(struct br_transfer *transfer, struct bruit_bytes service)
{
    uint8_t frame[FRAME_HEADER_SIZE + 3 + SERVICE_MAX];
    struct br_writer w;
    bool is_long = service.size >= 0x80;
    br_writer_init(&w, frame, sizeof frame);
    br_write_u8(&w, 0);
    br_write_u32(&w, (uint32_t)(service.size + (is_long ? 3 : 2)));
    br_write_u8(&w, SERVICE_FIELD);
    if (is_long)
        br_write_u8(&w, (uint8_t)(service.size | 0x80));
    br_write_u8(&w, (uint8_t)(is_long ? service.size >> 7 : service.size));
    br_write_bytes(&w, service);
    BR_ASSERT(!w.failed);
    br_transfer_set_body(transfer, br_writer_bytes(&w));
}

static enum serving_status read_health_response(struct bruit_bytes frame)
{
    struct br_reader in, message;
    br_reader_init(&in, frame);
    bool is_compressed = br_read_u8(&in) != 0;
    br_reader_init(&message, br_read_bytes(&in, br_read_u32(&in)));
    if (is_compressed || br_read_u8(&message) != STATUS_FIELD)
        return UNKNOWN;
    uint8_t status = br_read_u8(&message);
    return status <= SERVICE_UNKNOWN ? (enum serving_status)status : UNKNOWN;
}

static void judge_grpc(struct br_transfer *transfer, const char *error)
{
    static const char *const words[] = {"status UNKNOWN", "success", "status NOT_SERVING", "status SERVICE_UNKNOWN"};
    struct br_runner *runner = transfer->runner;
    struct bruit_bytes code = br_transfer_head_line(transfer, "grpc-status:");
    struct bruit_bytes message = br_transfer_head_line(transfer, "grpc-message:");
    enum serving_status status = read_health_response(br_blob_bytes(&transfer->body));
    bool is_answered = transfer->code == 200 && br_bytes_equal(code, br_bytes_text("0"));
    br_runner_finish(runner, is_answered && status == SERVING ? BR_RUNNER_PASSING : BR_RUNNER_CRITICAL,
                     "gRPC check %s: ", BR_PUBLIC_URL(runner->config.target));
    if (is_answered)
        br_blob_text(&runner->output, words[status]);
    else if (br_bytes_equal(code, br_bytes_text("5")))
        br_blob_text(&runner->output, "the server does not know this service (NOT_FOUND)");
    else if (br_bytes_equal(code, br_bytes_text("12")))
        br_blob_text(&runner->output, "the server does not offer grpc.health.v1.Health (UNIMPLEMENTED)");
    else if (code.size > 0 && runner->config.is_guarded)
        br_blob_printf(&runner->output, "error %ld", strtol((const char *)code.data, NULL, 10));
    else if (code.size > 0)
        br_blob_printf(&runner->output, "error %.*s %.*s", BR_PRINT_BYTES(code), BR_PRINT_BYTES(message));
    else if (error != NULL)
        br_blob_text(&runner->output, error);
    else
        br_blob_printf(&runner->output, "the answer is not gRPC (HTTP status %ld)", transfer->code);
}

static void prepare_grpc(struct br_transfer *transfer)
{
    const struct br_runner_config *config = &transfer->runner->config;
    long version = config->use_tls ? CURL_HTTP_VERSION_2TLS : CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE;
    BR_TRANSFER_SET(transfer, HTTP_VERSION, version);
    br_transfer_default_header(transfer, "Content-Type: application/grpc");
    br_transfer_default_header(transfer, "TE: trailers");
    set_health_request(transfer, service_of(config->target));
}

static bool begin_grpc(struct br_runner *runner)
{
    static const struct br_transfer_kind kind = {prepare_grpc, judge_grpc, .follows_redirects = false};
    char url[URL_MAX], why[BR_WHY_MAX];
    if (make_grpc_url(&runner->config, url, why) != 0) {
        br_runner_finish(runner, BR_RUNNER_CRITICAL, "%s", why);
        return true;
    }
    return br_transfer_begin(runner, url, &kind);
}

const struct br_runner_methods br_runner_grpc = {validate_grpc, begin_grpc, br_transfer_time_out, br_transfer_cancel};

#endif
