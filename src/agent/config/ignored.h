/*
 * Keeps a slip from dropping a key, token or certificate.
 *
 * As in Serf and Consul, some text is ignored: the words behind one that is no flag, files with other endings, text
 * after the closing bracket, and the first of two equal keys. The readers hand such text to the functions here, which
 * note each secret that it sets. Once all sources are merged, br_ignored_judge() refuses options that lack one of those
 * secrets. `guard` in the table of options says which settings are secrets.
 */
#ifndef BR_AGENT_CONFIG_IGNORED_H
#define BR_AGENT_CONFIG_IGNORED_H

#include "agent/config/options.h"
#include "agent/syntax/json.h"

/*
 * Whether the value of the flag `name` is the flag of a secret, as in "-node $UNSET -encrypt=KEY"; `why` then says so.
 * The parser must stop there: a later error would quote the key, or the agent would gossip it as its name.
 */
bool br_ignored_swallows_secret(const char *name, const char *value, char why[BR_WHY_MAX]);

/*
 * Looks at a flag that the parser has taken. Returns BRUIT_EINVAL with a sentence if it is a secret's and has no value.
 * `option` is NULL for a flag that only Consul has.
 */
int br_ignored_check_flag(struct br_config_files *files, const struct br_option *option, const char *value,
                          char why[BR_WHY_MAX]);

/* Looks at the words of the command line that the parser has not taken, and at the files that they name. */
void br_ignored_note_words(struct br_config_files *files, char *const *words, int count);

/* Looks at what the parser of a file has dropped. */
void br_ignored_note_rest(struct br_config_files *files, const char *path, struct br_json_file *file);

/* Looks at a file of a configuration directory that is not read. `cause` follows "... is ignored, because". */
void br_ignored_note_file(struct br_config_files *files, const char *path, const char *cause);
#define BR_IGNORED_ENDING "only *.json and *.hcl are read: rename the file, or move it out of the directory"

/* Looks at the variable BRUIT_JOIN_TOKEN. */
void br_ignored_note_join_token(struct br_options *options);

/* Returns 0, or BRUIT_EINVAL with a sentence that names the place and the setting, but not its value. */
int br_ignored_judge(const struct br_options *options, char why[BR_WHY_MAX]);

#endif
