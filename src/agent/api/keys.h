/* Keys as a person handles them: one folder at a time, and edits that replace only what that person has seen. */
#ifndef BR_AGENT_API_KEYS_H
#define BR_AGENT_API_KEYS_H

#include "agent/api/command.h"

/* Answers with one page of the keys and folders directly below ?prefix. Its cost does not grow with their contents. */
void br_api_serve_folder(struct br_http_request *request);

/* Puts or deletes a key if it has ?version here. A new value keeps the flags, expiry and owner of the winning one. */
void br_api_serve_edit(struct br_http_request *request);

#endif
