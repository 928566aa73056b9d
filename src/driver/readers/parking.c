/* The readers that wait in a library; see parking.h. */
#include "driver/readers/parking.h"

#include "base/check.h"
#include "module/service_cursor.h"

#include <bruit/gate.h>
#include <bruit/kv.h>
#include <bruit/status.h>
#include <bruit/topic.h>
#include <stdlib.h>

struct br_parked {
    struct br_interest interest;
    uint64_t cursor, ticket;
    uint8_t name[];
};

void br_parking_fini(struct br_parking *parking)
{
    for (size_t subject = 0; subject < BR_PARK_SUBJECT_COUNT; subject++)
        for (struct br_interest *interest; (interest = br_interests_last(&parking->readers[subject])) != NULL;)
            (void)br_unpark(BR_LIST_OF(interest, struct br_parked, interest));
}

static void follow_service_names(struct br_parking *parking, struct bruit_engine *engine)
{
    for (struct bruit_bytes name; bruit_service_next_changed_name(engine, &name);)
        if (name.size == 0)
            br_interests_wake_all(&parking->readers[BR_PARK_SERVICE]);
        else
            br_interests_wake(&parking->readers[BR_PARK_SERVICE], name);
}

/* A refused write changes no key. Only BRUIT_EVENT_SERVICE_CHANGED tells that the store has run out of room, and the
 * engine sends that event only after its list has been emptied. */
static void ask_for_news_of_room(struct bruit_engine *engine)
{
    while (bruit_service_next_change(engine, &(struct bruit_bytes){0}))
        continue;
}

static uint64_t add_gate_answer(uint64_t answers, const struct bruit_engine *engine, enum bruit_read read,
                                uint32_t flags)
{
    return answers << 8 | (uint8_t)-bruit_gate(engine, read, br_bytes(NULL, 0), flags);
}

/* Wakes all watchers if the gate would now answer one of their reads differently. */
static void follow_gate(struct br_parking *parking, const struct bruit_engine *engine)
{
    uint64_t answers = bruit_kv_is_synced(engine);
    for (enum bruit_read read = BRUIT_READ_KEY; read <= BRUIT_READ_SERVICES; read++)
        answers = add_gate_answer(add_gate_answer(answers, engine, read, 0), engine, read, BRUIT_READ_EMPTY);
    if (answers == parking->gate_answers)
        return;
    parking->gate_answers = answers;
    br_interests_wake_all(&parking->readers[BR_PARK_KEY]);
    br_interests_wake_all(&parking->readers[BR_PARK_SERVICE]);
}

struct br_parked *br_park(struct br_parking *parking, struct bruit_engine *engine, enum br_park_subject subject,
                          struct bruit_bytes name, bool is_prefix, uint64_t cursor, uint64_t ticket)
{
    BR_ASSERT(subject < BR_PARK_SUBJECT_COUNT);
    BR_ASSERT(ticket != 0);
    if (subject != BR_PARK_TOPIC)
        follow_gate(parking, engine);
    if (subject == BR_PARK_SERVICE)
        follow_service_names(parking, engine);
    if (subject == BR_PARK_KEY) {
        struct bruit_kv_change gap;
        (void)bruit_kv_next_change(engine, 0, name, &gap); /* it has the newest cursor */
        cursor = gap.cursor;
        ask_for_news_of_room(engine);
    }
    struct br_parked *parked = malloc(sizeof *parked + name.size);
    if (parked == NULL)
        return NULL;
    *parked = (struct br_parked){
        .interest = {.name = br_bytes(parked->name, name.size), .cursor = &parked->cursor, .is_prefix = is_prefix},
        .cursor = cursor,
        .ticket = ticket};
    if (name.size > 0)
        memcpy(parked->name, name.data, name.size);
    if (!br_interests_add(&parking->readers[subject], &parked->interest)) {
        free(parked);
        return NULL;
    }
    br_interest_sleep(&parked->interest);
    return parked;
}

uint64_t br_unpark(struct br_parked *parked)
{
    br_interest_remove(&parked->interest);
    uint64_t cursor = parked->cursor;
    free(parked);
    return cursor;
}

void br_parking_follow(struct br_parking *parking, struct bruit_engine *engine, const struct bruit_event *event)
{
    struct bruit_status_member member;
    bool has_key_readers = parking->readers[BR_PARK_KEY].asleep_count > 0;
    bool has_service_readers = parking->readers[BR_PARK_SERVICE].asleep_count > 0;
    if (event->type == BRUIT_EVENT_TOPIC) {
        br_interests_follow_topics(&parking->readers[BR_PARK_TOPIC], engine);
        return;
    }
    if (event->type == BRUIT_EVENT_KV_CHANGED)
        br_interests_follow_keys(&parking->readers[BR_PARK_KEY], engine, br_bytes(NULL, 0));
    if (has_key_readers && event->type == BRUIT_EVENT_SERVICE_CHANGED)
        ask_for_news_of_room(engine);
    if (has_service_readers && bruit_status_event(event, &member) == 0)
        br_service_note_status(engine, member.name);
    if (has_service_readers)
        follow_service_names(parking, engine);
    if (has_key_readers || has_service_readers)
        follow_gate(parking, engine);
}

uint64_t br_parking_next(struct br_parking *parking)
{
    for (size_t subject = 0; subject < BR_PARK_SUBJECT_COUNT; subject++) {
        struct br_interest *interest = br_interests_next(&parking->readers[subject]);
        if (interest != NULL)
            return BR_LIST_OF(interest, struct br_parked, interest)->ticket;
    }
    return 0;
}
