/*
 * The result of an experiment, described once and printed in four formats.
 *
 * A report has a title, the configuration, tables, charts and notes. An experiment fills it without knowing the
 * format: text for a terminal (aligned tables, curves of block characters), JSON, CSV, or one HTML page that needs no
 * network.
 *
 *     struct br_report *report = br_report_new("spread", "How a rumour reaches everybody");
 *     br_report_set_number(report, "seed", 7);
 *     br_report_set(report, "loss", "%g %%", 2.0);
 *     br_report_print_head(report, stdout);                  before the run: its configuration
 *     struct br_sheet *sheet = br_report_sheet(report, "summary", "What it took");
 *     br_sheet_column(sheet, "nodes", "nodes", 0);
 *     br_sheet_column(sheet, "rounds", "rounds", 2);
 *     br_sheet_number(sheet, 1000);
 *     br_sheet_number(sheet, 17.9);                          a row is complete when it has all its columns
 *     struct br_chart *chart = br_report_chart(report, "informed", "Who has heard", "round", "share");
 *     struct br_line *line = br_chart_line(chart, "push", BR_LINE_SOLID);
 *     br_line_point(line, 0, 0.001);
 *     br_report_print_text(report, stdout);
 *
 * All texts are copied. The returned pointers are valid as long as the report and are never NULL: reports are small,
 * and if there is no memory for one, the program ends with an error message.
 */
#ifndef BR_SIM_REPORT_DOCUMENT_H
#define BR_SIM_REPORT_DOCUMENT_H

#include <bruit/types.h>

#include <stdio.h>

struct br_report;
struct br_sheet;
struct br_chart;
struct br_line;

enum br_line_style {
    BR_LINE_SOLID,  /* what was measured */
    BR_LINE_DASHED, /* what theory says */
    BR_LINE_DOTS,   /* points that belong to no curve */
};

/* `name` is a word for machines, `title` a line for people. */
struct br_report *br_report_new(const char *name, const char *title);
void br_report_free(struct br_report *report);

/* The configuration, in the order in which it is to be read. Seeds and revisions belong here. */
void br_report_set(struct br_report *report, const char *key, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void br_report_set_number(struct br_report *report, const char *key, double value);

/* A sentence below everything: what the numbers leave out, where a formula comes from. */
void br_report_note(struct br_report *report, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Makes the last note the verdict, with which a page begins. */
void br_report_mark_verdict(struct br_report *report);
/* The run was stopped before its end. */
void br_report_mark_partial(struct br_report *report);
bool br_report_is_partial(const struct br_report *report);

/* A table. `name` is for machines (and unique), `caption` for people. */
struct br_sheet *br_report_sheet(struct br_report *report, const char *name, const char *caption);

/* All columns come before the first cell. `decimals` 0 to 9 for numbers, -1: as many as it takes (%g). */
void br_sheet_column(struct br_sheet *sheet, const char *name, const char *heading, int decimals);
/* A column only for JSON and CSV, so that tables for people stay narrow. Such columns come last. */
void br_sheet_data_column(struct br_sheet *sheet, const char *name);
/* The next cell of the row; a number that is not finite is shown as "-" and is null in JSON. */
void br_sheet_number(struct br_sheet *sheet, double value);
void br_sheet_text(struct br_sheet *sheet, const char *format, ...) __attribute__((format(printf, 2, 3)));

struct br_chart *br_report_chart(struct br_report *report, const char *name, const char *title,
                                 const char *x_label, const char *y_label);
/* The x axis in decades: for sizes. */
void br_chart_log_x(struct br_chart *chart);
/* The same for the y axis: for rare events. */
void br_chart_log_y(struct br_chart *chart);
/* Leaves the chart out of the text. */
void br_chart_skip_terminal(struct br_chart *chart);
/* One curve; its points in rising order of x. */
struct br_line *br_chart_line(struct br_chart *chart, const char *name, enum br_line_style style);
void br_line_point(struct br_line *line, double x, double y);

/*
 * Writes the report: 0, or BRUIT_EIO when the file took no more. The head is the title and the configuration;
 * the text is all the rest, so that a command prints the head before it starts and the text when it is done.
 * JSON, CSV and HTML are always whole.
 */
int br_report_print_head(const struct br_report *report, FILE *out);
int br_report_print_text(const struct br_report *report, FILE *out);
int br_report_print_json(const struct br_report *report, FILE *out);
int br_report_print_csv(const struct br_report *report, FILE *out);
int br_report_print_html(const struct br_report *report, FILE *out);

/*
 * One table, or "curves", as plain CSV without comments. Each row ends with `commit` and `command`, so that rows of
 * many runs can be put together. Returns BRUIT_ENOENT if the report has no such table.
 */
int br_report_print_table(const struct br_report *report, const char *name, const char *commit,
                          const char *command, FILE *out);
/* The notes that begin with "Warning" or "Not checked", one a line. CSV has no place for them. */
void br_report_print_warnings(const struct br_report *report, FILE *out);
/* The name of table number `index`, "curves" included; NULL past the last. */
const char *br_report_table_name(const struct br_report *report, size_t index);

/* As br_report_print_html() into a new file. On failure `why` says which sentence to print. */
int br_report_write_html(const struct br_report *report, const char *path, char *why, size_t why_size);

#endif
