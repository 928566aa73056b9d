/*
 * Sends metrics to statsd (lines in datagrams) and statsite (the same lines over TCP);
 * docs/spec/wire/serf-agent.md section 3.3, `statsd_addr` and `statsite_addr`.
 *
 * A line is `NAME:VALUE|TYPE` with the types g, c and ms. Lines are collected for 100 ms. Names are resolved and
 * connections made in the background. If the receiver does not accept the lines, they are lost: the agent does not
 * wait and keeps only a limited number. While lines leave, the name is looked up again every 5 s, and they follow it to
 * a new address. A sink exists only if configured.
 */
#ifndef BR_AGENT_METRICS_SINK_H
#define BR_AGENT_METRICS_SINK_H

#include "agent/log/console.h"
#include "agent/metrics/registry.h"
#include "text/value.h"

#include <uv.h>

/* Serf's numbers: when lines leave, how long a datagram may be, and when a lost connection is tried again. */
#define BR_SINK_FLUSH_MS 100
#define BR_SINK_DATAGRAM_MAX 1400
#define BR_SINK_RETRY_MS 5000

/* The usual port of both daemons. */
#define BR_SINK_PORT 8125

/* What may wait for a connection. */
#define BR_SINK_WAITING_MAX 65536

enum br_sink_kind { BR_SINK_STATSD, BR_SINK_STATSITE };

struct br_sink;

/* `addr` is host:port, host or :port. Returns 0, or an error with a sentence in `why`. */
int br_sink_new(struct br_sink **out, enum br_sink_kind kind, const char *addr, uv_loop_t *loop,
                struct br_log *log, char why[BR_WHY_MAX]);

void br_sink_add(struct br_sink *sink, enum br_metric_kind kind, const char *name, double value);

/* Sends what has been gathered, if that is possible at once; frees on a later turn of the loop. NULL is fine. */
void br_sink_close(struct br_sink *sink);

#endif
