/* The course of `bruit consul preflight`, and its checks of ACLs and federation; see preflight.h. */
#include "cli/consul/preflight.h"

#include "agent/config/consul_keys.h"
#include "text/quote.h"

/* As in `bruit doctor`, scripts can tell findings from an agent that does not answer. */
#define EXIT_NOT_YET 2

#define LINES_MAX 10
#define INDENT 19
#define WIDTH 110

/* Consul answers from memory. It gives up after 7 s without a leader. */
#define SILENCE_SECONDS_MAX 60

static const struct {
    const char *name, *way;
} programs[BR_USES_COUNT] = {
    [BR_USES_VAULT] = {"Vault", "Move its storage to its own Raft with \"vault operator migrate\". Its "
                                "service_registration may go on with bruit."},
    [BR_USES_PATRONI] = {"Patroni",
                         "Give it etcd (etcd3:), ZooKeeper or Kubernetes: run \"patronictl pause --wait\", change "
                         "the section consul: on all its hosts, restart the leader first, and resume."},
    [BR_USES_TERRAFORM] = {"Terraform", "Change the backend to pg, s3 or another that locks, and run \"terraform init "
                                        "-migrate-state\"."},
    [BR_USES_RABBITMQ] = {"RabbitMQ", "Set cluster_formation.peer_discovery_backend to dns, classic_config or etcd. "
                                      "Nodes that have joined remember each other."},
};

/* ------------------------------------------------------------------ for the checks */

static void add_line(struct br_preflight *preflight, struct br_blob *text)
{
    if (preflight->line_count++ < LINES_MAX || preflight->shows_all_lines) {
        br_blob_printf(&preflight->lines, "%*s", preflight->line_count == 1 ? 0 : INDENT, "");
        br_quote_plain(&preflight->lines, br_blob_bytes(text));
        br_blob_text(&preflight->lines, "\n");
    }
    br_blob_release(text);
}

void br_preflight_note(struct br_preflight *preflight, const char *format, ...)
{
    struct br_blob text = BR_BLOB_EMPTY;
    BR_SPELL_FORMAT(&text, format);
    add_line(preflight, &text);
}

void br_preflight_block(struct br_preflight *preflight, const char *format, ...)
{
    struct br_blob text = BR_BLOB_EMPTY;
    BR_SPELL_FORMAT(&text, format);
    add_line(preflight, &text);
    preflight->is_blocked = true;
}

void br_preflight_doubt(struct br_preflight *preflight, const char *format, ...)
{
    struct br_blob text = BR_BLOB_EMPTY;
    BR_SPELL_FORMAT(&text, format);
    add_line(preflight, &text);
    preflight->is_unknown = true;
}

json_t *br_preflight_ask(struct br_preflight *preflight, const char *path, const char *name, json_type type)
{
    struct br_invocation *call = preflight->call;
    br_invocation_begin(call, path, name);
    call->allows_404 = strncmp(path, "kv/", 3) == 0;
    if (!br_invocation_try(call, "GET"))
        br_preflight_doubt(preflight, "%s", call->why);
    else if (call->reply == NULL ? call->index[0] != 0 : json_is_null(call->reply) || json_typeof(call->reply) == type)
        return json_incref(call->reply);
    else /* a proxy may answer 404 for a path that it does not pass, but Consul's has an index */
        br_preflight_doubt(preflight, "the answer to %s is not Consul's: ask the agent itself", path);
    return NULL;
}

void br_preflight_report(struct br_preflight *preflight, const char *name, const char *content, const char *advice)
{
    struct br_blob out = BR_BLOB_EMPTY;
    const char *result = preflight->is_blocked       ? "BLOCKS"
                         : preflight->is_unknown     ? "unknown"
                         : preflight->line_count > 0 ? "note"
                                                     : "ok";
    br_blob_printf(&out, "%-8s %-9s ", result, name);
    br_blob_add(&out, br_blob_bytes(&preflight->lines));
    if (preflight->line_count == 0)
        br_blob_printf(&out, "%s%s\n", content, preflight->may_see_part ? ", as far as the token may read" : "");
    if (preflight->line_count > LINES_MAX && !preflight->shows_all_lines)
        br_blob_printf(&out, "%*sand %zu more\n", INDENT, "", preflight->line_count - LINES_MAX);
    if (preflight->is_blocked) {
        br_blob_printf(&out, "%*s", INDENT, "do  ");
        br_word_wrap(&out, BR_SPELLED(advice), INDENT, WIDTH);
    }
    br_blob_flush(&out, stdout);
    (void)fflush(stdout); /* the next check may take long */
    preflight->blocker_count += preflight->is_blocked;
    preflight->unknown_count += preflight->is_unknown;
    br_blob_release(&preflight->lines);
    preflight->line_count = 0;
    preflight->is_blocked = preflight->is_unknown = preflight->shows_all_lines = false;
}

/* ------------------------------------------------------------------ the agent */

/* A client without ACLs of its own passes on what the servers have filtered, without a word. */
static void check_acls_of_servers(struct br_preflight *preflight, const char *own_name)
{
    json_t *members = br_preflight_ask(preflight, "agent/members", "", JSON_ARRAY);
    bool is_member = false, is_listed = false;
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i), *tags = json_object_get(member, "Tags");
        const char *name = br_schema_text(member, "Name"), *mode = br_schema_text(tags, "acls");
        is_member |= strcmp(name, own_name) == 0;
        /* The mode 1 is on, and 2 the older kind of ACLs. */
        if (strcmp(br_schema_text(tags, "role"), "consul") == 0 && (strcmp(mode, "1") == 0 || strcmp(mode, "2") == 0))
            br_preflight_block(preflight,
                               "ACLs are on at the server %s. The checks below use the token in "
                               "CONSUL_HTTP_TOKEN",
                               name);
    }
    json_decref(members);
    if (preflight->is_blocked || !is_member)
        return;
    json_t *nodes = br_preflight_ask(preflight, "catalog/nodes", "", JSON_ARRAY);
    for (size_t i = 0; i < json_array_size(nodes); i++)
        is_listed |= strcmp(br_schema_text(json_array_get(nodes, i), "Node"), own_name) == 0;
    if (nodes != NULL && !is_listed)
        br_preflight_doubt(preflight, "the catalogue lacks this node, so ACLs of the servers may hide it and more");
    json_decref(nodes);
}

/* `self` is NULL if Consul has refused to describe itself, which only its ACLs do. */
static void check_acls(struct br_preflight *preflight, const json_t *self)
{
    const json_t *settings = json_object_get(self, "DebugConfig");
    if (self == NULL || json_is_true(json_object_get(settings, "ACLsEnabled")))
        br_preflight_block(preflight, "ACLs are on. The checks below use the token in CONSUL_HTTP_TOKEN");
    else if (!json_is_false(json_object_get(settings, "ACLsEnabled")))
        br_preflight_doubt(preflight, "the agent does not show whether ACLs are on");
    else
        check_acls_of_servers(preflight, br_schema_text(json_object_get(self, "Config"), "NodeName"));
    br_preflight_report(
        preflight, "acls", "off",
        "bruit has a file of tokens (token_file), with scopes for keys, topics and services, and no policies. If "
        "that is enough, turn ACLs off for the move.");
}

static void check_federation(struct br_preflight *preflight, const json_t *self)
{
    const char *own = br_schema_text(json_object_get(self, "Config"), "Datacenter");
    json_t *names = br_preflight_ask(preflight, "catalog/datacenters", "", JSON_ARRAY);
    for (size_t i = 0; json_array_size(names) > 1 && i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        if (name != NULL && strcmp(name, own) != 0)
            br_preflight_block(preflight, "federated with the datacenter %s", name);
    }
    json_decref(names);
    names = json_is_true(json_object_get(json_object_get(self, "DebugConfig"), "PeeringEnabled"))
                ? br_preflight_ask(preflight, "peerings", "", JSON_ARRAY)
                : NULL;
    for (size_t i = 0; i < json_array_size(names); i++)
        br_preflight_block(preflight, "peered with the cluster %s", br_schema_text(json_array_get(names, i), "Name"));
    json_decref(names);
    br_preflight_report(preflight, "wan", "one datacenter",
                        "bruit has no federation. Let clients ask the other datacenter's agents, or run one cluster.");
}

/* ------------------------------------------------------------------ the verdict */

static int print_verdict(const struct br_preflight *preflight)
{
    struct br_blob out = BR_BLOB_EMPTY;
    for (size_t i = 0; i < BR_USES_COUNT; i++) {
        if (!preflight->uses[i])
            continue;
        br_blob_printf(&out, "\n%s needs Consul's locks or transactions.\n  ", programs[i].name);
        br_word_wrap(&out, programs[i].way, 2, WIDTH);
    }
    if (preflight->blocker_count > 0)
        br_blob_printf(&out, "\nnot yet: %u check%s what bruit lacks. See " BR_CONSUL_PAGE "\n",
                       preflight->blocker_count, preflight->blocker_count == 1 ? " finds" : "s find");
    else if (preflight->unknown_count > 0)
        br_blob_text(&out, "\nIf Consul did not answer, it may have no leader.\n\n"
                           "no verdict: the lines marked \"unknown\" say what is missing.\n");
    else
        br_blob_text(&out,
                     "\nCheck-and-set, transactions and brief locks leave no trace in Consul. After the move, the "
                     "log\nand \"bruit doctor\" name each client that asks for one. Run this on each host for "
                     "its files.\nAn address template in a flag does not show either: put it into a file.\n\n"
                     "move: nothing was found that bruit lacks.\n");
    br_spell(&out);
    br_blob_flush(&out, stdout);
    return preflight->blocker_count > 0 ? EXIT_NOT_YET : preflight->unknown_count > 0 ? 1 : 0;
}

static void print_agent(const json_t *config)
{
    struct br_blob text = BR_BLOB_EMPTY, out = BR_BLOB_EMPTY;
    br_blob_printf(&text, "Consul %s on the node %s of %s", br_schema_text(config, "Version"),
                   br_schema_text(config, "NodeName"), br_schema_text(config, "Datacenter"));
    br_quote_plain(&out, br_blob_bytes(&text));
    br_blob_text(&out, "\n\n");
    br_blob_flush(&out, stdout);
    br_blob_release(&text);
}

int br_invoke_preflight(struct br_invocation *call)
{
    struct br_preflight preflight = {.call = call};
    call->silence_seconds_max = SILENCE_SECONDS_MAX;
    br_invocation_begin(call, "agent/self", "");
    bool is_described = br_invocation_try(call, "GET");
    const json_t *config = json_object_get(call->reply, "Config");
    if (strstr(br_schema_text(config, "Revision"), "bruit") != NULL ||
        strstr(br_blob_string(&call->text), "-http-token-file") != NULL)
        return br_invocation_fail("This agent is bruit already. CONSUL_HTTP_ADDR names another; for this one, "
                                  "\"bruit doctor\" lists the clients that ask for what it lacks.");
    if (!is_described && call->http_status != 403)
        return br_invocation_fail("Error querying Consul agent: %s", call->why);
    if (is_described && !br_schema_has(config, "NodeName"))
        return br_invocation_fail("Error querying Consul agent: the answer is not Consul's: check CONSUL_HTTP_ADDR");
    json_t *self = json_incref(call->reply);
    if (is_described)
        print_agent(config);
    if (strstr(br_schema_text(config, "Version"), "+ent") != NULL ||
        strncmp(br_schema_text(json_object_get(self, "DebugConfig"), "VersionMetadata"), "ent", 3) == 0) {
        br_preflight_doubt(&preflight, "Consul Enterprise: the checks see only one namespace, and bruit has no others");
        br_preflight_report(&preflight, "edition", "", "");
    }
    check_acls(&preflight, self);
    preflight.may_see_part = preflight.blocker_count > 0;
    br_preflight_read_limits(&preflight, self);
    br_preflight_check_data(&preflight);
    preflight.may_see_part = false;
    check_federation(&preflight, self);
    br_preflight_check_start(&preflight, self);
    br_preflight_check_scripts(&preflight);
    json_decref(self);
    return print_verdict(&preflight);
}
