/* The forms of a name under the search domains of resolv.conf; see resolver.h. */
#include "driver/uv/resolver.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DNS_NAME_LENGTH_MAX 253 /* without the final dot */

#define BLANKS " \t\r\n"

/* ------------------------------------------------------------------ the settings */

static void read_option(int *out, const char *options, const char *key, int min, int max)
{
    for (const char *at = options; (at = strstr(at, key)) != NULL; at++) {
        long value = strtol(at + strlen(key), NULL, 10);
        *out = value < min ? min : value > max ? max : (int)value;
    }
}

/* The upper limits are those of resolv.conf(5). */
static void read_options(struct br_resolver_config *config, const char *options)
{
    read_option(&config->ndots, options, "ndots:", 0, 15);
    read_option(&config->timeout_s, options, "timeout:", 1, 30);
    read_option(&config->attempts, options, "attempts:", 1, 5);
}

static void set_search(struct br_resolver_config *config, const char *domains)
{
    (void)snprintf(config->search, sizeof config->search, "%s", domains); /* may be cut */
}

static void read_resolver_file(struct br_resolver_config *config)
{
    char line[sizeof config->search];
    FILE *file = fopen("/etc/resolv.conf", "re");
    if (file == NULL)
        return;
    while (fgets(line, sizeof line, file) != NULL) {
        char *rest;
        line[strcspn(line, "#;")] = 0;
        const char *key = strtok_r(line, BLANKS, &rest);
        if (key == NULL || rest == NULL)
            continue;
        if (strcmp(key, "search") == 0 || strcmp(key, "domain") == 0)
            set_search(config, rest);
        else if (strcmp(key, "options") == 0)
            read_options(config, rest);
    }
    (void)fclose(file); /* it was only read */
}

void br_uv_resolver_config_read(struct br_resolver_config *out)
{
    char host[256] = "";
    const char *domains = getenv("LOCALDOMAIN"), *options = getenv("RES_OPTIONS");
    *out = (struct br_resolver_config){.ndots = 1, .timeout_s = 5, .attempts = 2};
    if (gethostname(host, sizeof host - 1) == 0 && strchr(host, '.') != NULL)
        set_search(out, strchr(host, '.') + 1);
    read_resolver_file(out);
    if (domains != NULL)
        set_search(out, domains);
    if (options != NULL)
        read_options(out, options);
}

/* ------------------------------------------------------------------ the search */

struct search {
    const char *name;
    br_name_ask_fn *ask;
    void *context;
    enum br_name_status status; /* BR_NAME_FOUND, or else the last failure, or else BR_NAME_ABSENT */
};

/* `domain` may be empty, and may end with a dot. */
static enum br_name_status ask_under(struct search *search, const char *domain)
{
    char whole[DNS_NAME_LENGTH_MAX + 4];
    (void)snprintf(whole, sizeof whole - 1, "%s.%s", search->name, domain); /* a cut name is still too long */
    size_t length = strlen(whole);
    while (length > 0 && whole[length - 1] == '.')
        length--;
    if (length > DNS_NAME_LENGTH_MAX)
        return BR_NAME_ABSENT;
    memcpy(whole + length, ".", 2);
    enum br_name_status status = search->ask(search->context, whole);
    if (status != BR_NAME_ABSENT)
        search->status = status;
    return status;
}

enum br_name_status br_uv_name_search(const char *name, br_name_ask_fn *ask, void *context)
{
    struct search search = {.name = name, .ask = ask, .context = context, .status = BR_NAME_ABSENT};
    struct br_resolver_config config = {.ndots = 0};
    size_t length = strlen(name);
    int dot_count = 0;
    char *rest;
    if (length > 0 && name[length - 1] != '.')
        br_uv_resolver_config_read(&config);
    for (size_t i = 0; i < length; i++)
        dot_count += name[i] == '.';
    bool goes_first = dot_count >= config.ndots;
    if (goes_first)
        (void)ask_under(&search, "");
    for (const char *domain = strtok_r(config.search, BLANKS, &rest); domain != NULL && search.status != BR_NAME_FOUND;
         domain = strtok_r(NULL, BLANKS, &rest)) {
        domain += strspn(domain, "."); /* systemd-resolved writes the root, "search .", for no domain */
        if (domain[0] != 0 && ask_under(&search, domain) == BR_NAME_SILENT)
            break; /* each further domain would take as long */
    }
    if (!goes_first && search.status != BR_NAME_FOUND)
        (void)ask_under(&search, "");
    return search.status;
}
