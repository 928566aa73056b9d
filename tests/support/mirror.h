/*
 * What a module and a program believe if they look at an engine only when they are told to. Whenever that differs from
 * what the engine answers, a hook or an event was forgotten. world.h keeps a mirror of each of its engines.
 */
#ifndef BR_TEST_SUPPORT_MIRROR_H
#define BR_TEST_SUPPORT_MIRROR_H

#include <bruit/bruit.h>

/* Takes the first look, and listens as the last module of `engine` until mirror_free(). */
struct mirror *mirror_new(struct bruit_engine *engine);
/* Call it before bruit_engine_free(). */
void mirror_free(struct mirror *mirror);

void mirror_take_event(struct mirror *mirror, const struct bruit_event *event);

/* These return NULL, or a sentence that says what was not told. The first one visits all members. */
const char *mirror_compare_hooks(struct mirror *mirror);
/* Call it each time that all events have been taken. */
const char *mirror_compare_events(struct mirror *mirror);

#endif
