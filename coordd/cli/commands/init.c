/* coordd init: repeats cluster.init on one node until its cluster serves. */
#include "coordd/cli/cli_args.h"
#include "coordd/cli/http/endpoints.h"
#include "coordd/commands.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

static const struct usage usage = {
    .name = "init",
    .operands = "",
    .json = true,
    .text =
        "Creates a new, empty cluster. Nodes with --initial-cluster or --peer-listen wait for this command "
        "at "
        "their first start. Run it once after you have started them, and never from a service unit: after a "
        "loss of all disks, it would replace the cluster with an empty one.\n\n"
        "It uses the first node of --endpoints that responds, and needs the admin token if that node has "
        "one. "
        "The node waits until all nodes of its --initial-cluster are running. If it has or meets a cluster, "
        "it creates none, so the command is safe to repeat.\n\n"
        "Exits with 0 once the cluster serves and all of its members have caught up. Until then, it prints "
        "what it waits for.",
    .options = {
        {"wait", "DURATION", "Give up after this time, and exit with 124 (default: no limit)", true}}};

/* A reason that lasts less than QUIET_MS is an ordinary step, and is not printed. */
enum { PAUSE_MS = 100, QUIET_MS = 3000 };

struct progress {
    char reason[sizeof((struct response *)NULL)->reason];
    uint64_t since_ms;
    bool is_printed;
};

static void show_progress(const struct cli_args *args, struct progress *progress, const char *node,
                          const struct response *response)
{
    const char *detail = response_string(response, "detail"), *reason = *detail ? detail : response->reason;
    char silent[sizeof progress->reason];
    snprintf(silent, sizeof silent, "waiting for a node at %s to respond", node);
    if (!response->status) reason = silent; /* Its own reason includes a duration, which changes. */
    if (strcmp(reason, progress->reason) != 0) {
        *progress = (struct progress){.since_ms = boot_ms()};
        snprintf(progress->reason, sizeof progress->reason, "%s", reason);
    }
    if (progress->is_printed || boot_ms() < progress->since_ms + QUIET_MS) return;
    progress->is_printed = true;
    cli_message(args, "%s", reason);
}

static void print_result(const struct cli_args *args, const struct response *response)
{
    unsigned long long voters = response_number(response, "voters");
    bool created = json_is_true(json_object_get(response->json, "created"));
    if (args->json)
        fwrite(response->body.data, 1, response->body.size, stdout);
    else
        printf("%s cluster %s with %llu voter%s.\n", created ? "Created" : "Found the existing",
               response_string(response, "cluster_id"), voters, voters == 1 ? "" : "s");
}

static bool may_succeed_later(const struct response *response)
{
    return response->status ? response->status == 503 : !response->permanent;
}

static bool shows_a_cluster(const struct response *response)
{
    const char *code = response_string(response, "code");
    return json_is_true(json_object_get(response->json, "cluster_exists")) ||
           strcmp(code, "no_leader") == 0 || strcmp(code, "node_unavailable") == 0;
}

static struct client *client_for(struct cli_args *args, const struct endpoint *endpoint)
{
    args->cluster.endpoints = endpoint->text;
    args->cluster.accepts_any = true;
    return cli_client(args);
}

/* Nodes that do not name each other would each create a cluster, so the request stays with the first that may have
 * accepted it. Returns the client of the last attempt, or NULL after a usage error. */
static struct client *repeat(struct cli_args *args, const struct endpoints *endpoints, uint64_t until_ms,
                             struct response *response)
{
    struct request request = {
        .method = "POST", .target = "/v1/cluster/init", .idempotent = true, .until_ms = 1};
    struct progress progress = {0};
    struct client *client = client_for(args, endpoints->items);
    bool has_node = false;
    size_t at = 0, joiners = 0;
    while (client && !client_send(client, &request, response)) {
        bool is_joiner = strcmp(response_string(response, "code"), "change_refused") == 0;
        joiners = is_joiner ? joiners + 1 : 0;
        if (is_joiner ? joiners == endpoints->count : !may_succeed_later(response)) break;
        if (!is_joiner && boot_ms() >= until_ms) break;
        has_node |= response->was_sent && !is_joiner;
        if (shows_a_cluster(response)) request.target = "/v1/cluster/init?only_wait=true";
        if (has_node || !at) show_progress(args, &progress, client_node(client), response);
        client_pause(client, boot_ms() + PAUSE_MS);
        if (has_node) continue;
        client_close(client);
        at = (at + 1) % endpoints->count;
        client = client_for(args, &endpoints->items[at]);
    }
    return client;
}

static int initialize(struct cli_args *args, const struct endpoints *endpoints, uint64_t until_ms)
{
    struct response response = {0};
    struct client *client = repeat(args, endpoints, until_ms, &response);
    int code = EXIT_USAGE;
    if (client && response.status == 200) {
        print_result(args, &response);
        code = EXIT_DONE;
    } else if (client && response.status == 404) {
        cli_message(args, "%s has no such operation: " NODE_TOO_OLD, client_node(client));
        code = EXIT_NO_RESPONSE;
    } else if (client) {
        code = cli_failed(args, &response);
        if (may_succeed_later(&response)) code = EXIT_TIMEOUT;
    }
    response_free(&response);
    if (client) client_close(client);
    return code;
}

int init_command(int argc, char **argv)
{
    struct cli_args args;
    struct endpoints endpoints = {0};
    char error[1024];
    uint64_t wait_ms;
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    if (!cli_duration(&args, "wait", UINT64_MAX / 2, &wait_ms)) return EXIT_USAGE;
    if (endpoints_parse(&endpoints, &args.cluster, error, sizeof error)) {
        code = initialize(&args, &endpoints, boot_ms() + wait_ms);
    } else {
        cli_message(&args, "%s", error);
        code = EXIT_USAGE;
    }
    endpoints_free(&endpoints);
    return code;
}
