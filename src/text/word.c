/* Nearest words and wrapped lines; see word.h. */
#include "text/word.h"

#include "base/check.h"

#include <limits.h>

/* No name of a command, flag or key is longer. */
#define WORD_SIZE_MAX 40

static unsigned smaller(unsigned a, unsigned b)
{
    return a < b ? a : b;
}

/* Counts the letters to add, drop, change or swap with a neighbour (optimal string alignment). */
static unsigned edit_distance(const char *a, const char *b)
{
    unsigned rows[3][WORD_SIZE_MAX + 1];
    size_t a_size = strlen(a), b_size = strlen(b);
    if (a_size > WORD_SIZE_MAX || b_size > WORD_SIZE_MAX)
        return UINT_MAX;
    for (unsigned j = 0; j <= b_size; j++)
        rows[0][j] = j;
    for (unsigned i = 1; i <= a_size; i++) {
        unsigned *row = rows[i % 3], *above = rows[(i + 2) % 3], *two_above = rows[(i + 1) % 3];
        row[0] = i;
        for (unsigned j = 1; j <= b_size; j++) {
            row[j] = smaller(smaller(row[j - 1], above[j]) + 1, above[j - 1] + (a[i - 1] != b[j - 1]));
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                row[j] = smaller(row[j], two_above[j - 2] + 1);
        }
    }
    return rows[a_size % 3][b_size];
}

/* About a third of the letters may be wrong. With half of them, "quit" would be taken for "wait". */
unsigned br_word_reach(const char *typed)
{
    return 1 + (unsigned)(strlen(typed) + 1) / 3;
}

bool br_word_is_nearer(const char *typed, const char *known, unsigned *best)
{
    BR_ASSERT(known != NULL);
    unsigned distance = edit_distance(typed, known);
    if (distance >= *best)
        return false;
    *best = distance;
    return true;
}

const char *br_word_nearest(const char *typed, const char *const *known, size_t count)
{
    unsigned best = br_word_reach(typed);
    const char *nearest = NULL;
    for (size_t i = 0; i < count; i++)
        if (br_word_is_nearer(typed, known[i], &best))
            nearest = known[i];
    return nearest;
}

bool br_word_is_one_of(const char *word, const char *choices)
{
    while (*choices != 0) {
        size_t size = strcspn(choices, "|");
        if (br_bytes_equal(br_bytes(choices, size), br_bytes_string(word)))
            return true;
        choices += size + (choices[size] == '|');
    }
    return false;
}

void br_word_wrap(struct br_blob *out, const char *text, int indent, size_t width)
{
    BR_ASSERT(indent >= 0);
    for (size_t used = 0; *text != 0;) {
        size_t size = strcspn(text, " ");
        if (used > 0 && used + 1 + size > width) {
            br_blob_printf(out, "\n%*s", indent, "");
            used = 0;
        }
        br_blob_printf(out, "%s%.*s", used > 0 ? " " : "", (int)size, text);
        used += size + (used > 0);
        text += size + strspn(text + size, " ");
    }
    br_blob_text(out, "\n");
}

void br_word_count_rest(struct br_blob *out, size_t count, size_t shown)
{
    if (count > shown)
        br_blob_printf(out, " and %zu more", count - shown);
}
