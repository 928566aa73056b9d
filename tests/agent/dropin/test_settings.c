/*
 * Consul's flags and files as options, address templates, and the reference in docs/reference/consul.md. With the
 * argument --write it updates that page.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/definition/set.h"
#include "agent/dropin/settings.h"
#include "agent/dropin/template.h"

#include <stdlib.h>
#include <unistd.h>

#define PAGE BRUIT_TEST_SOURCE "/docs/reference/consul.md"
#define KEY "AQEBAQEBAQEBAQEBAQEBAQ=="

static struct br_options options;
static struct br_blob notes;
static char why[BR_WHY_MAX];
static bool must_write;

static void keep_note(void *context, const char *sentence)
{
    br_blob_printf(context, "%s\n", sentence);
}

static int release_all(void **state)
{
    (void)state;
    br_options_release(&options);
    br_blob_release(&notes);
    return 0;
}

/* Reads the words, which end with NULL. Returns "" or the error. */
static const char *read_words(char **words)
{
    int count = 0;
    while (words[count] != NULL)
        count++;
    (void)release_all(NULL);
    if (br_dropin_parse(&options, count, words, why) != BR_FLAGS_OK)
        return why;
    return br_options_check(&options, keep_note, &notes, NULL, why) == 0 ? "" : why;
}

#define READ(...) read_words((char *[]){__VA_ARGS__, NULL})

static void assert_has(const char *text, const char *part)
{
    if (strstr(text, part) == NULL)
        fail_msg("\"%s\" lacks \"%s\"", text, part);
}

static void test_defaults_are_consuls(void **state)
{
    (void)state;
    assert_string_equal(READ("-node=a"), "");
    assert_string_equal(options.bind, "0.0.0.0:8301");
    assert_string_equal(options.http_addr, "127.0.0.1:8500");
    assert_string_equal(options.dns_addr, "127.0.0.1:8600");
    assert_true(options.has_datacenter && options.leave_on_terminate && !options.skip_leave_on_interrupt);
    assert_int_equal(options.reconnect_timeout, BRUIT_SECOND * 72 * 3600);
    assert_null(options.files.definitions);
    assert_true(options.default_query_time == 300 * BRUIT_SECOND && options.max_query_time == 600 * BRUIT_SECOND);

    assert_string_equal(READ("-max-query-time=50s", "-hcl=default_query_time=\"40s\""), "");
    assert_true(options.default_query_time == 40 * BRUIT_SECOND && options.max_query_time == 50 * BRUIT_SECOND);

    assert_string_equal(READ("-dev", "-data-dir", "/unused"), "");
    assert_string_equal(options.bind, "127.0.0.1:8301");
    assert_true(options.is_server && !options.leave_on_terminate && options.skip_leave_on_interrupt);
    assert_null(options.data_dir);
    assert_non_null(json_object_get(json_object_get(options.files.definitions, "services"), "consul"));
}

static void test_later_sources_override_and_lists_are_joined(void **state)
{
    char path[] = "/tmp/bruit-consul-XXXXXX";
    int fd = mkstemp(path);
    (void)state;
    assert_true(dprintf(fd, "\xef\xbb\xbfserver = true\r\nnode_name = \"file\"\r\ndomain = \"file\"\r\n"
                            "retry_join = [\"b\"]\r\nports { dns = 53 }\r\nports { http = -1 }\r\n"
                            "node_meta { rack = \"1\" }\r\nLeave_On_Terminate = \"false\"\r\n") > 0);
    assert_string_equal(READ("-hcl=domain = \"hcl\"", "-domain=flag", "--node", "flag", "-server", "false",
                             "-config-file", path, "-retry-join=a", "-node-meta=zone:a:b", "-config-dir", path),
                        "");
    assert_int_equal(close(fd) | unlink(path), 0);
    assert_string_equal(options.node, "flag");
    assert_string_equal(options.domain, "hcl");
    assert_false(options.is_server || options.leave_on_terminate);
    assert_has(br_blob_string(&notes), "which Consul ignores");
    assert_null(strstr(strstr(br_blob_string(&notes), "which Consul ignores") + 1, "which Consul ignores"));
    assert_int_equal(options.retry_join.count, 2);
    assert_string_equal(options.retry_join.items[0], "a");
    assert_string_equal(options.node_meta.items[1], "zone=a:b");
    assert_string_equal(options.dns_addr, "127.0.0.1:53");
    assert_null(options.http_addr);
    assert_int_equal(options.rpc_use, BR_RPC_OFF);
}

static void test_mistakes_that_consul_starts_with_are_warnings(void **state)
{
    (void)state;
    assert_string_equal(READ("-hcl=service { name = \"a\" port = 1 }\nservice { name = \"a\" port = 2 }",
                             "-hcl=telemetry { dogstatsd_addr = \"unix:///run/dd.sock\" }"),
                        "");
    const json_t *services = json_object_get(options.files.definitions, "services");
    assert_int_equal(br_schema_number(json_object_get(services, "a"), "port"), 2);
    assert_has(br_blob_string(&notes), "line 2 of '-hcl' repeats the ID");
    assert_has(br_blob_string(&notes), "'telemetry.dogstatsd_addr' in line 1 of '-hcl' has no effect");
    assert_null(options.statsd_addr);
}

static void test_dns_serves_stale_answers_only_on_request(void **state)
{
    static const struct {
        char *flag;
        bool serves_stale;
    } cases[] = {{"-hcl=dns_config { only_passing = true }", false},
                 {"-hcl=dns_config { serve_stale = true }", true},
                 {"-hcl=dns_config { allow_stale = true }", true},
                 {"-hcl=dns_config { allow_stale = false }", false},
                 {"-hcl=dns_config { serve_stale = false allow_stale = true }", false}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_string_equal(READ(cases[i].flag), "");
        assert_int_equal(options.dns_serve_stale, cases[i].serves_stale);
    }
}

static void test_addresses_get_their_ports(void **state)
{
    (void)state;
    assert_string_equal(READ("-bind=::", "-advertise=10.0.0.1", "-serf-lan-port=1", "-client=127.0.0.1 ::1",
                             "-hcl={\"addresses\": {\"dns\": \"[::]\"}}"),
                        "");
    assert_string_equal(options.bind, "[::]:1");
    assert_string_equal(options.advertise, "10.0.0.1:1");
    assert_string_equal(options.http_addr, "127.0.0.1:8500 [::1]:8500");
    assert_string_equal(options.dns_addr, "[::]:8600");
    assert_int_equal(options.rpc_use, BR_RPC_ANY_PORT);
}

static void test_https_takes_the_most_specific_keys(void **state)
{
    (void)state;
    assert_string_equal(READ("-https-port=1", "-encrypt=" KEY,
                             "-hcl=cert_file=\"old\" key_file=\"key\" ca_path=\"cas\" verify_incoming=true",
                             "-hcl=tls_mode=\"off\"",
                             "-hcl=tls { defaults { cert_file=\"new\" tls_min_version=\"TLSv1_3\" } }"),
                        "");
    assert_string_equal(options.https_addr, "127.0.0.1:1");
    assert_string_equal(options.https_cert_file, "new");
    assert_string_equal(options.https_client_ca_file, "cas");
    assert_true(options.https_needs_tls13);
    assert_string_equal(READ("-https-port=1", "-hcl=cert_file=\"a\" key_file=\"b\" ca_file=\"c\""), "");
    assert_null(options.https_client_ca_file);
    assert_null(options.ineffective);
    assert_has(READ("-https-port=1", "-hcl=cert_file=\"a\" key_file=\"b\" tls_min_version=\"tls1.3\""),
               "'tls_min_version' in line 1 of '-hcl' is no version of TLS");
    assert_has(READ("-https-port=1", "-hcl=cert_file=\"a\" key_file=\"b\" verify_incoming_https=true"),
               "needs a ca_file");
    assert_has(READ("-https-port=1", "-hcl=auto_encrypt { tls = true }"), "no servers to issue");
    assert_string_equal(READ("-https-port=1"), "");
    assert_has(br_blob_string(&notes), "-https-port has no effect: HTTPS needs a cert_file");
}

static void test_one_line_names_all_that_is_not_needed(void **state)
{
    (void)state;
    assert_string_equal(READ("-bootstrap", "-hcl=raft_protocol=3 ports{grpc_tls=-1} connect{enabled=false} "
                                           "telemetry{\"disable_compat_1.9\"=true} retry_join_wan=[]"),
                        "");
    assert_string_equal(br_blob_string(&notes), "Not needed without servers: -bootstrap, raft_protocol, "
                                                "ports.grpc_tls, connect.enabled, telemetry.disable_compat_1.9\n");
    assert_string_equal(READ("-hcl=ui_dir=\"x\""), "");
    assert_has(br_blob_string(&notes), "'ui_dir' in line 1 of '-hcl' has no effect");
    assert_string_equal(READ("-hcl=tls_name=\"x\" syslog_facility=\"DAEMON\""), "");
    assert_has(br_blob_string(&notes), "'tls_name' in line 1 of '-hcl' has no effect");
    assert_has(br_blob_string(&notes), "syslog_facility has no effect");
}

/* Roles write out Consul's defaults, in many spellings. Only another value is worth a warning. */
static void test_what_a_client_could_feel_is_warned_of_unless_it_is_the_default(void **state)
{
    static char *const cases[][2] = {
        {"-hcl=limits{kv_max_value_size=524288}", "-hcl=limits{kv_max_value_size=1048576}"},
        {"-hcl=limits{http_max_conns_per_client=\"200\"}", "-hcl=limits{http_max_conns_per_client=0}"},
        {"-hcl=limits{rpc_rate=-1 rpc_max_burst=5}", "-hcl=limits{rpc_rate=0.5}"},
        {"-hcl=limits{request_limits{mode=\"disabled\" read_rate=5}}",
         "-hcl=limits{request_limits{mode=\"enforcing\"}}"},
        {"-hcl=performance{rpc_hold_timeout=\"7000ms\"}", "-hcl=performance{rpc_hold_timeout=\"30s\"}"},
        {"-hcl=discovery_max_stale=\"0\"", "-hcl=discovery_max_stale=\"5s\""},
        {"-hcl=dns_config{soa{expire=86400}}", "-hcl=dns_config{soa{expire=60}}"},
        {"-hcl=disable_remote_exec=\"True\"", "-hcl=disable_remote_exec=false"},
        {"-hcl=disable_coordinates=\"false\"", "-hcl=disable_coordinates=true"},
        {"-node-id=", "-node-id=adf4238a-882b-9ddc-4a9d-5b6758e4159e"},
        {"-grpc-port=-1", "-grpc-port=8502"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_string_equal(READ(cases[i][0]), "");
        assert_null(options.ineffective);
        assert_string_equal(READ(cases[i][1]), "");
        assert_has(br_blob_string(&notes), "has no effect");
        assert_int_equal(json_object_size(options.ineffective), 1);
    }
    assert_string_equal(READ("-check_output_max_size=100"), "");
    assert_int_equal(options.check_output_max_size, 100);
}

static void test_what_release_0_7_did_not_read_starts_with_a_warning(void **state)
{
    static char *const cases[] = {
        "-hcl=limits { novel = 1 }",       "-hcl=limits { request_limits { novel = 1 } }",
        "-hcl=performance { novel = 1 }",  "-hcl=limits = 5",
        "-hcl=check_output_max_size = 0",  "-check_output_max_size=0",
        "-hcl=max_query_time = 600",       "-max-query-time=600",
        "-hcl=default_query_time=\"-1s\"", "-hcl=discard_check_output = 1",
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_string_equal(READ(cases[i]), "");
        assert_has(br_blob_string(&notes), "has no effect");
        assert_true(options.default_query_time == 300 * BRUIT_SECOND && options.max_query_time == 600 * BRUIT_SECOND);
        assert_true(options.check_output_max_size == 4096 && !options.discard_check_output);
    }
    assert_has(READ("-hcl=ports { novel = 1 }"), "invalid config key");
}

static void test_each_refusal_names_its_cause(void **state)
{
    static char *const cases[][2] = {
        {"acl { enabled = true }", "'acl.enabled' in line 1 of '-hcl' is refused: bruit has no ACL"},
        {"acl_datacenter = \"dc1\"", "turns ACLs on"},
        {"acl_datacenter = \"default\"", "turns ACLs on"},
        {"acl_datacenter = \"\"", "turns ACLs on"},
        {"primary_datacenter = \"default\"", "differs from datacenter"},
        {"segment = \"default\"", "no segments"},
        {"bind_addr = \"{{ GetAllInterfaces | include `address` `^127.0.0.1$` | attr `address` }}\"", "no address"},
        {"partition = \"default\" segment = \"\" primary_datacenter = \"\"", ""},
        {"acl_datacenter = \"dc1\" acl { enabled = false, default_policy = \"deny\" }", ""},
        {"connect { enabled = true }", ""},
        {"connect { enabled = true } service { name = \"a\" connect { sidecar_service {} } }", "mesh"},
        {"acl { enabled = true }\nretry_join_wan = [\"a\"]", "line 2 of '-hcl' is refused: bruit has no federation"},
        {"primary_datacenter = \"other\"", "differs from datacenter"},
        {"primary_datacenter = \"DC1\"", ""},
        {"verify_outgoing = true", "no gossip key"},
        {"tls { internal_rpc { verify_server_hostname = true } }", "no gossip key"},
        {"tls { defaults { verify_outgoing = true } internal_rpc { verify_outgoing = false } }", ""},
        {"verify_outgoing = true auto_encrypt { tls = true } encrypt = \"" KEY "\"", ""},
        {"retry_join = [\"provider=aws secret_access_key=x\"]", "\"exec://discover -q addrs provider=aws ...\""},
        {"retry_join = [\"exec://discover addrs provider=aws\"]", ""},
        {"service { name = \"a\" connect { sidecar_service {} } }", "no service mesh"},
        {"check { name = \"a\" script = \"true\" interval = \"1s\" }", "write \"args\""},
        {"encrypt = \"short\"", "'encrypt' in line 1 of '-hcl' is no key"},
        {"\nbind_adr = \"a\"", "line 2: invalid config key bind_adr: did you mean 'bind_addr'?"},
        {"port { dns = 1 }", "did you mean 'ports'?"},
        {"ports { dsn = 1 }", "did you mean 'ports.dns'?"},
        {"http_config { allow_write_http_from = [\"10.0.0.0/8\", \"::1/128\"] }", ""},
        {"http_config { allow_write_http_from = [\"10.0.0.0/33\"] }", "Invalid network '10.0.0.0/33'"},
        {"ports = 1", "for 'ports', write an object"},
        {"ports { dns = 70000 }", "at most 65535"},
        {"server { enabled = true }", "for 'server', write true or false"},
        {"client_addr = \"127.0.0.1:8500\"", "without a port"},
        {"bind_addr = \"127.0.0.1 127.0.0.2\"", "multiple addresses"},
        {"bind_addr = \"{{ GetInterfaceIP `absent0` }}\"", "no address of this host matches"},
        {"log_level = \"loud\"", "see 'log_level' in line 1 of '-hcl'"},
        {"watches = [{ type = \"key\" args = [\"true\"] }]", "needs 'key'"},
        {"watches = [{ type = \"nodes\" }]", "needs one handler"},
        {"watches = [{ type = \"nodes\" key = \"a\" handler = \"true\" }]", "has no key \"key\""},
        {"watches = [{ type = \"nodes\" handler = \"true\" datacenter = \"far\" }]", "no federation"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const char *result = READ("-hcl", cases[i][0]);
        if (cases[i][1][0] == 0)
            assert_string_equal(result, "");
        assert_has(result, cases[i][1]);
    }
    assert_has(READ("-sever"), "did you mean -server?");
    assert_has(READ("-http-port=x"), "invalid value \"x\" for flag -http-port");
    assert_has(READ("-join-wan=a"), "-join-wan is refused");
    assert_has(READ("-retry-join", "a", "b"), "Unknown extra arguments: [b]");
    assert_has(READ("-node"), "needs an argument");
}

static void test_no_mistake_hides_another(void **state)
{
    static const char *const parts[] = {"'script' is not supported",
                                        "invalid config key nonsense",
                                        "no ACL",
                                        "steer a service mesh",
                                        "no federation",
                                        "no audit log",
                                        "asks no cloud",
                                        "no segments",
                                        "at most 65535"};
    (void)state;
    const char *result = READ("-hcl=check { name = \"a\" script = \"true\" interval = \"1s\" } nonsense = 1",
                              "-hcl=acl { enabled = true } config_entries { bootstrap = [{ kind = \"a\" }] }",
                              "-hcl=audit { enabled = true }", "-join-wan=a", "-retry-join=provider=aws", "-segment=a",
                              "-dns-port=70000");
    br_blob_text(&notes, result); /* what does not fit into the error is a note */
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++)
        assert_has(br_blob_string(&notes), parts[i]);
}

static void test_certificates_between_agents_are_never_ignored_in_silence(void **state)
{
    (void)state;
    assert_string_equal(READ("-encrypt=" KEY, "-hcl=verify_incoming_https=true verify_outgoing=false",
                             "-hcl=tls { internal_rpc { verify_server_hostname = true } }"),
                        "");
    assert_has(br_blob_string(&notes), "'tls.internal_rpc.verify_server_hostname' in line 1 of '-hcl' has no effect");
    assert_has(br_blob_string(&notes), "'verify_incoming_https' in line 1 of '-hcl' has no effect: HTTPS is off");
    assert_int_equal(json_object_size(options.ineffective), 2);
    assert_string_equal(READ("-encrypt=" KEY, "-https-port=1",
                             "-hcl=verify_incoming=true cert_file=\"a\" key_file=\"b\" ca_file=\"c\" tls_mode=\"off\"",
                             "-hcl=tls { https { verify_outgoing = true } grpc { verify_incoming = true } }"),
                        "");
    assert_has(br_blob_string(&notes), "'verify_incoming' in line 1 of '-hcl', except on HTTPS, has no effect");
    assert_has(json_string_value(json_object_get(options.ineffective, "verify_incoming")), "verify_incoming_https");
    assert_int_equal(json_object_size(options.ineffective), 3);
}

static void test_verify_incoming_needs_a_decision_on_tls_mode(void **state)
{
    static char *const settings[] = {
        "verify_incoming = true", "verify_incoming_rpc = true", "verify_incoming = true tls_mode = \"\"",
        "tls { defaults { verify_incoming = true } }", "tls { internal_rpc { verify_incoming = true } }"};
    (void)state;
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        assert_has(READ("-encrypt=" KEY, "-hcl", settings[i]), "tls_mode = \"require\"");
        assert_has(why, "tls_mode = \"off\"");
        assert_string_equal(READ("-encrypt=" KEY, "-hcl", settings[i], "-hcl=tls_mode=\"off\""), "");
        assert_has(READ("-hcl", settings[i], "-hcl=tls_mode=\"off\""), "There is no gossip key");
        assert_string_equal(
            READ("-hcl", settings[i], "-hcl=tls_mode=\"require\" ca_file=\"a\" cert_file=\"b\" key_file=\"c\""), "");
    }
    assert_string_equal(
        READ("-encrypt=" KEY,
             "-hcl=tls { defaults { verify_incoming = true } internal_rpc { verify_incoming = false } }"),
        "");
}

static void test_hcl_has_the_values_that_consul_reads(void **state)
{
    static const char *const cases[][2] = {
        {"tags = [\"a\tb\", \"\\033\\x41\\a\\U0001f600\"]", "\"tags\":[\"a\\tb\",\"\\u001BA\\u0007\xf0\x9f\x98\x80\"]"},
        {"tags = [\"${A:-\"b\\n\"}\\n\"]", "\"tags\":[\"${A:-\\\"b\\\\n\\\"}\\n\"]"},
        {"tags = [\"\\/\\ud83d\\ude00\"]\n", "\"tags\":[\"/\xf0\x9f\x98\x80\"]"}, /* only bruit takes these */
        {"tags = [\"${\"]\nport = 80", "and each ${ in it"},
        {"tags = [\"${\"a\"}\"]\nport 80", "line 3: near '80'"},
        {"port = 0x50", "\"port\":80"},
        {"port = 010", "\"port\":8"},
        {"port = 1e+2", "\"port\":100"},
        {"meta = [{ a = \"b\" }]", "\"meta\":{\"a\":\"b\"}"},
        {"tagged_addresses = [{ lan = [{ port = 1 }] }]", "\"tagged_addresses\":{\"lan\":{\"port\":1}}"},
        {"tagged_addresses lan\n{ port = 1 }", "\"tagged_addresses\":{\"lan\":{\"port\":1}}"},
        {"port = 08", "put texts and durations in double quotes"},
        {"port = 10s", "put texts and durations in double quotes"},
        {"port 80", "write = between a key and its value"},
        {"tags = [\"\\000\"]", "close the quote"},
        {"tags = [\"C:\\q\"]", "write a backslash as"},
    };
    char text[200];
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        (void)snprintf(text, sizeof text, "service {\nname = \"a\" %s\n}", cases[i][0]);
        const char *error = READ("-hcl", text);
        if (error[0] == 0)
            br_definitions_print(&notes, options.files.definitions);
        assert_has(error[0] != 0 ? error : br_blob_string(&notes), cases[i][1]);
    }
}

static void test_a_watch_becomes_a_route_and_a_command(void **state)
{
    (void)state;
    assert_string_equal(READ("-hcl=watches = [{type=\"service\" service=\"a&b\" tag=[\"x y\",\"z\"] passingonly=true "
                             "args=[\"echo\",\"it's $HOME\"]}]"),
                        "");
    const json_t *watch = json_array_get(br_setting(options.consul, "watches"), 0);
    assert_string_equal(br_schema_text(watch, "target"), "/v1/health/service/a%26b?passing&tag=x%20y&tag=z");
    assert_string_equal(br_schema_text(watch, "command"), "exec 'echo' 'it'\\''s $HOME'");
}

static void test_serfs_agent_points_to_consuls(void **state)
{
    char path[] = "/tmp/bruit-consul-XXXXXX";
    int fd = mkstemp(path);
    (void)state;
    assert_int_equal(br_options_parse(&options, 1, (char *[]){"-dev"}, why), BR_FLAGS_BAD_USAGE);
    assert_has(why, "\"bruit consul agent\"");
    assert_int_equal(br_options_parse(&options, 1, (char *[]){"-nonsense"}, why), BR_FLAGS_BAD_USAGE);
    assert_null(strstr(why, "consul"));
    assert_true(dprintf(fd, "{\"ui_config\": {}}") > 0);
    assert_true(br_values_add(&options.config_paths, path));
    assert_int_equal(br_options_read(&options, keep_note, &notes, why), BRUIT_EINVAL);
    assert_int_equal(close(fd) | unlink(path), 0);
    assert_has(why, "\"bruit consul agent\"");
}

static void test_templates_choose_among_interfaces(void **state)
{
    static struct br_interface items[] = {
        {"lo", {.ip = {127, 0, 0, 1}, .size = 4}, 8, IFF_UP | IFF_LOOPBACK, false},
        {"docker0", {.ip = {172, 17, 0, 1}, .size = 4}, 16, IFF_UP, false},
        {"eth0", {.ip = {0xfe, 0x80, [15] = 1}, .size = 16}, 64, IFF_UP, true},
        {"eth0", {.ip = {192, 168, 1, 5}, .size = 4}, 24, IFF_UP, true},
        {"eth1", {.ip = {198, 20, 0, 7}, .size = 4}, 24, IFF_UP, false},
        {"eth2", {.ip = {10, 0, 0, 9}, .size = 4}, 8, 0, false},
    };
    static const char *const cases[][2] = {
        {"{{GetPrivateIP}}", "192.168.1.5"},
        {"127.0.0.1 {{ GetPrivateIPs }}", "127.0.0.1 10.0.0.9 172.17.0.1 192.168.1.5"},
        {"{{- GetPublicIP -}}:8301", "198.20.0.7:8301"},
        {"{{ GetInterfaceIP \"eth0\" }}", "192.168.1.5"},
        {"{{ GetInterfaceIP \"\\u0065\\164h\\x31\" }} {{ \"\\\\\\\"\" }} {{ `\\x31` }}", "198.20.0.7 \\\" \\x31"},
        {"{{ GetInterfaceIP \"eth\\d\" }}", "write a backslash as \\\\, or quote with ` instead of \""},
        {"{{ GetInterfaceIP `lo` }}", ""},
        {"{{ \"eth1\" | GetInterfaceIP }} {{ `10.0.0.1` }}", "198.20.0.7 10.0.0.1"},
        {"{{ GetDefaultInterfaces | attr `name` | GetInterfaceIP }}", "192.168.1.5"},
        {"{{ with $n := `eth1` }}{{ GetInterfaceIP . }} "
         "{{ GetAllInterfaces | include `name` $n | attr `name` }}{{ end }}",
         "198.20.0.7 eth1"},
        {"{{ attr `address` GetPublicInterfaces }}", "198.20.0.7"},
        {"{{ `eth1` | GetInterfaceIP `eth0` }}", "GetInterfaceIP takes 1 argument(s)"},
        {"{{ GetInterfaceIPs `eth0` }}", "192.168.1.5 fe80::1"},
        {"{{ GetPrivateInterfaces | include \"network\" \"172.16.0.0/12\" | attr \"address\" }}", "172.17.0.1"},
        {"{{ GetAllInterfaces | include `name` `^eth` | include `flags` `forwardable|up` | join `name` `,` }}",
         "eth0,eth0,eth1,eth2"},
        {"{{ GetDefaultInterfaces | exclude `type` `IPv6` | attr `address` }}", "192.168.1.5"},
        {"{{ GetAllInterfaces | include `rfc` `1918` | sort `-size` | offset 1 | limit 1 | join `address` `` }}",
         "172.17.0.1"},
        {"{{ GetAllInterfaces | unique `name` | offset -3 | join `name` ` ` }}", "eth0 eth1 eth2"},
        {"{{with $a := GetPrivateInterfaces}}{{range $a}}{{attr `address` .}} {{end}}{{end}}",
         "192.168.1.5 172.17.0.1 "},
        {"a {{- with $all := GetAllInterfaces -}}\n {{- range $one := include `name` `eth0` $all -}}\n"
         " [{{ $one | attr `address` }} {{ $all | attr `name` }}]\n {{- end -}}\n{{ end }}b",
         "a[fe80::1 lo][192.168.1.5 lo]b"},
        {"a{{ range GetAllInterfaces | limit 0 }}b{{ . | attr `name` }}{{ end }}c", "ac"},
        {"{{ with GetAllInterfaces }}{{ . | limit 2 | join `name` `.` }}{{ end }}", "lo.docker0"},
        {"{{ with GetAllInterfaces }}", "close each with and range with {{ end }}"},
        {"{{ end }}", "end stands alone, and closes a with or range"},
        {"{{ range GetPrivateIP }}{{ end }}", "range takes a list of interfaces"},
        {"{{ with GetInterfaceIP `eth1` }}{{ . }}{{ else }}b{{ end }}{{/* }} */}}", "198.20.0.7"},
        {"{{ if GetInterfaceIP `no` }}a{{ else if GetPublicIP }}b{{ else }}c{{ end }}d", "bd"},
        {"{{ range GetAllInterfaces | limit 2 }}{{ if GetPublicIP }}a{{ else }}b{{ end }}{{ else }}c{{ end }}", "aa"},
        {"{{ if GetPublicIP }}{{ else }}{{ else }}{{ end }}", "a block has only one else"},
        {"{{ else }}", "else needs an if, with or range"},
        {"{{ GetDefaultInterfaces | math `network` `-2` | join `address` ` ` }}",
         "fe80::ffff:ffff:ffff:fffe 192.168.1.254"},
        {"{{ GetDefaultInterfaces | math `address` `1` | attr `address` }}",
         "math takes \"address\" or \"network\" and a number with a sign, or \"mask\" and its bits"},
        {"{{ with $a := GetAllInterfaces }}{{ attr `name` $b }}{{ end }}", "no with or range sets $b"},
        {"{{with GetAllInterfaces}}{{with .}}{{with .}}{{with .}}{{with .}}", "with and range nest at most 4 deep"},
        {"{{ GetAllInterfaces }}", "end the pipeline with | attr \"address\""},
        {"{{ attr `name` }}", "attr must follow a list of interfaces"},
        {"{{ GetInterfaceIP }}", "GetInterfaceIP takes 1 argument(s)"},
        {"{{ GetInterfaceIP \"eth0 }}", "close each quote, and each {{ with }}"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct br_blob out = BR_BLOB_EMPTY;
        int error = br_template_expand(cases[i][0], &(struct br_interfaces){items, 6}, &out, why);
        assert_string_equal(error == 0 ? br_blob_string(&out) : why, cases[i][1]);
        br_blob_release(&out);
    }
}

static void test_templates_take_all_of_2001_for_private_as_consul_does(void **state)
{
    struct br_interface item = {"eth0", {.ip = {0x20, 0x01, 0x41, 0xd0, [15] = 5}, .size = 16}, 64, IFF_UP, true};
    static const char text[] = "{{GetPrivateIP}}/{{GetPublicIP}}";
    struct br_blob out = BR_BLOB_EMPTY;
    (void)state;
    assert_int_equal(br_template_expand(text, &(struct br_interfaces){&item, 1}, &out, why), 0);
    assert_string_equal(br_blob_string(&out), "2001:41d0::5/");
    br_blob_release(&out);
}

/* ------------------------------------------------------------------ the table and its page */

static void test_no_row_hides_another(void **state)
{
    char name[BR_CONSUL_NAME_MAX];
    const struct br_consul_key *row;
    (void)state;
    for (size_t i = 0; (row = br_consul_key_at(i)) != NULL; i++) {
        for (const char *names = row->keys; br_consul_next_name(&names, name);)
            if (br_consul_key_find(name) != row || br_consul_key_is_group(name))
                fail_msg("the key %s is in two rows", name);
        for (const char *names = row->flags; br_consul_next_name(&names, name);)
            assert_ptr_equal(br_consul_flag_find(name), row);
    }
}

static void write_names(struct br_blob *out, const char *names, const char *prefix)
{
    char name[BR_CONSUL_NAME_MAX];
    br_blob_text(out, "|");
    while (br_consul_next_name(&names, name))
        br_blob_printf(out, " `%s%s`", prefix, name);
    br_blob_text(out, " ");
}

static void write_section(struct br_blob *out, const char *title, unsigned answers)
{
    const struct br_consul_key *row;
    br_blob_printf(out, "\n## %s\n\n| keys | flags | |\n|---|---|---|\n", title);
    for (size_t i = 0; (row = br_consul_key_at(i)) != NULL; i++) {
        if ((answers & 1u << row->answer) == 0)
            continue;
        write_names(out, row->keys, "");
        write_names(out, row->flags, "-");
        br_blob_text(out, row->answer == BR_CONSUL_MISSED ? "| With a warning. " : "| ");
        for (const char *at = row->text; *at != 0; at++)
            br_blob_printf(out, "%s%c", strchr("*|<", *at) != NULL ? "\\" : "", *at);
        br_blob_printf(out, row->initial != NULL ? " Default: `%s`. |\n" : " |\n", row->initial);
    }
}

static void test_page_ends_with_the_table(void **state)
{
    struct br_json_file page;
    (void)state;
    assert_int_equal(br_json_file_read(&page, PAGE, why), 0);
    const char *text = br_blob_string(&page.text), *start = strstr(text, "\n## ");
    assert_non_null(start);
    br_blob_add(&notes, br_bytes(text, (size_t)(start - text)));
    write_section(&notes, "Does the same", 1u << BR_CONSUL_SAME);
    write_section(&notes, "Not needed without servers", 1u << BR_CONSUL_NEEDLESS | 1u << BR_CONSUL_MISSED);
    write_section(&notes, "Refused", 1u << BR_CONSUL_REFUSED | 1u << BR_CONSUL_REFUSED_IF);
    write_section(&notes, "Keys that only bruit has", 1u << BR_CONSUL_OWN);
    if (must_write) {
        FILE *file = fopen(PAGE, "w");
        assert_non_null(file);
        br_blob_flush(&notes, file);
        assert_int_equal(fclose(file), 0);
    } else if (strcmp(text, br_blob_string(&notes)) != 0) {
        fail_msg("%s is out of date: run test-agent-dropin-settings --write", PAGE);
    }
    br_json_file_release(&page);
}

#define TEST(name) cmocka_unit_test_teardown(name, release_all)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(test_defaults_are_consuls),
        TEST(test_later_sources_override_and_lists_are_joined),
        TEST(test_mistakes_that_consul_starts_with_are_warnings),
        TEST(test_dns_serves_stale_answers_only_on_request),
        TEST(test_addresses_get_their_ports),
        TEST(test_https_takes_the_most_specific_keys),
        TEST(test_one_line_names_all_that_is_not_needed),
        TEST(test_what_a_client_could_feel_is_warned_of_unless_it_is_the_default),
        TEST(test_what_release_0_7_did_not_read_starts_with_a_warning),
        TEST(test_each_refusal_names_its_cause),
        TEST(test_no_mistake_hides_another),
        TEST(test_certificates_between_agents_are_never_ignored_in_silence),
        TEST(test_verify_incoming_needs_a_decision_on_tls_mode),
        TEST(test_hcl_has_the_values_that_consul_reads),
        TEST(test_a_watch_becomes_a_route_and_a_command),
        TEST(test_serfs_agent_points_to_consuls),
        TEST(test_templates_choose_among_interfaces),
        TEST(test_templates_take_all_of_2001_for_private_as_consul_does),
        TEST(test_no_row_hides_another),
        TEST(test_page_ends_with_the_table),
    };
    must_write = argc > 1 && strcmp(argv[1], "--write") == 0;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
