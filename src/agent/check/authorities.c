/*
 * Certificate authorities; see authorities.h.
 *
 * libcurl finds certificates in a folder only under their hashes. And it parses all authorities for each connection,
 * which takes tens of milliseconds, unless they come from one file alone. So they are gathered into a file in memory.
 */
#include "agent/check/authorities.h"

#ifdef BR_HAS_CURL

#include "agent/common/host.h"
#include "agent/common/text.h"
#include "base/text.h"
#include "text/file.h"

#include <dirent.h>
#include <limits.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* CURLOPT_CA_CACHE_TIMEOUT, of libcurl 7.87. */
#define CACHE_TIMEOUT_OPTION ((CURLoption)321)

#define BUNDLE_SIZE_MAX ((size_t)16 << 20)
#define CERTIFICATE_SIZE_MAX 16384
#define FOLDER_DEPTH_MAX 8 /* nothing special about 8 */

static const char *const system_files[] = {
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/pki/tls/cacert.pem",
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "/etc/ssl/cert.pem",
};
#define SYSTEM_FOLDERS "/etc/ssl/certs:/etc/pki/tls/certs"

/* One damaged certificate makes the TLS library refuse the whole file. So the DER must have its stated length. */
static bool is_intact(const char *base64, const char *end)
{
    char digits[CERTIFICATE_SIZE_MAX], why[BR_WHY_MAX];
    uint8_t der[CERTIFICATE_SIZE_MAX];
    size_t count = 0, size = sizeof der;
    for (; base64 < end && count + 1 < sizeof digits; base64++)
        if (strchr(" \t\r\n", *base64) == NULL)
            digits[count++] = *base64;
    digits[count] = 0;
    if (br_base64_decode(digits, der, &size, why) != 0 || size < 4 || size > sizeof der || der[0] != 0x30)
        return false;
    return der[1] == 0x82 ? size >= 4u + br_load_u16(der + 2) : der[1] == 0x81 && size >= 3u + der[2];
}

/* Appends the certificates of a PEM file that the bundle lacks. Returns false if it cannot be read. */
static void add_file(struct br_blob *bundle, const char *path)
{
    static const char label_end[] = "CERTIFICATE-----";
    struct br_blob text = BR_BLOB_EMPTY;
    struct stat status;
    char why[BR_WHY_MAX];
    if (stat(path, &status) == 0 && S_ISREG(status.st_mode))
        (void)br_read_text_file(&text, path, why); /* after a failure, what was read counts */
    for (const char *at = br_blob_string(&text); (at = strstr(at, "-----BEGIN ")) != NULL; at++) {
        const char *body = at + strcspn(at, "\r\n"), *end = body + strcspn(body, "-");
        const char *label = strstr(at, label_end);
        size_t size = (size_t)(end - at) + strcspn(end, "\r\n");
        if (label == NULL || label > body || strncmp(end, "-----END ", 9) != 0 || !is_intact(body, end))
            continue;
        if (bundle->size == 0 ||
            (bundle->size < BUNDLE_SIZE_MAX && memmem(bundle->data, bundle->size, at, size) == NULL))
            br_blob_printf(bundle, "%.*s\n", (int)size, at);
    }
    br_blob_release(&text);
}

/* NOLINTNEXTLINE(misc-no-recursion): `depth` bounds it. */
static void add_folder(struct br_blob *bundle, struct bruit_bytes folder, unsigned depth)
{
    char path[PATH_MAX];
    struct stat status;
    (void)snprintf(path, sizeof path, "%.*s", BR_PRINT_BYTES(folder));
    DIR *listing = opendir(path);
    if (listing == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
        (void)snprintf(path, sizeof path, "%.*s/%s", BR_PRINT_BYTES(folder), entry->d_name);
        add_file(bundle, path); /* a folder may hold other things too */
        if (depth > 0 && !br_word_is_one_of(entry->d_name, ".|..") && lstat(path, &status) == 0 &&
            S_ISDIR(status.st_mode))
            add_folder(bundle, br_bytes_string(path), depth - 1);
    }
    (void)closedir(listing);
}

const char *br_authorities_system_file(void)
{
    for (size_t i = 0; i < sizeof system_files / sizeof system_files[0]; i++)
        if (access(system_files[i], R_OK) == 0)
            return system_files[i];
    return NULL;
}

static void gather_certificates(struct br_blob *bundle)
{
    const char *file = br_getenv_or("SSL_CERT_FILE", br_authorities_system_file());
    const char *folders = br_getenv_or("SSL_CERT_DIR", NULL);
    if (file != NULL)
        add_file(bundle, file); /* if it is missing, the check reports an unknown authority */
    for (const char *at = folders != NULL ? folders : SYSTEM_FOLDERS; *at != 0; at += strspn(at, ":")) {
        size_t size = strcspn(at, ":");
        add_folder(bundle, br_bytes(at, size), 0);
        at += size;
    }
}

/*
 * libcurl keeps what it has parsed for as long as the path stays the same, and a new file may get the descriptor of an
 * old one. So the path spells `change_count` in binary, with "/" and "./", and old trust never counts for a new file.
 */
static void name_bundle(struct br_authorities *authorities)
{
    struct br_text path;
    br_text_init(&path, authorities->path, sizeof authorities->path);
    br_text_string(&path, "/proc/self/fd/");
    for (uint32_t rest = authorities->change_count; rest > 0; rest /= 2)
        br_text_string(&path, rest % 2 == 1 ? "./" : "/");
    br_text_u64(&path, (uint32_t)authorities->fd);
    (void)br_text_end(&path); /* it fits */
}

/* Releases `bundle`. Leaves the path empty if there is no certificate, or no way to name a file in memory. */
static void keep_bundle(struct br_authorities *authorities, struct br_blob *bundle)
{
    int fd = -1;
    BR_ASSERT(!authorities->is_read);
    authorities->is_read = true;
#ifdef __linux__
    fd = bundle->size > 0 && !bundle->failed ? memfd_create("authorities", MFD_CLOEXEC) : -1;
#endif
    authorities->fd = fd;
    name_bundle(authorities);
    if (fd < 0 || write(fd, bundle->data, bundle->size) != (ssize_t)bundle->size ||
        access(authorities->path, R_OK) != 0) {
        authorities->path[0] = 0;
        if (fd >= 0)
            (void)close(fd);
    }
    br_secret_release(bundle);
}

bool br_authorities_read_folder(struct br_authorities *authorities, const char *file, const char *folder)
{
    if (!authorities->is_read) {
        struct br_blob bundle = BR_BLOB_EMPTY;
        if (file != NULL)
            add_file(&bundle, file);
        add_folder(&bundle, br_bytes_string(folder), FOLDER_DEPTH_MAX);
        keep_bundle(authorities, &bundle);
    }
    return authorities->path[0] != 0;
}

const char *br_authorities_decode(struct br_authorities *copy, const char *path)
{
    struct br_blob raw = BR_BLOB_EMPTY, text = BR_BLOB_EMPTY;
    struct stat status;
    char why[BR_WHY_MAX];
    if (!copy->is_read && path != NULL && stat(path, &status) == 0 && S_ISREG(status.st_mode) &&
        br_read_raw_file(&raw, path, why) == 0 && br_read_text_file(&text, path, why) == 0 &&
        !br_bytes_equal(br_blob_bytes(&raw), br_blob_bytes(&text)))
        keep_bundle(copy, &text);
    br_secret_release(&raw);
    br_secret_release(&text);
    return copy->path[0] != 0 ? copy->path : path;
}

/* Equal certificates keep their file and its path, so libcurl does not parse them again. */
static void refresh_bundle(struct br_authorities *authorities)
{
    struct br_blob bundle = BR_BLOB_EMPTY;
    gather_certificates(&bundle);
    struct br_sha256 hash = br_sha256_of(br_blob_bytes(&bundle));
    authorities->may_have_changed = false;
    if (authorities->path[0] != 0 && memcmp(&hash, &authorities->hash, sizeof hash) == 0) {
        br_blob_release(&bundle);
        return;
    }
    uint32_t change_count = authorities->change_count + 1;
    br_authorities_forget(authorities);
    *authorities = (struct br_authorities){.hash = hash, .change_count = change_count};
    keep_bundle(authorities, &bundle);
}

/* Errors do not count: not each libcurl and TLS library has these options. */
void br_authorities_apply(struct br_authorities *authorities, CURL *easy)
{
    if (!authorities->is_read || authorities->may_have_changed)
        refresh_bundle(authorities);
    bool is_gathered = authorities->path[0] != 0;
    /* -1 is for ever. A user's file changes under its path, so libcurl must not keep that one. */
    (void)br_curl.easy_setopt(easy, CACHE_TIMEOUT_OPTION, is_gathered ? -1L : 0L);
    const char *file = is_gathered ? authorities->path : br_getenv_or("SSL_CERT_FILE", NULL);
    const char *folder = is_gathered ? NULL : br_getenv_or("SSL_CERT_DIR", NULL);
    if (file != NULL)
        (void)br_curl.easy_setopt(easy, CURLOPT_CAINFO, file);
    if (folder != NULL || is_gathered)
        (void)br_curl.easy_setopt(easy, CURLOPT_CAPATH, folder);
}

void br_authorities_forget(struct br_authorities *authorities)
{
    if (authorities->path[0] != 0)
        (void)close(authorities->fd);
    *authorities = (struct br_authorities){.is_read = false};
}

#endif
