/* The user of a local client; see peer.h. Only Linux tells who owns a TCP socket, through sock_diag(7). */
#include "agent/access/peer.h"

#ifdef __linux__

#include "driver/uv/sock.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The layouts of netlink(7) and sock_diag(7). musl and Alpine come without the kernel's headers. */
struct nlmsghdr {
    uint32_t nlmsg_len;
    uint16_t nlmsg_type, nlmsg_flags;
    uint32_t nlmsg_seq, nlmsg_pid;
};

struct inet_diag_sockid {
    uint16_t idiag_sport, idiag_dport;
    uint32_t idiag_src[4], idiag_dst[4], idiag_if, idiag_cookie[2];
};

struct inet_diag_req_v2 {
    uint8_t sdiag_family, sdiag_protocol, idiag_ext, pad;
    uint32_t idiag_states;
    struct inet_diag_sockid id;
};

struct inet_diag_msg {
    uint8_t idiag_family, idiag_state, idiag_timer, idiag_retrans;
    struct inet_diag_sockid id;
    uint32_t idiag_expires, idiag_rqueue, idiag_wqueue, idiag_uid, idiag_inode;
};

enum { NETLINK_SOCK_DIAG = 4, SOCK_DIAG_BY_FAMILY = 20, NLM_F_REQUEST = 1 };
#define INET_DIAG_NOCOOKIE UINT32_MAX

/* What the kernel shows for a user who has no number in our user namespace, unless a sysctl says otherwise. */
#define OVERFLOW_UID 65534

static void describe_end(const struct bruit_addr *addr, uint32_t ip[4], uint16_t *port)
{
    memcpy(ip, addr->ip, addr->size);
    *port = htons(addr->port);
}

/* Finds the socket of this network namespace that has the addresses of `fd` in reverse. */
static bool find_other_end(int fd, struct inet_diag_msg *out)
{
    union br_sockaddr our_name = {.v6 = {0}}, their_name = {.v6 = {0}};
    struct bruit_addr ours, theirs;
    if (getsockname(fd, &our_name.any, &(socklen_t){sizeof our_name}) != 0 || !br_sockaddr_read(&ours, &our_name) ||
        getpeername(fd, &their_name.any, &(socklen_t){sizeof their_name}) != 0 ||
        !br_sockaddr_read(&theirs, &their_name))
        return false;
    struct {
        struct nlmsghdr head;
        struct inet_diag_req_v2 body;
    } question = {
        .head = {.nlmsg_len = sizeof question, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST},
        .body = {.sdiag_family = theirs.size == 4 ? AF_INET : AF_INET6,
                 .sdiag_protocol = IPPROTO_TCP,
                 .id = {.idiag_if = theirs.size == 4 ? 0 : their_name.v6.sin6_scope_id,
                        .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}}};
    struct {
        struct nlmsghdr head;
        struct inet_diag_msg body;
    } answer;
    describe_end(&theirs, question.body.id.idiag_src, &question.body.id.idiag_sport);
    describe_end(&ours, question.body.id.idiag_dst, &question.body.id.idiag_dport);
    int link = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    if (link < 0)
        return false;
    /* The kernel answers within send(). recv() drops the attributes after the fixed part, which we do not need. */
    bool is_found = send(link, &question, sizeof question, 0) == (ssize_t)sizeof question &&
                    recv(link, &answer, sizeof answer, MSG_DONTWAIT) == (ssize_t)sizeof answer &&
                    answer.head.nlmsg_type == SOCK_DIAG_BY_FAMILY;
    (void)close(link);
    if (is_found)
        *out = answer.body;
    /*
     * Without such a connection the kernel answers with a listener on the client's port, which has no remote port. A
     * socket that its program has closed has no inode, and may show as root's.
     */
    return is_found && out->id.idiag_dport == question.body.id.idiag_dport && out->idiag_inode != 0;
}

static bool find_peer_uid(int fd, uid_t *out)
{
    int family;
    struct ucred credentials = {.uid = 0};
    struct inet_diag_msg other = {.idiag_uid = 0};
    if (getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &family, &(socklen_t){sizeof family}) != 0)
        return false;
    if (family == AF_UNIX ? getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &credentials, &(socklen_t){sizeof credentials}) != 0
                          : !find_other_end(fd, &other))
        return false;
    *out = family == AF_UNIX ? credentials.uid : other.idiag_uid;
    return true;
}

/* The number at `index` in the first line of a file, or `fallback` if the file cannot be read. */
static unsigned long read_proc_number(const char *path, int index, unsigned long fallback)
{
    char line[64], *at = line;
    unsigned long number = fallback;
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return fallback;
    if (fgets(line, sizeof line, file) != NULL)
        for (int i = 0; i <= index; i++)
            number = strtoul(at, &at, 10);
    (void)fclose(file);
    return number;
}

/* A user namespace shows all users that it does not map under one number. An agent may run under that number too. */
static bool may_be_unmapped(uid_t uid)
{
    return uid == read_proc_number("/proc/sys/kernel/overflowuid", 0, OVERFLOW_UID) &&
           read_proc_number("/proc/self/uid_map", 2, 0) != UINT32_MAX;
}

enum br_peer_user br_peer_user_of(int fd)
{
    uid_t uid;
    if (!find_peer_uid(fd, &uid) || may_be_unmapped(uid))
        return BR_PEER_UNKNOWN;
    return uid == 0 || uid == geteuid() ? BR_PEER_OWNER : BR_PEER_OTHER;
}

#else

enum br_peer_user br_peer_user_of(int fd)
{
    (void)fd;
    return BR_PEER_UNKNOWN;
}

#endif
