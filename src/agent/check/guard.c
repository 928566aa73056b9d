/* Judges the address and the request of a guarded check; see guard.h. */
#include "agent/check/guard.h"

#include "base/bytes.h"
#include "codec/addr.h"
#include "codec/network/ranges.h"
#include "driver/uv/sock.h"
#include "text/word.h"

#include <ctype.h>
#include <errno.h>
#include <ifaddrs.h>
#include <unistd.h>
#include <uv.h>

#define BARRED "an external check may not connect to loopback, to a link-local address, or to the agent's own host"

static bool is_in_barred_range(const struct bruit_addr *addr)
{
    /* The last two are the metadata services of AWS and Alibaba Cloud that are not link-local. */
    static const char *const texts[] = {"0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/4",    "::/96",
                                        "fe80::/10", "ff00::/8",    "fd00:ec2::254",  "100.100.100.200"};
    struct bruit_cidr range;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (br_range_parse(&range, br_bytes_string(texts[i])) != 0 || br_ranges_have(&range, 1, addr))
            return true;
    return false;
}

/* Returns 0 or an errno. EADDRNOTAVAIL says that the kernel does not deliver this address to this host. */
static int try_to_bind(struct bruit_addr addr)
{
    union br_sockaddr local;
    addr.port = 0;
    socklen_t size = br_sockaddr_write(&local, &addr, AF_UNSPEC);
    int fd = br_socket_new(local.any.sa_family, SOCK_DGRAM);
    int error = fd < 0 || bind(fd, &local.any, size) != 0 ? errno : 0;
    if (fd >= 0)
        (void)close(fd);
    return error;
}

/* Also true if the kernel does not answer. */
static bool is_of_interface(const struct bruit_addr *addr)
{
    struct ifaddrs *all;
    struct bruit_addr each;
    bool is_found = false;
    if (getifaddrs(&all) != 0)
        return true;
    for (const struct ifaddrs *at = all; at != NULL && !is_found; at = at->ifa_next)
        is_found = at->ifa_addr != NULL && br_sockaddr_read(&each, (const void *)at->ifa_addr) &&
                   br_addr_same_host(&each, addr);
    freeifaddrs(all);
    return is_found;
}

/*
 * A bind also finds the addresses of a local route, which no interface lists. But with ip_nonlocal_bind, as on many
 * load balancers, each bind works. An address that no host has shows that.
 */
const char *br_guard_bars(const struct bruit_addr *addr, const struct bruit_addr *advertised)
{
    static const struct bruit_addr nobody_v4 = {.size = 4, .ip = {255, 255, 255, 254}},
                                   nobody_v6 = {.size = 16, .ip = {1, [15] = 1}};
    struct bruit_addr plain = br_addr_unmapped(addr);
    if (is_in_barred_range(&plain) || br_addr_same_host(&plain, advertised))
        return BARRED;
    int error = try_to_bind(plain);
    if (error != 0)
        return error == EADDRNOTAVAIL ? NULL : uv_strerror(-error);
    return try_to_bind(plain.size == 4 ? nobody_v4 : nobody_v6) != 0 || is_of_interface(&plain) ? BARRED : NULL;
}

static bool is_plain_name(const char *text)
{
    return text[strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-")] == 0;
}

static bool has_control(const char *text)
{
    while (*text != 0 && (*text == '\t' || !iscntrl((unsigned char)*text)))
        text++;
    return *text != 0;
}

/* Gateways in the manner of CGI take any other sign of a name for a hyphen. */
static bool is_barred_header(const char *line)
{
    char name[32] = "";
    for (size_t i = 0; i + 1 < sizeof name && line[i] != ':' && line[i] != 0; i++)
        name[i] = (char)(isalnum((unsigned char)line[i]) ? tolower((unsigned char)line[i]) : '-');
    return br_word_is_one_of(
        name, "x-http-method-override|x-http-method|x-method-override|content-length|transfer-encoding|upgrade");
}

/* A server with a protocol of lines would take a text between two line ends for a command. */
const char *br_guard_bars_request(const struct br_runner_config *config)
{
    const char *slash = strchr(config->target, '/');
    bool has_controls = has_control(config->target);
    if (config->kind == BR_RUNNER_HTTP && (!br_word_is_one_of(config->method, "GET|HEAD") || config->body[0] != 0))
        return "An external check sends only GET or HEAD, in capitals and without a body";
    if ((config->kind == BR_RUNNER_GRPC && slash != NULL && !is_plain_name(slash + 1)) ||
        !is_plain_name(config->tls_server_name))
        return "The name of a gRPC service, and TLSServerName, may have only letters, digits, '.', '_' and '-'";
    for (const char *const *line = config->headers; *line != NULL; line++) {
        has_controls |= has_control(*line);
        if (is_barred_header(*line))
            return "An external check sends no header that overrides the method, announces a body or upgrades";
    }
    return has_controls ? "The target or a header has a control character" : NULL;
}
