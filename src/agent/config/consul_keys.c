/* The table of Consul's keys and flags; see consul_keys.h. */
#include "agent/config/consul_keys.h"

#include "base/check.h"

#include <pthread.h>
#include <strings.h>

#define CONSUL_ROWS_MAX 192

/* Filled at the first use. As a constant, its pointers would cost every agent two pages of relocated memory. */
static struct br_consul_key consul_keys[CONSUL_ROWS_MAX];
static size_t consul_key_count;

static void add_consul_row(const char *keys, const char *flags, enum br_consul_type type, enum br_consul_answer answer,
                           const char *initial, const char *target, const char *text)
{
    BR_ASSERT(consul_key_count < CONSUL_ROWS_MAX);
    consul_keys[consul_key_count++] = (struct br_consul_key){keys, flags, type, answer, initial, target, text};
}

static void fill_consul_keys(void)
{
#define ROW(answer, keys, flags, type, initial, target, text) \
    add_consul_row(keys, flags, BR_CONSUL_##type, BR_CONSUL_##answer, initial, target, text);
#include "agent/config/consul_keys.def"
}

const struct br_consul_key *br_consul_key_at(size_t index)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT; /* a reload reads files on a thread */
    (void)pthread_once(&once, fill_consul_keys);
    return index < consul_key_count ? &consul_keys[index] : NULL;
}

bool br_consul_next_name(const char **names, char out[BR_CONSUL_NAME_MAX])
{
    *names += strspn(*names, " ");
    size_t size = strcspn(*names, " ");
    BR_ASSERT(size < BR_CONSUL_NAME_MAX);
    memcpy(out, *names, size);
    out[size] = 0;
    *names += size;
    return size > 0;
}

const struct br_consul_key *br_consul_key_find(const char *key)
{
    char name[BR_CONSUL_NAME_MAX];
    const struct br_consul_key *row;
    for (size_t i = 0; (row = br_consul_key_at(i)) != NULL; i++) {
        for (const char *names = row->keys; br_consul_next_name(&names, name);) {
            size_t size = strlen(name);
            if (strncasecmp(name, key, name[size - 1] == '*' ? size - 1 : size + 1) == 0)
                return row;
        }
    }
    return NULL;
}

const struct br_consul_key *br_consul_flag_find(const char *flag)
{
    char name[BR_CONSUL_NAME_MAX];
    const struct br_consul_key *row;
    for (size_t i = 0; (row = br_consul_key_at(i)) != NULL; i++)
        for (const char *names = row->flags; br_consul_next_name(&names, name);)
            if (strcmp(name, flag) == 0)
                return row;
    return NULL;
}

bool br_consul_key_is_group(const char *key)
{
    char name[BR_CONSUL_NAME_MAX];
    const struct br_consul_key *row;
    size_t size = strlen(key);
    for (size_t i = 0; (row = br_consul_key_at(i)) != NULL; i++)
        for (const char *names = row->keys; br_consul_next_name(&names, name);)
            if (strncasecmp(name, key, size) == 0 && name[size] == '.')
                return true;
    return false;
}

bool br_consul_has_key(const char *key)
{
    const struct br_consul_key *row = br_consul_key_find(key);
    return row != NULL ? row->answer != BR_CONSUL_OWN : br_consul_key_is_group(key);
}
