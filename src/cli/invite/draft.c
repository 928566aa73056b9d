/* Makes an invitation from the files of a CA; see job.h. */
#include "cli/invite/job.h"

#include "agent/invitation/issue.h"
#include "agent/invitation/pem.h"
#include "agent/syntax/json.h"

int br_draft_add_seed(struct br_draft *draft, const char *seed, char why[BR_WHY_MAX])
{
    char host[256] = "";
    uint16_t port = BR_GOSSIP_PORT;
    if (!br_invitation_is_seed(br_bytes_string(seed)) ||
        (strncmp(seed, "srv://", 6) != 0 && (br_endpoint_parse(seed, host, &port, why) != 0 || host[0] == 0)))
        return br_why(why, BRUIT_EINVAL, "\"%.100s\" is no seed: write one host, host:port or srv://NAME", seed);
    br_items_add(&draft->seeds, br_bytes_string(seed));
    return 0;
}

static bool add_names(const struct br_draft *draft, struct br_issue *issue)
{
    char full[BR_WHY_MAX];
    (void)snprintf(full, sizeof full, "%s.%s", draft->name, draft->domain); /* a cut one is too long */
    if (draft->is_group)
        return br_issue_confine(issue, full);
    return br_issue_add_name(issue, "DNS", full) && br_issue_add_plain_name(issue, draft->domain) &&
           br_issue_add_further_names(issue, draft->domain, draft->dns_names, draft->ips);
}

static int read_authorities(struct br_draft *draft, char *why)
{
    struct br_json_file file;
    int error = br_json_file_read(&file, draft->ca_file, why);
    if (error == 0 && (br_pem_read_list(br_blob_bytes(&file.text), BR_PEM_CERTIFICATE, &draft->authorities) != 0 ||
                       draft->authorities.size == 0))
        error = br_why(why, BRUIT_EFORMAT, "%.300s has no certificate in PEM, or a damaged one", draft->ca_file);
    br_json_file_release(&file);
    return error;
}

int br_draft_issue(struct br_draft *draft, char why[BR_WHY_MAX])
{
    struct br_issue issue = {.authority_file = draft->ca_file,
                             .authority_key_file = draft->ca_key_file,
                             .subject = draft->name,
                             .days = draft->days};
    struct br_blob pem = BR_BLOB_EMPTY, group = BR_BLOB_EMPTY;
    if (draft->name[0] == '*' || draft->name[0] == '-' || strlen(draft->name) > BRUIT_NAME_MAX)
        return br_why(why, BRUIT_EINVAL, "an invitation is for one member: give its name, of at most %d characters",
                      BRUIT_NAME_MAX);
    int error = 0;
    if (draft->is_group) {
        error = br_group_make_authority(draft->name, draft->ca_file, draft->ca_key_file, &group, why);
        issue.role = BR_ISSUE_GROUP_INVITATION;
        issue.authority_pem = &group;
    }
    if (error == 0)
        error = add_names(draft, &issue) && br_issue_make(&issue, &pem) ? read_authorities(draft, why)
                                                                        : br_why(why, BRUIT_EKEY, "%s", issue.why);
    draft->days = issue.days;
    br_blob_printf(&draft->invited, "%s%s", draft->is_group ? "*." : "", draft->name);
    struct bruit_bytes text = br_blob_bytes(&pem);
    br_blob_printf(&draft->pattern, "{name}.%s", draft->domain);
    if (error == 0 && (draft->invited.failed || draft->pattern.failed || draft->seeds.failed ||
                       br_pem_read_list(text, BR_PEM_CERTIFICATE, &draft->certificates) != 0 ||
                       br_pem_take(&text, BR_PEM_KEY, &draft->key) != 0))
        error = br_why(why, BRUIT_ENOMEM, "out of memory");
    draft->invitation = (struct br_invitation){.name = br_blob_bytes(&draft->invited),
                                               .pattern = br_blob_bytes(&draft->pattern),
                                               .key = br_blob_bytes(&draft->key),
                                               .seeds = br_blob_bytes(&draft->seeds),
                                               .authorities = br_blob_bytes(&draft->authorities),
                                               .certificates = br_blob_bytes(&draft->certificates)};
    (void)snprintf(draft->invitation.group, sizeof draft->invitation.group, "%s", draft->is_group ? draft->name : "");
    br_secret_release(&group);
    br_blob_release(&issue.names);
    br_secret_release(&pem);
    return error;
}

int br_draft_record(struct br_draft *draft, char why[BR_WHY_MAX])
{
    struct br_blob pem = BR_BLOB_EMPTY;
    br_pem_write_list(&pem, BR_PEM_CERTIFICATE, draft->invitation.certificates);
    int error = pem.failed
                    ? br_why(why, BRUIT_ENOMEM, "out of memory")
                    : br_authority_record(draft->ca_key_file, draft->name, br_blob_bytes(&pem), draft->record, why);
    br_blob_release(&pem);
    return error;
}

void br_draft_release(struct br_draft *draft)
{
    br_blob_release(&draft->seeds);
    br_blob_release(&draft->notes);
    br_blob_release(&draft->invited);
    br_blob_release(&draft->pattern);
    br_blob_release(&draft->authorities);
    br_blob_release(&draft->certificates);
    br_secret_release(&draft->key);
}
