/* The states of a connection (connection.h), and where each operation or report leads. */
#include "link/connection.h"

#include "base/check.h"

/* Nothing leads back to OWED, which is 0. So a pair that is missing here does not fit. */
static const enum br_connection next_connections[BR_CONNECTION_CLOSED + 1][BR_DRIVER_CLOSED + 1] = {
    [BR_CONNECTION_OWED][BRUIT_STREAM_OPEN] = BR_CONNECTION_DIALLING,
    [BR_CONNECTION_DIALLING][BR_DRIVER_OPENED] = BR_CONNECTION_IDLE,
    [BR_CONNECTION_DIALLING][BR_DRIVER_CLOSED] = BR_CONNECTION_FAILED,
    [BR_CONNECTION_DIALLING][BRUIT_STREAM_CLOSE] = BR_CONNECTION_FAILED,
    [BR_CONNECTION_IDLE][BRUIT_STREAM_SEND] = BR_CONNECTION_SENDING,
    [BR_CONNECTION_IDLE][BR_DRIVER_CLOSED] = BR_CONNECTION_CLOSED,
    [BR_CONNECTION_IDLE][BRUIT_STREAM_CLOSE] = BR_CONNECTION_CLOSED,
    [BR_CONNECTION_SENDING][BR_DRIVER_SENT] = BR_CONNECTION_IDLE,
    [BR_CONNECTION_SENDING][BR_DRIVER_CLOSED] = BR_CONNECTION_CLOSED,
    [BR_CONNECTION_SENDING][BRUIT_STREAM_CLOSE] = BR_CONNECTION_CLOSED,
};

static bool step_connection(enum br_connection *connection, unsigned event)
{
    enum br_connection next = next_connections[*connection][event];
    if (next != BR_CONNECTION_OWED)
        *connection = next;
    return next != BR_CONNECTION_OWED;
}

bool br_connection_tell(enum br_connection *connection, enum bruit_stream_op_type type, struct bruit_stream_op *op)
{
    bool fits = step_connection(connection, type);
    BR_ASSERT(fits || type == BRUIT_STREAM_CLOSE);
    op->type = type;
    return fits;
}

bool br_connection_hear(enum br_connection *connection, enum br_driver_report report)
{
    return step_connection(connection, report);
}
