/*
 * Address templates, as Consul's addresses may have them: text with pipelines between {{ and }}.
 *
 *     {{ GetInterfaceIP "eth0" }}
 *     {{ GetPrivateInterfaces | include "network" "10.0.0.0/8" | attr "address" }}
 *     {{ with $all := GetPrivateInterfaces }}{{ range $all }}{{ attr "address" . }} {{ end }}{{ end }}
 *     {{ with GetInterfaceIP "eth1" }}{{ . }}{{ else }}{{ GetPrivateIP }}{{ end }}
 *
 * docs/operating/from-consul.md lists the functions. There are no parentheses, and none of Go's own functions.
 */
#ifndef BR_AGENT_DROPIN_TEMPLATE_H
#define BR_AGENT_DROPIN_TEMPLATE_H

#include "agent/dropin/interfaces.h"

/* Appends the text with each pipeline replaced by its result. Returns 0, or BRUIT_EINVAL with a sentence in `why`. */
int br_template_expand(const char *text, const struct br_interfaces *host, struct br_blob *out, char why[BR_WHY_MAX]);

#endif
