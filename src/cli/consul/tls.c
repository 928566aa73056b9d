/* consul tls ca create and consul tls cert create: the names of files and hosts are those of Consul. */
#include "agent/invitation/issue.h"
#include "cli/consul/invocation.h"

#include <stdlib.h>

static bool add_names(struct br_issue *issue, const char *kind, struct br_values names)
{
    for (size_t i = 0; i < names.count; i++)
        if (names.items[i][0] != 0 && !br_issue_add_name(issue, kind, names.items[i]))
            return false;
    return true;
}

static int save(const struct br_invocation *call, struct br_issue *issue, bool is_prepared, const char *days)
{
    issue->days = call->days != 0 ? call->days : strtol(days, NULL, 10);
    if (!is_prepared || !br_issue_write(issue)) {
        br_blob_release(&issue->names);
        return br_invocation_fail("%s.", issue->why);
    }
    if (issue->authority_file != NULL)
        (void)printf("==> Using %s and %s\n", issue->authority_file, issue->authority_key_file);
    (void)printf("==> Saved %s\n==> Saved %s\n", issue->file, issue->key_file);
    return 0;
}

int br_invoke_tls_ca(struct br_invocation *call)
{
    struct br_issue issue = {.subject = call->name[0] != 0 ? call->name : "Consul Agent CA"};
    bool is_prepared = br_issue_place(&issue, "%s-agent-ca", call->domain);
    if (is_prepared && call->name_constraint)
        is_prepared = add_names(&issue, "DNS", call->constraints) && br_issue_add_name(&issue, "DNS", call->domain) &&
                      br_issue_add_name(&issue, "DNS", "localhost");
    return save(call, &issue, is_prepared, BR_ISSUE_AUTHORITY_DAYS);
}

int br_invoke_tls_cert(struct br_invocation *call)
{
    char authority[PATH_MAX], key[PATH_MAX], name[BR_WHY_MAX], node[2 * BR_WHY_MAX];
    const char *role = call->server ? "server" : call->client ? "client" : "cli";
    if (call->server + call->client + call->cli != 1)
        return br_invocation_fail("Please provide either -server, -client, or -cli");
    (void)snprintf(authority, sizeof authority, "%s-agent-ca.pem", call->domain);
    (void)snprintf(key, sizeof key, "%s-agent-ca-key.pem", call->domain);
    (void)snprintf(name, sizeof name, "%s.%s.%s", role, call->dc, call->domain); /* a cut one is too long */
    (void)snprintf(node, sizeof node, "%.*s.%s", BR_WHY_MAX - 1, call->node, name);
    struct br_issue issue = {.authority_file = call->ca[0] != 0 ? call->ca : authority,
                             .authority_key_file = call->key[0] != 0 ? call->key : key,
                             .subject = name,
                             .is_client_only = call->cli};
    bool is_prepared =
        add_names(&issue, "DNS", call->dns_names) && (call->node[0] == 0 || br_issue_add_name(&issue, "DNS", node)) &&
        br_issue_add_name(&issue, "DNS", name) && br_issue_add_name(&issue, "DNS", "localhost") &&
        add_names(&issue, "IP", call->addresses) && (call->cli || br_issue_add_name(&issue, "IP", "127.0.0.1"));
    for (int i = 0; is_prepared && !br_issue_place(&issue, "%s-%s-%s-%d", call->dc, role, call->domain, i);)
        i++;
    return save(call, &issue, is_prepared, BR_ISSUE_DAYS);
}
