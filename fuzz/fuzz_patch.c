/*
 * The patches in services.state and checks.state. The input is read as a file, and as the steps of a patch with the
 * right checksums. Its halves are also saved one after the other, and a cut in that patch must leave the first half.
 */
#include "fuzz.h"

#include "agent/disk/patch.h"
#include "base/check.h"
#include "codec/crc32.h"

static void read_any(struct bruit_bytes bytes)
{
    struct br_blob file = BR_BLOB_EMPTY;
    char why[BR_WHY_MAX] = "";
    br_blob_add(&file, bytes);
    int error = br_patches_apply(&file, &(bool){false}, why);
    BR_ASSERT((error == 0) == (why[0] == 0));
    br_blob_release(&file);
}

static void read_as_steps(struct bruit_bytes steps)
{
    struct br_blob file = BR_BLOB_EMPTY, body = BR_BLOB_EMPTY;
    br_blob_printf(&body, "%08x", (unsigned)br_crc32(br_bytes_text("[1,2,3]")));
    br_blob_add(&body, steps);
    br_blob_printf(&file, "[1,2,3]\n@%08x", (unsigned)br_crc32(br_blob_bytes(&body)));
    br_blob_add(&file, br_blob_bytes(&body));
    read_any(br_blob_bytes(&file));
    br_blob_release(&body);
    br_blob_release(&file);
}

/* Only a text of more than a block gets patches. */
static struct br_blob long_line(const uint8_t *data, size_t size)
{
    struct br_blob line = BR_BLOB_EMPTY;
    br_blob_printf(&line, "%4096s,", "");
    for (size_t i = 0; i < size; i++)
        br_blob_add(&line, br_bytes(data + i, data[i] >= ' '));
    br_blob_text(&line, "}\n");
    return line;
}

static void check_replay(const struct br_blob *first, struct bruit_bytes patch, struct bruit_bytes wanted)
{
    struct br_blob file = BR_BLOB_EMPTY;
    br_blob_add(&file, br_blob_bytes(first));
    br_blob_add(&file, patch);
    int error = br_patches_apply(&file, &(bool){false}, (char[BR_WHY_MAX]){0});
    BR_ASSERT(error == 0);
    br_blob_text(&file, "\n");
    BR_ASSERT(file.size >= wanted.size);
    BR_ASSERT(br_bytes_equal(br_bytes(file.data, wanted.size), wanted));
    br_blob_release(&file);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    struct br_patches patches = {.count = 0};
    struct br_blob first = long_line(data, size / 2), second = long_line(data + size / 2, size - size / 2);
    read_any(br_bytes(data, size));
    read_as_steps(br_bytes(data, size));
    br_patches_restart(&patches, &first);
    if (br_patches_next(&patches, &second)) {
        check_replay(&first, br_blob_bytes(&second), br_blob_bytes(&patches.text));
        check_replay(&first, br_bytes(second.data, data[0] % (second.size - 1)), br_blob_bytes(&first));
    }
    br_patches_release(&patches);
    br_blob_release(&first);
    br_blob_release(&second);
    return 0;
}
