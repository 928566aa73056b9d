/* A cluster event as streams and handlers receive it: a change of some members, a user event, or a query. */
#ifndef BR_AGENT_CORE_EVENT_H
#define BR_AGENT_CORE_EVENT_H

#include <bruit/event.h>
#include <bruit/query.h>
#include <bruit/status.h>

/* Exactly one of `members`, `user` and `query` is set. Everything is borrowed for the delivery. */
struct br_event {
    const char *type;        /* a static string: "member-join", ..., "user" or "query" */
    struct bruit_bytes name; /* of the user event or query */
    const struct bruit_status_member *members;
    size_t member_count;
    const struct bruit_user_event *user;
    const struct bruit_query *query;
};

typedef void (*br_deliver_fn)(void *context, const struct br_event *event);

#define BR_USER_EVENT(event) (&(struct br_event){.type = "user", .name = (event)->name, .user = (event)})
#define BR_QUERY_EVENT(event) (&(struct br_event){.type = "query", .name = (event)->name, .query = (event)})
#define BR_MEMBER_EVENT(kind, list, count) \
    (&(struct br_event){.type = (kind), .members = (list), .member_count = (count)})

#endif
