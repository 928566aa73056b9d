/* Compares a backup with the store, and writes the differences; see walk.h. */
#include "cli/backup/walk.h"

#include "agent/common/host.h"
#include "agent/consul/flags.h"
#include "codec/kv.h"
#include "text/why.h"

/* Two readings of one expiry differ by the time of a request. */
#define EXPIRY_TOLERANCE_MS 1000

const char *const br_restore_change_names[CHANGE_COUNT] = {"add", "replace", "delete", "equal"};

/* ------------------------------------------------------------------ the file */

static int blame_file(struct restoring *r, int error)
{
    char *why = r->source.why;
    const char *name = strcmp(r->cli->words[0], "-") == 0 ? "the input" : r->cli->words[0];
    return error == 0 ? 0 : br_why(why, error, "%.300s cannot be restored, because %s", name, why);
}

static int read_ahead(struct restoring *r)
{
    int error = br_backup_read_record(&r->backup, &r->ahead, r->source.why);
    if (error != 0)
        r->ahead.key.size = 0;
    return error == BRUIT_ENOENT ? 0 : blame_file(r, error);
}

/* A clock that is behind that of the backup does not lengthen a life. */
static uint64_t remaining_ms(const struct restoring *r, const struct br_backup_record *record)
{
    uint64_t now = br_wall_ms() > r->backup.taken_ms ? br_wall_ms() : r->backup.taken_ms;
    return record->expires_ms > now ? record->expires_ms - now : 0;
}

static bool lacks_owner(const struct restoring *r, const struct br_backup_record *record)
{
    return record->lifetime == BRUIT_KV_OWNED && br_members_find(&r->members, record->owner, "alive") == NULL;
}

/*
 * Adds `ahead` to the values of the current key, unless its life has ended or it is outside the prefix. A backup that
 * release 0.7 has made may have marks of maintenance, which would drain a zone again.
 */
static int keep_ahead(struct restoring *r)
{
    struct br_backup_record record = r->ahead;
    r->has_met_key |= !br_kv_is_live(record.key);
    if (!br_bytes_has_prefix(record.key, r->prefix) || br_kv_is_live(record.key))
        return 0;
    r->has_met_prefix = true;
    bool is_expired = record.lifetime == BRUIT_KV_EXPIRES && remaining_ms(r, &record) == 0;
    bool is_orphaned = lacks_owner(r, &record);
    r->expired += is_expired;
    r->orphaned += is_orphaned;
    if (is_orphaned) {
        r->orphan_key.size = 0;
        br_blob_add(&r->orphan_key, record.key);
    }
    if (is_expired || is_orphaned)
        return 0;
    BR_ASSERT(r->count < SIBLINGS_MAX);
    struct br_blob *copy = &r->copies[r->count];
    copy->size = 0;
    br_blob_add(copy, record.key);
    br_blob_add(copy, record.owner);
    br_blob_add(copy, record.value);
    if (copy->failed)
        return br_why(r->source.why, BRUIT_ENOMEM, "out of memory");
    record.key.data = copy->data;
    record.owner.data = record.key.data + record.key.size;
    record.value.data = record.owner.data + record.owner.size;
    r->values[r->count++] = record;
    return 0;
}

/* Reads the values of the next key that has any. `count` is 0 at the end of the file. */
static int read_key(struct restoring *r)
{
    int error = 0;
    r->count = 0;
    while (error == 0 && r->ahead.key.size > 0 && (r->count == 0 || br_bytes_equal(r->ahead.key, r->values[0].key)))
        if ((error = keep_ahead(r)) == 0)
            error = read_ahead(r);
    return error;
}

/* ------------------------------------------------------------------ one key */

static bool is_same_value(const struct br_backup_record *a, const struct br_backup_record *b)
{
    uint64_t apart = a->expires_ms > b->expires_ms ? a->expires_ms - b->expires_ms : b->expires_ms - a->expires_ms;
    return br_bytes_equal(a->value, b->value) && a->flags == b->flags && a->lifetime == b->lifetime &&
           br_bytes_equal(a->owner, b->owner) && apart <= EXPIRY_TOLERANCE_MS;
}

/*
 * An owner that is not alive may only be out of reach. Its values take no part in a comparison, and no write replaces
 * them. They end by themselves if it has really failed.
 */
struct stored_key {
    bool is_equal;                  /* to the file's current key */
    bool shrinks;                   /* its values are larger than those of the file */
    bool is_orphaned;               /* the owner of one of its values is not alive */
    bool may_hide;                  /* it may also have such values that do not show */
    struct bruit_bytes replaceable; /* names the other values; in `names` of the restore */
    struct br_backup_usage usage;   /* of all values that show */
};

static int compare_values(struct restoring *r, struct stored_key *out)
{
    struct br_backup_record stored;
    struct br_writer names;
    bool is_orphan = false;
    size_t size = 0, new_size = 0, count = 0;
    for (size_t i = 0; i < r->count; i++)
        new_size += r->values[i].value.size;
    br_writer_init(&names, r->names, sizeof r->names);
    out->is_equal = true;
    for (size_t i = 0; i < r->source.values.count; i++) {
        int error = br_backup_source_value(&r->source, i, &stored);
        if (error != 0)
            return error;
        br_backup_usage_add(&out->usage, &stored, false);
        is_orphan = lacks_owner(r, &stored);
        out->is_orphaned |= is_orphan;
        if (is_orphan)
            continue;
        out->is_equal = out->is_equal && count < r->count && is_same_value(&stored, &r->values[count]);
        br_backup_source_name_value(&r->source, i, &names);
        size += stored.value.size;
        count++;
    }
    /* The last value is the winner. One that the backup cannot have had must not go on covering the backup's. */
    out->is_equal &= count == r->count && (!is_orphan || br_bytes_equal(br_blob_bytes(&r->orphan_key), stored.key));
    out->shrinks = size > new_size;
    out->may_hide &= br_backup_source_has_unshown(&r->source);
    out->replaceable = br_writer_bytes(&names);
    return 0;
}

static void plan_change(struct restoring *r, enum change change, struct bruit_bytes key)
{
    r->planned[change]++;
    if (change == CHANGE_NONE || (!r->options->dry_run && r->planned[change] > NAMES_MAX))
        return;
    if (r->cli->is_json && r->options->dry_run) {
        br_json_object(&r->cli->json, NULL);
        br_json_string(&r->cli->json, "change", br_restore_change_names[change]);
        br_json_bytes(&r->cli->json, "key", key);
        br_json_close(&r->cli->json);
        return;
    }
    br_blob_printf(&r->cli->text, "%-7s  ", br_restore_change_names[change]);
    br_kv_quote_key(&r->cli->text, key);
    br_blob_text(&r->cli->text, "\n");
}

static void plan_growth(struct restoring *r, enum change change, const struct stored_key *stored)
{
    struct br_backup_usage usage = {0};
    for (size_t i = 0; change != CHANGE_DELETE && i < r->count; i++)
        br_backup_usage_add(&usage, &r->values[i], stored->usage.keys > 1);
    br_backup_growth_add(&r->growth, stored->usage, usage);
}

/* Only a write tells how many members hold a key. An equal one may be left from a restore that too few confirmed. */
bool br_restore_needs_write(const struct restoring *r, enum change change)
{
    if (r->options->missing)
        return change == CHANGE_ADD;
    return change != CHANGE_NONE || r->options->ack.members > 1 || r->options->ack.zones > 0 || r->is_blind;
}

uint64_t br_restore_count_writes(const struct restoring *r)
{
    return r->planned[CHANGE_ADD] + r->planned[CHANGE_REPLACE] +
           (br_restore_needs_write(r, CHANGE_NONE) ? r->planned[CHANGE_NONE] : 0);
}

static int make_change(struct restoring *r, enum change change, struct bruit_bytes key, const struct stored_key *stored)
{
    struct bruit_bytes nothing = br_bytes_text("");
    /*
     * With -missing, somebody may write the key after our read. The writer then leaves it alone. That takes one value
     * and an agent that can tell, so otherwise both values stay.
     */
    bool spares_values =
        stored->is_orphaned || stored->may_hide || (r->options->missing && (r->is_blind || r->count > 1));
    const struct bruit_bytes *seen = spares_values ? &stored->replaceable : NULL;
    int error = change == CHANGE_DELETE ? br_backup_delete(&r->writer, key, seen) : 0;
    for (size_t i = 0; change != CHANGE_DELETE && i < r->count && error == 0; i++) {
        uint64_t left = remaining_ms(r, &r->values[i]);
        bruit_time ttl = br_time_mul(BRUIT_MILLISECOND, left > 0 ? left : 1);
        error = br_backup_put(&r->writer, &r->values[i], r->values[i].lifetime == BRUIT_KV_EXPIRES ? ttl : 0,
                              i == 0 ? seen : &nothing);
    }
    r->deleted += change == CHANGE_DELETE;
    r->written += change != CHANGE_DELETE;
    br_backup_tell_progress(r->cli, &r->told_at, r->deleted + r->written,
                            br_restore_count_writes(r) + r->planned[CHANGE_DELETE]);
    return error == 0 ? 0 : br_backup_source_blame(&r->source, &r->writer.session, error);
}

/* Handles the lower of the two current keys, and moves past it. */
static int visit_key(struct restoring *r, enum walk walk)
{
    int order = r->count == 0 ? 1 : r->source.key.size == 0 ? -1 : br_bytes_compare(r->values[0].key, r->source.key);
    struct bruit_bytes key = order < 0 ? r->values[0].key : r->source.key;
    bool is_wanted = order <= 0 || r->options->prune;
    struct stored_key stored = {.may_hide = r->source.hidden_count > 0 || r->orphaned > 0};
    int error = order >= 0 && is_wanted ? compare_values(r, &stored) : 0;
    enum change in_both = stored.is_equal ? CHANGE_NONE : CHANGE_REPLACE;
    enum change change = order < 0 ? CHANGE_ADD : order > 0 ? CHANGE_DELETE : in_both;
    /* The backup may have such a key, which we have left out. */
    is_wanted &= !(change == CHANGE_DELETE && stored.is_orphaned);
    bool is_kept = r->options->missing && change == CHANGE_REPLACE;
    r->kept += is_kept && walk == WALK_PLAN;
    is_wanted &= !is_kept;
    bool makes_room = change == CHANGE_DELETE || (change == CHANGE_REPLACE && stored.shrinks);
    r->can_make_room |= is_wanted && makes_room;
    if (is_wanted && walk == WALK_PLAN && change != CHANGE_NONE)
        plan_growth(r, change, &stored);
    if (is_wanted && walk == WALK_PLAN)
        plan_change(r, change, key);
    else if (walk == WALK_VERIFY)
        r->differing += is_wanted && change != CHANGE_NONE;
    else if (error == 0 && is_wanted && br_restore_needs_write(r, change) &&
             (walk == WALK_MAKE_ROOM ? makes_room : change != CHANGE_DELETE))
        error = make_change(r, change, key, &stored);
    if (error == 0 && order >= 0)
        error = br_backup_source_next(&r->source);
    return error == 0 && order <= 0 ? read_key(r) : error;
}

int br_restore_walk(struct restoring *r, enum walk walk)
{
    rewind(r->backup.file);
    r->expired = r->orphaned = 0;
    int error = blame_file(r, br_backup_read_head(&r->backup, r->source.why));
    if (error == 0)
        error = read_ahead(r);
    if (error == 0)
        error = read_key(r);
    if (error == 0)
        error = br_backup_source_first(&r->source, r->prefix);
    while (error == 0 && (r->count > 0 || (r->options->prune && r->source.key.size > 0)))
        error = visit_key(r, walk);
    if (error == 0 && (error = br_backup_flush(&r->writer)) != 0)
        (void)br_backup_source_blame(&r->source, &r->writer.session, error);
    return error;
}
