/*
 * The proxy for a request to an agent, chosen as a Go program such as Consul chooses it. libcurl's own rules differ: it
 * reads all_proxy, and knows fewer forms of no_proxy. It would send the token to a proxy that Consul passes by.
 */
#ifndef BR_CLI_CONSUL_PROXY_H
#define BR_CLI_CONSUL_PROXY_H

#include "text/blob.h"

struct br_proxy {
    struct br_blob url; /* with a scheme, as libcurl takes it; empty: connect directly */
    long default_port;  /* counts if the URL has none */
};

/*
 * `address` is the agent's, as it follows "http://". Returns false if the environment names a proxy that a CGI request
 * may have set. The caller releases `out->url` in either case.
 */
bool br_proxy_choose(struct br_proxy *out, const char *address, bool is_tls);

#endif
