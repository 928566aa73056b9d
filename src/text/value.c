/* Parsing values; see value.h. */
#include "text/value.h"

#include "base/text.h"

#include <arpa/inet.h>
#include <bruit/trace.h>

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

/* ------------------------------------------------------------------ durations */

/* Parses the part of `text` behind its sign, which begins at `at`. */
static int parse_magnitude(bruit_time *out, const char *text, const char *at, char why[BR_WHY_MAX])
{
    struct bruit_bytes unit;
    if (br_duration_read(out, br_bytes_string(at), &unit))
        return 0;
    if (unit.data == NULL)
        (void)snprintf(why, BR_WHY_MAX, "time: invalid duration \"%.100s\"", text);
    else if (unit.size == 0)
        (void)snprintf(why, BR_WHY_MAX, "time: missing unit in duration \"%.100s\"", text);
    else
        (void)snprintf(why, BR_WHY_MAX, "time: unknown unit \"%.*s\" in duration \"%.100s\"",
                       (int)(unit.size > 40 ? 40 : unit.size), (const char *)unit.data, text);
    return BRUIT_EINVAL;
}

int br_duration_parse(bruit_time *out, const char *text, char why[BR_WHY_MAX])
{
    return parse_magnitude(out, text, text + (*text == '+'), why);
}

int br_duration_parse_signed(bruit_time *out, const char *text, char why[BR_WHY_MAX])
{
    int error = parse_magnitude(out, text, text + (*text == '+' || *text == '-'), why);
    if (error == 0 && *text == '-' && *out != 0)
        *out = BR_DURATION_NEGATIVE;
    return error;
}

/* `whole` of `unit` and `rest` of `scale` parts of it, without trailing zeros. */
static int print_decimal(char *out, size_t size, uint64_t whole, uint64_t rest, unsigned digits, const char *unit)
{
    while (digits > 0 && rest % 10 == 0) {
        rest /= 10;
        digits--;
    }
    if (digits == 0)
        return snprintf(out, size, "%llu%s", (unsigned long long)whole, unit);
    return snprintf(out, size, "%llu.%0*llu%s", (unsigned long long)whole, (int)digits, (unsigned long long)rest, unit);
}

const char *br_duration_format(bruit_time duration, char out[32])
{
    uint64_t seconds = duration / BRUIT_SECOND;
    uint64_t rest = duration % BRUIT_SECOND;
    size_t used = 0;
    if (duration == 0) {
        (void)snprintf(out, 32, "0s");
    } else if (duration < BRUIT_MICROSECOND) {
        (void)print_decimal(out, 32, duration, 0, 0, "ns");
    } else if (duration < BRUIT_MILLISECOND) {
        (void)print_decimal(out, 32, duration / 1000, duration % 1000, 3, "\xc2\xb5s");
    } else if (duration < BRUIT_SECOND) {
        (void)print_decimal(out, 32, duration / 1000000, duration % 1000000, 6, "ms");
    } else {
        if (seconds >= 3600)
            used += (size_t)snprintf(out, 32, "%lluh", (unsigned long long)(seconds / 3600));
        if (seconds >= 60)
            used += (size_t)snprintf(out + used, 32 - used, "%llum", (unsigned long long)(seconds / 60 % 60));
        (void)print_decimal(out + used, 32 - used, seconds % 60, rest, 9, "s");
    }
    return out;
}

/* ------------------------------------------------------------------ base64 */

int br_base64_decode(const char *text, uint8_t *out, size_t *size, char why[BR_WHY_MAX])
{
    long mistake;
    int error = br_base64_read(text, out, size, &mistake);
    if (error == BRUIT_EINVAL)
        (void)snprintf(why, BR_WHY_MAX, "illegal base64 data at input byte %ld", mistake);
    else if (error != 0)
        (void)snprintf(why, BR_WHY_MAX, "more than %zu bytes of key", *size);
    return error;
}

/* ------------------------------------------------------------------ pairs and levels */

bool br_integer_parse(const char *text, int64_t *out)
{
    char *end;
    const char *digits = text + (text[0] == '-' || text[0] == '+');
    errno = 0;
    *out = strtoll(text, &end, 10);
    return digits[0] >= '0' && digits[0] <= '9' && *end == 0 && errno == 0;
}

bool br_pair_split(const char *text, struct bruit_bytes *key, struct bruit_bytes *value)
{
    const char *sign = strchr(text, '=');
    if (sign == NULL || sign == text)
        return false;
    *key = br_bytes(text, (size_t)(sign - text));
    *value = br_bytes_string(sign + 1);
    return true;
}

static const char *const level_names[] = {
    [BRUIT_TRACE_OFF] = "OFF",   [BRUIT_TRACE_ERROR] = "ERR",   [BRUIT_TRACE_WARN] = "WARN",
    [BRUIT_TRACE_INFO] = "INFO", [BRUIT_TRACE_DEBUG] = "DEBUG", [BRUIT_TRACE_TRACE] = "TRACE",
};

int br_level_parse(const char *text, size_t size)
{
    for (int level = BRUIT_TRACE_ERROR; level <= BRUIT_TRACE_TRACE; level++)
        if (strlen(level_names[level]) == size && strncasecmp(level_names[level], text, size) == 0)
            return level;
    return -1;
}

const char *br_level_name(int level)
{
    return level >= BRUIT_TRACE_OFF && level <= BRUIT_TRACE_TRACE ? level_names[level] : "?";
}

/* ------------------------------------------------------------------ endpoints */

/* As in Go, a port is a number, the name of a service, or empty for 0. */
static int parse_port(const char *text, uint16_t *port, char why[BR_WHY_MAX])
{
    unsigned value = 0;
    size_t digits = strspn(text, "0123456789");
    const struct servent *service = text[digits] == 0 ? NULL : getservbyname(text, "tcp");
    if (service != NULL) {
        *port = ntohs((uint16_t)service->s_port);
        return 0;
    }
    if (text[digits] != 0) {
        (void)snprintf(why, BR_WHY_MAX, "address tcp/%.60s: unknown port", text);
        return BRUIT_EINVAL;
    }
    for (const char *at = text; *at != 0 && value <= UINT16_MAX; at++)
        value = value * 10 + (unsigned)(*at - '0');
    if (value > UINT16_MAX) {
        (void)snprintf(why, BR_WHY_MAX, "address %.60s: invalid port", text);
        return BRUIT_EINVAL;
    }
    *port = (uint16_t)value;
    return 0;
}

/* What stands between the two pointers becomes the host. */
static int take_host(const char *start, const char *end, char host[256], char why[BR_WHY_MAX])
{
    size_t size = (size_t)(end - start);
    if (size > 255) {
        (void)snprintf(why, BR_WHY_MAX, "a host name longer than 255 bytes");
        return BRUIT_EINVAL;
    }
    memcpy(host, start, size);
    host[size] = 0;
    return 0;
}

int br_endpoint_parse(const char *text, char host[256], uint16_t *port, char why[BR_WHY_MAX])
{
    const char *colon = strrchr(text, ':');
    if (*text == '[') {
        const char *end = strchr(text, ']');
        if (end == NULL || (end[1] != 0 && end[1] != ':')) {
            (void)snprintf(why, BR_WHY_MAX, "address %.100s: missing ']' in address", text);
            return BRUIT_EINVAL;
        }
        int error = take_host(text + 1, end, host, why);
        return error != 0 || end[1] == 0 ? error : parse_port(end + 2, port, why);
    }
    /* More than one colon without brackets is an IPv6 address without a port. */
    if (colon == NULL || strchr(text, ':') != colon)
        return take_host(text, text + strlen(text), host, why);
    int error = take_host(text, colon, host, why);
    return error != 0 ? error : parse_port(colon + 1, port, why);
}
