/* Serves the files of the page. cmake/embed.cmake puts the folder agent/page into the program. */
#ifndef BR_AGENT_API_FILES_H
#define BR_AGENT_API_FILES_H

#include "agent/http/request.h"

/* Answers with the file that the rest of the path names; at "/" with index.html. */
void br_api_serve_file(struct br_http_request *request);

/* The page at /ui/, where Consul has its own. Paths below it lead there. */
void br_api_serve_ui(struct br_http_request *request);

#endif
