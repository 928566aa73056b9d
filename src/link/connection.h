/*
 * What the driver knows of one connection. Streams, links and TLS tunnels all talk to it in this way:
 *
 *     we dial     OWED -> DIALLING -> IDLE <-> SENDING        FAILED follows DIALLING
 *     they dial                       IDLE <-> SENDING        CLOSED follows IDLE and SENDING
 *
 * A stream or link inside TLS has the tunnel for its driver, and the tunnel has a state of its own.
 */
#ifndef BR_LINK_CONNECTION_H
#define BR_LINK_CONNECTION_H

#include <bruit/engine.h>

enum br_connection {
    BR_CONNECTION_OWED, /* the driver has not been told to dial */
    BR_CONNECTION_DIALLING,
    BR_CONNECTION_FAILED, /* it has never opened, and the driver has it no more */
    BR_CONNECTION_IDLE,
    BR_CONNECTION_SENDING, /* the driver has a chunk, and has not said that it is sent */
    BR_CONNECTION_CLOSED,  /* it was open, and the driver has it no more */
};

/* What the driver reports. The numbers follow those of the operations, because one table has both. */
enum br_driver_report { BR_DRIVER_OPENED = BRUIT_STREAM_CLOSE + 1, BR_DRIVER_SENT, BR_DRIVER_CLOSED };

/*
 * Makes `op` an operation of this type. An OPEN needs the state OWED, and a SEND needs IDLE. Returns false for the
 * CLOSE of a connection that the driver does not have: the caller then frees what it holds, and tells nothing.
 */
bool br_connection_tell(enum br_connection *connection, enum bruit_stream_op_type type, struct bruit_stream_op *op);
/* Returns false, and changes nothing, if the report does not fit the state. Drivers may report late, or twice. */
bool br_connection_hear(enum br_connection *connection, enum br_driver_report report);

static inline bool br_connection_has_opened(enum br_connection connection)
{
    return connection >= BR_CONNECTION_IDLE;
}

#endif
