/* The services that no client can use. They are a warning, because the cluster itself works. */
#include "agent/doctor/diagnosis.h"

#include <inttypes.h>

void br_diagnose_services(struct br_diagnosis *diagnosis, struct br_reply list)
{
    if (br_reply_bool(list, "CutOff"))
        return; /* the other side counts as critical, and the partition has a finding of its own */
    struct br_replies services = br_reply_list(list, "Services");
    for (size_t i = 0; i < services.count; i++) {
        struct br_reply service = services.items[i];
        if (br_reply_uint(service, "Passing") + br_reply_uint(service, "Warning") > 0)
            continue;
        struct bruit_bytes name = br_reply_text(service, "Name");
        uint64_t drained = br_reply_uint(service, "Maintenance"), failed = br_reply_uint(service, "Critical") - drained;
        if (drained == 0)
            br_diagnosis_add(diagnosis, BR_FAULT_SERVICE_DOWN, "%.*s (%" PRIu64 " critical)", BR_PRINT_BYTES(name),
                             failed);
        else
            br_diagnosis_add(diagnosis, BR_FAULT_SERVICE_DOWN, "%.*s (%" PRIu64 " in maintenance, %" PRIu64 " failed)",
                             BR_PRINT_BYTES(name), drained, failed);
    }
}
