/* An operator means to set a secret, and slips. Either agent takes the secret, or refuses its options. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/dropin/settings.h"

#include <stdlib.h>
#include <unistd.h>

#define KEY "//GF2cSYcW0zyYk0Ak6a1w=="
#define CERTIFICATES "-tls-ca-file=a", "-tls-cert-file=b", "-tls-key-file=c", "-tls-name={name}.example"

static char why[BR_WHY_MAX], folder[] = "/tmp/bruit-ignored-XXXXXX";

/* Returns "" or the error. */
static const char *read_words(br_options_parse_fn *parse, char **words)
{
    struct br_options options;
    int count = 0;
    while (words[count] != NULL)
        count++;
    bool is_good = parse(&options, count, words, why) == BR_FLAGS_OK &&
                   br_options_read(&options, br_ignore_warning, NULL, why) == 0;
    br_options_release(&options);
    return is_good ? "" : why;
}
#define OWN(...) read_words(br_options_parse, (char *[]){__VA_ARGS__, NULL})
#define CONSUL(...) read_words(br_dropin_parse, (char *[]){__VA_ARGS__, NULL})

static void assert_has(const char *text, const char *part)
{
    if (strstr(text, part) == NULL || strstr(text, KEY) != NULL)
        fail_msg("\"%s\" lacks \"%s\", or shows the key", text, part);
}

/* Replaces the one file of the working directory. In `text`, ` stands for a double quote, and ^ for a zero byte. */
static void put_file(const char *name, const char *text)
{
    static const char *last;
    if (last != NULL)
        assert_int_equal(unlink(last), 0);
    last = name;
    if (name == NULL)
        return;
    FILE *file = fopen(name, "w");
    assert_non_null(file);
    for (; *text != 0; text++)
        (void)fputc(*text == '`' ? '"' : *text == '^' ? 0 : *text, file);
    assert_int_equal(fclose(file), 0);
}

static int enter_folder(void **state)
{
    (void)state;
    return mkdtemp(folder) == NULL || chdir(folder) != 0;
}

static int remove_folder(void **state)
{
    (void)state;
    put_file(NULL, NULL);
    return rmdir(folder);
}

/* The names decide which flags are tried, so that a new secret cannot lack its mark in the table. */
static void test_no_flag_of_a_secret_may_be_empty_or_ignored(void **state)
{
    char flag[64], empty[64], blank[64];
    size_t count = 0;
    (void)state;
    for (const struct br_option *option = br_option_table; option < br_option_table + br_option_count; option++) {
        const char *name = option->flag.name;
        if (name == NULL || option->flag.kind != BR_FLAG_TEXT ||
            !(strstr(name, "key") || strstr(name, "token") || strstr(name, "cert") || strstr(name, "-ca-") ||
              strstr(name, "auth") || strstr(name, "encrypt")))
            continue;
        (void)snprintf(flag, sizeof flag, "-%s", name);
        (void)snprintf(empty, sizeof empty, "-%s=", name);
        (void)snprintf(blank, sizeof blank, "--%s=\r\n", name);
        assert_has(OWN(empty), "is empty");
        assert_has(OWN(blank), "is empty");
        assert_has(OWN(flag, ""), "is empty");
        assert_has(OWN(flag, "-node=a"), "is empty");
        assert_has(OWN(flag, "value", empty), "is empty");
        assert_has(OWN("-replay", "true", flag, "value"), flag);
        assert_has(OWN("-node", flag, "value"), flag);
        count++;
    }
    assert_true(count >= 12);
    assert_has(CONSUL("-encrypt="), "-encrypt is empty");
    assert_has(CONSUL("-encrypt", ""), "-encrypt is empty");
    assert_has(CONSUL("-config-dir="), "-config-dir is empty");
    assert_has(CONSUL("-config-file", ""), "-config-file is empty");
    assert_string_equal(OWN("-node=", "-advertise=", "-http-addr="), "");
}

static void test_a_flag_that_is_not_taken_drops_no_secret(void **state)
{
    (void)state;
    assert_has(OWN("-retry-join", "a", "b", "-encrypt=" KEY), "-encrypt is ignored, because the flags end");
    assert_has(OWN("--", "--encrypt", KEY), "-encrypt is ignored");
    assert_has(OWN("\xe2\x80\x93"
                   "encrypt=" KEY),
               "-encrypt is ignored");
    assert_has(OWN("encrypt=" KEY), "-encrypt is ignored");
    assert_has(OWN("-node=a -encrypt=" KEY), "quote each flag by itself");
    assert_has(CONSUL("-node=a -encrypt=" KEY), "quote each flag by itself");
    put_file("key.json", "{`encrypt_key`: `" KEY "`}");
    assert_has(OWN("-replay", "true", "-config-file", "key.json"), "'encrypt_key' in line 1 of 'key.json'");
    assert_has(OWN("-replay", "true", "-config-dir=."), "the flag that names the file is ignored");
    assert_has(OWN("-retry-join", "a", "encrypt", "-node=a"), "'encrypt' is not a flag");
    assert_string_equal(OWN("-tag", "encrypt=yes", "-event-handler=user=bruit members -rpc-auth=other"), "");
}

static void test_a_flag_without_its_value_shows_no_key(void **state)
{
    char name[BR_CONSUL_NAME_MAX], flag[BR_CONSUL_NAME_MAX + 1];
    const struct br_consul_key *row;
    (void)state;
    for (const struct br_option *option = br_option_table; option < br_option_table + br_option_count; option++) {
        if (option->flag.name == NULL || option->flag.kind == BR_FLAG_SWITCH)
            continue;
        (void)snprintf(flag, sizeof flag, "-%s", option->flag.name);
        assert_has(OWN(flag, "-encrypt=" KEY), flag);
        assert_has(OWN(flag, "-encrypt", KEY), flag);
    }
    for (size_t i = 0; (row = br_consul_key_at(i)) != NULL; i++) {
        for (const char *names = row->flags; row->type != BR_CONSUL_SWITCH && br_consul_next_name(&names, name);) {
            (void)snprintf(flag, sizeof flag, "-%s", name);
            assert_has(CONSUL(flag, "-encrypt=" KEY), flag);
            assert_has(CONSUL(flag, "-encrypt", KEY), flag);
            assert_has(CONSUL(flag, "-hcl=encrypt=\"" KEY "\""), flag);
        }
    }
    assert_has(OWN("-keyring-file=keys", "-role", "-encrypt=" KEY), "-role has no value");
    assert_string_equal(OWN("-node", "-a", "-retry-max", "-1"), "");
}

static void test_text_that_is_not_read_drops_no_key(void **state)
{
    static const char *const files[][2] = {
        {"key.conf", "{`encrypt_key`: `" KEY "`}"},
        {"key.jsn", "\xef\xbb\xbf{\r\n`tags`: {`a`: `#`},\r\n`encrypt`:\r\n`" KEY "`}"},
        {"key.json.txt", "\xff\xfe{^`^e^n^c^r^y^p^t^`^:^`^k^`^}^"},
        {"key", "# a comment\rencrypt = `" KEY "`\r"},
        {"key.yml", "---\nnode_name: a\nencryptKey: " KEY "\n"},
        {"key.toml", "[agent]\nencrypt_key = '" KEY "'"},
        {".env", "export ENCRYPT_KEY=" KEY},
        {"flags", "-node=a -encrypt=" KEY},
        {"a.json", "{`node_name`: `a`},\n`encrypt`: `" KEY "`}"},
        {"a.json", "{`node_name`: `a`}\n{`encrypt_key`: `" KEY "`}"},
        {"a.hcl", "{}\nkeyring_file = `keys`"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        put_file(files[i][0], files[i][1]);
        assert_has(OWN("-config-dir=."), files[i][0]);
        assert_has(CONSUL("-config-dir=."), files[i][0]);
        assert_string_equal(OWN("-config-dir=.", "-encrypt=" KEY), "");
        assert_string_equal(OWN("-config-dir=.", CERTIFICATES), "");
        assert_string_equal(CONSUL("-config-dir=.", "-encrypt=" KEY), "");
        assert_has(OWN("-config-dir=.", CERTIFICATES, "-tls-mode=accept"), "would run unprotected");
    }
}

static void test_a_repeated_or_mistyped_key_drops_no_secret(void **state)
{
    (void)state;
    put_file("a.json", "{`encrypt_key`: `" KEY "`,\n`encrypt_key`: ``}");
    assert_has(OWN("-config-dir=."), "in line 1 of './a.json' is ignored, because the file repeats a key");
    put_file("a.hcl", "encrypt = `" KEY "`\nencrypt = null");
    assert_has(CONSUL("-config-dir=."), "repeats a key");
    put_file("a.json", "{`tls`: {`https`: {`verify_incoming`: true}}, `tls`: {}}");
    assert_has(CONSUL("-config-dir=."), "'verify_incoming'");
    put_file("a.hcl", "encrpyt_key = `" KEY "`");
    assert_has(OWN("-config-dir=."), "correct that key");
    put_file("a.hcl", "nod_name = `a`\nhttps_client_ca_file = `ca.pem`");
    assert_has(OWN("-config-dir=."), "'https_client_ca_file' in line 2");
}

static void test_a_secret_stands_in_only_for_one_that_guards_the_same(void **state)
{
    (void)state;
    put_file("a.conf", "token_file = `tokens`");
    assert_has(OWN("-config-dir=.", "-encrypt=" KEY, "-http-token-file=a"), "'token_file'");
    assert_has(CONSUL("-config-dir=.", "-encrypt=" KEY), "'token_file'");
    assert_string_equal(OWN("-config-dir=.", "-rpc-auth=a"), "");
    put_file("a.conf", "http_token_file = `tokens`");
    assert_has(OWN("-config-dir=.", "-rpc-auth=a"), "'http_token_file'");
    assert_string_equal(OWN("-config-dir=.", "-token-file=a"), "");
    put_file("a.conf", "verify_incoming_https = true");
    assert_has(CONSUL("-config-dir=."), "'verify_incoming_https'");
    assert_string_equal(CONSUL("-config-dir=.", "-hcl=verify_incoming_https=false"), "");
    assert_string_equal(OWN("-config-dir=."), "");
}

static void test_an_empty_variable_or_an_unreadable_file_drops_no_secret(void **state)
{
    (void)state;
    put_file("acl.conf", "acl {\n  enabled = true\n  default_policy = `deny`\n}");
    assert_has(CONSUL("-config-dir=."), "'default_policy' in line 3");
    assert_int_equal(symlink("gone", "key.hcl"), 0);
    assert_has(OWN("-config-dir=."), "key.hcl");
    assert_int_equal(unlink("key.hcl"), 0);
    assert_int_equal(setenv("BRUIT_JOIN_TOKEN", "", 1), 0);
    assert_has(OWN("-node=a"), "$BRUIT_JOIN_TOKEN is empty");
    assert_string_equal(OWN(CERTIFICATES), "");
    assert_int_equal(setenv("BRUIT_JOIN_TOKEN", "line", 1), 0);
    assert_has(CONSUL("-node=a"), "only \"bruit agent\" reads");
    assert_int_equal(unsetenv("BRUIT_JOIN_TOKEN"), 0);
}

static void test_text_that_sets_no_secret_stops_no_agent(void **state)
{
    static const char *const files[][2] = {
        {"a.conf", "{`encrypt_key`: ``, `rpc_auth`: null, `tls_mode`: `off`}"},
        {"a.conf", "# encrypt = `k`\n// encrypt = `k`\n; encrypt = k\n/* x\nencrypt = `k` */\nencrypt:\nnode: a"},
        {"a.conf", "{`tags`: {`encrypt`: `yes`}, `note`: `encrypt = k`}"},
        {"nomad.hcl.off", "server {\n  encrypt = `" KEY "`\n}"},
        {"handler.sh", "#!/bin/sh\ntoken_file=/etc/token"},
        {"agent.log", "==> The configuration needs a file with {`encrypt_key`: `KEY`}, or -token-file: x"},
        {"README.md", "encrypt_key = `KEY`"},
        {"a.json", "{`node_name`: `a`, `node_name`: `b`} # encrypt = `k`"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        put_file(files[i][0], files[i][1]);
        assert_string_equal(OWN("-config-dir=."), "");
        assert_string_equal(CONSUL("-config-dir=."), "");
    }
    put_file("a.json", "{`encrypt_key`: ``}");
    assert_string_equal(OWN("-config-dir=."), "");
    put_file("a.json", "{`encrypt`: ``}");
    assert_string_equal(CONSUL("-config-dir=."), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_flag_of_a_secret_may_be_empty_or_ignored),
        cmocka_unit_test(test_a_flag_that_is_not_taken_drops_no_secret),
        cmocka_unit_test(test_a_flag_without_its_value_shows_no_key),
        cmocka_unit_test(test_text_that_is_not_read_drops_no_key),
        cmocka_unit_test(test_a_repeated_or_mistyped_key_drops_no_secret),
        cmocka_unit_test(test_a_secret_stands_in_only_for_one_that_guards_the_same),
        cmocka_unit_test(test_an_empty_variable_or_an_unreadable_file_drops_no_secret),
        cmocka_unit_test(test_text_that_sets_no_secret_stops_no_agent),
    };
    return cmocka_run_group_tests(tests, enter_folder, remove_folder);
}
