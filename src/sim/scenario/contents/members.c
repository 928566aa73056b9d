/* The contents of SWIM's messages, of those of link monitoring, and of a push/pull. */
#include "detect/watch/message.h"
#include "sim/scenario/contents/reading.h"

#include <bruit/wire.h>

/* `from` is the accuser, or empty. */
static void read_claim(const struct br_reading *reading, enum bruit_state state, const struct br_alive *member,
                       struct bruit_bytes from)
{
    static const char *const states[] = {"alive", "suspect", "dead", "left"};
    const char *meta = member->meta.size > 0 ? ", metadata " : "", *says = from.size > 0 ? ", says " : "";
    br_reading_part(reading, states[state], "%s, incarnation %u%s%s%s%s", br_shown(member->node).text,
                    (unsigned)member->incarnation, meta, br_shown(member->meta).text, says, br_shown(from).text);
    br_reading_news(reading, (struct br_news){.about = bruit_sim_named(reading->sim, member->node),
                                              .state = state,
                                              .incarnation = member->incarnation,
                                              .value = member->meta});
}

static void read_dead(const struct br_reading *reading, const struct br_dead *dead)
{
    read_claim(reading, br_bytes_equal(dead->node, dead->from) ? BRUIT_LEFT : BRUIT_DEAD,
               &(struct br_alive){.node = dead->node, .incarnation = dead->incarnation}, dead->from);
}

void br_reading_swim(const struct br_reading *reading, uint8_t type, struct bruit_bytes body)
{
    struct br_ping ping;
    struct br_indirect_ping request;
    struct br_ack ack;
    struct br_nack nack;
    struct br_alive alive;
    struct br_suspect suspect;
    struct br_dead dead;
    if (type == BR_PING && br_ping_decode(&ping, body) == 0)
        br_reading_part(reading, "ping", "number %u, for %s", (unsigned)ping.seq, br_shown(ping.node).text);
    else if (type == BR_INDIRECT_PING && br_indirect_ping_decode(&request, body) == 0)
        br_reading_part(reading, "ping request", "number %u: ping %s for me", (unsigned)request.seq,
                        br_shown(request.node).text);
    else if (type == BR_ACK && br_ack_decode(&ack, body) == 0)
        br_reading_part(reading, "ack", "number %u", (unsigned)ack.seq);
    else if (type == BR_NACK && br_nack_decode(&nack, body) == 0)
        br_reading_part(reading, "nack", "number %u: I got no ack either", (unsigned)nack.seq);
    else if (type == BR_ALIVE && br_alive_decode(&alive, body) == 0)
        read_claim(reading, BRUIT_ALIVE, &alive, br_bytes(NULL, 0));
    else if (type == BR_SUSPECT && br_suspect_decode(&suspect, body) == 0)
        read_claim(reading, BRUIT_SUSPECT, &(struct br_alive){.node = suspect.node, .incarnation = suspect.incarnation},
                   suspect.from);
    else if (type == BR_DEAD && br_dead_decode(&dead, body) == 0)
        read_dead(reading, &dead);
    else
        br_reading_opaque(reading, bruit_wire_type_name(type), body);
}

static const char *finding_text(uint8_t finding)
{
    switch (finding) {
    case BR_FOUND_SILENT: return "is silent";
    case BR_FOUND_REFUSED: return "refuses connections";
    case BR_FOUND_HELD: return "takes a connection, but sends no ack";
    case BR_FOUND_ALIVE: return "answers";
    default: return "has shown nothing yet";
    }
}

void br_reading_note(const struct br_reading *reading, struct bruit_bytes body)
{
    struct br_note note;
    struct br_reader r;
    struct br_dead dead;
    if (br_note_decode(&note, body) != 0) {
        br_reading_opaque(reading, "unreadable", body);
    } else if (note.kind == BR_NOTE_ASK) {
        br_reading_part(reading, "probe request", "probe %s for me%s", br_shown(note.subject).text,
                        note.flag != 0 ? "; it has refused my connection" : "");
    } else if (note.kind == BR_NOTE_REPORT) {
        br_reading_part(reading, "probe report", "%s %s", br_shown(note.subject).text, finding_text(note.flag));
    } else if (note.kind == BR_NOTE_VERDICTS) {
        for (br_reader_init(&r, note.verdicts); br_verdict_read(&r, &dead);)
            read_dead(reading, &dead);
    } else if (note.kind == BR_NOTE_BEACON) {
        br_reading_part(reading, "beacon", "%u hops from the root", (unsigned)note.beacon.route.hops);
    } else {
        br_reading_part(reading, note.kind == BR_NOTE_RECEIPT ? "receipt" : "quorum check", "number %u",
                        (unsigned)note.number);
    }
}

void br_reading_member_list(const struct br_reading *reading, struct bruit_bytes message)
{
    struct bruit_wire_exchange exchange;
    struct bruit_wire_message entry;
    int state;
    if (bruit_wire_exchange_open(&exchange, message) != 0) {
        br_reading_opaque(reading, "part of a message", message);
        return;
    }
    br_reading_part(reading, "push/pull", "the sender's list of %u, and %u bytes of events and other state",
                    (unsigned)exchange.nodes, (unsigned)exchange.user_state_size);
    while (bruit_wire_exchange_next(&exchange, &entry, &state) == 1 && state <= BRUIT_LEFT)
        read_claim(reading, (enum bruit_state)state,
                   &(struct br_alive){.node = entry.node, .incarnation = entry.incarnation, .meta = entry.meta},
                   br_bytes(NULL, 0));
}
