/*
 * bruit doctor: shows the zones, and notes what keeps them from working as the operator may expect.
 *
 * A note is no finding, because the operator may have chosen these tags. A cluster without the tag gets no line.
 */
#include "cli/doctor/checks.h"

#include "text/quote.h"

#include <stdlib.h>
#include <strings.h>

/* Among more zones, a write travels as if there were none (docs/spec/wire/kv.md). */
#define ROUTED_ZONES_MAX 16

/* The availability zones of a region are up to 2 ms apart, and regions seldom less than 8 ms. */
#define SAME_REGION_MS 5

#define NAMES_SHOWN 5

struct names {
    struct br_blob text;
    size_t count;
};

enum { UNTAGGED, CASE, TOO_MANY, CLOSE, NOTE_COUNT };

static const char *const note_texts[NOTE_COUNT][2] = {
    {"zone-missing", "these members lack the tag `zone`, so they count for no zone in -ack-zones, and their instances "
                     "are the last choice"},
    {"zone-case", "these names differ only in case, but are different zones, also for -ack-zones"},
    {"zone-count", "too many zones, so writes ignore them and cross more often. Use at most 16, such as one for each "
                   "region"},
    {"zone-close", "these zones are so close that they may be one region, whose loss a write with -ack-zones=2 would "
                   "not survive. With several regions, make the region the zone"},
};

static void add_name(struct names *names, struct bruit_bytes name)
{
    if (names->count <= NAMES_SHOWN)
        br_blob_text(&names->text, names->count == 0 ? "" : names->count < NAMES_SHOWN ? ", " : " and more");
    if (names->count++ < NAMES_SHOWN)
        br_quote_plain(&names->text, name);
}

static int compare_without_case(struct bruit_bytes a, struct bruit_bytes b)
{
    size_t size = a.size < b.size ? a.size : b.size;
    int order = size == 0 ? 0 : strncasecmp((const char *)a.data, (const char *)b.data, size);
    return order != 0 ? order : (a.size > b.size) - (a.size < b.size);
}

/* A member has its zone as `key`, and its name as `second_key`. Zones that differ only in case become neighbours. */
static int compare_by_zone(const void *first, const void *second)
{
    const struct br_reply *a = first, *b = second;
    int order = compare_without_case(a->key, b->key);
    order = order != 0 ? order : br_bytes_compare(a->key, b->key);
    return order != 0 ? order : br_bytes_compare(a->second_key, b->second_key);
}

/* In milliseconds, or -1 if the agent has not measured it. */
static double fetch_round_trip(struct br_doctor *doctor, struct bruit_bytes member)
{
    struct br_blob body = BR_BLOB_EMPTY;
    struct br_reply reply;
    br_pack_map(&body, NULL, 2);
    br_pack_text(&body, "Node", member);
    br_pack_bool(&body, "Zone", true);
    bool is_known = br_session_request(doctor->session, "get-coordinate", &body, &reply) == 0 &&
                    br_reply_type(reply, "ZoneRoundTrip") != BR_MP_INVALID;
    return is_known ? (double)br_reply_uint(reply, "ZoneRoundTrip") / 1e6 : -1;
}

/* Writes the zone that these members form. Returns whether one of them is alive. */
static bool report_zone(struct br_doctor *doctor, struct br_replies members, struct names notes[NOTE_COUNT])
{
    struct br_json *json = &doctor->cli->json;
    struct bruit_bytes zone = members.items->key;
    struct names alive = {.count = 0};
    char distance[32] = "-";
    double ms = zone.size > 0 && doctor->is_bruit ? fetch_round_trip(doctor, members.items->second_key) : -1;
    br_json_object(json, NULL);
    br_json_text(json, "name", zone);
    br_json_array(json, "alive");
    for (const struct br_reply *member = members.items; member < members.items + members.count; member++) {
        if (br_reply_is(*member, "Status", "failed"))
            continue;
        br_json_text(json, NULL, member->second_key);
        add_name(&alive, member->second_key);
        if (zone.size == 0)
            add_name(&notes[UNTAGGED], member->second_key);
    }
    br_json_close(json);
    br_json_uint(json, "failed", members.count - alive.count);
    if (ms >= 0 && alive.count > 0) {
        br_json_printf(json, "rtt_ms", "%.3f", ms);
        (void)snprintf(distance, sizeof distance, ms == 0 ? "own zone" : "%.1f ms", ms);
        if (ms < SAME_REGION_MS)
            add_name(&notes[CLOSE], zone);
    }
    br_json_close(json);
    br_columns_add(&doctor->cli->table, zone.size > 0 ? zone : br_bytes_text("(none)"), "|%s|%zu|%zu|", distance,
                   members.count - alive.count, alive.count);
    br_columns_add(&doctor->cli->table, br_blob_bytes(&alive.text), "\n");
    br_blob_release(&alive.text);
    return alive.count > 0;
}

static void report_sorted_zones(struct br_doctor *doctor, struct br_replies list, struct names notes[NOTE_COUNT])
{
    struct bruit_bytes previous = {NULL, 0};
    size_t live_count = 0, spellings = 0;
    br_blob_text(&doctor->cli->table.rows, "Zone|Round trip|Failed|Alive|Members\n");
    for (size_t first = 0, end = 0; first < list.count; first = end) {
        struct bruit_bytes zone = list.items[first].key;
        while (end < list.count && br_bytes_equal(list.items[end].key, zone))
            end++;
        if (!report_zone(doctor, (struct br_replies){list.items + first, end - first}, notes))
            continue;
        live_count++;
        spellings = compare_without_case(previous, zone) == 0 ? spellings + 1 : 1;
        if (spellings == 2)
            add_name(&notes[CASE], previous);
        if (spellings >= 2)
            add_name(&notes[CASE], zone);
        previous = zone;
    }
    if (live_count > ROUTED_ZONES_MAX)
        br_blob_printf(&notes[TOO_MANY].text, "%zu zones", live_count);
    if (notes[CLOSE].count == 1)
        br_blob_release(&notes[CLOSE].text);
    br_cli_line(doctor->cli, "%s", "");
    br_columns_format(&doctor->cli->table, &doctor->cli->text);
}

void br_doctor_report_zones(struct br_doctor *doctor)
{
    struct br_cli *cli = doctor->cli;
    struct br_decoder decoder = {.is_invalid = false}; /* the session's would free the list at the next request */
    struct br_reply reply = {.decoder = &decoder, .encoded = br_blob_bytes(&doctor->members.reply)};
    struct br_replies all = br_reply_list(reply, "Members"), list = {all.items, 0};
    struct names notes[NOTE_COUNT] = {{.count = 0}};
    for (size_t i = 0; i < all.count; i++) {
        all.items[i].key = br_reply_text(br_reply_field(all.items[i], "Tags"), "zone");
        all.items[i].second_key = br_reply_text(all.items[i], "Name");
        if (!br_reply_is(all.items[i], "Status", "left"))
            list.items[list.count++] = all.items[i];
    }
    if (list.count > 0)
        qsort(list.items, list.count, sizeof *list.items, compare_by_zone);
    br_json_array(&cli->json, "zones");
    if (list.count > 0 && list.items[list.count - 1].key.size > 0)
        report_sorted_zones(doctor, list, notes);
    br_json_close(&cli->json);
    br_json_array(&cli->json, "notes");
    for (int i = 0; i < NOTE_COUNT; i++) {
        if (notes[i].text.size > 0)
            br_doctor_report_note(doctor, note_texts[i][0], &notes[i].text, note_texts[i][1]);
        br_blob_release(&notes[i].text);
    }
    br_decoder_release(&decoder);
}
