/*
 * The choice of a proxy; see proxy.h. The rules are those of Go's net/http (ProxyFromEnvironment).
 *
 * HTTP_PROXY serves http and HTTPS_PROXY https, each also in lower case. Loopback needs no proxy, nor does a host that
 * an entry of NO_PROXY matches:
 *
 *     *                       every host
 *     10.0.0.0/8              an address in this network
 *     10.0.0.1  ::1           this address
 *     corp.test               this name, and the names below it
 *     .corp.test *.corp.test  only the names below it
 *
 * An address or name may have a port, which must then match too. No name is looked up.
 */
#include "cli/consul/proxy.h"

#include "agent/common/host.h"
#include "agent/config/network.h"
#include "codec/addr.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

struct proxy_target {
    char host[256], port[8]; /* the port is empty if there is none */
    struct bruit_addr ip;    /* empty if the host is a name */
};

/* Parses "host", "host:port", "[IPv6]", "[IPv6]:port" or a bare IPv6 address. */
static struct proxy_target parse_proxy_target(struct bruit_bytes text)
{
    struct proxy_target out = {.port = ""};
    char copy[sizeof out.host + sizeof out.port];
    (void)snprintf(copy, sizeof copy, "%.*s", BR_PRINT_BYTES(text));
    char *host = copy + (copy[0] == '['), *colon = strrchr(host, ':');
    if (colon != NULL && (host > copy ? colon[-1] == ']' : colon == strchr(host, ':'))) {
        (void)snprintf(out.port, sizeof out.port, "%s", colon + 1);
        *colon = 0;
    }
    (void)snprintf(out.host, sizeof out.host, "%.*s", (int)strcspn(host, "]%"), host); /* '%' begins a zone */
    out.ip = br_addr_parse_ip(&out.ip, out.host) == 0 ? br_addr_unmapped(&out.ip) : (struct bruit_addr){.size = 0};
    return out;
}

static bool is_within_domain(const char *name, const char *domain)
{
    domain += strncmp(domain, "*.", 2) == 0;
    size_t name_size = strlen(name), size = strlen(domain);
    if (size == 0 || name_size < size || strcasecmp(name + name_size - size, domain) != 0)
        return false;
    return domain[0] == '.' || name_size == size || name[name_size - size - 1] == '.';
}

static bool matches_no_proxy_entry(const struct proxy_target *agent, struct bruit_bytes text)
{
    if (br_bytes_equal(text, br_bytes_text("*")))
        return true;
    if (memchr(text.data, '/', text.size) != NULL)
        return br_network_has(text, &agent->ip) == 1;
    struct proxy_target entry = parse_proxy_target(text);
    if (entry.port[0] != 0 && strcmp(entry.port, agent->port) != 0)
        return false;
    return agent->ip.size > 0 ? br_addr_same_host(&entry.ip, &agent->ip) : is_within_domain(agent->host, entry.host);
}

/* The variable in upper case overrides the one in lower case, unless it is empty. */
static const char *read_proxy_variable(const char *upper, const char *lower)
{
    return br_getenv_or(upper, br_getenv_or(lower, ""));
}

static bool is_reached_directly(const struct proxy_target *agent)
{
    if (agent->host[0] == 0 || strcasecmp(agent->host, "localhost") == 0 || br_addr_is_loopback(&agent->ip))
        return true;
    for (const char *at = read_proxy_variable("NO_PROXY", "no_proxy"); *at != 0;) {
        at += strspn(at, ", \t\r\n");
        struct bruit_bytes entry = br_bytes(at, strcspn(at, ","));
        at += entry.size;
        while (entry.size > 0 && isspace(entry.data[entry.size - 1]))
            entry.size--;
        if (matches_no_proxy_entry(agent, entry))
            return true;
    }
    return false;
}

/* libcurl's default port is 1080 also for an HTTP proxy. Only with socks5h does it leave names to the proxy. */
static void write_proxy_url(struct br_proxy *out, const char *text)
{
    if (strncasecmp(text, "socks5://", 9) == 0)
        br_blob_printf(&out->url, "socks5h://%s", text + 9);
    else
        br_blob_printf(&out->url, "%s%s", strstr(text, "://") == NULL ? "http://" : "", text);
    out->default_port = strncasecmp(br_blob_string(&out->url), "http://", 7) == 0 ? 80 : 0;
}

bool br_proxy_choose(struct br_proxy *out, const char *address, bool is_tls)
{
    const char *proxy =
        is_tls ? read_proxy_variable("HTTPS_PROXY", "https_proxy") : read_proxy_variable("HTTP_PROXY", "http_proxy");
    const char *end = address + strcspn(address, "/"), *host = end;
    while (host > address && host[-1] != '@')
        host--;
    struct proxy_target agent = parse_proxy_target(br_bytes(host, (size_t)(end - host)));
    if (agent.port[0] == 0)
        (void)snprintf(agent.port, sizeof agent.port, "%s", is_tls ? "443" : "80");
    *out = (struct br_proxy){.url = BR_BLOB_EMPTY};
    if (proxy[0] == 0 || is_reached_directly(&agent))
        return true;
    write_proxy_url(out, proxy);
    /* A web server hands the header "Proxy" of a stranger's request to its CGI script as HTTP_PROXY. */
    return is_tls || br_getenv_or("REQUEST_METHOD", NULL) == NULL;
}
