/* Finds out where a server listens; see loopback.h. */
#include "cli/service/loopback.h"

#include "base/time.h"
#include "cli/clock.h"
#include "cli/service/notes.h"
#include "codec/addr.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Bounds of the pause between two looks, which grows with the age of the command. */
#define LOOK_PAUSE_MIN (200 * BRUIT_MILLISECOND)
#define LOOK_PAUSE_MAX (10 * BRUIT_SECOND)

enum { ON_LOOPBACK = 1, ELSEWHERE = 2 };

/* The kernel prints an address as words of 32 bits, each in the byte order of this machine. */
static unsigned classify_address(const char *digits)
{
    struct bruit_addr addr = {.size = (uint8_t)(strlen(digits) / 2)};
    for (size_t at = 0; at + 4 <= addr.size; at += 4) {
        char word[9] = "";
        memcpy(word, digits + 2 * at, 8);
        memcpy(addr.ip + at, &(uint32_t){(uint32_t)strtoul(word, NULL, 16)}, 4);
    }
    return br_addr_is_loopback(&addr) ? ON_LOOPBACK : ELSEWHERE;
}

/* A listener has the remote port 0. TCP lists all listeners first, so a busy server's connections are not read. */
static unsigned find_listeners(const char *table, uint16_t port)
{
    char line[256], address[33], local[5], remote[5];
    unsigned found = 0;
    FILE *file = fopen(table, "re");
    if (file == NULL)
        return 0;
    while (fgets(line, sizeof line, file) != NULL) {
        if (sscanf(line, "%*s %32[0-9A-F]:%4s %*[0-9A-F]:%4s", address, local, remote) != 3)
            continue;
        bool listens = strcmp(remote, "0000") == 0;
        if (!listens && strstr(table, "tcp") != NULL)
            break;
        if (listens && strtoul(local, NULL, 16) == port)
            found |= classify_address(address);
    }
    (void)fclose(file);
    return found;
}

void br_loopback_set_address(struct br_loopback *loopback, struct bruit_bytes address)
{
    struct bruit_addr ip;
    char *text = loopback->address;
    if (address.size > 0)
        (void)snprintf(text, sizeof loopback->address, "%.*s", (int)address.size, (const char *)address.data);
    bool is_local = br_addr_parse_ip(&ip, text) == 0 ? br_addr_is_loopback(&ip) : strcmp(text, "localhost") == 0;
    loopback->is_found &= !is_local;
    loopback->look_at = loopback->port == 0 || text[0] == 0 || is_local ? BRUIT_NEVER : 0;
}

bool br_loopback_look(struct br_loopback *loopback, const char *id, bruit_time started_at)
{
    bruit_time now = br_clock_now(), pause = br_time_since(started_at, now) / 8;
    uint16_t port = loopback->port;
    if (now < loopback->look_at)
        return false;
    unsigned found = find_listeners("/proc/net/tcp", port) | find_listeners("/proc/net/tcp6", port);
    if (found == 0)
        found = find_listeners("/proc/net/udp", port) | find_listeners("/proc/net/udp6", port);
    loopback->look_at =
        found & ELSEWHERE ? BRUIT_NEVER : now + br_time_min(br_time_max(pause, LOOK_PAUSE_MIN), LOOK_PAUSE_MAX);
    if (found == 0 || loopback->is_found == (found == ON_LOOPBACK))
        return false;
    loopback->is_found = found == ON_LOOPBACK;
    if (loopback->is_found)
        br_note("warning: %s listens at port %u only on loopback, but its address is %s, where clients are refused. "
                "Let the server listen there or on 0.0.0.0; if it serves only this host, give -address=127.0.0.1",
                id, port, loopback->address);
    else
        br_note("%s now listens beyond loopback", id);
    return true;
}
