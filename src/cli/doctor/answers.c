/*
 * bruit doctor: checks which members answer, and over which path.
 *
 * A member may be alive only because others reach it when this agent cannot (SWIM asks them). So each member is asked
 * for an answer (Serf's `_serf_ping`) over one path after another, as long as some do not answer:
 *
 *     DIRECT  one datagram from this agent to the member and one back; a Serf agent cannot do this
 *     BACK    the query by gossip, so with the help of others, and one datagram back
 *     THERE   one datagram to the member, and the answer with the help of others
 *     STREAM  a state exchange over TCP, as the agent has with all members from time to time, and with failed ones
 *             every 30 s
 *
 * Single losses, and answers delayed by a busy machine, are no faults. So members that do not answer are asked twice
 * at the beginning and once more at the end.
 */
#include "cli/doctor/exam.h"

#include "cli/query.h"

#include <time.h>

enum way { DIRECT = 1, BACK = 2, THERE = 4, STREAM = 8 };

/* Names in a query, which has room for 1,024 bytes. Whoever is beyond is asked with all the others. */
#define FILTER_MAX 4

/* Others who pass an answer on; some of them may have the same trouble. Nobody does if there are not as many. */
#define RELAYS 5

/* A direct query waits in a queue of 1,024 datagrams: the rest would seem silent. */
#define DIRECT_MAX 1000

/* Nobody waits for more than two connections that do not open; and some tell enough of the others. */
#define KNOCKS_MAX 16
#define WAITS_MAX 2
#define KNOCK_TIME (2 * BRUIT_SECOND)

static bool is_asked(const struct br_patient *patient)
{
    return !patient->is_self && br_patient_is(patient, "alive");
}

static size_t count_silent(const struct br_doctor *doctor, unsigned ways)
{
    size_t count = 0;
    for (size_t i = 0; i < doctor->count; i++)
        count += is_asked(&doctor->patients[i]) && (doctor->patients[i].ways & ways) == 0;
    return count;
}

/* ------------------------------------------------------------------ datagrams */

static bool ping(struct br_doctor *doctor, enum way way, struct br_asking asking)
{
    struct br_answer answer;
    asking.name = "_serf_ping";
    asking.ack = true;
    asking.until = "acked";
    asking.is_direct = way != BACK;
    if (br_ask(&doctor->session, &asking) != 0)
        return false;
    while (br_next_answer(&doctor->session, &answer)) {
        struct br_patient *patient = br_doctor_patient(doctor, answer.from);
        if (patient != NULL && answer.is_ack)
            patient->ways |= (uint8_t)way;
    }
    return true;
}

/* Those alone who were silent so far, if that can be said in a query. */
static bool ping_silent(struct br_doctor *doctor, enum way way)
{
    const char *names[FILTER_MAX];
    size_t others = count_silent(doctor, 0);
    uint8_t relays = (uint8_t)(others < RELAYS ? others : RELAYS);
    struct br_values nodes = {.items = names, .count = 0};
    if (count_silent(doctor, DIRECT | BACK) <= FILTER_MAX)
        for (size_t i = 0; i < doctor->count; i++)
            if (is_asked(&doctor->patients[i]) && (doctor->patients[i].ways & (DIRECT | BACK)) == 0)
                names[nodes.count++] = doctor->patients[i].name;
    return ping(doctor, way,
                (struct br_asking){
                    .nodes = &nodes, .relay_factor = way == THERE ? relays : 0, .timeout = BRUIT_SECOND});
}

/* Twice; then the list again, since somebody may just have left. */
static bool ping_all(struct br_doctor *doctor, enum way way)
{
    for (bruit_time patience = 1; patience <= 2; patience++) {
        if (!ping(doctor, way, (struct br_asking){.timeout = patience * 500 * BRUIT_MILLISECOND}))
            return false;
        if (count_silent(doctor, way) == 0)
            return true;
    }
    return br_doctor_list(doctor);
}

/* ------------------------------------------------------------------ connections */

static bruit_time now(void)
{
    struct timespec time;
    (void)clock_gettime(CLOCK_MONOTONIC, &time);
    return (bruit_time)time.tv_sec * BRUIT_SECOND + (bruit_time)time.tv_nsec;
}

/* Has the agent connect to the member. In a conversation of its own, which may end before the agent gives up. */
static void knock(struct br_doctor *doctor, struct br_patient *patient)
{
    struct br_session session;
    uint8_t bytes[128];
    struct br_writer w;
    struct br_agent_flags where = br_agent_flags_filled(&doctor->where);
    br_writer_init(&w, bytes, sizeof bytes);
    br_mp_write_map(&w, 2);
    br_mp_write_key(&w, "Existing");
    br_mp_write_array(&w, 1);
    br_mp_write_str8(&w, br_bytes_string(patient->address));
    br_mp_write_key(&w, "Replay");
    br_mp_write_bool(&w, false);
    if (br_session_open_until(&session, where.rpc_addr, where.rpc_auth, now() + KNOCK_TIME) == 0 &&
        br_session_call(&session, "join", br_writer_bytes(&w)) == 0)
        patient->ways |= STREAM;
    br_session_close(&session);
}

static bool is_knocked_at(const struct br_doctor *doctor, const struct br_patient *patient, bool is_failed)
{
    if (is_failed) /* of late, if that is known */
        return br_patient_is(patient, "failed") && (patient->failures > 0 || !doctor->is_ours);
    return is_asked(patient) && patient->ways == 0;
}

/* Those who are silent first, then those who failed. Whether anybody has opened. */
static bool knock_at_some(struct br_doctor *doctor)
{
    unsigned knocks = 0, waits = 0;
    for (int is_failed = 0; is_failed < 2; is_failed++)
        for (size_t i = 0; i < doctor->count && knocks < KNOCKS_MAX && waits < WAITS_MAX; i++) {
            struct br_patient *patient = &doctor->patients[i];
            if (!is_knocked_at(doctor, patient, is_failed != 0))
                continue;
            knock(doctor, patient);
            patient->was_knocked_at = true;
            waits += (patient->ways & STREAM) == 0;
            knocks++;
        }
    return knocks > waits;
}

/* Who failed and was knocked at may be well and back by that: it has a moment to say so. */
static bool ask_again(struct br_doctor *doctor, enum way way)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = 500 * BRUIT_MILLISECOND}, NULL);
    return br_doctor_list(doctor) &&
           ping(doctor, way, (struct br_asking){.timeout = 1500 * BRUIT_MILLISECOND});
}

/* ------------------------------------------------------------------ what it means */

/* Nobody answers: then the trouble is here. Of two members nobody can say which. */
static bool judge_all(struct br_doctor *doctor)
{
    const struct br_patient *self = NULL;
    unsigned ways = 0;
    size_t others = 0;
    for (size_t i = 0; i < doctor->count; i++) {
        const struct br_patient *patient = &doctor->patients[i];
        if (patient->is_self)
            self = patient;
        else
            ways |= patient->ways;
        others += is_asked(patient) || br_patient_is(patient, "failed");
    }
    if (self == NULL || others == 0 || (ways & ~(unsigned)STREAM) != 0)
        return false;
    if (self->ways == 0 && ways == STREAM)
        br_doctor_found(doctor, BR_TROUBLE_OWN_ADDRESS, self);
    else if (others > 1)
        br_doctor_found(doctor, ways == STREAM ? BR_TROUBLE_NO_UDP_HERE : BR_TROUBLE_CUT_OFF, self);
    else
        return false;
    return true;
}

/* `opens`: somebody who is silent has connected, so those who were not tried may, too: he tells enough of them. */
static void judge(struct br_doctor *doctor, const struct br_patient *patient, bool opens)
{
    bool is_failed = br_patient_is(patient, "failed");
    if ((!is_failed && !is_asked(patient)) || (patient->ways & DIRECT) != 0)
        return;
    if (!is_failed && patient->ways == 0 && !patient->was_knocked_at && opens)
        return;
    if (patient->ways & STREAM)
        br_doctor_found(doctor, BR_TROUBLE_NO_UDP, patient);
    else if (patient->ways & BACK)
        br_doctor_found(doctor, BR_TROUBLE_ONE_WAY_OUT, patient);
    else if (patient->ways & THERE)
        br_doctor_found(doctor, BR_TROUBLE_ONE_WAY_IN, patient);
    else if (patient->returns > 0)
        br_doctor_found(doctor, BR_TROUBLE_ADDRESS, patient);
    else
        br_doctor_found(doctor, is_failed ? BR_TROUBLE_FAILED : BR_TROUBLE_SILENT, patient);
}

/* Of an agent of Serf's nothing more is known than that answers arrive: that has to do. */
static void be_content(struct br_doctor *doctor)
{
    for (size_t i = 0; i < doctor->count; i++)
        if (doctor->patients[i].ways & BACK)
            doctor->patients[i].ways |= DIRECT;
}

/*
 * Whether somebody answered one way and not the other, or is called failed and answers. Of whom nothing comes at all
 * there is nothing to be asked.
 */
static bool is_unsure(const struct br_doctor *doctor, enum way way)
{
    for (size_t i = 0; i < doctor->count; i++) {
        const struct br_patient *patient = &doctor->patients[i];
        if (patient->ways != 0 && (patient->ways & (unsigned)way) == 0 && !patient->is_self)
            return true;
    }
    return false;
}

bool br_doctor_check_answers(struct br_doctor *doctor)
{
    enum way way = doctor->is_ours && count_silent(doctor, 0) <= DIRECT_MAX ? DIRECT : BACK;
    if (!ping_all(doctor, way))
        return false;
    size_t silent = count_silent(doctor, way);
    if (way == DIRECT && silent > 0 && silent < count_silent(doctor, 0) &&
        (!ping_silent(doctor, BACK) || !ping_silent(doctor, THERE)))
        return false;
    bool opens = knock_at_some(doctor);
    if (is_unsure(doctor, way) && !ask_again(doctor, way))
        return false;
    size_t others = count_silent(doctor, 0);
    silent = count_silent(doctor, way);
    doctor->has_silent = silent > 0;
    br_doctor_done(doctor, "answers", silent == 0 ? BR_CHECK_OK : BR_CHECK_WRONG,
                   "%zu of %zu other members answer%s", others - silent, others,
                   way == DIRECT ? " a datagram from here" : "");
    if (way == BACK)
        be_content(doctor);
    if (!judge_all(doctor))
        for (size_t i = 0; i < doctor->count; i++)
            judge(doctor, &doctor->patients[i], opens);
    return true;
}
