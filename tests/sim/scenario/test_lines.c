/*
 * A run does what each line of its scenario says. If it cannot, or if a check cannot judge, its report says so.
 */
#include "base/bytes.h"
#include "overlook.h"
#include "sim/report/parts.h"
#include "sim/scenario/report.h"
#include "sim/scenario/run.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

struct example {
    const char *lines; /* with ';' between them */
    const char *words; /* in the findings or the notes of the report */
};

#define PASSES "Verdict: nothing wrong"
#define IDLE " is refused, this setting has no effect: "

static void tell(const char *lines, char *told, size_t size)
{
    char text[600];
    struct br_scenario *scenario;
    struct br_scenario_error error;
    struct br_run *run;
    size_t used = 0;
    (void)snprintf(text, sizeof text, "%s", lines);
    for (char *at; (at = strchr(text, ';')) != NULL;)
        *at = '\n';
    if (br_scenario_parse(&scenario, br_bytes(text, strlen(text)), &error) != 0) {
        (void)snprintf(told, size, "line %u is refused, %s", (unsigned)error.line, error.text);
        return;
    }
    assert_int_equal(br_run_new(&run, scenario, &(struct br_run_options){0}, text, sizeof text), 0);
    if (strstr(lines, "#overlook") != NULL)
        overlook_slow_links(run);
    struct br_report *report = br_report_new("run", "test");
    br_run_summarize(report, run, br_run_all(run));
    for (uint32_t i = 0; i < run->finding_count; i++)
        used +=
            (size_t)snprintf(told + used, size - used, "%s: %s\n",
                             run->findings[i].check == NULL ? "line" : run->findings[i].check, run->findings[i].text);
    for (size_t i = 0; i < report->note_count; i++)
        used += (size_t)snprintf(told + used, size - used, "%s\n", report->notes[i]);
    br_report_free(report);
    br_run_free(run);
    br_scenario_free(scenario);
}

/* An example gets a warning only if its words ask for one. */
static void try_all(const struct example *examples, size_t count)
{
    unsigned wrong = 0;
    for (size_t i = 0; i < count; i++) {
        char told[16384];
        tell(examples[i].lines, told, sizeof told);
        bool must_warn = strstr(examples[i].words, "nothing: ") != NULL || strstr(examples[i].words, "part: ") != NULL;
        if (strstr(told, examples[i].words) != NULL && must_warn == (strstr(told, "Warning") != NULL))
            continue;
        print_error("[%s] lacks \"%s\", or warns wrongly:\n%s", examples[i].lines, examples[i].words, told);
        wrong++;
    }
    assert_int_equal(wrong, 0);
}
#define TRY_ALL(examples) try_all(examples, sizeof(examples) / sizeof *(examples))

static void test_a_fault_ends_only_what_it_began(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;for 40s;at 1s pause n1 for 5m;at 2s pause n1 for 1s;never failed n1", "Verdict: correctness"},
        {"nodes 3;for 40s;at 1s pause n1 for 5m;at 2s freeze n1 for 1s;never failed n1", "Verdict: correctness"},
        {"nodes 3;like agent;at 1s freeze n1 for 1m;at 2s restart n1;at 3s freeze n1 for 1s;at 5s put n1 k v;"
         "at 90s expect values k 1",
         PASSES},
        {"nodes 3;like agent;at 1s starve n1 run 1s stall 1ms for 10s;at 2s starve n1 run 1s stall 60s;"
         "at 5s put n0 k v;at 5s expect values k 0 at n1 stays 20s",
         PASSES},
        {"nodes 3;like agent;at 1s clock n1 drift 50%;at 2s clock n1 drift 0%;at 5s put n1 k v ttl 30s;"
         "at 33s expect values k 1 at n1",
         PASSES},
        {"nodes 3;for 40s;at 1s freeze n1;at 2s pause n1 for 1s;never trace suspected at n1", PASSES},
        {"nodes 3;for 40s;at 1s suspend n1 for 5m;at 2s suspend n1 for 1s;never failed n1", "Verdict: correctness"},
        {"nodes 3;for 40s;at 1s cpu n1 30s;at 1s cpu n1 1us for 1s;never failed n1", "Verdict: correctness"},
        {"nodes 3;for 40s;at 1s bandwidth n1 1B;at 1s bandwidth n1 1MB for 1s;never failed n1", "Verdict: correctness"},
        {"nodes 3;for 40s;at 1s pause n1 for 2s;at 2s pause n1 for 2s;at 5s expect one view within 20s stays 5s",
         PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_pause_ends_with_its_process(void **state)
{
    static const struct example examples[] = {
        {"#overlook;nodes 3;latency 1h;without accuracy;settle 1s;at 2s pause n2;at 3s restart n2", "convergence: n0"},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_fault_that_was_ended_does_not_come_back(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;at 1s suspend n1;at 2s restart n1;at 5s suspend n1 for 100ms;for 40s;never failed n1", PASSES},
        {"nodes 3;at 2s suspend n1;at 2s restart n1;at 2s suspend n1 for 100ms;for 40s;never failed n1", PASSES},
        {"nodes 3;at 1s suspend n1 for 4s;at 2s restart n1;at 2s suspend n1;for 40s;never failed n1", "n1 failed"},
        {"nodes 3;at 1s proxy n1 dies;at 2s proxy n1;at 3s proxy n1 dies for 1s;at 5s restart n0 without state join n1;"
         "at 5s expect n1 alive at n0 within 100ms",
         PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_run_lasts_for_its_lines_or_says_that_it_does_not(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;suspicion_mult 20;at 1s kill n1;never failed n1 until 5m", "Verdict: correctness"},
        {"nodes 3;until decided;at 1s calm;never failed n1 until 30s", PASSES},
        {"nodes 3;for 5s;at 1s expect n1 dead within 1m", "the run ends before \"within\" is over"},
        {"nodes 3;for 5s;at 1s expect n2 dead at n1 within 1m;at 3s kill n1", "no observer runs at the end"},
        {"nodes 3;for 5s;at 1s expect n1 dead within 4s", "expected is not so: "},
        {"nodes 3;like agent;at 1s kill n0;at 5s expect refused at n0 within 30s;at 7s restart n0",
         "expected is not so: "},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_failed_expectation_says_what_counts(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;like agent;at 1s event n0 x;at 5s expect heard x", "only before the time of this line"},
        {"nodes 3;like agent;at 1s query n0 q;at 3s restart n0;at 5s expect answered at n0", "has started no query"},
        {"nodes 3;like agent;at 1s publish all t;at 5s expect messages 2", "must be met exactly"},
        {"nodes 3;at 1s pause n0 for 2s;at 2s expect memory n0 below 1kB", "n0 holds"},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_lasting_finding_is_listed_once(void **state)
{
    static const struct example examples[] = {
        {"nodes 2;at 1s partition n1 for 40s;at 2m partition n1 for 40s;never trace suspected",
         "Finding 1 was made 2 times"},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_new_host_is_a_host_like_the_others(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;at 1s clone n2;at 2s kill n2,n3;never failed n3;for 20s", "was told: n2 failed"},
        {"nodes 4;at 1s kill n1;at 2s clone n1;at 50s start n4;never joined n1 at n3,n4 from 3s until 50000001us",
         PASSES},
        {"nodes 4;at 1s cpu n1 5s for 2s;at 2s clone n1;at 5s kill n1;at 60s restart n4;at 2m expect one view", PASSES},
        {"nodes 4;at 1s bandwidth n1 1B for 2s;at 2s clone n1;at 5s kill n1;at 60s restart n4;at 2m expect one view",
         PASSES},
        {"nodes 3;like agent;keys 000102030405060708090a0b0c0d0e0f;at 1s key add all 100102030405060708090a0b0c0d0e0f;"
         "at 2s key use all 100102030405060708090a0b0c0d0e0f;at 3s key remove all 000102030405060708090a0b0c0d0e0f;"
         "at 4s clone n1;at 5s kill n1;at 2m restart n3;at 2m expect one view within 2m",
         PASSES},
        {"nodes 1;like agent;at 1s put n0 a b;at 3s wipe n0;at 4s kill n0;at 5s clone n0;at 6s restart n1 alone;"
         "at 7s expect values a 0 at n1",
         PASSES},
        {"nodes 3;like agent;tls require;at 5s clone n1;at 6s kill n1;at 7s restart n3;at 60s revoke n3 by n0 key;"
         "at 70s unrevoke n3 by n0;at 70s join n3 to n0;at 70s expect listed n3 alive at n0 within 5m;until decided",
         PASSES},
        {"nodes 3;like agent;at 1s replace n0;at 40s kill all over 20s;at 40s expect n1 gone at n3 within 6s", PASSES},
        {"nodes 4;like agent;tls require;at 5s clone n1;at 6s kill n1,n3;at 7s trust n3 ca2;at 10s restart n4;"
         "at 10s expect n0 alive at n4 within 20s",
         PASSES},
        {"nodes 65;seed 6;probe_interval 200ms;probe_timeout 100ms;gossip_interval 5ms;at 1s clone n1;for 4s;"
         "at 1s starve n1 run 1s stall 240ms;at 1s expect n65 alive at n0 stays 3s",
         "did not last"},
        {"nodes 3;at 1s replace n0;at 5s kill n0 over 2s", "nothing: its nodes were replaced"},
        {"nodes 3;at 1s kill n0;at 5s drop message from n0 to n1", "nothing: no such datagram"},
        {"nodes 3;at 5s drop message from n0 to n1;never failed n1", PASSES},
        {"nodes 3;at 1s replace n2;at 20s freeze n3;never trace suspected at n3 from 19s;for 40s", PASSES},
        {"nodes 4;zones 2;at 1s replace n3;at 20s kill zone1;at 20s expect n4 gone within 30s", PASSES},
        {"nodes 4;zones 2;at 2s replace n4;at 1s replace n0;at 20s kill zone0;at 20s expect n5 gone within 30s",
         PASSES},
        {"nodes 6;zones 2;at 1s clone n0,n1;at 5s replace n5;at 20s kill zone1;at 20s expect n7 gone within 1m",
         "part: "},
        {"nodes 6;zones 2;at 1s clone n0,n1;at 5s replace n5;at 20s kill zone0;never failed n7;for 1m", "part: "},
        {"nodes 5;like agent;at 10s restart all over 50s;at 25s replace n0;never failed n5;for 2m", PASSES},
        {"nodes 5;like agent;at 10s restart all after 9s;at 12s replace n0;never failed n5;for 1m", "part: "},
        {"nodes 5;like agent;at 10s restart all over 40s;never failed n4 until 49s;at 100s replace n0", PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_network_line_changes_one_thing_and_heal_ends_it(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;for 40s;at 1s network loss 100%;at 2s network latency 5ms;never failed all", "Verdict: correctness"},
        {"nodes 3;for 40s;at 1s network loss 100%;latency 20ms;never failed all", "Verdict: correctness"},
        {"nodes 3;for 40s;at 2s network latency 5ms;at 1s network loss 100%;never failed all", "Verdict: correctness"},
        {"nodes 3;for 40s;latency 2s;at 1ms network latency 1ms;never suspected all from 20s", PASSES},
        {"nodes 3;for 40s;at 1s network loss 100%;at 2s heal;never failed all", PASSES},
        {"nodes 3;at 1s firewall all;at 2s heal;at 3s restart n1;at 30s expect one view", PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_later_line_leaves_an_earlier_one_in_force(void **state)
{
    static const struct example examples[] = {
        {"nodes 2;like agent;at 1s judge n1 a refuse 100%;at 2s judge n1 b;at 3s restart n1;at 15s publish n0 a 9;"
         "at 18s expect gap at n1",
         PASSES},
        {"nodes 2;like agent;at 1s judge n1 a;at 2s judge n1 b refuse 100%;at 5s publish n0 a 9;"
         "at 8s expect messages 1 at n1",
         PASSES},
        {"nodes 2;like agent;at 1s judge n1 a refuse 100%;at 2s judge n1 ab;at 5s publish n0 abc 9;"
         "at 8s expect messages 1 at n1",
         PASSES},
        {"nodes 3;like agent;at 1s judge n1 t after 30s;at 10s publish n0 t;at 35s restart n1;at 38s publish n2 t;"
         "at 36s expect messages 0 at n1 stays 25s",
         PASSES},
        {"nodes 3;begin stopped;like agent;at 1s start n1 join n0;at 5s start n0,n1 alone;"
         "at 5s expect one view within 1m",
         PASSES},
        {"nodes 3;like agent;at 1s freeze n1 for 20s;at 2s restart n1;at 3s pause n1 for 1s;at 9s put n1 k v", PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_an_expectation_is_judged_between_the_looks_too(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;like agent;latency 10ms;at 10s kill n1;at 10001ms expect n1 dead within 1ms", "is not so"},
        {"nodes 3;like agent;latency 10ms;at 10s kill n1;at 10001ms expect n1 alive stays 1ms", PASSES},
        {"nodes 3;like agent;at 10010ms restart n1 after 50ms;at 5s expect n1 alive stays 20s", "did not last"},
        {"nodes 3;like agent;at 10010ms restart n1 after 50ms;at 5s expect n1 dead within 20s", PASSES},
        {"nodes 3;like agent;at 10010ms restart n1 after 50ms;at 5s expect one view stays 20s", "did not last"},
        {"nodes 3;like agent;latency 10ms;at 10010ms withdraw n1;at 10050ms kill n2;"
         "at 5s expect service n1 passing at n2 stays 6s",
         "did not last"},
        {"nodes 65;watch on;at 10010ms restart n1 after 20ms;at 10s expect n1 alive stays 1s;for 11s", "did not last"},
        {"nodes 65;at 1s expect one view stays 1s;at 1510ms kill n3;at 1560ms restart n3;for 2s", "did not last"},
        {"nodes 65;at 1s expect n1 alive stays 1s;at 1510ms restart n3 without state;for 2s", "did not last"},
        {"nodes 3;at 1ms kill n1;at 0s expect one view", PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_an_expectation_needs_somebody_who_could_disappoint_it(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;at 1s expect n2 dead at n0 within 10s;at 2s restart n0 after 1s", "is not so"},
        {"nodes 3;at 1s expect n2 dead at n0 within 10s;at 2s kill n0", "line 2 proves nothing: "},
        {"nodes 3;at 1s restart n0 after 2s;at 2s expect n2 alive at n0 within 10s", PASSES},
        {"nodes 3;like agent;node n2 like serf;at 2s expect messages 100 at n2", "line 4 proves nothing: "},
        {"nodes 3;at 2s expect values k 0", "line 2 proves nothing: "},
        {"nodes 3;at 2s expect values k 1", "is not so"},
        {"nodes 3;like agent;node n2 like serf;at 1s put n0 k v;at 5s expect values k 1", PASSES},
        {"nodes 3;at 1s expect n1 alive at n0 stays 9s;at 2s kill n0", "line 2 counts only in part: "},
        {"nodes 3;at 1s kill n0;never failed n1 at n0 from 2s until 4s;at 5s restart n0", "line 3 proves nothing: "},
        {"nodes 3;never failed n1 from 2100ms until 2200ms;never failed n1 until 1ms", PASSES},
        {"nodes 4;like agent;at 5s partition n3;at 9s pause n3 for 3s;at 10s put n0 k v;"
         "at 10s expect values k 1 within 20s;at 29s pause n1 for 2s",
         "is not so"},
        {"nodes 3;like agent;at 5s pause n1 for 20s;at 12s event n0 e 100kB;at 10s expect refused at n0,n1 within 5s",
         "a paused node counts too"},
        {"nodes 3;like agent;at 5s leave n0;never failed n1 at n0 from 5100ms until 5900ms", PASSES},
        {"nodes 4;like agent;at 1s pause n1 for 2m;at 10s kill n3;at 10s expect n3 dead within 90s",
         "a paused node counts too"},
        {"nodes 3;like agent;at 5s pause n1;at 10s put n0 k v ttl 10s;at 11s expect values k 1 within 20s stays 2s",
         "a paused node counts too"},
        {"nodes 3;like agent;at 5s pause n1;at 10s put n0 k v ttl 10s;at 11s expect values k 1 within 20s stays 15s",
         "is not so"},
        {"nodes 3;at 1s kill n0;never failed n1 at n0 from 2s until 2500ms;at 2100ms restart n0", PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_lists_are_judged_as_a_user_reads_them(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;like agent;at 5s kill n2;at 5s expect listed n2 failed within 1s stays 1m", PASSES},
        {"nodes 3;like agent;at 5s kill n2;at 6s force-leave n2 by n0;at 9s expect listed n2 left", PASSES},
        {"nodes 3;like agent;at 5s kill n2;at 6s force-leave n2 by n0 prune;at 20s expect listed n2 gone", PASSES},
        {"nodes 3;like agent;at 5s leave n2;at 20s expect listed n2 failed", "at n0, the status of n2 is left"},
        {"nodes 3;like agent;at 5s expect service all passing stays 5s", PASSES},
        {"nodes 3;like agent;at 5s kill n2;at 5s expect service n2 critical within 20s", PASSES},
        {"nodes 3;like agent;at 5s leave n2;at 5s expect service n2 gone within 20s", PASSES},
        {"nodes 3;like agent;at 5s expect service n2 passing stays 1m;at 9s kill n2", "the service of n2 is critical"},
        {"nodes 3;at 5s expect service n2 gone", "line 2 proves nothing: "},
        {"nodes 3;like agent;at 5s expect listed n2 failed at n2", "line 3 proves nothing: "},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_what_came_before_its_time_meets_an_expectation_only_with_a_warning(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;at 1s throw \"\" at n0;at 1001ms expect drop EMPTY within 1s", "line 3 proves nothing: only what"},
        {"nodes 3;at 1s throw \"\" at n0;at 1s expect drop EMPTY within 1s;at 5s expect drop EMPTY", PASSES},
        {"nodes 3;at 1s throw \"\" at n0;at 2s restart n0;at 5s expect drop EMPTY", PASSES},
        {"nodes 3;at 1s throw \"\" at n0;at 5s expect drop EMPTY within 2s;at 6s throw \"\" at n1", PASSES},
        {"nodes 3;like agent;at 1s event n0 x 100kB;at 5s expect refused at n0 within 1s",
         "line 4 proves nothing: only what"},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_line_that_is_carried_out_in_part_gets_a_warning(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;for 10s;never failed n1 until 1m", "line 3 counts only in part: the run ends"},
        {"nodes 3;for 10s;never failed n1 until 10s", PASSES},
        {"nodes 3;for 10s;at 1s kill all over 1m", "line 3 counts only in part: the run ends"},
        {"nodes 3;for 10s;at 1s restart n1 after 1m", "line 3 counts only in part: the run ends"},
        {"nodes 3;for 40s;at 1s restart n1 after 30s;at 9s replace n1", "line 3 counts only in part: a node was"},
        {"nodes 3;begin alone;at 1s join n0 to n1,n2", "line 3 counts only in part: each node asks"},
        {"nodes 3;at 1s kill n0;at 2s start n0 join n1,n2", "line 3 counts only in part: each node asks"},
        {"nodes 3;begin alone;at 1s join all to n0;at 2s join n0 to n0,n1", PASSES},
        {"nodes 3;at 1s clone n0,n1;at 2s replace n2", "line 2 counts only in part: it copies"},
        {"nodes 18;at 1s force-leave n1..n17 by n0;for 2s", "line 2 counts only in part: an engine takes 16"},
        {"nodes 3;at 1s kill n2;at 2s move n1 to n2;at 3s start n2;for 4s", "line 4 counts only in part: a node did"},
        {"nodes 3;at 1s kill n2;at 2s move n1 to n2;at 3s restart n2;for 4s", "only in part: a node did not start"},
        {"nodes 3;at 1s cut between n0 and n1 pairs 1%;for 2s", "nothing: it hits no link; the share"},
        {"nodes 3;at 1s cut between all and all pairs 99%;for 2s", PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_later_turn_of_a_line_keeps_its_place_among_the_lines(void **state)
{
    static const struct example examples[] = {
        {"nodes 6;at 20s start n4;at 10s kill n1..n4 over 10s;at 25s expect n4 gone within 30s",
         "line 2 proves nothing: "},
        {"nodes 4;at 1s kill n1,n2 over 1s;at 2s restart n2;at 12s expect n2 alive;for 13s", PASSES},
        {"nodes 3;modules status topic;at 1s publish n0 a 10 every 1s for 3s;at 3s pause n0 for 1s;"
         "at 8s expect messages 3",
         PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_the_end_of_the_run_is_no_deadline_and_hides_nothing(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;at 1s pause n0 for 20s;at 2s expect n2 dead at n0 within 5m;for 5s", "is not so yet"},
        {"nodes 3;like agent;at 1s event n0 a 60000;at 5s expect refused at n0 within 1m;for 9s", "only a case from"},
        {"nodes 3;at 1s throw \"\" at n0;at 5s expect drop EMPTY within 1m;for 9s", "only a case from"},
    };
    char told[16384];
    (void)state;
    TRY_ALL(examples);
    tell("nodes 3;like agent;at 10s kill n1;for 10500ms", told, sizeof told);
    assert_non_null(strstr(told, "Nothing to judge"));
    assert_null(strstr(told, "crashes"));
}

static void test_a_finding_of_correctness_is_listed_behind_many_others(void **state)
{
    char lines[600] = "nodes 3;never failed n2;at 30s kill n2;for 50s", told[16384];
    (void)state;
    for (unsigned i = 0; i < BR_FINDINGS_MAX; i++)
        strcat(lines, ";at 1s expect n1 dead");
    tell(lines, told, sizeof told);
    assert_non_null(strstr(told, "was told: n2 failed"));
}

static void test_slow_verdicts_and_failed_members_are_no_fault_of_the_engine(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;like agent;at 1s judge n1 t after 50s;at 60s publish n0 t 10;for 3m", PASSES},
        {"nodes 120;like agent;at 1s kill all but n0..n2;for 50s", PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_records_of_every_level_are_seen(void **state)
{
    static const struct example examples[] = {
        {"nodes 2;modules status coord;probe_interval 30s;probe_timeout 25s;latency 6s;"
         "at 0s expect trace coordinate_rejected within 2m",
         PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_the_verdict_is_that_of_the_worst_finding(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;at 1s expect n1 dead;at 2s kill n1;never failed n1;for 40s", "Verdict: correctness"},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_line_that_can_do_nothing_gets_a_warning(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;at 1s put n0 k v", "line 2 proves nothing: its nodes lack the module"},
        {"nodes 3;at 1s event n0 e", "line 2 proves nothing: its nodes lack the module"},
        {"nodes 3;at 1s query n0 q", "line 2 proves nothing: its nodes lack the module"},
        {"nodes 3;modules none;at 1s force-leave n1 by n0", "line 3 proves nothing: its nodes lack the module"},
        {"nodes 3;like agent;node n2 like serf;at 1s publish n2 t", "line 4 proves nothing: its nodes lack the module"},
        {"nodes 3;like agent;node n2 like serf;at 1s publish all t", PASSES},
        {"nodes 3;at 1s key use n0 00112233445566778899aabbccddeeff", "line 2 proves nothing: no engine took it"},
        {"nodes 3;at 1s corrupt 100% of all streams", "line 2 proves nothing: simulated streams"},
        {"nodes 3;at 1s mtu 1 of all streams", "line 2 proves nothing: simulated streams"},
        {"nodes 3;at 1s duplicate 100% of all streams", "line 2 proves nothing: simulated streams"},
        {"nodes 3;at 1s lose 0% of all", "line 2 proves nothing: a fault of the size 0"},
        {"nodes 3;at 1s cpu n1 0s", "line 2 proves nothing: a fault of the size 0"},
        {"nodes 3;at 1s memory n1 0%", "line 2 proves nothing: a fault of the size 0"},
        {"nodes 3;at 1s bandwidth n1 0", "line 2 proves nothing: a fault of the size 0"},
        {"nodes 3;at 1s clock n1 forward 0s", "line 2 proves nothing: a fault of the size 0"},
        {"nodes 3;at 1s wall n1 ahead 0s", "line 2 proves nothing: a fault of the size 0"},
        {"nodes 3;at 1s cpu n1 1ms;at 2s cpu n1 0s;at 1s wall n1 ahead 1s;at 2s wall n1 ahead 0s", PASSES},
        {"nodes 3;bandwidth 1MB;at 1s bandwidth n1 0", PASSES},
        {"nodes 3;at 1s freeze n1 for 5s;at 2s resume n1", "line 3 proves nothing: none of its nodes is paused"},
        {"nodes 3;at 1s pause n1;at 1s suspend n2;at 2s resume n1;at 2s resume n2", PASSES},
        {"nodes 3;like agent;at 1s event n0 x 100kB", "line 3 proves nothing: the engines refused"},
        {"nodes 3;like agent;at 1s event n0 x 100kB;at 1s expect refused at n0", PASSES},
        {"nodes 3;like agent;at 1s put all \"\" v", "line 3 proves nothing: the engines refused"},
        {"nodes 3;like agent;at 1s put n0 k v owned by 0%", "line 3 proves nothing: "},
        {"nodes 3;at 1s delay 2h of n1", "line 2 proves nothing: it was dropped"},
        {"nodes 3;at 1s network latency 2h", "line 2 proves nothing: it was dropped"},
        {"nodes 3;tied n1;at 1s calm", "line 2" IDLE "there are no services"},
        {"nodes 4;node 10% like serf;at 1s calm", "line 2" IDLE "it names no node"},
        {"nodes 4;node 10% gossip_nodes 1;at 1s calm", "line 2" IDLE "it names no node"},
        {"nodes 4;like agent;tied 10%;at 1s calm", "line 3" IDLE "it names no node"},
        {"nodes 3;across loss 100%;at 1s calm", "line 2" IDLE "there is only one zone"},
        {"nodes 3;probe_interval 2s;like agent;at 1s calm", "line 2" IDLE "a later"},
        {"nodes 3;probe_interval 2s;profile wan;at 1s calm", "line 2" IDLE "a later"},
        {"nodes 3;profile wan;like agent;at 1s calm", "line 2" IDLE "a later"},
        {"nodes 3;modules kv;like agent;at 1s calm", "line 2" IDLE "a later"},
        {"nodes 20;group a 10%;group b 10%;at 1s calm", "line 3 counts only in part: equal shares"},
        {"nodes 20;group a 10%;group b 20% but a;at 1s calm", PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_profile_keeps_the_disk_of_an_agent(void **state)
{
    static const struct example examples[] = {
        {"nodes 1;like agent;profile wan;at 1s put n0 k v;at 3s restart all;at 5s expect values k 1", PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_what_harms_no_packet_silences_no_check(void **state)
{
    static const struct example examples[] = {
        {"#overlook;nodes 3;latency 3s;for 40s;at 1s calm", "accuracy: "},
        {"#overlook;nodes 3;latency 3s;for 40s;at 1s calm;mtu 9000", "accuracy: "},
        {"#overlook;nodes 3;latency 3s;duplicate 1%;for 40s;at 1s network duplicate 0%", "accuracy: "},
        {"#overlook;nodes 3;latency 3s;for 40s;at 0s cpu all 0s",
         "proves nothing: a fault of the size 0 changes nothing.\nVerdict: correctness"},
        {"#overlook;nodes 3;latency 1h;without accuracy;without majority;settle 1s;at 3s calm;mtu 9000",
         "convergence: n0"},
        {"#overlook;nodes 3;latency 1h;without accuracy;settle 1s;at 1s network loss 50%;at 2s network loss 0%",
         "convergence: n0"},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_answered_asks_for_the_members_that_were_listed(void **state)
{
    static const struct example examples[] = {
        {"nodes 5;like agent;watch off;begin stopped;at 0s start n0..n3;at 20s pause n3 for 20s;at 20s query n0 q;"
         "at 20001ms start n4 join n1;at 20s expect answered at n0 within 10s",
         "not at n0"},
        {"nodes 5;like agent;begin stopped;at 0s start n0..n3;at 20s pause n3 for 500ms;at 20s query n0 q;"
         "at 20001ms start n4 join n1;at 20s expect answered at n0 within 10s",
         PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_query_on_its_way_is_not_quiet(void **state)
{
    static const struct example examples[] = {
        {"nodes 5;like agent;at 5s query n0 q;at 5s expect quiet at n0", "to tell"},
        {"nodes 3;at 20s partition n1;at 20s leave n1;at 20s expect quiet", PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_answered_judges_the_query_that_was_asked_last(void **state)
{
    static const struct example examples[] = {
        {"nodes 4;like agent;latency 100ms;at 1s query n0 first;at 1150ms kill n3;at 1150ms query n0 last;"
         "at 1151ms expect answered at n0 within 5s",
         "not at n0"},
        {"nodes 4;like agent;at 9s partition n3 for 2s;at 9s query n0 first timeout 10s;at 14s query n0 last;"
         "at 20s expect answered at n0",
         PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_each_observer_needs_a_new_refusal(void **state)
{
    static const struct example examples[] = {
        {"nodes 2;like agent;at 1s event n0 big 100kB;at 3s event n1 big 100kB;at 2s expect refused at all within 2s",
         "proves nothing: only what happened before its time"},
        {"nodes 2;like agent;at 1s event n0 big 100kB;at 3s event all big 100kB;at 2s expect refused at all within 2s",
         PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_settings_that_cannot_work_are_not_blamed_on_the_engine(void **state)
{
    static const struct example examples[] = {
#define LIMITED "Verdict: nothing wrong, but not all was checked"
#define EAGER "nodes 5;probe_interval 100ms;probe_timeout 50ms;gossip_interval 1s;for 10s;at 1s calm;"
        {EAGER "latency 250ms", LIMITED},
        {EAGER "latency 250ms", "gossip has no time to refute"},
        {EAGER "latency 40ms", "Verdict: nothing wrong."},
        {"nodes 5;latency 2s;for 20s;at 1s calm", LIMITED},
        {"nodes 5;latency 1s;for 20s;at 1s calm", "Verdict: nothing wrong."},
        {"nodes 4;begin stopped;members_max 3;at 1s start all over 5s;for 13m", LIMITED},
        {"nodes 4;members_max 4;at 1s calm", "Verdict: nothing wrong."},
        {"nodes 4;node n1 memory_max 100000;at 1s calm", "\"memory_max\" is below"},
        {"nodes 2;begin stopped;stream_timeout 1ms;at 1s start all;for 9s", "a sync takes two"},
        {"nodes 3;detector heartbeat;heartbeat_threshold 500;at 1s calm", "\"heartbeat_threshold\" is below"},
        {"nodes 2;gossip_interval 0;probe_interval 0;at 1s meta n0 x;for 12m", LIMITED},
        {"nodes 2;gossip_interval 20m;probe_interval 0;at 1s meta n0 x;for 12m", PASSES},
        {"nodes 65;node n1 label x;for 215s;at 1s calm", LIMITED},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_the_checks_go_by_the_settings_that_nodes_really_have(void **state)
{
    static const struct example examples[] = {
        {"nodes 5;node all detector heartbeat;heartbeat_rule rounds;heartbeat_rounds 40;at 10s kill n1;for 2m", PASSES},
        {"nodes 5;node n0..n4 detector heartbeat;heartbeat_threshold 500;at 1m calm", "is below 4000"},
        {"nodes 5;heartbeat_threshold 500;at 1s restart all with detector heartbeat;for 1m", "is below 4000"},
        {"nodes 5;detector heartbeat;probe_interval 0;at 1s restart all with detector swim;at 20s kill n1;for 5m",
         "because one does not probe"},
        {"nodes 5;probe_interval 0;node n0..n4 probe_interval 1s;at 1s kill n1;for 1m", PASSES "."},
        {"nodes 3;node n3 probe_timeout 2s;node n3 probe_interval 5s;at 1s replace n1", PASSES},
        {"nodes 3;at 20s restart n1 with probe_timeout 2s;at 10s restart n1 with probe_interval 5s", PASSES},
    };
    static const char *const refused[] = {
        "nodes 3\nat 1s replace n1\nnode n3 probe_interval 600ms\nnode n3 probe_timeout 900ms\n",
        "nodes 3\nat 1s calm\nnode n1 probe_interval 600ms\nnode n1 probe_timeout 900ms\n",
        "nodes 3\nzones 2\nat 1s calm\ngroup zone1 n0\n",
        "nodes 3\nlike agent\nat 1s calm\ntied n1,n9\n",
    };
    (void)state;
    TRY_ALL(examples);
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        struct br_scenario *scenario;
        struct br_scenario_error error;
        assert_int_equal(br_scenario_parse(&scenario, br_bytes(refused[i], strlen(refused[i])), &error), BRUIT_EFORMAT);
        assert_int_equal(error.line, 4);
    }
}

static void test_a_process_inherits_no_lookup_and_no_retry(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;begin stopped;at 0s seed all with all;at 0s start all alone;never joined all", PASSES},
        {"nodes 2;begin stopped;at 1s start n1 join n0;at 3s restart n1 join n0;at 5s start n0 alone;"
         "never joined n1 until 13s;at 13s expect one view within 1s",
         PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_every_action_may_begin_rumours(void **state)
{
    static const struct example examples[] = {
        {"nodes 5;for 701s;at 700s meta n0 v2", PASSES},
        {"nodes 5;begin alone;for 701s;at 1s join n1..n3 to n0;at 699.9s join n4 to n0", PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_check_that_cannot_judge_says_so(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;at 1s calm", "Verdict: nothing wrong."},
        {"nodes 3;at 1s calm", "Nothing to judge for: "},
        {"nodes 3;at 1s kill n1;for 30s", "Verdict: nothing wrong."},
        {"nodes 3;at 1s kill n1;at 1s move n1;for 5s", "neither sound nor down"},
        {"nodes 3;at 1s kill n1;at 1s delay 1ms of n1;for 5s", "neither sound nor down"},
        {"#overlook;nodes 3;latency 3s;for 40s;at 1s calm;loss 2%", "nothing wrong, but not all was checked"},
        {"#overlook;nodes 3;latency 3s;for 40s;at 1s calm;loss 2%", "lose more than 1 %"},
        {"#overlook;nodes 3;latency 3s;for 40s;at 1s calm;loss 11%", "convergence and reunion, because"},
        {"#overlook;nodes 3;latency 3s;for 40s;at 1s calm;mtu 1000", "convergence and reunion, because"},
        {"#overlook;nodes 3;latency 3s;for 40s;at 1s calm;bandwidth 1GiB", "convergence and reunion, because"},
        {"nodes 2;at 1s partition n1 for 5m;at 2m restart all without state alone;for 30m", "but the check spares"},
        {"nodes 3;probe_interval 0;watch off;at 1s kill n2;for 30m", "but without probes"},
        {"nodes 3;at 1s restart n2 with label x;for 30m", "keys or settings keep apart"},
        {"nodes 3;at 1s move n2;for 30m", "spares a clone"},
        {"nodes 3;probe_interval 0;at 1s calm", "Not checked: completeness and minority"},
        {"nodes 3;node n1 delegate_max 3;node n1 delegate_current 3;at 1s calm", "no version of the application"},
        {"#overlook;nodes 3;latency 3s;packet_size_max 1300;node n1 dead_reclaim 4s;for 40s;at 1s calm",
         "The scenario sets dead_reclaim, packet_size_max. "},
        {"nodes 3;without accuracy;at 1s calm", "\": accuracy.\nVerdict: nothing wrong, but not all was checked"},
        {"nodes 3;watch on;latency 1s;for 20s;at 1s calm", "because a round trip takes the whole window"},
        {"nodes 1;like agent;for 5s;at 1s calm", " answers,"}, /* its own service does not count */
        {"nodes 3;at 1s network jitter 1ms;at 5s calm", "while \"network\" made the links worse"},
        {"#overlook;nodes 3;latency 3s;for 40s;at 0s delay 1us of all", "nothing wrong, but not all was checked"},
        {"nodes 3;at 1s duplicate 1% of n2", "The first was the link between n0 and n2, at 1.000 s"},
        {"nodes 3;at 2s clock n1 drift 0.0001%", "The first was n1, at 2.000 s"},
        {"nodes 3;at 1s pause n1 for 1s;at 3s partition n1 for 1s;at 5s suspend n1 for 1s;at 7s freeze n1 for 1s;"
         "at 9s restart n1;settle 1s",
         "Verdict: nothing wrong."},
        {"nodes 3;at 0s seed all with all", "Nothing to judge for: completeness, convergence,"},
        {"nodes 3;at 0s seed all with all", " reunion,"},
        {"nodes 3;at 1s throw x at n0", "can be forged"},
        {"nodes 3;like agent;tls require;at 1s corrupt 1% of n1 for 1s", "do not rely on TLS"},
        {"nodes 65;for 1s;at 0s calm", "more than 64 nodes"},
        {"nodes 3;at 1s partition n1;for 40s", "do not agree at the end, but a fault"},
        {"nodes 3;node n1 label x;at 1s calm;for 40s", "do not agree at the end, but the check waits"},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_paused_node_is_waited_for_and_is_no_witness(void **state)
{
    static const struct example examples[] = {
        {"nodes 5;like agent;at 5s pause n0;at 6s kill n1;at 6s expect n1 dead within 20s",
         "is not so: to n0, n1 is alive; a paused node counts too"},
        {"nodes 5;like agent;at 5s pause n0;at 6s kill n1;at 6s expect n1 dead at n2,n3,n4 within 20s", PASSES},
        {"nodes 5;at 1s pause n1 for 100s;at 2s kill n4;at 2s expect n4 gone within 90s stays 20s;at 20s restart n4;"
         "at 30s kill n4",
         "is not so: to n1, n4 is alive"},
        {"nodes 7;at 1s pause n1 for 60s;at 2s kill n6;at 2s expect n6 dead within 70s;at 61s pause n2,n3 for 30s;"
         "at 61s partition n1",
         "what was expected is not so"},
        {"nodes 4;like agent;at 1s event n0,n1 x 60000;at 5s pause n1 for 5s;at 6s event n0 x 60000;"
         "at 6s expect refused at n0,n1 within 20s",
         "nothing: only what happened before its time"},
        {"nodes 3;at 5s pause n0;at 6s kill n1;at 7s expect n1 alive at n0", "nothing: it is about no other node"},
        {"nodes 3;at 5s pause n0;never failed n1 at n0 from 6s until 9s", "nothing: it is about no other node"},
        {"nodes 3;at 1s expect n1 alive at n0 stays 5s;at 2s pause n0", "part: for some of"},
        {"nodes 3;like agent;at 1s pause n0 for 1s;at 1s put n1 k v;at 1s expect values k 1 within 9s stays 2s",
         PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_warning_names_the_real_reason(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;until decided;at 1s pause n1;never failed n1", "part: \"until decided\" ends the run"},
        {"nodes 3;like agent;at 1s pause n1;at 2s put n1 k v", "nothing: its node is paused"},
        {"nodes 3;at 1s cpu n1 1ms for 1s;at 10s cpu n1 0ms", "line 3 proves nothing: a fault of the size 0"},
        {"nodes 3;at 1s cpu n1 1ms;at 10s cpu n1 0ms", PASSES},
        {"nodes 5;for 10m;until decided;settle 1s;at 1s partition n1;never failed n1", "part: \"until decided\" ends"},
        {"nodes 4;at 1s move n1 to n2;at 2s replace n2 by n3", "part: a node was not replaced"},
        {"nodes 4;at 1s memory n2 100%;at 2s replace n1 by n2", "part: a node did not start"},
        {"nodes 3;like agent;node n1 like serf;at 1s put n0,n1 k v;at 1s expect refused at n1", "Verdict: liveness"},
        {"nodes 3;like agent;node n1 like serf;at 1s put n1 k v", "nothing: its nodes lack the module for it, since"},
        {"nodes 3;keys 000102030405060708090a0b0c0d0e0f;at 1s kill n1;"
         "at 2s key add all 100102030405060708090a0b0c0d0e0f",
         "part: only a running process"},
        {"nodes 4;at 1s clone n1;never failed n4", PASSES},
        {"nodes 3;at 1s kill n1;at 1s clone n1;at 2s start n3;never failed n1 at n3", "nothing: it is about no other"},
        {"nodes 3;at 1s kill n1;at 1s clone n1;at 2s start n3;at 3s expect n1 alive at n3", "nothing: it is about no"},
        {"nodes 3;at 1s replace n1;at 2s clone n1,n2", "nothing: its nodes were replaced"},
        {"nodes 3;like agent;at 1s memory n0 0%;at 2s event n0 a 60000", "line 4 proves nothing: the engines refused"},
        {"nodes 3;zones 2;latency 5ms;across latency 30ms;latency 9ms;at 1s calm", "line 3" IDLE "a later"},
        {"nodes 3;at 1s restart all with probe_interval 600ms over 60s;at 10s restart n2 with probe_timeout 800ms;"
         "at 20s restart n2 with probe_timeout 300ms",
         PASSES},
        {"nodes 3;at 1s restart all with probe_interval 600ms;at 5s replace n1;"
         "at 9s restart n3 with probe_timeout 800ms",
         PASSES},
        {"nodes 4;like agent;tls require;at 5s clone n3;at 6s replace n3;at 7s revoke n3 by n0;at 20s restart n4;"
         "never joined n3 from 9s",
         PASSES},
        {"nodes 3;like agent;tls accept;node n1 like serf;at 1s revoke n2 by n1;at 2s expect refused at n1",
         "line 5 proves nothing: no node has taken"},
        {"nodes 3;at 1s unplug all for 60s;at 2s replace n0;at 3s replace n1;at 4s join n4 to n3;"
         "at 4s expect n4 alive at n3 within 5s",
         PASSES},
        {"nodes 5;at 1s kill n3;at 2s move n1 to n3;at 3s move n2 to n3", "part: a node has not moved"},
        {"nodes 3;at 1s partition all for 20s;at 2s replace n0", PASSES},
        {"nodes 3;until decided;at 1s expect one view;never failed n2 from 5m", "nothing: \"until decided\" ends"},
        {"nodes 65;modules status topic;begin stopped;at 0s start n0..n2;at 1s publish n0 t 10;at 65s stop n0",
         "Verdict: nothing wrong, but"},
        {"nodes 65;modules status topic;begin stopped;at 0s start n0,n1 alone;at 5s publish n0 t 10;at 10s leave n0;"
         "at 10.3s join n1 to n0;for 100s",
         "Verdict: nothing wrong, but"},
        {"nodes 2;at 10.1s clock n1 back 200ms;at 10.6s clock n1 back 20m;at 20s kill n0;for 10m",
         "a clock that stands"},
        {"nodes 2;begin alone;at 10s leave n1;at 10.5s restart n1 alone;at 10.9s leave n1;at 11.1s expect one view",
         "n1 is still leaving"},
        {"nodes 4;at 1s replace n1;at 2s move n2 to n1", "part: a node has not moved"},
        {"nodes 4;at 1s kill n1;at 1s expect n1 dead within 1m;never forgotten n1;settle 1s;until decided",
         "part: \"until decided\" ends"},
        {"nodes 4;at 1s restart n1 join 10%", "part: it names no other node"},
        {"nodes 4;at 1s seed all with 10%", "part: it names no other node"},
        {"nodes 2;like agent;at 5s network latency 10s;at 5s put n0 k v ttl 20s;at 5500ms kill n0;at 6s heal;for 50s",
         PASSES},
        {"nodes 7;seed 8;like agent;begin stopped;at 0s start n0..n5;at 0s start n6 alone;at 5s kill n0..n5;"
         "at 5s memory n1 30% for 1us;at 5s restart n1 join n6",
         "part: a node did not start"},
        {"nodes 3;like agent;at 5s partition n1;at 5s memory n1 100% for 1s;at 5s restart n1 without state alone;"
         "at 7s restart n1 alone;at 8s expect listed n0 gone at n1 stays 30s",
         "part: a node did not start, as when \"memory\" is short; restart it later.\n" PASSES},
        {"nodes 3;begin stopped;at 1s start n0 join n3;at 2s clone n1", "part: it names no other node that exists"},
        {"nodes 3;at 1s partition all;at 2s heal;at 3s replace n1", "nothing: it hits no link"},
        {"nodes 3;for 5s;at 1s expect n0 alive stays 20s", "part: the run ends before \"stays\""},
        {"nodes 2;like agent;at 1s clone n1;at 2s kill n0,n1;at 3s restart n2 without state alone;at 20s query n2 q;"
         "at 20s expect answered at n2 within 5s",
         "line 7 proves nothing: "},
        {"nodes 3;like agent;begin alone;at 1s put all k v owned by n0", "part: the engines refused some"},
        {"nodes 3;like agent;at 5s move n1;at 60s calm;settle 10s", "the check spares a clone, and a node after"},
        {"nodes 9;seed 6;corrupt 20%;at 1s meta all x;at 5s restart all over 20s;for 60s", PASSES},
        {"nodes 3;at 1s expect n1 dead;at 2s restart n1,n2 with probe_interval 600ms over 1s;"
         "at 5s restart n1 with probe_timeout 900ms",
         "Verdict: refused"},
        {"nodes 3;like agent;at 5s event n0 x 5000;at 5s pause n0 for 1m;at 5s expect refused at n0 within 2s;for 10s",
         "line 5 proves nothing: none of its observers"},
        {"nodes 4;at 0s kill n1;at 1s cpu n1 1s;at 2s cpu n1 0s;at 3s restart n1;settle 10s",
         "line 3 proves nothing: no process runs on its nodes while it lasts.\n" PASSES "."},
        {"nodes 4;at 0s kill n1;at 1s cpu n1 1ms;at 2s cpu n1 0s for 3s;at 3s restart n1", PASSES ", but"},
        {"nodes 4;zones 4;at 1s clone zone1", PASSES},
        {"nodes 4;zones 4;at 1s join n0 to zone1;at 5s replace n1", PASSES},
        {"nodes 3;at 1s throw \"x\" at n0 from n3;at 2s replace n1", "part: it names no other node"},
        {"nodes 3;at 1s clone n1;at 9s restart n2 without state alone;at 9s expect one view", "to n2, n0 is unknown"},
        {"nodes 2;like agent;begin stopped;at 0s start n0 alone;at 1s event n0 x;at 60s start n1;"
         "at 60s expect heard x at n1 within 40s",
         "Verdict: liveness"},
        {"nodes 3;at 1s network loss 0%", "nothing: the links have that setting"},
        {"nodes 3;like agent;at 1s memory n1 99% for 2s;at 2s restart n1", "part: a node did not start"},
        {"nodes 3;until decided;at 1s kill n1;at 1s expect n0 alive", "nothing: \"until decided\" ends the run"},
        {"nodes 5;like agent;tls require;at 30s certify n4;at 30s revoke n4 by n4 key;for 90s", PASSES},
        {"nodes 3;like agent;at 1s replace n1;at 2s restart n1", "nothing: its nodes were replaced"},
        {"nodes 3;like agent;for 9s;at 1s move n2;at 1s partition n2;at 2s publish n0 news 9", "nothing is owed to"},
        {"nodes 3;like agent;for 9s;at 1s partition n2;at 2s publish n0 news 9", "the delivery of topics. n2 lacks"},
        {"nodes 4;like agent;latency 100ms;at 9900ms publish n3 t 10;for 9950ms", "the delivery of topics. n0 lacks"},
        {"nodes 4;like agent;at 1s judge n1 t after 70s;at 2s publish n0 t 10;settle 1m", "a slow \"judge\" begins"},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_word_out_of_its_place_is_not_its_own_correction(void **state)
{
    struct br_scenario *scenario;
    struct br_scenario_error error;
    (void)state;
    assert_int_not_equal(
        br_scenario_parse(&scenario, br_bytes_text("at 1s expect n1 dead within 1s within 0s"), &error), 0);
    assert_non_null(strstr(error.text, "a second time"));
}

static void test_a_setting_that_a_later_line_takes_back_is_refused(void **state)
{
    static const struct example examples[] = {
        {"nodes 5;nodes 3;at 1s calm", "line 1" IDLE "a later line sets the same"},
        {"nodes 3;loss 1%;latency 1ms;loss 0%;at 1s calm", "line 2" IDLE "a later line sets the same"},
        {"nodes 3;probe_interval 2s;probe_interval 3s;at 1s calm", "line 2" IDLE "a later line sets the same"},
        {"nodes 3;node n1 probe_interval 2s;node n1,n2 probe_interval 3s", "line 2" IDLE "a later line sets"},
        {"nodes 3;node n1,n2 probe_interval 2s;node n1 probe_interval 3s;node n2 gossip_nodes 2;at 1s calm", PASSES},
        {"nodes 3;like agent;node n1 like serf;node n1 like serf", "line 3" IDLE "a later line sets"},
        {"nodes 3;modules kv;modules status;at 1s calm", "line 2" IDLE "a later line sets the same"},
        {"nodes 3;probe_interval 2s;gossip_nodes 2;profile wan;at 1s calm", "line 2" IDLE "a later"},
        {"nodes 3;zones 2;across loss 1%;across loss 0%;at 1s calm", "line 3" IDLE "a later line"},
        {"nodes 3;zones 2;across latency 9ms;loss 1%;at 1s calm", "line 4 counts only in part: it stands behind"},
        {"nodes 3;zones 2;loss 1%;across latency 9ms;latency 1ms;at 1s calm", PASSES},
        {"nodes 3;like agent;profile wan;modules kv;group a n1;group b n2;without keys;without bounds;at 1s calm",
         PASSES},
        {"nodes 3;settle 0s;at 1s calm", "line 2" IDLE "\"settle 0\""},
        {"nodes 3;across loss 50%;at 1s calm", "line 2" IDLE "there is only one zone"},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_warning_comes_exactly_where_a_line_has_done_less_than_it_says(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;like agent;at 1s put n0 k v;at 2s expect values kk 0", "line 4 proves nothing: no line writes"},
        {"nodes 3;like agent;at 3s put n0 k v;at 2s expect values k 0", PASSES},
        {"nodes 3;like agent;at 2s expect messages 0", "line 3 proves nothing: no line publishes"},
        {"nodes 3;like agent;at 1s put n0 k v;at 2s put n1 k w if absent", "nothing: the key has a value"},
        {"nodes 3;like agent;begin alone;at 1s put n0 k v owned by n1", "nothing: its node does not know the owner"},
        {"nodes 3;like agent;at 1s event n0,n1 x 100kB;at 2s event n2 x 100kB;at 1s expect refused at n1",
         "line 4 proves nothing: the engines refused"},
        {"nodes 3;like agent;node n2 like serf;at 1s keep n2 1m 1MB", "line 4 proves nothing: its nodes are like Serf"},
        {"nodes 3;like agent;tls off;node n2 like serf;at 1s certify n2", "line 5 proves nothing: its nodes are like"},
        {"nodes 3;at 1s pause n1 for 2s;at 2s meta n1 x", "line 3 proves nothing: its node is paused"},
        {"nodes 3;at 1s leave n2;at 1s expect one view", "is not so: n2 is still leaving or stopping"},
        {"nodes 3;like agent;at 1s leave n2;at 1s expect one view within 10s stays 5s", PASSES},
        {"nodes 3;like agent;latency 100ms;at 1s put n2 k v;at 1s stop n2;at 1s expect one view within 1m stays 5s",
         PASSES},
        {"nodes 3;at 5s kill n2;at 5s kill n0;never failed n2 at n0 from 5s", "line 4 proves nothing: "},
        {"nodes 2;like agent;at 5s query n0 q;at 6s leave n1;at 10s expect answered at n0 within 1m;for 1m", PASSES},
        {"nodes 3;like agent;begin alone;at 5s query n0 q;at 6s join n1,n2 to n0;at 30s expect answered at n0",
         "line 6 proves nothing: "},
        {"nodes 3;like agent;at 5s replace n1;at 6s unplug n1", "line 4 proves nothing: its nodes were replaced"},
        {"nodes 3;like agent;at 5s replace n1;at 6s cut of n1", "line 4 proves nothing: its nodes were replaced"},
        {"nodes 3;like agent;at 5s replace n1;at 6s cut of n1,n3 for 1s", PASSES},
        {"nodes 3;like agent;retry_interval 0;at 1s calm", "Not checked: reunion"},
        {"nodes 3;like agent;at 5s leave n1;at 5001ms put n1 k v", "line 4 proves nothing: its node is leaving"},
        {"nodes 65;at 1s expect n1 alive at n0 stays 8s;at 5020ms pause n0 for 50ms;for 10s", "part: for some of"},
        {"nodes 3;like agent;at 1s event n0 x 100kB;at 4s expect refused at n0,n1 within 10s;"
         "at 5s restart n1 after 1ms",
         "is not so: not at n1"},
        {"nodes 3;like agent;profile wan;at 85800ms restart n0 at new address;at 85850ms kill n1", PASSES},
        {"nodes 3;at 1s replace n1 by n1", "line 2 proves nothing: it names no other node"},
        {"nodes 3;begin stopped;at 1s start n0,n1;never failed n2", "nothing: it is about no other node that has run"},
        {"nodes 3;begin stopped;at 1s start n0,n1;at 5s start n2;never failed n2", PASSES},
        {"nodes 3;like agent;for 5s;at 1s publish n0 t every 1s for 9s", "part: the run ends before its last"},
        {"nodes 3;like agent;for 5s;at 1s publish n0 t every 1s for 4s", PASSES},
        {"nodes 3;like agent;at 1s put n0 k v owned by n1,n2", "part: it takes only the first"},
        {"nodes 3;at 1s replace n0 by n1,n2", "part: it takes only the first"},
        {"nodes 70;like agent;for 21s;at 5s clog of n2 for 10060ms;at 5s pause n2 for 10020ms;at 6s kill n1;"
         "at 12s expect n1 gone stays 8s",
         "is not so: to n2, n1 is alive; a paused node counts too"},
        {"nodes 3;like agent;at 1s clone n1;at 2s start n3;at 10s freeze n2;at 10s kill n2;at 10s expect one view",
         "expected is not so: "},
        {"nodes 3;like agent;at 1s clone n1;at 5s query n0 q;at 5s expect answered at n0 within 5s", PASSES},
        {"nodes 3;at 1s kill n1;at 2s cpu n1 1s for 2s;at 5s start n1", "line 3 proves nothing: no process runs"},
        {"nodes 3;at 1s kill n1;at 2s cpu n1 1ms for 5s;at 5s start n1", PASSES},
        {"nodes 3;at 1s kill n1;at 2s clock n1 forward 1h", "line 3 proves nothing: no process runs"},
        {"nodes 3;at 1s kill n1;at 2s clock n1 forward 1h;at 5s start n1", PASSES},
        {"nodes 3;like agent;at 1s move n1 to n1;never failed n1;for 15s", "line 3 proves nothing: none"},
        {"nodes 3;at 1s kill n1;at 1s suspend n1 for 5s", PASSES},
        {"nodes 2;begin alone;at 1s pause n1 for 2s;at 2s join n1 to n0;at 4s expect n1 alive at n0", PASSES},
        {"nodes 3;at 1s leave n1,n2;never left n2 at n1 from 1001ms", "Verdict: correctness"},
        {"nodes 3;at 1s throw \"GET / HTTP/1.1\" at n1;at 2s kill n1;at 3s expect drop FOREIGN_HTTP at n1", PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_key_that_is_written_twice_is_not_checked(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;like agent;at 1s put n0 k v;at 2s put n1 k w", "first such write is that of line 4"},
        {"nodes 3;like agent;at 1s put all k v", LIMITED},
        {"nodes 3;like agent;at 1s put n0 k v;at 2s put n1 kk v", PASSES "."},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_query_without_an_answer_names_who_owes_it(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;like agent;at 1s pause n2 for 1s;at 1s query n0 q;at 1500ms expect answered at n0",
         "not at n0, which lacks the answer of n2"},
    };
    (void)state;
    TRY_ALL(examples);
}

static void test_a_mistake_names_its_line_and_what_cannot_be_seen(void **state)
{
    static const char text[] = "nodes 3\nat 1s kill n1\0";
    struct br_scenario *scenario;
    struct br_scenario_error error;
    (void)state;
    assert_int_not_equal(br_scenario_parse(&scenario, br_bytes(text, sizeof text - 1), &error), 0);
    assert_non_null(strstr(error.text, "NUL byte"));
    assert_int_not_equal(br_scenario_parse(&scenario, br_bytes_text("nodes 3\ngroup far n7"), &error), 0);
    assert_int_equal(error.line, 2);
}

static void test_a_node_that_has_left_forgets_its_members(void **state)
{
    static const struct example examples[] = {
        {"nodes 3;like agent;at 1s leave n2;at 5s restart n2 alone;never joined n0 at n2 from 5s", PASSES},
        {"nodes 3;modules none;at 1s leave n2;at 5s restart n2 alone;never joined n0 at n2 from 5s", PASSES},
        {"nodes 3;like agent;at 1s stop n2;at 5s restart n2 alone;at 5s expect one view within 5s", PASSES},
    };
    (void)state;
    TRY_ALL(examples);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_fault_ends_only_what_it_began),
        cmocka_unit_test(test_a_pause_ends_with_its_process),
        cmocka_unit_test(test_a_fault_that_was_ended_does_not_come_back),
        cmocka_unit_test(test_a_run_lasts_for_its_lines_or_says_that_it_does_not),
        cmocka_unit_test(test_a_failed_expectation_says_what_counts),
        cmocka_unit_test(test_a_lasting_finding_is_listed_once),
        cmocka_unit_test(test_a_new_host_is_a_host_like_the_others),
        cmocka_unit_test(test_a_network_line_changes_one_thing_and_heal_ends_it),
        cmocka_unit_test(test_an_expectation_is_judged_between_the_looks_too),
        cmocka_unit_test(test_a_later_line_leaves_an_earlier_one_in_force),
        cmocka_unit_test(test_an_expectation_needs_somebody_who_could_disappoint_it),
        cmocka_unit_test(test_a_later_turn_of_a_line_keeps_its_place_among_the_lines),
        cmocka_unit_test(test_the_end_of_the_run_is_no_deadline_and_hides_nothing),
        cmocka_unit_test(test_a_finding_of_correctness_is_listed_behind_many_others),
        cmocka_unit_test(test_slow_verdicts_and_failed_members_are_no_fault_of_the_engine),
        cmocka_unit_test(test_records_of_every_level_are_seen),
        cmocka_unit_test(test_the_verdict_is_that_of_the_worst_finding),
        cmocka_unit_test(test_lists_are_judged_as_a_user_reads_them),
        cmocka_unit_test(test_what_came_before_its_time_meets_an_expectation_only_with_a_warning),
        cmocka_unit_test(test_a_line_that_is_carried_out_in_part_gets_a_warning),
        cmocka_unit_test(test_a_line_that_can_do_nothing_gets_a_warning),
        cmocka_unit_test(test_a_profile_keeps_the_disk_of_an_agent),
        cmocka_unit_test(test_what_harms_no_packet_silences_no_check),
        cmocka_unit_test(test_answered_asks_for_the_members_that_were_listed),
        cmocka_unit_test(test_a_query_on_its_way_is_not_quiet),
        cmocka_unit_test(test_answered_judges_the_query_that_was_asked_last),
        cmocka_unit_test(test_each_observer_needs_a_new_refusal),
        cmocka_unit_test(test_settings_that_cannot_work_are_not_blamed_on_the_engine),
        cmocka_unit_test(test_the_checks_go_by_the_settings_that_nodes_really_have),
        cmocka_unit_test(test_a_process_inherits_no_lookup_and_no_retry),
        cmocka_unit_test(test_every_action_may_begin_rumours),
        cmocka_unit_test(test_a_check_that_cannot_judge_says_so),
        cmocka_unit_test(test_a_paused_node_is_waited_for_and_is_no_witness),
        cmocka_unit_test(test_a_warning_names_the_real_reason),
        cmocka_unit_test(test_a_word_out_of_its_place_is_not_its_own_correction),
        cmocka_unit_test(test_a_setting_that_a_later_line_takes_back_is_refused),
        cmocka_unit_test(test_a_warning_comes_exactly_where_a_line_has_done_less_than_it_says),
        cmocka_unit_test(test_a_key_that_is_written_twice_is_not_checked),
        cmocka_unit_test(test_a_query_without_an_answer_names_who_owes_it),
        cmocka_unit_test(test_a_mistake_names_its_line_and_what_cannot_be_seen),
        cmocka_unit_test(test_a_node_that_has_left_forgets_its_members),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
