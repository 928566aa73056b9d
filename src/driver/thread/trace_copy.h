/* Copies of trace records, which outlive the call that has caused them. */
#ifndef BR_DRIVER_THREAD_TRACE_COPY_H
#define BR_DRIVER_THREAD_TRACE_COPY_H

#include <bruit/trace.h>

/* The bytes of the record's fields, with all that they point to. */
size_t br_trace_copy_size(const struct bruit_trace_record *record);

/* The result lives as long as `buffer`, which has br_trace_copy_size() bytes and the alignment of malloc(). */
struct bruit_trace_record br_trace_copy(const struct bruit_trace_record *record, void *buffer);

#endif
