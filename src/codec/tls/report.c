/* The bytes of a report; see report.h. */
#include "codec/tls/report.h"

#include "codec/tls/control.h"

void br_tls_report_encode(struct br_writer *w, const struct br_tls_report *report)
{
    br_write_u8(w, report->mode);
    br_write_u8(w, report->flags);
    br_write_u32(w, report->seconds_left);
    br_write_bytes(w, br_bytes(report->key, sizeof report->key));
    br_write_u16(w, report->in_chain);
    br_write_counted(w, report->authorities, BR_REPORT_AUTHORITY_SIZE);
    br_write_counted(w, report->seen, BR_REPORT_SEEN_SIZE);
    br_write_counted(w, report->pattern, 1);
    if (report->expiries.size > 0 || report->token_sum != 0)
        br_write_counted(w, report->expiries, BR_REPORT_EXPIRY_SIZE);
    if ((report->expiries.size > 0 && report->notice_seconds > 0) || report->token_sum != 0)
        br_write_u32(w, report->notice_seconds);
    if (report->token_sum != 0)
        br_write_u64(w, report->token_sum);
}

/* A later release may append fields. */
int br_tls_report_decode(struct br_tls_report *out, struct bruit_bytes bytes)
{
    struct br_reader r;
    br_reader_init(&r, bytes);
    out->mode = br_read_u8(&r);
    out->flags = br_read_u8(&r);
    out->seconds_left = br_read_u32(&r);
    struct bruit_bytes key = br_read_bytes(&r, sizeof out->key);
    out->in_chain = br_read_u16(&r);
    out->authorities = br_read_counted(&r, BR_REPORT_AUTHORITY_SIZE);
    out->seen = br_read_counted(&r, BR_REPORT_SEEN_SIZE);
    out->pattern = br_read_counted(&r, 1);
    out->expiries = br_reader_left(&r) > 0 ? br_read_counted(&r, BR_REPORT_EXPIRY_SIZE) : br_bytes(NULL, 0);
    bool has_sum = br_reader_left(&r) >= 12;
    out->notice_seconds = has_sum || (out->expiries.size > 0 && br_reader_left(&r) >= 4) ? br_read_u32(&r) : 0;
    out->token_sum = has_sum ? br_read_u64(&r) : 0;
    if (r.failed || out->mode > BRUIT_TLS_REQUIRE ||
        out->authorities.size > (size_t)BRUIT_TLS_AUTHORITIES_MAX * BR_REPORT_AUTHORITY_SIZE ||
        out->seen.size > (size_t)BR_REPORT_SEEN_MAX * BR_REPORT_SEEN_SIZE)
        return BRUIT_EFORMAT;
    memcpy(out->key, key.data, sizeof out->key);
    return 0;
}

bool br_tls_report_has_in_chain(const struct br_tls_report *report, const uint8_t *authority)
{
    for (size_t i = 0; i < report->authorities.size / BR_REPORT_AUTHORITY_SIZE; i++)
        if (memcmp(report->authorities.data + i * BR_REPORT_AUTHORITY_SIZE, authority, BR_REPORT_AUTHORITY_SIZE) == 0)
            return report->in_chain >> i & 1;
    return false;
}

uint32_t br_tls_report_expiry_of(const struct br_tls_report *report, const uint8_t *authority)
{
    struct br_reader r;
    br_reader_init(&r, report->expiries);
    for (size_t at = 0; at < report->authorities.size && br_reader_left(&r) > 0; at += BR_REPORT_AUTHORITY_SIZE) {
        uint32_t seconds_left = br_read_u32(&r);
        if (memcmp(report->authorities.data + at, authority, BR_REPORT_AUTHORITY_SIZE) == 0)
            return seconds_left;
    }
    return UINT32_MAX;
}
