/* Prometheus' text format; see prometheus.h. */
#include "agent/metrics/prometheus.h"

#include "base/check.h"
#include "text/digits.h"
#include "text/json.h"

/* A double holds each whole number below this, and "%.15g" writes all its digits. */
#define WHOLE_MAX 1e15

/* As a printf() with only "%s", which would take most of the time of a scrape. */
#define WRITE(prom, ...) write_texts(prom, (const char *const[]){__VA_ARGS__, NULL})

static void write_texts(struct br_prom *prom, const char *const *texts)
{
    for (; *texts != NULL; texts++)
        br_blob_text(prom->out, *texts);
}

static void begin_family(struct br_prom *prom, const char *name, const char *type, const char *help)
{
    BR_ASSERT(!prom->has_labels);
    WRITE(prom, "# HELP ", name, " ", help, "\n# TYPE ", name, " ", type, "\n");
    prom->family = name;
    prom->suffix = "";
}

void br_prom_family(struct br_prom *prom, const char *name, const char *help)
{
    const char *ending = strrchr(name, '_');
    BR_ASSERT(ending != NULL);
    begin_family(prom, name, strcmp(ending, "_total") == 0 ? "counter" : "gauge", help);
}

void br_prom_histogram(struct br_prom *prom, const char *name, const char *help)
{
    begin_family(prom, name, "histogram", help);
}

void br_prom_label(struct br_prom *prom, const char *label, struct bruit_bytes text)
{
    if (prom->has_labels)
        WRITE(prom, ",", label, "=\"");
    else
        WRITE(prom, prom->family, prom->suffix, "{", label, "=\"");
    prom->has_labels = true;
    size_t plain = 0;
    while (plain < text.size && text.data[plain] > '"' && text.data[plain] < 0x80 && text.data[plain] != '\\')
        plain++;
    br_blob_add(prom->out, br_bytes(text.data, plain));
    for (size_t i = plain, size; i < text.size; i += size > 0 ? size : 1) {
        uint8_t first = text.data[i];
        size = br_rune_size(br_bytes(text.data + i, text.size - i));
        bool looks_escaped = first == '\\' && i + 1 < text.size && text.data[i + 1] == 'x';
        if (size == 0 || first < ' ' || looks_escaped) /* two texts must not give one series */
            br_blob_printf(prom->out, "\\\\x%02x", first);
        else if (first == '"' || first == '\\')
            br_blob_printf(prom->out, "\\%c", first);
        else
            br_blob_add(prom->out, br_bytes(text.data + i, size));
    }
    br_blob_text(prom->out, "\"");
}

void br_prom_value(struct br_prom *prom, double value)
{
    if (prom->has_labels)
        WRITE(prom, "} ");
    else
        WRITE(prom, prom->family, prom->suffix, " ");
    if (value >= 0 && value < WHOLE_MAX && value == (double)(uint64_t)value)
        br_blob_add(prom->out, BR_DECIMAL((uint64_t)value));
    else
        br_blob_printf(prom->out, "%.15g", value);
    WRITE(prom, "\n");
    prom->has_labels = false;
}

void br_prom_sample(struct br_prom *prom, const char *label, const char *text, uint64_t value)
{
    if (label != NULL)
        br_prom_label(prom, label, br_bytes_string(text));
    br_prom_value(prom, (double)value);
}

void br_prom_single(struct br_prom *prom, const char *name, uint64_t value, const char *help)
{
    br_prom_family(prom, name, help);
    br_prom_value(prom, (double)value);
}
