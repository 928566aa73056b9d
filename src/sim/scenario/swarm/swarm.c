/*
 * Runs many scenarios in several processes; see swarm.h.
 *
 * The workers share a page with the parent: the next seed, the current seed of each worker, and the findings. If a
 * worker crashes, its current seed is a finding, and another worker replaces it.
 */
#include "sim/scenario/swarm/swarm.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define FAILURES_OF_A_CHECK 3
/* A run takes milliseconds; one that takes this much CPU time will not end. */
#define SECONDS_MAX 120

/* ------------------------------------------------------------------ one text */

static void note_finding(const struct br_run *run, struct br_judgement *verdict)
{
    const struct br_finding *finding = &run->findings[0];
    struct bruit_sim_stats stats;
    for (uint32_t i = 1; i < run->finding_count && finding->kind != br_run_outcome(run); i++)
        if (run->findings[i].kind == br_run_outcome(run))
            finding = &run->findings[i];
    bruit_sim_stats_get(run->sim, &stats);
    verdict->events = stats.events;
    verdict->hash = bruit_sim_hash(run->sim);
    verdict->coverage = run->coverage;
    verdict->detection = run->detection;
    verdict->outcome = run->finding_count == 0 ? BR_OUTCOME_GOOD : finding->kind;
    if (run->finding_count == 0)
        return;
    verdict->line = finding->line;
    verdict->time = finding->time;
    (void)snprintf(verdict->check, sizeof verdict->check, "%s", finding->check == NULL ? "" : finding->check);
    (void)snprintf(verdict->text, sizeof verdict->text, "%s", finding->text);
}

static void refuse(struct br_judgement *verdict, uint32_t line, const char *text)
{
    verdict->outcome = BR_OUTCOME_REFUSED;
    verdict->line = line;
    (void)snprintf(verdict->text, sizeof verdict->text, "%.*s", BR_FINDING_TEXT_MAX - 1, text);
}

static void judge_text(struct bruit_bytes text, struct br_run_options options, struct br_judgement *verdict)
{
    struct br_scenario_error error;
    struct br_scenario *scenario;
    struct br_run *run;
    char why[BR_FINDING_TEXT_MAX];
    *verdict = (struct br_judgement){.outcome = BR_OUTCOME_GOOD};
    if (br_scenario_parse(&scenario, text, &error) != 0) {
        refuse(verdict, error.line, error.text);
        return;
    }
    if (br_run_new(&run, scenario, &options, why, sizeof why) != 0) {
        refuse(verdict, 0, why);
    } else {
        (void)br_run_all(run);
        note_finding(run, verdict);
        br_run_free(run);
    }
    br_scenario_free(scenario);
}

void br_swarm_judge(struct bruit_bytes text, struct br_judgement *verdict)
{
    br_swarm_judge_without(text, 0, verdict);
}

void br_swarm_judge_without(struct bruit_bytes text, uint64_t checks, struct br_judgement *verdict)
{
    judge_text(text, (struct br_run_options){.stop_at_first = true, .checks_muted = checks}, verdict);
}

/* Kills this process after so much CPU time; 0: never. Real time would also pass while Ctrl-Z holds it. */
static void limit_time(unsigned seconds)
{
    (void)signal(SIGVTALRM, SIG_DFL);
    (void)setitimer(ITIMER_VIRTUAL, &(struct itimerval){.it_value.tv_sec = (time_t)seconds}, NULL);
}

/* No run sends these to itself: they come from a user, or from a kernel that is short of memory. */
static bool was_killed(int status)
{
    return WIFSIGNALED(status) &&
           (WTERMSIG(status) == SIGKILL || WTERMSIG(status) == SIGTERM || WTERMSIG(status) == SIGHUP);
}

/* What a status of waitpid() says in words; the outcome is a crash. */
static void note_death(struct br_judgement *verdict, int status)
{
    *verdict = (struct br_judgement){.outcome = BR_OUTCOME_CRASH};
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGVTALRM)
        (void)snprintf(verdict->text, sizeof verdict->text, "it did not come to an end");
    else if (WIFSIGNALED(status))
        (void)snprintf(verdict->text, sizeof verdict->text, "it died of signal %d (%s)", WTERMSIG(status),
                       strsignal(WTERMSIG(status)));
    else
        (void)snprintf(verdict->text, sizeof verdict->text, "it ended with exit code %d",
                       WEXITSTATUS(status));
}

static bool read_all(int fd, void *data, size_t size)
{
    size_t got = 0;
    while (got < size) {
        ssize_t some = read(fd, (char *)data + got, size - got);
        if (some < 0 && errno == EINTR)
            continue;
        if (some <= 0)
            return false;
        got += (size_t)some;
    }
    return true;
}

static void judge_in_child(struct bruit_bytes text, unsigned seconds, int fd)
{
    struct br_judgement verdict;
    limit_time(seconds);
    judge_text(text, (struct br_run_options){.stop_at_first = true, .outlasts_liveness = true}, &verdict);
    bool is_told = write(fd, &verdict, sizeof verdict) == (ssize_t)sizeof verdict;
    _exit(is_told ? 0 : 1);
}

void br_swarm_judge_apart(struct bruit_bytes text, unsigned seconds, struct br_judgement *verdict)
{
    int ends[2], status = 0;
    *verdict = (struct br_judgement){.outcome = BR_OUTCOME_REFUSED};
    (void)snprintf(verdict->text, sizeof verdict->text, "no process could be started");
    (void)fflush(NULL);
    if (pipe(ends) != 0)
        return;
    pid_t child = fork();
    if (child == 0)
        judge_in_child(text, seconds, ends[1]);
    (void)close(ends[1]);
    bool is_told = child > 0 && read_all(ends[0], verdict, sizeof *verdict);
    (void)close(ends[0]);
    while (child > 0 && waitpid(child, &status, 0) < 0 && errno == EINTR)
        ;
    if (child > 0 && !is_told && was_killed(status))
        refuse(verdict, 0, "its process was killed from outside, perhaps for lack of memory");
    else if (child > 0 && !is_told)
        note_death(verdict, status);
}

/* ------------------------------------------------------------------ many seeds */

struct board {
    _Atomic uint64_t next; /* how many seeds were taken */
    atomic_ullong done;
    atomic_ullong events;
    atomic_ullong figures[BR_FIGURES_MAX];
    atomic_ullong failed;
    atomic_uint outcomes; /* bits of enum br_outcome */
    atomic_uint failures; /* places taken; those beyond the array are counted only */
    atomic_bool stop;
    int killed_by; /* only the parent touches it */
    pid_t parent; /* a worker that has lost it has nobody to report to */
    struct {
        atomic_ullong seed; /* and 1; 0: none */
        struct br_coverage coverage; /* read when all workers have ended */
    } at[BR_SWARM_JOBS_MAX];
    struct br_swarm_failure list[BR_SWARM_FAILURES_MAX];
    atomic_bool is_written[BR_SWARM_FAILURES_MAX];
};

/* Of the process that works, so that its judge can ask. */
static const struct board *the_board;

bool br_swarm_is_over(void)
{
    return the_board != NULL && (atomic_load(&the_board->stop) || getppid() != the_board->parent);
}

/* One frequent fault must not fill the list and hide the others. */
static bool has_enough_like(const struct board *board, uint64_t seed, const struct br_judgement *verdict)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < BR_SWARM_FAILURES_MAX; i++)
        count += atomic_load(&board->is_written[i]) && board->list[i].seed < seed &&
                 board->list[i].verdict.outcome == verdict->outcome &&
                 strcmp(board->list[i].verdict.check, verdict->check) == 0;
    return count >= FAILURES_OF_A_CHECK;
}

static void note_failure(struct board *board, uint64_t seed, const struct br_judgement *verdict)
{
    (void)atomic_fetch_add(&board->failed, 1);
    (void)atomic_fetch_or(&board->outcomes, 1u << verdict->outcome);
    if (has_enough_like(board, seed, verdict))
        return;
    unsigned place = atomic_fetch_add(&board->failures, 1);
    if (place >= BR_SWARM_FAILURES_MAX)
        return;
    board->list[place] = (struct br_swarm_failure){seed, *verdict};
    atomic_store(&board->is_written[place], true);
}

static void judge_seed(const struct br_swarm_options *options, uint64_t seed, struct br_judgement *verdict)
{
    char text[BR_SWARM_TEXT_MAX];
    if (options->judge != NULL) {
        options->judge(options->context, seed, verdict);
        return;
    }
    size_t size = br_swarm_text(seed, text);
    br_swarm_judge_without((struct bruit_bytes){(const uint8_t *)text, size}, options->without, verdict);
}

static void add_coverage(struct br_coverage *sum, const struct br_coverage *part)
{
    sum->runs += part->runs;
    sum->seconds += part->seconds;
    for (size_t i = 0; i < BR_CHECK_COUNT; i++) {
        sum->checks[i].runs += part->checks[i].runs;
        sum->checks[i].seconds += part->checks[i].seconds;
        sum->checks[i].found += part->checks[i].found;
        sum->checks[i].wrong_seconds += part->checks[i].wrong_seconds;
    }
}

/* Takes the number of the next run. Returns false if the work is over. */
static bool take_number(struct board *board, const struct br_swarm_options *options, uint64_t *number)
{
    *number = atomic_load(&board->next);
    do {
        bool is_owed = options->in_pairs && *number % 2 == 1 && atomic_load(&board->failed) == 0;
        if (*number >= options->count || (atomic_load(&board->stop) && !is_owed))
            return false;
    } while (!atomic_compare_exchange_weak(&board->next, number, *number + 1));
    return true;
}

static void work(struct board *board, const struct br_swarm_options *options, uint32_t job)
{
    struct br_judgement verdict;
    (void)signal(SIGINT, SIG_IGN); /* the parent says when */
    the_board = board;
    for (uint64_t number; getppid() == board->parent && take_number(board, options, &number);) {
        uint64_t seed = options->first + number;
        atomic_store(&board->at[job].seed, seed + 1);
        limit_time(options->seconds_max > 0 ? options->seconds_max : SECONDS_MAX);
        judge_seed(options, seed, &verdict);
        limit_time(0);
        if (verdict.is_cut)
            break;
        if (verdict.outcome != BR_OUTCOME_GOOD) {
            note_failure(board, seed, &verdict);
            if (!options->keep_going)
                atomic_store(&board->stop, true);
        }
        add_coverage(&board->at[job].coverage, &verdict.coverage);
        (void)atomic_fetch_add(&board->events, verdict.events);
        for (size_t i = 0; i < BR_FIGURES_MAX; i++)
            (void)atomic_fetch_add(&board->figures[i], verdict.figures[i]);
        (void)atomic_fetch_add(&board->done, 1);
    }
    atomic_store(&board->at[job].seed, 0);
    _exit(0);
}

static pid_t start_worker(struct board *board, const struct br_swarm_options *options, uint32_t job)
{
    (void)fflush(NULL);
    pid_t child = fork();
    if (child == 0)
        work(board, options, job);
    return child;
}

/* A worker ended. Whether another should take its place. */
static bool bury(struct board *board, const struct br_swarm_options *options, uint32_t job, int status)
{
    struct br_judgement verdict;
    uint64_t at = atomic_exchange(&board->at[job].seed, 0);
    if (at == 0)
        return false;
    if (was_killed(status)) {
        board->killed_by = WTERMSIG(status);
    } else {
        note_death(&verdict, status);
        note_failure(board, at - 1, &verdict);
        (void)atomic_fetch_add(&board->done, 1);
    }
    if (!options->keep_going)
        atomic_store(&board->stop, true);
    return !atomic_load(&board->stop);
}

bruit_time br_swarm_real_time(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (bruit_time)now.tv_sec * BRUIT_SECOND + (bruit_time)now.tv_nsec;
}

static uint32_t reap(struct board *board, const struct br_swarm_options *options, pid_t *workers,
                     uint32_t jobs)
{
    uint32_t left = 0;
    for (uint32_t i = 0; i < jobs; i++) {
        int status;
        if (workers[i] > 0 && waitpid(workers[i], &status, WNOHANG) == workers[i])
            workers[i] = bury(board, options, i, status) ? start_worker(board, options, i) : 0;
        left += workers[i] > 0;
    }
    return left;
}

static void supervise(struct board *board, const struct br_swarm_options *options, pid_t *workers,
                      uint32_t jobs)
{
    bruit_time end = options->most == 0 ? BRUIT_NEVER : br_swarm_real_time() + options->most;
    while (reap(board, options, workers, jobs) > 0) {
        if (br_swarm_real_time() >= end || (options->is_stopped != NULL && options->is_stopped()))
            atomic_store(&board->stop, true);
        if (options->on_progress != NULL) {
            uint64_t done = atomic_load(&board->done);
            double share = (double)done / (double)options->count;
            if (end != BRUIT_NEVER) {
                double spent = 1 - (double)(end - br_swarm_real_time()) / (double)options->most;
                share = spent > share ? spent : share;
            }
            options->on_progress(share > 1 ? 1 : share, done);
        }
        (void)poll(NULL, 0, 20);
    }
}

static int by_seed(const void *left, const void *right)
{
    const struct br_swarm_failure *a = left, *b = right;
    return a->seed < b->seed ? -1 : a->seed > b->seed;
}

static enum br_outcome worst_of(unsigned outcomes)
{
    static const enum br_outcome order[] = {BR_OUTCOME_WRONG, BR_OUTCOME_CRASH, BR_OUTCOME_REFUSED, BR_OUTCOME_STUCK};
    for (size_t i = 0; i < sizeof order / sizeof order[0]; i++)
        if (outcomes >> order[i] & 1u)
            return order[i];
    return BR_OUTCOME_GOOD;
}

static void collect(struct board *board, const struct br_swarm_options *options,
                    struct br_swarm_result *result)
{
    *result = (struct br_swarm_result){.done = atomic_load(&board->done),
                                       .events = atomic_load(&board->events),
                                       .failed = atomic_load(&board->failed)};
    result->outcome = worst_of(atomic_load(&board->outcomes));
    result->is_whole = result->done >= options->count;
    result->killed_by = board->killed_by;
    for (size_t i = 0; i < BR_FIGURES_MAX; i++)
        result->figures[i] = atomic_load(&board->figures[i]);
    for (uint32_t job = 0; job < BR_SWARM_JOBS_MAX; job++)
        add_coverage(&result->coverage, &board->at[job].coverage);
    for (uint32_t i = 0; i < BR_SWARM_FAILURES_MAX; i++)
        if (atomic_load(&board->is_written[i]))
            result->failures[result->failure_count++] = board->list[i];
    qsort(result->failures, result->failure_count, sizeof result->failures[0], by_seed);
}

int br_swarm(const struct br_swarm_options *options, struct br_swarm_result *result)
{
    pid_t workers[BR_SWARM_JOBS_MAX] = {0};
    uint32_t jobs = options->jobs > BR_SWARM_JOBS_MAX ? BR_SWARM_JOBS_MAX : options->jobs, started = 0;
    struct board *board =
        mmap(NULL, sizeof *board, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (board == MAP_FAILED)
        return BRUIT_ENOMEM;
    board->parent = getpid();
    for (uint32_t i = 0; i < jobs; i++) {
        workers[i] = start_worker(board, options, i);
        started += workers[i] > 0;
    }
    if (started > 0)
        supervise(board, options, workers, jobs);
    collect(board, options, result);
    (void)munmap(board, sizeof *board);
    return started > 0 ? 0 : BRUIT_ENOMEM;
}
