/* Settings that need a restart; see changes.h. */
#include "agent/config/changes.h"

#include <string.h>

bool br_option_is_reloaded(const char *key)
{
    return strncmp(key, "dns_config.", 11) == 0 || strncmp(key, "tls_", 4) == 0 ||
           br_word_is_one_of(key, "log_level|event_handlers|tags|role|leave_on_terminate|skip_leave_on_interrupt|"
                                  "node_meta|enable_script_checks|enable_local_script_checks|domain|alt_domain|"
                                  "recursors|https_cert_file|https_key_file|https_client_ca_file|"
                                  "encrypt_key|decrypt_keys|auto_reload_config|check|checks|service|services|"
                                  "discard_check_output");
}

bool br_options_reload_rpc_auth(const struct br_options *running, const struct br_options *fresh)
{
    return running->token_file != NULL || (running->rpc_auth != NULL && fresh->rpc_auth != NULL);
}

static bool is_same_text(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

static bool is_same_list(const struct br_values *a, const struct br_values *b)
{
    size_t i = 0;
    while (i < a->count && i < b->count && is_same_text(a->items[i], b->items[i]))
        i++;
    return i == a->count && i == b->count;
}

static bool is_same_value(enum br_flag_kind kind, const void *a, const void *b)
{
    switch (kind) {
    case BR_FLAG_TEXT: return is_same_text(*(const char *const *)a, *(const char *const *)b);
    case BR_FLAG_SWITCH: return *(const bool *)a == *(const bool *)b;
    case BR_FLAG_LIST: return is_same_list(a, b);
    default: return memcmp(a, b, sizeof(uint64_t)) == 0; /* numbers and durations have 64 bits */
    }
}

static bool needs_restart(const struct br_options *running, const struct br_options *fresh,
                          const struct br_option *option)
{
    size_t offset = option->flag.offset;
    return option->key != NULL && !br_option_is_reloaded(option->key) &&
           offset != offsetof(struct br_options, ignored) &&
           !is_same_value(option->flag.kind, (const char *)running + offset, (const char *)fresh + offset) &&
           !(offset == offsetof(struct br_options, rpc_auth) && br_options_reload_rpc_auth(running, fresh));
}

void br_options_note_restarts(const struct br_options *running, const struct br_options *fresh, br_options_note_fn note,
                              void *context)
{
    const struct br_option *option;
    for (size_t i = 0; (option = br_option_at(i)) != NULL; i++)
        if (needs_restart(running, fresh, option))
            br_tell(note, context, "Warning: the new '%s' " BR_NEEDS_RESTART, option->key);
}

static bool keeps_anybody_out(const struct br_options *options, const struct br_option *option)
{
    size_t offset = option->flag.offset;
    if (option->guard != BR_GUARD_NONE)
        return *(const char *const *)((const char *)options + offset) != NULL;
    return (offset == offsetof(struct br_options, http_writers) && options->http_writers.count > 0) ||
           (offset == offsetof(struct br_options, require_encryption) && options->require_encryption);
}

const char *br_options_pending_guard(const struct br_options *running, const struct br_options *fresh)
{
    const struct br_option *option;
    for (size_t i = 0; (option = br_option_at(i)) != NULL; i++)
        if (needs_restart(running, fresh, option) && keeps_anybody_out(fresh, option))
            return fresh->consul != NULL && strcmp(option->key, "keyring_file") == 0 ? "encrypt" : option->key;
    return NULL;
}
