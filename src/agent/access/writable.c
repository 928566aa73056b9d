/* The services that a client may write; see writable.h. */
#include "agent/access/writable.h"

#include "base/check.h"

#include <strings.h>

bool br_service_scope_covers(struct bruit_bytes scope, struct bruit_bytes name)
{
    BR_ASSERT(scope.size > 0);
    struct bruit_bytes stem = br_bytes(scope.data, scope.size - 1);
    return scope.data[stem.size] == '*' ? br_bytes_has_prefix(name, stem) : br_bytes_equal(name, scope);
}

void br_writable_of_token(struct br_blob *list, const struct br_token *token)
{
    bool has_all = token->writes_all;
    BR_ASSERT(list->size == 0);
    for (size_t i = 0; i < token->grant_count && !has_all; i++) {
        const struct br_grant *grant = &token->grants[i];
        if (grant->kind != BR_SCOPE_SERVICE || !grant->may_write)
            continue;
        has_all = grant->scope.size == 0;
        br_blob_add(list, grant->scope);
        br_blob_add(list, br_bytes("", 1));
    }
    if (has_all) {
        list->size = 0;
        br_blob_add(list, br_bytes("*", 2));
    }
    if (list->failed) /* the last scope may be cut */
        list->size = 0;
}

bool br_writable_has(const struct br_blob *list, const char *service)
{
    struct bruit_bytes scope;
    for (size_t at = 0; at < list->size; at += scope.size + 1) {
        scope = br_bytes_string((const char *)list->data + at);
        if (br_service_scope_covers(scope, br_bytes_string(service)))
            return true;
    }
    return false;
}

void br_writable_narrow(struct br_blob *list, const char *service)
{
    size_t kept = 0;
    for (size_t at = 0, size; at < list->size; at += size) {
        const char *scope = (const char *)list->data + at;
        size = strlen(scope) + 1;
        if (strncasecmp(scope, service, scope[size - 2] == '*' ? size - 2 : size) != 0)
            continue;
        memmove(list->data + kept, scope, size);
        kept += size;
    }
    list->size = kept;
}
