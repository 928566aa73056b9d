/* Writing to syslog; see syslog.h. */
#include "agent/log/syslog.h"

#include "base/check.h"
#include "driver/uv/sock.h"
#include "text/date.h"
#include "text/why.h"

#include <errno.h>
#include <stdio.h>
#include <strings.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* RFC 5424, table 1, in its order. */
static const char *const facilities[] = {
    "KERN",   "USER",   "MAIL",     "DAEMON", "AUTH",   "SYSLOG",   "LPR",      "NEWS",
    "UUCP",   "CRON",   "AUTHPRIV", "FTP",    "NTP",    "LOGAUDIT", "LOGALERT", "CLOCK",
    "LOCAL0", "LOCAL1", "LOCAL2",   "LOCAL3", "LOCAL4", "LOCAL5",   "LOCAL6",   "LOCAL7",
};

/* ERR to error, WARN to warning, INFO to notice, DEBUG to info, TRACE to debug: Serf's choice. */
static const int severities[] = {
    [BRUIT_TRACE_OFF] = 7,  [BRUIT_TRACE_ERROR] = 3, [BRUIT_TRACE_WARN] = 4,
    [BRUIT_TRACE_INFO] = 5, [BRUIT_TRACE_DEBUG] = 6, [BRUIT_TRACE_TRACE] = 7,
};

/* Most daemons take datagrams; some, such as syslog-ng, may listen on a stream socket. */
static void dial(struct br_syslog *syslog)
{
    struct sockaddr_un addr = {.sun_family = AF_UNIX};
    BR_ASSERT(syslog->fd < 0);
    if (strlen(syslog->path) >= sizeof addr.sun_path)
        return;
    memcpy(addr.sun_path, syslog->path, strlen(syslog->path) + 1);
    for (int attempt = 0; attempt < 2 && syslog->fd < 0; attempt++) {
        syslog->is_stream = attempt == 1;
        syslog->fd = br_socket_new(AF_UNIX, syslog->is_stream ? SOCK_STREAM : SOCK_DGRAM);
        if (syslog->fd >= 0 && connect(syslog->fd, (const struct sockaddr *)&addr, sizeof addr) != 0)
            br_syslog_close(syslog);
    }
}

/* `packet` has room for one more byte. Returns false with errno set. */
static bool send_packet(struct br_syslog *syslog, char *packet, size_t size)
{
    if (syslog->is_stream) { /* a line break ends a message */
        for (char *at = packet; (at = memchr(at, '\n', size - (size_t)(at - packet))) != NULL;)
            *at = ' ';
        packet[size++] = '\n';
    }
    ssize_t sent = send(syslog->fd, packet, size, MSG_NOSIGNAL);
    if (sent >= 0 && (size_t)sent < size)
        errno = EPIPE; /* only a new connection ends half a message */
    return sent == (ssize_t)size;
}

int br_syslog_facility(const char *name, char why[BR_WHY_MAX])
{
    for (size_t i = 0; i < sizeof facilities / sizeof facilities[0]; i++)
        if (strcasecmp(name, facilities[i]) == 0)
            return (int)i;
    return br_why(why, BRUIT_EINVAL, "invalid syslog facility: %.60s: write DAEMON, USER, or LOCAL0 to LOCAL7", name);
}

int br_syslog_open(struct br_syslog *out, const char *facility, const char *path, char why[BR_WHY_MAX])
{
    static const char *const usual[] = {"/dev/log", "/var/run/syslog", "/var/run/log"};
    *out = (struct br_syslog){.fd = -1, .name = "serf", .facility = br_syslog_facility(facility, why)};
    if (out->facility < 0)
        return BRUIT_EINVAL;
    for (size_t i = 0; i < sizeof usual / sizeof usual[0] && out->fd < 0; i++) {
        out->path = path == NULL ? usual[i] : path;
        dial(out);
    }
    if (out->fd >= 0)
        return 0;
    return br_why(why, BRUIT_EIO, "Unix syslog delivery error: start a syslog daemon, or do without -syslog");
}

void br_syslog_close(struct br_syslog *syslog)
{
    if (syslog->fd >= 0)
        (void)close(syslog->fd);
    syslog->fd = -1;
}

/* What follows "[LEVEL] " in a line. */
static struct bruit_bytes message_of(const struct br_log_line *line)
{
    const char *at = memmem(line->text, line->size, "] ", 2);
    size_t head = at == NULL ? 0 : (size_t)(at + 2 - line->text);
    return br_bytes(line->text + head, line->size - head);
}

void br_syslog_line(void *context, const struct br_log_line *line)
{
    struct br_syslog *syslog = context;
    struct bruit_bytes text = message_of(line);
    char packet[BR_LOG_LINE_MAX + 96];
    const char *stamp = BR_LOCAL_TEXT("%b %e %H:%M:%S", time(NULL));
    int level = line->level >= BRUIT_TRACE_OFF && line->level <= BRUIT_TRACE_TRACE ? line->level : BRUIT_TRACE_TRACE;
    int size = snprintf(packet, sizeof packet, "<%d>%s %s[%ld]: %.*s", syslog->facility * 8 + severities[level], stamp,
                        syslog->name, (long)getpid(), (int)text.size, (const char *)text.data);
    if (size <= 0)
        return;
    if ((size_t)size >= sizeof packet)
        size = (int)sizeof packet - 1;
    bool is_sent = send_packet(syslog, packet, (size_t)size);
    if (!is_sent && errno != EAGAIN) { /* the daemon may have restarted */
        br_syslog_close(syslog);
        dial(syslog);
        is_sent = send_packet(syslog, packet, (size_t)size);
    }
    syslog->lost += !is_sent;
}
