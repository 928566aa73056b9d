/*
 * Parts of sentences that another part of bruit looks for. The released interfaces that carry them have only a text, or
 * one code for several causes: memberlist's error message, the agent's statistics, and bruit_kv_check().
 *
 * Writer and reader both take the phrase from here, so the rest of a sentence is free to change. Give a new error a
 * code instead.
 */
#ifndef BR_BASE_PHRASES_H
#define BR_BASE_PHRASES_H

/* The doctor also gets these from members of 0.7, so they must stay as they are. */
#define BR_PHRASE_REVOKED "this member has been revoked"
#define BR_PHRASE_TLS_MODE "its tls_mode"
#define BR_PHRASE_REQUIRES_TLS "requires TLS with a certificate"

/* The thread driver adds the name of its own setting to these. */
#define BR_PHRASE_STORE_FULL "the store is full"
#define BR_PHRASE_VALUE_LIMIT "the value is too large: the limit is "

#endif
