/* Members with their own threads and certificates, with real OpenSSL and files from its command line. */
#include "codec/tls/note.h"

#include <bruit/thread.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

#include <cmocka.h>

#define PATIENCE (60 * BRUIT_SECOND) /* ends only a test that hangs */
#define DAYS (86400 * BRUIT_SECOND)
#define PATTERN "{name}.test"
#define FILES(member, step) \
    (&(struct bruit_thread_tls){"ca.pem", member ".pem", member ".key", PATTERN, (enum bruit_tls_mode)(step)})
#define UNTIL(condition)                                          \
    for (uint64_t start = uv_hrtime(); !(condition); uv_sleep(5)) \
    assert_true(uv_hrtime() - start < PATIENCE)

static char folder[] = "/tmp/bruit-thread-tls-XXXXXX", why[1024];
static atomic_int failures, expiry_warnings;

static const char setup_script[] =
    "set -e; exec 2>log\n"
    "unset GCONV_PATH\n" /* under qemu, it names modules that the host's iconv cannot load */
    "new() { n=$1; shift; openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
    "-subj /CN=$n -keyout $n.key -out $n.pem \"$@\"; }\n"
    "leaf() { new $1 -CA $2.pem -CAkey $2.key -addext subjectAltName=DNS:$3.test -days $4; }\n"
    "for n in ca ca2; do new $n -addext basicConstraints=critical,CA:TRUE -days 900; done\n"
    "for n in a b c; do leaf $n ca $n 100; done; leaf r ca r 9; leaf r2 ca2 r 200; leaf stranger ca2 stranger 100\n"
    ": >index; printf '[ca]\\ndefault_ca=c\\n[c]\\ndatabase=index\\nnew_certs_dir=.\\nrand_serial=yes\\npolicy=p\\n"
    "default_md=sha256\\ncopy_extensions=copy\\n[p]\\ncommonName=supplied\\n' >conf\n"
    "openssl req -config /dev/null -new -key r.key -subj /CN=r -addext subjectAltName=DNS:r.test | openssl ca -batch "
    "-notext -config conf -cert ca.pem -keyfile ca.key -startdate 200101000000Z -days 9 -in /dev/stdin -out r.pem\n"
    "openssl x509 -in ca.pem -outform der -out ca.der; cat ca.pem ca2.pem | iconv -t UTF-16 >both.pem\n";

static void shell(const char *command)
{
    assert_int_equal(system(command), 0); /* NOLINT(cert-env33-c): the test's own text */
}

static void count_failure(struct bruit_thread *member, void *context, const struct bruit_event *event)
{
    (void)member, (void)context;
    failures += event->type == BRUIT_EVENT_STATUS && event->changes == BRUIT_MEMBER_FAILED;
}

static void count_warning(void *context, const struct bruit_trace_record *record)
{
    char line[1024];
    (void)context;
    (void)bruit_trace_text(record, line, sizeof line);
    expiry_warnings += strstr(line, "expires within 9 days") != NULL;
}

static int try_start(struct bruit_thread **out, struct bruit_thread_options options, const struct bruit_cipher *cipher)
{
    struct bruit_config config;
    struct bruit_bytes key = bruit_text("0123456789abcdef");
    struct bruit_env env = {.cipher = cipher, .trace = count_warning, .trace_level = BRUIT_TRACE_WARN};
    bruit_config_lan(&config);
    config.gossip_interval = 20 * BRUIT_MILLISECOND;
    config.watch = BRUIT_WATCH_ON;
    config.keys = &key;
    config.key_count = cipher != NULL;
    options.bind = "127.91.253.1:0";
    options.config = &config;
    options.env = &env;
    options.on_event = count_failure;
    return bruit_thread_start(out, &options, why, sizeof why);
}

static struct bruit_thread *start(const char *name, const struct bruit_thread_tls *tls, const char *data_dir)
{
    struct bruit_thread *member;
    if (try_start(&member, (struct bruit_thread_options){.name = name, .tls = tls, .data_dir = data_dir}, NULL) != 0)
        fail_msg("%s", why);
    return member;
}

static void join(struct bruit_thread *member, const struct bruit_thread *seed)
{
    if (bruit_thread_join(member, bruit_thread_address(seed), PATIENCE, why, sizeof why) != 0)
        fail_msg("%s", why);
}

static bool is_refused(struct bruit_thread *member, const struct bruit_thread *seed, const char *cause)
{
    int error = bruit_thread_join(member, bruit_thread_address(seed), 200 * BRUIT_MILLISECOND, why, sizeof why);
    assert_int_equal(error, BRUIT_ETIMEOUT);
    assert_null(strstr(why, "keys do not match"));
    return strstr(why, cause) != NULL;
}

static const struct bruit_thread_tls_status *status_of(struct bruit_thread *member)
{
    static struct bruit_thread_tls_status status;
    assert_int_equal(bruit_thread_tls_status_get(member, &status), 0);
    return &status;
}

static void share(struct bruit_thread *member, const char *key)
{
    assert_int_equal(bruit_thread_put(member, bruit_text(key), bruit_text("v"), 2, PATIENCE), 0);
}

static struct bruit_bytes read_file(const char *path, uint8_t buffer[4096])
{
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    size_t size = fread(buffer, 1, 4096, file);
    (void)fclose(file);
    return br_bytes(buffer, size);
}

/* The authority bans the name. */
static struct bruit_bytes sign_note(const char *name)
{
    static uint8_t note[8192], first[4096], second[4096];
    struct br_writer w;
    shell("openssl pkey -in ca.key -pubout -outform der | tail -c 65 | openssl dgst -sha256 -binary >mark");
    br_writer_init(&w, note, sizeof note);
    br_tls_note_write_order(&w, read_file("mark", first).data,
                            &(struct br_order){.nonce = bruit_text("0123456789abcdef"),
                                               .pattern = bruit_text(PATTERN),
                                               .name = bruit_text(name)});
    FILE *text = fopen("text", "w");
    assert_true(text != NULL && fwrite(note, br_writer_size(&w), 1, text) == 1 && fclose(text) == 0);
    shell("openssl dgst -sha256 -sign ca.key -out signature text");
    br_tls_note_finish(&w, read_file("signature", first), read_file("ca.der", second));
    return br_writer_bytes(&w);
}

static void test_a_start_with_wrong_files_names_the_cause(void **state)
{
    static const struct {
        struct bruit_thread_tls tls;
        int error;
        const char *cause;
    } cases[] = {
        {{"ca.pem", "a.pem", NULL, PATTERN, 0}, BRUIT_EINVAL, "TLS needs key_file"},
        {{"ca.pem", "a.pem", "a.key", NULL, 0}, BRUIT_EINVAL, "such as {name}.prod.example"},
        {{"ca.pem", "b.pem", "b.key", PATTERN, 0}, BRUIT_EINVAL, "lacks the name"},
        {{"none.pem", "a.pem", "a.key", PATTERN, 0}, BRUIT_EIO, "/none.pem: No such file"},
        {{".", "a.pem", "a.key", PATTERN, 0}, BRUIT_EIO, "no regular file"},
        {{"ca2.pem", "a.pem", "a.key", PATTERN, 0}, BRUIT_EKEY, "none of the trusted authorities"},
        {{"ca.pem", "a.pem", "b.key", PATTERN, 0}, BRUIT_EKEY, "not that of our certificate"},
    };
    struct bruit_thread *member;
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(try_start(&member, (struct bruit_thread_options){.name = "a", .tls = &cases[i].tls}, NULL),
                         cases[i].error);
        if (member != NULL || strstr(why, cases[i].cause) == NULL)
            fail_msg("%s", why);
    }
}

static void test_a_revoked_member_learns_nothing_also_after_a_restart(void **state)
{
    char value[8];
    (void)state;
    struct bruit_thread *a = start("a", FILES("a", 0), NULL), *b = start("b", FILES("b", 0), "b-data"),
                        *c = start("c", FILES("c", 0), NULL);
    join(b, a);
    join(c, a);
    share(a, "before");
    UNTIL(bruit_thread_get(c, bruit_text("before"), value, sizeof value) == 1);
    assert_int_equal(bruit_thread_tls_add_note(a, bruit_text("c")), BRUIT_EFORMAT);
    assert_non_null(strstr(bruit_thread_strerror(BRUIT_EFORMAT), "this is no note"));
    assert_int_equal(bruit_thread_tls_add_note(a, sign_note("c")), 0);
    UNTIL(status_of(b)->notes == 1);
    share(a, "after");
    UNTIL(is_refused(c, a, "revoked"));

    assert_int_equal(bruit_thread_stop(b, BRUIT_STOP_RESTART, PATIENCE, NULL, 0), 0);
    bruit_thread_free(a);
    bruit_thread_free(b);
    b = start("b", FILES("b", 0), "b-data");
    assert_int_equal(status_of(b)->notes, 1);
    UNTIL(is_refused(c, b, "revoked"));
    assert_non_null(strstr(status_of(b)->refusal, "revoked"));
    assert_int_equal(bruit_thread_get(c, bruit_text("after"), value, sizeof value), BRUIT_EREVOKED);
    assert_int_equal(bruit_thread_get(c, bruit_text("before"), value, sizeof value), 1);
    assert_int_equal(bruit_thread_put(c, bruit_text("key"), bruit_text("v"), 0, 0), BRUIT_EREVOKED);
    assert_non_null(strstr(bruit_thread_strerror(BRUIT_EREVOKED), "has been revoked"));
    assert_int_equal(bruit_thread_wait_synced(c, 0), BRUIT_EREVOKED);
    assert_int_equal(status_of(c)->standing, BRUIT_EREVOKED);
    bruit_thread_free(b);
    bruit_thread_free(c);
}

static void test_renewed_files_and_a_second_authority_need_no_restart(void **state)
{
    (void)state;
    shell("cp ca.pem trusted.pem; cp a.pem spoiled.pem");
    struct bruit_thread_tls files = {"trusted.pem", "r.pem", "r.key", PATTERN, 0};
    struct bruit_thread *r = start("r", &files, NULL);
    struct bruit_thread *a =
        start("a", &(struct bruit_thread_tls){"both.pem", "spoiled.pem", "a.key", PATTERN, 0}, NULL);
    struct bruit_thread *stranger =
        start("stranger", &(struct bruit_thread_tls){"both.pem", "stranger.pem", "stranger.key", PATTERN, 0}, NULL);
    assert_int_equal(expiry_warnings, 1);
    failures = 0;
    join(a, r);
    UNTIL(is_refused(stranger, r, "unknown authority"));
    assert_non_null(strstr(status_of(r)->refusal, "unknown authority"));

    shell("cp both.pem trusted.pem; mv r2.pem r.pem; mv r2.key r.key; cp b.pem spoiled.pem");
    assert_int_equal(chdir("/"), 0);
    UNTIL(status_of(r)->lasts > 100 * DAYS);
    UNTIL(strstr(status_of(a)->files_error, "not that of our certificate") != NULL);
    assert_int_equal(chdir(folder), 0);
    share(a, "key");
    join(stranger, r);
    join(stranger, a);
    assert_int_equal(failures, 0);
    bruit_thread_free(stranger);
    bruit_thread_free(a);
    bruit_thread_free(r);
}

static void test_the_steps_from_a_shared_key_and_back(void **state)
{
    static const int steps[] = {1, 2, 3, 2, 1, 0};
    struct bruit_cipher ciphers[2];
    struct bruit_thread *a, *b;
    (void)state;
    assert_true(bruit_cipher_openssl(&ciphers[0]) == 0 && bruit_cipher_openssl(&ciphers[1]) == 0);
    assert_int_equal(try_start(&a, (struct bruit_thread_options){.name = "a", .tls = FILES("a", 0)}, &ciphers[0]),
                     BRUIT_EINVAL);
    assert_non_null(strstr(why, "has a gossip key, so its TLS needs a mode"));
    assert_int_equal(try_start(&a, (struct bruit_thread_options){.name = "a"}, &ciphers[0]), 0);
    assert_int_equal(try_start(&b, (struct bruit_thread_options){.name = "b"}, &ciphers[1]), 0);
    failures = 0;
    join(b, a);
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        assert_int_equal(bruit_thread_tls_configure(a, steps[i] != 0 ? FILES("a", steps[i]) : NULL), 0);
        share(a, "from a");
        assert_int_equal(bruit_thread_tls_configure(b, steps[i] != 0 ? FILES("b", steps[i]) : NULL), 0);
        share(b, "from b");
        assert_int_equal(bruit_thread_tls_configure(b, FILES("a", BRUIT_TLS_REQUIRE)), BRUIT_EINVAL);
        assert_non_null(strstr(bruit_thread_strerror(BRUIT_EINVAL), "lacks the name"));
        assert_int_equal(status_of(b)->mode, steps[i]);
    }
    assert_true(status_of(a)->handshakes > 0 && failures == 0);
    bruit_thread_free(a);
    bruit_thread_free(b);
    bruit_cipher_openssl_close(&ciphers[0]);
    bruit_cipher_openssl_close(&ciphers[1]);
}

static int make_files(void **state)
{
    (void)state;
    assert_true(mkdtemp(folder) != NULL && chdir(folder) == 0);
    shell(setup_script);
    return 0;
}

static int remove_files(void **state)
{
    char command[64];
    (void)state;
    (void)snprintf(command, sizeof command, "rm -r %s", folder);
    shell(command);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_start_with_wrong_files_names_the_cause),
        cmocka_unit_test(test_a_revoked_member_learns_nothing_also_after_a_restart),
        cmocka_unit_test(test_renewed_files_and_a_second_authority_need_no_restart),
        cmocka_unit_test(test_the_steps_from_a_shared_key_and_back),
    };
    return cmocka_run_group_tests(tests, make_files, remove_files);
}
