/*
 * The part of libmicrohttpd's ABI that the server uses. The library is loaded at run time, so building needs neither
 * it nor its header. tests/agent/http/test_library.c compares the constants with the header.
 */
#ifndef BR_AGENT_HTTP_LIBRARY_H
#define BR_AGENT_HTTP_LIBRARY_H

#include "text/value.h"

#include <sys/socket.h>
#include <sys/types.h>

#define BR_MHD_FILE BR_LIBRARY_FILE("microhttpd", "12")

#define BR_MHD_CONSTANTS(X)                    \
    X(NO, 0)                                   \
    X(YES, 1)                                  \
    X(USE_ERROR_LOG, 1)                        \
    X(USE_TLS, 2)                              \
    X(USE_NO_LISTEN_SOCKET, 256)               \
    X(USE_EPOLL, 512)                          \
    X(ALLOW_SUSPEND_RESUME, 8192 | 1024)       \
    X(OPTION_END, 0)                           \
    X(OPTION_CONNECTION_MEMORY_LIMIT, 1)       \
    X(OPTION_CONNECTION_LIMIT, 2)              \
    X(OPTION_CONNECTION_TIMEOUT, 3)            \
    X(OPTION_NOTIFY_COMPLETED, 4)              \
    X(OPTION_URI_LOG_CALLBACK, 7)              \
    X(OPTION_HTTPS_PRIORITIES, 11)             \
    X(OPTION_EXTERNAL_LOGGER, 13)              \
    X(OPTION_HTTPS_CERT_CALLBACK, 22)          \
    X(OPTION_NOTIFY_CONNECTION, 27)            \
    X(CONNECTION_NOTIFY_STARTED, 0)            \
    X(CONNECTION_INFO_GNUTLS_SESSION, 3)       \
    X(CONNECTION_INFO_CONNECTION_FD, 6)        \
    X(CONNECTION_INFO_SOCKET_CONTEXT, 7)       \
    X(CONNECTION_INFO_REQUEST_HEADER_SIZE, 10) \
    X(DAEMON_INFO_EPOLL_FD, 3)                 \
    X(HEADER_KIND, 1)                          \
    X(RESPMEM_PERSISTENT, 0)                   \
    X(RESPMEM_MUST_FREE, 1)                    \
    X(CONTENT_READER_END_OF_STREAM, -1)        \
    X(CONTENT_READER_END_WITH_ERROR, -2)

#define BR_MHD_ENUMERATOR(name, value) BR_MHD_##name = (value),
enum { BR_MHD_CONSTANTS(BR_MHD_ENUMERATOR) };

struct MHD_Connection;
struct MHD_Daemon;
struct MHD_Response;

typedef int br_mhd_request_fn(void *server, struct MHD_Connection *handle, const char *path, const char *method,
                              const char *version, const char *data, size_t *size, void **context);
/* `value` lies in the connection's own buffer. */
typedef int br_mhd_value_fn(void *context, int kind, const char *name, char *value);
typedef ssize_t br_mhd_reader_fn(void *context, uint64_t position, char *buffer, size_t capacity);

/* The functions for information return the address of a value whose type depends on the question. */
struct br_mhd {
    struct MHD_Daemon *(*start_daemon)(unsigned, uint16_t, void *, void *, br_mhd_request_fn *, void *, ...);
    void (*stop_daemon)(struct MHD_Daemon *);
    const void *(*get_daemon_info)(struct MHD_Daemon *, int, ...);
    int (*run)(struct MHD_Daemon *);
    int (*get_timeout)(struct MHD_Daemon *, unsigned long long *);
    int (*add_connection)(struct MHD_Daemon *, int, const struct sockaddr *, socklen_t);
    const void *(*get_connection_info)(struct MHD_Connection *, int, ...);
    const char *(*lookup_connection_value)(struct MHD_Connection *, int, const char *);
    int (*get_connection_values)(struct MHD_Connection *, int, br_mhd_value_fn *, void *);
    int (*set_connection_value)(struct MHD_Connection *, int, const char *, const char *);
    void (*suspend_connection)(struct MHD_Connection *);
    void (*resume_connection)(struct MHD_Connection *);
    struct MHD_Response *(*create_response_from_buffer)(size_t, const void *, int);
    struct MHD_Response *(*create_response_from_callback)(uint64_t, size_t, br_mhd_reader_fn *, void *,
                                                          void (*)(void *));
    int (*add_response_header)(struct MHD_Response *, const char *, const char *);
    int (*queue_response)(struct MHD_Connection *, unsigned, struct MHD_Response *);
    void (*destroy_response)(struct MHD_Response *);
};

extern struct br_mhd br_mhd;

/* Fills br_mhd. The library stays loaded. Returns 0, or BRUIT_ENOSYS with a sentence in `why`. */
int br_mhd_load(char why[BR_WHY_MAX]);

#endif
