/* The words for causes and evidence (<bruit/member.h>). */
#include "member/cause.h"

#include "base/bytes.h"
#include "base/check.h"

const char *bruit_cause_text(enum bruit_cause cause)
{
    static const char *const texts[] = {"", "silent", "crashed", "unreachable", "stalled", "restarted"};
    return (unsigned)cause < sizeof texts / sizeof texts[0] ? texts[cause] : "";
}

const char *bruit_evidence_text(uint32_t bit)
{
    switch (bit) {
    case BRUIT_EVIDENCE_CLOSED: return "link closed by its kernel";
    case BRUIT_EVIDENCE_REFUSED: return "connection refused";
    case BRUIT_EVIDENCE_NO_PORT: return "port unreachable";
    case BRUIT_EVIDENCE_WITNESSED: return "confirmed by witnesses";
    case BRUIT_EVIDENCE_ABSENT: return "absent from the roll call";
    default: return "";
    }
}

static const char *plain_evidence(enum bruit_cause cause)
{
    switch (cause) {
    case BRUIT_CAUSE_NONE: return "";
    case BRUIT_CAUSE_STALLED: return "connections open, but no ack comes";
    case BRUIT_CAUSE_RESTARTED: return "its name has a new process or address";
    default: return "no answer in time";
    }
}

const char *br_evidence_format(enum bruit_cause cause, uint32_t evidence, char text[BR_EVIDENCE_TEXT_MAX])
{
    struct br_writer w;
    const char *separator = "";
    br_writer_init(&w, (uint8_t *)text, BR_EVIDENCE_TEXT_MAX);
    for (uint32_t bit = 1; bit <= BRUIT_EVIDENCE_ABSENT; bit <<= 1) {
        if (!(evidence & bit))
            continue;
        br_write_bytes(&w, br_bytes_string(separator));
        br_write_bytes(&w, br_bytes_string(bruit_evidence_text(bit)));
        separator = ", ";
    }
    br_write_u8(&w, 0);
    BR_ASSERT(!w.failed);
    return text[0] != 0 ? text : plain_evidence(cause);
}
