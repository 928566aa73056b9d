/*
 * Says why a TLS handshake has failed: to the client with an alert (RFC 8446, section 6.2), and to the operator.
 *
 * libmicrohttpd does neither. It discards GnuTLS's error, writes a line to its log, and shuts the socket. That line is
 * the only moment at which the failure is known and the socket still open, but it names no connection. So the reads of
 * GnuTLS go through this file, which remembers the last socket, and the state of its session gives the reason.
 */
#include "agent/http/connection.h"

#include "agent/http/gnutls.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>

#define REPEAT_MS 60000

/* The header of a TLS record. GnuTLS reads it alone, before the content. */
#define RECORD_HEADER_SIZE 5

enum handshake_fault {
    NO_FAULT,
    PLAIN_HTTP,
    NO_CIPHER,
    NO_CERTIFICATE,
    UNKNOWN_AUTHORITY,
    REVOKED_CERTIFICATE,
    WRONG_DATES,
    WRONG_PURPOSE,
    BAD_CERTIFICATE,
    CLIENT_ALERT,
    CLIENT_GONE,
    OTHER_FAULT,
};
_Static_assert(OTHER_FAULT + 1 == BR_HTTP_HANDSHAKE_FAULTS, "the server has a time for each fault");

static const struct {
    int alert; /* 0: none is sent */
    const char *reason;
} faults[BR_HTTP_HANDSHAKE_FAULTS] = {
    [PLAIN_HTTP] = {0, "the client speaks plain HTTP: give it an address with https://"},
    [NO_CIPHER] = {BR_GNUTLS_A_HANDSHAKE_FAILURE,
                   "the client offers no version, cipher or signature that this agent takes with its certificate"},
    [NO_CERTIFICATE] = {BR_GNUTLS_A_CERTIFICATE_REQUIRED,
                        "the client sent no certificate: it has none, or none of an authority that this agent trusts"},
    [UNKNOWN_AUTHORITY] = {BR_GNUTLS_A_UNKNOWN_CA, "the client's certificate is of an unknown authority"},
    [REVOKED_CERTIFICATE] = {BR_GNUTLS_A_CERTIFICATE_REVOKED,
                             "a CRL has revoked the client's certificate or its authority"},
    [WRONG_DATES] = {BR_GNUTLS_A_CERTIFICATE_EXPIRED,
                     "the client's certificate or its authority has expired, or is not valid yet"},
    [WRONG_PURPOSE] = {BR_GNUTLS_A_UNSUPPORTED_CERTIFICATE,
                       "the client's certificate is not for clients: its extended key usage lacks clientAuth"},
    [BAD_CERTIFICATE] = {BR_GNUTLS_A_BAD_CERTIFICATE,
                         "the client's certificate has a wrong or weak signature, or breaks a constraint"},
    [CLIENT_ALERT] = {0, "the client refuses this agent with the alert: "},
    [CLIENT_GONE] = {0, "the client closed the connection; it may not trust this agent's certificate"},
    [OTHER_FAULT] = {BR_GNUTLS_A_HANDSHAKE_FAILURE, "the client broke off, or sent something that is no valid TLS"},
};

/* The latest read of GnuTLS. Its callback has no place for a context, and only the loop's thread serves HTTPS. */
static struct {
    int fd;
    bool has_ended, looks_like_http;
    int alert; /* or 0. In TLS 1.3 OpenSSL sends its refusal unencrypted, which GnuTLS takes for a damaged record. */
} last_read = {.fd = -1};

static ssize_t read_for_gnutls(void *transport, void *buffer, size_t capacity)
{
    const unsigned char *bytes = buffer;
    last_read.fd = (int)(intptr_t)transport;
    ssize_t size = recv(last_read.fd, buffer, capacity, 0);
    last_read.has_ended = size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR);
    last_read.looks_like_http =
        size == RECORD_HEADER_SIZE && isupper(bytes[0]) && isupper(bytes[1]) && isupper(bytes[2]);
    last_read.alert = size == 2 && bytes[0] == BR_GNUTLS_AL_FATAL ? bytes[1] : 0;
    return size;
}

void br_http_observe_handshake(const struct br_http_connection *connection)
{
    br_gnutls.transport_set_pull_function(connection->session, read_for_gnutls);
}

static enum handshake_fault judge_certificate(unsigned status)
{
    if ((status & BR_GNUTLS_CERT_REVOKED) != 0)
        return REVOKED_CERTIFICATE;
    if ((status & BR_GNUTLS_CERT_SIGNER_NOT_FOUND) != 0)
        return UNKNOWN_AUTHORITY;
    if ((status & (BR_GNUTLS_CERT_EXPIRED | BR_GNUTLS_CERT_NOT_ACTIVATED)) != 0)
        return WRONG_DATES;
    return (status & BR_GNUTLS_CERT_PURPOSE_MISMATCH) != 0 ? WRONG_PURPOSE : BAD_CERTIFICATE;
}

/* The alert that the client has sent, or 0. */
static int client_alert(void *session)
{
    return last_read.alert != 0 ? last_read.alert : br_gnutls.alert_get(session);
}

static enum handshake_fault find_fault(void *session)
{
    unsigned status = br_gnutls.session_get_verify_cert_status(session), count = 0;
    int last_in = br_gnutls.handshake_get_last_in(session), last_out = br_gnutls.handshake_get_last_out(session);
    bool has_answered = last_out >= BR_GNUTLS_HANDSHAKE_SERVER_HELLO;
    if (status != 0 && status != UINT_MAX) /* the latter: no certificate was verified */
        return judge_certificate(status);
    if (client_alert(session) > 0)
        return CLIENT_ALERT;
    if (last_read.has_ended) /* a health check by TCP connects and closes without a word */
        return has_answered ? CLIENT_GONE : NO_FAULT;
    if (last_in == BR_GNUTLS_HANDSHAKE_CERTIFICATE_PKT && br_gnutls.certificate_get_peers(session, &count) == NULL)
        return NO_CERTIFICATE;
    if (last_in == BR_GNUTLS_HANDSHAKE_CLIENT_HELLO && !has_answered)
        return NO_CIPHER;
    return !has_answered && last_read.looks_like_http ? PLAIN_HTTP : OTHER_FAULT;
}

static void tell_client(const struct br_http_connection *connection, enum handshake_fault fault)
{
    static const char answer[] = "HTTP/1.0 400 Bad Request\r\n\r\nThis port speaks HTTPS: use https://";
    char unread[BR_HTTP_SHORT_HEAD_MAX];
    int alert = faults[fault].alert;
    if (fault == NO_CERTIFICATE && br_gnutls.protocol_get_version(connection->session) != BR_GNUTLS_TLS1_3)
        alert = BR_GNUTLS_A_BAD_CERTIFICATE; /* TLS 1.2 has no alert of its own for it */
    /* The client may have gone, so errors do not matter here. */
    if (alert != 0)
        (void)br_gnutls.alert_send(connection->session, BR_GNUTLS_AL_FATAL, alert);
    else if (fault == PLAIN_HTTP)
        (void)send(connection->fd, answer, sizeof answer - 1, MSG_NOSIGNAL | MSG_DONTWAIT);
    /* A close with unread input is a reset, which could overtake the alert. */
    (void)recv(connection->fd, unread, sizeof unread, MSG_DONTWAIT);
}

static struct br_http_connection *find_greeter(struct br_list *connections, int fd)
{
    BR_LIST_EACH(link, connections) {
        struct br_http_connection *connection = BR_LIST_OF(link, struct br_http_connection, link);
        if (connection->fd == fd && connection->is_greeting)
            return connection;
    }
    return NULL;
}

void br_http_on_library_error(void *server, const char *format, va_list arguments)
{
    struct br_http *http = server;
    char reason[200];
    (void)arguments;
    if (strstr(format, "handshake") == NULL || http->closing_handles > 0)
        return;
    const struct br_http_connection *connection = find_greeter(&http->connections, last_read.fd);
    if (connection == NULL)
        return;
    enum handshake_fault fault = connection->state == BR_HTTP_ABORTED ? NO_FAULT : find_fault(connection->session);
    last_read.fd = -1;
    if (fault == NO_FAULT)
        return;
    const char *alert = fault == CLIENT_ALERT ? br_gnutls.alert_get_name(client_alert(connection->session)) : "";
    (void)snprintf(reason, sizeof reason, "%s%s", faults[fault].reason, alert == NULL ? "unknown" : alert);
    tell_client(connection, fault);
    uint64_t now_ms = uv_now(http->library_timer.loop);
    bool is_repeat = now_ms < http->quiet_until_ms[fault];
    if (!is_repeat)
        http->quiet_until_ms[fault] = now_ms + REPEAT_MS;
    http->options.on_failed_handshake(http->options.agent, &connection->peer, reason, is_repeat);
}
