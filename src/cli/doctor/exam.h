/*
 * The declarations shared by the files of `bruit doctor`: the members that it checks, and its findings.
 *
 *     command.c   the command: the list of checks, and the output of findings
 *     answers.c   which members answer, and over which path: datagrams in both directions, gossip, others, TCP
 *     memory.c    what the agent recorded in the last minutes (agent/log/recorder.h)
 *     survey.c    the answers of all members: their keys and their views
 *     troubles.c  all possible faults, with their meaning and what to do
 */
#ifndef BR_CLI_DOCTOR_EXAM_H
#define BR_CLI_DOCTOR_EXAM_H

#include "cli/command.h"

#include <bruit/types.h>

/* The most serious first: so they are told. */
enum br_trouble {
    BR_TROUBLE_OWN_ADDRESS,
    BR_TROUBLE_CUT_OFF,
    BR_TROUBLE_NO_UDP_HERE,
    BR_TROUBLE_ADDRESS,
    BR_TROUBLE_NO_UDP,
    BR_TROUBLE_SILENT,
    BR_TROUBLE_ONE_WAY_OUT,
    BR_TROUBLE_ONE_WAY_IN,
    BR_TROUBLE_NAMES,
    BR_TROUBLE_STARVED,
    BR_TROUBLE_KEYS,
    BR_TROUBLE_VIEWS,
    BR_TROUBLE_STRANGERS,
    BR_TROUBLE_LEAVING,
    BR_TROUBLE_FAILED,
    BR_TROUBLE_COUNT
};

struct br_trouble_text {
    const char *id;   /* for scripts */
    const char *what; /* is the matter with those whose names stand before it */
    const char *means, *act;
};
extern const struct br_trouble_text br_troubles[BR_TROUBLE_COUNT];

/* A member, as the agent lists it, and what came of looking at it. */
struct br_patient {
    char name[BRUIT_NAME_MAX + 1];
    char address[BRUIT_ADDR_TEXT_MAX];
    char status[12]; /* "alive", "leaving", "left", "failed"; "" when it is not listed any more */
    bool is_self;    /* the agent that is asked */
    uint8_t ways;    /* by which it answered; see answers.c */
    bool was_knocked_at;
    /* In the last minutes, as far as the agent remembers: how often it failed, and was back after that. */
    uint32_t failures, returns;
};

struct br_doctor {
    struct br_session session;
    struct br_agent_flags where;
    bool is_ours; /* an agent of bruit's, which can tell more than one of Serf's */
    bool is_encrypted;
    bool has_silent; /* somebody does not answer: to ask all of them something would only take long */
    struct br_patient *patients;
    size_t count;
    struct br_json checks;                  /* as they are done */
    struct br_blob found[BR_TROUBLE_COUNT]; /* whom each trouble is about; empty: there is none */
    uint32_t named[BR_TROUBLE_COUNT];
};

/* Reads the list of members, or reads it again: statuses change, who is new is added. False: see below. */
bool br_doctor_list(struct br_doctor *doctor);

struct br_patient *br_doctor_patient(struct br_doctor *doctor, struct bruit_bytes name);
bool br_patient_is(const struct br_patient *patient, const char *status);

/* Somebody has the trouble; after five they are counted only. */
void br_doctor_found(struct br_doctor *doctor, enum br_trouble trouble, const struct br_patient *patient);
void br_doctor_found_text(struct br_doctor *doctor, enum br_trouble trouble, struct bruit_bytes who);

/* A check is done: one line. */
enum br_check { BR_CHECK_OK, BR_CHECK_WRONG, BR_CHECK_SKIPPED };
void br_doctor_done(struct br_doctor *doctor, const char *name, enum br_check result, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* The checks of the other files. False when the agent does not talk to us any more; `why` of the session says why. */
bool br_doctor_check_memory(struct br_doctor *doctor);
bool br_doctor_check_answers(struct br_doctor *doctor);
bool br_doctor_check_keys(struct br_doctor *doctor);
bool br_doctor_check_views(struct br_doctor *doctor);

#endif
