/* Collects findings, and writes them as JSON; see diagnosis.h. */
#include "agent/doctor/diagnosis.h"

#include "base/phrases.h"
#include "text/quote.h"
#include "text/weight.h"

#include <stdlib.h>

/* A finding lists this many subjects and counts the others. */
#define SUBJECTS_MAX 5

_Static_assert(BR_FAULT_SUSPENDED < 64, "br_doctor_peer.faults has one bit for each fault that a member can have");

void br_diagnosis_release(struct br_diagnosis *diagnosis)
{
    for (int i = 0; i < BR_FAULT_COUNT; i++) {
        br_blob_release(&diagnosis->findings[i].subjects);
        br_blob_release(&diagnosis->findings[i].details);
    }
    br_diagnosis_set_peers(diagnosis, NULL, 0);
}

static int compare_peer_names(const void *a, const void *b)
{
    return br_bytes_compare(((const struct br_doctor_peer *)a)->name, ((const struct br_doctor_peer *)b)->name);
}

void br_diagnosis_set_peers(struct br_diagnosis *diagnosis, struct br_doctor_peer *peers, size_t count)
{
    if (count > 0)
        qsort(peers, count, sizeof *peers, compare_peer_names);
    free(diagnosis->peers);
    diagnosis->peers = peers;
    diagnosis->peer_count = count;
    diagnosis->self = NULL;
}

struct br_doctor_peer *br_diagnosis_find_peer(const struct br_diagnosis *diagnosis, struct bruit_bytes name)
{
    struct br_doctor_peer wanted = {.name = name};
    if (diagnosis->peer_count == 0)
        return NULL;
    return bsearch(&wanted, diagnosis->peers, diagnosis->peer_count, sizeof wanted, compare_peer_names);
}

bool br_doctor_peer_is(const struct br_doctor_peer *peer, const char *status)
{
    return br_bytes_equal(peer->status, br_bytes_string(status));
}

void br_diagnosis_add(struct br_diagnosis *diagnosis, enum br_fault fault, const char *format, ...)
{
    BR_ASSERT(fault < BR_FAULT_COUNT);
    struct br_doctor_finding *finding = &diagnosis->findings[fault];
    struct br_blob subject = BR_BLOB_EMPTY;
    if (finding->count++ >= SUBJECTS_MAX)
        return;
    BR_BLOB_FORMAT(&subject, format);
    br_blob_text(&finding->subjects, finding->count > 1 ? ", " : "");
    br_quote_plain(&finding->subjects, br_blob_bytes(&subject));
    br_blob_release(&subject);
}

/* A member that confirms a crash also pings from another port, so one sighting proves no NAT. */
static bool is_explained_by_nat(enum br_fault fault, const struct br_doctor_peer *peer)
{
    return peer->changed_ports > 1 && ((fault >= BR_FAULT_OWN_ADDRESS && fault <= BR_FAULT_NO_LINK) ||
                                       fault == BR_FAULT_FAILED || fault == BR_FAULT_FLAPPING);
}

void br_diagnose_weight(struct br_diagnosis *diagnosis, struct bruit_bytes member, struct bruit_bytes weight)
{
    if (!br_weight_is_valid(weight))
        br_diagnosis_add(diagnosis, BR_FAULT_WEIGHT, "%.*s (weight=%.*s)", BR_PRINT_BYTES(member),
                         BR_PRINT_BYTES(weight));
}

void br_diagnosis_add_peer(struct br_diagnosis *diagnosis, enum br_fault fault, struct br_doctor_peer *peer)
{
    BR_ASSERT(peer != NULL);
    BR_ASSERT(fault <= BR_FAULT_SUSPENDED);
    if (fault <= BR_FAULT_NO_LINK && diagnosis->self != NULL && is_explained_by_nat(fault, diagnosis->self))
        peer = diagnosis->self;
    if (is_explained_by_nat(fault, peer))
        fault = BR_FAULT_NAT;
    if ((peer->faults & UINT64_C(1) << fault) == 0)
        br_diagnosis_add(diagnosis, fault, "%.*s (%s%s)", BR_PRINT_BYTES(peer->name), peer->address,
                         fault == BR_FAULT_FAILED ? peer->cause : "");
    peer->faults |= UINT64_C(1) << fault;
}

unsigned br_diagnosis_count(const struct br_diagnosis *diagnosis)
{
    unsigned count = 0;
    for (int i = 0; i < BR_FAULT_COUNT; i++)
        count += diagnosis->findings[i].count > 0 && !br_fault_is_warning(i);
    return count;
}

void br_diagnose_join(struct br_diagnosis *diagnosis, struct br_reply stats)
{
    /* The agent reports a join only while it is alone after a failed attempt. */
    struct bruit_bytes targets = br_reply_text(br_reply_field(stats, "join"), "targets");
    struct bruit_bytes error = br_reply_text(br_reply_field(stats, "join"), "last_error");
    if (error.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_ALONE, "joining %.*s fails (%.*s)", BR_PRINT_BYTES(targets),
                         BR_PRINT_BYTES(error));
}

void br_diagnose_network(struct br_diagnosis *diagnosis, struct br_reply stats)
{
    struct bruit_bytes size = br_reply_text(br_reply_field(stats, "network"), "packet_size");
    struct bruit_bytes size_max = br_reply_text(br_reply_field(stats, "network"), "packet_size_max");
    struct bruit_bytes fault = br_reply_text(br_reply_field(stats, "advertise"), "fault");
    if (fault.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_ADVERTISE, "%.*s", BR_PRINT_BYTES(fault));
    if (size.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_MTU, "%.*s bytes arrive, %.*s do not", BR_PRINT_BYTES(size),
                         BR_PRINT_BYTES(size_max));
}

/* Lists a whole map of `stats` as one subject, so that none of it is cut. Equal neighbouring texts stand once. */
static void add_map_of_texts(struct br_diagnosis *diagnosis, enum br_fault fault, struct br_reply stats,
                             const char *key)
{
    struct br_blob list = BR_BLOB_EMPTY;
    if (br_reply_type(stats, key) == BR_MP_INVALID)
        return;
    struct br_replies pairs = br_reply_pairs(stats, key);
    for (size_t i = 0; i < pairs.count; i++) {
        struct bruit_bytes text = br_reply_text(pairs.items[i], NULL);
        br_blob_printf(&list, "%s%.*s", i == 0 ? "" : ", ", BR_PRINT_BYTES(pairs.items[i].key));
        if (i + 1 == pairs.count || !br_bytes_equal(text, br_reply_text(pairs.items[i + 1], NULL)))
            br_blob_printf(&list, " (%.*s)", BR_PRINT_BYTES(text));
    }
    br_diagnosis_add(diagnosis, fault, "%s", br_blob_string(&list));
    br_blob_release(&list);
}

/* The kinds of 501 are the subjects, and each has a line with its clients. */
static void add_unsupported(struct br_diagnosis *diagnosis, struct br_reply stats)
{
    struct br_blob *details = &diagnosis->findings[BR_FAULT_UNSUPPORTED].details;
    if (br_reply_type(stats, "unsupported") == BR_MP_INVALID)
        return;
    struct br_replies pairs = br_reply_pairs(stats, "unsupported");
    for (size_t i = 0; i < pairs.count; i++) {
        br_diagnosis_add(diagnosis, BR_FAULT_UNSUPPORTED, "%.*s", BR_PRINT_BYTES(pairs.items[i].key));
        br_quote_plain(details, pairs.items[i].key);
        br_blob_text(details, ": ");
        br_quote_plain(details, br_reply_text(pairs.items[i], NULL));
        br_blob_text(details, "\n");
    }
}

void br_diagnose_setup(struct br_diagnosis *diagnosis, struct br_reply stats)
{
    struct bruit_bytes http_addr = br_reply_text(br_reply_field(stats, "http"), "open_addr");
    struct bruit_bytes rpc_addr = br_reply_text(br_reply_field(stats, "open"), "rpc_addr");
    struct bruit_bytes not_applied = br_reply_text(br_reply_field(stats, "reload"), "not_applied");
    struct bruit_bytes placeholder = br_reply_text(br_reply_field(stats, "placeholder"), "token");
    struct bruit_bytes changed_file = br_reply_text(br_reply_field(stats, "unapplied"), "file");
    struct bruit_bytes unrun = br_reply_text(br_reply_field(stats, "unrun"), "checks");
    struct bruit_bytes journal = br_reply_text(br_reply_field(stats, "journal"), "disk_error");
    if (journal.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_JOURNAL, "%.*s", BR_PRINT_BYTES(journal));
    if (unrun.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_UNRUN_CHECK, "%.*s", BR_PRINT_BYTES(unrun));
    struct bruit_bytes old_marks = br_reply_text(br_reply_field(stats, "marks"), "old");
    if (old_marks.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_OLD_MARK, "%.*s", BR_PRINT_BYTES(old_marks));
    if (placeholder.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_PLACEHOLDER, "%.*s", BR_PRINT_BYTES(placeholder));
    if (changed_file.size > 0 && not_applied.size == 0)
        br_diagnosis_add(diagnosis, BR_FAULT_UNAPPLIED, "%.*s", BR_PRINT_BYTES(changed_file));
    if (not_applied.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_RELOAD, "%.*s", BR_PRINT_BYTES(not_applied));
    if (http_addr.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_OPEN_HTTP, "%.*s", BR_PRINT_BYTES(http_addr));
    if (rpc_addr.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_OPEN_RPC, "%.*s", BR_PRINT_BYTES(rpc_addr));
    add_unsupported(diagnosis, stats);
    add_map_of_texts(diagnosis, BR_FAULT_PUBLIC_SOURCE, stats, "refused_sources");
    add_map_of_texts(diagnosis, BR_FAULT_LOOPBACK_ONLY, stats, "loopback_only");
    add_map_of_texts(diagnosis, BR_FAULT_NO_RECURSOR, stats, "no_recursor");
    add_map_of_texts(diagnosis, BR_FAULT_SILENT_RECURSOR, stats, "silent_recursors");
    add_map_of_texts(diagnosis, BR_FAULT_NO_EFFECT, stats, "no_effect");
}

void br_diagnose_topics(struct br_diagnosis *diagnosis, struct br_reply stats)
{
    struct br_reply topics = br_reply_field(stats, "topics");
    struct bruit_bytes busiest = br_reply_text(topics, "busiest");
    static const struct {
        const char *key;
        enum br_fault fault;
    } signs[] = {{"short_of_memory", BR_FAULT_TOPIC_MEMORY},
                 {"stopped_readers", BR_FAULT_STOPPED_READER},
                 {"uploads_refused", BR_FAULT_HTTP_MEMORY},
                 {"was_suspended", BR_FAULT_SUSPENDED}};
    if (br_reply_text(topics, "feeds_refused").size == 0)
        return;
    for (size_t i = 0; i < sizeof signs / sizeof signs[0]; i++)
        if (br_reply_text(topics, signs[i].key).size > 0 && !br_reply_is(topics, signs[i].key, "0"))
            br_diagnosis_add_peer(diagnosis, signs[i].fault, diagnosis->self);
    if (!br_reply_is(topics, "feeds_refused", "0") && busiest.size > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_FEEDS_FULL, "%.*s (%s; %.*s has the most feeds)",
                         BR_PRINT_BYTES(diagnosis->self->name), diagnosis->self->address, BR_PRINT_BYTES(busiest));
    else if (!br_reply_is(topics, "feeds_refused", "0"))
        br_diagnosis_add_peer(diagnosis, BR_FAULT_FEEDS_FULL, diagnosis->self);
    struct bruit_bytes topic = br_reply_text(topics, "lagging"), lag = br_reply_text(topics, "lag_seconds");
    if (!br_reply_is(topics, "lag_seconds", "0"))
        br_diagnosis_add(diagnosis, BR_FAULT_TOPIC_LAG, "%.*s (for %.*s s)", BR_PRINT_BYTES(topic),
                         BR_PRINT_BYTES(lag));
}

/*
 * An agent that missed a key change, or whose certificate is refused, sees all others as failed or as strangers. The
 * advice for those findings would send the user to healthy members, so one finding about this agent replaces them.
 */
static void diagnose_exclusion(struct br_diagnosis *diagnosis)
{
    static const enum br_fault symptoms[] = {BR_FAULT_ALONE,  BR_FAULT_CUT_OFF, BR_FAULT_MINORITY, BR_FAULT_ADDRESS,
                                             BR_FAULT_SILENT, BR_FAULT_FAILED,  BR_FAULT_NO_LINK};
    struct br_doctor_finding *findings = diagnosis->findings, *refusal = &findings[BR_FAULT_TLS_REFUSAL];
    unsigned count = 0;
    if (findings[BR_FAULT_TLS_EXPIRED].count > 0) /* that is why connections fail, and no firewall */
        findings[BR_FAULT_NO_LINK].count = 0;
    /* Members that were revoked together still answer each other. */
    bool is_revoked = refusal->count > 0 && strstr(br_blob_string(&refusal->subjects), BR_PHRASE_REVOKED);
    if (diagnosis->is_revoked && refusal->count == 0) /* the latest refusal is too old to be shown */
        br_diagnosis_add(diagnosis, BR_FAULT_TLS_REFUSAL, "a peer (it says that this member has been revoked)");
    is_revoked |= diagnosis->is_revoked;
    if (!(diagnosis->is_isolated || is_revoked) || (!diagnosis->has_unreadable_input && refusal->count == 0))
        return;
    for (size_t i = 0; i < sizeof symptoms / sizeof symptoms[0]; i++) {
        count += findings[symptoms[i]].count;
        findings[symptoms[i]].count = 0;
    }
    if (count == 0 && !diagnosis->is_revoked)
        return;
    findings[BR_FAULT_STRANGERS].count = 0;
    if (refusal->count > 0)
        br_diagnosis_add(diagnosis, BR_FAULT_TLS_SHUT_OUT, "%s", br_blob_string(&refusal->subjects));
    else
        br_diagnosis_add_peer(diagnosis, BR_FAULT_OWN_KEY, diagnosis->self);
    refusal->count = 0;
}

/* Does `text` have an address on the host of `peer`, as a word? */
static bool names_host_of(const char *text, const struct br_doctor_peer *peer)
{
    const char *colon = strrchr(peer->address, ':');
    for (const char *at = text; colon != NULL && *at != 0; at++)
        if ((at == text || at[-1] == ' ') && strncmp(at, peer->address, (size_t)(colon + 1 - peer->address)) == 0)
            return true;
    return false;
}

/*
 * Members whose modes of TLS are too far apart show all the signs of a bad network or a wrong key. Anybody may knock
 * with TLS, so only the host of a member that is out of reach counts; or any, if all are, since NAT may hide it.
 */
static void diagnose_mode_gap(struct br_diagnosis *diagnosis)
{
    const uint64_t unreached = (UINT64_C(2) << BR_FAULT_NO_LINK) - (UINT64_C(1) << BR_FAULT_ALONE);
    struct br_doctor_finding *findings = diagnosis->findings, *refusal = &findings[BR_FAULT_TLS_REFUSAL];
    bool is_told = refusal->count > 0 && strstr(br_blob_string(&refusal->subjects), BR_PHRASE_TLS_MODE) != NULL;
    const char *sign = is_told ? br_blob_string(&refusal->subjects) : diagnosis->tls_caller;
    const char *join = br_blob_string(&findings[BR_FAULT_ALONE].subjects);
    bool is_member = strstr(join, BR_PHRASE_REQUIRES_TLS) != NULL; /* a seed has said so itself */
    sign = is_member ? join : sign;
    for (size_t i = 0; i < diagnosis->peer_count && sign[0] != 0 && diagnosis->self != NULL; i++) {
        const struct br_doctor_peer *peer = &diagnosis->peers[i];
        bool is_unreached =
            ((peer->faults | diagnosis->self->faults) & unreached) != 0 || br_doctor_peer_is(peer, "failed");
        is_member |= peer != diagnosis->self && is_unreached && (diagnosis->is_isolated || names_host_of(sign, peer));
    }
    if (!is_member)
        return;
    br_diagnosis_add(diagnosis, BR_FAULT_TLS_MODE, "%s", sign);
    for (int fault = BR_FAULT_ALONE; fault <= BR_FAULT_NO_LINK; fault++)
        findings[fault].count = 0;
    findings[BR_FAULT_STRANGERS].count = 0;
    refusal->count = is_told ? 0 : refusal->count;
    diagnosis->has_unreadable_input = false;
}

/* A connection that TLS has refused has found its address, and passed the firewall. */
static void diagnose_refused_member(struct br_diagnosis *diagnosis, enum br_fault symptom)
{
    struct br_doctor_finding *unreached = &diagnosis->findings[symptom];
    struct br_doctor_finding *refusal = &diagnosis->findings[BR_FAULT_TLS_REFUSAL];
    for (size_t i = 0; i < diagnosis->peer_count && unreached->count > 0 && refusal->count > 0; i++)
        if (diagnosis->peers[i].faults & UINT64_C(1) << symptom &&
            names_host_of(br_blob_string(&refusal->subjects), &diagnosis->peers[i])) {
            br_diagnosis_add(diagnosis, BR_FAULT_TLS_SHUT_OUT, "%s", br_blob_string(&refusal->subjects));
            unreached->count = refusal->count = 0;
        }
}

/* The advice for these symptoms would send the user to the network or the firewall. */
static void diagnose_wrong_address(struct br_diagnosis *diagnosis)
{
    static const enum br_fault symptoms[] = {BR_FAULT_CUT_OFF, BR_FAULT_MINORITY, BR_FAULT_NO_UDP_HERE, BR_FAULT_NO_UDP,
                                             BR_FAULT_NO_LINK};
    if (diagnosis->self != NULL && diagnosis->self->faults & UINT64_C(1) << BR_FAULT_NAT)
        for (int fault = BR_FAULT_ADVERTISE; fault <= BR_FAULT_NO_LINK; fault++)
            diagnosis->findings[fault].count = 0;
    for (size_t i = 0; i < sizeof symptoms / sizeof symptoms[0]; i++)
        if (diagnosis->findings[BR_FAULT_ADVERTISE].count > 0)
            diagnosis->findings[symptoms[i]].count = 0;
}

/* Only where no other finding gives the cause. */
static void diagnose_flaps(struct br_diagnosis *diagnosis)
{
    for (size_t i = 0; i < diagnosis->peer_count; i++)
        if (diagnosis->peers[i].has_flapped &&
            (diagnosis->peers[i].faults & ((UINT64_C(1) << BR_FAULT_FLAPPING) - 1)) == 0)
            br_diagnosis_add_peer(diagnosis, BR_FAULT_FLAPPING, &diagnosis->peers[i]);
}

void br_diagnosis_conclude(struct br_diagnosis *diagnosis, struct br_json *json)
{
    diagnose_mode_gap(diagnosis);
    diagnose_exclusion(diagnosis);
    diagnose_refused_member(diagnosis, BR_FAULT_ADDRESS);
    diagnose_refused_member(diagnosis, BR_FAULT_NO_LINK);
    diagnose_flaps(diagnosis);
    diagnose_wrong_address(diagnosis);
    if (diagnosis->findings[BR_FAULT_CUT_OFF].count > 0)
        diagnosis->findings[BR_FAULT_MINORITY].count = 0;
    if (diagnosis->findings[BR_FAULT_NO_TREE].count > 0) /* nobody vouches for the other sites */
        diagnosis->findings[BR_FAULT_SILENT].count = diagnosis->findings[BR_FAULT_NO_LINK].count = 0;
    br_json_bool(json, "healthy", br_diagnosis_count(diagnosis) == 0);
    br_json_array(json, "findings");
    for (int i = 0; i < BR_FAULT_COUNT; i++) {
        struct br_doctor_finding *finding = &diagnosis->findings[i];
        BR_ASSERT(br_faults[i].id != NULL);
        if (finding->count == 0)
            continue;
        if (finding->count > SUBJECTS_MAX)
            br_blob_printf(&finding->subjects, " and %u more", finding->count - SUBJECTS_MAX);
        br_json_object(json, NULL);
        br_json_string(json, "id", br_faults[i].id);
        br_json_string(json, "who", br_blob_string(&finding->subjects));
        br_json_string(json, "what", br_faults[i].what);
        if (finding->details.size > 0)
            br_json_string(json, "details", br_blob_string(&finding->details));
        br_json_string(json, "means", br_faults[i].means);
        br_json_string(json, "do", br_faults[i].advice);
        if (br_fault_is_warning(i))
            br_json_bool(json, "warning", true);
        br_json_close(json);
    }
    br_json_close(json);
}
