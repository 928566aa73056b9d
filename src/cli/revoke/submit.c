/* bruit revoke: reads the signer's files, signs the note, and gives it to the agent; see job.h. */
#include "cli/revoke/job.h"

#include "agent/disk/file.h"
#include "agent/invitation/group.h"
#include "agent/syntax/json.h"
#include "cipher/crl.h"
#include "cli/authority.h"

#include <bruit/cipher.h>

#include <errno.h>
#include <fcntl.h>
#include <time.h>
#include <unistd.h>

#define AUTHORITIES_SIZE_MAX ((size_t)BRUIT_TLS_AUTHORITIES_MAX * BRUIT_TLS_MARK_SIZE)
/* The sizes, counts and fixed fields of an order's note (codec/tls/note.h), rounded up. */
#define ORDER_FRAME_SIZE 96
#define SIGNER_ADVICE "-signer and -signer-key name the files of the authority, or of an administrator"

/* Returns NULL, or a sentence that may be `why`. */
static const char *read_signer_files(struct br_revoke *job, const char *second_path, char why[BR_WHY_MAX])
{
    struct br_json_file certificates = {.root = NULL}, second = {.root = NULL};
    const char *wrong = why;
    if (br_json_file_read(&certificates, job->options->signer_file, why) == 0 &&
        br_json_file_read(&second, second_path, why) == 0) {
        struct bruit_bytes pem = br_blob_bytes(&certificates.text), other = br_blob_bytes(&second.text);
        wrong = job->options->crl_file != NULL ? br_signer_take_crl(job->signer, pem, other, &job->crl)
                                               : br_signer_take_key(job->signer, pem, other);
    }
    br_json_file_release(&certificates);
    br_json_file_release(&second);
    return wrong;
}

/* A group is revoked by a CRL of its own CA, so no other group's CRL is replaced. Returns NULL, or a sentence. */
static const char *make_group_crl(struct br_revoke *job, const char *key_path, char why[BR_WHY_MAX])
{
    struct br_blob pem = BR_BLOB_EMPTY;
    const char *wrong = why;
    if (br_group_make_authority(job->options->group, job->options->signer_file, key_path, &pem, why) == 0)
        wrong = br_signer_take_crl(job->signer, br_blob_bytes(&pem), br_blob_bytes(&pem), &job->crl);
    br_secret_release(&pem);
    return wrong;
}

bool br_revoke_open_signer(struct br_revoke *job)
{
    const struct options *options = job->options;
    const char *path = options->signer_file, *dot = strrchr(path, '.');
    char why[BR_WHY_MAX], key_path[BR_WHY_MAX];
    const char *wrong = br_signer_open(&job->signer);
    if (wrong != NULL)
        return !br_cli_error(job->cli, "Error: %s", BR_SPELLED(wrong));
    (void)snprintf(key_path, sizeof key_path, "%.*s-key.pem",
                   (int)(dot != NULL && strcmp(dot, ".pem") == 0 ? (size_t)(dot - path) : strlen(path)), path);
    if (options->group != NULL) {
        wrong = make_group_crl(job, options->signer_key_file != NULL ? options->signer_key_file : key_path, why);
        return wrong == NULL ||
               !br_cli_error(job->cli,
                             "Error: %s. Only the CA revokes a group: run this beside " BR_AUTHORITY_FOLDER
                             ", or give -signer",
                             wrong);
    }
    wrong = read_signer_files(job,
                              options->crl_file != NULL          ? options->crl_file
                              : options->signer_key_file != NULL ? options->signer_key_file
                                                                 : key_path,
                              why);
    if (wrong != NULL && options->crl_file == NULL && strcmp(path, "ca.pem") == 0 && br_file_is_absent(key_path))
        return !br_cli_error(job->cli,
                             "Error: %s. Run this where \"bruit init\" has left the directory " BR_AUTHORITY_FOLDER
                             ". Elsewhere, " SIGNER_ADVICE,
                             wrong);
    return wrong == NULL ||
           !br_cli_error(job->cli, "Error: %s. %s", wrong,
                         options->crl_file != NULL ? "-signer names the certificate of its issuer" : SIGNER_ADVICE);
}

/* The step is random, so that a repeat never has the ID of a note that was undone. */
static bool choose_nonce(const struct br_revoke *job, uint8_t nonce[BR_ORDER_NONCE_SIZE])
{
    uint8_t *count = nonce + BR_ORDER_SERIES_SIZE;
    if (bruit_entropy_os(NULL, nonce, BR_ORDER_NONCE_SIZE) != 0)
        return false;
    uint64_t step = 1 + (uint64_t)br_load_u32(count);
    br_store_u64(count, br_load_u64(job->last_nonce + BR_ORDER_SERIES_SIZE) + step);
    if (job->is_repeat)
        memcpy(nonce, job->last_nonce, BR_ORDER_SERIES_SIZE);
    return true;
}

/* Returns NULL, or a static sentence. */
static const char *write_note(const struct br_revoke *job, const uint8_t *authority, struct bruit_bytes lifted,
                              struct br_writer *w)
{
    uint8_t nonce[BR_ORDER_NONCE_SIZE], signature[BR_SIGNATURE_SIZE_MAX] = {0};
    struct bruit_bytes text, proof = br_bytes(signature, 0);
    const char *wrong = NULL;
    if (job->crl.size > 0) {
        if (!br_crl_split(job->crl, &text, &proof))
            return "the CRL is not encoded by the rules of DER";
        br_tls_note_write_crl(w, authority, br_signer_mark(job->signer), text);
    } else if (!choose_nonce(job, nonce)) {
        return "this system gives no random bytes";
    } else {
        uint8_t lift = job->options->undo ? BR_LIFT_ALL : job->options->readmit ? BR_LIFT_NAME : 0;
        br_tls_note_write_order(w, authority,
                                &(struct br_order){.nonce = br_bytes(nonce, sizeof nonce),
                                                   .pattern = br_reply_text(job->state, "Pattern"),
                                                   .name = br_bytes_string(job->options->undo ? "" : job->name),
                                                   .marks = br_blob_bytes(&job->keys),
                                                   .lift = lift,
                                                   .lifted = lifted,
                                                   .valid_from = job->valid_from});
        wrong = br_signer_sign(job->signer, br_writer_bytes(w), signature, &proof.size);
    }
    if (wrong != NULL)
        return wrong;
    br_tls_note_finish(w, proof, br_signer_chain(job->signer));
    return w->failed ? "the note is too large: a CRL may have 64 KiB with its signer's certificate" : NULL;
}

static bool take_receipt(struct br_revoke *job, struct br_reply reply)
{
    struct bruit_bytes id = br_reply_text(reply, "ID");
    reply.decoder->is_invalid |= id.size != sizeof job->id;
    if (job->crl.size == 0 && br_reply_is(reply, "State", "absent"))
        return !br_cli_error(job->cli, "Error: another command has just revoked %s too. Repeat this one", job->name);
    if (id.size != sizeof job->id || !br_reply_is(reply, "State", job->options->readmit ? "readmitted" : "revoked"))
        return !br_cli_error(job->cli, "Error: nothing has changed, because %s. %s",
                             br_reply_is(reply, "State", "undone") ? "this CRL was undone"
                                                                   : "a newer CRL has replaced this one",
                             job->options->group != NULL ? "Check the clock, and repeat this in a second"
                                                         : "Let its issuer make a new one");
    memcpy(job->id, id.data, sizeof job->id);
    return true;
}

/* The ban is in force either way, so a folder that cannot be written is no error. */
static void keep_note_for_invitations(const struct br_revoke *job, struct bruit_bytes note)
{
    const struct options *options = job->options;
    char path[PATH_MAX], why[BR_WHY_MAX], date[BR_DATE_SIZE];
    struct br_blob comment = BR_BLOB_EMPTY;
    bool has_key_path = options->signer_key_file != NULL && options->crl_file == NULL;
    (void)br_authority_beside(has_key_path ? options->signer_key_file : options->signer_file, BR_AUTHORITY_NOTES, path);
    br_blob_printf(&comment, "%s revoke %s", br_revoke_date((uint64_t)time(NULL), date),
                   options->group != NULL ? "-group="
                   : job->crl.size > 0    ? "-crl"
                   : options->undo        ? "-undo "
                   : options->readmit     ? "-readmit "
                                          : "");
    br_quote_plain(&comment, br_bytes_string(options->group != NULL ? options->group : job->name));
    if (br_authority_keep_note(path, note, br_blob_string(&comment), why) != 0)
        br_cli_warn(job->cli, "the revocation record is in force, but is not kept for \"bruit invite\": %s", why);
    br_blob_release(&comment);
}

static bool save_note(const struct br_revoke *job, struct bruit_bytes note)
{
    const char *path = job->options->out_file;
    keep_note_for_invitations(job, note);
    if (path == NULL)
        return true;
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    bool is_written = fd >= 0 && br_file_write(fd, note) && fsync(fd) == 0;
    return (fd >= 0 && close(fd) == 0 && is_written) ||
           !br_cli_error(job->cli, "Error: the note is in force, but %s cannot be written: %s", path, strerror(errno));
}

/*
 * A note names the authority that has issued its signer, or else the signer itself: an intermediate may be retired
 * while the root goes on admitting its certificates. Only the agent can tell which fits, so the signer comes last.
 */
static struct bruit_bytes order_authorities(const struct br_revoke *job, uint8_t *out)
{
    struct bruit_bytes listed = br_reply_text(job->state, "Authorities");
    const uint8_t *own = br_signer_mark(job->signer);
    struct br_writer w;
    br_writer_init(&w, out, AUTHORITIES_SIZE_MAX);
    for (size_t at = 0; at + BRUIT_TLS_MARK_SIZE <= listed.size; at += BRUIT_TLS_MARK_SIZE)
        if (memcmp(listed.data + at, own, BRUIT_TLS_MARK_SIZE) != 0)
            br_write_bytes(&w, br_bytes(listed.data + at, BRUIT_TLS_MARK_SIZE));
    if (br_marks_have(listed, own))
        br_write_bytes(&w, br_bytes(own, BRUIT_TLS_MARK_SIZE));
    return br_writer_bytes(&w);
}

static int offer_note(struct br_revoke *job, const void *lifted)
{
    static uint8_t buffer[BRUIT_TLS_NOTE_SIZE_MAX];
    struct br_cli *cli = job->cli;
    struct br_writer w;
    struct br_reply reply;
    br_writer_init(&w, buffer, sizeof buffer);
    const char *wrong = write_note(job, job->authority, *(const struct bruit_bytes *)lifted, &w);
    if (wrong != NULL)
        return br_cli_error(cli, "Error: %s", BR_SPELLED(wrong));
    br_pack_map(&cli->request, NULL, 1);
    br_pack_bin(&cli->request, "Note", br_writer_bytes(&w));
    int error = br_session_request(&cli->session, "tls-note", &cli->request, &reply);
    return error != 0 ? error : !(take_receipt(job, reply) && save_note(job, br_writer_bytes(&w)));
}

bool br_revoke_offer(struct br_revoke *job, int (*offer)(struct br_revoke *job, const void *what), const void *what)
{
    struct br_cli *cli = job->cli;
    uint8_t marks[AUTHORITIES_SIZE_MAX];
    struct bruit_bytes authorities = order_authorities(job, marks);
    for (size_t at = 0; at + BRUIT_TLS_MARK_SIZE <= authorities.size; at += BRUIT_TLS_MARK_SIZE) {
        memcpy(job->authority, authorities.data + at, sizeof job->authority);
        int error = offer(job, what);
        if (error >= 0)
            return error == 0;
        if (br_session_refusal(&cli->session, error) != BR_RPC_UNTRUSTED_SIGNER)
            return !br_cli_session_error(cli);
    }
    if (job->crl.size > 0)
        return !br_cli_error(cli,
                             "Error: this agent trusts neither %s nor its issuer, or the CRL is not by it. "
                             "List that authority in -tls-ca-file on all members",
                             job->options->signer_file);
    return !br_cli_error(cli,
                         "Error: %s is neither an authority that this agent trusts, nor an administrator of one. "
                         "\"bruit tls cert -admin NAME\" makes an administrator's certificate, which counts where "
                         "-tls-ca-file lists its issuer. One that can issue others (CA:TRUE) is an intermediate, and "
                         "counts only where -tls-ca-file lists it",
                         job->options->signer_file);
}

/* The bytes of IDs that surely fit into one order. At least one is tried, since most signatures are much shorter. */
static size_t room_for_lifted(const struct br_revoke *job)
{
    size_t used = ORDER_FRAME_SIZE + br_reply_text(job->state, "Pattern").size + strlen(job->name) + job->keys.size +
                  BR_SIGNATURE_SIZE_MAX + br_signer_chain(job->signer).size;
    size_t count = used < BR_ORDER_NOTE_SIZE_MAX ? (BR_ORDER_NOTE_SIZE_MAX - used) / BRUIT_TLS_MARK_SIZE : 0;
    return (count > 0 ? count : 1) * BRUIT_TLS_MARK_SIZE;
}

/* A name may have more notes than one order can list. It stays banned until the last order has lifted the rest. */
bool br_revoke_submit(struct br_revoke *job)
{
    struct bruit_bytes rest = br_blob_bytes(&job->lifted);
    size_t room = room_for_lifted(job);
    if (rest.size > room && job->options->out_file != NULL)
        return !br_cli_error(job->cli,
                             "Error: %s has too many revocations for one note, and -out writes only one. Nothing has "
                             "changed: repeat this without -out",
                             job->name);
    for (; rest.size > room; rest = br_bytes(rest.data + room, rest.size - room)) {
        if (!br_revoke_offer(job, offer_note, &(struct bruit_bytes){rest.data, room}))
            return false;
        br_revoke_await_part(job);
        job->cli->failure = "Some of the revocations have ended, but the name may still be banned";
    }
    return br_revoke_offer(job, offer_note, &rest);
}
