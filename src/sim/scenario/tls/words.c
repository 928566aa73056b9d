/* TLS in the scenario language: the setting `tls`, and the actions `tls`, `certify`, `trust`, `revoke`, `unrevoke`. */
#include "sim/scenario/parts.h"
#include "sim/scenario/tls/state.h"

#define LIFETIME_MIN (60 * BRUIT_SECOND)
#define LIFETIME_MAX (7 * 86400 * BRUIT_SECOND)

const char *const br_scenario_tls_modes[4] = {"off", "accept", "send", "require"};

static uint32_t read_mode(struct br_words *w)
{
    return (uint32_t)br_words_choice(w, "off, accept, send or require", br_scenario_tls_modes, 4);
}

void br_read_tls_setting(struct br_words *w)
{
    struct br_scenario *scenario = w->scenario;
    scenario->has_tls = true;
    scenario->tls_mode = read_mode(w);
    scenario->key_lifetime = br_words_accept(w, "lifetime") ? br_words_duration(w, "lifetime") : 3600 * BRUIT_SECOND;
    if (!w->failed && (scenario->key_lifetime < LIFETIME_MIN || scenario->key_lifetime > LIFETIME_MAX))
        br_words_fail(w, "the lifetime of the datagram key is between 1m and 7d");
}

static void read_subjects(struct br_words *w, struct br_statement *s)
{
    if (!w->scenario->has_tls)
        br_words_fail(w, "the nodes have no certificates: write \"tls require\" or \"tls off\" above this line");
    br_words_nodes(w, &s->who);
}

static void read_end(struct br_words *w, struct br_statement *s, const char *const *options, size_t count)
{
    if (br_words_accept(w, "over"))
        s->over = br_words_duration(w, "over");
    br_words_end(w, options, count);
}

void br_read_tls(struct br_words *w, struct br_statement *s)
{
    static const char *const options[] = {"over"};
    read_subjects(w, s);
    s->number = read_mode(w);
    read_end(w, s, options, 1);
}

/* In this order, 1 + the index is the set of authorities. */
static const char *const authorities[] = {"ca1", "ca2", "both"};

void br_read_certify(struct br_words *w, struct br_statement *s)
{
    static const char *const options[] = {"by", "valid", "over"};
    read_subjects(w, s);
    s->number = br_words_accept(w, "by") ? (uint32_t)br_words_choice(w, "ca1 or ca2", authorities, 2) + 1 : 0;
    if (br_words_accept(w, "valid") && (s->time = br_words_duration(w, "valid")) == 0)
        br_words_fail(w, "\"valid 0\" is no time: leave it out for a year");
    read_end(w, s, options, 3);
}

void br_read_trust(struct br_words *w, struct br_statement *s)
{
    static const char *const options[] = {"over"};
    read_subjects(w, s);
    s->number = (uint32_t)br_words_choice(w, "ca1, ca2 or both", authorities, 3) + 1;
    read_end(w, s, options, 1);
}

static void read_operator(struct br_words *w, struct br_statement *s)
{
    read_subjects(w, s);
    br_words_expect(w, "by");
    br_words_nodes(w, &s->whom);
    s->has_whom = true;
}

void br_read_revoke(struct br_words *w, struct br_statement *s)
{
    static const char *const bans[] = {"name", "key", "crl"};
    read_operator(w, s);
    s->number = BR_BAN_BOTH;
    if (br_words_more(w))
        s->number = BR_BAN_NAME + (uint32_t)br_words_choice(w, "name, key or crl", bans, 3);
    br_words_end(w, NULL, 0);
}

void br_read_unrevoke(struct br_words *w, struct br_statement *s)
{
    read_operator(w, s);
    br_words_end(w, NULL, 0);
}
