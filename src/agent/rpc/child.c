/* The connections of a command that the agent has started; see child.h. */
#include "agent/rpc/child.h"

#include "agent/rpc/client.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

const struct br_token br_token_of_child = {
    .reads_all = true, .writes_all = true, .name = "the agent's own command", .label = "the agent's own command"};

/* One byte with one descriptor. */
struct passed_socket {
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
    char byte;
    struct iovec data;
    struct msghdr message;
};

static void init_passed_socket(struct passed_socket *passed)
{
    *passed = (struct passed_socket){.data = {.iov_base = &passed->byte, .iov_len = 1},
                                     .message = {.msg_iov = &passed->data,
                                                 .msg_iovlen = 1,
                                                 .msg_control = passed->control,
                                                 .msg_controllen = sizeof passed->control}};
}

int br_rpc_dial_parent(void)
{
    struct passed_socket passed;
    int ends[2];
    if (fcntl(BR_RPC_PARENT_FD, F_GETFD) < 0 || socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0)
        return -1;
    init_passed_socket(&passed);
    struct cmsghdr *head = CMSG_FIRSTHDR(&passed.message);
    BR_ASSERT(head != NULL);
    *head = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(head), &ends[1], sizeof(int));
    bool is_sent = sendmsg(BR_RPC_PARENT_FD, &passed.message, MSG_NOSIGNAL) == 1;
    (void)close(ends[1]);
    if (!is_sent)
        (void)close(ends[0]);
    return is_sent ? ends[0] : -1;
}

bool br_rpc_accept_child(struct br_rpc *rpc, int fd, bool only_reads)
{
    struct passed_socket passed;
    int connection;
    init_passed_socket(&passed);
    ssize_t size = recvmsg(fd, &passed.message, MSG_DONTWAIT);
    if (size <= 0)
        return size < 0 && (errno == EAGAIN || errno == EINTR);
    struct cmsghdr *head = CMSG_FIRSTHDR(&passed.message);
    if (head == NULL || head->cmsg_len != CMSG_LEN(sizeof(int)))
        return true; /* we may open no more files, so the kernel has closed the connection */
    memcpy(&connection, CMSG_DATA(head), sizeof connection);
    (void)fcntl(connection, F_SETFD, FD_CLOEXEC);
    struct br_client *client = br_client_new(rpc, connection, &(struct bruit_addr){.size = 0}, false);
    if (client == NULL) {
        (void)close(connection);
        return true;
    }
    client->caller.token = &br_token_of_child;
    client->caller.only_reads = only_reads;
    return true;
}
