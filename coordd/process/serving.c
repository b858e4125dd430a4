/* See serving.h. */
#include "coordd/process/serving.h"

#include "api/etcd/etcd_front_end.h"
#include "api/http/http_front_end.h"
#include "api/zookeeper/zookeeper_front_end.h"
#include "base/host_port.h"
#include "coordd/credentials/admin_tokens.h"
#include "coordd/credentials/api_tls.h"
#include "coordd/process/front_ends.h"
#include "coordd/process/limits.h"
#include "coordd/process/log.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

void serving_block_signals(sigset_t *signals)
{
    signal(SIGPIPE, SIG_IGN);
    sigemptyset(signals);
    sigaddset(signals, SIGTERM);
    sigaddset(signals, SIGINT);
    sigaddset(signals, SIGHUP);
    pthread_sigmask(SIG_BLOCK, signals, NULL);
}

struct api_settings serving_api_settings(const struct config *config, const struct secret_set *admin,
                                         const char *name, struct mailbox *mailbox)
{
    struct api_settings settings = {.ports = front_ends(config),
                                    .tls = api_tls_current(),
                                    .socket_mode = (unsigned)strtoul(config->socket_mode, NULL, 8),
                                    .threads = (unsigned)config->api_threads,
                                    .node = name,
                                    .hosts = config->hosts,
                                    .without_console = !config->ui,
                                    .connections_max = (unsigned)config->connections_max,
                                    .address_max = (unsigned)config->connections_per_address,
                                    .streams_max = (unsigned)config->streams_max,
                                    .slow_request_ms = config->slow_request_ms,
                                    .idle_ms = config->idle_timeout_ms,
                                    .client = limits_of_clients(config),
                                    .mailbox = mailbox};
    admin_tokens_list(admin, settings.admin);
    return settings;
}

enum { ADDRESS_SIZE = 300 };

/* Writes how a client on this machine reaches the first TCP address: HOST:PORT, or https://HOST:PORT.
 * Returns false if the node listens only on Unix sockets. */
static bool local_address(const struct api *api, char address[ADDRESS_SIZE])
{
    struct slice rest = slice_text(api_listens(api, &http_front_end)), listen;
    do listen = slice_take_until(&rest, ',');
    while (slice_starts_with(listen, SLICE("unix:")));
    if (!listen.size) return false;
    const char *scheme = slice_starts_with(listen, SLICE("https://")) ? "https://" : "";
    listen =
        slice_skip(listen, slice_starts_with(listen, SLICE("http://")) ? strlen("http://") : strlen(scheme));
    struct host_port parsed = host_port_parse(listen);
    struct slice host = host_is_wildcard(parsed.written_host) ? SLICE("localhost") : parsed.written_host;
    /* With TLS the address stays, because the certificate may not include the name. */
    if (!*scheme && (slice_is(host, "127.0.0.1") || slice_is(host, "[::1]"))) host = SLICE("localhost");
    snprintf(address, ADDRESS_SIZE, "%s%.*s:%.*s", scheme, SLICE_ARGS(host), SLICE_ARGS(parsed.port));
    return true;
}

/* Shows a user who started the node in a terminal how to call it. `console` is its URL, or empty. */
static void greet(const struct config *config, const struct api *api, const char *console)
{
    const char *listens = api_listens(api, &http_front_end);
    char address[ADDRESS_SIZE], call[2 * ADDRESS_SIZE];
    if (!isatty(STDOUT_FILENO)) return;
    if (strncmp(listens, "unix:", 5) != 0 && local_address(api, address))
        snprintf(call, sizeof call, "-X POST '%s", address);
    else
        snprintf(call, sizeof call, "--unix-socket %.*s -X POST 'localhost", (int)strcspn(listens, ",") - 5,
                 listens + 5);
    printf("\nThis node listens on %s and keeps its data in %s. Take a lock:\n\n"
           "    curl %s/v1/locks/deploy/acquire?ttl=30s&owner=alice'\n\n",
           listens, config->data_dir, call);
    if (*console) printf("The web console is at %s\n\n", console);
    fflush(stdout);
}

void serving_announce(const char *fact, const struct config *config, const struct api *api)
{
    char address[ADDRESS_SIZE], console[2 * ADDRESS_SIZE] = "";
    if (config->ui && local_address(api, address))
        snprintf(console, sizeof console, "%s%s/ui/", strstr(address, "://") ? "" : "http://", address);
    if (config->etcd_listen)
        LOG(INFO, "serving the etcd v3 API", {"etcd_listen", api_listens(api, &etcd_front_end)},
            {"url", etcd_url(api)});
    if (config->zookeeper_listen)
        LOG(INFO, "serving the ZooKeeper protocol",
            {"zookeeper_listen", api_listens(api, &zookeeper_front_end)});
    LOG(INFO, fact, {"listen", api_listens(api, &http_front_end)}, {"data_dir", config->data_dir},
        {"version", COORDD_VERSION}, {"console", *console ? console : "off"});
    greet(config, api, console);
}

int serving_refuse(struct config *config, const char *why)
{
    if (config->log_format && strcmp(config->log_format, "json") == 0) {
        log_configure("info", "json");
        LOG(ERROR, "refused to start", {"why", why});
    } else {
        fprintf(stderr, "coordd: %s\n", why);
    }
    config_free(config);
    return 2;
}
