/*
 * bruit doctor: evaluates the flight recorder of the agent for the last minutes (agent/features/why.c).
 *
 * Only recent records count. The limit depends on how often a fault appears while it lasts: two agents with one name
 * at every exchange of state (30 s), strangers once a minute, and an unreachable member about every 30 s.
 */
#include "cli/doctor/exam.h"

#define CONFLICT_MS 60000
#define STRANGER_MS 130000
#define FAILURE_MS 180000
#define STALL_MS 300000

/* Whoever stood still and then has to say that it is alive: one is the cause of the other within this time. */
#define STALL_FELT_MS 15000

struct answer {
    struct br_mp_list lines;
    uint64_t now;
};

static const struct br_mp_field answer_fields[] = {
    BR_MP_FIELD(struct answer, lines, "Lines", BR_MP_LIST, 1, 0),
    BR_MP_FIELD(struct answer, now, "Now", BR_MP_U64, 2, 0),
};

struct line {
    struct bruit_bytes about, kind, text;
    uint64_t time;
};

static const struct br_mp_field line_fields[] = {
    BR_MP_FIELD(struct line, about, "About", BR_MP_TEXT, 0, 0),
    BR_MP_FIELD(struct line, kind, "Kind", BR_MP_TEXT, 1, 0),
    BR_MP_FIELD(struct line, text, "Text", BR_MP_TEXT, 2, 0),
    BR_MP_FIELD(struct line, time, "Time", BR_MP_U64, 3, 0),
};

static bool is_kind(const struct line *line, const char *kind)
{
    return br_bytes_equal(line->kind, br_bytes_string(kind));
}

/* One line, the oldest first. `stalled` is when the process stood still last. */
static void recall(struct br_doctor *doctor, const struct line *line, uint64_t age, uint64_t *stalled)
{
    struct br_patient *patient = br_doctor_patient(doctor, line->about);
    if (patient == NULL)
        return;
    if (is_kind(line, "member_failed") && age < FAILURE_MS)
        patient->failures++;
    else if (is_kind(line, "member_join") && patient->failures > 0)
        patient->returns++;
    else if ((is_kind(line, "conflict") || is_kind(line, "name_conflict")) && age < CONFLICT_MS)
        br_doctor_found(doctor, BR_TROUBLE_NAMES, patient);
    else if ((is_kind(line, "packet_dropped") || is_kind(line, "stream_dropped")) && age < STRANGER_MS)
        br_doctor_found_text(doctor, BR_TROUBLE_STRANGERS, line->text);
    else if (is_kind(line, "stalled") && age < STALL_MS)
        *stalled = line->time;
    else if (is_kind(line, "refuting") && line->time - *stalled < STALL_FELT_MS)
        br_doctor_found(doctor, BR_TROUBLE_STARVED, patient);
}

bool br_doctor_check_memory(struct br_doctor *doctor)
{
    uint8_t bytes[16];
    struct bruit_bytes object;
    struct answer answer;
    struct line line;
    struct br_writer w;
    struct br_reader r;
    uint64_t stalled = 0;
    if (!doctor->is_ours) {
        br_doctor_done(doctor, "memory", BR_CHECK_SKIPPED,
                       "Serf agents do not record name conflicts, strangers and stalls");
        return true;
    }
    br_writer_init(&w, bytes, sizeof bytes);
    br_mp_write_map(&w, 1);
    br_mp_write_key(&w, "Name");
    br_mp_write_str8(&w, br_bytes_text(""));
    if (br_session_call_own(&doctor->session, "why", br_writer_bytes(&w)) != 0 ||
        br_session_read(&doctor->session, &object) != 0)
        return false;
    br_reader_init(&r, object);
    br_mp_read_struct(&r, answer_fields, sizeof answer_fields / sizeof answer_fields[0], &answer);
    br_reader_init(&r, answer.lines.items);
    for (uint32_t i = 0; i < answer.lines.count && !r.failed; i++) {
        br_mp_read_struct(&r, line_fields, sizeof line_fields / sizeof line_fields[0], &line);
        if (!r.failed && line.time <= answer.now)
            recall(doctor, &line, answer.now - line.time, &stalled);
    }
    bool is_wrong = doctor->named[BR_TROUBLE_NAMES] + doctor->named[BR_TROUBLE_STRANGERS] +
                        doctor->named[BR_TROUBLE_STARVED] >
                    0;
    br_doctor_done(doctor, "memory", is_wrong ? BR_CHECK_WRONG : BR_CHECK_OK,
                   is_wrong ? "there were problems in the last minutes"
                            : "no name conflicts, strangers or stalls in the last minutes");
    return true;
}
