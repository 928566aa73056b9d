/* The entry points of <bruit/topic.h> that take growing structs; see convert.h. */
#include "abi/convert.h"

#include <bruit/topic.h>

#define BR_SIZE_MIN_topic_options BR_SIZE_UP_TO(topic_options, feeds_max, uint64_t)

BR_ABI_DEFAULTS(topic_options_default, topic_options, options, (struct bruit_topic_options * options), (options))

BR_ABI_PUBLIC(int, topic_configure, (struct bruit_engine * engine, const struct bruit_topic_options *options))
{
    struct bruit_topic_options native;
    bruit_topic_options_default(&native);
    return bruit_topic_configure(engine, BR_ABI_IMPORT(topic_options, &native, options));
}

BR_ABI_OUTPUT(bool, topic_next, topic_message, out,
              (struct bruit_engine * engine, uint64_t *cursor, struct bruit_bytes prefix,
               struct bruit_topic_message *out),
              (engine, cursor, prefix, out))

BR_ABI_OUTPUT(bool, topic_read, topic_message, out,
              (struct bruit_engine * engine, struct bruit_topic_reader *reader, struct bruit_topic_message *out,
               bruit_time now),
              (engine, reader, out, now))

BR_ABI_OUTPUT(bool, topic_next_unchecked, topic_message, out,
              (struct bruit_engine * engine, struct bruit_topic_message *out), (engine, out))

BR_ABI_OUTPUT(bool, topic_feed_get, topic_feed, out,
              (const struct bruit_engine *engine, size_t index, struct bruit_topic_feed *out), (engine, index, out))

BR_ABI_OUTPUT(bool, topic_get, topic_info, out,
              (const struct bruit_engine *engine, size_t index, struct bruit_topic_info *out), (engine, index, out))

BR_ABI_OUTPUT(int, topic_stats_get, topic_stats, out,
              (const struct bruit_engine *engine, struct bruit_topic_stats *out), (engine, out))
