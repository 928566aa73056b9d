/* bruit doctor: collects findings, and writes checks and findings as text and JSON; see checks.h. */
#include "cli/doctor/checks.h"

/* A finding lists this many subjects and counts the others. */
#define SUBJECTS_MAX 5

_Static_assert(BR_FAULT_COUNT <= 32, "br_doctor_peer.faults has one bit for each fault");

void br_doctor_add_finding(struct br_doctor *doctor, enum br_fault fault, const char *format, ...)
{
    BR_ASSERT(fault < BR_FAULT_COUNT);
    struct br_doctor_finding *finding = &doctor->findings[fault];
    struct br_blob subject = BR_BLOB_EMPTY;
    if (finding->count++ >= SUBJECTS_MAX)
        return;
    BR_BLOB_FORMAT(&subject, format);
    br_blob_text(&finding->subjects, finding->count > 1 ? ", " : "");
    br_quote_plain(&finding->subjects, br_blob_bytes(&subject));
    br_blob_release(&subject);
}

void br_doctor_add_peer_finding(struct br_doctor *doctor, enum br_fault fault, struct br_doctor_peer *peer)
{
    BR_ASSERT(peer != NULL);
    if ((peer->faults & 1u << fault) == 0)
        br_doctor_add_finding(doctor, fault, "%.*s (%s)", BR_PRINT_BYTES(peer->member->name),
                              peer->member->address);
    peer->faults |= 1u << fault;
}

unsigned br_doctor_count_faults(const struct br_doctor *doctor)
{
    unsigned count = 0;
    for (int i = 0; i < BR_FAULT_COUNT; i++)
        count += doctor->findings[i].count > 0;
    return count;
}

bool br_doctor_report_check(struct br_doctor *doctor, const char *name, enum br_check result,
                            const char *format, ...)
{
    static const char *const text_results[] = {"ok", "WRONG", "skipped"};
    static const char *const json_results[] = {"ok", "wrong", "skipped"};
    struct br_cli *cli = doctor->cli;
    struct br_blob text = BR_BLOB_EMPTY;
    BR_ASSERT(result <= BR_CHECK_SKIPPED);
    BR_BLOB_FORMAT(&text, format);
    br_cli_line(cli, "%-8s %-8s %s", text_results[result], name, br_blob_string(&text));
    br_cli_print_progress(cli);
    br_json_object(&cli->json, NULL);
    br_json_string(&cli->json, "check", name);
    br_json_string(&cli->json, "result", json_results[result]);
    br_json_text(&cli->json, "text", br_blob_bytes(&text));
    br_json_close(&cli->json);
    br_blob_release(&text);
    return true;
}

static void write_finding(struct br_cli *cli, const struct br_fault_text *fault,
                          struct br_doctor_finding *finding)
{
    BR_ASSERT(fault->id != NULL);
    if (finding->count > SUBJECTS_MAX)
        br_blob_printf(&finding->subjects, " and %u more", finding->count - SUBJECTS_MAX);
    const char *subjects = br_blob_string(&finding->subjects);
    br_cli_line(cli, "\n%s: %s\n  means  %s\n  do     %s", subjects, fault->what, fault->means,
                fault->advice);
    br_json_object(&cli->json, NULL);
    br_json_string(&cli->json, "id", fault->id);
    br_json_string(&cli->json, "who", subjects);
    br_json_string(&cli->json, "what", fault->what);
    br_json_string(&cli->json, "means", fault->means);
    br_json_string(&cli->json, "do", fault->advice);
    br_json_close(&cli->json);
}

void br_doctor_report_findings(struct br_doctor *doctor)
{
    struct br_cli *cli = doctor->cli;
    unsigned count = br_doctor_count_faults(doctor);
    if (count == 0)
        br_cli_line(cli, "\nNo faults found, as far as this agent can tell.");
    else
        br_cli_line(cli, "\n%u finding%s:", count, count == 1 ? "" : "s, the most serious first");
    if (count == 0 && doctor->is_isolated)
        br_cli_line(cli,
                    "But it is alone, so the network was not tested. `bruit join ADDRESS` joins a cluster.");
    br_json_close(&cli->json);
    br_json_bool(&cli->json, "healthy", count == 0);
    br_json_array(&cli->json, "findings");
    for (int i = 0; i < BR_FAULT_COUNT; i++)
        if (doctor->findings[i].count > 0)
            write_finding(cli, &br_faults[i], &doctor->findings[i]);
}
