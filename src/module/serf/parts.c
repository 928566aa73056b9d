/*
 * Events whose data has several parts: see parts.h.
 */
#include "module/serf/parts.h"

#include "base/bytes.h"

#include <bruit/error.h>

void br_parts_emit(struct bruit_host *host, struct bruit_event event, struct bruit_bytes name,
                   const struct bruit_bytes *parts, size_t part_count)
{
    size_t size = 0;
    for (size_t i = 0; i < part_count; i++)
        size += parts[i].size;
    uint8_t *data = bruit_host_resize(host, NULL, 0, size);
    struct br_writer w;
    br_writer_init(&w, data, data == NULL ? 0 : size);
    for (size_t i = 0; i < part_count; i++)
        br_write_bytes(&w, parts[i]);
    event.data = br_writer_bytes(&w);
    if (w.failed || bruit_host_emit(host, &event) != 0)
        br_host_event_lost(host, name);
    (void)bruit_host_resize(host, data, data == NULL ? 0 : size, 0);
}

int br_parts_read(const struct bruit_event *event, uint32_t type, void *head, size_t head_size,
                  struct bruit_bytes *const *texts, size_t text_count)
{
    struct br_reader r;
    br_reader_init(&r, event->data);
    if (event->type != type || event->data.size < head_size)
        return BRUIT_EINVAL;
    memcpy(head, br_read_bytes(&r, head_size).data, head_size);
    for (size_t i = 0; i < text_count; i++)
        *texts[i] = br_read_bytes(&r, texts[i]->size);
    return r.failed ? BRUIT_EINVAL : 0;
}
