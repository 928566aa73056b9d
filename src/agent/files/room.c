/* Room in the socket of a slow reader; see room.h. */
#include "agent/files/room.h"

#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

/* Linux cuts a wish down to net.core.wmem_max, and doubles it. */
#define BUFFER_WANTED (8 << 20)

static int read_buffer_size(int fd)
{
    int size = 0;
    (void)getsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, &(socklen_t){sizeof size});
    return size;
}

static void grow_buffer(int fd)
{
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &(int){BUFFER_WANTED}, sizeof(int));
}

/* The kernel may have tuned a buffer beyond what a program may ask for, and asking would shrink that buffer. */
static int find_buffer_size_max(void)
{
    static int size;
    int fd = size > 0 ? -1 : socket(AF_UNIX, SOCK_STREAM, 0);
    if (fd >= 0) {
        grow_buffer(fd);
        size = read_buffer_size(fd);
        (void)close(fd);
    }
    return size;
}

void br_socket_keep_room(int fd, bool is_needed)
{
    int size = read_buffer_size(fd);
#ifdef TCP_NOTSENT_LOWAT
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &(int){is_needed ? INT_MAX : size / 2}, sizeof(int));
#endif
    if (is_needed && size < find_buffer_size_max())
        grow_buffer(fd);
}
