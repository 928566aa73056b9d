/* Reads and tries the files of TLS between members; see files.h. */
#include "agent/trust/files.h"

#include "agent/disk/file.h"
#include "agent/invitation/pem.h"
#include "base/check.h"
#include "base/siphash.h"
#include "codec/tls/control.h"
#include "codec/tls/pattern.h"
#include "text/quote.h"
#include "text/spelling.h"

#include <dirent.h>
#include <stdlib.h>
#include <sys/stat.h>

/* Among the texts of a directory, such a file would pass for a comment. */
#define DER_START "\x30\x82"

void br_trust_settings_copy(struct br_trust_settings *out, const struct br_options *options)
{
    *out = (struct br_trust_settings){.mode = options->tls_step, .is_mode_given = options->tls_mode != NULL};
    if (out->mode == BRUIT_TLS_OFF)
        return;
    (void)snprintf(out->authorities, sizeof out->authorities, "%s", options->tls_ca_file);
    (void)snprintf(out->certificate, sizeof out->certificate, "%s", options->tls_cert_file);
    (void)snprintf(out->key, sizeof out->key, "%s", options->tls_key_file);
    (void)snprintf(out->notes, sizeof out->notes, "%s", options->tls_notes_file != NULL ? options->tls_notes_file : "");
    (void)snprintf(out->pattern, sizeof out->pattern, "%s", options->tls_name);
}

static int read_trust_file(struct br_json_file *out, const char *flag, const char *path, struct br_config_files *inputs,
                           char *why)
{
    if (inputs != NULL)
        br_config_note_input(inputs, path);
    int error = br_json_file_read(out, path, why);
    return error == 0 ? 0 : br_why(why, error, "%s: %s", flag, why);
}

/* The path may be a directory, as Consul's ca_path is. Its subdirectories are not read: they may hold retired ones. */
static int read_authority_files(struct br_json_file *out, const char *path, struct br_config_files *inputs, char *why)
{
    struct dirent **entries;
    int error = 0, count = scandir(path, &entries, NULL, alphasort);
    if (count < 0)
        return read_trust_file(out, "-tls-ca-file", path, inputs, why);
    if (inputs != NULL)
        br_config_note_input(inputs, path);
    for (int i = 0; i < count; i++) {
        struct br_json_file one = {.root = NULL};
        struct br_blob joined = BR_BLOB_EMPTY;
        struct stat status;
        br_blob_printf(&joined, "%s/%s", path, entries[i]->d_name);
        const char *child = br_blob_string(&joined);
        /* What we cannot look at may be a CRL, so reading it must fail. */
        if (error == 0 && (stat(child, &status) == 0 ? S_ISREG(status.st_mode) : !br_file_is_absent(child))) {
            error = read_trust_file(&one, "-tls-ca-file", child, inputs, why);
            if (error == 0 && one.text.size > 2 && memcmp(one.text.data, DER_START, 2) == 0)
                error = br_why(why, BRUIT_EINVAL, "-tls-ca-file: %.300s is in DER: convert it to PEM", child);
            br_blob_add(&out->text, br_blob_bytes(&one.text));
            br_blob_text(&out->text, "\n");
        }
        out->text.failed |= joined.failed;
        br_json_file_release(&one);
        br_blob_release(&joined);
        free(entries[i]);
    }
    free(entries);
    return out->text.failed ? br_why(why, BRUIT_ENOMEM, "out of memory") : error;
}

static int read_notes_file(struct br_trust_files *files, struct br_config_files *inputs, char *why)
{
    struct br_json_file file;
    const char *path = files->settings.notes;
    int error = read_trust_file(&file, "-tls-notes-file", path, inputs, why);
    if (error == 0 && (error = br_pem_read_notes(br_blob_bytes(&file.text), path, &files->notes, why)) != 0)
        (void)br_why(why, error, "-tls-notes-file: %s", why);
    br_json_file_release(&file);
    return error;
}

struct bruit_tls_pem br_trust_files_pem(const struct br_trust_files *files)
{
    return (struct bruit_tls_pem){.authorities = br_blob_bytes(&files->authorities.text),
                                  .certificate = br_blob_bytes(&files->certificate.text),
                                  .key = br_blob_bytes(&files->key.text)};
}

static int check_own_name(const struct br_trust_settings *settings, const struct bruit_tls_provider *provider,
                          const char *name, char *why)
{
    struct bruit_tls_identity self;
    struct br_blob names = BR_BLOB_EMPTY;
    struct br_reader r;
    provider->self(provider->context, &self);
    if (br_tls_pattern_admits(br_bytes_string(settings->pattern), self.names, br_bytes_string(name)))
        return 0;
    for (br_reader_init(&r, self.names); br_reader_left(&r) > 0;) {
        br_blob_text(&names, names.size > 0 ? ", " : "");
        br_quote_plain(&names, br_read_counted(&r, 1));
    }
    (void)br_why(why, BRUIT_EINVAL,
                 "-tls-cert-file %.200s has the wrong name: -tls-name asks the member '%.64s' for %.100s, and it "
                 "has %.120s",
                 settings->certificate, name, settings->pattern,
                 names.size > 0 ? br_blob_string(&names) : "no DNS name or URI (a common name does not count)");
    br_blob_release(&names);
    return BRUIT_EINVAL;
}

/* A provider of its own, so that files which fail the last check have not replaced those of the running one. */
int br_trust_files_try(const struct br_trust_files *files, const char *name, char why[BR_WHY_MAX])
{
    const struct br_trust_settings *settings = &files->settings;
    const struct bruit_tls_pem pem = br_trust_files_pem(files);
    struct bruit_tls_provider trial;
    const char *wrong;
    int error = bruit_tls_openssl(&trial, &pem, &wrong);
    if (error == BRUIT_EKEY)
        return br_why(why, error, "%s: see -tls-cert-file %.120s, -tls-key-file %.120s and -tls-ca-file %.120s",
                      BR_SPELLED(wrong), settings->certificate, settings->key, settings->authorities);
    if (error != 0)
        return br_why(why, error, "%s", wrong);
    error = check_own_name(settings, &trial, name, why);
    bruit_tls_openssl_close(&trial);
    return error;
}

static uint64_t digest_of_files(const struct br_trust_files *files)
{
    const struct bruit_tls_pem pem = br_trust_files_pem(files);
    const struct bruit_bytes texts[] = {pem.authorities, pem.certificate, pem.key, br_blob_bytes(&files->notes)};
    uint64_t digest = 0;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        digest = br_siphash13_salted(digest, texts[i]);
    return digest;
}

int br_trust_files_load(struct br_trust_files *files, struct br_config_files *inputs, char why[BR_WHY_MAX])
{
    const struct br_trust_settings *settings = &files->settings;
    BR_ASSERT(settings->mode != BRUIT_TLS_OFF);
    int error = read_authority_files(&files->authorities, settings->authorities, inputs, why);
    if (error == 0)
        error = read_trust_file(&files->certificate, "-tls-cert-file", settings->certificate, inputs, why);
    if (error == 0)
        error = read_trust_file(&files->key, "-tls-key-file", settings->key, inputs, why);
    if (error == 0 && settings->notes[0] != 0)
        error = read_notes_file(files, inputs, why);
    /* Files that fail must not pass for those in force, which may have had no note either. */
    files->digest = digest_of_files(files) + (error != 0);
    return error;
}

int br_trust_files_read(struct br_trust_files *files, const char *name, struct br_config_files *inputs,
                        char why[BR_WHY_MAX])
{
    if (files->settings.mode == BRUIT_TLS_OFF)
        return 0;
    int error = br_trust_files_load(files, inputs, why);
    return error != 0 ? error : br_trust_files_try(files, name, why);
}

void br_trust_files_release(struct br_trust_files *files)
{
    br_json_file_release(&files->authorities);
    br_json_file_release(&files->certificate);
    br_json_file_release(&files->key);
    br_blob_release(&files->notes);
}
