/*
 * The fields of Consul's answers, as tables. JSON is written from these tables and filters are checked against them, so
 * a filter can select exactly the fields that an answer has.
 */
#ifndef BR_AGENT_CONSUL_SCHEMA_H
#define BR_AGENT_CONSUL_SCHEMA_H

#include "agent/catalog/catalog.h"
#include "text/json.h"

/* The data behind one element of an answer. A schema reads only the parts that it needs. */
struct br_row {
    const char *datacenter;
    const struct br_catalog_node *node;
    const struct bruit_service *service;        /* NULL for a check of the node */
    const struct br_catalog_instance *instance; /* gives the indexes; without it they are the node's */
    const struct bruit_check *check;
    /* The client sees the credentials of these services (agent/access/writable.h). NULL: of none. */
    const struct br_blob *writable;
    bool is_last_known;                /* a node that is out of reach is shown as alive */
    struct bruit_service_address item; /* an item of a list or map: its key, text and port */
};

enum br_field_kind { BR_FIELD_TEXT, BR_FIELD_NUMBER, BR_FIELD_BOOL, BR_FIELD_OBJECT, BR_FIELD_LIST, BR_FIELD_MAP };

/* A schema is an array of fields that ends with {0}. */
struct br_field {
    const char *name;
    const struct br_field *inner; /* of an object: its schema; of a list or map: one field for all items */
    uint8_t kind;
    uint8_t source, presence; /* private */
};

extern const struct br_field br_schema_node[], br_schema_service[], br_schema_local_service[], br_schema_check[],
    br_schema_catalog_entry[], br_schema_health_entry[];

const struct bruit_check *br_row_node_check(const struct br_row *row, size_t index);

const char *br_field_text(const struct br_field *field, const struct br_row *row);
uint64_t br_field_number(const struct br_field *field, const struct br_row *row); /* also a bool */

/* Gives the row of one item of a list or map. Returns false beyond the last item. */
bool br_field_item(const struct br_field *field, const struct br_row *row, size_t index, struct br_row *out);

/* Writes the row as an object, or only its fields into an open object. */
void br_row_write(struct br_json *json, const char *key, const struct br_field *schema, const struct br_row *row);
void br_row_write_fields(struct br_json *json, const struct br_field *schema, const struct br_row *row);

#endif
