/* Starts and stops a member with its own thread. The caller's thread prepares the loop, and then hands it over. */
#include "abi/convert.h"
#include "base/check.h"
#include "base/text.h"
#include "codec/serf.h"
#include "driver/disk/load.h"
#include "driver/thread/call.h"
#include "driver/uv/fork.h"
#include "driver/uv/lookup.h"
#include "text/value.h"
#include "text/weight.h"

#include <bruit/cipher.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define PORT_DEFAULT 7946
#define WALL_TIME_INTERVAL_MS 60000   /* as <bruit/kv.h> recommends */
#define TAGS_MAX (BRUIT_META_MAX / 3) /* the shortest tag takes three bytes */

/* What the start needs, with the memory that `config` points to. */
struct setup {
    struct bruit_thread_options options;
    struct bruit_config config;
    struct bruit_env env;
    uint8_t meta[BRUIT_META_MAX];
    uint8_t key_bytes[BRUIT_KEY_MAX];
    struct bruit_bytes key;
    char bind[BR_JOIN_NAME_SIZE_MAX + 1]; /* with the first port of a range */
    uint16_t bind_port_last;
    char host_name[UV_MAXHOSTNAMESIZE];
    char *why;
    size_t why_size;
};

static int refuse_start(const struct setup *setup, int error, const char *text, const char *detail)
{
    BR_ASSERT(error < 0);
    if (setup->why != NULL)
        (void)snprintf(setup->why, setup->why_size, "%s%s", text, detail); /* may be cut */
    return error;
}

static int encode_tags(struct setup *setup)
{
    const char *const *texts = setup->options.tags;
    struct br_serf_tag tags[TAGS_MAX];
    struct br_writer writer;
    size_t count = 0;
    for (; texts[count] != NULL && count < TAGS_MAX; count++) {
        const char *text = texts[count], *equals = strchr(text, '=');
        if (equals == NULL || equals == text)
            return refuse_start(setup, BRUIT_EINVAL, "write this tag as key=value: ", text);
        tags[count] = (struct br_serf_tag){br_bytes(text, (size_t)(equals - text)), bruit_text(equals + 1)};
    }
    br_writer_init(&writer, setup->meta, sizeof setup->meta);
    if (texts[count] != NULL || br_serf_tags_encode(&writer, tags, count) != 0)
        return refuse_start(setup, BRUIT_EINVAL, "the tags take more than 512 bytes: shorten them", "");
    setup->config.meta = br_writer_bytes(&writer);
    return 0;
}

static int complete_config(struct setup *setup)
{
    struct bruit_config *config = &setup->config;
    size_t size = sizeof setup->host_name;
    const char *wrong = br_thread_check_limits(&setup->options);
    if (wrong != NULL)
        return refuse_start(setup, BRUIT_EINVAL, wrong, "");
    if (setup->options.bind != NULL &&
        (wrong = br_uv_range_split(setup->options.bind, setup->bind, &setup->bind_port_last)) != NULL)
        return refuse_start(setup, BRUIT_EINVAL, "the address to bind is invalid: ", wrong);
    br_thread_fit_memory(config, &setup->options);
    if (setup->options.config == NULL)
        config->watch = BRUIT_WATCH_ON;
    config->start_empty |= setup->options.start_empty != 0;
    if (setup->options.name != NULL)
        config->name = bruit_text(setup->options.name);
    else if (config->name.size == 0 && setup->bind_port_last == 0 && uv_os_gethostname(setup->host_name, &size) == 0)
        config->name = bruit_text(setup->host_name);
    if (config->module_count == 0 && config->delegate_max != 0)
        bruit_config_standard_modules(config);
    if (config->module_count == 0) {
        static const struct bruit_module *const plain_modules[] = {&bruit_direct_module};
        config->modules = plain_modules;
        config->module_count = 1;
    }
    if (config->meta.size == 0 && config->delegate_max != 0)
        config->meta = bruit_text("\xff\x80"); /* no tags; agents show empty metadata as "role=" */
    int error = setup->options.tags == NULL ? 0 : encode_tags(setup);
    if (error == 0 && !br_weight_is_valid_in(config->meta))
        return refuse_start(setup, BRUIT_EINVAL, BR_WEIGHT_INVALID, "");
    return error;
}

/* bruit_uv_resolve() refuses a written port 0, but takes it as the default. */
static int resolve_bind(const struct setup *setup, struct bruit_addr *out)
{
    const char *bind = setup->bind, *bracket = strchr(bind, ']');
    const char *port = strchr(bracket != NULL ? bracket : bind, ':');
    char host[256];
    if (port == NULL || strcmp(port, ":0") != 0 || strlen(bind) >= sizeof host)
        return bruit_uv_resolve(bind, PORT_DEFAULT, out, setup->why, setup->why_size);
    (void)snprintf(host, sizeof host, "%.*s", (int)(port - bind), bind); /* fits */
    return bruit_uv_resolve(host, 0, out, setup->why, setup->why_size);
}

/* Runs on the driver's thread for the disk. The modules report a failure to the program. */
static int write_to_disk(void *disk, const struct bruit_store_op *ops, size_t count)
{
    char why[BR_WHY_MAX];
    int error = br_sqlite_write(disk, ops, count, why);
    return error == BRUIT_EFULL ? BRUIT_UV_STORE_DROP : error;
}

static int open_gossip_key(struct bruit_thread *thread, struct setup *setup)
{
    char why[BR_WHY_MAX];
    size_t size = sizeof setup->key_bytes;
    if (setup->options.gossip_key == NULL)
        return 0;
    if (setup->config.key_count > 0)
        return refuse_start(setup, BRUIT_EINVAL, "set gossip_key or config.keys, not both", "");
    if (br_base64_decode(setup->options.gossip_key, setup->key_bytes, &size, why) != 0 ||
        (size != 16 && size != 24 && size != 32))
        return refuse_start(setup, BRUIT_EINVAL,
                            "gossip_key must be 16, 24 or 32 bytes in base64: ", "make one with `bruit keygen`");
    setup->key = br_bytes(setup->key_bytes, size);
    setup->config.keys = &setup->key;
    setup->config.key_count = 1;
    if (setup->env.cipher != NULL)
        return 0;
    int error = bruit_cipher_openssl(&thread->cipher);
    if (error != 0)
        return refuse_start(setup, error, error == BRUIT_ENOSYS ? bruit_cipher_openssl_hint() : "out of memory", "");
    thread->has_cipher = true;
    setup->env.cipher = &thread->cipher;
    return 0;
}

static int open_disk(struct bruit_thread *thread, const struct setup *setup)
{
    char why[BR_WHY_MAX];
    if (setup->options.data_dir == NULL)
        return 0;
    int error =
        br_sqlite_open(&thread->disk, setup->options.data_dir, (struct br_sqlite_words){"data_dir", "member"}, why);
    return error == 0 ? 0 : refuse_start(setup, error, why, "");
}

/* After an error it has begun to close the driver. */
static int load_disk(struct bruit_thread *thread, const struct setup *setup)
{
    char why[BR_WHY_MAX];
    struct br_disk_counts counts;
    int error = thread->disk == NULL ? 0 : br_disk_load(thread->disk, bruit_uv_engine(thread->uv), &counts, why);
    if (error == 0)
        return 0;
    bruit_uv_close(thread->uv, NULL, NULL);
    return refuse_start(setup, error, why, error == BRUIT_EFULL ? ": raise kv_memory" : "");
}

/* The stored notes are loaded by now, so no connection is made without them. An error closes as in load_disk(). */
static int open_tls(struct bruit_thread *thread, const struct setup *setup)
{
    char why[BRUIT_THREAD_TLS_WHY_MAX];
    int error = br_thread_tls_open(thread, setup->options.tls, &setup->config, &setup->env, why);
    if (error == 0)
        return 0;
    bruit_uv_close(thread->uv, NULL, NULL);
    return refuse_start(setup, error, why, "");
}

/* Required certificates may stand in for a key, so TLS comes first. An error closes as in load_disk(). */
static int keep_gossip_keys(struct bruit_thread *thread, const struct setup *setup)
{
    char why[BR_WHY_MAX];
    int error = br_key_record_keep(&thread->keys, setup->options.data_dir, bruit_uv_engine(thread->uv), why);
    if (error == 0)
        return 0;
    bruit_uv_close(thread->uv, NULL, NULL);
    return refuse_start(setup, error, why, "");
}

static int open_driver(struct bruit_thread *thread, const struct setup *setup)
{
    struct bruit_uv_options options;
    struct br_text text;
    int error = 0;
    bruit_uv_options_init(&options);
    options.config = &setup->config;
    options.env = &setup->env;
    options.on_event = br_thread_on_event;
    options.context = thread;
    options.bind_port_last = setup->bind_port_last;
    options.open_to = setup->options.open_to;
    /* Without a mode, open_tls() requires TLS or fails. */
    const struct bruit_thread_tls *tls = setup->options.tls;
    options.expects_tls = tls != NULL && (tls->mode == BRUIT_TLS_OFF || tls->mode == BRUIT_TLS_REQUIRE);
    options.store = thread->disk == NULL ? NULL : write_to_disk;
    options.store_context = thread->disk;
    if (setup->options.bind != NULL)
        error = resolve_bind(setup, &options.bind);
    if (error == 0)
        error = bruit_uv_new(&thread->uv, &thread->loop, &options, setup->why, setup->why_size);
    if (error != 0)
        return error;
    br_uv_close_in_forks(thread->uv);
    br_thread_configure_modules(bruit_uv_engine(thread->uv), &setup->options);
    struct bruit_addr bound = bruit_uv_bound(thread->uv);
    br_text_init(&text, thread->address, sizeof thread->address);
    br_text_addr(&text, &bound);
    (void)br_text_end(&text); /* every address fits */
    return 0;
}

static uint64_t read_wall_time(void *context)
{
    (void)context;
    struct timespec wall;
    if (timespec_get(&wall, TIME_UTC) == 0 || wall.tv_sec <= 0)
        return 0;
    return (uint64_t)wall.tv_sec * BRUIT_SECOND + (uint64_t)wall.tv_nsec;
}

static void set_wall_time(struct bruit_uv *uv)
{
    uint64_t unix_ns = read_wall_time(NULL);
    if (unix_ns == 0)
        return;
    bruit_kv_wall_time(bruit_uv_engine(uv), unix_ns, bruit_uv_now(uv));
    (void)bruit_status_keep(bruit_uv_engine(uv), unix_ns, bruit_uv_now(uv)); /* it fails without a data_dir */
}

static void on_wall_timer(uv_timer_t *timer)
{
    set_wall_time(timer->data);
    bruit_uv_kick(timer->data);
}

static void close_handles(uv_async_t *stop)
{
    struct bruit_thread *thread = stop->data;
    BR_ASSERT(thread->waiting == NULL); /* else bruit_thread_free() was called during another call */
    uv_close((uv_handle_t *)&thread->stop, NULL);
    uv_close((uv_handle_t *)&thread->wall_timer, NULL);
    br_background_join_close(&thread->background);
    br_thread_tls_close(thread);
    thread->lender.uv = NULL;
    bruit_uv_close(thread->uv, NULL, NULL);
}

/* Returns 0, or libuv's error after it has begun to close the driver. */
static int spawn_thread(struct bruit_thread *thread)
{
    sigset_t all, before;
    int status = uv_async_init(&thread->loop, &thread->stop, close_handles);
    if (status != 0) {
        bruit_uv_close(thread->uv, NULL, NULL);
        return status;
    }
    thread->stop.data = thread;
    thread->lender.uv = thread->uv;
    /* Neither timers nor signal masks can fail with these arguments. */
    (void)uv_timer_init(&thread->loop, &thread->wall_timer);
    thread->wall_timer.data = thread->uv;
    (void)uv_timer_start(&thread->wall_timer, on_wall_timer, WALL_TIME_INTERVAL_MS, WALL_TIME_INTERVAL_MS);
    br_background_join_init(&thread->background, thread->uv, &thread->loop);
    br_thread_tls_start(thread);
    /* The thread inherits the mask. It takes no signal of the program, and a closed connection raises no SIGPIPE. */
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    status = uv_thread_create(&thread->id, br_thread_main, thread);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (status != 0)
        close_handles(&thread->stop);
    return status;
}

static void close_loop(uv_loop_t *loop)
{
    (void)uv_run(loop, UV_RUN_DEFAULT); /* a failed start leaves handles that are closing */
    int status = uv_loop_close(loop);
    BR_ASSERT(status == 0);
}

static int start_member(struct bruit_thread *thread, const struct setup *setup)
{
    int status = uv_loop_init(&thread->loop);
    if (status != 0)
        return refuse_start(setup, BRUIT_EIO, "cannot create an event loop: ", uv_strerror(status));
    int error = open_driver(thread, setup);
    if (error == 0) {
        (void)bruit_kv_set_wall_clock(bruit_uv_engine(thread->uv), read_wall_time, NULL); /* it fails without a store */
        set_wall_time(thread->uv);
        error = load_disk(thread, setup);
    }
    if (error == 0)
        error = open_tls(thread, setup);
    if (error == 0 && thread->disk != NULL)
        error = keep_gossip_keys(thread, setup);
    if (error == 0 && thread->expects_join) /* it fails without a store */
        (void)bruit_kv_expect_join(bruit_uv_engine(thread->uv), true, bruit_uv_now(thread->uv));
    if (error == 0 && thread->disk != NULL) /* this ends the values of a crashed process, before any read */
        bruit_tick(bruit_uv_engine(thread->uv), bruit_uv_now(thread->uv));
    if (error == 0)
        status = spawn_thread(thread);
    if (status != 0)
        error = refuse_start(setup, BRUIT_EIO, "cannot start a thread: ", uv_strerror(status));
    if (error != 0)
        close_loop(&thread->loop);
    return error;
}

static void free_stopped(struct bruit_thread *thread)
{
    br_member_trust_fini(&thread->tls.trust);
    br_sqlite_close(thread->disk);
    if (thread->has_cipher)
        bruit_cipher_openssl_close(&thread->cipher);
    br_thread_loop_fini(&thread->lender);
    free(thread);
}

static bool has_own_module(const struct bruit_config *config)
{
    struct bruit_config standard;
    bruit_config_standard_modules(&standard);
    size_t standard_count = 0;
    for (size_t i = 0; config->modules != NULL && i < config->module_count; i++)
        for (size_t k = 0; k < standard.module_count; k++)
            standard_count += config->modules[i] == standard.modules[k];
    return standard_count < config->module_count;
}

static int start_with_setup(struct bruit_thread **out, struct setup *setup, size_t config_size, size_t env_size)
{
    br_abi_import_config(&setup->config, setup->options.config, config_size);
    br_abi_import_env(&setup->env, setup->options.env, env_size);
    int error = complete_config(setup);
    if (error != 0)
        return error;
    struct bruit_thread *thread = calloc(1, sizeof *thread);
    if (thread == NULL)
        return refuse_start(setup, BRUIT_ENOMEM, "out of memory", "");
    br_thread_loop_init(&thread->lender, &setup->env);
    thread->has_input_hooks = setup->env.resize != NULL || has_own_module(&setup->config);
    thread->on_event = setup->options.on_event;
    thread->context = setup->options.context;
    thread->join_flags = setup->options.trusts_seeds ? BRUIT_UV_TRUSTED : 0;
    thread->expects_join = setup->options.expects_join != 0;
    *out = thread; /* before the first callback, which may read the program's variable */
    struct br_thread_loop *callers_own = br_thread_loop_select(&thread->lender);
    error = open_gossip_key(thread, setup);
    if (error == 0)
        error = open_disk(thread, setup);
    if (error == 0)
        error = start_member(thread, setup);
    if (error != 0) {
        *out = NULL;
        free_stopped(thread);
    }
    (void)br_thread_loop_select(callers_own); /* returns ours */
    return error;
}

int bruit_thread_start_sized(struct bruit_thread **out, const struct bruit_thread_options *options, char *why,
                             size_t why_size, size_t options_size, size_t config_size, size_t env_size)
{
    struct setup setup = {.why = why, .why_size = why_size};
    *out = NULL;
    if (options_size > sizeof setup.options)
        return refuse_start(&setup, BRUIT_EINVAL, "the program needs a newer bruit than ", bruit_version());
    if (options != NULL)
        memcpy(&setup.options, options, options_size);
    return start_with_setup(out, &setup, config_size, env_size);
}

void bruit_thread_free(struct bruit_thread *thread)
{
    if (thread == NULL)
        return;
    BR_ASSERT(!br_thread_is_current(thread));
    br_thread_loop_await_backlog(&thread->lender);
    (void)uv_async_send(&thread->stop); /* unlike bruit_uv_post(), this cannot fail */
    int status = uv_thread_join(&thread->id);
    BR_ASSERT(status == 0);
    close_loop(&thread->loop);
    free_stopped(thread);
}

const char *bruit_thread_address(const struct bruit_thread *thread)
{
    return thread->address;
}
