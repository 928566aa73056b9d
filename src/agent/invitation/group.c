/* The certificates of a group; see group.h. */
#include "agent/invitation/group.h"

#include "agent/invitation/pem.h"
#include "base/check.h"

int br_group_make_authority(const char *group, const char *ca_file, const char *ca_key_file, struct br_blob *pem,
                            char why[BR_WHY_MAX])
{
    struct br_issue issue = {.role = BR_ISSUE_GROUP,
                             .authority_file = ca_file,
                             .authority_key_file = ca_key_file,
                             .subject = group,
                             .days = BR_ISSUE_DAYS_MAX};
    if (!br_invitation_is_group_name(br_bytes_string(group)))
        return br_why(why, BRUIT_EINVAL,
                      "a group's name has 1 to %d small letters, digits, - and _, as in -group=worker",
                      BR_GROUP_NAME_MAX);
    return br_issue_make(&issue, pem) ? 0 : br_why(why, BRUIT_EKEY, "%s", issue.why);
}

bool br_group_is_authority(const struct br_invitation *invitation, struct bruit_bytes certificate)
{
    char ours[BR_WHY_MAX], theirs[BR_WHY_MAX];
    struct bruit_bytes rest = invitation->certificates, signer, authority;
    return invitation->group[0] != 0 && br_items_take(&rest, &signer) && br_items_take(&rest, &authority) &&
           br_issue_name_subject(authority, ours) && br_issue_name_subject(certificate, theirs) &&
           strcmp(ours, theirs) == 0;
}

int br_group_name_host(struct br_invitation *invitation, const char *host, bool is_setting, char why[BR_WHY_MAX])
{
    if (invitation->group[0] == 0)
        return 0;
    size_t size = strlen(host);
    bool is_within = br_issue_is_in_domain(host, invitation->group);
    size -= size > 0 && host[size - 1] == '.'; /* the root of an absolute DNS name */
    (void)snprintf(invitation->host, sizeof invitation->host, is_within ? "%.*s" : "%.*s.%s", (int)size, host,
                   invitation->group); /* a cut one is too long for a certificate */
    invitation->name = br_bytes_string(invitation->host);
    if (is_setting && !is_within)
        return br_why(why, BRUIT_EINVAL,
                      "this agent is named %.128s, but the names of this group end in .%s. Change or remove the name. "
                      "If it is from another invitation, set the host up anew",
                      host, invitation->group);
    return 0;
}

int br_group_issue_host(const struct br_invitation *group, struct br_invitation *out, char why[BR_WHY_MAX])
{
    char full[BR_WHY_MAX];
    struct br_blob signer = BR_BLOB_EMPTY, pem = BR_BLOB_EMPTY;
    size_t place_size = strlen("{name}");
    BR_ASSERT(group->host[0] != 0);
    BR_ASSERT(group->pattern.size > place_size);
    *out = *group;
    out->decoded = BR_BLOB_EMPTY;
    out->group[0] = 0;
    (void)snprintf(full, sizeof full, "%s%.*s", group->host, (int)(group->pattern.size - place_size),
                   (const char *)group->pattern.data + place_size); /* a cut one is too long */
    br_pem_write_list(&signer, BR_PEM_CERTIFICATE, group->certificates);
    br_pem_write(&signer, BR_PEM_KEY, group->key);
    struct br_issue issue = {.role = BR_ISSUE_GROUP_HOST,
                             .authority_file = "the invitation",
                             .authority_key_file = "the invitation",
                             .authority_pem = &signer,
                             .subject = "",
                             .days = BR_ISSUE_DAYS_MAX};
    int error = 0;
    if (!br_issue_add_name(&issue, "DNS", full))
        error = br_why(why, BRUIT_EINVAL, "%s. Give another name with -node", issue.why);
    else if (!br_issue_make(&issue, &pem))
        error = br_why(why, BRUIT_EKEY, "%s", issue.why);
    struct bruit_bytes text = br_blob_bytes(&pem);
    bool has_list = br_pem_read_list(text, BR_PEM_CERTIFICATE, &out->decoded) == 0;
    size_t list_size = out->decoded.size;
    if (error == 0 && (!has_list || br_pem_take(&text, BR_PEM_KEY, &out->decoded) != 0))
        error = br_why(why, BRUIT_ENOMEM, "out of memory");
    if (error == 0) {
        out->certificates = br_bytes(out->decoded.data, list_size);
        out->key = br_bytes(out->decoded.data + list_size, out->decoded.size - list_size);
    }
    br_secret_release(&signer);
    br_secret_release(&pem);
    return error;
}
