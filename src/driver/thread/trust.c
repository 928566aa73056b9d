/* The files of a library member's TLS; see trust.h. */
#include "driver/thread/trust.h"

#include "base/check.h"
#include "base/siphash.h"
#include "cipher/expiry.h"
#include "text/decode.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define PEM_SIZE_MAX (1 << 20)
/* Files change one after the other, so renewed ones count only if they are the same after this pause. */
#define SETTLING_NS 300000000

enum { AUTHORITIES, CERTIFICATE, PRIVATE_KEY, PEM_COUNT };
static const char *const pem_names[PEM_COUNT] = {"ca_file", "cert_file", "key_file"};

struct br_member_look {
    struct br_blob paths[PEM_COUNT], pattern;
    enum bruit_tls_mode mode;
    bool is_repeated;
    uint64_t revision, digest_in_force; /* of the trust, if it is repeated */

    struct br_blob texts[PEM_COUNT];
    uint64_t digest;
    bool is_changing;
    int error;
    char why[BRUIT_THREAD_TLS_WHY_MAX];
};

__attribute__((format(printf, 3, 4))) static int fail_look(struct br_member_look *look, int error, const char *format,
                                                           ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(look->why, sizeof look->why, format, arguments); /* may be cut */
    va_end(arguments);
    return look->error = error;
}

/* ---- looks ---- */

static struct bruit_thread_tls settings_of(struct br_member_look *look)
{
    return (struct bruit_thread_tls){
        br_blob_string(&look->paths[AUTHORITIES]), br_blob_string(&look->paths[CERTIFICATE]),
        br_blob_string(&look->paths[PRIVATE_KEY]), br_blob_string(&look->pattern), look->mode};
}

/* The program may change its directory later. Links stay as they are, because a renewal may replace them. */
struct br_member_look *br_member_look_new(const struct bruit_thread_tls *tls)
{
    const char *const paths[PEM_COUNT] = {tls->ca_file, tls->cert_file, tls->key_file};
    char folder[PATH_MAX];
    struct br_member_look *look = calloc(1, sizeof *look);
    if (look == NULL)
        return NULL;
    look->mode = tls->mode;
    br_blob_text(&look->pattern, tls->name != NULL ? tls->name : "");
    (void)br_blob_string(&look->pattern); /* so that later calls need no memory */
    bool has_failed = look->pattern.failed;
    for (int i = 0; i < PEM_COUNT; i++) {
        const char *path = paths[i] != NULL ? paths[i] : "";
        bool is_relative = path[0] != 0 && path[0] != '/' && getcwd(folder, sizeof folder) != NULL;
        br_blob_printf(&look->paths[i], "%s%s%s", is_relative ? folder : "", is_relative ? "/" : "", path);
        (void)br_blob_string(&look->paths[i]);
        has_failed |= look->paths[i].failed;
    }
    if (!has_failed)
        return look;
    br_member_look_free(look);
    return NULL;
}

struct br_member_look *br_member_look_again(const struct br_member_trust *trust)
{
    if (trust->in_force == NULL)
        return NULL;
    struct bruit_thread_tls settings = settings_of(trust->in_force);
    struct br_member_look *look = br_member_look_new(&settings);
    if (look != NULL) {
        look->is_repeated = true;
        look->revision = trust->revision;
        look->digest_in_force = trust->in_force->digest;
    }
    return look;
}

static void forget_texts(struct br_member_look *look)
{
    for (int i = 0; i < PEM_COUNT; i++)
        br_blob_release(&look->texts[i]);
}

void br_member_look_free(struct br_member_look *look)
{
    if (look == NULL)
        return;
    forget_texts(look);
    for (int i = 0; i < PEM_COUNT; i++)
        br_blob_release(&look->paths[i]);
    br_blob_release(&look->pattern);
    free(look);
}

/* Returns NULL, or the reason. A pipe would block, and could not be read again. */
static const char *read_pem_file(int fd, struct br_blob *out)
{
    struct stat about;
    if (fd < 0 || fstat(fd, &about) != 0)
        return strerror(errno);
    if (!S_ISREG(about.st_mode) || about.st_size > PEM_SIZE_MAX)
        return "it is no regular file of at most 1 MiB";
    uint8_t *room = br_blob_reserve(out, (size_t)about.st_size + 1);
    ssize_t size = room == NULL ? -1 : read(fd, room, (size_t)about.st_size);
    out->size = size < 0 ? 0 : (size_t)size;
    return size < 0 ? strerror(errno) : br_text_decode(out);
}

static void read_pem_files(struct br_member_look *look)
{
    uint8_t key[16] = {0};
    forget_texts(look);
    look->error = 0;
    look->digest = 0;
    for (int i = 0; i < PEM_COUNT && look->error == 0; i++) {
        const char *path = br_blob_string(&look->paths[i]);
        int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        const char *wrong = read_pem_file(fd, &look->texts[i]);
        if (fd >= 0)
            (void)close(fd);
        if (path[0] == 0)
            (void)fail_look(look, BRUIT_EINVAL, "TLS needs %s: \"bruit tls\" makes such files", pem_names[i]);
        else if (wrong != NULL)
            (void)fail_look(look, BRUIT_EIO, "cannot read %s %.400s: %s", pem_names[i], path, wrong);
        memcpy(key, &look->digest, sizeof look->digest);
        look->digest = br_siphash13(key, br_blob_bytes(&look->texts[i]));
    }
}

void br_member_look_read(void *opaque)
{
    struct br_member_look *look = opaque;
    struct timespec pause = {.tv_nsec = SETTLING_NS};
    read_pem_files(look);
    uint64_t first = look->digest;
    if (!look->is_repeated || first == look->digest_in_force)
        return;
    while (nanosleep(&pause, &pause) != 0 && errno == EINTR)
        continue;
    read_pem_files(look);
    look->is_changing = look->digest != first;
}

/* ---- putting a look in force ---- */

static struct bruit_tls_pem pem_of(const struct br_member_look *look)
{
    return (struct bruit_tls_pem){br_blob_bytes(&look->texts[AUTHORITIES]), br_blob_bytes(&look->texts[CERTIFICATE]),
                                  br_blob_bytes(&look->texts[PRIVATE_KEY])};
}

/* With a provider of its own, so that files which fail the last check have not replaced those of the running one. */
static int try_look(struct br_member_look *look, const struct bruit_engine *engine)
{
    struct bruit_bytes member = bruit_member_name(engine, bruit_member_self(engine));
    const struct bruit_thread_tls settings = settings_of(look);
    const struct bruit_tls_pem pem = pem_of(look);
    struct bruit_tls_provider trial;
    const char *wrong;
    int error = bruit_tls_openssl(&trial, &pem, &wrong);
    if (error == BRUIT_EKEY)
        return fail_look(look, error, "%s: see cert_file %.150s, key_file %.150s and ca_file %.150s", wrong,
                         settings.cert_file, settings.key_file, settings.ca_file);
    if (error != 0)
        return fail_look(look, error, "%s", wrong);
    wrong = bruit_tls_check(
        &(struct bruit_tls_options){.mode = look->mode, .provider = &trial, .pattern = settings.name}, member);
    if (wrong == NULL)
        wrong = bruit_tls_check_notes(engine, &trial, settings.name);
    bruit_tls_openssl_close(&trial);
    return wrong == NULL ? 0
                         : fail_look(look, BRUIT_EINVAL, "%s (member '%.*s', name '%.100s', cert_file %.200s)", wrong,
                                     BR_PRINT_BYTES(member), settings.name, settings.cert_file);
}

/* After a success the trust owns `look`. */
static int apply_look(struct br_member_trust *trust, struct br_member_look *look, struct bruit_engine *engine,
                      bruit_time now)
{
    const struct bruit_tls_pem pem = pem_of(look);
    const char *wrong;
    if (look->error != 0 || try_look(look, engine) != 0)
        return look->error;
    /* New files replace all links, which another step should not. */
    struct bruit_tls_options options = {.mode = look->mode,
                                        .provider = &trust->provider,
                                        .pattern = br_blob_string(&look->pattern),
                                        .is_renewed =
                                            trust->in_force == NULL || trust->in_force->digest != look->digest};
    int error = !options.is_renewed               ? 0
                : trust->provider.context == NULL ? bruit_tls_openssl(&trust->provider, &pem, &wrong)
                                                  : bruit_tls_openssl_renew(&trust->provider, &pem, &wrong);
    if (error != 0)
        return fail_look(look, error, "%s", wrong);
    const struct br_expiry expiry = br_ssl_own_expiry(&trust->provider);
    options.expiry_notice = br_expiry_notice(&expiry);
    if ((error = bruit_tls_configure(engine, &options, now)) != 0)
        return fail_look(look, error, "%s",
                         error == BRUIT_EINVAL ? "TLS does not work with label_skip_inbound" : bruit_strerror(error));
    forget_texts(look);
    br_member_look_free(trust->in_force);
    trust->in_force = look;
    trust->failure[0] = 0;
    return 0;
}

static bruit_time certificate_lasts(const struct br_member_trust *trust)
{
    struct bruit_tls_identity self;
    BR_ASSERT(trust->in_force != NULL);
    trust->provider.self(trust->provider.context, &self);
    return self.lasts;
}

static void warn_of_ends(struct br_member_trust *trust, const struct bruit_engine *engine)
{
    struct bruit_tls_status status;
    if (trust->in_force == NULL)
        return;
    bruit_tls_status_get(engine, &status);
    br_tls_warnings_log(&trust->warnings, &trust->provider, 100 * status.notes / BRUIT_TLS_NOTES_MAX, trust->log,
                        trust->context);
}

/* A member that has a gossip key or peers belongs to a running cluster, and `require` would cut it off from that. */
static void choose_step(const struct br_member_trust *trust, struct br_member_look *look,
                        const struct bruit_engine *engine)
{
    if (look->mode != BRUIT_TLS_OFF || look->error != 0)
        return;
    look->mode = trust->in_force != NULL ? trust->in_force->mode : BRUIT_TLS_REQUIRE;
    if (trust->in_force == NULL && (trust->has_gossip_key || bruit_member_alive_count(engine) > 1))
        (void)fail_look(look, BRUIT_EINVAL,
                        "this member has %s, so its TLS needs a mode: accept begins the move of a running cluster, "
                        "and require is for a new one",
                        trust->has_gossip_key ? "a gossip key" : "joined others");
}

int br_member_trust_change(struct br_member_trust *trust, struct br_member_look *look, struct bruit_engine *engine,
                           bruit_time now, char why[BRUIT_THREAD_TLS_WHY_MAX])
{
    if (look == NULL) {
        int error = bruit_tls_configure(engine, &(struct bruit_tls_options){.mode = BRUIT_TLS_OFF}, now);
        BR_ASSERT(error == 0);
        br_member_look_free(trust->in_force);
        trust->in_force = NULL;
        trust->failure[0] = 0;
    } else {
        choose_step(trust, look, engine);
        int error = apply_look(trust, look, engine, now);
        if (error != 0) {
            memcpy(why, look->why, sizeof look->why);
            br_member_look_free(look);
            return error;
        }
    }
    trust->revision++;
    warn_of_ends(trust, engine);
    return 0;
}

/* Files that fail are tried at each look, because a certificate may only be early. */
void br_member_trust_follow(struct br_member_trust *trust, struct br_member_look *look, struct bruit_engine *engine,
                            bruit_time now)
{
    char line[BRUIT_THREAD_TLS_WHY_MAX + 32];
    BR_ASSERT(look->is_repeated);
    if (look->revision != trust->revision || look->is_changing) {
        /* the next look decides */
    } else if (look->error == 0 && look->digest == look->digest_in_force) {
        trust->failure[0] = 0;
    } else if (apply_look(trust, look, engine, now) == 0) {
        look = NULL;
        trust->log(trust->context, BRUIT_TRACE_INFO, "renewed files are in force");
    } else if (strcmp(trust->failure, look->why) != 0) {
        memcpy(trust->failure, look->why, sizeof look->why);
        (void)snprintf(line, sizeof line, "the old files stay in force: %s", look->why);
        trust->log(trust->context, BRUIT_TRACE_ERROR, line);
    }
    br_member_look_free(look);
    warn_of_ends(trust, engine);
}

/* ---- for the program ---- */

void br_member_trust_status(const struct br_member_trust *trust, const struct bruit_engine *engine,
                            struct bruit_thread_tls_status *out)
{
    struct bruit_tls_status status;
    bruit_tls_status_get(engine, &status);
    *out = (struct bruit_thread_tls_status){.mode = status.mode,
                                            .notes = status.notes,
                                            .handshakes = status.handshakes,
                                            .standing = bruit_tls_standing(engine),
                                            .lasts = trust->in_force != NULL ? certificate_lasts(trust) : 0,
                                            .refusal = status.refusal != NULL ? status.refusal : ""};
    memcpy(out->files_error, trust->failure, sizeof out->files_error);
}

const char *br_member_trust_explain_note(int error)
{
    switch (error) {
    case BRUIT_ENOSYS: return "TLS is off, so this member cannot verify a note";
    case BRUIT_EFORMAT: return "this is no note: \"bruit revoke -out\" writes one";
    case BRUIT_EKEY: return "no authority that this member trusts, and no administrator of one, has signed the note";
    case BRUIT_EFULL: return "this member has as many notes as it can keep: move the cluster to a new authority";
    default: return bruit_strerror(error);
    }
}

void br_member_trust_fini(struct br_member_trust *trust)
{
    br_member_look_free(trust->in_force);
    bruit_tls_openssl_close(&trust->provider);
}
