/*
 * A Lamport clock in the push/pull document: see lamport.h.
 */
#include "module/serf/lamport.h"

#include "base/bytes.h"
#include "codec/msgpack.h"

int br_lamport_export(const struct br_lamport *clock, struct bruit_document *document)
{
    uint8_t buffer[9];
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    br_mp_write_uint(&w, clock->time);
    return bruit_document_write(document, br_writer_bytes(&w));
}

uint64_t br_lamport_merge(struct br_lamport *clock, const struct bruit_document *document, const char *key)
{
    struct br_reader r;
    br_reader_init(&r, bruit_document_find(document, key));
    uint64_t theirs = br_reader_left(&r) == 0 ? 0 : br_mp_read_uint(&r, UINT64_MAX);
    if (theirs > 0)
        br_lamport_witness(clock, theirs - 1);
    return theirs;
}
