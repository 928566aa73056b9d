/*
 * Encryption: the cipher, the files of the keys, and the commands that change or list the keys of the whole cluster
 * (docs/spec/wire/serf.md section 8.2). One such command runs at a time, and collects the answers of the members.
 * A reload changes only this agent's keys.
 *
 *     compare-keys   -> {Keys: [{Members, Start}], NumResp}
 *
 * That is `list-keys` without the keys, and the only one of these commands for a client that may not use the keyring.
 */
#include "agent/features/list.h"

#include "agent/disk/saved.h"
#include "agent/dropin/feature.h"
#include "agent/features/reload.h"
#include "agent/history/sources/feature.h"
#include "base/siphash.h"
#include "driver/disk/key_record.h"
#include "module/search.h"
#include "text/libc.h"
#include "text/why.h"

#include <stdio.h>
#include <stdlib.h>

/* Maximum number of different keys in a listing. A keyring has 64; more come only from members that disagree. */
#define LISTED_MAX 256

/* The longest key in a command, in base64. Every member would refuse a longer one. */
#define KEY_TEXT_MAX 680

/* `compare-keys` names a key by so many characters. People paste the report of `bruit doctor` into tickets. */
#define KEY_CHARACTERS_SHOWN 4

#define ONLY_IN_MEMORY                                                                                             \
    "made, but a restart would bring a removed key back: this agent has it in its configuration, and has no data " \
    "directory. Configure the new key there, and reload or restart the agent"

/* The rows of `commands`. */
enum key_row { INSTALL_ROW, USE_ROW, REMOVE_ROW, LIST_ROW, COMPARE_ROW };

/* The answers to the running command. */
struct tally {
    bool may_show_keys; /* to its client */
    uint32_t responses, errors;
    struct br_blob messages; /* encoded pairs of member and message */
    struct listed_key {
        uint8_t text[64];
        size_t size;
        uint32_t members;
    } *keys; /* LISTED_MAX places for `list-keys` and `compare-keys`, else NULL */
    size_t key_count;
};

struct keyring {
    struct bruit_cipher cipher;
    bool has_cipher;
    struct br_calls calls; /* at most one */
    struct tally tally;
    struct br_key_record record;
    struct br_saver saver, record_saver; /* of the keyring file, and of the data directory's */
    char failure[256];                   /* of the saver that ended first, or empty */
    uint64_t file_digest;                /* of the keys that the files had when they were last applied or written */
    uint64_t saved_during;               /* the latest reload that had begun when a save ended */
};

struct key_args {
    struct bruit_bytes key;
};

static const struct br_mp_field key_fields[] = {BR_RPC_FIELD(key_args, key, "Key", TEXT, 0)};

/* Frees the collected answers, and wipes the keys in them. */
static void clear_tally(struct tally *tally)
{
    if (tally->keys != NULL)
        explicit_bzero(tally->keys, LISTED_MAX * sizeof *tally->keys);
    free(tally->keys);
    br_blob_release(&tally->messages);
    *tally = (struct tally){.keys = NULL};
}

/* Counts one more member that has `key` installed. */
static void count_listed_key(struct tally *tally, struct bruit_bytes key)
{
    size_t i = 0;
    BR_ASSERT(tally->key_count <= LISTED_MAX);
    while (i < tally->key_count && !br_bytes_equal(key, br_bytes(tally->keys[i].text, tally->keys[i].size)))
        i++;
    if (i == LISTED_MAX || key.size > sizeof tally->keys[i].text)
        return;
    tally->key_count += i == tally->key_count;
    tally->keys[i].members++;
    tally->keys[i].size = key.size;
    if (key.size > 0)
        memcpy(tally->keys[i].text, key.data, key.size);
}

/* Adds one member's answer to the tally. */
static void count_key_answer(struct tally *tally, struct bruit_keys_answer *answer)
{
    tally->responses++;
    tally->errors += !answer->is_good;
    if (!answer->is_good || answer->message.size > 0) {
        br_pack_text(&tally->messages, NULL, answer->from);
        br_pack_text(&tally->messages, NULL, answer->message);
    }
    for (struct bruit_bytes key; tally->keys != NULL && bruit_keys_next(answer, &key);)
        count_listed_key(tally, key);
}

/* Writes the answer's body for a key command that was sent to `nodes` members. */
static void write_tally(struct br_blob *out, const struct tally *tally, uint32_t nodes)
{
    br_pack_map(out, NULL, 5);
    if (tally->keys == NULL)
        br_pack_nil(out, "Keys");
    else
        br_pack_map(out, "Keys", tally->key_count);
    for (size_t i = 0; tally->keys != NULL && i < tally->key_count; i++) {
        br_pack_text(out, NULL, br_bytes(tally->keys[i].text, tally->keys[i].size));
        br_pack_uint(out, NULL, tally->keys[i].members);
    }
    size_t messages = br_rpc_begin(out, "Messages");
    br_blob_add(out, br_blob_bytes(&tally->messages));
    out->failed |= tally->messages.failed;
    br_rpc_end_map(out, messages);
    br_pack_uint(out, "NumErr", tally->errors);
    br_pack_uint(out, "NumNodes", nodes);
    br_pack_uint(out, "NumResp", tally->responses);
}

/* The body for a key command that was not sent. Serf's clients wait for it even after an error. */
static void write_empty_tally(struct br_blob *out)
{
    write_tally(out, &(struct tally){.keys = NULL}, 0);
}

static void write_comparison(struct br_blob *out, const struct tally *tally)
{
    br_pack_map(out, NULL, 2);
    br_pack_array(out, "Keys", tally->key_count);
    for (size_t i = 0; i < tally->key_count; i++) {
        bool is_named = tally->may_show_keys && tally->keys[i].size >= KEY_CHARACTERS_SHOWN;
        br_pack_map(out, NULL, 2);
        br_pack_uint(out, "Members", tally->keys[i].members);
        br_pack_text(out, "Start", br_bytes(tally->keys[i].text, is_named ? KEY_CHARACTERS_SHOWN : 0));
    }
    br_pack_uint(out, "NumResp", tally->responses);
}

static enum key_row row_of(const struct br_rpc_command *command)
{
    BR_ASSERT(command >= br_feature_keyring.commands && command <= br_feature_keyring.commands + COMPARE_ROW);
    return (enum key_row)(command - br_feature_keyring.commands);
}

/* Answers the running command. One of Serf's has failed unless all `nodes` members reported success. */
static void finish_key_command(struct keyring *keyring, uint32_t nodes)
{
    struct tally *tally = &keyring->tally;
    struct br_blob body = BR_BLOB_EMPTY;
    char error[64] = "";
    BR_ASSERT(keyring->calls.count == 1);
    bool is_comparison = row_of(keyring->calls.first->command) == COMPARE_ROW;
    BR_ASSERT(is_comparison || tally->may_show_keys);
    if (tally->errors > 0)
        (void)snprintf(error, sizeof error, "%u/%u nodes reported failure", tally->errors, nodes);
    else if (tally->responses != nodes)
        (void)snprintf(error, sizeof error, "%u/%u nodes reported success", tally->responses, nodes);
    if (is_comparison)
        write_comparison(&body, tally);
    else
        write_tally(&body, tally, nodes);
    br_call_finish(keyring->calls.first, is_comparison ? NULL : error, &body);
    clear_tally(tally);
}

/* Handles the members' answers to the running key command, and its end. */
static void on_keys_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct keyring *keyring = br_feature_state(agent, &br_feature_keyring);
    struct bruit_keys_answer answer;
    if (br_calls_find(&keyring->calls, NULL, event->request) == NULL)
        return;
    if (event->type == BRUIT_EVENT_KEYS_DONE)
        finish_key_command(keyring, event->changes);
    else if (bruit_keys_answer_read(event, &answer) == 0)
        count_key_answer(&keyring->tally, &answer);
}

/* Warns when a change of keys cannot reach the whole cluster. Serf's answer counts only the live members. */
static void warn_of_missing_members(struct br_agent *agent)
{
    struct bruit_status_counts counts;
    bruit_status_counts(agent->engine, &counts);
    if (counts.failed > 0)
        BR_LOG(agent, WARN, "%zu failed member(s) will miss this change of keys: repeat it when they are back",
               (size_t)counts.failed);
    else if (bruit_member_alive_count(agent->engine) <= 1)
        BR_LOG(agent, WARN, "This agent is alone, so only its own keys change");
}

/* Sends a key command to the cluster, and leaves the request open. Returns NULL or an error message. */
static const char *send_key_command(struct br_request *request, enum bruit_keys_command command, struct bruit_bytes key,
                                    bool may_show_keys)
{
    struct keyring *keyring = request->state;
    struct tally *tally = &keyring->tally;
    uint32_t id = 0;
    int error = BRUIT_EBUSY;
    if (command == BRUIT_KEYS_INSTALL && br_key_is_zeros(key)) /* members of Serf and of 0.7 would take it */
        return BR_KEY_OF_ZEROS;
    if (keyring->calls.count == 0)
        error = bruit_keys_ask(request->agent->engine, command, key, &id, br_agent_now(request->agent));
    if (error != 0)
        return error == BRUIT_EBUSY ? "another change of keys is under way" : br_agent_strerror(error);
    if (command != BRUIT_KEYS_LIST)
        warn_of_missing_members(request->agent);
    clear_tally(tally);
    tally->may_show_keys = may_show_keys;
    if (command == BRUIT_KEYS_LIST && (tally->keys = calloc(LISTED_MAX, sizeof *tally->keys)) == NULL)
        return br_agent_strerror(BRUIT_ENOMEM);
    br_call_open(request, &keyring->calls, BR_CALL_BLOCKING, id);
    return NULL;
}

/* `install-key`, `use-key`, `remove-key` and `list-keys`: decodes the key, sends the command, and wipes the copies. */
static const char *execute_key_command(struct br_request *request)
{
    /* Both are in the order of `commands`. */
    static const enum bruit_keys_command kinds[] = {BRUIT_KEYS_INSTALL, BRUIT_KEYS_USE, BRUIT_KEYS_REMOVE,
                                                    BRUIT_KEYS_LIST};
    static const char *const labels[] = {"key installation", "primary key change", "key removal", "key listing"};
    const struct key_args *args = request->args;
    enum key_row row = row_of(request->command);
    size_t size = KEY_TEXT_MAX;
    char text[KEY_TEXT_MAX + 1] = "";
    uint8_t key[KEY_TEXT_MAX];
    const char *error = request->why;
    BR_ASSERT(row <= LIST_ROW);
    if (!br_request_may_use_keyring(request))
        return br_request_deny(request, &request->agent->access);
    BR_LOG(request->agent, INFO, "Initiating %s", labels[row]);
    BR_LOG(request->agent, INFO, "The %s is ordered by %s", labels[row], BR_REQUEST_WHO(request));
    if (args->key.size > KEY_TEXT_MAX)
        return "query exceeds limit of 1024 bytes";
    if (args->key.size > 0)
        memcpy(text, args->key.data, args->key.size);
    if (br_base64_decode(text, key, &size, request->why) == 0)
        error = send_key_command(request, kinds[row], br_bytes(key, size), true);
    explicit_bzero(text, sizeof text);
    explicit_bzero(key, sizeof key);
    return error;
}

static const char *execute_compare_keys(struct br_request *request)
{
    return send_key_command(request, BRUIT_KEYS_LIST, br_bytes(NULL, 0), br_request_may_use_keyring(request));
}

/* Loads OpenSSL if the agent has a key. Other agents do without its memory. */
static int prepare_cipher(struct br_agent *agent, struct br_engine_setup *setup)
{
    struct keyring *keyring = br_feature_state(agent, &br_feature_keyring);
    if (agent->options.key_size == 0)
        return 0;
    keyring->has_cipher = bruit_cipher_openssl(&keyring->cipher) == 0;
    setup->env.cipher = &keyring->cipher;
    if (!keyring->has_cipher)
        (void)snprintf(agent->why, BR_WHY_MAX, "%s", bruit_cipher_openssl_hint());
    return keyring->has_cipher ? 0 : BRUIT_ENOSYS;
}

/* ------------------------------------------------------------------ keys in files */

static uint64_t digest_of_ring(const struct bruit_engine *engine)
{
    uint64_t digest = 0;
    for (size_t i = 0; bruit_key_get(engine, i).size > 0; i++)
        digest = br_siphash13_salted(digest, bruit_key_get(engine, i));
    return digest;
}

static struct bruit_bytes key_of_file(const struct br_keyring_file *file, size_t index)
{
    BR_ASSERT(index < file->count);
    return br_bytes(file->keys[index].bytes, file->keys[index].size);
}

/* The place of the key in the file, or its count. */
static size_t find_in_file(const struct br_keyring_file *file, struct bruit_bytes key)
{
    size_t i = 0;
    while (i < file->count && !br_bytes_equal(key_of_file(file, i), key))
        i++;
    return i;
}

/* The digest of a ring that was made from the file. A ring has no key twice. */
static uint64_t digest_of_file(const struct br_keyring_file *file)
{
    uint64_t digest = 0;
    for (size_t i = 0; i < file->count; i++)
        if (find_in_file(file, key_of_file(file, i)) == i)
            digest = br_siphash13_salted(digest, key_of_file(file, i));
    return digest;
}

/* Members that are only silent may be behind a cut, with our present key. Those that refuse us have another. */
static bool has_nobody_to_lose(struct br_agent *agent)
{
    struct bruit_status_counts counts;
    bruit_status_counts(agent->engine, &counts);
    bool has_obstacle = br_search_obstacle(agent->engine).is_certain;
    /* Its company has the same wrong key. Empty newcomers know only each other, so they look like a majority. */
    if (bruit_member_alive_count(agent->engine) > 1)
        return has_obstacle && (br_readiness_is_shut_out(agent) ||
                                bruit_kv_is_held_back(agent->engine, (char[BRUIT_KV_WHY_MAX]){0}, BRUIT_KV_WHY_MAX));
    return counts.failed == 0 || has_obstacle;
}

/* Returns why the ring cannot become that of the file now, or NULL. */
static const char *refusal_of_keys(struct br_agent *agent, const struct br_keyring_file *file)
{
    const struct bruit_engine *engine = agent->engine;
    if (file->count == 0 || bruit_key_get(engine, 0).size == 0)
        return "a reload does not switch encryption on or off";
    for (size_t i = 0; bruit_key_get(engine, i).size > 0; i++)
        if (find_in_file(file, bruit_key_get(engine, i)) < file->count)
            return NULL;
    if (has_nobody_to_lose(agent))
        return NULL;
    return "the files have none of the present keys, so the other members would be lost. To change the key, "
           "first add the new one on all members, then encrypt with it, and then remove the old one";
}

static int take_keys_of_file(struct keyring *keyring, const struct br_keyring_file *file, char *why)
{
    struct bruit_bytes keys[BR_KEYRING_KEYS_MAX];
    for (size_t i = 0; i < file->count; i++)
        keys[i] = key_of_file(file, i);
    return br_why_spell(why, br_key_record_configure(&keyring->record, keys, file->count, why));
}

static void warn_of_outdated_keys(struct br_agent *agent, const struct keyring *keyring)
{
    if (br_key_record_is_outdated(&keyring->record))
        BR_LOG(agent, WARN,
               "The configuration has a gossip key that was removed from the cluster, so this agent does not use it: "
               "write the keys of \"bruit keys -list\" there");
}

static void save_record(struct br_agent *agent);

int br_keyring_reload(struct br_agent *agent, const struct br_keyring_file *file, char why[BR_WHY_MAX])
{
    struct keyring *keyring = br_feature_state(agent, &br_feature_keyring);
    BR_ASSERT(agent->state < BR_AGENT_LEAVING);
    /* The reload has read the file while we wrote it, so it may have seen older keys, or half of the file. */
    if (keyring->saver.job.state != BR_JOB_IDLE || keyring->saved_during == br_reload_count(agent))
        return 0;
    if (file == NULL)
        return br_why(why, BRUIT_EINVAL, "The gossip keys stay as they were: %s", why);
    /* An unchanged file must not undo what `bruit keys` has done without saving it. */
    if (digest_of_file(file) == keyring->file_digest)
        return 0;
    const char *refusal = refusal_of_keys(agent, file);
    if (refusal != NULL)
        return br_why(why, BRUIT_EINVAL, "The new '%s' takes effect only after a restart: %s",
                      agent->options.keyring_file != NULL ? "keyring_file" : "encrypt_key", refusal);
    int error = take_keys_of_file(keyring, file, why);
    br_history_note_gossip_keys(agent);
    if (error != 0)
        return br_why(why, error, "The gossip keys are not those of the files: %s", why);
    keyring->file_digest = digest_of_file(file);
    BR_LOG(agent, INFO, "Reloaded %zu gossip key(s)", file->count);
    warn_of_outdated_keys(agent, keyring);
    save_record(agent);
    return 0;
}

/* Once neither file is being written, has the module answer the members that asked for the changes. */
static void on_any_file_saved(void *context, const char *failure)
{
    struct br_agent *agent = context;
    struct keyring *keyring = br_feature_state(agent, &br_feature_keyring);
    if (failure != NULL) {
        BR_LOG(agent, ERROR, "%s", failure);
        (void)snprintf(keyring->failure, sizeof keyring->failure, "%s", failure); /* no more is sent */
    }
    if (keyring->saver.job.state != BR_JOB_IDLE || keyring->record_saver.job.state != BR_JOB_IDLE)
        return;
    failure = keyring->failure[0] != 0 ? keyring->failure : NULL;
    if (agent->state != BR_AGENT_STOPPED && bruit_keys_saved(agent->engine, failure, br_agent_now(agent)) == 0)
        br_agent_kick(agent);
    keyring->failure[0] = 0;
}

static void on_keyring_saved(void *context, const char *failure)
{
    struct br_agent *agent = context;
    struct keyring *keyring = br_feature_state(agent, &br_feature_keyring);
    keyring->saved_during = br_reload_count(agent);
    if (failure == NULL && agent->state != BR_AGENT_STOPPED)
        keyring->file_digest = digest_of_ring(agent->engine);
    on_any_file_saved(agent, failure);
}

/* Starts to write the file of the data directory, if there is one. */
static void save_record(struct br_agent *agent)
{
    struct keyring *keyring = br_feature_state(agent, &br_feature_keyring);
    if (keyring->record.path[0] != 0)
        br_saver_save(&keyring->record_saver,
                      (struct br_save){&agent->disk, keyring->record.path, br_key_record_encode(&keyring->record),
                                       br_key_record_write, on_any_file_saved, agent});
}

/* Starts to write the files after a change. An agent without any reports that a removal will not last. */
static int save_keyring(void *context, char *why, size_t size)
{
    struct br_agent *agent = context;
    struct keyring *keyring = br_feature_state(agent, &br_feature_keyring);
    br_history_note_gossip_keys(agent);
    br_key_record_note_change(&keyring->record);
    save_record(agent);
    if (agent->options.keyring_file != NULL) {
        br_dropin_note_keys(agent);
        br_saver_save(&keyring->saver,
                      (struct br_save){&agent->disk, agent->options.keyring_file, br_keyring_file_text(agent->engine),
                                       br_keyring_file_write, on_keyring_saved, agent});
    }
    if (agent->options.keyring_file != NULL || br_options_has_data(&agent->options))
        return BRUIT_KEYS_SAVING;
    if (!br_key_record_is_outdated(&keyring->record))
        return 0;
    BR_LOG(agent, WARN, "A change of the gossip keys is " ONLY_IN_MEMORY);
    (void)snprintf(why, size, "The change is " ONLY_IN_MEMORY);
    return BRUIT_EIO;
}

/* Gives the engine the keys that it had before the restart, and has the module save each change. */
static int open_keyring(struct br_agent *agent)
{
    struct keyring *keyring = br_feature_state(agent, &br_feature_keyring);
    const struct br_options *options = &agent->options;
    keyring->file_digest = digest_of_ring(agent->engine);
    /* Consul's agent has a keyring file unless disable_keyring_file forbids keys in its data_dir. */
    keyring->record.keeps_ring = options->keyring_file == NULL && options->consul == NULL;
    int error = br_why_spell(agent->why, br_key_record_open(&keyring->record, options->data_dir, agent->engine,
                                                            options->tls_step == BRUIT_TLS_REQUIRE, agent->why));
    return error != 0 ? error : bruit_keys_configure(agent->engine, save_keyring, agent);
}

/* A start that fails has not run with its key, so only one that succeeds leaves the file. */
static void start_keyring(struct br_agent *agent)
{
    struct keyring *keyring = br_feature_state(agent, &br_feature_keyring);
    char why[BR_WHY_MAX] = "out of memory";
    if (keyring->record.path[0] == 0)
        return;
    if (keyring->record.has_restored)
        BR_LOG(agent, INFO, "Restored keyring with %zu keys from %s", keyring->record.ring.count, keyring->record.path);
    warn_of_outdated_keys(agent, keyring);
    struct br_blob content = br_key_record_encode(&keyring->record);
    if (content.failed || br_key_record_write(keyring->record.path, br_blob_bytes(&content), why) != 0)
        BR_LOG(agent, WARN, "%s", why);
    br_secret_release(&content);
}

static void fini_keyring(struct br_agent *agent)
{
    struct keyring *keyring = br_feature_state(agent, &br_feature_keyring);
    clear_tally(&keyring->tally);
    if (keyring->has_cipher)
        bruit_cipher_openssl_close(&keyring->cipher);
}

static const struct br_rpc_command commands[] = {
    {"install-key", execute_key_command, BR_RPC_BODY(key_fields), .write_error_body = write_empty_tally},
    {"use-key", execute_key_command, BR_RPC_BODY(key_fields), .write_error_body = write_empty_tally},
    {"remove-key", execute_key_command, BR_RPC_BODY(key_fields), .write_error_body = write_empty_tally},
    {"list-keys", execute_key_command, BR_RPC_NO_BODY, .write_error_body = write_empty_tally},
    {"compare-keys", execute_compare_keys, BR_RPC_NO_BODY},
    {0},
};

const struct br_feature br_feature_keyring = {
    .state_size = sizeof(struct keyring),
    .module = &bruit_keys_module,
    .commands = commands,
    .prepare = prepare_cipher,
    .open = open_keyring,
    .start = start_keyring,
    .engine_event = on_keys_event,
    .fini = fini_keyring,
};
