/* coordd doctor: prints the diagnosis of the cluster. It queries every endpoint separately, because a partitioned
 * node knows less than the others. */
#include "coordd/cli/cli_args.h"
#include "coordd/cli/commands/bundle.h"
#include "coordd/cli/commands/evidence.h"
#include "coordd/cli/commands/status.h"
#include "coordd/cli/http/endpoints.h"
#include "coordd/commands.h"

#include <errno.h>

static const struct usage usage = {
    .name = "doctor",
    .operands = "",
    .json = true,
    .text = "Lists the problems of the cluster, most urgent first, and what to do about them. It also works "
            "without a quorum. Pass all nodes in --endpoints.\n\n"
            "Exits with 0 if the cluster is healthy, with 1 if it is degraded or failing or if the endpoints "
            "belong to different clusters, and with 3 if no node provides a diagnosis.",
    .options = {{"bundle", "FILE",
                 "Also create a tar archive for a bug report, with each endpoint's status, metrics and "
                 "events. It has names and addresses, but no secrets, values or payloads",
                 true}}};

/* A node waits about 4 s for a leader that has just failed, and then responds with its own view. */
enum { ATTEMPT_MS = 10000 };

/* The most informative response so far, and the client that received it. */
struct witness {
    struct client *client;
    struct response response;
    bool split; /* Another endpoint serves a different cluster. */
};

static int usefulness(const struct response *response)
{
    if (response->status != 200 || !*response_string(response, "status")) return response->status != 0;
    return *response_string(response, "leader") ? 3 : 2;
}

static void dismiss(struct witness *witness)
{
    response_free(&witness->response);
    if (witness->client) client_close(witness->client);
}

/* Only one diagnosis is printed, so this reports an endpoint that sees a different cluster. */
static void compare(const struct cli_args *args, const struct witness *ignored, struct witness *kept)
{
    const struct response *theirs = &ignored->response, *ours = &kept->response;
    const char *note = response_string(theirs, "note");
    if (theirs->status != 200) return;
    bool differs = strcmp(response_string(theirs, "cluster_id"), response_string(ours, "cluster_id")) != 0;
    kept->split |= ignored->split || (differs && *response_string(theirs, "leader"));
    if (differs)
        cli_message(args, "%s and %s belong to different clusters", client_node(ignored->client),
                    client_node(kept->client));
    else if (!*response_string(theirs, "leader") && *response_string(ours, "leader"))
        cli_message(args, "%s knows no leader%s%s", client_node(ignored->client), *note ? ": " : "", note);
}

static void query(struct cli_args *args, const struct endpoint *endpoint, struct bundle *bundle,
                  struct witness *best)
{
    args->cluster.endpoints = endpoint->text;
    args->cluster.accepts_any = true;
    struct witness witness = {.client = cli_client(args)};
    if (!witness.client) return;
    struct request request = {.target = "/v1/cluster", .attempt_ms = ATTEMPT_MS, .until_ms = 1};
    if (!client_send(witness.client, &request, &witness.response)) cli_failed(args, &witness.response);
    if (bundle->file) bundle_add_node(bundle, witness.client, &witness.response);
    if (best->client && usefulness(&witness.response) <= usefulness(&best->response)) {
        compare(args, &witness, best);
        dismiss(&witness);
    } else {
        compare(args, best, &witness);
        dismiss(best);
        *best = witness;
    }
}

static int report(const struct cli_args *args, const struct witness *best)
{
    const struct response *response = &best->response;
    if (!response->status) {
        cli_message(
            args,
            "no node responds; check --endpoints, and read the log of each node (journalctl -u coordd)");
        return EXIT_NO_RESPONSE;
    }
    if (response->status != 200) return cli_exit_code(args, response);
    const char *status = response_string(response, "status");
    if (!*status) {
        cli_message(args, "%s provides no diagnosis: " NODE_TOO_OLD, client_node(best->client));
        return EXIT_NO_RESPONSE;
    }
    if (args->json)
        fwrite(response->body.data, 1, response->body.size, stdout);
    else
        status_write(stdout, best->client, response, STATUS_ADVICE);
    if (!args->json) evidence_print(best->client, response);
    if (best->split)
        cli_message(args,
                    "clients of these endpoints see different data and different locks. Stop the nodes "
                    "of the unwanted cluster, move their data directories away, and start them with --join");
    return strcmp(status, "healthy") == 0 && !best->split ? EXIT_DONE : EXIT_REJECTED;
}

static int examine(struct cli_args *args, const struct endpoints *endpoints)
{
    const char *path = cli_option(args, "bundle");
    struct bundle bundle = {0};
    struct witness best = {0};
    if (path && !bundle_create(&bundle, path)) {
        cli_message(args, "cannot create %s: %s", path, strerror(errno));
        return EXIT_USAGE;
    }
    for (size_t i = 0; i < endpoints->count; i++) query(args, &endpoints->items[i], &bundle, &best);
    int code = best.client ? report(args, &best) : EXIT_NO_RESPONSE;
    dismiss(&best);
    if (!path) return code;
    if (!bundle_finish(&bundle)) {
        cli_message(args, "cannot write %s: %s", path, strerror(errno));
        remove(path);
        return EXIT_USAGE;
    }
    cli_message(args, "wrote %s; it does not include the logs of the nodes", path);
    return code;
}

int doctor_command(int argc, char **argv)
{
    struct cli_args args;
    struct endpoints endpoints = {0};
    char error[1024];
    int code;
    if (!cli_read(&args, &usage, argc, argv, &code)) return code;
    if (endpoints_parse(&endpoints, &args.cluster, error, sizeof error)) {
        code = examine(&args, &endpoints);
    } else {
        cli_message(&args, "%s", error);
        code = EXIT_USAGE;
    }
    endpoints_free(&endpoints);
    return code;
}
