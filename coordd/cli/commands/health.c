/* coordd health: reports through its exit code whether a node serves requests, for container health
 * checks. */
#include "base/host_port.h"
#include "coordd/cli/cli_args.h"
#include "coordd/commands.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct usage usage = {
    .name = "health",
    .operands = "",
    .text =
        "Checks whether a node is ready to serve requests, for example as the health check of a container. "
        "Exits with 0 if it is ready. Otherwise it prints the cause and exits with 1.\n\n"
        "It checks the node given by --endpoints, or else the local node at the address in COORDD_LISTEN. It "
        "needs no access token. As an exception to the rule below, it ignores COORDD_ENDPOINTS, which may "
        "name other nodes.",
    .options = {{"live", NULL,
                 "Check only that the node is running, even without a quorum. Use this to decide whether to "
                 "restart it",
                 true}}};

/* Derives the endpoint of the local node from COORDD_LISTEN, or returns NULL. It never uses https, because
 * the health endpoints accept plain HTTP even on a TLS listener. */
static const char *local_endpoint(char text[300])
{
    const char *listen = getenv("COORDD_LISTEN");
    if (!listen) return NULL;
    listen += strspn(listen, " \"'"); /* Docker's env files keep the quotes around a value */
    size_t size = strcspn(listen, ", \"'");
    const char *scheme = strstr(listen, "://");
    if (!size) return NULL;
    if (strncmp(listen, "unix:", 5) == 0) {
        snprintf(text, 300, "%.*s", (int)size, listen);
        return text;
    }
    size_t from = scheme && scheme < listen + size ? (size_t)(scheme - listen) + 3 : 0;
    struct host_port address = host_port_parse(slice_of(listen + from, size - from));
    if (!address.has_colon) return NULL;
    struct slice host = host_is_wildcard(address.written_host) ? SLICE("127.0.0.1") : address.written_host;
    snprintf(text, 300, "http://%.*s:%.*s", SLICE_ARGS(host), SLICE_ARGS(address.port));
    return text;
}

int health_command(int argc, char **argv)
{
    /* COORDD_ENDPOINTS may name other nodes, and the health endpoints need no access token. */
    static const char *const ignored[] = {"COORDD_ENDPOINTS", "COORDD_SPREAD", "COORDD_TOKEN_FILE",
                                          "COORDD_ACCESS_TOKEN", "COORDD_TOKEN"};
    struct cli_args args;
    struct response response = {0};
    int code;
    for (size_t i = 0; i < sizeof ignored / sizeof *ignored; i++) unsetenv(ignored[i]);
    if (!cli_read(&args, &usage, argc, argv, &code)) return code ? 1 : 0; /* Docker reserves exit code 2 */
    char local[300];
    if (!args.cluster.endpoints) args.cluster.endpoints = local_endpoint(local);
    struct client *client = cli_client(&args);
    if (!client) return 1;
    struct request request = {.target = cli_option(&args, "live") ? "/livez" : "/readyz", .until_ms = 1};
    bool healthy = client_send(client, &request, &response);
    if (!healthy)
        cli_message(&args, "%s%s%s", response.reason, *response_string(&response, "phase") ? ": " : "",
                    response_string(&response, "phase"));
    response_free(&response);
    client_close(client);
    return healthy ? 0 : 1;
}
