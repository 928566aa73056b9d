/* The words for causes and evidence (<bruit/member.h>). */
#include <bruit/member.h>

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
