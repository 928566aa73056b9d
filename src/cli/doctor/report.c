/* bruit doctor: writes checks and findings as text and JSON; see checks.h. */
#include "cli/doctor/checks.h"

bool br_doctor_report_check(struct br_doctor *doctor, const char *name, enum br_check result, const char *format, ...)
{
    static const char *const text_results[] = {"ok", "WRONG", "wait", "skipped"};
    static const char *const json_results[] = {"ok", "wrong", "wait", "skipped"};
    struct br_cli *cli = doctor->cli;
    struct br_blob text = BR_BLOB_EMPTY;
    BR_ASSERT(result <= BR_CHECK_SKIPPED);
    BR_BLOB_FORMAT(&text, format);
    br_cli_line(cli, "%-8s %-8s %s", text_results[result], name, br_blob_string(&text));
    br_cli_print_progress(cli);
    br_json_object(&cli->json, NULL);
    /* Scripts know the check of the history as "memory". */
    br_json_string(&cli->json, "check", strcmp(name, "history") == 0 ? "memory" : name);
    br_json_string(&cli->json, "result", json_results[result]);
    br_json_text(&cli->json, "text", br_blob_bytes(&text));
    br_json_close(&cli->json);
    br_blob_release(&text);
    return true;
}

void br_doctor_report_note(struct br_doctor *doctor, const char *id, struct br_blob *who, const char *what)
{
    struct br_cli *cli = doctor->cli;
    br_cli_line(cli, "Note: %s: %s.", br_blob_string(who), what);
    br_json_object(&cli->json, NULL);
    br_json_string(&cli->json, "id", id);
    br_json_text(&cli->json, "who", br_blob_bytes(who));
    br_json_string(&cli->json, "what", what);
    br_json_close(&cli->json);
}

void br_doctor_report_findings(struct br_doctor *doctor)
{
    struct br_cli *cli = doctor->cli;
    br_json_close(&cli->json);
    br_doctor_report_zones(doctor);
    br_doctor_report_tree(doctor);
    br_json_close(&cli->json);
    br_diagnosis_conclude(doctor->diagnosis, &cli->json);
    unsigned count = br_diagnosis_count(doctor->diagnosis);
    unsigned warnings = 0;
    for (int i = 0; i < BR_FAULT_COUNT; i++)
        warnings += doctor->diagnosis->findings[i].count > 0 && br_fault_is_warning(i);
    if (count == 0 && warnings > 0)
        br_cli_line(cli, "\n%u warning%s:", warnings, warnings == 1 ? "" : "s");
    else if (count == 0)
        br_cli_line(cli, "\nNo faults found, as far as this agent can tell.");
    else
        br_cli_line(cli, "\n%u finding%s:", count, count == 1 ? "" : "s, the most serious first");
    for (int i = 0; i < BR_FAULT_COUNT; i++) {
        struct br_doctor_finding *finding = &doctor->diagnosis->findings[i];
        if (finding->count == 0)
            continue;
        br_cli_line(cli, "\n%s%s: %s", br_fault_is_warning(i) ? "Warning: " : "", br_blob_string(&finding->subjects),
                    br_faults[i].what);
        for (const char *line = br_blob_string(&finding->details), *end; (end = strchr(line, '\n')) != NULL;
             line = end + 1)
            br_cli_line(cli, "         %.*s", (int)(end - line), line);
        br_cli_line(cli, "  means  %s\n  do     %s", br_faults[i].means, br_faults[i].advice);
    }
    if (count == 0 && doctor->diagnosis->is_isolated)
        br_cli_line(cli, "%s is alone, so the network was not tested. `bruit join ADDRESS` joins a cluster.",
                    warnings > 0 ? "\nThis agent" : "But it");
}
