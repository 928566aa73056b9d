/* Room in the socket of a slow reader, for the last bytes that a stopping agent sends it. */
#ifndef BR_AGENT_FILES_ROOM_H
#define BR_AGENT_FILES_ROOM_H

#include <stdbool.h>

/*
 * Keeps half of the send buffer free. With `is_needed`, it opens that half, and grows the buffer as far as the system
 * allows, for a reader that has stopped with a full buffer. Both are attempts that a system may ignore.
 */
void br_socket_keep_room(int fd, bool is_needed);

#endif
