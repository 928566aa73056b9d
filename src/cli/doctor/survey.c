/* bruit doctor: asks all members for their keys and views, and compares the answers. */
#include "cli/doctor/exam.h"

#include <stdio.h>
#include <time.h>

/* News needs its time: views that differ are looked at again, a second later each time. */
#define LOOKS 4

/* ------------------------------------------------------------------ keys */

struct keys {
    struct br_mp_list counts; /* by key */
    uint64_t answers;
};

static const struct br_mp_field keys_fields[] = {
    BR_MP_FIELD(struct keys, counts, "Keys", BR_MP_PAIRS, 1, 0),
    BR_MP_FIELD(struct keys, answers, "NumResp", BR_MP_U64, 5, 0),
};

/* Each key is told by its first characters: they are secrets, and this goes into tickets. */
bool br_doctor_check_keys(struct br_doctor *doctor)
{
    struct bruit_bytes object;
    struct keys keys;
    struct br_reader r;
    if (!doctor->is_encrypted || doctor->has_silent) {
        br_doctor_done(doctor, "keys", BR_CHECK_SKIPPED,
                       doctor->has_silent ? "not all members answer" : "this cluster is not encrypted");
        return true;
    }
    int error = br_session_call(&doctor->session, "list-keys", br_bytes(NULL, 0));
    if ((error != 0 && error != BRUIT_EREMOTE) || br_session_read(&doctor->session, &object) != 0)
        return false;
    br_reader_init(&r, object);
    br_mp_read_struct(&r, keys_fields, 2, &keys);
    br_reader_init(&r, keys.counts.items);
    for (uint32_t i = 0; i < keys.counts.count && !r.failed; i++) {
        char text[64];
        struct bruit_bytes key = br_mp_read_bytes(&r);
        uint64_t count = br_mp_read_uint(&r, UINT64_MAX);
        (void)snprintf(text, sizeof text, "%.*s... (%u of %u members)", key.size < 4 ? (int)key.size : 4,
                       (const char *)key.data, (unsigned)count, (unsigned)keys.answers);
        if (!r.failed && count < keys.answers)
            br_doctor_found_text(doctor, BR_TROUBLE_KEYS, br_bytes_string(text));
    }
    bool is_wrong = doctor->named[BR_TROUBLE_KEYS] > 0;
    br_doctor_done(doctor, "keys", is_wrong ? BR_CHECK_WRONG : BR_CHECK_OK, "%s have the same",
                   is_wrong ? "not all members" : "all members that answer");
    return true;
}

/* ------------------------------------------------------------------ views */

struct views {
    uint32_t alive; /* as most see it */
    struct br_mp_list others;
};

static const struct br_mp_field views_fields[] = {
    BR_MP_FIELD(struct views, alive, "Alive", BR_MP_U32, 0, 0),
    BR_MP_FIELD(struct views, others, "Others", BR_MP_LIST, 1, 0),
};

struct other {
    uint32_t alive;
    struct bruit_bytes node, view;
};

static const struct br_mp_field other_fields[] = {
    BR_MP_FIELD(struct other, alive, "Alive", BR_MP_U32, 0, 0),
    BR_MP_FIELD(struct other, node, "Node", BR_MP_TEXT, 1, 0),
    BR_MP_FIELD(struct other, view, "View", BR_MP_TEXT, 2, 0),
};

/*
 * How many see another number of members alive than most do; with `tells` they are findings. Views that differ in
 * nothing but the dead are fine: who came later never met them. -1 when the agent does not answer.
 */
static int count_dissenters(struct br_doctor *doctor, bool tells)
{
    struct bruit_bytes object;
    struct views views;
    struct other other;
    struct br_reader r;
    int count = 0;
    if (br_session_call_own(&doctor->session, "agg-checksum", br_bytes(NULL, 0)) != 0 ||
        br_session_read(&doctor->session, &object) != 0)
        return -1;
    br_reader_init(&r, object);
    br_mp_read_struct(&r, views_fields, 2, &views);
    br_reader_init(&r, views.others.items);
    for (uint32_t i = 0; i < views.others.count && !r.failed; i++) {
        char text[BRUIT_NAME_MAX + 64];
        br_mp_read_struct(&r, other_fields, 3, &other);
        if (r.failed || other.view.size == 0 || other.alive == views.alive)
            continue;
        (void)snprintf(text, sizeof text, "%.*s (%u alive, not %u)", (int)other.node.size,
                       (const char *)other.node.data, (unsigned)other.alive, (unsigned)views.alive);
        if (tells)
            br_doctor_found_text(doctor, BR_TROUBLE_VIEWS, br_bytes_string(text));
        count++;
    }
    return count;
}

bool br_doctor_check_views(struct br_doctor *doctor)
{
    int count = 1;
    if (!doctor->is_ours || doctor->has_silent) {
        br_doctor_done(doctor, "views", BR_CHECK_SKIPPED,
                       doctor->has_silent ? "not all members answer"
                                          : "only bruit agents can be asked whom they see");
        return true;
    }
    for (int look = 1; look <= LOOKS && count > 0; look++) {
        if (look > 1)
            (void)nanosleep(&(struct timespec){.tv_sec = 1}, NULL);
        count = count_dissenters(doctor, look == LOOKS);
    }
    if (count >= 0)
        br_doctor_done(doctor, "views", count == 0 ? BR_CHECK_OK : BR_CHECK_WRONG,
                       "%s see the same number of members alive",
                       count == 0 ? "all bruit agents that answer" : "not all bruit agents");
    return count >= 0;
}
