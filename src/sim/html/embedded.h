/* The embedded parts of an HTML page, which CMake converts to bytes from the files in this folder. */
#ifndef BR_SIM_HTML_EMBEDDED_H
#define BR_SIM_HTML_EMBEDDED_H

#include <bruit/types.h>

struct bruit_bytes br_html_page_css(void);
struct bruit_bytes br_html_page_js(void);

#endif
