/* What the text of a PEM file shows, and OpenSSL does not report. */
#include "base/bytes.h"
#include "cipher/libssl.h"

size_t br_ssl_count_in_pem(struct bruit_bytes pem, const char *text)
{
    size_t count = 0, size = strlen(text);
    for (size_t at = 0; at + size <= pem.size; at++)
        count += memcmp(pem.data + at, text, size) == 0;
    return count;
}

/* OpenSSL takes a block whose first line is damaged for a comment. */
bool br_ssl_has_whole_blocks(struct bruit_bytes pem)
{
    return br_ssl_count_in_pem(pem, "-----B") == br_ssl_count_in_pem(pem, "-----E");
}

/* A block that is commented out does not count: its writer knows that it is not in force. */
static bool has_indented_block(struct bruit_bytes pem)
{
    static const char begin[] = "-----BEGIN CERTIFICATE";
    for (size_t at = 0, line = 0; at + strlen(begin) <= pem.size; at++) {
        if (pem.data[at] == '\n')
            line = at + 1;
        else if (at > line && (pem.data[line] == ' ' || pem.data[line] == '\t') &&
                 memcmp(pem.data + at, begin, strlen(begin)) == 0)
            return true;
    }
    return false;
}

const char *br_ssl_find_skipped_blocks(struct bruit_bytes pem)
{
    if (br_ssl_count_in_pem(pem, " CRL-----") > 0)
        return "a file of certificates has a CRL, which bans nobody there: take it out, and use \"bruit revoke -crl\"";
    if (br_ssl_count_in_pem(pem, "TRUSTED CERTIFICATE-----") + br_ssl_count_in_pem(pem, "PKCS7-----") > 0)
        return "a file of certificates has a TRUSTED CERTIFICATE or PKCS7: convert that to plain certificates";
    if (has_indented_block(pem))
        return "a file of certificates has an indented one, which would be skipped: take the blanks out";
    if (br_ssl_count_in_pem(pem, "\n\xef\xbb\xbf") > 0)
        return "a file of certificates has a byte order mark in its middle, which can hide one: take that out";
    /* A long sequence of DER begins so, and no text in UTF-8 has these bytes. */
    if (br_ssl_count_in_pem(pem, "\x30\x82") + br_ssl_count_in_pem(pem, "\x30\x81") > 0)
        return "a file of certificates has one in DER: convert that to PEM";
    return NULL;
}
