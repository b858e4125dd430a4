/* The configuration of `coordd serve`: flags, then environment (COORDD_DATA_DIR for --data-dir), then a
 * --config file of `key = value` lines; the first that names a setting wins. Whatever is unknown or out of
 * range is refused by name; what a Service of Kubernetes puts into the environment is left alone. What
 * version 0.1.0 started with starts, too: where it can hardly be meant so there is a warning. */
#ifndef COORDD_CONFIG_H
#define COORDD_CONFIG_H

#include "base/arena.h"
#include "base/buffer.h"

struct config_warning {
    const struct config_warning *next;
    const char *text;
};

struct config {
    const char *name; /* NULL: what the data directory says, at first "n1" */
    const char *data_dir, *listen, *socket_mode, *hosts, *log_format, *log_level, *config;
    const char *peer_listen, *advertise_peer, *initial_cluster, *join; /* NULL: not given */
    const char *tls_cert, *tls_key, *tls_client_ca, *tls_client_auth;
    const char *admin_token_file, *second_admin_token_file;
    const char *cluster_secret_file, *second_cluster_secret_file, *peer_cert, *peer_key, *peer_ca;
    uint64_t log_keep_mb, heartbeat_ms, election_timeout_ms, api_threads, connections_max,
        connections_per_address, streams_max, idle_timeout_ms, client_connections_max, client_waiting_max,
        client_requests_per_second, client_bytes_per_second;

    int argc; /* what it was read from, and can be read from again */
    char *const *argv;
    struct arena texts;                    /* that are in no source as they are here */
    const struct config_warning *warnings; /* for the log */
};

/* False with one line for the operator in error; what was read until then is set. The texts live as long as
 * argv, the environment and the config. */
bool config_read(struct config *config, int argc, char *const *argv, char *error, size_t error_size);
void config_free(struct config *config);
/* The settings that are not the same, but for those that SIGHUP is enough for: "listen, hosts". */
void config_differences(const struct config *a, const struct config *b, struct buffer *names);
/* One line a setting: flag, default, what it means. */
void config_help(void);

#endif
