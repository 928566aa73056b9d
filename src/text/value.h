/*
 * Parses values from users: durations in Go's syntax, keys in base64, key=value pairs, levels.
 *
 * Errors have the words of the Go libraries that Serf uses (docs/spec/wire/serf-agent.md 3.2), because people
 * search for them. The caller adds what to do.
 */
#ifndef BR_TEXT_VALUE_H
#define BR_TEXT_VALUE_H

#include "base/encoding/base64.h"
#include "text/word.h"

#include <bruit/error.h>

/* Room for any sentence that these functions write; a file with many mistakes takes the most. */
#define BR_WHY_MAX 1024

/*
 * "1h30m", "1.5s", "300ms", "0": a sequence of decimal numbers with units. Returns 0, or BRUIT_EINVAL with
 * a sentence in `why`. A negative duration is refused.
 */
int br_duration_parse(bruit_time *out, const char *text, char why[BR_WHY_MAX]);

/*
 * The same for settings where Serf accepts a negative duration. That becomes the shortest duration: like a negative
 * one in Go, it has always expired and is below every minimum, but it is not 0, which means "not set".
 */
#define BR_DURATION_NEGATIVE ((bruit_time)1)
int br_duration_parse_signed(bruit_time *out, const char *text, char why[BR_WHY_MAX]);

/* As Go prints it: "30s", "1m30s", "1.5s", "300ms". Returns `out`, which has room for 32 bytes. */
const char *br_duration_format(bruit_time duration, char out[32]);

/* Returns false unless all of `text` is a decimal number that fits. It may have a sign. */
bool br_integer_parse(const char *text, int64_t *out);

/* br_base64_read(), with a sentence in `why` for an error. */
int br_base64_decode(const char *text, uint8_t *out, size_t *size, char why[BR_WHY_MAX]);

/* Splits "key=value" at the first '='. False without one, or with an empty key; an empty value is fine. */
bool br_pair_split(const char *text, struct bruit_bytes *key, struct bruit_bytes *value);

/* TRACE, DEBUG, INFO, WARN, ERR in any case to enum bruit_trace_level; -1 for anything else. */
int br_level_parse(const char *text, size_t size);

/* "TRACE", "DEBUG", "INFO", "WARN", "ERR": Serf's names. */
const char *br_level_name(int level);

/*
 * host, host:port, [v6], [v6]:port, :port and a bare v6. `host` is filled without brackets (room for 256
 * bytes, empty when there is none), `port` stays what it was when there is none. Returns 0, or
 * BRUIT_EINVAL with a sentence in `why`. A port may be a service, as in ":http"; an empty one, as in "host:", is 0.
 */
int br_endpoint_parse(const char *text, char host[256], uint16_t *port, char why[BR_WHY_MAX]);

#endif
