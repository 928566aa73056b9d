/* SHA-256; see sha256.h. The names of the variables are those of FIPS 180-4, section 6.2. */
#include "agent/access/sha256.h"

#define SHA256_BLOCK_SIZE 64

/* The fractions of the square roots, and of the cube roots, of the first primes. */
static const uint32_t initial_state[8] = {
    0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
};
static const uint32_t round_constants[64] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
};

static uint32_t rotr(uint32_t x, unsigned bits)
{
    return x >> bits | x << (32 - bits);
}

/* The first 16 words of `w` are the block. */
static void absorb_block(uint32_t state[8], uint32_t w[64])
{
    uint32_t v[8]; /* a to h */
    memcpy(v, state, sizeof v);
    for (size_t t = 16; t < 64; t++)
        w[t] = w[t - 16] + (rotr(w[t - 15], 7) ^ rotr(w[t - 15], 18) ^ w[t - 15] >> 3) + w[t - 7] +
               (rotr(w[t - 2], 17) ^ rotr(w[t - 2], 19) ^ w[t - 2] >> 10);
    for (size_t t = 0; t < 64; t++) {
        uint32_t a = v[0], e = v[4];
        uint32_t t1 =
            v[7] + (rotr(e, 6) ^ rotr(e, 11) ^ rotr(e, 25)) + ((e & v[5]) ^ (~e & v[6])) + round_constants[t] + w[t];
        uint32_t t2 = (rotr(a, 2) ^ rotr(a, 13) ^ rotr(a, 22)) + ((a & v[1]) ^ (a & v[2]) ^ (v[1] & v[2]));
        memmove(v + 1, v, sizeof v - sizeof v[0]);
        v[4] += t1;
        v[0] = t1 + t2;
    }
    for (size_t i = 0; i < 8; i++)
        state[i] += v[i];
}

struct br_sha256 br_sha256_of(struct bruit_bytes message)
{
    struct br_sha256 hash;
    uint32_t state[8];
    size_t padded_size = message.size + 9; /* at least: the byte 0x80, and the number of bits */
    memcpy(state, initial_state, sizeof state);
    for (size_t at = 0; at < padded_size; at += SHA256_BLOCK_SIZE) {
        uint32_t w[64] = {0};
        for (size_t i = 0; i < SHA256_BLOCK_SIZE && at + i <= message.size; i++)
            w[i / 4] |= (uint32_t)(at + i < message.size ? message.data[at + i] : 0x80) << (24 - 8 * (i % 4));
        if (at + SHA256_BLOCK_SIZE >= padded_size) {
            w[14] = (uint32_t)(message.size >> 29);
            w[15] = (uint32_t)(message.size << 3);
        }
        absorb_block(state, w);
    }
    for (size_t i = 0; i < sizeof hash.bytes; i++)
        hash.bytes[i] = (uint8_t)(state[i / 4] >> (24 - 8 * (i % 4)));
    return hash;
}

const char *br_sha256_text(const uint8_t *hash, char out[65])
{
    for (size_t i = 0; i < 64; i++)
        out[i] = "0123456789abcdef"[hash[i / 2] >> (i % 2 == 0 ? 4 : 0) & 15];
    out[64] = 0;
    return out;
}
