/*
 * Definitions of services and checks, from files and request bodies. A *set* of them is a JSON object:
 *
 *     {"services": {ID: service, ...}, "checks": {ID: check, ...}, "places": {check ID: "line 3 of 'web.json'"},
 *      "sources": {ID of a check with "pid": "web.json"}, "warnings": {check ID: sentence}}
 *
 * Services and checks are canonical (schema.h), valid, and have "id" and "name". The checks of a service are not inside
 * it, but have a "service_id"; its "pid" or "pid_file" has become one of them. NULL is the empty set.
 */
#ifndef BR_AGENT_DEFINITION_SET_H
#define BR_AGENT_DEFINITION_SET_H

#include "agent/definition/check_kinds.h"
#include "agent/definition/schema.h"

#include <bruit/service.h>

/* Maximum size of a request body. A service with all its checks is smaller. */
#define BR_DEFINITION_BODY_MAX 262144

/* An output of a wrapper's process check, by which the agent knows what to tell `doctor`. */
#define BR_DEFINITION_ON_LOOPBACK "The command runs, but listens only on loopback"

/* The output of the same check while the command is stopped by a signal, and so has not ended. */
#define BR_DEFINITION_SUSPENDED "The command is suspended"

/* Whether `key` is service, services, check or checks. */
bool br_definitions_have_key(const char *key);

/* The one of these that a mistyped key was meant to be, or NULL. */
const char *br_definitions_nearest_key(const char *key);

/* Adds the value of such a key, one definition or a list, to a set. In files, an ID may appear only once. */
void br_definitions_add(json_t **set, struct br_schema_reader *reader, const char *key, json_t *value);

/* Adds all such keys of the root of the reader's file. Other keys are errors. */
void br_definitions_add_file(json_t **set, struct br_schema_reader *reader);

/* Passes on what is accepted in a set, but probably a mistake. */
void br_definitions_warn(const json_t *set, void (*warn)(void *context, const char *sentence), void *context);

/* Parses a request body, which must be an object. Call br_json_file_release in any case. */
int br_definitions_parse_body(struct br_json_file *file, struct bruit_bytes body, char why[BR_WHY_MAX]);

/* Appends a JSON value without blanks. */
void br_definitions_print(struct br_blob *out, const json_t *value);

/* The kind of a check, and the type of that kind. A maintenance has the kind NULL and the type "maintenance". */
const struct br_check_kind *br_check_definition_kind(const json_t *check);
const char *br_check_definition_type(const json_t *check);

/* A new check with the ID and name that the process of this service gets, but without a kind. NULL without memory. */
json_t *br_process_check_new(const json_t *service);

/* The "status" of a check or report; critical if it has none. */
enum bruit_health br_check_definition_health(const json_t *check);

#endif
