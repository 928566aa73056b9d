/* The files beside a CA's key; see authority.h. */
#include "cli/authority.h"

#include "agent/disk/file.h"
#include "agent/invitation/pem.h"
#include "agent/invitation/unpack.h"
#include "base/check.h"
#include "codec/tls/note.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

const char *br_authority_find(const char *path)
{
    if (!br_file_is_absent("ca-key.pem") || br_file_is_absent(BR_AUTHORITY_FOLDER "/ca.pem"))
        return path;
    return strcmp(path, "ca.pem") == 0       ? BR_AUTHORITY_FOLDER "/ca.pem"
           : strcmp(path, "ca-key.pem") == 0 ? BR_AUTHORITY_FOLDER "/ca-key.pem"
                                             : path;
}

const char *br_authority_beside(const char *file, const char *name, char out[PATH_MAX])
{
    const char *slash = strrchr(file, '/');
    if (snprintf(out, PATH_MAX, "%.*s%s", slash == NULL ? 0 : (int)(slash - file) + 1, file, name) >= PATH_MAX)
        out[0] = 0; /* a path that is cut short could name another file */
    return out;
}

void br_authority_give_to_owner(const char *path)
{
    char folder[PATH_MAX];
    struct stat about;
    if (geteuid() == 0 && stat(br_authority_beside(path, ".", folder), &about) == 0 &&
        lchown(path, about.st_uid, about.st_gid) != 0)
        return; /* it stays root's, who can use it */
}

int br_authority_read_cluster(const char *key_file, struct br_json_file *file, char why[BR_WHY_MAX])
{
    char path[PATH_MAX];
    if (br_file_is_absent(br_authority_beside(key_file, BR_AUTHORITY_CLUSTER, path)))
        return 0;
    int error = br_json_file_read(file, path, why);
    if (error == 0 && (error = br_json_file_parse(file, why)) != 0)
        return br_why(why, error, "%.300s: %s", path, why);
    return error;
}

const char *br_authority_domain(const struct br_json_file *cluster, const char *given)
{
    const char *domain = json_string_value(json_object_get(cluster->root, "domain"));
    return given != NULL ? given : domain != NULL ? domain : BR_INVITE_DOMAIN;
}

int br_authority_record(const char *key_file, const char *name, struct bruit_bytes pem, char record[PATH_MAX],
                        char why[BR_WHY_MAX])
{
    char path[PATH_MAX];
    if (mkdir(br_authority_beside(key_file, BR_AUTHORITY_MEMBERS, path), 0700) == 0)
        br_authority_give_to_owner(path);
    errno = EEXIST;
    for (unsigned number = 1; errno == EEXIST; number++) {
        (void)snprintf(path, sizeof path, number == 1 ? "%s/%s.pem" : "%s/%s~%u.pem", BR_AUTHORITY_MEMBERS, name,
                       number);
        if (br_invitation_create_file(br_authority_beside(key_file, path, record), pem, 0644, (uid_t)-1, (gid_t)-1)) {
            br_authority_give_to_owner(record);
            return 0;
        }
    }
    int error = br_why_errno(why, "write", record);
    record[0] = 0;
    return error;
}

static int read_notes_file(const char *path, struct br_json_file *file, struct br_blob *list, char *why)
{
    *file = (struct br_json_file){.root = NULL};
    if (br_file_is_absent(path))
        return 0;
    int error = br_json_file_read(file, path, why);
    return error != 0 ? error : br_pem_read_notes(br_blob_bytes(&file->text), path, list, why);
}

int br_authority_read_notes(const char *path, struct br_blob *list, char why[BR_WHY_MAX])
{
    struct br_json_file file;
    int error = read_notes_file(path, &file, list, why);
    br_json_file_release(&file);
    return error;
}

/* The agent has accepted `fresh`, so if it is a CRL, it is its issuer's newest. */
static bool replaces(const struct br_tls_note *fresh, const struct br_tls_note *old)
{
    if (memcmp(fresh->proof.authority, old->proof.authority, BRUIT_TLS_MARK_SIZE) != 0)
        return false;
    if (fresh->proof.is_crl && old->proof.is_crl)
        return memcmp(fresh->crl.data, old->crl.data, BRUIT_TLS_MARK_SIZE) == 0;
    return br_tls_note_repeats(fresh, old);
}

/* A job that hands in the CRL every hour must not fill the file. The comment above a note goes with it. */
static void copy_lasting_notes(struct bruit_bytes text, const struct br_tls_note *fresh, struct br_blob *out)
{
    struct br_blob content = BR_BLOB_EMPTY;
    struct br_tls_note old;
    int error;
    if (br_tls_note_decode(&old, text) == 0) { /* the operator has saved the output of -out here */
        br_pem_write(out, BR_PEM_NOTE, text);
        return;
    }
    for (struct bruit_bytes rest = text; (error = br_pem_take(&rest, BR_PEM_NOTE, &content)) == 0; text = rest) {
        if (br_tls_note_decode(&old, br_blob_bytes(&content)) != 0 || !replaces(fresh, &old))
            br_blob_add(out, br_bytes(text.data, text.size - rest.size));
        content.size = 0;
    }
    br_blob_add(out, text);
    out->failed |= error != BRUIT_ENOENT;
    br_blob_release(&content);
}

static int append_note(const char *path, struct bruit_bytes note, const char *comment, char *why)
{
    struct br_json_file file;
    struct br_blob list = BR_BLOB_EMPTY, text = BR_BLOB_EMPTY;
    struct br_tls_note fresh;
    int error = br_tls_note_decode(&fresh, note);
    BR_ASSERT(error == 0);
    error = read_notes_file(path, &file, &list, why);
    if (error == 0) {
        copy_lasting_notes(br_blob_bytes(&file.text), &fresh, &text);
        while (text.size > 0 && text.data[text.size - 1] == '\n')
            text.size--;
        br_blob_printf(&text, "%s# %s\n", text.size > 0 ? "\n" : "", comment);
        br_pem_write(&text, BR_PEM_NOTE, note);
        if (text.failed)
            error = br_why(why, BRUIT_ENOMEM, "out of memory");
        else if (!br_file_commit(path, br_blob_bytes(&text), 0644))
            error = br_why_errno(why, "write", path);
    }
    br_json_file_release(&file);
    br_blob_release(&list);
    br_blob_release(&text);
    return error;
}

int br_authority_keep_note(const char *path, struct bruit_bytes note, const char *comment, char why[BR_WHY_MAX])
{
    char folder[PATH_MAX];
    /* Two commands at once would lose one note. The file itself is replaced, so the lock is on its folder. */
    int fd = open(br_authority_beside(path, ".", folder), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return br_why_errno(why, "open", folder);
    (void)flock(fd, LOCK_EX); /* NFS cannot lock a folder */
    int error = append_note(path, note, comment, why);
    if (error == 0)
        br_authority_give_to_owner(path);
    (void)close(fd); /* only locked */
    return error;
}
