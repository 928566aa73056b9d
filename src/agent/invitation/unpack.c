/* Writes the files of an invitation; see unpack.h. */
#include "agent/invitation/unpack.h"

#include "agent/disk/file.h"
#include "agent/invitation/group.h"
#include "agent/invitation/pem.h"
#include "agent/syntax/json.h"
#include "base/check.h"
#include "codec/tls/pattern.h"
#include "text/json.h"
#include "text/libc.h"

#include <bruit/cipher.h>

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define JOIN_TOKEN_VARIABLE "BRUIT_JOIN_TOKEN"
#define TOKEN_SIZE 32
#define SAME_USER ((uid_t) - 1)
#define SAME_GROUP ((gid_t) - 1)

/* The settings come last: an agent finds either none, or all that they name. */
enum { AUTHORITIES, CERTIFICATE, KEY, NOTES, TOKENS, SETTINGS, FILE_COUNT };

static const struct {
    const char *name, *setting;
    mode_t mode;
} kinds[FILE_COUNT] = {
    {"ca.pem", "tls_ca_file", 0644},          {"member.pem", "tls_cert_file", 0644},
    {"member-key.pem", "tls_key_file", 0600}, {"revocations.pem", "tls_notes_file", 0644},
    {BR_MEMBER_TOKENS, "token_file", 0600},   {BR_MEMBER_SETTINGS, NULL, 0644},
};

struct member_files {
    struct br_blob paths[FILE_COUNT], texts[FILE_COUNT];
    bool is_made[FILE_COUNT];
};

bool br_invitation_create_file(const char *path, struct bruit_bytes bytes, mode_t mode, uid_t user, gid_t group)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return false;
    bool is_written = ((user == SAME_USER && group == SAME_GROUP) || fchown(fd, user, group) == 0) &&
                      fchmod(fd, mode) == 0 && br_file_write(fd, bytes) && fsync(fd) == 0;
    int cause = errno;
    (void)close(fd); /* fsync() has told any error */
    if (!is_written)
        (void)unlink(path);
    errno = cause;
    return is_written;
}

/* ---- the texts ---- */

static void format_certificates(const struct br_invitation *invitation, struct br_blob texts[FILE_COUNT])
{
    br_pem_write_list(&texts[AUTHORITIES], BR_PEM_CERTIFICATE, invitation->authorities);
    br_pem_write_list(&texts[CERTIFICATE], BR_PEM_CERTIFICATE, invitation->certificates);
    br_pem_write(&texts[KEY], BR_PEM_KEY, invitation->key);
}

static void release_files(struct member_files *files)
{
    for (int i = 0; i < FILE_COUNT; i++) {
        br_blob_release(&files->paths[i]);
        br_secret_release(&files->texts[i]);
    }
}

int br_invitation_try(const struct br_invitation *invitation, struct bruit_tls_provider *out, char why[BR_WHY_MAX])
{
    struct member_files files = {.is_made = {false}};
    struct bruit_tls_identity self;
    const char *wrong;
    format_certificates(invitation, files.texts);
    const struct bruit_tls_pem pem = {br_blob_bytes(&files.texts[AUTHORITIES]),
                                      br_blob_bytes(&files.texts[CERTIFICATE]), br_blob_bytes(&files.texts[KEY])};
    int error = bruit_tls_openssl(out, &pem, &wrong);
    release_files(&files);
    if (error != 0)
        return br_why(why, error, "the invitation cannot be used here: %s", wrong);
    out->self(out->context, &self);
    if (br_tls_pattern_admits(invitation->pattern, self.names, invitation->name))
        return 0;
    bruit_tls_openssl_close(out);
    return br_why(why, BRUIT_EKEY, "the certificate of the invitation is not that of %.*s",
                  BR_PRINT_BYTES(invitation->name));
}

/* Each host has a token of its own, so a stolen disk opens no other agent. */
static void format_token(struct br_blob *out)
{
    uint8_t random[TOKEN_SIZE] = {0};
    out->failed |= bruit_entropy_os(NULL, random, sizeof random) != 0;
    br_blob_text(out, "write ");
    for (size_t i = 0; i < sizeof random; i++)
        br_blob_printf(out, "%02x", random[i]);
    br_blob_text(out, " name=admin\n");
    explicit_bzero(random, sizeof random);
}

static void format_settings(const struct br_invitation *invitation, const struct br_unpacking *how,
                            struct member_files *files)
{
    struct br_json json = {.out = BR_BLOB_EMPTY};
    br_json_object(&json, NULL);
    br_json_text(&json, "node_name", invitation->name);
    br_json_array(&json, "retry_join");
    for (struct bruit_bytes seeds = invitation->seeds, seed; br_items_take(&seeds, &seed);)
        br_json_text(&json, NULL, seed);
    br_json_close(&json);
    if (how->data_dir != NULL)
        br_json_string(&json, "data_dir", how->data_dir);
    if (how->http_addr != NULL)
        br_json_string(&json, "http_addr", how->http_addr);
    if (how->interface != NULL)
        br_json_string(&json, "interface", how->interface);
    br_json_string(&json, "tls_mode", "require");
    br_json_text(&json, "tls_name", invitation->pattern);
    for (int i = 0; i < SETTINGS; i++)
        if (i != TOKENS || how->makes_token)
            br_json_string(&json, kinds[i].setting, br_blob_string(&files->paths[i]));
    br_json_close_all(&json);
    br_blob_text(&json.out, "\n");
    files->texts[SETTINGS] = json.out;
}

/* ---- a folder that has files already ---- */

static bool exists(struct br_blob *path)
{
    return lstat(br_blob_string(path), &(struct stat){0}) == 0;
}

static bool has_content(struct br_blob *path, struct bruit_bytes content)
{
    char why[BR_WHY_MAX];
    struct br_json_file file;
    bool is_equal =
        br_json_file_read(&file, br_blob_string(path), why) == 0 && br_bytes_equal(br_blob_bytes(&file.text), content);
    br_json_file_release(&file);
    return is_equal;
}

static bool has_an_authority_of(const struct br_invitation *invitation, struct bruit_bytes text)
{
    struct br_blob list = BR_BLOB_EMPTY;
    (void)br_pem_read_list(text, BR_PEM_CERTIFICATE, &list); /* what is damaged is no match */
    bool is_found = br_items_subtract(invitation->authorities, br_blob_bytes(&list), NULL) <
                    br_items_count(invitation->authorities);
    br_blob_release(&list);
    return is_found;
}

static bool is_host_of_group(const struct br_invitation *invitation, const char *path)
{
    struct br_blob list = BR_BLOB_EMPTY;
    bool is_found = false;
    br_pem_read_certificates(path, &list);
    for (struct bruit_bytes rest = br_blob_bytes(&list), one; br_items_take(&rest, &one);)
        is_found |= br_group_is_authority(invitation, one);
    br_blob_release(&list);
    return is_found;
}

static int judge_earlier_member(const struct br_invitation *invitation, const char *folder, struct member_files *files,
                                char *why)
{
    struct br_json_file settings = {.skips_lines = true}, authorities = {.root = NULL};
    int error = br_json_file_read(&settings, br_blob_string(&files->paths[SETTINGS]), why);
    const char *name = error == 0 && br_json_file_parse(&settings, why) == 0
                           ? json_string_value(json_object_get(settings.root, "node_name"))
                           : NULL;
    if (error == 0 && name == NULL)
        error = br_why(why, BRUIT_EINVAL, "%.300s exists already, and no file is ever replaced: give it another name",
                       br_blob_string(&files->paths[SETTINGS]));
    else if (error == 0 && !br_bytes_equal(br_bytes_string(name), invitation->name))
        error = br_why(why, BRUIT_EINVAL, "the invitation is for %.*s, but %.300s has the files of %.128s, which stay",
                       BR_PRINT_BYTES(invitation->name), folder, name);
    if (error == 0)
        error = br_json_file_read(&authorities, br_blob_string(&files->paths[AUTHORITIES]), why);
    if (error == 0 && !has_an_authority_of(invitation, br_blob_bytes(&authorities.text)))
        error = br_why(why, BRUIT_EINVAL,
                       "the invitation is from another cluster than the files in %.300s, which stay: its CA differs. "
                       "A host that moves to another cluster brings its keys along, unless you remove its state.db. "
                       "To move it, first remove " BR_MEMBER_SETTINGS ", ca.pem, member.pem, member-key.pem "
                       "and revocations.pem there",
                       folder);
    br_json_file_release(&settings);
    br_json_file_release(&authorities);
    if (error != 0)
        return error;
    if (invitation->group[0] != 0 && is_host_of_group(invitation, br_blob_string(&files->paths[CERTIFICATE])))
        return BR_UNPACKED_BEFORE;
    return has_content(&files->paths[CERTIFICATE], br_blob_bytes(&files->texts[CERTIFICATE])) ? BR_UNPACKED_BEFORE
                                                                                              : BR_UNPACKED_OTHER;
}

/* ---- writing ---- */

/* The group may read the tokens, so that an operator can be given the commands without root, and without the key. */
static bool create_member_file(const struct br_unpacking *how, struct member_files *files, int i)
{
    bool is_shared = how->has_owner && i == TOKENS, is_given = how->has_owner && i == KEY;
    return br_invitation_create_file(br_blob_string(&files->paths[i]), br_blob_bytes(&files->texts[i]),
                                     is_shared ? 0640 : kinds[i].mode, is_given ? how->user : SAME_USER,
                                     is_shared || is_given ? how->group : SAME_GROUP);
}

/* A file with the right content is left from an attempt that was interrupted. */
static int write_files(const struct br_unpacking *how, struct member_files *files, char *why)
{
    int error = 0;
    for (int i = 0; i < FILE_COUNT; i++) {
        if (files->texts[i].failed || files->paths[i].failed)
            return br_why(why, BRUIT_ENOMEM, "out of memory, or of random bytes");
        if (i != TOKENS && exists(&files->paths[i]) && !has_content(&files->paths[i], br_blob_bytes(&files->texts[i])))
            return br_why(why, BRUIT_EINVAL, "%.300s exists already, and no file is ever replaced: move it away",
                          br_blob_string(&files->paths[i]));
    }
    for (int i = 0; i < FILE_COUNT && error == 0; i++) {
        if (exists(&files->paths[i]) || (i == TOKENS && !how->makes_token))
            continue;
        files->is_made[i] = create_member_file(how, files, i);
        if (!files->is_made[i])
            error = br_why_errno(why, "write", br_blob_string(&files->paths[i]));
    }
    for (int i = 0; i < FILE_COUNT && error != 0; i++)
        if (files->is_made[i])
            (void)unlink(br_blob_string(&files->paths[i]));
    return error;
}

/* ---- replacing ---- */

/* The operator may have edited the settings, so only those change that belong to the invitation. */
static int merge_settings(struct member_files *files, char *why)
{
    static const char *const keys[] = {"node_name",     "retry_join",   "tls_name",      "tls_ca_file",
                                       "tls_cert_file", "tls_key_file", "tls_notes_file"};
    struct br_blob *text = &files->texts[SETTINGS];
    struct br_json_file old = {.skips_lines = true}, fresh = {.skips_lines = true};
    bool is_same = true;
    br_blob_add(&fresh.text, br_blob_bytes(text));
    int error = br_json_file_read(&old, br_blob_string(&files->paths[SETTINGS]), why);
    if (error == 0 && (br_json_file_parse(&old, why) != 0 || json_object_get(old.root, "node_name") == NULL))
        error = br_why(why, BRUIT_EINVAL, "%.300s is not from an invitation: give it another name",
                       br_blob_string(&files->paths[SETTINGS]));
    error = error != 0 ? error : br_json_file_parse(&fresh, why);
    for (size_t i = 0; error == 0 && i < sizeof keys / sizeof keys[0]; i++) {
        is_same &= json_equal(json_object_get(old.root, keys[i]), json_object_get(fresh.root, keys[i])) != 0;
        text->failed |= json_object_set(old.root, keys[i], json_object_get(fresh.root, keys[i])) != 0;
    }
    char *merged = error == 0 && !is_same ? json_dumps(old.root, JSON_INDENT(2)) : NULL;
    text->size = 0;
    text->failed |= !is_same && merged == NULL;
    br_blob_printf(text, is_same ? "%s" : "%s\n", merged != NULL ? merged : br_blob_string(&old.text));
    free(merged);
    br_json_file_release(&old);
    br_json_file_release(&fresh);
    return error;
}

/* An invitation that is older than the file must not take a ban away. */
static int merge_notes(const struct br_invitation *invitation, struct member_files *files, char *why)
{
    const char *path = br_blob_string(&files->paths[NOTES]);
    struct br_blob known = BR_BLOB_EMPTY, added = BR_BLOB_EMPTY, *text = &files->texts[NOTES];
    struct br_json_file file;
    int error = br_json_file_read(&file, path, why);
    error = error != 0 ? error : br_pem_read_notes(br_blob_bytes(&file.text), path, &known, why);
    text->size = 0;
    br_blob_add(text, br_blob_bytes(&file.text));
    br_blob_text(text, br_items_subtract(invitation->notes, br_blob_bytes(&known), &added) > 0 ? "\n" : "");
    br_pem_write_list(text, BR_PEM_NOTE, br_blob_bytes(&added));
    text->failed |= added.failed;
    br_blob_release(&known);
    br_blob_release(&added);
    br_json_file_release(&file);
    return error;
}

/* Takes the key and certificates that this host has made from this very invitation, if they work under its name. */
static bool reuse_pair(const struct br_invitation *group, struct member_files *files, struct br_invitation *own)
{
    char why[BR_WHY_MAX];
    struct bruit_tls_provider trial;
    struct br_json_file key;
    br_pem_read_certificates(br_blob_string(&files->paths[CERTIFICATE]), &own->decoded);
    size_t size = own->decoded.size;
    bool is_good = br_json_file_read(&key, br_blob_string(&files->paths[KEY]), why) == 0;
    struct bruit_bytes text = br_blob_bytes(&key.text), first;
    is_good = is_good && br_pem_take(&text, BR_PEM_KEY, &own->decoded) == 0;
    br_json_file_release(&key);
    struct br_blob decoded = own->decoded;
    *own = *group;
    own->decoded = decoded;
    own->group[0] = 0;
    own->certificates = text = br_bytes(decoded.data, size);
    own->key = is_good ? br_bytes(decoded.data + size, decoded.size - size) : br_bytes(NULL, 0);
    is_good = is_good && br_items_take(&text, &first) && br_bytes_equal(text, group->certificates) &&
              br_invitation_try(own, &trial, why) == 0;
    if (is_good)
        bruit_tls_openssl_close(&trial);
    else
        br_invitation_release(own);
    return is_good;
}

/* All hosts of an image would share its admin token, so that line is replaced. The operator's own lines stay. */
static int merge_tokens(struct member_files *files, char *why)
{
    struct br_blob fresh = files->texts[TOKENS], *text = &files->texts[TOKENS];
    struct br_json_file old;
    int error = br_json_file_read(&old, br_blob_string(&files->paths[TOKENS]), why);
    *text = (struct br_blob){.failed = fresh.failed};
    for (const char *line = br_blob_string(&old.text); error == 0 && *line != 0;) {
        size_t size = strcspn(line, "\n") + (strchr(line, '\n') != NULL);
        int end = 0;
        (void)sscanf(line + strspn(line, " \t"), "write%*[ \t]%*[^ \t\n]%*[ \t]name=admin%n", &end);
        const char *rest = line + strspn(line, " \t") + end;
        bool is_admin = end > 0 && rest + strspn(rest, " \t\r") == line + strcspn(line, "\n");
        br_blob_add(text, is_admin ? br_blob_bytes(&fresh) : br_bytes(line, size));
        line += size;
    }
    br_secret_release(&fresh);
    br_json_file_release(&old);
    return error;
}

/* Writes all new contents before it renames the first, so a full disk changes nothing. Owners and modes stay. */
static int replace_files(const struct br_unpacking *how, struct member_files *files, char *why)
{
    char staged[FILE_COUNT][PATH_MAX] = {""};
    int error = how->renews_token && exists(&files->paths[TOKENS]) ? merge_tokens(files, why) : 0;
    int result = error != 0 ? error : BR_UNPACKED_BEFORE;
    for (int i = 0; i < FILE_COUNT && result >= 0; i++) {
        const char *path = br_blob_string(&files->paths[i]);
        struct bruit_bytes text = br_blob_bytes(&files->texts[i]);
        struct stat old;
        if (files->texts[i].failed || files->paths[i].failed)
            result = br_why(why, BRUIT_ENOMEM, "out of memory, or of random bytes");
        else if (stat(path, &old) != 0)
            result = i != TOKENS ? BR_UNPACKED_NOW : result;
        else if ((i != TOKENS || how->renews_token) && !has_content(&files->paths[i], text)) {
            (void)snprintf(staged[i], PATH_MAX, "%s.new", path);
            (void)unlink(staged[i]); /* an interrupted attempt may have left it */
            result = br_invitation_create_file(staged[i], text, old.st_mode & 0777, old.st_uid, old.st_gid)
                         ? BR_UNPACKED_NOW
                         : br_why_errno(why, "write", staged[i]);
        }
    }
    for (int i = 0; i < FILE_COUNT; i++) {
        if (staged[i][0] != 0 && result >= 0 && rename(staged[i], br_blob_string(&files->paths[i])) != 0)
            result = br_why_errno(why, "rename", staged[i]);
        if (staged[i][0] != 0 && result < 0)
            (void)unlink(staged[i]);
    }
    return result == BR_UNPACKED_NOW ? write_files(how, files, why) : result;
}

static int write_member(const struct br_invitation *invitation, const struct br_unpacking *how,
                        struct member_files *files, char *why)
{
    struct bruit_tls_provider trial;
    BR_ASSERT(invitation->group[0] == 0); /* a group's key must never reach the disk */
    int error = br_invitation_try(invitation, &trial, why);
    if (error != 0)
        return error;
    bruit_tls_openssl_close(&trial);
    format_certificates(invitation, files->texts);
    br_blob_text(&files->texts[NOTES], "# The revocations that the invitation of this member had.\n");
    br_pem_write_list(&files->texts[NOTES], BR_PEM_NOTE, invitation->notes);
    format_token(&files->texts[TOKENS]);
    format_settings(invitation, how, files);
    if (!how->replaces)
        return write_files(how, files, why);
    if (exists(&files->paths[SETTINGS]))
        error = merge_settings(files, why);
    if (error == 0 && exists(&files->paths[NOTES]))
        error = merge_notes(invitation, files, why);
    return error != 0 ? error : replace_files(how, files, why);
}

static int fill_folder(const struct br_invitation *invitation, const struct br_unpacking *how, char *why)
{
    char folder[PATH_MAX];
    struct member_files files = {.is_made = {false}};
    struct br_invitation own = {.decoded = BR_BLOB_EMPTY};
    int result;
    if (realpath(how->folder, folder) == NULL)
        return br_why_errno(why, "open", how->folder);
    for (int i = 0; i < FILE_COUNT; i++)
        br_blob_printf(&files.paths[i], "%s/%s", folder, kinds[i].name);
    /* An invitation that has expired must not stop an agent whose files were renewed, so it is tried only if new. */
    if (!how->replaces && exists(&files.paths[SETTINGS])) {
        format_certificates(invitation, files.texts);
        result = judge_earlier_member(invitation, folder, &files, why);
    } else if (invitation->group[0] == 0) {
        result = write_member(invitation, how, &files, why);
    } else {
        br_blob_text(&files.texts[CERTIFICATE], how->remark != NULL ? how->remark : "");
        result = how->replaces && reuse_pair(invitation, &files, &own) ? 0 : br_group_issue_host(invitation, &own, why);
        result = result != 0 ? result : write_member(&own, how, &files, why);
    }
    br_invitation_release(&own);
    release_files(&files);
    return result;
}

int br_invitation_unpack(const struct br_invitation *invitation, const struct br_unpacking *how, char why[BR_WHY_MAX])
{
    BR_ASSERT(invitation->name.size > 0);
    bool is_new = mkdir(how->folder, 0700) == 0;
    if (is_new ? how->has_owner && chmod(how->folder, 0755) != 0 : errno != EEXIST)
        return br_why_errno(why, "mkdir", how->folder);
    int result = fill_folder(invitation, how, why);
    if (result < 0 && is_new)
        (void)rmdir(how->folder);
    return result;
}

int br_invitation_check_options(const struct br_options *options, char why[BR_WHY_MAX])
{
    const char *key = options->encrypt != NULL ? options->encrypt : options->keyring_file;
    const char *tls = options->tls_cert_file != NULL ? options->tls_cert_file : options->tls_mode;
    if (key != NULL)
        return br_options_cite(options, key,
                               br_why(why, BRUIT_EINVAL,
                                      "this agent has a gossip key, and an invitation would separate it from its "
                                      "cluster. docs/operating/certificates.md says how a cluster moves to TLS"),
                               why);
    if (tls != NULL)
        return br_options_cite(options, tls, br_why(why, BRUIT_EINVAL, "this agent has settings for TLS already"), why);
    if (options->http_token_file != NULL)
        return br_options_cite(options, options->http_token_file,
                               br_why(why, BRUIT_EINVAL, "http_token_file leaves RPC open: rename it to token_file"),
                               why);
    return 0;
}

/* ---- -join-token ---- */

static int unpack_into_data_dir(struct br_invitation *invitation, const struct br_options *options, char *why)
{
    char folder[PATH_MAX], settings[PATH_MAX + sizeof BR_MEMBER_SETTINGS], host[BRUIT_NAME_MAX + 1] = "";
    if (options->data_dir == NULL)
        return br_why(why, BRUIT_EINVAL, "it needs -data-dir, which keeps the files of the invitation");
    (void)snprintf(folder, sizeof folder, "%s/" BR_MEMBER_FOLDER, options->data_dir);
    (void)snprintf(settings, sizeof settings, "%s/" BR_MEMBER_SETTINGS, folder);
    bool is_new = br_file_is_absent(settings);
    (void)gethostname(host, BRUIT_NAME_MAX); /* no certificate is issued for an empty name */
    if (br_group_name_host(invitation, options->node != NULL ? options->node : host, options->node != NULL, why) != 0)
        return BRUIT_EINVAL;
    if (is_new && options->node != NULL && !br_bytes_equal(br_bytes_string(options->node), invitation->name))
        return br_why(why, BRUIT_EINVAL, "the invitation is for %.*s, but this agent is named %.128s",
                      BR_PRINT_BYTES(invitation->name), options->node);
    int result = is_new ? br_invitation_check_options(options, why) : 0;
    if (result == 0 && is_new && options->rehearsal != NULL)
        return BR_INVITATION_IS_NEW;
    if (result == 0 && mkdir(options->data_dir, 0700) != 0 && errno != EEXIST)
        return br_why_errno(why, "mkdir", options->data_dir);
    if (result == 0)
        result = br_invitation_unpack(
            invitation, &(struct br_unpacking){.folder = folder, .makes_token = options->token_file == NULL}, why);
    return result < 0 ? result : 0;
}

int br_invitation_take_join_token(const struct br_options *flags, char why[BR_WHY_MAX])
{
    const char *flag = flags->join_token;
    char *variable = getenv(JOIN_TOKEN_VARIABLE);
    struct br_invitation invitation;
    struct br_options options;
    bool has_flag = flag != NULL && flag[0] != 0;
    if (!has_flag && (variable == NULL || variable[0] == 0))
        return 0;
    int error = has_flag ? br_invitation_read_file(&invitation, flag + (flag[0] == '@'), why)
                         : br_invitation_parse(&invitation, br_bytes_string(variable), why);
    if (variable != NULL)
        explicit_bzero(variable, strlen(variable)); /* /proc shows the variables of the start */
    (void)unsetenv(JOIN_TOKEN_VARIABLE);
    if (error == 0) {
        (void)br_options_parse(&options, flags->flag_count, flags->flags, why); /* the caller has parsed the same */
        options.files = (struct br_config_files){.warn = br_ignore_warning};
        error = br_options_merge(&options, why);
        options.rehearsal = flags->rehearsal;
        if (error == 0)
            error = unpack_into_data_dir(&invitation, &options, why);
        br_options_release(&options);
    }
    br_invitation_release(&invitation);
    return error >= 0 ? error : br_why(why, error, "%s: %s", has_flag ? "-join-token" : "$" JOIN_TOKEN_VARIABLE, why);
}
