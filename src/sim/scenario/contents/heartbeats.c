/* The contents of the messages of heartbeat gossip (codec/heartbeat.h). */
#include "sim/scenario/contents/reading.h"

#include <stdio.h>

static struct bruit_bytes name_of_id(const struct br_reading *reading, uint64_t id)
{
    for (uint32_t node = 0; node < bruit_sim_count(reading->sim); node++)
        if (br_heartbeat_id(bruit_sim_name(reading->sim, node)) == id)
            return bruit_sim_name(reading->sim, node);
    return br_bytes_text("a stranger");
}

static void read_entry(const struct br_reading *reading, const struct br_heartbeat_entry *entry, bool is_question)
{
    struct bruit_bytes name = name_of_id(reading, entry->id);
    struct bruit_bytes meta = entry->flags & BR_HEARTBEAT_IDENTITY ? entry->identity.meta : br_bytes(NULL, 0);
    bool has_left = (entry->flags & BR_HEARTBEAT_LEFT) != 0;
    if (entry->flags & BR_HEARTBEAT_WANTED) {
        br_reading_part(reading, "question", "send me the address and metadata of %s", br_shown(name).text);
        return;
    }
    br_reading_part(reading, "row", "%s, generation %u, counter %u%s%s%s", br_shown(name).text,
                    (unsigned)entry->generation, (unsigned)entry->heartbeat, has_left ? ", has left" : "",
                    meta.size > 0 ? ", metadata " : "", br_shown(meta).text);
    br_reading_news(reading, (struct br_news){.about = bruit_sim_named(reading->sim, name),
                                              .state = has_left ? BRUIT_LEFT : BRUIT_ALIVE,
                                              .incarnation = entry->generation,
                                              .number = entry->heartbeat,
                                              .is_question = is_question,
                                              .value = meta});
}

/* The sender's table completes the residues, as that of a receiver with the same checksum would. */
static void read_bucket(const struct br_reading *reading, const char *name, const struct br_heartbeat_bucket *bucket,
                        bool is_question)
{
    const struct br_core *core = &reading->engine->core;
    struct br_digest_run run;
    char text[BR_PART_TEXT_MAX] = "";
    size_t used = 0;
    if (!br_digest_read(&reading->engine->digest, bucket, &run)) { /* it has read a batch before it answered */
        br_reading_part(reading, name, "%u members, checksum %08x", bucket->count, (unsigned)bucket->checksum);
        return;
    }
    for (uint32_t i = 0; i < run.count; i++) {
        struct bruit_bytes member = br_core_name(core, run.slots[i]);
        if (run.counters[i] == 0)
            continue;
        if (used < sizeof text)
            used += (size_t)snprintf(text + used, sizeof text - used, "%s: %u, ", br_shown(member).text,
                                     (unsigned)run.counters[i]);
        br_reading_news(reading, (struct br_news){.about = bruit_sim_named(reading->sim, member),
                                                  .incarnation = core->view.incarnation[run.slots[i]],
                                                  .number = run.counters[i],
                                                  .is_question = is_question,
                                                  .is_in_digest = true});
    }
    br_reading_part(reading, name, "%schecksum %08x", text, (unsigned)bucket->checksum);
}

static void read_blocks(const struct br_reading *reading, struct br_reader *r, bool is_question)
{
    struct br_heartbeat_block block;
    for (int type; (type = br_heartbeat_block_decode(&block, r)) > 0;) {
        if (type == BR_HEARTBEAT_BLOCK_ENTRY)
            read_entry(reading, &block.entry, is_question);
        else if (type == BR_HEARTBEAT_BLOCK_LIST)
            br_reading_part(reading, "list", "our checksums differ, so %u whole rows follow", block.bucket.count);
        else
            read_bucket(reading, type == BR_HEARTBEAT_BLOCK_NEWER ? "higher counters" : "digest", &block.bucket,
                        is_question);
    }
}

void br_reading_heartbeats(const struct br_reading *reading, struct bruit_bytes body)
{
    static const char *const kinds[][2] = {
        [BR_HEARTBEAT_SYN] = {"syn", "here is my table; answer with what you know better"},
        [BR_HEARTBEAT_ACK] = {"ack", "here is what I know better"},
        [BR_HEARTBEAT_ACK2] = {"ack2", "here is what you lack"},
        [BR_HEARTBEAT_DELTA] = {"delta", "take this, and do not answer"},
        [BR_HEARTBEAT_PULL] = {"pull", "take nothing from me, but answer with what you know better"},
    };
    struct br_heartbeat_header header;
    struct br_reader r;
    br_reader_init(&r, body);
    if (br_heartbeat_header_decode(&header, &r) != 0 || header.kind > BR_HEARTBEAT_PULL) {
        br_reading_opaque(reading, "unreadable", body);
        return;
    }
    br_reading_part(reading, kinds[header.kind][0], "%s", kinds[header.kind][1]);
    read_entry(reading, &header.sender, header.kind == BR_HEARTBEAT_PULL);
    read_blocks(reading, &r, header.kind == BR_HEARTBEAT_PULL);
}

void br_reading_heartbeat_state(const struct br_reading *reading, struct bruit_bytes body)
{
    struct br_heartbeat_header header;
    struct br_reader r;
    size_t head;
    if (br_heartbeat_state_decode(&header, body, &head) != 0 || header.blocks_size > body.size - head) {
        br_reading_opaque(reading, "part of a message", body);
        return;
    }
    br_reading_part(reading, "push/pull", "%s%u bytes of events and other state",
                    header.join ? "the sender's whole table, and " : "", (unsigned)header.document_size);
    br_reader_init(&r, br_bytes(body.data + head, header.blocks_size));
    read_blocks(reading, &r, false);
}
