/* bruit revoke: asks all members whether they have the note, and tells what is left to do; see job.h. */
#include "cli/revoke/job.h"

#include "agent/invitation/issue.h"
#include "codec/tls/pattern.h"

/* A member cannot read the question before it has the new key, so the first one waits, and is repeated soon. */
#define SPREAD_TIME (30 * BRUIT_MILLISECOND)
#define ROUND_TIME_MIN (100 * BRUIT_MILLISECOND)
#define ROUND_TIME_MAX (2 * BRUIT_SECOND)

/* Members that the agent joins in one round, to bring them tokens. */
#define JOINS_MAX 16

/* The text names so many members. JSON has all. */
#define NAMES_SHOWN 20

struct outcome {
    const struct br_revoke *job;
    struct br_reports after;
    bool may_lack_members;
    bool is_for_tokens; /* a member then confirms by having the same sum of tokens as the asked agent */
};

typedef bool member_test(const struct outcome *outcome, const struct br_member *member);

static bool had_key_among(const struct br_revoke *job, const struct br_member *member, const struct br_blob *keys)
{
    const struct br_tls_report *report = br_reports_find(&job->before, member->name);
    return report != NULL && br_marks_have(br_blob_bytes(keys), report->key);
}

static bool is_named(const struct br_revoke *job, const struct br_member *member)
{
    return br_tls_names_equal(member->name, job->freed.size > 0 ? job->freed : br_bytes_string(job->name));
}

/* A lift for a name that was free already may find a live member of that name, which must learn it like any other. */
static bool is_subject(const struct br_revoke *job, const struct br_member *member)
{
    return is_named(job, member) &&
           !(br_revoke_is_lift(job) && br_member_is(member, "alive") && br_revoke_ban_of_name(job, job->state) == NULL);
}

static bool is_staying(const struct outcome *outcome, const struct br_member *member, const char *status)
{
    const struct br_revoke *job = outcome->job;
    return br_member_is(member, status) && !is_subject(job, member) && !had_key_among(job, member, &job->keys);
}

/* Returns BR_REPORT_HAS_NOTE, BR_REPORT_NOTE_VOID or 0. Tokens are void at a member that takes none. */
static int answer_of(const struct outcome *outcome, const struct br_member *member)
{
    const struct br_tls_report *report = br_reports_find(&outcome->after, member->name);
    if (report == NULL || !is_staying(outcome, member, "alive"))
        return 0;
    if (!outcome->is_for_tokens)
        return report->flags & (BR_REPORT_HAS_NOTE | BR_REPORT_NOTE_VOID);
    bool trusts_signer = br_report_trusts(report, outcome->job->authority);
    if (report->token_sum == 0)
        return report->mode == BRUIT_TLS_OFF || trusts_signer ? BR_REPORT_NOTE_VOID : 0;
    const struct br_tls_report *own = br_reports_find(&outcome->after, br_reply_text(outcome->job->state, "Name"));
    return own != NULL && own->token_sum == report->token_sum ? BR_REPORT_HAS_NOTE : 0;
}

static bool has_confirmed(const struct outcome *outcome, const struct br_member *member)
{
    return answer_of(outcome, member) & BR_REPORT_HAS_NOTE;
}

/* This answer is final, so nobody waits for another. */
static bool has_void_note(const struct outcome *outcome, const struct br_member *member)
{
    return answer_of(outcome, member) & BR_REPORT_NOTE_VOID;
}

static bool is_unconfirmed(const struct outcome *outcome, const struct br_member *member)
{
    return is_staying(outcome, member, "alive") && !has_confirmed(outcome, member) && !has_void_note(outcome, member);
}

static bool distrusts_signer(const struct outcome *outcome, const struct br_member *member)
{
    const struct br_tls_report *report = br_reports_find(&outcome->after, member->name);
    if (report == NULL || report->mode == BRUIT_TLS_OFF || !is_unconfirmed(outcome, member))
        return false;
    return !br_report_trusts(report, outcome->job->authority);
}

static bool is_down(const struct outcome *outcome, const struct br_member *member)
{
    return is_staying(outcome, member, "failed");
}

/* By a shared key or by a CRL. */
static bool is_also_out(const struct outcome *outcome, const struct br_member *member)
{
    const struct br_revoke *job = outcome->job;
    const struct br_member *before = /* a lift makes no first survey */
        job->before.items == NULL ? NULL : br_members_find(&job->before.members, member->name, NULL);
    bool went_now = br_member_is(member, "left") && before != NULL && !br_member_is(before, "left");
    return !is_named(job, member) && (job->crl.size > 0 ? went_now : had_key_among(job, member, &job->keys));
}

static bool has_name_of_group(const struct outcome *outcome, const struct br_member *member)
{
    char name[BRUIT_NAME_MAX + 1];
    (void)snprintf(name, sizeof name, "%.*s", BR_PRINT_BYTES(member->name));
    return outcome->job->options->group != NULL && br_issue_is_in_domain(name, outcome->job->options->group);
}

/* By itself, so that it may return; or by an earlier CRL, whose names nobody knows. Or it is about to. */
static bool has_left(const struct outcome *outcome, const struct br_member *member)
{
    struct br_replies notes = br_reply_list(outcome->job->state, "Notes");
    for (size_t i = 0; i < notes.count; i++)
        if (br_tls_names_equal(br_reply_text(notes.items[i], "Name"), member->name) &&
            br_reply_is(notes.items[i], "State", "revoked"))
            return false;
    return (is_staying(outcome, member, "left") || is_staying(outcome, member, "leaving")) &&
           !is_also_out(outcome, member) && !has_name_of_group(outcome, member);
}

static bool lacks_require(const struct outcome *outcome, const struct br_member *member)
{
    const struct br_tls_report *report = br_reports_find(&outcome->after, member->name);
    return is_staying(outcome, member, "alive") && report != NULL && report->mode != BRUIT_TLS_REQUIRE;
}

static bool is_unsaved(const struct outcome *outcome, const struct br_member *member)
{
    const struct br_tls_report *report = br_reports_find(&outcome->after, member->name);
    return report != NULL && has_confirmed(outcome, member) && report->flags & BR_REPORT_UNSAVED;
}

static bool lacks_store(const struct outcome *outcome, const struct br_member *member)
{
    const struct br_tls_report *report = br_reports_find(&outcome->after, member->name);
    return report != NULL && has_confirmed(outcome, member) &&
           !(report->flags & (BR_REPORT_STORES | BR_REPORT_UNSAVED));
}

static bool has_spared_key(const struct outcome *outcome, const struct br_member *member)
{
    return !is_named(outcome->job, member) && had_key_among(outcome->job, member, &outcome->job->spared);
}

static bool was_silent_before(const struct outcome *outcome, const struct br_member *member)
{
    const struct br_revoke *job = outcome->job;
    return job->crl.size == 0 && br_revoke_was_silent(job, &job->before, member->name);
}

static bool outlives_group(const struct outcome *outcome, const struct br_member *member)
{
    return has_name_of_group(outcome, member) && has_confirmed(outcome, member);
}

static size_t count_members(const struct outcome *outcome, member_test *test)
{
    size_t count = 0;
    for (size_t i = 0; i < outcome->after.members.count; i++)
        count += test(outcome, &outcome->after.members.items[i]);
    return count;
}

/* Lists the members that pass `test` in JSON, and if there are any, in a line between two texts. */
static size_t list_members(const struct outcome *outcome, member_test *test, const char *key, const char *before,
                           const char *after)
{
    struct br_cli *cli = outcome->job->cli;
    size_t count = 0;
    br_json_array(&cli->json, key);
    for (size_t i = 0; i < outcome->after.members.count; i++) {
        const struct br_member *member = &outcome->after.members.items[i];
        if (!test(outcome, member))
            continue;
        br_json_text(&cli->json, NULL, member->name);
        if (++count > NAMES_SHOWN)
            continue;
        br_blob_text(&cli->text, count == 1 ? before : ", ");
        br_quote_plain(&cli->text, member->name);
    }
    br_json_close(&cli->json);
    if (count > NAMES_SHOWN)
        br_blob_printf(&cli->text, " and %zu more", count - NAMES_SHOWN);
    if (count > 0)
        br_cli_line(cli, "%s", after);
    return count;
}

/* Members without TLS pass no tokens on, so members behind them would wait for a sync. A join has a handshake. */
static void join_unconfirmed(const struct outcome *outcome)
{
    struct br_cli *cli = outcome->job->cli;
    const char *addresses[JOINS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < outcome->after.members.count && count < JOINS_MAX; i++) {
        const struct br_tls_report *report = br_reports_at(&outcome->after, i);
        if (report != NULL && report->token_sum != 0 && is_unconfirmed(outcome, &outcome->after.members.items[i]))
            addresses[count++] = outcome->after.members.items[i].address;
    }
    if (count == 0 || count_members(outcome, has_void_note) == 0)
        return;
    struct br_session session; /* of its own, so that a join that hangs cannot delay the next round */
    if (br_login_open(&cli->login, &session, cli->rpc_addr, br_clock_now() + ROUND_TIME_MAX) == 0) {
        br_pack_map(&cli->request, NULL, 2);
        br_pack_strings(&cli->request, "Existing", addresses, count);
        br_pack_bool(&cli->request, "Replay", true); /* or the agent would skip user events that are under way */
        (void)br_session_request(&session, "join", &cli->request, &(struct br_reply){0}); /* the next round tells */
    }
    br_session_close(&session);
}

static bool await_members(struct outcome *outcome)
{
    const struct br_revoke *job = outcome->job;
    bruit_time deadline = br_clock_now() + job->options->timeout, round = ROUND_TIME_MIN;
    if (br_reports_may_lack_members(&job->cli->session, &outcome->may_lack_members) != 0)
        return false;
    do {
        br_clock_sleep(round == ROUND_TIME_MIN ? SPREAD_TIME : ROUND_TIME_MIN);
        if (br_reports_gather(&outcome->after, &job->cli->session, job->id, "", round) != 0)
            return false;
        if (outcome->is_for_tokens)
            join_unconfirmed(outcome);
        round = 2 * round < ROUND_TIME_MAX ? 2 * round : ROUND_TIME_MAX;
    } while (count_members(outcome, is_unconfirmed) + count_members(outcome, is_unsaved) > 0 &&
             br_clock_now() < deadline);
    return true;
}

/* The members themselves end the live ones that a CRL lists, and all whose names are banned. */
static bool dismiss_failed(struct br_revoke *job, struct outcome *outcome)
{
    return job->crl.size == 0 || count_members(outcome, is_down) == 0 ||
           (br_revoke_dismiss_failed(job, &outcome->after.members) &&
            br_reports_gather(&outcome->after, &job->cli->session, job->id, "", ROUND_TIME_MIN) == 0);
}

static void tell_note(const struct br_revoke *job)
{
    struct br_cli *cli = job->cli;
    br_json_string(&cli->json, "id", BR_MARK_TEXT(job->id));
    if (job->options->group != NULL)
        br_blob_printf(&cli->text, "Revoked the group %s, with all its invitations and hosts", job->options->group);
    else if (job->crl.size > 0)
        br_blob_text(&cli->text, "The CRL is in force");
    else if (job->options->undo && strspn(job->name, "0123456789abcdefABCDEF") == BR_MARK_SHOWN)
        br_blob_printf(&cli->text, "The note %s is undone", job->name);
    else if (job->options->undo)
        br_blob_printf(&cli->text, "The revocation of %s is undone", job->name);
    else if (job->options->readmit)
        br_blob_printf(&cli->text, "The name %s is free for this certificate and later ones", job->name);
    else
        br_blob_printf(&cli->text, "Revoked the name %s", job->name);
    br_json_array(&cli->json, "keys");
    for (size_t at = 0; at < job->keys.size; at += BRUIT_TLS_MARK_SIZE) {
        br_blob_printf(&cli->text, job->options->readmit && at == 0 ? ", but not for the key %s" : " and the key %s",
                       BR_MARK_TEXT(job->keys.data + at));
        br_json_string(&cli->json, NULL, BR_MARK_TEXT(job->keys.data + at));
    }
    br_json_close(&cli->json);
    br_cli_line(cli, ".");
    if (job->options->undo)
        br_revoke_tell_freed_keys(job);
    br_cli_print_progress(cli);
}

/* Does an alternative of the pattern lack {name}, so that a certificate admits a member under any name? */
static bool admits_any_name(struct bruit_bytes pattern)
{
    size_t alternatives = 0, places = 0;
    for (size_t i = 0; i < pattern.size; i++) {
        alternatives += pattern.data[i] != ',' && (i == 0 || pattern.data[i - 1] == ',');
        places += pattern.data[i] == '{';
    }
    return places < alternatives;
}

/* A report has room for few keys, and lists the banned ones last. A note has room for some more. */
static bool may_have_more_keys(const struct br_revoke *job)
{
    for (size_t i = 0; i < job->before.members.count && job->options->cert_file == NULL && job->crl.size == 0; i++) {
        const struct br_tls_report *report = br_reports_at(&job->before, i);
        for (size_t k = 0; report != NULL && k < report->seen.size / BR_REPORT_SEEN_SIZE; k++) {
            const uint8_t *key = report->seen.data + k * BR_REPORT_SEEN_SIZE;
            bool is_taken =
                br_marks_have(br_blob_bytes(&job->keys), key) || br_marks_have(br_blob_bytes(&job->spared), key);
            if ((k + 1 == BR_REPORT_SEEN_MAX || !is_taken) && !br_revoke_is_key_banned(job, key) &&
                !is_named(job, &job->before.members.items[i]))
                return true;
        }
    }
    return false;
}

static size_t count_missing(const struct outcome *outcome)
{
    return count_members(outcome, is_unconfirmed) + count_members(outcome, is_down) + count_members(outcome, has_left);
}

/* Returns the last of the keys that no earlier note bans, or NULL. */
static const uint8_t *find_unbanned(const struct br_revoke *job, const struct br_blob *keys)
{
    const uint8_t *unbanned = NULL;
    for (size_t at = 0; at < keys->size; at += BRUIT_TLS_MARK_SIZE)
        if (!br_revoke_is_key_banned(job, keys->data + at))
            unbanned = keys->data + at;
    return unbanned;
}

/* Returns whether the host may still have a key that admits it. */
static bool tell_about_keys(const struct outcome *outcome)
{
    const struct br_revoke *job = outcome->job;
    static const char shared_advice[] =
        "\n  That key is not banned, so the host can return under another name. Give them\n"
        "  certificates of their own and repeat this with -shared, which bans all who have it.";
    const uint8_t *spared = find_unbanned(job, &job->spared), *unbanned = find_unbanned(job, &job->reported);
    static const char file_advice[] =
        "\n  That key is not banned. Nobody has seen it under this name, so -cert may be another\n"
        "  member's file: repeat this with the right one. If they do share it, give them certificates\n"
        "  of their own, and only then add -shared.";
    const char *advice =
        job->options->cert_file != NULL && !br_revoke_was_seen_with_certificate(job) ? file_advice : shared_advice;
    if (list_members(outcome, has_spared_key, "shares_key", "Its key is also that of: ", advice) == 0 && spared != NULL)
        br_cli_line(job->cli, "Its key %s has also been seen under other names.%s", BR_MARK_TEXT(spared), advice);
    if (job->keys.size > 0 && count_missing(outcome) > 0)
        br_cli_line(job->cli, "A member that has not confirmed is shut out too if it has a banned key.\n"
                              "  The others may not know its key: they forget keys at a restart.");
    bool is_open = admits_any_name(br_reply_text(job->state, "Pattern"));
    if (unbanned != NULL)
        br_cli_line(job->cli,
                    "Members have also seen it with the key %s, which is not banned.\n"
                    "  To ban all that they have seen, repeat this without -cert.",
                    BR_MARK_TEXT(unbanned));
    bool has_more = may_have_more_keys(job);
    if (has_more)
        br_cli_line(job->cli, "Members may have seen it with more keys than they can report at once.\n"
                              "  Repeat this to ban those too.");
    /* No member can know what it has forgotten, and no repeat would end this warning. So it changes no exit code. */
    if (job->crl.size == 0 && job->keys.size + job->spared.size > 0)
        br_cli_line(job->cli,
                    "If the host has had another certificate%s, it can return under another name.\n"
                    "  Members forget keys, so revoke each such one that has not expired with -cert too.",
                    is_open ? "" : " with two names");
    if (job->crl.size > 0 || job->keys.size + job->spared.size > 0)
        return spared != NULL || unbanned != NULL || has_more;
    if (br_members_find(&outcome->after.members, br_bytes_string(job->name), NULL) == NULL) {
        br_cli_line(job->cli, "No member has this name, and nobody knows a key of it.\n"
                              "  Check the spelling. To ban a key too, give its certificate with -cert.\n"
                              "  If it is an administrator's: " BR_ADMIN_STAYS ".");
        return true;
    }
    if (count_members(outcome, was_silent_before) > 0) {
        br_cli_line(job->cli, "No member that has answered knows its key, so only the name is banned.");
        return true;
    }
    br_cli_line(job->cli, "Nobody knows its key, so the host can return under %s.\n  Give its certificate with -cert.",
                is_open ? "any other name" : "another name that its certificate has");
    return true;
}

static bool is_empty_crl(const struct br_revoke *job)
{
    struct br_replies notes = br_reply_list(job->final, "Notes");
    for (size_t i = 0; i < notes.count && job->crl.size > 0; i++)
        if (memcmp(br_reply_text(notes.items[i], "ID").data, job->id, sizeof job->id) == 0)
            return br_reply_uint(notes.items[i], "Serials") == 0;
    return false;
}

/* Any name and any CA give a valid CRL. Returns whether the command may have missed the group that was meant. */
static bool tell_about_group(const struct outcome *outcome)
{
    bool is_unknown = count_members(outcome, has_name_of_group) == 0;
    if (is_unknown)
        br_cli_line(outcome->job->cli, "No member has a name in this group. Check the spelling.");
    return list_members(outcome, outlives_group, "still_in", "Still in the cluster: ",
                        "\n  They were invited singly, or by another CA. Revoke their names, or repeat this\n"
                        "  with that CA as -signer.") > 0 ||
           is_unknown;
}

static void tell_about_stores(const struct outcome *outcome)
{
    (void)list_members(outcome, lacks_store, "without_data_dir", "Without a data directory: ",
                       "\n  They forget this at a restart, until another member tells them again.");
}

/* Returns whether the host may still get in. */
static bool tell_about_ban(const struct outcome *outcome)
{
    struct br_cli *cli = outcome->job->cli;
    (void)list_members(outcome, is_also_out, "also_out",
                       "Out of the cluster too, by this or an earlier revocation: ", "");
    bool is_open = list_members(outcome, lacks_require, "not_requiring", "Without -tls-mode=require: ",
                                "\n  They still admit whoever has the gossip key, or everybody if there is none.") > 0;
    if (count_members(outcome, is_down) + count_members(outcome, has_left) > 0)
        br_cli_line(cli, "See that each absent member has -tls-mode=require before it returns.\n"
                         "  In any other mode it admits whoever has the gossip key, even a revoked member.");
    is_open |= list_members(outcome, was_silent_before, "silent", "Silent when asked for its keys: ",
                            "\n  They may know another key of it, so repeat this. One that shares a banned key is\n"
                            "  shut out: give it a certificate of its own, or -undo this.") > 0;
    is_open |= tell_about_keys(outcome) || outcome->job->is_administrator;
    br_revoke_tell_if_readmitted(outcome->job);
    if (outcome->job->is_administrator)
        br_cli_line(cli, "Its certificate is also an administrator's: " BR_ADMIN_STAYS ".");
    tell_about_stores(outcome);
    bool is_group = outcome->job->options->group != NULL;
    is_open |= is_group && tell_about_group(outcome);
    const char *host = is_group                     ? "any host of the group"
                       : outcome->job->crl.size > 0 ? "any host on the CRL"
                                                    : "the host";
    if (is_empty_crl(outcome->job))
        br_cli_line(cli, "This CRL lists no certificate, so it revokes nobody.");
    else
        br_cli_line(cli,
                    "Take %s out of all members' seeds, or they keep trying it, and may wait for it at a start.\n"
                    "Replace the HTTP and RPC tokens that %s had: they still work.",
                    host, host);
    return is_open;
}

/* An agent that is cut off, revoked, or has not joined yet, confirms its own note. That must not look like success. */
static bool tell_if_alone(const struct outcome *outcome)
{
    size_t confirmed = count_members(outcome, has_confirmed) + count_members(outcome, has_void_note);
    /* The first host of a cluster has nobody to revoke, but may well get tokens. */
    bool is_alone = confirmed <= 1 &&
                    (count_missing(outcome) > 0 || (outcome->after.members.count == 1 && !outcome->is_for_tokens));
    bool is_minority = count_members(outcome, is_down) >= confirmed;
    br_json_bool(&outcome->job->cli->json, "alone", is_alone || is_minority || outcome->may_lack_members);
    if (is_alone)
        br_cli_line(outcome->job->cli,
                    "Only this agent has confirmed it. It may be cut off or revoked, or not have joined yet,\n"
                    "  or its certificate has expired. Others may have the note: see \"bruit %s\" there.\n"
                    "  Repeat this at another member. This agent passes it on whenever it gets back in.",
                    outcome->is_for_tokens ? "token list" : "revoke -list");
    else if (is_minority)
        br_cli_line(outcome->job->cli, "No majority has it. This agent may be cut off from the others.\n"
                                       "  Repeat this at one of the members that are listed as failed, if they run.");
    else if (outcome->may_lack_members)
        br_cli_line(outcome->job->cli, "This agent is not synced with the cluster, so it may not know all members.\n"
                                       "  Repeat this at another member. \"bruit wait -synced\" waits for this one.");
    return is_alone || is_minority || outcome->may_lack_members;
}

/* The agent does not list the issuers of its CRLs, nor their certificates. */
static bool may_replace_crl(const struct br_revoke *job)
{
    struct br_replies notes = br_reply_list(job->state, "Notes");
    for (size_t i = 0; i < notes.count && job->options->crl_file != NULL; i++)
        if (br_reply_is(notes.items[i], "Kind", "crl") && br_reply_is(notes.items[i], "State", "revoked") &&
            memcmp(br_reply_text(notes.items[i], "ID").data, job->id, sizeof job->id) != 0)
            return true;
    return false;
}

/* Returns whether something is left to do. */
static bool tell_confirmations(const struct outcome *outcome)
{
    struct br_cli *cli = outcome->job->cli;
    size_t confirmed = count_members(outcome, has_confirmed);
    br_cli_line(cli, "%zu of %zu live members have confirmed.", confirmed,
                confirmed + count_members(outcome, is_unconfirmed) + count_members(outcome, has_void_note));
    br_json_uint(&cli->json, "confirmed", confirmed);
    bool is_incomplete = list_members(outcome, is_unconfirmed, "unconfirmed", "Not confirmed: ",
                                      "\n  They learn it from any member that knows, if they trust its signer\n"
                                      "  and their certificate is valid.\n"
                                      "  \"bruit doctor\" says why they have not.") > 0;
    if (outcome->is_for_tokens)
        is_incomplete |= list_members(outcome, has_void_note, "not_covered", "Not covered: ",
                                      "\n  They have no TLS, and know only their token files.\n"
                                      "  Edit those files, or give TLS to these members, which then learn it.") > 0;
    else
        is_incomplete |= list_members(outcome, has_void_note, "not_in_force", "Not in force on: ",
                                      "\n  They have the note, but another tls_name, or a note that overrules it.\n"
                                      "  See \"bruit revoke -list\" there, and repeat this at one of them.") > 0;
    (void)list_members(outcome, distrusts_signer, "distrusting", "Without the signer's authority: ",
                       "\n  They cannot take this note. Repeat this with a signer that all members trust.");
    is_incomplete |= list_members(outcome, is_unsaved, "unsaved", "Not yet on the disk of: ",
                                  "\n  They would forget it at a crash. Check their disks, and repeat this.") > 0;
    size_t down = list_members(outcome, is_down, "down", "Not confirmed, because they have failed: ",
                               "\n  Each learns it when it meets a member that knows. Until then it acts as before.");
    if (down > 0 && outcome->job->crl.size > 0 && !is_empty_crl(outcome->job))
        br_cli_line(cli, "  The members cannot tell that the CRL lists them. If it does, revoke their names too.");
    (void)list_members(outcome, has_left, "left", "Not confirmed, because they have left or are leaving: ",
                       "\n  One whose certificate or key is still banned stays out. Any other that returns acts as\n"
                       "  before, until it meets a member that knows.");
    if (outcome->job->is_part_unconfirmed)
        br_cli_line(cli, "This took several notes, and not all live members have confirmed and saved each.\n"
                         "  Compare \"bruit revoke -list\" on the members.");
    is_incomplete |= outcome->job->is_part_unconfirmed;
    return tell_if_alone(outcome) || is_incomplete;
}

static int tell_outcome(const struct outcome *outcome)
{
    struct br_cli *cli = outcome->job->cli;
    bool is_incomplete = tell_confirmations(outcome);
    bool is_overruled = br_revoke_tell_if_overruled(outcome->job);
    is_incomplete |= is_overruled;
    if (!br_revoke_is_lift(outcome->job))
        is_incomplete |= tell_about_ban(outcome);
    if (outcome->job->options->undo)
        is_incomplete |= br_revoke_tell_remaining_bans(outcome->job);
    if (outcome->job->is_issuer_unknown)
        br_cli_line(cli, "The signer has not issued this certificate, so this command cannot tell whether\n"
                         "  the members trust it. If they do not, the new host is refused.");
    if (may_replace_crl(outcome->job) && !is_overruled)
        br_cli_line(cli, "It replaces any earlier CRL of its issuer: a certificate that only those listed is free.");
    if ((br_revoke_is_lift(outcome->job) || may_replace_crl(outcome->job)) && count_missing(outcome) > 0)
        br_cli_line(cli, "If this frees a host, a member that has missed this still refuses it, and cannot\n"
                         "  learn it from that host. If it knows no other, \"bruit join\" it to another member.");
    if (outcome->job->lifts_crl)
        br_cli_line(cli, "All certificates of the CRL are free, also those that earlier CRLs had.\n"
                         "  To ban some again, give a newer CRL, or revoke them by name with -cert.");
    if (br_reply_text(outcome->job->state, "Authorities").size > BRUIT_TLS_MARK_SIZE)
        br_cli_line(cli, outcome->job->options->group != NULL
                             ? "This ends only the invitations of this CA: repeat it with any other that has invited."
                             : "This lasts while the signer's authority is trusted: sign with the one that stays.");
    br_json_bool(&cli->json, "complete", !is_incomplete);
    return is_incomplete ? BR_EXIT_INCOMPLETE : 0;
}

void br_revoke_await_part(struct br_revoke *job)
{
    struct outcome outcome = {.job = job};
    /* One timeout is enough to know that the command is incomplete. */
    if (!job->is_part_unconfirmed)
        job->is_part_unconfirmed = !await_members(&outcome) || count_members(&outcome, is_unconfirmed) > 0 ||
                                   count_members(&outcome, is_unsaved) > 0;
    br_reports_release(&outcome.after);
}

int br_revoke_confirm(struct br_revoke *job)
{
    struct outcome outcome = {.job = job};
    tell_note(job);
    job->cli->failure = "The agent has taken it, but cannot ask the other members";
    int code = 1;
    if (!await_members(&outcome) || !dismiss_failed(job, &outcome))
        code = br_cli_session_error(job->cli);
    else if (br_revoke_fetch_notes(job->cli, &job->final_bytes, &job->final))
        code = tell_outcome(&outcome);
    br_reports_release(&outcome.after);
    return code;
}

int br_revoke_confirm_tokens(struct br_revoke *job)
{
    struct outcome outcome = {.job = job, .is_for_tokens = true};
    int code;
    memcpy(job->id, job->authority, sizeof job->id);
    job->cli->failure = "The agent has taken it, but cannot ask the other members";
    if (await_members(&outcome)) {
        code = tell_confirmations(&outcome) ? BR_EXIT_INCOMPLETE : 0;
        tell_about_stores(&outcome);
    } else {
        code = br_cli_session_error(job->cli);
    }
    br_reports_release(&outcome.after);
    return code;
}
