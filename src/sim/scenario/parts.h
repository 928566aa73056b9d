/*
 * The declarations shared by the files of the parser: parse.c (lines), settings.c, keys.c (the
 * engine's keys and the links), acts.c (actions), wants.c (expectations), sets.c (who is in a set).
 */
#ifndef BR_SIM_SCENARIO_PARTS_H
#define BR_SIM_SCENARIO_PARTS_H

#include "sim/scenario/words.h"

/* One form of statement: `read` takes what stands behind the word. */
struct br_form {
    const char *name;
    const char *usage;   /* the whole statement */
    const char *meaning; /* one line */
    void (*read)(struct br_words *w, struct br_statement *s);
    uint32_t number; /* for `read` */
};

/* What happens (`at TIME VERB ...`). */
extern const struct br_form br_forms_act[];
extern const size_t br_forms_act_count;
/* What is expected (`at TIME expect ...`, `never ...`): for the usage only. */
extern const struct br_form br_forms_want[];
extern const size_t br_forms_want_count;

/* Reads the statement behind `at TIME`; `s` has its time and line. */
void br_read_act(struct br_words *w, struct br_statement *s);
void br_read_expect(struct br_words *w, struct br_statement *s);
void br_read_never(struct br_words *w, struct br_statement *s);

/* What stands behind `put` (writes.c). */
void br_read_put(struct br_words *w, struct br_statement *s);

/* What stands behind the setting `tls`, and behind its verbs (tls/words.c). */
void br_read_tls_setting(struct br_words *w);
void br_read_tls(struct br_words *w, struct br_statement *s);
void br_read_certify(struct br_words *w, struct br_statement *s);
void br_read_trust(struct br_words *w, struct br_statement *s);
void br_read_revoke(struct br_words *w, struct br_statement *s);
void br_read_unrevoke(struct br_words *w, struct br_statement *s);

/* A line that is a setting of any kind; false when its first word names none. */
bool br_read_setting(struct br_words *w);
/* The settings of settings.c, without the engine's keys and those of links. */
extern const size_t br_setting_count;
size_t br_setting_names(const char **names, size_t most);
const char *br_setting_usage(size_t index, const char **meaning);

/* One of the engine's keys by its name, behind which its value stands; false when it is none. */
bool br_read_key(struct br_words *w, struct bruit_config *config, uint32_t *index);
/* The names of the engine's keys, for "the nearest word"; returns how many there are. */
size_t br_key_names(const char **names, size_t most);

/* Reads KEY VALUE into `setting`, which has its nodes, and adds it to the scenario. */
void br_read_node_setting(struct br_words *w, struct br_node_setting setting);

/* A setting of a link; false when the word is none. */
bool br_read_link(struct br_words *w, struct bruit_sim_link *link);
/* The index of the next word among br_link_names(), or their count. */
uint32_t br_link_peek(const struct br_words *w);
size_t br_link_names(const char **names, size_t most);
/* One form of setting and what it means; NULL past the last. */
const char *br_link_usage(size_t index, const char **meaning);

/* Reads `[for D]` and the end of the line. */
void br_read_end_for(struct br_words *w, struct br_statement *s);

/* Reads what stands behind `node NODES like`. */
void br_read_like_serf(struct br_words *w, const struct br_node_set *who);

/* Notes a setting that has no effect. Line 0 is none. */
void br_refuse_idle(struct br_words *w, uint32_t line, const char *why);
void br_note_partial(struct br_scenario *scenario, uint32_t line, const char *why); /* it counts only in part */
/* This line sets what the line in `*last` has set, and takes its place there. */
void br_note_set(struct br_words *w, uint32_t *last);
/* This line replaces the whole configuration of the engine, and with `has_modules` its modules too. */
void br_note_profile(struct br_words *w, bool has_modules);
/* This line sets number `index` of br_link_names(), between the zones or for all links. */
void br_note_link(struct br_words *w, uint32_t index, bool is_across);
/* After the last line: the settings of links that came too late for the links between the zones. */
void br_note_late_links(struct br_words *w);

/* Gives each added node the zone of the one that it copies or replaces. False: out of memory. */
bool br_place_added_nodes(struct br_scenario *scenario);

/* A copy of a text in the statement. */
void br_statement_text(struct br_words *w, struct br_statement *s, const uint8_t *text, size_t size);

#endif
