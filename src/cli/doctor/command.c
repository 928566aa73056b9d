/*
 * bruit doctor: finds faults in the cluster, as far as one agent can see them; see exam.h.
 *
 * Each check prints a line when it is done. The findings come at the end, the most serious first, with their meaning
 * and what to do. A healthy cluster of any kind must have no findings. So results that may be accidental are checked
 * again, and faults that are over do not count.
 */
#include "cli/doctor/exam.h"

#include "agent/log/console.h"
#include "cli/member.h"
#include "text/quote.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

/* Scripts can tell findings from an agent that does not answer. */
#define EXIT_FINDINGS 2

/* Longer lists of names are cut: `bruit members` has them all. */
#define NAMED_MAX 5

/* An orderly leave is over sooner. */
#define LEAVING_SECONDS 6

struct options {
    struct br_agent_flags agent;
    const char *format;
};

static const struct br_flag flags[] = {
    BR_FORMAT_FLAG(struct options),
    BR_AGENT_FLAGS,
};
static const size_t flag_count = sizeof flags / sizeof flags[0];

static void help(struct br_blob *out)
{
    br_blob_text(out, "Usage: bruit doctor [options]\n\n"
                      "  Finds faults in the cluster: members that do not answer, or in one direction\n"
                      "  only, blocked UDP, addresses that nobody can reach, name conflicts, different\n"
                      "  keys, starved processes. It says what each finding means and how to fix it.\n\n"
                      "  It sees the cluster through one agent, so also ask the agent of a member that\n"
                      "  has a problem. With a Serf agent it finds less. Exit code 0: no findings; 2:\n"
                      "  findings; 1: the agent could not be asked.\n\n"
                      "Options:\n\n");
    br_flags_help(flags, flag_count, out);
}

/* ------------------------------------------------------------------ patients */

struct br_patient *br_doctor_patient(struct br_doctor *doctor, struct bruit_bytes name)
{
    for (size_t i = 0; i < doctor->count; i++)
        if (br_bytes_equal(br_bytes_string(doctor->patients[i].name), name))
            return &doctor->patients[i];
    return NULL;
}

bool br_patient_is(const struct br_patient *patient, const char *status)
{
    return strcmp(patient->status, status) == 0;
}

static struct br_patient *add_patient(struct br_doctor *doctor, struct bruit_bytes name)
{
    struct br_patient *patient = &doctor->patients[doctor->count++];
    *patient = (struct br_patient){.is_self = false};
    (void)snprintf(patient->name, sizeof patient->name, "%.*s", (int)name.size, (const char *)name.data);
    return patient;
}

static bool no_answer(struct br_doctor *doctor)
{
    (void)snprintf(doctor->session.why, sizeof doctor->session.why,
                   "the agent sent an invalid answer");
    return false;
}

bool br_doctor_list(struct br_doctor *doctor)
{
    struct bruit_bytes object;
    struct br_member member;
    struct br_tag_set tags;
    struct br_reader r;
    uint32_t count;
    if (br_session_call(&doctor->session, "members", br_bytes(NULL, 0)) != 0 ||
        br_session_read(&doctor->session, &object) != 0)
        return false;
    if (!br_members_open(object, &r, &count) || count > object.size)
        return no_answer(doctor);
    void *larger = realloc(doctor->patients, (doctor->count + count + 1) * sizeof *doctor->patients);
    if (larger == NULL)
        return no_answer(doctor);
    doctor->patients = larger;
    for (size_t i = 0; i < doctor->count; i++)
        doctor->patients[i].status[0] = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (!br_member_read(&r, &member, &tags))
            return no_answer(doctor);
        struct br_patient *patient = br_doctor_patient(doctor, member.name);
        if (patient == NULL)
            patient = add_patient(doctor, member.name);
        br_member_address(&member, patient->address);
        (void)snprintf(patient->status, sizeof patient->status, "%.*s", (int)member.status.size,
                       (const char *)member.status.data);
    }
    return true;
}

/* ------------------------------------------------------------------ telling */

void br_doctor_found_text(struct br_doctor *doctor, enum br_trouble trouble, struct bruit_bytes who)
{
    struct br_blob *found = &doctor->found[trouble];
    if (doctor->named[trouble]++ >= NAMED_MAX)
        return;
    br_blob_text(found, found->size > 0 ? ", " : "");
    br_quote_plain(found, who);
}

/* Once each, however often it was seen. */
void br_doctor_found(struct br_doctor *doctor, enum br_trouble trouble, const struct br_patient *patient)
{
    char name[BR_LOG_SHOWN_MAX], who[sizeof name + sizeof patient->address + 4];
    (void)snprintf(who, sizeof who, "%s (%s)", br_log_shown(br_bytes_string(patient->name), name),
                   patient->address);
    if (strstr(br_blob_string(&doctor->found[trouble]), who) == NULL)
        br_doctor_found_text(doctor, trouble, br_bytes_string(who));
}

void br_doctor_done(struct br_doctor *doctor, const char *name, enum br_check result, const char *format, ...)
{
    static const char *const shown[] = {"ok", "WRONG", "skipped"};
    static const char *const words[] = {"ok", "wrong", "skipped"};
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (!br_wants_json()) {
        br_say("%-8s %-8s %s", shown[result], name, text);
        return;
    }
    br_json_item(&doctor->checks);
    br_json_open(&doctor->checks, '{');
    br_json_name(&doctor->checks, "check");
    br_json_text(&doctor->checks, br_bytes_string(name));
    br_json_name(&doctor->checks, "result");
    br_json_text(&doctor->checks, br_bytes_string(words[result]));
    br_json_name(&doctor->checks, "text");
    br_json_text(&doctor->checks, br_bytes_string(text));
    br_json_close(&doctor->checks, '}');
}

static void finish_list(struct br_doctor *doctor, int trouble)
{
    if (doctor->named[trouble] > NAMED_MAX)
        br_blob_printf(&doctor->found[trouble], " and %u more",
                       (unsigned)(doctor->named[trouble] - NAMED_MAX));
}

static void say_findings(struct br_doctor *doctor, unsigned count)
{
    if (count == 0) {
        br_say("\n"
               "No faults found, as far as this agent can tell.");
        return;
    }
    br_say("\n%u finding%s:", count, count == 1 ? "" : "s, the most serious first");
    for (int i = 0; i < BR_TROUBLE_COUNT; i++)
        if (doctor->named[i] > 0)
            br_say("\n%s: %s\n  means  %s\n  do     %s", br_blob_string(&doctor->found[i]),
                   br_troubles[i].what, br_troubles[i].means, br_troubles[i].act);
}

static void write_pair(struct br_json *json, const char *name, const char *text)
{
    br_json_name(json, name);
    br_json_text(json, br_bytes_string(text));
}

static void say_json(struct br_doctor *doctor, unsigned count)
{
    struct br_json *json = &doctor->checks;
    br_json_close(json, ']');
    br_json_name(json, "healthy");
    br_json_bool(json, count == 0);
    br_json_name(json, "findings");
    br_json_open(json, '[');
    for (int i = 0; i < BR_TROUBLE_COUNT; i++) {
        if (doctor->named[i] == 0)
            continue;
        br_json_item(json);
        br_json_open(json, '{');
        write_pair(json, "id", br_troubles[i].id);
        write_pair(json, "who", br_blob_string(&doctor->found[i]));
        write_pair(json, "what", br_troubles[i].what);
        write_pair(json, "means", br_troubles[i].means);
        write_pair(json, "do", br_troubles[i].act);
        br_json_close(json, '}');
    }
    br_json_close(json, ']');
    br_json_close(json, '}');
    br_say_json(json);
}

static int tell(struct br_doctor *doctor)
{
    unsigned count = 0;
    for (int i = 0; i < BR_TROUBLE_COUNT; i++) {
        finish_list(doctor, i);
        count += doctor->named[i] > 0;
    }
    if (br_wants_json())
        say_json(doctor, count);
    else
        say_findings(doctor, count);
    return count == 0 ? 0 : EXIT_FINDINGS;
}

/* ------------------------------------------------------------------ checks of what any agent tells */

/* A text of the answer to "stats", such as serf: {encrypted: "true"}. */
static struct bruit_bytes stat_of(struct bruit_bytes object, const char *section, const char *key)
{
    struct bruit_bytes map, value;
    struct br_reader r;
    if (!br_mp_find(object, br_bytes_string(section), &map) || !br_mp_find(map, br_bytes_string(key), &value))
        return br_bytes(NULL, 0);
    br_reader_init(&r, value);
    return br_mp_read_bytes(&r);
}

static bool meet_agent(struct br_doctor *doctor)
{
    struct bruit_bytes object;
    if (!br_doctor_list(doctor) || br_session_call(&doctor->session, "stats", br_bytes(NULL, 0)) != 0 ||
        br_session_read(&doctor->session, &object) != 0)
        return false;
    struct bruit_bytes version = stat_of(object, "runtime", "version");
    struct br_patient *self = br_doctor_patient(doctor, stat_of(object, "agent", "name"));
    doctor->is_ours = version.size > 6 && memcmp(version.data, "bruit ", 6) == 0;
    doctor->is_encrypted = br_bytes_equal(stat_of(object, "serf", "encrypted"), br_bytes_text("true"));
    if (self == NULL)
        return no_answer(doctor);
    self->is_self = true;
    br_doctor_done(doctor, "agent", BR_CHECK_OK, "%s at %s, %s", self->name, self->address,
                   doctor->is_ours ? "a bruit agent" : "a Serf agent: fewer checks");
    return true;
}

static unsigned count_status(const struct br_doctor *doctor, const char *status)
{
    unsigned count = 0;
    for (size_t i = 0; i < doctor->count; i++)
        count += br_patient_is(&doctor->patients[i], status);
    return count;
}

/* Who is leaving is given the time for it. */
static bool check_members(struct br_doctor *doctor)
{
    for (int second = 0; second < LEAVING_SECONDS && count_status(doctor, "leaving") > 0; second++) {
        (void)nanosleep(&(struct timespec){.tv_sec = 1}, NULL);
        if (!br_doctor_list(doctor))
            return false;
    }
    for (size_t i = 0; i < doctor->count; i++)
        if (br_patient_is(&doctor->patients[i], "leaving"))
            br_doctor_found(doctor, BR_TROUBLE_LEAVING, &doctor->patients[i]);
    unsigned failed = count_status(doctor, "failed"), leaving = count_status(doctor, "leaving");
    br_doctor_done(doctor, "members", failed + leaving == 0 ? BR_CHECK_OK : BR_CHECK_WRONG,
                   "%u alive, %u leaving, %u left, %u failed", count_status(doctor, "alive"), leaving,
                   count_status(doctor, "left"), failed);
    return true;
}

/* ------------------------------------------------------------------ the command */

/* An agent of Serf's may tell an answer to a ping after the ping's end. */
static void ignore_record(struct bruit_bytes object)
{
    (void)object;
}

static int examine(struct br_doctor *doctor)
{
    doctor->session.on_record = ignore_record;
    br_json_open(&doctor->checks, '{');
    br_json_name(&doctor->checks, "checks");
    br_json_open(&doctor->checks, '[');
    if (!meet_agent(doctor) || !check_members(doctor) || !br_doctor_check_memory(doctor) ||
        !br_doctor_check_answers(doctor) || !br_doctor_check_keys(doctor) || !br_doctor_check_views(doctor))
        return br_error("Error asking the agent: %s", doctor->session.why);
    return tell(doctor);
}

static int run(int argc, char **argv)
{
    struct options options = {.format = NULL};
    struct br_doctor doctor = {.count = 0};
    int rest;
    int code = br_parse_flags(&br_command_doctor, flags, flag_count, &options, argc, argv, &rest);
    if (code >= 0)
        return code;
    if (!br_check_format(options.format))
        return 1;
    if (argc > rest)
        return br_misused(&br_command_doctor, "Too many command line arguments: it takes none.");
    if (!br_connect(&doctor.session, &options.agent))
        return 1;
    doctor.where = options.agent;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    code = examine(&doctor);
    br_session_close(&doctor.session);
    for (int i = 0; i < BR_TROUBLE_COUNT; i++)
        br_blob_release(&doctor.found[i]);
    br_blob_release(&doctor.checks.out);
    free(doctor.patients);
    return code;
}

const struct br_command br_command_doctor = {
    .name = "doctor",
    .synopsis = "Finds faults in the cluster and says how to fix them",
    .run = run,
    .help = help,
    .flags = flags,
    .flag_count = sizeof flags / sizeof flags[0],
};
