/*
 * Writes Prometheus' text format, version 0.0.4.
 *
 * A family is one metric with its type and help text. Its samples follow it, and differ in their labels.
 */
#ifndef BR_AGENT_METRICS_PROMETHEUS_H
#define BR_AGENT_METRICS_PROMETHEUS_H

#include "text/blob.h"

#define BR_PROM_CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8"

/* Start with `out`, and the rest zero. */
struct br_prom {
    struct br_blob *out;
    const char *family;
    const char *suffix; /* for the samples of a histogram, such as "_sum" */
    bool has_labels;    /* a sample is open */
};

/* Begins a counter if the name ends in "_total", and otherwise a gauge. */
void br_prom_family(struct br_prom *prom, const char *name, const char *help);
void br_prom_histogram(struct br_prom *prom, const char *name, const char *help);

/* Whether the name is that of a histogram in table.def. */
static inline bool br_prom_is_histogram(const char *name)
{
    size_t size = strlen(name);
    return size > 8 && strcmp(name + size - 8, "_seconds") == 0;
}

/* A sample is any number of labels, and then its value. Control characters and invalid UTF-8 become \xNN. */
void br_prom_label(struct br_prom *prom, const char *label, struct bruit_bytes text);
void br_prom_value(struct br_prom *prom, double value);

/* Ends a sample with one more label. `label` may be NULL. */
void br_prom_sample(struct br_prom *prom, const char *label, const char *text, uint64_t value);

/* A family with one sample and no label. */
void br_prom_single(struct br_prom *prom, const char *name, uint64_t value, const char *help);

/* process.c: the usual process_* metrics, as far as /proc gives them. */
void br_prom_write_process(struct br_prom *prom);

#endif
