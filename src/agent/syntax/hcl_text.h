/*
 * Reads a quoted text of HCL 1, as Consul does.
 *
 * Its escapes are those of Go: \n, \t and their kin, \033, \x1b, \u001b and \U0000001b. Between ${ and its }, all
 * stays as it is written, also quotes, backslashes and line breaks. JSON's \/ and pairs of surrogates are read too.
 */
#ifndef BR_AGENT_SYNTAX_HCL_TEXT_H
#define BR_AGENT_SYNTAX_HCL_TEXT_H

#include "text/blob.h"

/*
 * `text` begins with a quote, and ends with a zero byte. Appends the content to `out`, and returns the size with both
 * quotes. Returns 0 if the quote is not closed, or an escape is invalid or gives a zero byte.
 */
size_t br_hcl_text_read(const char *text, struct br_blob *out);

/* `at` is at a backslash. Appends what the escape means, and returns its size, or 0 if it is invalid. */
size_t br_hcl_escape_read(const char *at, struct br_blob *out);

#endif
