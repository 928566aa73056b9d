/* Settings in a text of any syntax; see skim.h. */
#include "agent/syntax/skim.h"

enum skim_state {
    SKIM_AT_KEY,   /* at the start of a line, or behind a value or a bracket */
    SKIM_PAST_KEY, /* a separator may follow */
    SKIM_AT_VALUE, /* behind the separator */
    SKIM_IN_PROSE, /* several words without a separator are a sentence, up to the end of the line */
};

struct skimmer {
    const uint8_t *at, *end;
    enum skim_state state;
    int line;
    size_t depth;
    bool has_quoted_key; /* as in JSON, where the value may stand in the next line */
    struct br_skimmed setting;
    br_skim_fn *visit;
    void *context;
};

static bool is_at(const struct skimmer *s, const char *text)
{
    return (size_t)(s->end - s->at) >= strlen(text) && memcmp(s->at, text, strlen(text)) == 0;
}

static bool is_at_one_of(const struct skimmer *s, const char *characters)
{
    return s->at < s->end && *s->at != 0 && strchr(characters, *s->at) != NULL;
}

/* Bytes beyond ASCII separate words, which takes care of typographic quotes. */
static bool is_at_word(const struct skimmer *s)
{
    return s->at < s->end && *s->at > ' ' && *s->at < 0x7f && !is_at_one_of(s, "\"'{}[],;") &&
           (s->state == SKIM_AT_VALUE || !is_at_one_of(s, ":="));
}

static struct bruit_bytes take_skimmed_word(struct skimmer *s)
{
    char quote[] = {0, '\r', '\n', 0}; /* what ends a quoted word */
    if (is_at_one_of(s, "\"'"))
        quote[0] = (char)*s->at++;
    const uint8_t *start = s->at;
    while (quote[0] != 0 ? s->at < s->end && !is_at_one_of(s, quote) : is_at_word(s))
        s->at += is_at(s, "\\\"") || is_at(s, "\\\\") ? 2 : 1;
    struct bruit_bytes word = br_bytes(start, (size_t)(s->at - start));
    s->at += quote[0] != 0 && s->at < s->end && *s->at == (uint8_t)quote[0];
    return word;
}

static void visit_value(struct skimmer *s, struct bruit_bytes value)
{
    s->setting.value = value;
    if (s->setting.key.size > 0 && value.size > 0)
        s->visit(s->context, &s->setting);
}

static void skim_word(struct skimmer *s)
{
    bool is_quoted = is_at(s, "\""), is_value = s->state == SKIM_AT_VALUE || (s->state == SKIM_PAST_KEY && is_quoted);
    struct bruit_bytes word = take_skimmed_word(s);
    if (is_value) {
        visit_value(s, word);
        s->state = SKIM_AT_KEY;
    } else if (s->state != SKIM_AT_KEY) {
        s->state = SKIM_IN_PROSE;
    } else if (!br_bytes_equal(word, br_bytes_text("export")) && !br_bytes_equal(word, br_bytes_text("-"))) {
        s->setting = (struct br_skimmed){.key = word, .line = s->line, .is_nested = s->depth > 0};
        s->has_quoted_key = is_quoted;
        s->state = SKIM_PAST_KEY;
    }
}

static void skim_mark(struct skimmer *s)
{
    bool ends_line = is_at(s, "\n") || (is_at(s, "\r") && !is_at(s, "\r\n"));
    if (s->state == SKIM_AT_VALUE && is_at(s, "["))
        visit_value(s, br_bytes(s->at, 1));
    if (is_at_one_of(s, "{[")) /* the brackets around a whole file follow no key */
        s->depth += s->depth > 0 || s->state != SKIM_AT_KEY;
    else if (is_at_one_of(s, "}]"))
        s->depth -= s->depth > 0;
    bool awaits_value = s->state == SKIM_AT_VALUE && s->has_quoted_key;
    if ((ends_line && !awaits_value) || (is_at_one_of(s, "{}[],;") && s->state != SKIM_IN_PROSE))
        s->state = SKIM_AT_KEY;
    else if (is_at_one_of(s, ":=") && s->state == SKIM_PAST_KEY)
        s->state = SKIM_AT_VALUE;
    s->line += ends_line;
    s->at++;
}

void br_skim(struct bruit_bytes text, int line, br_skim_fn *visit, void *context)
{
    if (text.size == 0)
        return;
    struct skimmer s = {
        .at = text.data, .end = text.data + text.size, .line = line, .visit = visit, .context = context};
    while (s.at < s.end) {
        bool may_be_comment = s.state != SKIM_AT_VALUE; /* base64 may begin with two slashes */
        if (is_at(&s, "#") || (may_be_comment && is_at(&s, "//")) || (s.state == SKIM_AT_KEY && is_at(&s, ";"))) {
            while (s.at < s.end && !is_at_one_of(&s, "\r\n"))
                s.at++;
        } else if (may_be_comment && is_at(&s, "/*")) {
            while (s.at < s.end && !is_at(&s, "*/"))
                s.line += *s.at++ == '\n';
            s.at += s.at < s.end ? 2 : 0;
        } else if (is_at_word(&s) || is_at_one_of(&s, "\"'")) {
            skim_word(&s);
        } else {
            skim_mark(&s);
        }
    }
}
