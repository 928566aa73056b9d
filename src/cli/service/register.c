/* bruit service register and deregister. */
#include "cli/service/definition.h"

#include "agent/check/pid.h"

#include <limits.h>
#include <unistd.h>

struct options {
    struct br_service_flags service;
    const char *pid, *pid_file;
};

static const struct br_flag flags[] = {
    BR_SERVICE_FLAGS,
    {"pid", BR_FLAG_TEXT, offsetof(struct options, pid), "number", NULL,
     "Bind the service to this process: it is critical as soon as that ends."},
    {"pid-file", BR_FLAG_TEXT, offsetof(struct options, pid_file), "path", NULL,
     "Bind the service to the process whose number is in this file, now or later."},
};

/* An unset shell variable must not register a service without its tie. `path` is room for an absolute path. */
static int read_process_flags(struct br_service_flags *service, const struct options *options, char *path, char *why)
{
    char folder[PATH_MAX];
    service->pid_file = options->pid_file;
    if (options->pid != NULL && (service->pid = br_pid_parse(options->pid)) == 0)
        return br_why(why, BRUIT_EINVAL, "Invalid -pid '%.60s': write the number of one process", options->pid);
    if (options->pid_file == NULL || options->pid_file[0] == '/')
        return 0;
    if (options->pid_file[0] == 0 || getcwd(folder, sizeof folder) == NULL ||
        snprintf(path, PATH_MAX, "%s/%s", folder, options->pid_file) >= PATH_MAX)
        return br_why(why, BRUIT_EINVAL, "Invalid -pid-file '%.100s': write a path such as /run/web.pid",
                      options->pid_file);
    service->pid_file = path;
    return 0;
}

/* Appends the IDs of the services or checks of a set to the result. */
static void write_group(struct br_cli *cli, const json_t *set, const char *group)
{
    const char *id;
    json_t *definition;
    br_json_array(&cli->json, group);
    json_object_foreach(json_object_get(set, group), id, definition) {
        br_json_string(&cli->json, NULL, id);
        br_blob_printf(&cli->text, "Registered %.*s: ", (int)strlen(group) - 1, group);
        br_quote_plain(&cli->text, br_bytes_string(id));
        br_blob_text(&cli->text, "\n");
    }
    br_json_close(&cli->json);
}

static int send_definitions(struct br_cli *cli, const json_t *set, const struct br_blob *body)
{
    br_cli_warn_of_definitions(cli, set);
    br_pack_map(&cli->request, NULL, 1);
    br_pack_text(&cli->request, "Definitions", br_blob_bytes(body));
    if (!br_cli_call(cli, "service-register", NULL))
        return 1;
    write_group(cli, set, "services");
    write_group(cli, set, "checks");
    return 0;
}

static int register_services(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct br_service_flags service = options->service;
    struct br_blob body = BR_BLOB_EMPTY;
    char why[BR_WHY_MAX], path[PATH_MAX];
    json_t *set = NULL;
    if (read_process_flags(&service, options, path, why) != 0)
        return br_cli_error(cli, "%s", why);
    if (cli->word_count == 0 ? service.name == NULL : br_cli_has_service_flags(&service))
        return br_cli_usage_error(cli, "Give either files, or flags such as -name=web -port=8080.");
    int error = cli->word_count == 0 ? br_cli_read_service_flags(&set, &service, why) : 0;
    for (int i = 0; i < cli->word_count && error == 0; i++)
        error = br_cli_read_service_file(&set, cli->words[i], why);
    if (error == 0)
        error = br_cli_identify_processes(set, why);
    if (error == 0)
        error = br_cli_print_definitions(&body, set, why);
    int code = error != 0 ? br_cli_error(cli, "%s", why) : send_definitions(cli, set, &body);
    br_blob_release(&body);
    json_decref(set);
    return code;
}

static int deregister_service(struct br_cli *cli)
{
    BR_ASSERT(cli->word_count == 1);
    br_pack_map(&cli->request, NULL, 1);
    br_pack_string(&cli->request, "ID", cli->words[0]);
    if (!br_cli_call(cli, "service-deregister", NULL))
        return 1;
    br_cli_line(cli, "Deregistered service: %s", cli->words[0]);
    br_json_string(&cli->json, "id", cli->words[0]);
    return 0;
}

const struct br_command br_command_service_register = {
    .name = "service register",
    .synopsis = "Registers a service with this agent",
    .usage = "Usage: bruit service register -name=web -port=8080 [options]\n"
             "       bruit service register [options] file...\n\n"
             "  Registers a service, or the services and checks in definition files, JSON or\n"
             "  HCL as for Consul. It replaces the service with the same ID, and its checks.\n"
             "  The registration survives a restart if the agent has -data-dir.\n",
    .example = "bruit service register -name=web -port=8080 -http=http://localhost:8080/",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA,
    .arity = BR_ANY_WORDS,
    BR_COMMAND_FLAGS(flags),
    .completes = "path",
    .failure = "Error registering",
    .run = register_services,
};

const struct br_command br_command_service_deregister = {
    .name = "service deregister",
    .synopsis = "Removes a service from this agent",
    .usage = "Usage: bruit service deregister [options] id\n\n"
             "  Removes a service of this agent, and its checks. A service from a\n"
             "  configuration file returns with the next reload.\n",
    .example = "bruit service deregister web",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA,
    .arity = {1, 1, "The ID of a service must be specified.", "Too many command line arguments."},
    .completes = "service-id",
    .failure = "Error deregistering",
    .run = deregister_service,
};
