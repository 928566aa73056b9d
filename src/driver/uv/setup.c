/* Makes a driver, with its sockets, engine and handles, and closes it again; see driver.h. */
#include "driver/uv/driver.h"

#include "base/check.h"
#include "base/text.h"
#include "codec/addr.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PORT_DEFAULT 7946

/* How often a free UDP port is looked for until TCP has the same one. Two tries are rare. */
#define PORT_TRIES 16

/* ------------------------------------------------------------------ making one */

void bruit_uv_options_init(struct bruit_uv_options *options)
{
    *options = (struct bruit_uv_options){.struct_size = sizeof *options};
}

static int say(char *why, size_t why_size, int error, const char *before, const struct bruit_addr *addr,
               const char *after)
{
    struct br_text t;
    br_text_init(&t, why, why == NULL ? 0 : why_size);
    br_text_string(&t, before);
    if (addr != NULL)
        br_text_addr(&t, addr);
    br_text_string(&t, after);
    (void)br_text_end(&t); /* Cut is fine. */
    return error;
}

/* What the operating system's refusal of an address means, and what to do. */
static int say_refused(char *why, size_t why_size, int status, const struct bruit_addr *bind)
{
    switch (status) {
    case UV_EADDRINUSE:
        return say(why, why_size, BRUIT_EEXIST, "", bind, " is in use: end the other program, or bind to another port");
    case UV_EADDRNOTAVAIL:
        return say(why, why_size, BRUIT_EIO, "cannot listen on ", bind,
                   ": this host has no such address; bind to one of its own");
    case UV_EACCES:
    case UV_EPERM:
        return say(why, why_size, BRUIT_EIO, "no permission to listen on ", bind,
                   ": bind to a port above 1023, or run it as root");
    case UV_EAFNOSUPPORT:
        return say(why, why_size, BRUIT_EIO, "cannot listen on ", bind,
                   ": this host has no IPv6; bind to an IPv4 address");
    default: {
        char reason[128];
        (void)snprintf(reason, sizeof reason, ": %s", uv_strerror(status)); /* Cut is fine. */
        return say(why, why_size, BRUIT_EIO, "cannot listen on ", bind, reason);
    }
    }
}

/* One port for both: UDP takes it (any, if `bind` has none), then TCP must get the same. */
static int open_both(struct br_udp *udp, int *listener, struct bruit_addr *bind)
{
    uint16_t wanted = bind->port;
    for (int tries = 1;; tries++) {
        bind->port = wanted;
        int status = br_udp_open(udp, bind);
        if (status != 0)
            return status;
        *listener = br_uv_listen(bind);
        if (*listener >= 0)
            return 0;
        br_udp_close(udp);
        if (wanted != 0 || *listener != UV_EADDRINUSE || tries == PORT_TRIES)
            return *listener;
    }
}

/* Takes the first free port from that of `bind` to `last`. */
static int open_in_range(struct br_udp *udp, int *listener, struct bruit_addr *bind, uint16_t last)
{
    int status;
    while ((status = open_both(udp, listener, bind)) == UV_EADDRINUSE && bind->port < last)
        bind->port++;
    return status;
}

static int system_entropy(void *context, uint8_t *out, size_t size)
{
    (void)context;
    return uv_random(NULL, NULL, out, size, 0, NULL) == 0 ? 0 : BRUIT_EIO;
}

/* The copies in which what the caller left empty is filled in. */
static int complete(struct bruit_config *config, struct bruit_env *env, struct bruit_uv *uv, bool expects_tls,
                    char *why, size_t why_size)
{
    bool is_sealed = expects_tls || (config->key_count > 0 && config->verify_incoming);
    bool is_given = config->advertise.size != 0;
    int error = br_advertise_find(&uv->bound, &config->advertise, is_sealed, uv->first_seeds, uv->first_seed_count,
                                  &config->advertise, why, why_size);
    if (error != 0)
        return error;
    br_address_watch_init(&uv->address, &uv->bound, &config->advertise, is_given, is_sealed);
    if (config->bind_port == 0)
        config->bind_port = uv->bound.port;
    config->has_store = uv->store.write != NULL;
    uv_timeval64_t wall;
    if (config->wall_clock == 0 && uv_gettimeofday(&wall) == 0 && wall.tv_sec > 0)
        config->wall_clock = (uint64_t)wall.tv_sec * BRUIT_SECOND + (uint64_t)wall.tv_usec * 1000;
    if (env->entropy == NULL)
        env->entropy = system_entropy;
    if (config->seed == 0 && system_entropy(NULL, (uint8_t *)&config->seed, sizeof config->seed) != 0)
        return say(why, why_size, BRUIT_EIO, "the operating system gives no random numbers: set config.seed", NULL, "");
    return 0;
}

static int make_engine(struct bruit_uv *uv, const struct bruit_uv_options *options, char *why, size_t why_size)
{
    struct bruit_config config = *options->config;
    struct bruit_env env = {.struct_size = sizeof env};
    if (options->env != NULL)
        env = *options->env;
    char host[UV_MAXHOSTNAMESIZE], name[BRUIT_NAME_MAX + 1];
    if (config.name.size == 0 && uv->seed_last_port != 0 && uv_os_gethostname(host, &(size_t){sizeof host}) == 0) {
        (void)snprintf(name, sizeof name, "%.240s-%u", host, uv->bound.port); /* fits */
        config.name = bruit_text(name);
    }
    int error = complete(&config, &env, uv, options->expects_tls != 0, why, why_size);
    if (error != 0)
        return error;
    error = bruit_engine_new(&uv->engine, &config, &env, bruit_uv_now(uv));
    struct bruit_sources sources = br_own_sources(&uv->own_addrs, options->open_to, options->expects_tls != 0);
    if (error == 0)
        return bruit_sources_limit(uv->engine, &sources, why, why_size);
    const char *wrong = error == BRUIT_EINVAL ? bruit_config_check(&config) : NULL;
    return say(why, why_size, error, wrong != NULL ? wrong : bruit_strerror(error), NULL, "");
}

static int init_poll_and_timer(struct bruit_uv *uv)
{
    int status = uv_timer_init(uv->loop, &uv->timer);
    if (status != 0)
        return status;
    uv->timer.data = uv;
    uv->handle_count++;
    status = uv_poll_init(uv->loop, &uv->poll, uv->udp.fd);
    if (status != 0)
        return status;
    uv->poll.data = uv;
    uv->handle_count++;
    return uv_poll_start(&uv->poll, UV_READABLE, br_uv_on_socket);
}

static void on_handle_closed(uv_handle_t *handle)
{
    br_uv_handle_closed(handle->data);
}

static void close_if_open(uv_handle_t *handle, uv_close_cb on_done)
{
    if (handle->data != NULL)
        uv_close(handle, on_done);
}

/* The loop's side. What fails here has left handles that only the loop can give back. */
static int init_handles(struct bruit_uv *uv, int listener, bruit_time linger_max)
{
    int status = br_uv_post_init(uv, br_uv_on_wake);
    if (status != 0) {
        (void)close(listener);
        return status;
    }
    status = br_uv_streams_init(uv, listener, linger_max);
    return status != 0 ? status : init_poll_and_timer(uv);
}

static void close_handles(struct bruit_uv *uv)
{
    BR_ASSERT(!uv->closing);
    uv->closing = true;
    if (uv->post.async.data != NULL)
        br_uv_post_close(uv);
    if (uv->streams.listener.poll.data != NULL)
        br_uv_streams_close(uv);
    br_uv_refusals_expire(uv, BRUIT_NEVER);
    br_uv_store_close(uv);
    br_uv_seeds_close(uv);
    close_if_open((uv_handle_t *)&uv->timer, on_handle_closed);
    close_if_open((uv_handle_t *)&uv->poll, on_handle_closed);
    br_fork_socket_remove(&uv->udp_in_forks);
    br_udp_close(&uv->udp);
}

static void release(struct bruit_uv *uv)
{
    if (uv->engine != NULL)
        bruit_engine_free(uv->engine);
    uv->engine = NULL;
    br_uv_store_fini(&uv->store);
    br_udp_fini(&uv->udp);
}

static unsigned batch_of(uint32_t wanted)
{
    return wanted == 0 || wanted > BR_UDP_BATCH_MAX ? BR_UDP_BATCH_MAX : wanted;
}

static int init_udp(struct bruit_uv *uv, const struct bruit_uv_options *options)
{
    struct br_udp_options udp = {
        .receive_batch = batch_of(options->receive_batch),
        .send_batch = batch_of(options->send_batch),
        .send_size_max = (size_t)options->config->packet_size_max + 8, /* bruit_next_datagram() asks for it */
        .calls = options->one_by_one ? &br_udp_single : &br_udp_batched,
    };
    return br_udp_init(&uv->udp, &udp);
}

static int open_and_make(struct bruit_uv *uv, const struct bruit_uv_options *options, int *listener, char *why,
                         size_t why_size)
{
    uv->bound = (struct bruit_addr){.size = 4, .port = PORT_DEFAULT};
    if (options->bind.size != 0)
        uv->bound = br_addr_unmapped(&options->bind);
    /* No seed listens on a port that the kernel has chosen for us. */
    uv->seed_port = uv->bound.port != 0 ? uv->bound.port : PORT_DEFAULT;
    size_t last = options->bind_port_last;
    if (last != 0 && (uv->bound.port == 0 || last > UINT16_MAX || last - uv->bound.port >= BRUIT_PORT_RANGE_MAX))
        return say(why, why_size, BRUIT_EINVAL, "bind a range of at most 256 ports, the lowest first", NULL, "");
    uv->seed_last_port = (uint16_t)last;
    if (init_udp(uv, options) != 0)
        return say(why, why_size, BRUIT_ENOMEM, bruit_strerror(BRUIT_ENOMEM), NULL, "");
    int status = open_in_range(&uv->udp, listener, &uv->bound, uv->seed_last_port);
    if (status == UV_EADDRINUSE && last != 0)
        return say(why, why_size, BRUIT_EEXIST, "all ports of the range up to ", &uv->bound,
                   " are in use: give it room for all workers, also for those that are being replaced");
    if (status != 0)
        return say_refused(why, why_size, status, &uv->bound);
    int error = make_engine(uv, options, why, why_size);
    if (error != 0)
        (void)close(*listener);
    return error;
}

int bruit_uv_new(struct bruit_uv **out, uv_loop_t *loop, const struct bruit_uv_options *options, char *why,
                 size_t why_size)
{
    return br_uv_new_with_seeds(out, loop, options, NULL, 0, why, why_size);
}

int br_uv_new_with_seeds(struct bruit_uv **out, uv_loop_t *loop, const struct bruit_uv_options *options,
                         const struct bruit_addr *seeds, size_t seed_count, char *why, size_t why_size)
{
    int listener = -1;
    *out = NULL;
    if (options->struct_size != sizeof *options || options->config == NULL ||
        options->config->packet_size_max > UINT16_MAX)
        return say(why, why_size, BRUIT_EINVAL, "call bruit_uv_options_init() and set `config` from a profile", NULL,
                   "");
    struct bruit_uv *uv = calloc(1, sizeof *uv);
    if (uv == NULL)
        return say(why, why_size, BRUIT_ENOMEM, bruit_strerror(BRUIT_ENOMEM), NULL, "");
    uv->loop = loop;
    uv->first_seeds = seeds;
    uv->first_seed_count = seed_count;
    uv->on_event = options->on_event;
    uv->context = options->context;
    uv->store.write = options->store;
    uv->store.context = options->store_context;
    uv->seeds.is_on = options->config->retry_interval != 0;
    uv->udp.fd = -1;
    int error = open_and_make(uv, options, &listener, why, why_size);
    if (error != 0) {
        release(uv);
        free(uv);
        return error;
    }
    int status = init_handles(uv, listener, options->config->stream_timeout);
    if (status != 0) {
        error = say(why, why_size, BRUIT_EIO, "the event loop refuses: ", NULL, uv_strerror(status));
        release(uv); /* The engine goes now: its environment is the caller's. */
        close_handles(uv);
        if (uv->handle_count == 0)
            free(uv);
        return error;
    }
    br_uv_post_wake(uv); /* A first turn: the engine may owe something already. */
    *out = uv;
    return 0;
}

/* ------------------------------------------------------------------ closing one */

void bruit_uv_close(struct bruit_uv *uv, bruit_uv_closed_fn on_closed, void *context)
{
    if (uv->closing)
        return;
    uv->on_closed = on_closed;
    uv->closed_context = context;
    close_handles(uv);
}

void br_uv_handle_closed(struct bruit_uv *uv)
{
    BR_ASSERT(uv->handle_count > 0);
    bool had_post = uv->post.async.data != NULL;
    if (--uv->handle_count > 0)
        return;
    br_uv_joins_close(uv);
    if (had_post)
        br_uv_post_drop(uv);
    release(uv);
    if (uv->on_closed != NULL)
        uv->on_closed(uv->closed_context);
    if (had_post)
        br_uv_post_fini(uv);
    free(uv);
}
