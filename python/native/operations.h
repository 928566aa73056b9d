/* What the files of operations share. */
#ifndef BR_PYTHON_OPERATIONS_H
#define BR_PYTHON_OPERATIONS_H

#include "bridge.h"
#include "records.h"

/* A listing pauses after this many bytes, so that a large one does not keep the member from its probes. */
#define BR_PY_PAGE_SIZE (256 * 1024)

struct br_py_context {
    const struct br_py_call *call;
    struct br_blob *out;
    struct bruit_engine *engine;
    bruit_time now;
    char why[256]; /* explains an error; may stay empty */
};

/* A table ends with {0}. */
struct br_py_operation {
    const char *name;
    int (*execute)(struct br_py_context *context);
    const struct bruit_module *module; /* that it needs, or NULL */
};

extern const struct br_py_operation br_py_cluster_operations[];
extern const struct br_py_operation br_py_message_operations[];
extern const struct br_py_operation br_py_service_operations[];

#endif
