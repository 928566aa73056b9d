/* The routes for keys that are more than one command: folders, and writes. */
#ifndef BR_AGENT_API_KEYS_H
#define BR_AGENT_API_KEYS_H

#include "agent/api/command.h"

/* Answers with one page of the keys and folders directly below ?prefix. Its cost does not grow with their contents. */
void br_api_serve_folder(struct br_http_request *request);

/*
 * edit.c: puts or deletes a key. With ?version the key must have that version here, and a new value keeps the flags of
 * the winning one, and its expiry or owner unless the request names another.
 */
void br_api_serve_edit(struct br_http_request *request);

#endif
