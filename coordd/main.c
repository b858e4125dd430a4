/* The program: subcommands, signals, and the life of `coordd serve`. */
#include "api/api.h"
#include "api/etcd/etcd_front_end.h"
#include "api/http/http_front_end.h"
#include "api/zookeeper/zookeeper_front_end.h"
#include "api/metrics/figures.h"
#include "base/memory_share.h"
#include "coordd/credentials/admin_tokens.h"
#include "coordd/credentials/api_tls.h"
#include "coordd/commands.h"
#include "coordd/config/config.h"
#include "coordd/config/config_serve.h"
#include "coordd/config/config_table.h"
#include "coordd/process/early_api.h"
#include "coordd/process/front_ends.h"
#include "coordd/process/limits.h"
#include "coordd/process/log.h"
#include "coordd/node/node.h"
#include "coordd/process/notify.h"
#include "coordd/process/restart.h"
#include "coordd/peers/peers.h"
#include "coordd/reload.h"
#include "coordd/process/run_marker.h"
#include "coordd/process/self_check.h"
#include "coordd/process/slow_log.h"
#include "coordd/process/watchdog.h"
#include "coordd/process/zones.h"
#include "raft/divergence.h"
#include "storage/pages/lmdb_version.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { STOP_LIMIT_MS = 800 };

static atomic_bool node_ended;

static void *run_node(void *node)
{
    while (node_turn(node)) {
    }
    node_close(node); /* here: LMDB ties a transaction to its thread */
    api_free_thread_caches();
    atomic_store(&node_ended, true);
    return NULL;
}

static void block_signals(sigset_t *signals)
{
    signal(SIGPIPE, SIG_IGN);
    sigemptyset(signals);
    sigaddset(signals, SIGTERM);
    sigaddset(signals, SIGINT);
    sigaddset(signals, SIGHUP);
    pthread_sigmask(SIG_BLOCK, signals, NULL);
}

static bool has_terminal(void)
{
    int terminal = open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC);
    if (terminal >= 0) close(terminal);
    return terminal >= 0;
}

/* By the kernel or the shell, since the terminal is closed; else somebody asks to read the settings again. */
static bool is_hung_up(const siginfo_t *signal)
{
    struct sigaction action;
    bool nohup = sigaction(SIGHUP, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
    return !nohup && !has_terminal() && (signal->si_pid == 0 || signal->si_pid == getsid(0));
}

static void wait_for_the_end(const struct config *config, struct secret_set *admin, struct node *node,
                             const sigset_t *signals, struct watchdog *watchdog, struct api *api)
{
    bool terminal = has_terminal();
    for (;;) {
        siginfo_t signal;
        int got = sigtimedwait(signals, &signal, &(struct timespec){.tv_sec = 1});
        if (got == SIGTERM || got == SIGINT || (got == SIGHUP && terminal && is_hung_up(&signal))) return;
        if (got == SIGHUP) reload(config, admin, node, api);
        watchdog_check(watchdog);
        limits_tick(api);
        slow_log_tick(api);
        reload_changed_files(admin, node, api);
        self_check(admin, node, api);
        zones_tick();
    }
}

/* A node that is alone is ready within a few turns; others say so when they are. */
static void wait_until_ready(struct mailbox *mailbox)
{
    for (int i = 0; i < 100000 && !mailbox_view(mailbox).ready; i++)
        nanosleep(&(struct timespec){.tv_nsec = 200000}, NULL);
}

static struct api_settings api_settings_of(const struct config *config, const struct secret_set *admin,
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
                                    .bytes_max = memory_share(MEMORY_IN_FLIGHT),
                                    .streams_max = limits_of_streams(config),
                                    .waits_max = limits_of_waits(),
                                    .slow_request_ms = config->slow_request_ms,
                                    .idle_ms = config->idle_timeout_ms,
                                    .client = limits_of_clients(config),
                                    .mailbox = mailbox};
    admin_tokens_list(admin, settings.admin);
    return settings;
}

static struct node *open_node(const struct config *config, const struct secret_set *admin,
                              const struct node_settings *settings, char *error, size_t error_size)
{
    struct api_settings api = api_settings_of(config, admin, config->name ? config->name : "unknown", NULL);
    struct early_api *early = early_api_begin(&api);
    struct node *node = node_open(settings, error, error_size);
    early_api_end(early);
    return node;
}

static struct api *open_api(const struct config *config, const struct secret_set *admin,
                            const struct node *node, struct mailbox *mailbox)
{
    char error[1024] = "";
    struct api_settings settings = api_settings_of(config, admin, node_name(node), mailbox);
    struct api *api = api_start(&settings, error, sizeof error);
    if (api)
        limits_check(api, config->connections_max);
    else
        LOG(ERROR, "refused to start", {"why", error});
    return api;
}

static void stop_node(struct mailbox *mailbox, struct watchdog *watchdog)
{
    struct notice *notice = calloc(1, sizeof *notice);
    if (!notice) abort();
    notice->kind = NOTICE_STOP;
    mailbox_notify(mailbox, notice);
    watchdog_await_stop(watchdog, &node_ended);
    pthread_join(watchdog->thread, NULL);
}

enum { ADDRESS_SIZE = 300 };

/* Writes how a client on this machine reaches the first TCP address: HOST:PORT, or https://HOST:PORT.
 * Returns false if the node listens only on Unix sockets. */
static bool local_address(const struct api *api, char address[ADDRESS_SIZE])
{
    static const char *const wildcards[] = {"", "0.0.0.0", "[::]", "*"};
    struct slice rest = slice_text(api_listens(api, &http_front_end)), listen;
    do listen = slice_take_until(&rest, ',');
    while (slice_starts_with(listen, SLICE("unix:")));
    if (!listen.size) return false;
    const char *scheme = slice_starts_with(listen, SLICE("https://")) ? "https://" : "";
    listen =
        slice_skip(listen, slice_starts_with(listen, SLICE("http://")) ? strlen("http://") : strlen(scheme));
    const uint8_t *colon = memrchr(listen.data, ':', listen.size);
    struct slice host = slice_of(listen.data, (size_t)(colon - listen.data)),
                 port = slice_skip(listen, host.size);
    for (size_t i = 0; i < sizeof wildcards / sizeof *wildcards; i++)
        if (slice_is(host, wildcards[i])) host = SLICE("localhost");
    /* With TLS the address stays, because the certificate may not include the name. */
    if (!*scheme && (slice_is(host, "127.0.0.1") || slice_is(host, "[::1]"))) host = SLICE("localhost");
    snprintf(address, ADDRESS_SIZE, "%s%.*s%.*s", scheme, SLICE_ARGS(host), SLICE_ARGS(port));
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

static void announce(const char *fact, const struct config *config, const struct api *api)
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

/* Any process that passes the peer port can become a member, and a member is not subject to access control.
 */
static void check_peer_port(const struct config *config, struct peers *peers)
{
    peers_check_client_cas(peers, api_tls_current().context);
    if (config->admin_token_file && peers_port(peers) && !config->cluster_secret_file && !config->peer_cert)
        LOG(WARN,
            "the peer port has no authentication: any local user can join the cluster and bypass access "
            "control",
            {"peer", peers_address(peers)}, {"do", "give all nodes a --cluster-secret-file"});
}

static int serve_node(const struct config *config, struct secret_set *admin, struct node *node,
                      struct mailbox *mailbox, const sigset_t *signals)
{
    struct watchdog watchdog = {.mailbox = mailbox};
    bool alone = node_serves_at_once(node);
    check_peer_port(config, node_peers(node));
    if (pthread_create(&watchdog.thread, NULL, run_node, node)) {
        LOG(ERROR, "refused to start", {"why", "cannot create the node thread"});
        node_close(node);
        return 1;
    }
    if (alone) wait_until_ready(mailbox);
    struct api *api = open_api(config, admin, node, mailbox);
    if (api) {
        if (run_marker_create(config->data_dir) && !restart_damage()) node_set_crashed(node);
        node_set_etcd_url(node, etcd_url(api));
        announce(alone ? "ready" : "listening: this node will be ready when the cluster has a leader", config,
                 api);
        if (front_ends_reachable(config) && !config->admin_token_file && mailbox_view(mailbox).open)
            LOG(WARN, "access control is off: any client that can reach this node has full access",
                {"listen", api_listens(api, front_ends_reachable(config))},
                {"do", "set --admin-token-file to turn on access control"});
        notify("READY=1"); /* a node that waits for the others has started: they may come after it */
        wait_for_the_end(config, admin, node, signals, &watchdog, api);
        kill(getpid(), SIGTERM); /* It stays pending, so that a restart for damage (restart.h) stops too. */
        notify("STOPPING=1");
        run_marker_remove();
    }
    stop_node(mailbox, &watchdog);
    if (api) api_stop(api, STOP_LIMIT_MS);
    LOG_FACT(INFO, "stopped");
    return api ? 0 : 1;
}

/* As a line of the log, if it is known by now that it is to be JSON. */
static int refuse(struct config *config, const char *why)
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

/* The ports are opened after the data directory. A first start on a busy port must not leave a new directory behind. */
static bool ports_allow_first_start(const struct config *config, char *error, size_t error_size)
{
    return access(config->data_dir, F_OK) == 0 ||
           (front_ends_can_listen(config, error, error_size) &&
            api_ports_are_free(config->peer_listen, error, error_size));
}

static int serve(int argc, char **argv)
{
    struct config config;
    char error[1024];
    if (argc == 1 && strcmp(argv[0], "--help") == 0) {
        config_help();
        return 0;
    }
    struct secret_set admin;
    if (!config_read(&config, argc, argv, error, sizeof error) ||
        !config_can_serve(&config, error, sizeof error))
        return refuse(&config, error);
    log_configure(config.log_level, config.log_format);
    if (!admin_tokens_open(&admin, &config)) return refuse(&config, admin.watch.error);
    for (const struct config_warning *warning = config.warnings.first; warning; warning = warning->link.next)
        LOG(WARN, "a setting is probably a mistake", {"why", warning->text});
    umask(077);
    limits_size_memory();
    sigset_t signals;
    block_signals(&signals);
    zones_open();
    struct mailbox *mailbox = mailbox_new();
    bool misconfigured = false;
    struct node_settings settings = {.data_dir = config.data_dir,
                                     .name = config.name,
                                     .label = config.label,
                                     .heartbeat_ms = config.heartbeat_ms,
                                     .election_ms = config.election_timeout_ms,
                                     .leader_priority = config.leader_priority,
                                     .log_keep_bytes = config.log_keep_mb << 20,
                                     .mailbox = mailbox,
                                     .figures = figures_new(),
                                     .peer_listen = config.peer_listen,
                                     .advertise_peer = config.advertise_peer,
                                     .initial_cluster = config.initial_cluster,
                                     .join = config.join,
                                     .observer = config.observer,
                                     .without_repair = !config.repair,
                                     .damage = restart_damage(),
                                     .level = config.max_level,
                                     .misconfigured = &misconfigured,
                                     .open = front_ends_reachable(&config) != NULL,
                                     .admin = config.admin_token_file != NULL,
                                     .cluster_secret_file = config.cluster_secret_file,
                                     .second_cluster_secret_file = config.second_cluster_secret_file,
                                     .peer_cert = config.peer_cert,
                                     .peer_key = config.peer_key,
                                     .peer_ca = config.peer_ca};
    bool can_open = lmdb_version_check(error, sizeof error) && api_tls_open(&config, error, sizeof error) &&
                    front_ends_open(&config, error, sizeof error) &&
                    ports_allow_first_start(&config, error, sizeof error);
    struct node *node = can_open ? open_node(&config, &admin, &settings, error, sizeof error) : NULL;
    if (!node) LOG(ERROR, "refused to start", {"why", error});
    int status = node ? serve_node(&config, &admin, node, mailbox, &signals) : misconfigured ? 2 : 1;
    front_ends_close();
    api_tls_close();
    mailbox_free(mailbox);
    figures_free(settings.figures);
    config_free(&config);
    zones_close();
    return status;
}

static void exit_diverged(const char *why)
{
    LOG(ERROR, "this node stops: its log contradicts the leader's", {"why", why},
        {"so", "a member's disk was probably rolled back, and the leader may lack acknowledged writes"},
        {"do",
         "to keep this node's writes, stop all nodes and run coordd recover on it; to keep the leader's, "
         "empty this node's data directory and let it rejoin"});
    _exit(1);
}

extern const char coordd_commit[]; /* of the sources, or ""; deploy/commit.cmake */

static int usage(FILE *out)
{
    fputs("usage: coordd COMMAND [ARGUMENT]...\n\n"
          "Run `coordd COMMAND --help` for the details of a command.\n\n"
          "  serve                        Run a node\n",
          out);
    for (const struct subcommand *command = commands; command->name; command++) {
        char call[64];
        snprintf(call, sizeof call, "%s %s", command->name, command->operands);
        fprintf(out, "  %-28s %s\n", call, command->help);
    }
    fputs("  version                      Print the version\n", out);
    return out == stdout ? 0 : 2;
}

/* What is opened next would get their numbers, and what is meant for them. */
static void take_standard_files(void)
{
    for (int file = 0; file <= 2; file++)
        if (fcntl(file, F_GETFD) < 0) open("/dev/null", (file ? O_RDONLY : O_WRONLY) | O_CLOEXEC);
}

/* The exit code, if all that was printed has been written. */
static int printed(int code)
{
    if (fflush(stdout) == 0 && !ferror(stdout)) return code;
    fputs("coordd: cannot write to standard output\n", stderr);
    return code ? code : 1;
}

int main(int argc, char **argv)
{
    if (argc == 3 && strcmp(argv[1], "help") == 0) {
        argv[1] = argv[2];
        argv[2] = "--help";
    }
    const char *name = argc > 1 ? argv[1] : "";
    take_standard_files();
    if (argc == 3 && strcmp(argv[2], "-h") == 0) argv[2] = "--help";
    if (strcmp(name, "serve") == 0) {
        restart_on_damage(argv);
        divergence_set_handler(exit_diverged);
        return serve(argc - 2, argv + 2);
    }
    for (const struct subcommand *command = commands; command->name; command++)
        if (strcmp(name, command->name) == 0) return printed(command_run(command, argc - 2, argv + 2));
    if (strcmp(name, "version") == 0 || strcmp(name, "--version") == 0)
        return printf("coordd " COORDD_VERSION "%s%s%s\n", *coordd_commit ? " (" : "", coordd_commit,
                      *coordd_commit ? ")" : "") < 0;
    if (strcmp(name, "help") == 0 || strcmp(name, "--help") == 0 || strcmp(name, "-h") == 0)
        return usage(stdout);
    if (*name) fprintf(stderr, "coordd: unknown command '%s'\n", name);
    return usage(stderr);
}
