/* The flight recorder; see recorder.h. */
#include "agent/log/recorder.h"

#include "agent/common/host.h"
#include "base/trace.h"

#include <stdio.h>
#include <stdlib.h>

/* A name of 255 bytes, each escaped. */
#define ABOUT_MAX 1024

/* The ring grows by this many places, because a quiet agent needs few. It wraps only at its full size. */
#define GROWTH 64

/* Which records are kept, and which field says whom they are about; NULL: ourselves. */
static const struct {
    uint16_t id;
    const char *about;
} kinds[] = {
    {br_trace_id_member_join, "name"},
    {br_trace_id_member_leave, "name"},
    {br_trace_id_member_leave_forced, "name"},
    {br_trace_id_member_failed, "name"},
    {br_trace_id_member_reap, "name"},
    {br_trace_id_member_reap_forced, "name"},
    {br_trace_id_probe_failed, "node"},
    {br_trace_id_datagrams_lost, "node"},
    {br_trace_id_suspected, "node"},
    {br_trace_id_confirmed, "node"},
    {br_trace_id_cleared, "node"},
    {br_trace_id_suspicion_expired, "node"},
    {br_trace_id_declared, "node"},
    {br_trace_id_conflict, "name"},
    {br_trace_id_heart_silent, "node"},
    {br_trace_id_reborn, "node"},
    {br_trace_id_generation_refused, "node"},
    {br_trace_id_examining, "node"},
    {br_trace_id_evidence, "node"},
    {br_trace_id_witness, "node"},
    {br_trace_id_examined, "node"},
    {br_trace_id_cause, "node"},
    {br_trace_id_link_stalled, "node"},
    {br_trace_id_link_replaced, "node"},
    {br_trace_id_link_inviting, "node"},
    {br_trace_id_link_invited, NULL},
    {br_trace_id_roll_call, NULL},
    {br_trace_id_cut_off, NULL},
    {br_trace_id_cut_ended, NULL},
    {br_trace_id_patience, NULL},
    {br_trace_id_refuting, NULL},
    {br_trace_id_cannot_refute, NULL},
    {br_trace_id_generation_raised, NULL},
    {br_trace_id_stalled, NULL},
    {br_trace_id_name_conflict, NULL},
    {br_trace_id_name_lost, NULL},
    {br_trace_id_name_free, NULL},
    {br_trace_id_source_refused, NULL},
};

/* What comes from somebody of another cluster, or without the right key: which nobody who belongs here sends. */
static const uint8_t refusals[] = {
    BRUIT_DROP_LABEL_MISSING, BRUIT_DROP_LABEL_WRONG,         BRUIT_DROP_LABEL_UNEXPECTED,
    BRUIT_DROP_NOT_SEALED,    BRUIT_DROP_SEALED_WITHOUT_KEYS, BRUIT_DROP_UNDECRYPTABLE,
    BRUIT_DROP_FOREIGN_TLS,
};
#define REFUSAL_EVERY_MS 60000
#define PORT_CHANGED_EVERY_MS 5000

void br_recorder_fini(struct br_recorder *recorder)
{
    for (size_t i = 0; i < recorder->count; i++)
        free(recorder->lines[(recorder->first + i) % BR_RECORDER_LINES]);
    free(recorder->lines);
    *recorder = (struct br_recorder){.lines = NULL};
}

const struct br_recorder_line *br_recorder_kept(const struct br_recorder *recorder, size_t index)
{
    return index < recorder->count ? recorder->lines[(recorder->first + index) % BR_RECORDER_LINES] : NULL;
}

/* Without memory it is lost: there is worse trouble then. */
static void keep(struct br_recorder *recorder, struct br_recorder_line *line)
{
    if (recorder->count < BR_RECORDER_LINES && recorder->count % GROWTH == 0) {
        void *lines = realloc(recorder->lines, (recorder->count + GROWTH) * sizeof *recorder->lines);
        if (lines == NULL) {
            free(line);
            return;
        }
        recorder->lines = lines;
    }
    if (recorder->count == BR_RECORDER_LINES) {
        free(recorder->lines[recorder->first]);
        recorder->first = (recorder->first + 1) % BR_RECORDER_LINES;
        recorder->count--;
        recorder->forgotten++;
    }
    recorder->lines[(recorder->first + recorder->count++) % BR_RECORDER_LINES] = line;
}

/* Returns NULL without memory. */
static struct br_recorder_line *new_line(const char *kind, struct bruit_bytes text, const char *about)
{
    size_t name = strlen(about);
    struct br_recorder_line *line = malloc(sizeof *line + text.size + name);
    if (line == NULL)
        return NULL;
    *line = (struct br_recorder_line){
        .wall_ms = br_wall_ms(), .kind = kind, .size = (uint32_t)text.size, .about = (uint16_t)name};
    memcpy(line->text, text.data, text.size);
    memcpy(line->text + text.size, about, name);
    return line;
}

static void add(struct br_recorder *recorder, const struct bruit_trace_record *record, const char *field,
                struct bruit_bytes text)
{
    char about[ABOUT_MAX] = "";
    if (field != NULL)
        (void)bruit_trace_field_text(record, field, about,
                                     sizeof about); /* a name that is cut is not found */
    struct br_recorder_line *line = new_line(bruit_trace_name(record), text, about);
    if (line != NULL)
        keep(recorder, line);
}

/* The place of the latest verdict about this member, if that is a leave; otherwise NULL. */
static struct br_recorder_line **find_leave(struct br_recorder *recorder, const char *name)
{
    static const char gone[] = " is gone";
    for (size_t i = recorder->count; i-- > 0;) {
        struct br_recorder_line **place = &recorder->lines[(recorder->first + i) % BR_RECORDER_LINES], *line = *place;
        if (strcmp(line->kind, "declared") != 0 ||
            !br_bytes_equal(br_bytes(line->text + line->size, line->about), br_bytes_string(name)))
            continue;
        bool is_leave =
            line->size > line->about + strlen(gone) && memcmp(line->text + line->about, gone, strlen(gone)) == 0;
        return is_leave ? place : NULL;
    }
    return NULL;
}

void br_recorder_note_revocation(struct br_recorder *recorder, const char *name)
{
    char text[ABOUT_MAX + 64];
    (void)snprintf(text, sizeof text, "%s has been revoked, so this agent lists it as left", name); /* fits */
    struct br_recorder_line *line = new_line("revoked", br_bytes_string(text), name);
    struct br_recorder_line **leave = find_leave(recorder, name);
    if (line != NULL && leave != NULL) {
        line->wall_ms = (*leave)->wall_ms;
        free(*leave);
        *leave = line;
    } else if (line != NULL) {
        keep(recorder, line);
    }
}

/* Whether a packet or stream was dropped for one of the refusals, for the first time in a minute. */
static bool is_news_of_refusal(struct br_recorder *recorder, const struct bruit_trace_record *record)
{
    char reason[128];
    if (record->id != br_trace_id_packet_dropped && record->id != br_trace_id_stream_dropped &&
        record->id != br_trace_id_foreign_stream)
        return false;
    (void)bruit_trace_field_text(record, "reason", reason, sizeof reason);
    for (size_t i = 0; i < sizeof refusals / sizeof refusals[0]; i++) {
        uint64_t *last = &recorder->refused_ms[refusals[i]], now = br_wall_ms();
        if (strcmp(reason, bruit_drop_text(refusals[i])) != 0)
            continue;
        if (now - *last < REFUSAL_EVERY_MS)
            return false;
        *last = now;
        return true;
    }
    return false;
}

void br_recorder_hear(struct br_recorder *recorder, const struct bruit_trace_record *record,
                      struct bruit_bytes text)
{
    if (record->id == br_trace_id_member_failed) /* the doctor counts only calls with TLS that come after it */
        recorder->refused_ms[BRUIT_DROP_FOREIGN_TLS] = 0;
    if (is_news_of_refusal(recorder, record))
        add(recorder, record, NULL, text);
    if ((record->id == br_trace_id_port_changed || record->id == br_trace_id_own_port_changed) &&
        br_wall_ms() - recorder->port_changed_ms >= PORT_CHANGED_EVERY_MS) {
        recorder->port_changed_ms = br_wall_ms();
        add(recorder, record, record->id == br_trace_id_port_changed ? "node" : NULL, text);
    }
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
        if (kinds[i].id == record->id) {
            add(recorder, record, kinds[i].about, text);
            return;
        }
}
