/*
 * Finds the bridges that lead only to this host's containers and virtual machines; see advertise.h.
 *
 * It asks the kernel by netlink, because /sys shows the network namespace of whoever mounted it.
 */
#include "driver/uv/advertise.h"

#ifdef __linux__

#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* The kernel puts no more than this into one datagram of a dump. */
#define DUMP_PART_SIZE 32768

/* Returns the value of the attribute of this type in a list, or no bytes. */
static struct bruit_bytes find_attribute(struct bruit_bytes list, unsigned type)
{
    struct rtattr head;
    for (size_t at = 0; at + sizeof head <= list.size; at += RTA_ALIGN(head.rta_len)) {
        memcpy(&head, list.data + at, sizeof head);
        if (head.rta_len < sizeof head || head.rta_len > list.size - at)
            break;
        if ((head.rta_type & ~(unsigned)NLA_F_NESTED) == type)
            return (struct bruit_bytes){list.data + at + sizeof head, head.rta_len - sizeof head};
    }
    return (struct bruit_bytes){NULL, 0};
}

static bool is_link_of_kind(struct bruit_bytes attributes, const char *name)
{
    struct bruit_bytes kind = find_attribute(find_attribute(attributes, IFLA_LINKINFO), IFLA_INFO_KIND);
    return kind.size > strlen(name) && memcmp(kind.data, name, strlen(name) + 1) == 0;
}

struct bridge_survey {
    unsigned interface;
    bool is_bridge, has_physical_port;
};

/* Each port that is no guest's counts as physical: a card, but also a bond, a VLAN or a tunnel. */
static void survey_link(struct bridge_survey *survey, const uint8_t *body, size_t size)
{
    struct ifinfomsg link;
    if (size < sizeof link)
        return;
    memcpy(&link, body, sizeof link);
    struct bruit_bytes attributes = {body + sizeof link, size - sizeof link};
    struct bruit_bytes master = find_attribute(attributes, IFLA_MASTER);
    if ((unsigned)link.ifi_index == survey->interface)
        survey->is_bridge = is_link_of_kind(attributes, "bridge");
    if (master.size == sizeof survey->interface && memcmp(master.data, &survey->interface, master.size) == 0)
        survey->has_physical_port |= !is_link_of_kind(attributes, "veth") && !is_link_of_kind(attributes, "tun") &&
                                     !is_link_of_kind(attributes, "dummy");
}

/* Returns whether it has read the whole dump. */
static bool survey_links(struct bridge_survey *survey, int fd, uint8_t *part)
{
    struct nlmsghdr head;
    for (ssize_t size; (size = recv(fd, part, DUMP_PART_SIZE, MSG_DONTWAIT)) > 0;)
        for (size_t at = 0; at + sizeof head <= (size_t)size; at += NLMSG_ALIGN(head.nlmsg_len)) {
            memcpy(&head, part + at, sizeof head);
            if (head.nlmsg_type != RTM_NEWLINK || head.nlmsg_len < sizeof head || head.nlmsg_len > (size_t)size - at)
                return head.nlmsg_type == NLMSG_DONE;
            survey_link(survey, part + at + sizeof head, head.nlmsg_len - sizeof head);
        }
    return false;
}

bool br_is_local_bridge(unsigned interface)
{
    const struct {
        struct nlmsghdr head;
        struct ifinfomsg link;
    } request = {.head = {.nlmsg_len = sizeof request,
                          .nlmsg_type = RTM_GETLINK,
                          .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP}};
    struct bridge_survey survey = {.interface = interface};
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    if (fd < 0)
        return false;
    uint8_t *part = malloc(DUMP_PART_SIZE);
    bool is_known = part != NULL && send(fd, &request, sizeof request, 0) > 0 && survey_links(&survey, fd, part);
    free(part);
    (void)close(fd); /* nothing is left to send */
    return is_known && survey.is_bridge && !survey.has_physical_port;
}

#else

bool br_is_local_bridge(unsigned interface)
{
    (void)interface;
    return false;
}

#endif
