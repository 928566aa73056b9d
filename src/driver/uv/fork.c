/* Sockets that the child of a fork closes; see fork.h. */
#include "driver/uv/fork.h"

#include "base/check.h"
#include "driver/uv/driver.h"

#include <pthread.h>
#include <unistd.h>

/* It is held only while the list changes, so a fork never waits for a callback or for another lock. */
static pthread_mutex_t list_lock = PTHREAD_MUTEX_INITIALIZER;
static struct br_fork_socket *newest;

/* A default mutex cannot fail. */
static void lock_list(void)
{
    (void)pthread_mutex_lock(&list_lock);
}

static void unlock_list(void)
{
    (void)pthread_mutex_unlock(&list_lock);
}

/* Unlike shutdown(), close() leaves the parent's connections as they are. */
static void close_in_child(void)
{
    for (; newest != NULL; newest = newest->next) {
        (void)close(newest->fd);
        newest->is_listed = false;
    }
    unlock_list();
}

static void install_handlers(void)
{
    (void)pthread_atfork(lock_list, unlock_list, close_in_child); /* without memory, children keep the sockets */
}

void br_uv_close_in_forks(struct bruit_uv *uv)
{
    static uv_once_t once = UV_ONCE_INIT;
    uv_once(&once, install_handlers);
    uv->closes_in_forks = true;
    br_fork_socket_add(&uv->udp_in_forks, uv->udp.fd);
    br_fork_socket_add(&uv->listener_in_forks, uv->streams.listener.fd);
}

void br_fork_socket_add(struct br_fork_socket *entry, int fd)
{
    BR_ASSERT(fd >= 0);
    BR_ASSERT(!entry->is_listed);
    lock_list();
    *entry = (struct br_fork_socket){.next = newest, .place = &newest, .fd = fd, .is_listed = true};
    if (newest != NULL)
        newest->place = &entry->next;
    newest = entry;
    unlock_list();
}

void br_fork_socket_remove(struct br_fork_socket *entry)
{
    if (!entry->is_listed)
        return;
    lock_list();
    *entry->place = entry->next;
    if (entry->next != NULL)
        entry->next->place = entry->place;
    entry->is_listed = false;
    unlock_list();
}
