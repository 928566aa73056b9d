/* bruit token add, remove and sign. They sign and wait for the members with the steps of `bruit revoke`. */
#include "cli/authority.h"
#include "cli/print.h"
#include "cli/revoke/job.h"
#include "cli/token/uses.h"
#include "cli/token_records.h"

#include <bruit/cipher.h>

#include <errno.h>
#include <fcntl.h>
#include <time.h>
#include <unistd.h>

#define ADD_EXAMPLE "bruit token add shop write service:web key:app/web/ read key:config/"
#define HASH_PREFIX "sha256:"
/* 160 bits. The secret is shorter than a hash, so that nobody takes one for the other. */
#define SECRET_DIGITS 40
/* Each member and each backup gets the secret's hash without a salt, so a short one can be guessed from there. */
#define SECRET_SIZE_MIN 16

/* Only `sign` has the first, and only `add` the last two. */
static const struct br_flag flags[] = {
    {"dry-run", BR_FLAG_SWITCH, offsetof(struct options, is_dry_run), NULL, NULL,
     "Only name the tokens that would be signed."},
    {"signer", BR_FLAG_TEXT, offsetof(struct options, signer_file), "path", "ca.pem",
     "The certificate of the CA or of an administrator. Default: here, or in ./bruit-ca."},
    {"signer-key", BR_FLAG_TEXT, offsetof(struct options, signer_key_file), "path", NULL,
     "Its private key, which never leaves this command. Default: FILE-key.pem for the signer FILE.pem."},
    {"timeout", BR_FLAG_DURATION, offsetof(struct options, timeout), "10s", "10s",
     "How long to wait for the members to confirm."},
    {"out", BR_FLAG_FILE, offsetof(struct options, out_file), "path", NULL,
     "Write the token into this new file, which only you can read, instead of printing it."},
    {"secret-file", BR_FLAG_TEXT, offsetof(struct options, secret_file), "path", NULL,
     "Take the token from this file, or with - from stdin, instead of making one. A repeat changes nothing."},
};
#define SOME_FLAGS(first, count) .flags = flags + (first), .flag_count = (count), .options_size = sizeof(struct options)

static int run_with_signer(struct br_cli *cli, int (*change)(struct br_revoke *job))
{
    struct options options = *(const struct options *)cli->options;
    options.signer_file = br_authority_find(options.signer_file);
    struct br_revoke job = {.cli = cli, .options = &options, .name = ""};
    bool is_ready = br_revoke_fetch_notes(cli, &job.state_bytes, &job.state) && br_revoke_open_signer(&job);
    int code = is_ready ? change(&job) : 1;
    br_signer_close(job.signer);
    br_blob_release(&job.state_bytes);
    return code;
}

/* Signs under job->authority, and gives a batch that is full to the agent. Returns 0, or an error of the session. */
static int sign_record(struct br_revoke *job, const struct br_token_record *record, struct br_blob *batch)
{
    uint8_t buffer[BR_ORDER_NOTE_SIZE_MAX], signature[BR_SIGNATURE_SIZE_MAX] = {0};
    size_t size = 0;
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    br_token_record_write(&w, job->authority, record);
    const char *wrong = br_signer_sign(job->signer, br_writer_bytes(&w), signature, &size);
    br_tls_note_finish(&w, br_bytes(signature, size), br_signer_chain(job->signer));
    if (wrong != NULL || w.failed)
        return br_session_fail(&job->cli->session, BRUIT_EINVAL,
                               wrong != NULL ? wrong : "the scopes and the signer's certificate exceed 8 KiB");
    return br_token_batch_add(batch, br_writer_bytes(&w)) ? br_token_batch_give(batch, &job->cli->session, false) : 0;
}

static int offer_record(struct br_revoke *job, const void *record)
{
    struct br_blob batch = BR_BLOB_EMPTY;
    int error = sign_record(job, record, &batch);
    return error != 0 ? error : br_token_batch_give(&batch, &job->cli->session, false);
}

static int confirm_record(struct br_revoke *job)
{
    if (br_reply_text(job->state, "Authorities").size > BRUIT_TLS_MARK_SIZE)
        br_cli_line(job->cli, "Before you drop the signer's CA, run \"bruit token sign\", or new hosts miss this.");
    return br_revoke_confirm_tokens(job);
}

static int finish(struct br_cli *cli, int code)
{
    if (code != 1)
        br_json_bool(&cli->json, "complete", code == 0);
    return code;
}

/* ---- add ---- */

/* Half a record, so that a signer with a larger certificate can sign the token again. */
#define RIGHTS_SIZE_MAX (BR_ORDER_NOTE_SIZE_MAX / 2)

static bool read_rights(struct br_cli *cli, struct br_token_record *record, struct br_writer *w)
{
    struct br_tokens parsed = {.count = 0};
    char why[BR_WHY_MAX];
    if (!br_word_is_one_of(cli->words[1], "read|write"))
        return !br_cli_error(cli, "Error: read or write must follow the name, as in: " ADD_EXAMPLE);
    for (int i = 1; i < cli->word_count; i++) { /* an unset variable of a script must not grant everything */
        if (cli->words[i][0] == 0 || strpbrk(cli->words[i], " \t\r\n") != NULL)
            return !br_cli_error(cli, "Error: argument %d must be one scope, as in: " ADD_EXAMPLE, i + 1);
        if (!br_word_is_one_of(cli->words[i], "read|write") && !br_word_is_scope(br_bytes_string(cli->words[i])))
            return !br_cli_error(cli,
                                 "Error: argument %d is no scope: write key:PREFIX, topic:PREFIX, service:NAME or "
                                 "metrics",
                                 i + 1);
        br_write_bytes(w, br_bytes(" ", i > 1));
        br_write_bytes(w, br_bytes_string(cli->words[i]));
    }
    if (w->failed)
        return !br_cli_error(cli, "Error: the scopes exceed 4 KiB: use prefixes, or several tokens");
    record->rights = br_writer_bytes(w);
    int error = br_tokens_parse_signed(&parsed, record->hash, record->name, record->rights, why);
    br_tokens_release(&parsed);
    return error == 0 || !br_cli_error(cli, "Error: an agent would refuse this: %s\nAn example: " ADD_EXAMPLE, why);
}

static bool write_secret(struct br_cli *cli, const char *path, const char *secret)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    bool is_written = fd >= 0 && dprintf(fd, "%s\n", secret) > 0 && fsync(fd) == 0;
    if (fd >= 0 && close(fd) == 0 && is_written) {
        br_authority_give_to_owner(path);
        return true;
    }
    (void)br_cli_error(cli, "Error: no token was added, because the new file %s cannot be written: %s", path,
                       strerror(errno));
    if (fd >= 0)
        (void)unlink(path);
    return false;
}

static bool read_secret(struct br_cli *cli, const struct options *options, struct br_sha256 *hash)
{
    const char *path = strcmp(options->secret_file, "-") == 0 ? "/dev/stdin" : options->secret_file;
    struct br_tokens given = {.count = 0};
    char why[BR_WHY_MAX];
    if (options->out_file != NULL)
        return !br_cli_error(cli, "Error: -out and -secret-file exclude each other: choose one");
    if (br_tokens_read(&given, path, false, "-secret-file", why) != 0)
        return !br_cli_error(cli, "Error: %s", why);
    bool is_token = given.count == 1 && given.items->grants->is_bare && !br_secret_is_placeholder(given.items->secret);
    bool is_short = is_token && br_columns_width(given.items->secret) < SECRET_SIZE_MIN;
    *hash = given.items->hash;
    br_tokens_release(&given);
    if (is_short)
        return !br_cli_error(
            cli,
            "Error: the secret has fewer than %d characters, and could be guessed from its hash: use one "
            "from \"bruit keygen\", or leave -secret-file out",
            SECRET_SIZE_MIN);
    return is_token || !br_cli_error(cli, "Error: -secret-file must hold one token alone, as \"bruit keygen\" prints "
                                          "it, and no placeholder");
}

/* An agent takes a record in silence if a removal, or another record of the same secret, overrules it. */
static bool is_unopposed(struct br_cli *cli, struct br_reply known, const struct br_token_record *record, bool *exists)
{
    struct br_replies tokens = br_reply_list(known, "Tokens");
    for (const struct br_reply *token = tokens.items; token < tokens.items + tokens.count; token++) {
        if (!br_bytes_equal(br_reply_text(*token, "Hash"), br_bytes(record->hash, BRUIT_TLS_MARK_SIZE)))
            continue;
        if (br_reply_is(*token, "State", "removed"))
            return !br_cli_error(cli, "Error: the token with this secret was removed for good: use a new secret");
        if (!br_reply_is(*token, "State", "signed"))
            continue;
        *exists = true;
        if (!br_bytes_equal(br_reply_text(*token, "Name"), record->name) ||
            !br_bytes_equal(br_reply_text(*token, "Rights"), record->rights))
            return !br_cli_error(cli,
                                 "Error: the token with the ID %s has this secret, and another name or other "
                                 "scopes. A token never changes: use a new secret",
                                 BR_MARK_TEXT(record->hash));
    }
    return true;
}

static int add_token(struct br_revoke *job)
{
    struct br_cli *cli = job->cli;
    const char *path = job->options->out_file;
    uint8_t random[BRUIT_TLS_MARK_SIZE], rights[RIGHTS_SIZE_MAX];
    char secret[SECRET_DIGITS + 1];
    struct br_reply known;
    struct br_writer w;
    if (bruit_entropy_os(NULL, random, sizeof random) != 0)
        return br_cli_error(cli, "Error: this system gives no random bytes");
    (void)snprintf(secret, sizeof secret, "%.*s", SECRET_DIGITS, BR_SHA256_TEXT(random));
    struct br_sha256 hash = br_sha256_of(br_bytes_string(secret));
    bool is_given = job->options->secret_file != NULL, exists = false;
    if (is_given && !read_secret(cli, job->options, &hash))
        return 1;
    struct br_token_record record = {.hash = hash.bytes, .name = br_bytes_string(cli->words[0])};
    br_writer_init(&w, rights, sizeof rights);
    if (!read_rights(cli, &record, &w) || !br_cli_call(cli, "token-list", &known) ||
        !is_unopposed(cli, known, &record, &exists) || (path != NULL && !write_secret(cli, path, secret)))
        return 1;
    if (!br_reply_bool(known, "Asks"))
        br_cli_warn(cli, "this agent asks for no token, and still admits every client: give it a token_file");
    if (!br_revoke_offer(job, offer_record, &record)) {
        if (path != NULL)
            (void)unlink(path); /* its secret admits nobody */
        return 1;
    }
    br_json_string(&cli->json, "id", BR_MARK_TEXT(hash.bytes));
    br_json_bool(&cli->json, "added", !exists);
    if (path == NULL && !is_given) {
        br_json_string(&cli->json, "token", secret);
        br_cli_line(cli, "%s", secret);
        br_cli_print_progress(cli);
    }
    br_cli_line(cli, "%s the token %s with the ID %s.", exists ? "The agent already has" : "Added", cli->words[0],
                BR_MARK_TEXT(hash.bytes));
    int code = confirm_record(job);
    br_spell(&cli->text);
    if (!cli->is_json) /* stdout has the secret alone */
        br_print_blob(&cli->text, stderr);
    /* The members may have brought a removal meanwhile. */
    if (is_given && code != 1 &&
        (!br_cli_call(cli, "token-list", &known) || !is_unopposed(cli, known, &record, &exists)))
        return 1;
    if (code == BR_EXIT_INCOMPLETE && !is_given && !cli->is_json)
        (void)fputs("The token still spreads. A repeat would add a second token.\n", stderr);
    return finish(cli, code);
}

/* ---- remove ---- */

static bool is_meant(struct br_reply token, const char *word)
{
    struct bruit_bytes hash = br_reply_text(token, "Hash");
    return hash.size == BRUIT_TLS_MARK_SIZE && word[0] != 0 &&
           (br_reply_is(token, "Name", word) || strcmp(BR_MARK_TEXT(hash.data), word) == 0);
}

/* Counts the tokens with this name or ID that are not removed. `found` is one of them, or else a removed one. */
static size_t find_meant(struct br_reply known, const char *word, struct br_reply *found)
{
    struct br_replies tokens = br_reply_list(known, "Tokens");
    size_t count = 0;
    for (size_t i = 0; i < tokens.count; i++) {
        struct br_reply token = tokens.items[i];
        if (!is_meant(token, word) ||
            (count > 0 && br_bytes_equal(br_reply_text(token, "Hash"), br_reply_text(*found, "Hash"))))
            continue;
        if (count == 0)
            *found = token;
        count += !br_reply_is(token, "State", "removed");
    }
    return count;
}

/* An error never repeats a word that names no token, because that may be a secret. */
static bool choose_token(struct br_cli *cli, struct br_sha256 *hash, char name[BR_TOKEN_NAME_MAX + 1])
{
    const char *word = cli->words[0];
    struct br_reply known, found = {.decoder = NULL};
    bool is_hash = strncmp(word, HASH_PREFIX, strlen(HASH_PREFIX)) == 0 &&
                   br_token_parse_hash(hash, br_bytes_string(word + strlen(HASH_PREFIX)));
    if (!br_cli_call(cli, "token-list", &known))
        return false;
    size_t count = find_meant(known, is_hash ? BR_MARK_TEXT(hash->bytes) : word, &found);
    if (count > 1)
        return !br_cli_error(cli, "Error: %zu tokens are named %s. Give the ID of one, from \"bruit token list\"",
                             count, word);
    if (found.decoder != NULL) {
        memcpy(hash, br_reply_text(found, "Hash").data, sizeof *hash);
        (void)snprintf(name, BR_TOKEN_NAME_MAX + 1, "%.*s", BR_PRINT_BYTES(br_reply_text(found, "Name")));
    } else if (!is_hash) {
        return !br_cli_error(cli, "Error: this agent knows no token with that name or ID: see \"bruit token list\". "
                                  "For a token of another host's file, give " HASH_PREFIX "HEX");
    }
    if (br_bytes_equal(br_reply_text(known, "Login"), br_bytes(hash, sizeof *hash)))
        return !br_cli_error(cli, "Error: this command has logged in with that token, and would lock you out. Add "
                                  "another write token, and repeat this with it in -token-file");
    return true;
}

/* A use does not stop the removal: a stolen token is in use too. */
static bool tell_last_use(struct br_cli *cli, const struct br_sha256 *hash)
{
    struct br_token_use use = {.hash = hash->bytes};
    char date[BR_DATE_SIZE];
    if (!br_token_uses_gather(cli, &use, 1))
        return false;
    if (use.at == 0)
        return true;
    br_json_string(&cli->json, "last_used", br_revoke_date(use.at, date));
    br_json_string(&cli->json, "last_member", use.member);
    if (!cli->is_json)
        br_cli_warn(cli, "this token was last used %" PRId64 " s ago, at %s", (int64_t)time(NULL) - (int64_t)use.at,
                    use.member);
    return true;
}

static int remove_token(struct br_revoke *job)
{
    struct br_cli *cli = job->cli;
    char name[BR_TOKEN_NAME_MAX + 1] = "";
    struct br_sha256 hash = {{0}};
    struct br_reply known, found;
    if (!choose_token(cli, &hash, name) || !tell_last_use(cli, &hash))
        return 1;
    if (!br_revoke_offer(job, offer_record,
                         &(struct br_token_record){.hash = hash.bytes, .name = br_bytes_string(name)}))
        return 1;
    br_json_string(&cli->json, "id", BR_MARK_TEXT(hash.bytes));
    br_cli_line(cli, "The token with the ID %s is removed for good.", BR_MARK_TEXT(hash.bytes));
    br_cli_print_progress(cli);
    int code = confirm_record(job);
    if (code == 1 || !br_cli_call(cli, "token-list", &known))
        return 1;
    if (find_meant(known, cli->words[0], &found) == 0)
        return finish(cli, code);
    br_cli_line(cli, "Another token of this name has been added meanwhile, and stays: see \"bruit token list\".");
    return finish(cli, BR_EXIT_INCOMPLETE);
}

/* ---- sign ---- */

/* The agent's word is not enough: a member that lies would get a token of its own signed. */
static const struct br_token_record *find_genuine(struct br_revoke *job, const struct br_token_records *records,
                                                  size_t first)
{
    for (size_t i = first; i < br_token_records_end(records, first); i++)
        if (br_signer_verify(job->signer, &records->items[i].proof))
            return &records->items[i];
    return NULL;
}

/* Has the signer signed the same before? In a repeat, the other tokens are those that have come since. */
static bool is_signed_already(struct br_revoke *job, const struct br_token_records *records, size_t first,
                              const struct br_token_record *record)
{
    for (size_t i = first; i < br_token_records_end(records, first); i++) {
        const struct br_token_record *other = &records->items[i];
        if (br_bytes_equal(other->proof.chain, br_signer_chain(job->signer)) &&
            br_bytes_equal(other->name, record->name) && br_bytes_equal(other->rights, record->rights) &&
            br_signer_verify(job->signer, &other->proof))
            return true;
    }
    return false;
}

static void name_record(struct br_revoke *job, const struct br_token_record *record, bool is_new,
                        struct br_columns *names)
{
    struct br_json *json = &job->cli->json;
    struct br_signer_label signer = br_signer_label_of(job->signer, &record->proof);
    br_json_object(json, NULL);
    br_json_string(json, "id", BR_MARK_TEXT(record->hash));
    br_json_text(json, "name", record->name);
    br_json_text(json, "rights", record->rights);
    br_json_string(json, "signer_id", BR_MARK_TEXT(signer.key));
    br_json_string(json, "signer", signer.name);
    br_json_bool(json, "new", is_new);
    br_json_close(json);
    if (names->rows.size == 0)
        br_blob_text(&names->rows, "Name|ID|Signature|Signer ID|Rights\n");
    br_columns_add(names, record->name.size > 0 ? record->name : br_bytes_text("-"), "|%s|%s|%s|",
                   BR_MARK_TEXT(record->hash), is_new ? "new" : "repeated", BR_MARK_TEXT(signer.key));
    br_columns_add(names, br_token_record_removes(record) ? br_bytes_text("(removed)") : record->rights, "\n");
}

static int sign_records(struct br_revoke *job, const struct br_token_records *records, struct br_columns *names)
{
    struct br_cli *cli = job->cli;
    struct br_blob batch = BR_BLOB_EMPTY;
    size_t count = 0, foreign_count = 0;
    int error = 0;
    br_json_array(&cli->json, "tokens");
    for (size_t i = 0; i < records->count && error == 0; i = br_token_records_end(records, i)) {
        const struct br_token_record *record = find_genuine(job, records, i);
        if (record != NULL)
            name_record(job, record, !is_signed_already(job, records, i, record), names);
        if (record == NULL)
            foreign_count++;
        else if (job->options->is_dry_run)
            count++;
        else if (count++ > 0)
            error = sign_record(job, record, &batch);
        else if (!br_revoke_offer(job, offer_record, record)) /* which finds the signer's CA */
            return 1;
    }
    br_json_close(&cli->json);
    if (error == 0 && !job->options->is_dry_run)
        error = br_token_batch_give(&batch, &cli->session, false);
    br_blob_release(&batch);
    if (error != 0)
        return br_cli_session_error(cli);
    br_cli_line(cli, "Tokens and removals %s with %s: %zu.", job->options->is_dry_run ? "to sign" : "signed",
                job->options->signer_file, count);
    br_json_uint(&cli->json, "signed", count);
    br_json_uint(&cli->json, "left_out", foreign_count);
    if (foreign_count > 0)
        br_cli_line(cli, "Left out, because no CA in %s has signed them: %zu.", cli->words[0], foreign_count);
    int code = count > 0 && !job->options->is_dry_run ? br_revoke_confirm_tokens(job) : 0;
    return finish(cli, code == 0 && foreign_count > 0 ? BR_EXIT_INCOMPLETE : code);
}

static int sign_tokens(struct br_revoke *job)
{
    struct br_cli *cli = job->cli;
    struct br_token_records records = {.count = 0};
    struct br_json_file old = {.root = NULL};
    char why[BR_WHY_MAX];
    const char *wrong =
        br_json_file_read(&old, cli->words[0], why) != 0 ? why : br_signer_trust(job->signer, br_blob_bytes(&old.text));
    br_json_file_release(&old);
    if (wrong != NULL)
        return br_cli_error(cli, "Error: %s", BR_SPELLED(wrong));
    struct br_columns names = {.indent = 0};
    struct br_blob text = BR_BLOB_EMPTY;
    int code = br_token_records_fetch(&records, &cli->session) != 0 ? br_cli_session_error(cli)
                                                                    : sign_records(job, &records, &names);
    br_cli_print_progress(cli);
    br_columns_format(&names, &text);
    if (!cli->is_json) /* scripts read the count on stdout */
        br_print_blob(&text, stderr);
    br_blob_release(&text);
    br_token_records_release(&records);
    return code;
}

/* ---- the commands ---- */

static int run_token_add(struct br_cli *cli)
{
    return run_with_signer(cli, add_token);
}

static int run_token_remove(struct br_cli *cli)
{
    return run_with_signer(cli, remove_token);
}

static int run_token_sign(struct br_cli *cli)
{
    return run_with_signer(cli, sign_tokens);
}

#define EXIT_CODES                                                                  \
    "  Exit code 0: all live members have confirmed; 2: this agent has taken it,\n" \
    "  but something is left to do; 1: an error.\n"

const struct br_command br_command_token_add = {
    .name = "token add",
    .synopsis = "Makes a token for all agents of a cluster with certificates",
    .usage = "Usage: bruit token add [options] name read|write [scope...] ...\n\n"
             "  Makes a token, prints it once, and gives all members its signed hash. A scope\n"
             "  is key:PREFIX, topic:PREFIX, service:NAME or metrics. Without a scope, read or\n"
             "  write covers everything. The report goes to stderr.\n" EXIT_CODES,
    .example = ADD_EXAMPLE,
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA | BR_COMMAND_LATE_FLAGS | BR_COMMAND_ADVISES,
    SOME_FLAGS(1, 5),
    .arity = {2, 0, "A name, and read or write, must be specified.", NULL},
    .failure = "Error adding the token",
    .run = run_token_add,
};

const struct br_command br_command_token_remove = {
    .name = "token remove",
    .synopsis = "Ends a token on all agents, for good",
    .usage = "Usage: bruit token remove [options] name|ID|" HASH_PREFIX "HEX\n\n"
             "  Ends a token and its open streams on all agents, also where a token file has\n"
             "  it. Nothing undoes this. A host that is down learns it when it returns.\n" EXIT_CODES,
    .example = "bruit token remove shop",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA | BR_COMMAND_LATE_FLAGS | BR_COMMAND_ADVISES,
    SOME_FLAGS(1, 3),
    .arity = {1, 1, "The name or ID of a token must be specified.", "Only one token may be specified."},
    .failure = "Error removing the token",
    .run = run_token_remove,
};

const struct br_command br_command_token_sign = {
    .name = "token sign",
    .synopsis = "Signs all tokens and removals under a new CA",
    .usage = "Usage: bruit token sign [options] old-ca-file\n\n"
             "  Signs each token and removal of the CAs in the file again, with -signer. Run\n"
             "  it once all members trust the new CA, and before you drop the old one. The\n"
             "  clients keep their tokens. It names each on stderr: remove those that you do\n"
             "  not know, with the new -signer.\n" EXIT_CODES,
    .example = "bruit token sign -signer=new/ca.pem ca.pem",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA | BR_COMMAND_LATE_FLAGS | BR_COMMAND_ADVISES,
    SOME_FLAGS(0, 4),
    .arity = {1, 1, "The certificate of the old CA must be specified.", "Only one file may be specified."},
    .completes = "path",
    .failure = "Error signing the tokens",
    .run = run_token_sign,
};
