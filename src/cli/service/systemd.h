/*
 * systemd takes the wrapper for the main process of its unit. These functions let the command act as that process.
 *
 * By default systemd hears sd_notify(3) only from the main process, so the wrapper relays the command's messages. To
 * make the command the main process would be shorter, but systemd would then signal the command, and skip the drain.
 */
#ifndef BR_CLI_SERVICE_SYSTEMD_H
#define BR_CLI_SERVICE_SYSTEMD_H

#include <stdbool.h>
#include <sys/types.h>

/* Has systemd started this very process? It tells since version 248. */
bool br_unit_is_main_process(void);

/* In the new process: takes the place of `wrapper` in $LISTEN_PID and the like. */
void br_unit_inherit(pid_t wrapper);

/* Closes our copies of activated sockets, which would go on accepting clients after the server has closed its own. */
void br_unit_close_sockets(void);

/* Before the command `argv` starts: points $NOTIFY_SOCKET, if it is set, at the relay. */
void br_unit_open_relay(char *const *argv);

/* Call it while signals are blocked. A thread relays, so that a silent agent does not trip the watchdog. */
void br_unit_start_relay(pid_t command);

/* Removes the file of the relay's socket, if it has one. */
void br_unit_unlink_relay(void);

/* Removes that file, and waits until the last messages are relayed, but at most a second. */
void br_unit_close_relay(void);

#endif
