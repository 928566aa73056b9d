/* What the files of operations share. */
#ifndef BR_PYTHON_OPERATIONS_H
#define BR_PYTHON_OPERATIONS_H

#include "bridge.h"
#include "records.h"

#include "driver/thread/modules.h"
#include "driver/thread/trust.h"

/* A listing pauses after this many bytes, so that a large one does not keep the member from its probes. */
#define BR_PY_PAGE_SIZE (256 * 1024)

/* The arguments of an operation; see br_py_call(). */
struct br_py_call {
    const struct br_py_operation *operation;
    struct br_blob *out;
    struct bruit_bytes name;
    struct bruit_bytes value;
    uint64_t number;
    double real;
    const void *options;
};

struct br_py_context {
    const struct br_py_call *call;
    struct br_blob *out;
    struct bruit_engine *engine;
    bruit_time now;
    char why[BR_THREAD_WHY_MAX]; /* explains an error; may stay empty */
};

enum br_py_access {
    BR_PY_INPUT, /* it runs on the member's thread */
    BR_PY_QUICK, /* an input that is frequent and small: the caller's thread runs it, and the member's sends */
    BR_PY_READ,  /* it gives the engine no input, so the caller's thread runs it */
};

/* A table ends with {0}. */
struct br_py_operation {
    const char *name;
    int (*execute)(struct br_py_context *context);
    const struct bruit_module *module; /* that it needs, or NULL */
    enum br_py_access access;
};

/* The operation must exist. */
const struct br_py_operation *br_py_find_operation(const char *name);

/* Runs a struct br_py_call, as a bruit_thread_call_fn. */
int br_py_execute(void *call, struct bruit_engine *engine, bruit_time now);

/* Packs an array of the reader's next messages, up to a page. Returns false, and packs nothing, if there is none. */
bool br_py_pack_messages(struct br_blob *out, struct bruit_engine *engine, struct bruit_topic_reader *reader,
                         bruit_time now);

extern const struct br_py_operation br_py_cluster_operations[];
extern const struct br_py_operation br_py_counter_operations[];
extern const struct br_py_operation br_py_message_operations[];
extern const struct br_py_operation br_py_service_operations[];

#endif
