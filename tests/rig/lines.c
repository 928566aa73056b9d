/*
 * Long and thin lines between sites, for kernels without netem. lines.py starts and drives this program.
 *
 *     lines DESCRIPTOR...
 *
 * Each descriptor is a tap device on the bridge of one site. Between them the program is a learning switch. IPv4 from
 * one site to another takes a line, which has one direction. ARP passes at once, because it would not cross a real
 * line. Commands come on stdin, and each is answered with the bytes of IP that have entered any line so far:
 *
 *     line FROM TO DELAY JITTER LOSS REORDER MBIT QUEUE     ms, ms, %, %, Mbit/s (0: no limit), ms
 *     count
 */
#define _GNU_SOURCE
#include <assert.h>
#include <err.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { SITES_MAX = 8, STATIONS_MAX = 1024, READ_BATCH = 256 };
enum { MAC_SIZE = 6, TYPE_OFFSET = 12, HEADER_SIZE = 14, FRAME_SIZE_MAX = 1514 }; /* of Ethernet */

/* A busy line is served in batches, or this program would take a core from the agents. */
#define PAUSE_MIN_MS 0.25
#define PAUSE_MAX_MS 999.0

struct frame {
    size_t size;
    unsigned char bytes[FRAME_SIZE_MAX];
};

struct flight {
    struct flight *next;
    double due_ms;
    struct frame frame;
};

/* Frames leave in the order of the list, so jitter alone reorders nothing. */
struct line {
    double delay_ms, jitter_ms, loss_percent, reorder_percent, mbit, queue_ms;
    double free_at_ms;
    struct flight *first, *last;
};

struct station {
    unsigned char mac[MAC_SIZE];
    unsigned site;
};

static struct pollfd polled[SITES_MAX + 1]; /* the sites, then stdin */
static struct line lines[SITES_MAX][SITES_MAX];
static struct station stations[STATIONS_MAX];
static unsigned site_count, station_count;
static unsigned long long crossed_bytes;

static double now_ms(void)
{
    struct timespec time;
    (void)clock_gettime(CLOCK_MONOTONIC, &time); /* this clock always exists */
    return (double)time.tv_sec * 1e3 + (double)time.tv_nsec / 1e6;
}

static bool happens(double percent)
{
    return drand48() * 100 < percent;
}

static void emit(unsigned site, const struct frame *frame)
{
    (void)!write(polled[site].fd, frame->bytes, frame->size); /* a network may lose a frame */
}

static void enter_line(struct line *line, const struct frame *frame)
{
    double now = now_ms(), wait = line->free_at_ms > now ? line->free_at_ms - now : 0;
    size_t size = frame->size - HEADER_SIZE;
    crossed_bytes += size;
    if (wait > line->queue_ms)
        return;
    line->free_at_ms = now + wait + (line->mbit > 0 ? (double)size * 8 / (line->mbit * 1e3) : 0);
    struct flight *flight = happens(line->loss_percent) ? NULL : malloc(sizeof *flight);
    if (flight == NULL)
        return;
    *flight = (struct flight){NULL, line->free_at_ms + line->delay_ms + drand48() * line->jitter_ms, *frame};
    if (line->first != NULL && happens(line->reorder_percent)) {
        flight->frame = line->last->frame;
        line->last->frame = *frame;
        line->last->due_ms = flight->due_ms;
    }
    *(line->first == NULL ? &line->first : &line->last->next) = flight;
    line->last = flight;
}

static struct station *find_station(const unsigned char *mac)
{
    for (unsigned i = 0; i < station_count; i++)
        if (memcmp(stations[i].mac, mac, MAC_SIZE) == 0)
            return &stations[i];
    return NULL;
}

static void learn_station(const unsigned char *mac, unsigned site)
{
    struct station *station = find_station(mac);
    if (station == NULL) {
        assert(station_count < STATIONS_MAX);
        station = &stations[station_count++];
        memcpy(station->mac, mac, MAC_SIZE);
    }
    station->site = site;
}

/* A bridge passes on a frame for one of its own stations only if that station has moved away. */
static void forward(unsigned from, const struct frame *frame)
{
    learn_station(frame->bytes + MAC_SIZE, from);
    const struct station *target = find_station(frame->bytes);
    for (unsigned to = 0; to < site_count; to++) {
        if (to == from || (target != NULL && target->site != from && target->site != to))
            continue;
        if (memcmp(frame->bytes + TYPE_OFFSET, "\x08\x00", 2) == 0)
            enter_line(&lines[from][to], frame);
        else
            emit(to, frame);
    }
}

static void read_frames(unsigned site)
{
    struct frame frame;
    for (unsigned i = 0; i < READ_BATCH; i++) {
        ssize_t size = read(polled[site].fd, frame.bytes, sizeof frame.bytes);
        if (size < HEADER_SIZE)
            return;
        frame.size = (size_t)size;
        forward(site, &frame);
    }
}

/* Returns the milliseconds until the next frame is due. */
static double deliver_due_frames(void)
{
    double now = now_ms(), pause = PAUSE_MAX_MS;
    for (unsigned i = 0; i < site_count * site_count; i++) {
        struct line *line = &lines[i / site_count][i % site_count];
        while (line->first != NULL && line->first->due_ms <= now) {
            struct flight *flight = line->first;
            line->first = flight->next;
            emit(i % site_count, &flight->frame);
            free(flight);
        }
        if (line->first != NULL && line->first->due_ms - now < pause)
            pause = line->first->due_ms - now;
    }
    return pause > PAUSE_MIN_MS ? pause : PAUSE_MIN_MS;
}

static void set_line(char *words)
{
    unsigned long from = strtoul(words, &words, 10);
    unsigned long to = strtoul(words, &words, 10);
    if (from >= site_count || to >= site_count)
        errx(1, "there is no line from site %lu to site %lu", from, to);
    struct line *line = &lines[from][to];
    line->delay_ms = strtod(words, &words);
    line->jitter_ms = strtod(words, &words);
    line->loss_percent = strtod(words, &words);
    line->reorder_percent = strtod(words, &words);
    line->mbit = strtod(words, &words);
    line->queue_ms = strtod(words, &words);
}

/* The driver waits for each answer, so no second command can hide from poll() in stdio's buffer. False: the end. */
static bool obey_command(void)
{
    char text[256];
    if (fgets(text, sizeof text, stdin) == NULL)
        return false;
    if (strncmp(text, "line ", 5) == 0)
        set_line(text + 5);
    return dprintf(STDOUT_FILENO, "%llu\n", crossed_bytes) > 0;
}

int main(int argc, char **argv)
{
    if (argc < 3 || argc > SITES_MAX + 1)
        errx(2, "give the descriptors of 2 to %d tap devices", SITES_MAX);
    for (int i = 1; i < argc; i++)
        polled[site_count++] = (struct pollfd){.fd = (int)strtol(argv[i], NULL, 10), .events = POLLIN};
    polled[site_count] = (struct pollfd){.fd = STDIN_FILENO, .events = POLLIN};
    srand48(getpid());
    for (;;) {
        struct timespec pause = {.tv_nsec = (long)(deliver_due_frames() * 1e6)};
        if (ppoll(polled, site_count + 1, &pause, NULL) <= 0)
            continue;
        for (unsigned site = 0; site < site_count; site++)
            if (polled[site].revents != 0)
                read_frames(site);
        if (polled[site_count].revents != 0 && !obey_command())
            return 0;
    }
}
