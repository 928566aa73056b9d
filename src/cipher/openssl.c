/*
 * AES-GCM from OpenSSL's libcrypto (<bruit/cipher.h>).
 *
 * The library is loaded when a cipher is requested, because it is by far the largest library that an agent can load,
 * and agents without keys do not need it. The code uses only functions that versions 1.1 to 4 share. It declares
 * them itself, so that the build does not need OpenSSL.
 *
 * A key has two prepared contexts, one for each direction. A packet only sets the nonce, so nothing is allocated
 * after the creation of a key.
 */
#include "base/loader/library.h"
#include "cipher/types.h"

#include <bruit/cipher.h>

#include <limits.h>
#include <string.h>

#define TAG_SIZE 16

/* EVP_CTRL_AEAD_GET_TAG and EVP_CTRL_AEAD_SET_TAG of <openssl/evp.h>. */
enum { CONTROL_GET_TAG = 0x10, CONTROL_SET_TAG = 0x11 };

typedef EVP_CIPHER_CTX *context_new_fn(void);
typedef void context_free_fn(EVP_CIPHER_CTX *);
typedef int control_fn(EVP_CIPHER_CTX *, int type, int size, void *data);
typedef const EVP_CIPHER *cipher_fn(void);
typedef int init_fn(EVP_CIPHER_CTX *, const EVP_CIPHER *, ENGINE *engine, const uint8_t *key,
                    const uint8_t *nonce);
typedef int update_fn(EVP_CIPHER_CTX *, uint8_t *out, int *out_size, const uint8_t *in, int in_size);
typedef int final_fn(EVP_CIPHER_CTX *, uint8_t *out, int *out_size);
typedef void *allocate_fn(size_t size, const char *file, int line);
typedef void release_fn(void *memory, const char *file, int line);

/* The functions of libcrypto in use: type, our name, its name. */
#define FUNCTIONS(X)                                      \
    X(context_new_fn, context_new, EVP_CIPHER_CTX_new)    \
    X(context_free_fn, context_free, EVP_CIPHER_CTX_free) \
    X(control_fn, control, EVP_CIPHER_CTX_ctrl)           \
    X(cipher_fn, aes_128_gcm, EVP_aes_128_gcm)            \
    X(cipher_fn, aes_192_gcm, EVP_aes_192_gcm)            \
    X(cipher_fn, aes_256_gcm, EVP_aes_256_gcm)            \
    X(init_fn, encrypt_init, EVP_EncryptInit_ex)          \
    X(update_fn, encrypt_update, EVP_EncryptUpdate)       \
    X(final_fn, encrypt_final, EVP_EncryptFinal_ex)       \
    X(init_fn, decrypt_init, EVP_DecryptInit_ex)          \
    X(update_fn, decrypt_update, EVP_DecryptUpdate)       \
    X(final_fn, decrypt_final, EVP_DecryptFinal_ex)       \
    X(allocate_fn, allocate, CRYPTO_zalloc)               \
    X(release_fn, release, CRYPTO_free)

struct library {
#define MEMBER(type, member, name) type *member;
    FUNCTIONS(MEMBER)
#undef MEMBER
};

struct key {
    EVP_CIPHER_CTX *sealing;
    EVP_CIPHER_CTX *opening;
};

static void *key_new(void *context, const uint8_t *key, size_t key_size);
static void key_free(void *context, void *key);
static int seal(void *context, void *key, const uint8_t nonce[12], struct bruit_bytes aad,
                const uint8_t *plain, size_t size, uint8_t *out);
static int open_sealed(void *context, void *key, const uint8_t nonce[12], struct bruit_bytes aad,
                       const uint8_t *sealed, size_t size, uint8_t *out);

int bruit_cipher_openssl(struct bruit_cipher *out)
{
    struct library found = {0};
    struct br_library file = BR_LIBRARY_OPEN(BR_OPENSSL_FILE("crypto"));

#define BIND(type, member, name) BR_LIBRARY_BIND(file, found.member, name)
    FUNCTIONS(BIND)
#undef BIND
    if (file.failed)
        return BRUIT_ENOSYS;
    /*
     * libcrypto's allocator: this file is linked beside the engine, whose accounted memory it has no part
     * in.
     */
    struct library *library = found.allocate(sizeof *library, __FILE__, __LINE__);
    if (library == NULL)
        return BRUIT_ENOMEM;
    *library = found;
    *out = (struct bruit_cipher){
        .struct_size = sizeof *out,
        .context = library,
        .key_new = key_new,
        .key_free = key_free,
        .seal = seal,
        .open = open_sealed,
    };
    return 0;
}

void bruit_cipher_openssl_close(struct bruit_cipher *cipher)
{
    struct library *library = cipher->context;

    cipher->context = NULL;
    if (library != NULL)
        library->release(library, __FILE__, __LINE__);
}

const char *bruit_cipher_openssl_hint(void)
{
    return "encryption keys need " BR_OPENSSL_MISSING("crypto") ", or run without keys";
}

static void *key_new(void *context, const uint8_t *bytes, size_t size)
{
    struct library *library = context;
    const EVP_CIPHER *cipher = size == 16   ? library->aes_128_gcm()
                                      : size == 24 ? library->aes_192_gcm()
                                      : size == 32 ? library->aes_256_gcm()
                                                   : NULL;
    if (cipher == NULL)
        return NULL;
    struct key *key = library->allocate(sizeof *key, __FILE__, __LINE__);
    if (key == NULL)
        return NULL;
    key->sealing = library->context_new();
    key->opening = library->context_new();
    if (key->sealing != NULL && key->opening != NULL &&
        library->encrypt_init(key->sealing, cipher, NULL, bytes, NULL) == 1 &&
        library->decrypt_init(key->opening, cipher, NULL, bytes, NULL) == 1)
        return key;
    key_free(context, key);
    return NULL;
}

/* libcrypto wipes the key schedules itself; the contexts are all that knows the key. */
static void key_free(void *context, void *opaque)
{
    struct library *library = context;
    struct key *key = opaque;

    library->context_free(key->sealing);
    library->context_free(key->opening);
    library->release(key, __FILE__, __LINE__);
}

static int seal(void *context, void *opaque, const uint8_t nonce[12], struct bruit_bytes aad,
                const uint8_t *plain, size_t size, uint8_t *out)
{
    struct library *library = context;
    EVP_CIPHER_CTX *evp = ((struct key *)opaque)->sealing;
    int written = 0;

    if (size > INT_MAX - TAG_SIZE || aad.size > INT_MAX)
        return BRUIT_EIO;
    if (library->encrypt_init(evp, NULL, NULL, NULL, nonce) != 1)
        return BRUIT_EIO;
    if (aad.size > 0 && library->encrypt_update(evp, NULL, &written, aad.data, (int)aad.size) != 1)
        return BRUIT_EIO;
    if (size > 0 && library->encrypt_update(evp, out, &written, plain, (int)size) != 1)
        return BRUIT_EIO;
    if (library->encrypt_final(evp, out + size, &written) != 1)
        return BRUIT_EIO;
    return library->control(evp, CONTROL_GET_TAG, TAG_SIZE, out + size) == 1 ? 0 : BRUIT_EIO;
}

/* decrypt_final compares the tags, in constant time. */
static int open_sealed(void *context, void *opaque, const uint8_t nonce[12], struct bruit_bytes aad,
                       const uint8_t *sealed, size_t size, uint8_t *out)
{
    struct library *library = context;
    EVP_CIPHER_CTX *evp = ((struct key *)opaque)->opening;
    uint8_t tag[TAG_SIZE];
    int written = 0;

    if (size < TAG_SIZE || size > INT_MAX || aad.size > INT_MAX)
        return BRUIT_EKEY;
    size_t plain_size = size - TAG_SIZE;
    memcpy(tag, sealed + plain_size, TAG_SIZE); /* OpenSSL wants it in memory that is not const */
    if (library->decrypt_init(evp, NULL, NULL, NULL, nonce) != 1)
        return BRUIT_EKEY;
    if (aad.size > 0 && library->decrypt_update(evp, NULL, &written, aad.data, (int)aad.size) != 1)
        return BRUIT_EKEY;
    if (plain_size > 0 && library->decrypt_update(evp, out, &written, sealed, (int)plain_size) != 1)
        return BRUIT_EKEY;
    if (library->control(evp, CONTROL_SET_TAG, TAG_SIZE, tag) != 1)
        return BRUIT_EKEY;
    return library->decrypt_final(evp, out + plain_size, &written) == 1 ? 0 : BRUIT_EKEY;
}
