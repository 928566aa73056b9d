/* The pattern for the names in certificates; see pattern.h. */
#include "codec/tls/pattern.h"

#include "codec/tls/control.h"

#define NAME_PLACE "{name}"
#define NAME_PLACE_SIZE (sizeof NAME_PLACE - 1)

/* One alternative of a pattern. Without a place for the name, `before` is all of it. */
struct name_form {
    struct bruit_bytes whole;
    struct bruit_bytes before;
    struct bruit_bytes after;
    bool has_place;
    bool is_uri;
};

static bool text_has(struct bruit_bytes text, char c)
{
    return text.size > 0 && memchr(text.data, c, text.size) != NULL;
}

static bool read_name_form(struct br_reader *r, struct name_form *out)
{
    struct bruit_bytes rest = br_reader_rest(r);
    size_t size = 0;
    if (rest.size == 0)
        return false;
    while (size < rest.size && rest.data[size] != ',')
        size++;
    (void)br_read_bytes(r, size + (size < rest.size));
    *out = (struct name_form){.whole = br_bytes(rest.data, size), .before = br_bytes(rest.data, size)};
    out->is_uri = text_has(out->whole, ':');
    for (size_t at = 0; at + NAME_PLACE_SIZE <= size && !out->has_place; at++) {
        if (memcmp(rest.data + at, NAME_PLACE, NAME_PLACE_SIZE) != 0)
            continue;
        out->has_place = true;
        out->before.size = at;
        out->after = br_bytes(rest.data + at + NAME_PLACE_SIZE, size - at - NAME_PLACE_SIZE);
    }
    return true;
}

const char *br_tls_pattern_check(struct bruit_bytes pattern)
{
    struct br_reader r;
    struct name_form form;
    if (pattern.size == 0 || pattern.size > BR_TLS_PATTERN_MAX)
        return "the pattern for the names in certificates needs 1 to 255 bytes, such as {name}.prod.example";
    if (text_has(pattern, '*') || text_has(pattern, ' '))
        return "the pattern for the names in certificates may have neither * nor blanks: write {name} for a member";
    br_reader_init(&r, pattern);
    while (read_name_form(&r, &form)) {
        if (form.before.size + form.after.size == 0)
            return "the pattern for the names in certificates needs more than {name}, or it would admit every "
                   "certificate of the authority: write {name}.prod.example";
        if (text_has(form.before, '{') || text_has(form.after, '{'))
            return "the pattern for the names in certificates may have {name} once, and no other braces";
    }
    return NULL;
}

uint8_t br_tls_fold_name_byte(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c + 'a' - 'A') : c;
}

bool br_tls_names_equal(struct bruit_bytes a, struct bruit_bytes b)
{
    if (a.size != b.size)
        return false;
    for (size_t i = 0; i < a.size; i++)
        if (br_tls_fold_name_byte(a.data[i]) != br_tls_fold_name_byte(b.data[i]))
            return false;
    return true;
}

static bool are_equal_in(const struct name_form *form, struct bruit_bytes a, struct bruit_bytes b)
{
    return form->is_uri ? br_bytes_equal(a, b) : br_tls_names_equal(a, b);
}

static bool form_admits(const struct name_form *form, struct bruit_bytes given, struct bruit_bytes name)
{
    size_t fixed = form->before.size + form->after.size;
    if (!form->has_place)
        return are_equal_in(form, form->whole, given);
    /* A URI that ends like the pattern, such as https://web.prod.example, is no DNS name. */
    if (given.size <= fixed || text_has(given, '*') || text_has(given, ':') != form->is_uri)
        return false;
    return are_equal_in(form, form->before, br_bytes(given.data, form->before.size)) &&
           are_equal_in(form, form->after, br_bytes(given.data + given.size - form->after.size, form->after.size)) &&
           (name.size == 0 || are_equal_in(form, name, br_bytes(given.data + form->before.size, given.size - fixed)));
}

bool br_tls_pattern_admits(struct bruit_bytes pattern, struct bruit_bytes names, struct bruit_bytes name)
{
    struct br_reader forms, list;
    struct name_form form;
    br_reader_init(&forms, pattern);
    while (read_name_form(&forms, &form))
        for (br_reader_init(&list, names); br_reader_left(&list) > 0;) {
            struct bruit_bytes given = br_read_counted(&list, 1);
            if (given.size > 0 && form_admits(&form, given, name))
                return true;
        }
    return false;
}

bool br_tls_patterns_meet(struct bruit_bytes a, struct bruit_bytes b)
{
    struct br_reader ours, theirs;
    struct name_form one, other;
    for (br_reader_init(&ours, a); read_name_form(&ours, &one);)
        for (br_reader_init(&theirs, b); read_name_form(&theirs, &other);)
            if (are_equal_in(&one, one.whole, other.whole))
                return true;
    return false;
}

bool br_tls_pattern_covers(struct bruit_bytes wide, struct bruit_bytes narrow)
{
    struct br_reader r;
    struct name_form form;
    for (br_reader_init(&r, narrow); read_name_form(&r, &form);)
        if (!br_tls_patterns_meet(wide, form.whole))
            return false;
    return true;
}
