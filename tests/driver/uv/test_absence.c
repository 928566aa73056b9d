/*
 * "Does not exist" lets an empty member start, so no failed query may hide behind it. The real resolver, which is
 * c-ares in a static build, asks a name server of this program in namespaces of its own.
 * Without those the tests are skipped.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* unshare */
#endif
#include "driver/uv/lookup.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#ifdef __linux__
#include <net/if.h>
#include <netinet/in.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <unistd.h>

enum { EMPTY = 0, SERVFAIL = 2, NXDOMAIN = 3, REFUSED = 5, NOTAUTH = 9 };
enum { HEADER_SIZE = 12, TYPE_AAAA = 28 };

/* Other names do not exist. */
static const struct {
    const char *name; /* as on the wire */
    uint8_t rcode, rcode_aaaa;
    bool has_aaaa;
} zone[] = {
    {"\5empty\3one\4test", EMPTY, EMPTY, false}, {"\7refused\3one\4test", REFUSED, REFUSED, false},
    {"\2v4\4test", SERVFAIL, EMPTY, false},      {"\2v6\4test", EMPTY, SERVFAIL, false},
    {"\4half\4test", SERVFAIL, EMPTY, true},     {"\3six\4test", EMPTY, EMPTY, true},
    {"\3odd\4test", NOTAUTH, NOTAUTH, false},    {"\4lame\4test", EMPTY, EMPTY, false},
};

/* The asked name has the address fd00::1. */
static const uint8_t aaaa_record[28] = {0xc0, HEADER_SIZE, 0, TYPE_AAAA, 0, 1, 0, 0, 0, 1, 0, 16, 0xfd, [27] = 1};

static bool has_name_server;

static void serve_names(int fd)
{
    for (;;) {
        uint8_t message[600] = {0};
        struct sockaddr_in from;
        socklen_t from_size = sizeof from;
        ssize_t size = recvfrom(fd, message, 512, 0, (struct sockaddr *)&from, &from_size);
        if (size < 0)
            _exit(1);
        const char *name = (const char *)message + HEADER_SIZE;
        bool is_aaaa = name[strlen(name) + 2] == TYPE_AAAA;
        uint8_t rcode = NXDOMAIN;
        for (size_t i = 0; i < sizeof zone / sizeof zone[0]; i++) {
            if (strcmp(name, zone[i].name) != 0)
                continue;
            rcode = is_aaaa ? zone[i].rcode_aaaa : zone[i].rcode;
            if (is_aaaa && zone[i].has_aaaa) {
                memcpy(message + size, aaaa_record, sizeof aaaa_record);
                size += (ssize_t)sizeof aaaa_record;
                message[7] = 1;
            }
        }
        message[2] = 0x81; /* an answer, with recursion */
        message[3] = (uint8_t)(0x80 | rcode);
        if (strcmp(name, "\4lame\4test") == 0) /* the server neither has the zone nor asks others */
            message[3] = rcode;
        (void)sendto(fd, message, (size_t)size, 0, (struct sockaddr *)&from, from_size); /* a loss fails the test */
    }
}

static bool replace_file(const char *target, const char *text)
{
    char path[] = "/tmp/bruit-absence-XXXXXX";
    int fd = mkstemp(path);
    if (fd < 0)
        return false;
    bool ok = write(fd, text, strlen(text)) > 0 && mount(path, target, "none", MS_BIND, NULL) == 0;
    return close(fd) == 0 && unlink(path) == 0 && ok;
}

static bool start_name_server(void)
{
    if (unshare(CLONE_NEWNS | CLONE_NEWNET) != 0 || mount("none", "/", "none", MS_REC | MS_PRIVATE, NULL) != 0)
        return false;
    struct ifreq loopback = {.ifr_name = "lo", .ifr_flags = IFF_UP};
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(53)};
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    if (ioctl(fd, SIOCSIFFLAGS, &loopback) != 0 || bind(fd, (struct sockaddr *)&address, sizeof address) != 0 ||
        !replace_file("/etc/nsswitch.conf", "hosts: dns\n") ||
        !replace_file("/etc/resolv.conf", "nameserver 127.0.0.1\nsearch one.test two.test. .\n"
                                          "options timeout:2 attempts:1 ndots:5\n"))
        return false;
    pid_t child = fork();
    if (child == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0)
        serve_names(fd);
    return child > 0;
}

static bool is_unanswered_with(const char *seed, size_t count)
{
    if (!has_name_server)
        skip();
    struct br_uv_lookups *list = br_uv_lookups_new(&seed, 1, 7946);
    assert_non_null(list);
    br_uv_lookup_word(&list->items[0], seed);
    assert_int_equal(list->items[0].count, count);
    assert_int_equal(list->items[0].error, count == 0 ? BRUIT_ENOENT : 0);
    bool result = list->items[0].is_unanswered;
    br_uv_lookups_free(list);
    return result;
}

static bool is_unanswered(const char *seed)
{
    return is_unanswered_with(seed, 0);
}

/* The first agent of a cluster: its headless service has no ready pod. */
static void test_a_name_without_records_is_an_answer(void **state)
{
    (void)state;
    assert_false(is_unanswered("absent"));
    assert_false(is_unanswered("empty"));
    assert_false(is_unanswered("refused."));
    assert_false(is_unanswered("srv://absent"));
    assert_false(is_unanswered("srv://empty"));
}

static void test_a_failing_search_domain_is_no_answer(void **state)
{
    (void)state;
    assert_true(is_unanswered("refused"));
}

static void test_a_failing_search_domain_is_no_answer_for_srv(void **state)
{
    (void)state;
    assert_true(is_unanswered("srv://refused"));
}

static void test_a_failing_family_is_no_answer(void **state)
{
    (void)state;
    assert_true(is_unanswered("v4.test."));
    assert_true(is_unanswered("v6.test."));
    assert_true(is_unanswered_with("half.test.", 1));
    assert_false(is_unanswered_with("six.test.", 1));
}

static void test_a_reply_without_records_may_be_no_answer(void **state)
{
    (void)state;
#ifdef BRUIT_STATIC /* glibc's getaddrinfo says "does not exist" for such an rcode */
    assert_true(is_unanswered("odd.test."));
#endif
    assert_true(is_unanswered("srv://odd.test."));
    assert_true(is_unanswered("lame.test."));
    assert_true(is_unanswered("srv://lame.test."));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_name_without_records_is_an_answer),
        cmocka_unit_test(test_a_failing_search_domain_is_no_answer),
        cmocka_unit_test(test_a_failing_search_domain_is_no_answer_for_srv),
        cmocka_unit_test(test_a_failing_family_is_no_answer),
        cmocka_unit_test(test_a_reply_without_records_may_be_no_answer),
    };
    has_name_server = start_name_server();
    return cmocka_run_group_tests(tests, NULL, NULL);
}

#else

int main(void)
{
    return 0;
}

#endif
