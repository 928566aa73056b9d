/* Indents JSON; see pretty.h. */
#include "agent/http/pretty.h"

void br_pretty_take(struct br_pretty *pretty, struct br_blob *json)
{
    pretty->out.failed |= json->failed;
    for (size_t at = 0, size; at < json->size; at += size) {
        uint8_t first = json->data[at];
        bool is_closer = first == '}' || first == ']';
        bool is_after_opener = pretty->previous == '{' || pretty->previous == '[';
        for (size = 1; first == '"' && at + size < json->size && json->data[at + size] != '"';)
            size += json->data[at + size] == '\\' ? 2 : 1;
        size += first == '"';
        if (at + size > json->size)
            break; /* memory ran out inside a string */
        pretty->indent -= is_closer ? 4 : 0;
        if (is_after_opener != is_closer || pretty->previous == ',')
            br_blob_printf(&pretty->out, "\n%*s", pretty->indent, "");
        br_blob_add(&pretty->out, br_bytes(json->data + at, size));
        br_blob_text(&pretty->out, first == ':' ? " " : "");
        pretty->indent += first == '{' || first == '[' ? 4 : 0;
        pretty->previous = first;
    }
    json->size = 0;
}

void br_pretty_finish(struct br_pretty *pretty, struct br_blob *json)
{
    br_pretty_take(pretty, json);
    br_blob_text(&pretty->out, "\n");
    br_blob_release(json);
    *json = pretty->out;
    pretty->out = BR_BLOB_EMPTY;
}
