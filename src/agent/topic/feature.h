/* Topics and direct messages as features. */
#ifndef BR_AGENT_TOPIC_FEATURE_H
#define BR_AGENT_TOPIC_FEATURE_H

#include "agent/core/agent.h"
#include "driver/readers/interest.h"

extern const struct br_feature br_feature_topics;       /* publishing and lists */
extern const struct br_feature br_feature_subscribers;  /* over RPC */
extern const struct br_feature br_feature_topic_events; /* over HTTP */
extern const struct br_feature br_feature_direct;

/* A subscriber gets at most this many messages in one turn of the loop, so that a replay delays no probe. */
#define BR_TOPIC_BATCH_MAX 256

/* bruit_topic_subscribe() for a client. A cursor other than 0 says where it begins. Returns NULL, or what is wrong. */
const char *br_topics_subscribe(struct br_agent *agent, struct bruit_topic_reader *reader, struct bruit_bytes name,
                                uint32_t flags, uint64_t cursor);

/* Fills `interest` for a reader that stays at its address, and adds it. Returns false without memory. */
bool br_topics_add_interest(struct br_interests *index, struct br_interest *interest,
                            struct bruit_topic_reader *reader);

/* The HTTP subscribers that have taken nothing for `patience`, although an event waits. */
size_t br_topics_count_stopped_streams(const struct br_agent *agent, bruit_time patience);

/* Writes the map "topics" of `stats`, while something holds up topics or lately did. */
void br_topics_write_stats(const struct br_agent *agent, struct br_blob *out);

#endif
