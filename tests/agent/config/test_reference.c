/*
 * Generates the reference in docs/reference/options.md from the option table, and fails if the page differs or if the
 * agent refuses an example. With the argument --write it updates the page.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/config/changes.h"
#include "agent/config/options.h"
#include "agent/syntax/json.h"

#include <stdlib.h>
#include <unistd.h>

#define PAGE BRUIT_TEST_SOURCE "/docs/reference/options.md"
#define HEAD "| key | flag | default | example | meaning |\n|---|---|---|---|---|\n"

/* Each is a key, or a flag without one, and its value with ' for ". A switch needs none. */
static const char examples[] =
    "|advertise '10.0.0.1'|alt_domain 'internal'|bind '10.0.0.1:7946'|broadcast_timeout '10s'|config-dir /etc/bruit"
    "|config-file web.json|data_dir '/var/lib/bruit'|datacenter 'paris'|detector 'heartbeat'|discover 'shop'"
    "|dns_addr ':8600'|domain 'bruit'|encrypt_key 'KEY'|event_handlers ['user:deploy=./deploy']"
    "|generation_file 'generation'|handler_timeout '1m'|heartbeat {'interval': '2s'}|http_addr ':8500'"
    "|http_allow_hosts ['web1.internal']|http_token_file 'tokens'|interface 'eth0'|start_join ['10.0.0.2']"
    "|keyring_file 'keyring'|kv_ack 1|kv_memory '256MiB'|kv_rate '500kB'|label 'shop'|log_file 'bruit.log'"
    "|log_level 'warn'|mdns.interface 'eth0'|node_name 'web1'|node_meta {'rack': 'r1'}|profile 'wan'|protocol 4"
    "|recursors ['10.0.0.53']|retry_interval '10s'|retry_join ['10.0.0.2']|retry_max_attempts 10|role 'web'"
    "|rpc_addr '127.0.0.1:7374'|rpc_auth 'TOKEN'|snapshot_path 'snapshot'|tags {'role': 'web'}|tags_file 'tags'"
    "|https_addr ':8501'|https_cert_file 'agent.pem'|https_client_ca_file 'ca.pem'|https_key_file 'agent.key'"
    "|http_writers ['10.0.0.0/8']|cut_off_timeout '1h'|dns_config.srv_record_limit 100"
    "|token_file 'tokens'|topic_feeds 10000|topic_keep '10m'|topic_memory '256MiB'"
    "|check_deregister_interval_min '10s'|check_update_interval '30s'|dns_config.a_record_limit 8"
    "|dns_config.node_ttl '1m'|dns_config.recursor_timeout '1s'|dns_config.service_ttl {'*': '5s'}"
    "|dns_config.soa.min_ttl 5|dns_config.udp_answer_limit 3|query_response_size_limit 1300|query_size_limit 1300"
    "|reconnect_interval '10s'|reconnect_timeout '72h'|statsd_addr '10.0.0.9:8125'|statsite_addr '10.0.0.9:8125'"
    "|syslog_facility 'DAEMON'|tombstone_timeout '1h'|user_event_size_limit 1024|check {'name': 'cron', 'ttl': '1h'}"
    "|checks [{'name': 'cron', 'ttl': '1h'}]|service {'name': 'web', 'port': 80}|services [{'name': 'web'}]"
    "|coalesce_period '0s'|packet_size 1280|service_grace '0s'|watch 'on'|watch_window '5s'|stop_timeout '2m'"
    "|decrypt_keys ['KEY']|tls_ca_file 'ca.pem'|tls_cert_file 'web1.pem'|tls_key_file 'web1-key.pem'"
    "|check_output_max_size 16384|default_query_time '50s'|max_query_time '50s'"
    "|open_to ['203.0.113.0/24']"
    "|join-token '@invitation'|tls_notes_file 'revocations.pem'|tls_mode 'accept'|tls_name '{name}.prod.example'";

static bool must_write;

static const char *example_of(const struct br_option *option)
{
    static char text[80];
    int size = snprintf(text, sizeof text, "|%s ", option->key != NULL ? option->key : option->flag.name);
    const char *found = strstr(examples, text);
    if (found == NULL && option->flag.kind != BR_FLAG_SWITCH)
        fail_msg("add an example for %sto " __FILE__, text + 1);
    if (found == NULL)
        return "true";
    (void)snprintf(text, sizeof text, "%.*s", (int)strcspn(found + size, "|"), found + size);
    for (char *quote; (quote = strchr(text, '\'')) != NULL;)
        *quote = '"';
    return text;
}

/* A default that depends on the host is a sentence of the help. It moves to the column of defaults. */
static void write_row(struct br_blob *out, const struct br_option *option)
{
    const struct br_flag *flag = &option->flag;
    const char *help = flag->help != NULL ? flag->help : "Accepted for compatibility; has no effect.";
    const char *start = strstr(help, " Default: "), *end = start == NULL ? NULL : strstr(start, ". ");
    const char *fallback = strcmp(example_of(option), "true") == 0 ? "false" : flag->fallback;
    br_blob_printf(out, option->key == NULL ? "| " : "| `%s` ", option->key);
    br_blob_printf(out, flag->name == NULL ? "| " : "| `-%s` ", flag->name);
    if (start != NULL && end == NULL)
        end = help + strlen(help) - 1;
    if (start != NULL)
        br_blob_printf(out, "| %.*s ", (int)(end - start - 10), start + 10);
    else
        br_blob_printf(out, "| %s ", fallback == NULL ? "none" : fallback);
    br_blob_printf(out, "| `%s` | ", example_of(option));
    for (const char *at = help; *at != 0; at++)
        if (start == NULL || at < start || at > end)
            br_blob_printf(out, "%s%c", strchr("*|<", *at) != NULL ? "\\" : "", *at);
    br_blob_text(out, " |\n");
}

static void write_reloaded_keys(struct br_blob *out)
{
    br_blob_text(out,
                 "\n## What a reload applies\n\nA reload reads the files of `token_file`, `http_token_file` "
                 "and `keyring_file` again. It applies a new `rpc_auth` if RPC asks for a token before and after, and "
                 "these keys. All others need a restart.\n\n");
    const struct br_option *option;
    for (size_t i = 0; (option = br_option_at(i)) != NULL; i++)
        if (option->key != NULL && option->flag.help != NULL && br_option_is_reloaded(option->key))
            br_blob_printf(out, "- `%s`\n", option->key);
}

static void test_page_ends_with_the_option_table(void **state)
{
    struct br_json_file page;
    struct br_blob wanted = BR_BLOB_EMPTY;
    char why[BR_WHY_MAX];
    (void)state;
    assert_int_equal(br_json_file_read(&page, PAGE, why), 0);
    const char *text = br_blob_string(&page.text), *head = strstr(text, HEAD);
    assert_non_null(head);
    br_blob_printf(&wanted, "%.*s" HEAD, (int)(head - text), text);
    for (size_t i = 0; br_option_at(i) != NULL; i++)
        write_row(&wanted, br_option_at(i));
    write_reloaded_keys(&wanted);
    if (must_write) {
        FILE *file = fopen(PAGE, "w");
        assert_non_null(file);
        br_blob_flush(&wanted, file);
        assert_int_equal(fclose(file), 0);
    } else if (strcmp(text, br_blob_string(&wanted)) != 0) {
        fail_msg("%s is out of date: run test-agent-config-reference --write", PAGE);
    }
    br_blob_release(&wanted);
    br_json_file_release(&page);
}

static void test_each_example_has_the_type_of_its_key(void **state)
{
    (void)state;
    for (size_t i = 0; br_option_at(i) != NULL; i++) {
        struct br_options options = {.node = NULL};
        char path[] = "/tmp/bruit-example-XXXXXX", why[BR_WHY_MAX];
        int fd = mkstemp(path), depth = 0;
        for (const char *key = br_option_at(i)->key; key != NULL; key = strchr(key, '.')) {
            key += depth++ > 0;
            assert_true(dprintf(fd, "{\"%.*s\":", (int)strcspn(key, "."), key) > 0);
        }
        assert_true(dprintf(fd, "%s%.*s", depth == 0 ? "{}" : example_of(br_option_at(i)), depth, "}}}") > 0);
        assert_true(br_values_add(&options.config_paths, path));
        int error = br_options_merge(&options, why);
        br_options_release(&options);
        assert_int_equal(close(fd) | unlink(path), 0);
        assert_string_equal(error == 0 ? "" : why, "");
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_page_ends_with_the_option_table),
        cmocka_unit_test(test_each_example_has_the_type_of_its_key),
    };
    must_write = argc > 1 && strcmp(argv[1], "--write") == 0;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
