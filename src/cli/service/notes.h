/*
 * The messages of `service run` while its command runs. Both share stderr, which the command may fill while nobody
 * reads it. A wrapper that waited there would neither pass on signals nor report a crash, so a thread writes for it.
 */
#ifndef BR_CLI_SERVICE_NOTES_H
#define BR_CLI_SERVICE_NOTES_H

/* Call it while signals are blocked. If the system has no thread or pipe to spare, notes are written directly. */
void br_notes_open(void);

/* Says one line. It is dropped if the queue is full. */
void br_note(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Waits until all is written, but at most a second. */
void br_notes_close(void);

#endif
