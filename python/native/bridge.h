/*
 * The functions that Python calls through cffi, which also reads this file.
 *
 * A member runs on the thread of <bruit/thread.h>. That thread never enters the interpreter, so it answers probes while
 * Python is busy. Results and events cross to Python as copies, in MessagePack. docs/internals/decisions/0019-python.md
 * says why.
 */
#ifndef BR_PYTHON_BRIDGE_H
#define BR_PYTHON_BRIDGE_H

#include "driver/readers/parking.h"
#include "text/blob.h"

#include <bruit/bruit.h>
#include <bruit/sim.h>
#include <bruit/thread.h>
#include <bruit/uv.h>

struct br_py_member;

/* Adapts a profile to plain memberlist, with the modules that send those programs nothing unasked. */
void br_py_config_memberlist(struct bruit_config *config);

/*
 * Starts a member, which writes to the descriptor `wakeup` when it has news. Of `given` it takes the configuration,
 * the address, the directory, TLS and the limits. Returns as bruit_thread_start().
 */
int br_py_start(struct br_py_member **out, const struct bruit_thread_options *given, int trace_level, int wakeup,
                char *why, size_t why_size);

/* Ends the thread and closes the sockets, also during calls of other threads. Later calls return BRUIT_ECLOSED. */
void br_py_stop(struct br_py_member *member);
void br_py_free(struct br_py_member *member);

/* The text of bruit_stop_remains(), also once the flush or the stop has ended. Empty after br_py_stop(). */
void br_py_remains(struct br_py_member *member, char *text, size_t size);

/*
 * Runs an operation on the member's engine; the tables of operations.h say which arguments each takes. It returns 0
 * with an array of the results in `out`, or an error with a sentence or nothing. The caller releases `out`. No
 * operation waits for the network, and most run on the caller's thread.
 */
int br_py_call(struct br_py_member *member, struct br_blob *out, const char *operation, const char *name,
               size_t name_size, const char *value, size_t value_size, uint64_t number, double real,
               const void *options);

/* The same for an engine of the calling thread. */
int br_py_call_engine(struct bruit_engine *engine, bruit_time now, struct br_blob *out, const char *operation,
                      const char *name, size_t name_size, const char *value, size_t value_size, uint64_t number,
                      double real, const void *options);

/* Starts one attempt to join. The news ["joined", ticket, ...] ends it. Returns as bruit_uv_join_names(). */
int br_py_join(struct br_py_member *member, const char *name, bool replay, bool is_trusted, uint32_t ticket);

/* Joins trusted seeds, and logs why that fails. Returns as bruit_thread_join_in_background(). */
int br_py_join_in_background(struct br_py_member *member, const char *const *names, size_t count, char *why,
                             size_t why_size);

/* Has the first attempt of that join ended, with any result? */
bool br_py_has_tried_join(struct br_py_member *member);

/* Returns as bruit_uv_keep_seeds(). */
int br_py_keep_seeds(struct br_py_member *member, const char *const *names, size_t count, bool replay, bool is_trusted);

/* These return as bruit_thread_tls_configure() and bruit_thread_tls_status_get(). */
int br_py_tls_configure(struct br_py_member *member, const struct bruit_thread_tls *tls, char *why, size_t why_size);
int br_py_tls_status(struct br_py_member *member, struct bruit_thread_tls_status *out);

/* Moves all news to `out`, which the caller releases. Returns the number of events that were dropped after them. */
uint64_t br_py_take_news(struct br_py_member *member, struct br_blob *out);

/* ---- topics: these run on the caller's thread, because a switch of threads costs more than a message ---- */

/* Returns as bruit_topic_publish(). */
int br_py_publish(struct br_py_member *member, const char *topic, size_t topic_size, const char *payload,
                  size_t payload_size);

/* ---- counters ---- */

struct br_py_sum {
    int64_t count;
    int error;
    const char *why; /* after an error; valid until the calling thread's next call */
};

/* As bruit_thread_counter_add(). It returns a struct, because cffi's allocation of an output would double the cost. */
struct br_py_sum br_py_add(struct br_py_member *member, const char *name, size_t name_size, int64_t amount,
                           uint64_t ttl);

/* ---- readers that wait (driver/readers/parking.h) ---- */

/* Python owns it, and begins with zeros. The news ["ready", ticket] say that a parked reader should look again. */
struct br_py_reader {
    struct bruit_topic_reader place; /* a watcher uses only the cursor */
    uint64_t ticket;
    struct br_parked *parked; /* or NULL; the member frees it at its end */
};

/*
 * Writes an array of the reader's next messages to `page`, which the caller releases, and returns 1. If there is
 * none, it returns 0, and with `may_park` it parks the reader. Or it returns an error.
 */
int br_py_read(struct br_py_member *member, struct br_py_reader *reader, bool may_park, struct br_blob *page);

/* Parks a watcher of the keys that begin with `name`, or of the service `name`. Returns 0 or an error. */
int br_py_park(struct br_py_member *member, struct br_py_reader *reader, enum br_park_subject subject, const char *name,
               size_t name_size);

/* Moves the reader's cursor past what has not concerned it. Does nothing if it is not parked. */
int br_py_unpark(struct br_py_member *member, struct br_py_reader *reader);

/* ---- simulations ---- */

/* The first byte of the messages of a Python protocol. */
enum { BR_PY_MESSAGE_TYPE = 200 };

/* Sets the callbacks, which append [time, node, record] to `news`. */
void br_py_sim_report_to(struct bruit_sim_config *config, struct br_blob *news);

/* Gives the engines one module, which sends datagrams for br_py_sim_send() and reports those that arrive. */
void br_py_config_carrier(struct bruit_config *config);
int br_py_sim_send(struct bruit_sim *sim, uint32_t from, uint32_t to, const char *message, size_t size);

#endif
