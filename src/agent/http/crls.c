/* Gives CRLs to GnuTLS; see crls.h. */
#include "agent/http/crls.h"

#include "agent/http/gnutls.h"

#include <bruit/error.h>

#include <stdio.h>
#include <stdlib.h>

#define CRL_BEGIN "-----BEGIN " BR_CRL_LABEL
#define CRL_END "-----END " BR_CRL_LABEL

struct authority_list {
    void *trusted; /* the trust list of GnuTLS */
    void **certificates;
    unsigned count;
    bool *is_doubted; /* for each certificate: a damaged CRL may have revoked what it has issued */
};

/* GnuTLS checks a chain only up to its first trusted certificate, and would miss a revoked one of the file. */
static int distrust_revoked(const struct authority_list *list, void *crl)
{
    for (void **each = list->certificates; each < list->certificates + list->count; each++)
        if (br_gnutls.x509_crt_check_revocation(*each, &crl, 1) == 1 &&
            br_gnutls.x509_crt_check_issuer(*each, *each) == 0 && /* a root may share its serial with a client */
            br_gnutls.x509_trust_list_remove_cas(list->trusted, each, 1) < 0)
            return BRUIT_ENOMEM;
    return 0;
}

/* A changed digit in a serial number leaves a CRL readable. Only the signature shows it. */
static bool has_wrong_signature(const struct authority_list *list, void *crl)
{
    bool is_wrong = false;
    for (void **each = list->certificates; each < list->certificates + list->count; each++) {
        unsigned status = 0;
        if (br_gnutls.x509_crl_check_issuer(crl, *each) != 1)
            continue;
        /* Other faults, such as the dates, must not count, so only this bit is looked at. */
        (void)br_gnutls.x509_crl_verify(crl, each, 1, BR_GNUTLS_VERIFY_DISABLE_CA_SIGN, &status);
        if ((status & BR_GNUTLS_CERT_SIGNATURE_FAILURE) == 0)
            return false;
        is_wrong = true;
    }
    return is_wrong;
}

/* gnutls_certificate_set_x509_crl_mem() would keep one CRL for each issuer's name, and none if one is damaged. */
static int apply_crl(const struct authority_list *list, const struct br_gnutls_datum *block)
{
    void *crl;
    if (br_gnutls.x509_crl_init(&crl) < 0)
        return BRUIT_ENOMEM;
    bool is_damaged =
        br_gnutls.x509_crl_import(crl, block, BR_GNUTLS_X509_FMT_PEM) < 0 || has_wrong_signature(list, crl);
    int error = is_damaged ? BRUIT_EFORMAT : distrust_revoked(list, crl);
    if (error == 0 && br_gnutls.x509_trust_list_add_crls(list->trusted, &crl, 1, 0, 0) == 1)
        return 0; /* the list owns it */
    br_gnutls.x509_crl_deinit(crl);
    return error != 0 ? error : BRUIT_ENOMEM;
}

/* The damaged CRL may also have revoked the CAs below its issuer, which GnuTLS would trust by themselves. */
static void doubt_authority(const struct authority_list *list, unsigned index)
{
    list->is_doubted[index] = true;
    for (unsigned i = 0; i < list->count; i++)
        if (!list->is_doubted[i] &&
            br_gnutls.x509_crt_check_issuer(list->certificates[i], list->certificates[index]) == 1)
            doubt_authority(list, i);
}

static void doubt_all(const struct authority_list *list)
{
    for (unsigned i = 0; i < list->count; i++)
        list->is_doubted[i] = true;
}

/* A CRL names its issuer near its start, which often survives. Without a known name there, it may be any CA's. */
static void doubt_issuer(const struct authority_list *list, struct bruit_bytes block)
{
    char text[1024], why[BR_WHY_MAX];
    uint8_t start[sizeof text] = {0};
    bool is_known = false;
    (void)snprintf(text, sizeof text, "%.*s", (int)block.size, (const char *)block.data);
    (void)br_base64_decode(text + strcspn(text, "\r\n"), start, &(size_t){sizeof start}, why); /* up to the damage */
    for (unsigned i = 0; i < list->count; i++) {
        struct br_gnutls_datum name;
        if (br_gnutls.x509_crt_get_raw_dn(list->certificates[i], &name) < 0) {
            doubt_all(list);
            return;
        }
        if (memmem(start, sizeof start, name.data, name.size) != NULL) {
            doubt_authority(list, i);
            is_known = true;
        }
        (*br_gnutls.free)((void *)name.data);
    }
    if (!is_known)
        doubt_all(list);
}

static const uint8_t *find_or_end(const uint8_t *start, const uint8_t *end, const char *words)
{
    const uint8_t *found = memmem(start, (size_t)(end - start), words, strlen(words));
    return found != NULL ? found : end;
}

static int apply_blocks(const struct authority_list *list, struct bruit_bytes text)
{
    const uint8_t *end = text.data + text.size;
    int error = 0;
    for (const uint8_t *block = text.data, *next; block < end; block = next) {
        next = find_or_end(block + 1, end, "-----BEGIN ");
        const uint8_t *first_end = find_or_end(block, next, CRL_END);
        bool is_crl = find_or_end(block, next, CRL_BEGIN) == block;
        int result = is_crl ? apply_crl(list, &(struct br_gnutls_datum){block, (unsigned)(next - block)}) : 0;
        if (result == BRUIT_ENOMEM)
            return result;
        if (result != 0)
            doubt_issuer(list, br_bytes(block, (size_t)(next - block)));
        /* An END line too many is that of a CRL which has lost its start. */
        bool has_headless = first_end < next && (!is_crl || find_or_end(first_end + 1, next, CRL_END) < next);
        if (has_headless)
            doubt_all(list);
        if (result != 0 || has_headless)
            error = BRUIT_EFORMAT;
    }
    return error;
}

int br_crls_apply(void *credentials, struct bruit_bytes text)
{
    struct br_gnutls_datum all = {text.data, (unsigned)text.size};
    struct authority_list list;
    if (memmem(text.data, text.size, BR_CRL_LABEL, strlen(BR_CRL_LABEL)) == NULL)
        return 0;
    if (br_gnutls.x509_crt_list_import2(&list.certificates, &list.count, &all, BR_GNUTLS_X509_FMT_PEM, 0) < 0)
        return BRUIT_ENOMEM; /* they have been read before */
    br_gnutls.certificate_get_trust_list(credentials, &list.trusted);
    list.is_doubted = calloc(list.count + 1, sizeof *list.is_doubted);
    int error = list.is_doubted == NULL ? BRUIT_ENOMEM : apply_blocks(&list, text);
    for (unsigned i = 0; i < list.count; i++) {
        if (error == BRUIT_EFORMAT && list.is_doubted[i] &&
            br_gnutls.x509_trust_list_remove_cas(list.trusted, &list.certificates[i], 1) < 0)
            error = BRUIT_ENOMEM;
        br_gnutls.x509_crt_deinit(list.certificates[i]);
    }
    (*br_gnutls.free)((void *)list.certificates);
    free(list.is_doubted);
    return error;
}
