/* What notes ban, what a member reports of them, trials, and the check of new files (docs/spec/wire/tls.md). */
#include "codec/tls/report.h"
#include "engine/engine.h"
#include "engine/tls/state.h"
#include "engine/tls/view.h"
#include "engine/tls_stand_in.h"

#define VERDICTS (BR_REPORT_HAS_NOTE | BR_REPORT_NOTE_VOID)
#define OUTCOMES (BR_REPORT_TRIAL_PASSED | BR_REPORT_TRIAL_FAILED)

static struct br_tls_report report;

static void hear_report(struct world *world, uint32_t node, const struct bruit_event *event)
{
    static uint8_t bytes[BR_REPORT_SIZE_MAX];
    struct bruit_query_answer answer;
    (void)world, (void)node;
    if (bruit_query_answer_read(event, &answer) != 0)
        return;
    memcpy(bytes, answer.payload.data, answer.payload.size);
    assert_int_equal(br_tls_report_decode(&report, br_bytes(bytes, answer.payload.size)), 0);
}

/* n0 asks itself. Returns whether it has answered. */
static bool try_to_ask(const uint8_t *mark, const char *name)
{
    uint8_t question[MARK + 16];
    struct br_writer out;
    br_writer_init(&out, question, sizeof question);
    br_write_bytes(&out, br_bytes(mark, MARK));
    br_write_bytes(&out, bruit_text(name));
    struct bruit_bytes asked = bruit_text("n0");
    struct bruit_query_params params = {.struct_size = sizeof params,
                                        .name = bruit_text(BR_TLS_QUERY),
                                        .payload = br_writer_bytes(&out),
                                        .nodes = &asked,
                                        .node_count = 1,
                                        .timeout = 100 * MS,
                                        .is_direct = true};
    report = (struct br_tls_report){.mode = BRUIT_TLS_OFF};
    w->hears = hear_report;
    (void)bruit_query_start(w->nodes[0].engine, &params, &(uint32_t){0}, w->now);
    world_settle(w, 0);
    world_run(w, 3 * MS);
    return report.mode != BRUIT_TLS_OFF;
}

static uint8_t ask(const uint8_t *mark, const char *name)
{
    assert_true(try_to_ask(mark, name));
    return report.flags;
}

static struct note undo_of(uint8_t authority, const struct note *note)
{
    return order_of(authority, (struct br_order){.lift = BR_LIFT_ALL, .lifted = {note->id, MARK}});
}

static struct note readmission_of(const char *name, uint64_t valid_from)
{
    return order_of(ROOT, (struct br_order){.name = bruit_text(name), .lift = BR_LIFT_NAME, .valid_from = valid_from});
}

static struct note ban_of_key(uint8_t authority, uint32_t key)
{
    return order_of(authority, (struct br_order){.marks = mark_of(key)});
}

static int load(struct note note)
{
    return bruit_tls_load(w->nodes[0].engine, br_bytes(note.id, MARK), br_bytes(note.bytes, note.size));
}

static bool admits_key(uint32_t key)
{
    return visit("p", certificate_of("p", key));
}

/* ---- taking and loading ---- */

static void test_what_is_no_note_is_neither_taken_nor_loaded(void **state)
{
    struct note cut = ban_of("gone");
    (void)state;
    cluster(1);
    for (cut.size -= 2; cut.size > 0; cut.size--) /* only the provider misses the chain */
        assert_true(offer(0, cut) == BRUIT_EFORMAT && load(cut) == BRUIT_EFORMAT);
    assert_false(br_tls_note_at(w->nodes[0].engine, 0, &(struct br_tls_note_view){0}));
}

static void test_a_damaged_note_from_the_disk_is_reported_bans_nobody_and_yields_to_a_sound_copy(void **state)
{
    const struct note ban = ban_of_key(ROOT, PEER_KEY);
    (void)state;
    add_member();
    assert_int_equal(load(forged(ban)), 0);
    trust(0, ROOT, 0);
    assert_int_equal(world_traced(w, 0, "a stored revocation cannot be verified"), 1);
    assert_true(status_of(0).notes == 0 && admits_key(PEER_KEY));
    assert_int_equal(offer(0, forged(ban)), BRUIT_EKEY);
    give(0, ban);
    assert_true(status_of(0).notes == 1 && !admits_key(PEER_KEY));
    assert_false(br_tls_note_at(w->nodes[0].engine, 1, &(struct br_tls_note_view){0}));
}

/* The engine or its provider lacks memory just when TLS is switched on. */
static void test_a_stored_note_comes_in_force_soon_after_a_shortage(void **state)
{
    struct test_memory *memory = &w->nodes[add_member()].memory;
    (void)state;
    for (int is_provider = 0; is_provider <= 1; is_provider++) {
        restart(0);
        assert_int_equal(load(crl_of(ROOT, ROOT, 1, 0, PEER_KEY)), 0);
        memory->fail_at = is_provider ? 0 : memory->count + 1;
        stand_ins[0].has_no_memory = is_provider;
        trust(0, ROOT, 0);
        assert_int_equal(status_of(0).notes, 0);
        world_run(w, is_provider ? 5 * S : 0);
        stand_ins[0].has_no_memory = false;
        world_run(w, S);
        assert_true(status_of(0).notes == 1 && !admits_key(PEER_KEY));
    }
}

static void test_a_note_takes_one_allocation_and_another_only_if_the_list_is_full(void **state)
{
    struct note note = ban_of("gone");
    (void)state;
    add_member();
    assert_int_equal(load(note), 0);
    for (uint32_t count = 1; count < 70; count++) {
        uint64_t due = world_stats(w, 0).allocations + 1 + (w->nodes[0].engine->tls->note_capacity == count);
        br_store_u32(note.id, count);
        assert_int_equal(load(note), 0);
        assert_int_equal(world_stats(w, 0).allocations, due);
    }
}

/* A disk that has failed to delete may have more than a member keeps. */
static void test_a_start_loads_twice_the_limits_and_no_more(void **state)
{
    static uint8_t padded[BRUIT_TLS_NOTE_SIZE_MAX];
    struct note note = crl_of(ROOT, ROOT, 1, 0, PEER_KEY);
    (void)state;
    add_member();
    memcpy(padded, note.bytes, note.size);
    for (int is_large = 0; is_large <= 1; is_large++) {
        uint32_t most = 2 * (is_large ? BRUIT_TLS_NOTES_SIZE_MAX / BRUIT_TLS_NOTE_SIZE_MAX : BRUIT_TLS_NOTES_MAX);
        restart(0);
        for (uint32_t i = 0; i <= most; i++) {
            br_store_u32(note.id, i);
            assert_int_equal(bruit_tls_load(w->nodes[0].engine, br_bytes(note.id, MARK),
                                            br_bytes(padded, is_large ? sizeof padded : note.size)),
                             i < most ? 0 : BRUIT_EFULL);
        }
    }
}

/* ---- CRLs ---- */

static struct br_tls_note_view view_of(const struct note *note)
{
    struct br_tls_note_view view;
    for (size_t i = 0; br_tls_note_at(w->nodes[0].engine, i, &view); i++)
        if (memcmp(view.id, note->id, MARK) == 0)
            return view;
    return (struct br_tls_note_view){.id = NULL};
}

/* By date, then by number, then by bytes. Only under the same authority is the older one deleted. */
static void test_the_newest_crl_of_an_issuer_counts_whichever_comes_first_and_whatever_authority_it_names(void **state)
{
    static const struct {
        uint8_t issued, number, serial;
    } rising[] = {{1, 1, 13}, {1, 1, 14}, {1, 2, 12}, {2, 0, 11}};
    (void)state;
    bruit_config_standard_modules(&w->config);
    add_member();
    for (size_t newer = 1; newer < COUNT_OF(rising); newer++)
        for (size_t older = 0; older < newer; older++)
            for (unsigned way = 0; way < 4; way++) {
                bool is_across = way >= 2;
                const struct note crls[2] = {
                    crl_of(is_across ? MIDDLE : ROOT, MIDDLE, rising[older].issued, rising[older].number,
                           rising[older].serial),
                    crl_of(ROOT, MIDDLE, rising[newer].issued, rising[newer].number, rising[newer].serial)};
                restart(0);
                trust(0, ROOT, MIDDLE);
                give(0, crls[way % 2]);
                give(0, crls[1 - way % 2]);
                assert_true(admits_key(rising[older].serial) && !admits_key(rising[newer].serial));
                assert_int_equal(ask(crls[0].id, "") & VERDICTS, is_across ? BR_REPORT_NOTE_VOID : 0);
                assert_int_equal(ask(crls[1].id, "") & VERDICTS, BR_REPORT_HAS_NOTE);
                assert_true(view_of(&crls[0]).is_replaced == is_across && !view_of(&crls[1]).is_replaced);
            }
}

static void test_the_undo_of_a_crl_holds_for_its_copy_under_another_authority(void **state)
{
    const struct note copies[2] = {crl_of(ROOT, MIDDLE, 1, 0, PEER_KEY), crl_of(MIDDLE, MIDDLE, 1, 0, PEER_KEY)};
    (void)state;
    bruit_config_standard_modules(&w->config);
    add_member();
    trust(0, ROOT, MIDDLE);
    give(0, copies[0]);
    give(0, copies[1]);
    give(0, crl_of(ROOT, ROOT, 9, 0, 99)); /* newer, but of another issuer */
    assert_false(admits_key(PEER_KEY));
    give(0, undo_of(MIDDLE, &copies[1]));
    assert_true(admits_key(PEER_KEY) && !admits_key(99));
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(ask(copies[i].id, "") & VERDICTS, BR_REPORT_NOTE_VOID);
        assert_true(view_of(&copies[i]).lift == BR_LIFT_ALL && !view_of(&copies[i]).is_replaced);
    }
    trust(0, ROOT, 0);
    assert_false(admits_key(PEER_KEY));
}

/* ---- whom a note ends ---- */

static void test_a_revoked_member_has_left_with_heartbeats_too(void **state)
{
    (void)state;
    w->config.detector = BRUIT_DETECTOR_HEARTBEAT;
    cluster(3);
    give(0, ban_of("n2"));
    world_run(w, 100 * MS);
    assert_true(world_state(w, 0, 2) == BRUIT_LEFT && world_state(w, 1, 2) == BRUIT_LEFT);
}

/* n1 is the new host already, and the old one has a connection from another address. */
static void test_a_readmission_ends_the_old_hosts_connection_and_spares_the_new_host(void **state)
{
    struct certificate old = certificate_of("n1", PEER_KEY);
    (void)state;
    cluster(2);
    old.valid_from--;
    int line = greet("n1", old);
    give(0, readmission_of("n1", stand_ins[1].own.valid_from));
    assert_int_equal(world_state(w, 0, 1), BRUIT_ALIVE);
    world_run(w, S);
    assert_int_equal(refusal_on(line), BR_REFUSAL_REVOKED);
    assert_true(world_state(w, 0, 1) == BRUIT_ALIVE && status_of(1).key_id == status_of(0).key_id);
}

static bool has_n1_failed(const struct world *world)
{
    return world_state(world, 0, 1) == BRUIT_DEAD;
}

static void test_only_a_readmitted_name_moves_at_once_from_a_failed_host_to_a_new_one(void **state)
{
    for (int is_readmitted = 0; is_readmitted <= 1; is_readmitted++) {
        cluster(2);
        world_cut(w, 0, 1, true);
        assert_true(world_wait(w, has_n1_failed, 60 * S));
        world_kill(w, 1);
        world_cut(w, 0, 1, false);
        give(0, readmission_of(is_readmitted ? "n1" : "other", 100));
        w->nodes[1].config.advertise = w->nodes[1].addr = world_addr(8, 8, 888);
        restart(1);
        trust(1, ROOT, 0);
        assert_int_equal(world_join(w, 1, 0), 0);
        world_run(w, 100 * MS);
        assert_int_equal(world_state(w, 0, 1), is_readmitted ? BRUIT_ALIVE : BRUIT_DEAD);
        end(state);
        begin(state);
    }
}

/* ---- reports ---- */

/* Each step gives one note. `verdicts` has a letter for each note so far: it holds, or is void. */
static void test_a_report_says_whether_what_a_note_orders_holds(void **state)
{
    struct br_order far = {.name = bruit_text("a"), .pattern = bruit_text("{name}.far")};
    struct br_order far_readmission = far, again = {.name = bruit_text("a"), .nonce = bruit_text("another series..")};
    far_readmission.lift = BR_LIFT_NAME;
    far_readmission.valid_from = 300;
    const struct note ban = ban_of("a"), second_ban = order_of(ROOT, again), key_ban = ban_of_key(ROOT, 9);
    const struct note early = readmission_of("a", 100), late = readmission_of("a", 200);
    const struct note empty = order_of(ROOT, (struct br_order){0});
    const struct {
        const char *verdicts;
        struct note note;
    } stories[][6] = {
        {{"v", order_of(ROOT, far)}, {"hh", ban}},
        {{"h", key_ban}, {"vh", undo_of(ROOT, &key_ban)}, {"vhh", empty}},
        {{"h", ban}, {"hh", second_ban}, {"hhv", undo_of(ROOT, &ban)}, {"vvhh", undo_of(ROOT, &second_ban)}},
        {{"h", early}, {"vh", late}, {"hvh", undo_of(ROOT, &late)}, {"vvhh", undo_of(ROOT, &early)}},
        {{"v", order_of(ROOT, far_readmission)}, {"vh", readmission_of("b", 400)}, {"vhh", early}, {"vhvh", ban}},
        {{"h", undo_of(ROOT, &ban)}, {"hv", ban}}};
    (void)state;
    bruit_config_standard_modules(&w->config);
    add_member();
    for (size_t story = 0; story < COUNT_OF(stories); story++) {
        restart(0);
        trust(0, ROOT, 0);
        for (size_t step = 0; stories[story][step].verdicts != NULL; step++) {
            char verdicts[8] = {0};
            assert_int_equal(ask(stories[story][step].note.id, "") & VERDICTS, 0);
            give(0, stories[story][step].note);
            for (size_t i = 0; i <= step; i++) {
                uint8_t flags = ask(stories[story][i].note.id, "") & VERDICTS;
                verdicts[i] = (char)(flags == BR_REPORT_HAS_NOTE ? 'h' : flags == BR_REPORT_NOTE_VOID ? 'v' : '?');
            }
            assert_string_equal(verdicts, stories[story][step].verdicts);
        }
    }
}

static void assert_seen(size_t place, uint32_t key, uint8_t flags)
{
    assert_true(report.seen.size > place * BR_REPORT_SEEN_SIZE);
    assert_memory_equal(report.seen.data + place * BR_REPORT_SEEN_SIZE, mark_of(key).data, MARK);
    assert_int_equal(report.seen.data[place * BR_REPORT_SEEN_SIZE + MARK], flags);
}

static void test_a_report_lists_eight_keys_and_first_the_asked_one_if_another_name_has_had_it(void **state)
{
    (void)state;
    bruit_config_standard_modules(&w->config);
    cluster(1);
    assert_true(visit("other", certificate_of("other", 99)));
    for (uint32_t key = 11; key <= 20; key++)
        assert_true(admits_key(key));
    for (size_t is_shared = 0; is_shared <= 1; is_shared++) {
        ask(mark_of(is_shared ? 99 : 11).data, "P");
        assert_int_equal(report.seen.size, 8 * BR_REPORT_SEEN_SIZE);
        for (size_t place = is_shared; place < 8; place++)
            assert_seen(place, (uint32_t)(20 + is_shared - place), 0);
    }
    assert_seen(0, 99, BR_SEEN_SHARED);
}

/* The flag makes `bruit revoke -crl` force a member to leave, so a member that does not know leaves it out. */
static void test_a_peers_key_is_reported_and_not_as_banned_whichever_allocation_fails(void **state)
{
    (void)state;
    bruit_config_standard_modules(&w->config);
    struct test_memory *memory = &w->nodes[add_member()].memory;
    memory->has_failed = true;
    for (uint64_t nth = 1; memory->has_failed; nth++) {
        restart(0);
        trust(0, ROOT, 0);
        give(0, ban_of_key(ROOT, 99));
        int line = greet("p", certificate_of("p", PEER_KEY));
        memory->has_failed = false;
        memory->fail_at = memory->count + nth;
        send_frame(line, BR_CONTROL_UPDATE, update_of(NULL, NULL, 0));
        memory->fail_at = 0;
        bool was_admitted = is_open(line);
        hang_up(line);
        assert_false(ask(mark_of(0).data, "p") & BR_REPORT_SAW_BANNED);
        assert_int_equal(report.seen.size, was_admitted ? BR_REPORT_SEEN_SIZE : 0);
    }
}

static void test_a_report_has_no_expiries_if_the_provider_knows_none(void **state)
{
    (void)state;
    bruit_config_standard_modules(&w->config);
    cluster(1);
    ask(mark_of(0).data, "");
    assert_true(report.expiries.size == 0 && report.authorities.size == BR_REPORT_AUTHORITY_SIZE);
    assert_int_equal(report.seconds_left, UINT32_MAX); /* more than 136 years */
}

/* ---- trials ---- */

static uint8_t trial_mark[MARK];

static uint8_t ask_for_trial(uint64_t id)
{
    br_store_u64(trial_mark + BR_TRIAL_ID_AT, id);
    return ask(trial_mark, "") & OUTCOMES;
}

static uint8_t run_trial(uint64_t id)
{
    assert_int_equal(ask_for_trial(id), 0);
    world_run(w, 50 * MS);
    return ask_for_trial(id);
}

/* No connection comes about by itself afterwards. */
static void quiet_cluster(uint32_t count)
{
    bruit_config_standard_modules(&w->config);
    w->config.probe_interval = 0;
    w->config.push_pull_interval = 0;
    cluster(count);
}

static void test_a_trial_visits_up_to_eight_live_members_and_passes_only_if_all_admit_it(void **state)
{
    (void)state;
    quiet_cluster(10);
    for (uint32_t live = 10; live >= 8; live--) {
        uint64_t before = status_of(0).handshakes;
        assert_int_equal(run_trial(live), BR_REPORT_TRIAL_PASSED);
        assert_int_equal(status_of(0).handshakes - before, live > 8 ? 8 : live - 1);
        world_leave(w, live - 1, S);
        world_run(w, 3 * S);
        world_kill(w, live - 1);
    }
    for (uint32_t odd = 1; odd < 7; odd++) {
        stand_ins[odd].own.issuer = OTHER_ROOT;
        assert_int_equal(run_trial(100 + odd), BR_REPORT_TRIAL_FAILED);
        stand_ins[odd].own.issuer = ROOT;
    }
    assert_int_equal(run_trial(1), BR_REPORT_TRIAL_PASSED);
}

static void test_a_member_runs_one_trial_at_a_time_and_none_for_its_latest_four_ids(void **state)
{
    (void)state;
    quiet_cluster(2);
    uint64_t before = w->connections;
    assert_int_equal(run_trial(0), 0);
    assert_int_equal(ask((uint8_t[MARK]){[BR_TRIAL_ID_AT - 1] = 1, [MARK - 1] = 1}, "") & OUTCOMES, 0);
    for (uint64_t id = 1; id <= 5; id++)
        assert_int_equal(run_trial(id), BR_REPORT_TRIAL_PASSED);
    for (uint64_t id = 2; id <= 5; id++)
        assert_int_equal(ask_for_trial(id), BR_REPORT_TRIAL_PASSED);
    assert_int_equal(w->connections - before, 5);
    w->nodes[1].dial_error = BRUIT_ETIMEOUT;
    assert_true(run_trial(1) == 0 && run_trial(6) == 0);
    world_run(w, w->config.stream_timeout);
    assert_int_equal(ask_for_trial(1), BR_REPORT_TRIAL_FAILED);
    assert_int_equal(w->connections - before, 6);
}

static void test_a_trial_ends_and_passes_only_after_all_handshakes_whichever_allocation_fails(void **state)
{
    struct test_memory *memory = &w->nodes[0].memory;
    unsigned failures = 0;
    (void)state;
    quiet_cluster(3);
    memory->has_failed = true;
    for (uint64_t nth = 1; memory->has_failed; nth++) {
        uint64_t before = status_of(0).handshakes;
        memory->has_failed = false;
        memory->fail_at = memory->count + nth;
        br_store_u64(trial_mark + BR_TRIAL_ID_AT, nth);
        (void)try_to_ask(trial_mark, "");
        world_run(w, 50 * MS);
        memory->fail_at = 0;
        (void)ask_for_trial(nth); /* the first question may have been lost */
        world_run(w, 50 * MS);
        uint8_t outcome = ask_for_trial(nth);
        assert_true(outcome == BR_REPORT_TRIAL_FAILED ? memory->has_failed
                                                      : outcome != 0 && status_of(0).handshakes == before + 2);
        failures += outcome == BR_REPORT_TRIAL_FAILED;
    }
    assert_true(failures > 0);
}

/* ---- new files ---- */

static struct stand_in files;

static void draft_files(uint32_t key, uint32_t issuer, uint64_t valid_from, uint8_t second_authority)
{
    init_stand_in(&files, certificate_of("n0", key));
    files.own.issuer = issuer;
    files.own.valid_from = valid_from;
    files.trusted[1] = second_authority;
}

static const char *check_files(const char *pattern)
{
    const char *wrong = bruit_tls_check_notes(w->nodes[0].engine, &files.provider, pattern);
    return wrong != NULL ? wrong : "fine";
}

static void assert_says(const char *sentence, const char *part)
{
    if (strstr(sentence, part) == NULL)
        fail_msg("\"%s\" lacks \"%s\"", sentence, part);
}

/* n0 itself has the key 1, from the second 100. The notes of OTHER_ROOT rest. */
static void load_notes_for_new_files(void)
{
    const struct note undone = ban_of_key(ROOT, 12);
    const struct note notes[] = {ban_of_key(ROOT, 10),
                                 crl_of(ROOT, ROOT, 1, 0, 11),
                                 undone,
                                 undo_of(ROOT, &undone),
                                 crl_of(OTHER_ROOT, OTHER_ROOT, 1, 0, 13),
                                 forged(ban_of_key(ROOT, 14)),
                                 readmission_of("n0", 100)};
    restart(0);
    for (size_t i = 0; i < COUNT_OF(notes); i++)
        assert_int_equal(load(notes[i]), 0);
}

/* Any other member may have missed an undo, and must run to learn of it. */
static void test_files_that_the_notes_ban_are_refused_in_good_standing_and_otherwise_warned_of(void **state)
{
    enum { GOOD, STARTING, BANNED, SHUT_OUT, STANDINGS };
    static const struct {
        uint32_t key, valid_from;
        uint8_t second_authority;
        const char *pattern, *says;
    } cases[] = {{2, 100, 0, PATTERN, NULL},
                 {10, 100, 0, PATTERN, "has been revoked"},
                 {11, 100, 0, PATTERN, "has been revoked"},
                 {12, 100, 0, PATTERN, NULL},
                 {13, 100, 0, PATTERN, NULL},
                 {13, 100, OTHER_ROOT, PATTERN, "has been revoked"},
                 {14, 100, 0, PATTERN, NULL},
                 {2, 99, 0, PATTERN, "is older than"},
                 {2, 99, 0, "n0.test", NULL},
                 {10, 99, 0, PATTERN, "has been revoked"}};
    (void)state;
    add_member();
    draft_files(10, ROOT, 100, 0);
    assert_string_equal(check_files(PATTERN), "fine"); /* it has no notes */
    for (int standing = 0; standing < STANDINGS; standing++) {
        load_notes_for_new_files();
        stand_ins[0].own.key = standing == BANNED ? 10 : 1;
        stand_ins[0].own.valid_from = standing == SHUT_OUT ? 99 : 100;
        if (standing != STARTING)
            trust(0, ROOT, 0);
        uint32_t in_force = status_of(0).notes;
        for (size_t i = 0; i < COUNT_OF(cases); i++) {
            const char *says = cases[i].says, *warning = says != NULL ? says : "our certificate";
            size_t before = world_traced(w, 0, warning);
            draft_files(cases[i].key, ROOT, cases[i].valid_from, cases[i].second_authority);
            assert_says(check_files(cases[i].pattern), says != NULL && standing == GOOD ? says : "fine");
            assert_int_equal(world_traced(w, 0, warning) - before, says != NULL && standing != GOOD);
        }
        assert_int_equal(status_of(0).notes, in_force);
    }
}

static void test_files_may_drop_an_intermediate_with_notes_only_together_with_its_certificate(void **state)
{
    (void)state;
    add_member();
    trust(0, ROOT, MIDDLE);
    draft_files(2, MIDDLE, 100, 0);
    assert_string_equal(check_files(PATTERN), "fine");
    give(0, ban_of_key(MIDDLE, 10));
    assert_says(check_files(PATTERN), "lacks the intermediate");
    draft_files(2, MIDDLE, 100, MIDDLE);
    assert_string_equal(check_files(PATTERN), "fine");
    draft_files(10, ROOT, 100, 0); /* the ban ends with its authority */
    assert_string_equal(check_files(PATTERN), "fine");
}

static void test_no_files_pass_unchecked_whichever_allocation_fails(void **state)
{
    struct test_memory *memory = &w->nodes[add_member()].memory;
    (void)state;
    load_notes_for_new_files();
    trust(0, ROOT, 0);
    draft_files(13, ROOT, 99, OTHER_ROOT);
    memory->has_failed = true;
    for (uint64_t nth = 1; memory->has_failed; nth++) {
        size_t in_use = memory->in_use;
        memory->has_failed = false;
        memory->fail_at = memory->count + nth;
        const char *wrong = check_files(PATTERN);
        assert_says(wrong, memory->has_failed ? "out of memory" : "has been revoked");
        assert_int_equal(memory->in_use, in_use);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_what_is_no_note_is_neither_taken_nor_loaded),
        TEST(test_a_damaged_note_from_the_disk_is_reported_bans_nobody_and_yields_to_a_sound_copy),
        TEST(test_a_stored_note_comes_in_force_soon_after_a_shortage),
        TEST(test_a_note_takes_one_allocation_and_another_only_if_the_list_is_full),
        TEST(test_a_start_loads_twice_the_limits_and_no_more),
        TEST(test_the_newest_crl_of_an_issuer_counts_whichever_comes_first_and_whatever_authority_it_names),
        TEST(test_the_undo_of_a_crl_holds_for_its_copy_under_another_authority),
        TEST(test_a_revoked_member_has_left_with_heartbeats_too),
        TEST(test_a_readmission_ends_the_old_hosts_connection_and_spares_the_new_host),
        TEST(test_only_a_readmitted_name_moves_at_once_from_a_failed_host_to_a_new_one),
        TEST(test_a_report_says_whether_what_a_note_orders_holds),
        TEST(test_a_report_lists_eight_keys_and_first_the_asked_one_if_another_name_has_had_it),
        TEST(test_a_peers_key_is_reported_and_not_as_banned_whichever_allocation_fails),
        TEST(test_a_report_has_no_expiries_if_the_provider_knows_none),
        TEST(test_a_trial_visits_up_to_eight_live_members_and_passes_only_if_all_admit_it),
        TEST(test_a_member_runs_one_trial_at_a_time_and_none_for_its_latest_four_ids),
        TEST(test_a_trial_ends_and_passes_only_after_all_handshakes_whichever_allocation_fails),
        TEST(test_files_that_the_notes_ban_are_refused_in_good_standing_and_otherwise_warned_of),
        TEST(test_files_may_drop_an_intermediate_with_notes_only_together_with_its_certificate),
        TEST(test_no_files_pass_unchecked_whichever_allocation_fails),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
