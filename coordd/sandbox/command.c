/* coordd sandbox: reads the settings, and runs the node and the operations of a sandbox on the main thread. */
#include "api/etcd/etcd_front_end.h"
#include "coordd/commands.h"
#include "coordd/config/config_serve.h"
#include "coordd/credentials/admin_tokens.h"
#include "coordd/credentials/api_tls.h"
#include "coordd/process/clock.h"
#include "coordd/process/front_ends.h"
#include "coordd/process/limits.h"
#include "coordd/process/log.h"
#include "coordd/process/serving.h"
#include "coordd/process/zones.h"
#include "coordd/sandbox/control.h"
#include "coordd/sandbox/fixture.h"
#include "storage/pages/lmdb_version.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { STOP_LIMIT_MS = 800, TICK_MS = 1000 };

static const char help[] =
    "usage: coordd sandbox [--listen HOST:PORT] [--SETTING VALUE]...\n\n"
    "Runs a throw-away node for tests. Its data is in a new directory below $TMPDIR, and is deleted when\n"
    "it stops. Any client that can reach the node may send these requests:\n\n"
    "  POST /v1/sandbox/reset[?time=TIME]      Delete all data, and set the clock (default: now)\n"
    "  POST /v1/sandbox/advance?by=DURATION    Move the clock, and run everything that becomes due\n"
    "  POST /v1/sandbox/drain?queues=NAME      Skip the waits of ready tasks, and report remaining work\n"
    "  POST /v1/sandbox/outage?for=DURATION    Reject requests with 503; for=0 ends the outage\n"
    "  POST /v1/sandbox/reserve?owner=NAME     Prolong a reservation by for=DURATION; for=0 releases it\n\n"
    "advance first waits for the next renewal of each lease. A lease that is not renewed within 1 s of\n"
    "real time counts as abandoned, and expires as the clock moves. While your worker runs, repeat drain\n"
    "every few milliseconds until empty is true; advanced reports whether it has moved the clock. An\n"
    "outage ends in real time or by advance, or at a reset. Leases then get their full TTL again.\n\n"
    "With owner=NAME, reset also reserves the sandbox for 30 s of real time. These five requests then\n"
    "fail with 409 sandbox_in_use unless they have that owner. They also fail for an owner whose data a\n"
    "later reset has deleted. Other requests are not restricted.\n\n"
    "  --listen HOST:PORT    Address of the HTTP API (default: $COORDD_LISTEN, or 127.0.0.1:7400)\n\n"
    "The other flags of `coordd serve` are accepted too, except --suspend, --metrics-token-file and those\n"
    "for a data directory, a file of settings or a cluster. Other COORDD_* variables are ignored. Any\n"
    "Host header is accepted unless --hosts is set.\n";

/* Returns the first flag that would tie the sandbox to real data or to other nodes, or NULL. */
static const char *find_forbidden_flag(int argc, char **argv)
{
    static const char *const patterns[] = {"--data-dir*", "--config*",   "--initial-cluster*",
                                           "--join*",     "--observer*", "--advertise-peer*",
                                           "--peer-*",    "--cluster-*", "--second-cluster-*"};
    for (int i = 0; i < argc; i++)
        for (size_t k = 0; k < sizeof patterns / sizeof *patterns; k++)
            if (fnmatch(patterns[k], argv[i], 0) == 0) return argv[i];
    return NULL;
}

/* The container image and a developer's shell set variables that are meant for a real node. */
static void ignore_variables(void)
{
    char **kept = environ;
    for (char **at = environ; *at; at++)
        if (fnmatch("COORDD_*", *at, 0) != 0 || fnmatch("COORDD_LISTEN=*", *at, 0) == 0) *kept++ = *at;
    *kept = NULL;
}

static bool read_config(struct config *config, int argc, char **argv, char *error, size_t error_size)
{
    const char *forbidden = find_forbidden_flag(argc, argv);
    if (forbidden) {
        snprintf(
            error, error_size,
            "a sandbox is a single node with temporary data, so it does not accept %.*s; use coordd serve",
            (int)strcspn(forbidden, "="), forbidden);
        return false;
    }
    fixture_detect();
    ignore_variables();
    if (!config_read(config, argc, argv, error, error_size)) return false;
    if (config->suspend || config->metrics_token_file) {
        snprintf(error, error_size, "a sandbox does not accept %s; use coordd serve",
                 config->suspend ? "--suspend" : "--metrics-token-file");
        return false;
    }
    if (!*config->hosts) config->hosts = "*"; /* CI reaches a service container by its name. */
    return config_can_serve(config, error, error_size);
}

static bool open_ports(struct sandbox_node *sandbox)
{
    char error[1024];
    struct api_settings settings =
        serving_api_settings(sandbox->config, sandbox->admin, node_name(sandbox->node), sandbox->mailbox);
    settings.sandbox = &sandbox_primitive;
    sandbox->api = api_start(&settings, error, sizeof error);
    if (!sandbox->api) {
        LOG(ERROR, "refused to start", {"why", error});
        return false;
    }
    node_set_etcd_url(sandbox->node, etcd_url(sandbox->api));
    return true;
}

static bool must_stop(const sigset_t *signals)
{
    return sigtimedwait(signals, NULL, &(struct timespec){0}) > 0 || fixture_has_ended();
}

/* Returns true if a signal or the end of the test run has ended the sandbox, and false after a failure. */
static bool serve(struct sandbox_node *sandbox, const sigset_t *signals)
{
    struct control control = {.sandbox = sandbox};
    bool healthy = true;
    if (!sandbox_node_start(sandbox)) return false;
    while (!skipping_settle(sandbox->node)) {
        if (must_stop(signals)) return true;
        sandbox_node_turn(sandbox);
    }
    if (!open_ports(sandbox)) return false;
    struct config shown = *sandbox->config;
    shown.data_dir = sandbox->directory;
    serving_announce("ready", &shown, sandbox->api);
    for (uint64_t tick_ms = 0; healthy && !must_stop(signals);) {
        sandbox_node_turn(sandbox);
        healthy = control_step(&control);
        if (boottime_ms() < tick_ms) continue;
        limits_tick(sandbox->api);
        tick_ms = boottime_ms() + TICK_MS;
    }
    control_shut_down(&control);
    return healthy;
}

static bool run(const struct config *config, const struct secret_set *admin)
{
    sigset_t signals;
    umask(077);
    limits_size_memory();
    serving_block_signals(&signals);
    zones_open();
    struct sandbox_node sandbox = {.config = config, .admin = admin, .mailbox = mailbox_new()};
    bool served = serve(&sandbox, &signals);
    sandbox_node_discard(&sandbox);
    if (sandbox.api) api_stop(sandbox.api, STOP_LIMIT_MS);
    api_free_thread_caches();
    mailbox_free(sandbox.mailbox);
    zones_close();
    fixture_clean_up();
    return served;
}

int sandbox_command(int argc, char **argv)
{
    struct config config = {0};
    struct secret_set admin;
    char error[1024];
    if (argc == 1 && strcmp(argv[0], "--help") == 0) return fputs(help, stdout) < 0;
    if (!read_config(&config, argc, argv, error, sizeof error)) return serving_refuse(&config, error);
    log_configure(config.log_level, config.log_format);
    if (!admin_tokens_open(&admin, &config, true)) return serving_refuse(&config, admin.watch.error);
    bool opened = lmdb_version_check(error, sizeof error) && api_tls_open(&config, error, sizeof error) &&
                  front_ends_open(&config, error, sizeof error);
    if (!opened) LOG(ERROR, "refused to start", {"why", error});
    bool served = opened && run(&config, &admin);
    front_ends_close();
    api_tls_close();
    config_free(&config);
    return served ? 0 : 1;
}
