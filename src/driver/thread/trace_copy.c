/* Copies of trace records; see trace_copy.h. Only fields of the type struct bruit_bytes point to borrowed memory. */
#include "driver/thread/trace_copy.h"

#include "base/check.h"
#include "base/trace.h"

#include <string.h>

struct layout {
    size_t size;
    const uint16_t *offsets; /* one for each field; 0 for those that borrow nothing */
    size_t count;
};

static struct layout layout_of(const struct bruit_trace_record *record)
{
    BR_ASSERT(record->id < br_trace_count);
    switch (record->id) {
#define RECORD(name, level, component, sentence, fields)                                   \
    case br_trace_id_##name: {                                                             \
        typedef struct br_trace_##name self;                                               \
        static const uint16_t offsets[] = {0, fields};                                     \
        return (struct layout){sizeof(self), offsets, sizeof offsets / sizeof offsets[0]}; \
    }
#define FIELD(type, name) _Generic(((self *)NULL)->name, struct bruit_bytes: offsetof(self, name), default: 0),
#include "base/trace.def"
#undef RECORD
#undef FIELD
    default: return (struct layout){0};
    }
}

static struct bruit_bytes borrowed_at(const struct bruit_trace_record *record, size_t offset)
{
    struct bruit_bytes bytes = {0};
    if (offset != 0)
        memcpy(&bytes, (const uint8_t *)record->fields + offset, sizeof bytes);
    return bytes;
}

size_t br_trace_copy_size(const struct bruit_trace_record *record)
{
    struct layout layout = layout_of(record);
    size_t size = layout.size;
    for (size_t i = 0; i < layout.count; i++)
        size += borrowed_at(record, layout.offsets[i]).size;
    return size;
}

struct bruit_trace_record br_trace_copy(const struct bruit_trace_record *record, void *buffer)
{
    struct layout layout = layout_of(record);
    struct bruit_trace_record copy = *record;
    uint8_t *fields = buffer, *end = fields + layout.size;
    copy.fields = memcpy(fields, record->fields, layout.size);
    for (size_t i = 0; i < layout.count; i++) {
        struct bruit_bytes bytes = borrowed_at(record, layout.offsets[i]);
        if (bytes.size == 0)
            continue;
        bytes.data = memcpy(end, bytes.data, bytes.size);
        memcpy(fields + layout.offsets[i], &bytes, sizeof bytes);
        end += bytes.size;
    }
    return copy;
}
