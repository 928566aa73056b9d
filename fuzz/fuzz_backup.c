/*
 * The file of a backup. The input is read as it is, and again with right checksums, which a fuzzer would not find.
 * A file that is accepted has one encoding, so writing its records must give the same bytes.
 */
#include "fuzz.h"

#include "cli/backup/format.h"
#include "codec/crc32.h"

#include <stdlib.h>

#define FIRST_PART 17

static void read_and_write(uint8_t *data, size_t size)
{
    char why[BR_WHY_MAX], *copy = NULL;
    size_t copy_size = 0;
    struct br_backup_record record;
    struct br_backup_file in = {.file = fmemopen(data, size, "r")};
    struct br_backup_file out = {.file = open_memstream(&copy, &copy_size)};
    if (in.file == NULL || out.file == NULL)
        abort();
    int error = br_backup_read_head(&in, why);
    out.notes = in.notes;
    bool is_written = br_backup_write_head(&out, in.taken_ms);
    while (error == 0 && (error = br_backup_read_record(&in, &record, why)) == 0)
        is_written &= br_backup_write_record(&out, &record);
    is_written &= br_backup_write_end(&out);
    if (!is_written || (error == BRUIT_ENOENT && (copy_size != size || memcmp(copy, data, size) != 0)))
        abort();
    (void)fclose(in.file);
    (void)fclose(out.file);
    br_blob_release(&in.part);
    br_blob_release(&in.notes);
    br_blob_release(&out.part);
    free(copy);
}

/* A checksum covers the four bytes before its part, which are the previous checksum, or zeros for the first. */
static void mend_checksums(uint8_t *data, size_t size)
{
    uint32_t before = br_load_u32(data + FIRST_PART - 4);
    br_store_u32(data + FIRST_PART - 4, 0);
    for (size_t at = FIRST_PART; size - at >= 8 && br_load_u32(data + at) <= size - at - 8;) {
        size_t end = at + 4 + br_load_u32(data + at);
        br_store_u32(data + end, br_crc32(br_bytes(data + at - 4, end - at + 4)));
        at = end + 4;
    }
    br_store_u32(data + FIRST_PART - 4, before);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *bytes = size == 0 ? NULL : malloc(size);
    if (bytes == NULL)
        return 0;
    memcpy(bytes, data, size);
    read_and_write(bytes, size);
    if (size >= FIRST_PART) {
        mend_checksums(bytes, size);
        read_and_write(bytes, size);
    }
    free(bytes);
    return 0;
}
