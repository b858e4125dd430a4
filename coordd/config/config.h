/* The configuration of `coordd serve`. A setting comes from the first of these sources that specifies it:
 * 1. A flag, such as --data-dir.
 * 2. An environment variable, such as COORDD_DATA_DIR.
 * 3. A `key = value` line in the --config file.
 *
 * An unknown setting or an out-of-range value is an error that names the setting. The variables that
 * Kubernetes injects for a Service are ignored. A value that is probably a mistake causes a warning. */
#ifndef COORDD_CONFIG_H
#define COORDD_CONFIG_H

#include "base/arena.h"
#include "base/buffer.h"
#include "base/chain.h"

struct config_warning {
    CHAIN_LINK(config_warning) link;
    const char *text;
};

struct config {
    const char *name;  /* NULL: use the name stored in the data directory, or "n1" for a new one */
    const char *label; /* NULL if not set */
    const char *data_dir, *listen, *socket_mode, *hosts, *log_format, *log_level, *config;
    const char *etcd_listen, *etcd_advertise, *etcd_version;                   /* NULL if not set */
    const char *peer_listen, *advertise_peer, *initial_cluster, *join;         /* NULL if not set */
    const char *zookeeper_listen, *zookeeper_superuser, *zookeeper_users_file; /* NULL if not set */
    const char *zookeeper_keytab, *zookeeper_principal, *zookeeper_principal_strip;
    uint64_t zookeeper_timeout_min_ms, zookeeper_timeout_max_ms, zookeeper_request_mb;
    const char *tls_cert, *tls_key, *tls_client_ca, *tls_client_auth;
    const char *admin_token_file, *second_admin_token_file, *metrics_token_file, *accept_access_gap;
    const char *cluster_secret_file, *second_cluster_secret_file, *peer_cert, *peer_key, *peer_ca;
    uint64_t log_keep_mb, heartbeat_ms, election_timeout_ms, api_threads, connections_max,
        connections_per_address, streams_max, idle_timeout_ms, client_connections_max, client_waiting_max,
        client_requests_per_second, client_bytes_per_second;
    const char *suspend; /* NULL if not set; see suspend_list.h */
    uint64_t slow_request_ms;
    uint64_t etcd_txn_max_mb; /* 0 if not set */
    uint64_t leader_priority;
    uint64_t max_level; /* 0 if not set */
    bool observer, repair, ui, zookeeper_require_auth;

    int argc; /* The original arguments, kept so that a reload can parse them again. */
    char *const *argv;
    struct arena texts;               /* Owns the strings that do not point into argv or the environment. */
    CHAIN(, config_warning) warnings; /* The caller logs these. */
};

/* On failure, returns false with one line for the operator in `error`, and the settings read so far stay
 * set. The strings are valid as long as argv, the environment and `config` are. */
bool config_read(struct config *config, int argc, char *const *argv, char *error, size_t error_size);
/* Gives every setting its default, and ignores the environment. */
void config_defaults(struct config *config);
void config_free(struct config *config);
/* Appends the names of the settings that differ and need a restart, such as "listen, hosts". Settings that
 * SIGHUP reloads are omitted. */
void config_differences(const struct config *a, const struct config *b, struct buffer *names);

#endif
