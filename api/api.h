/* Starts, configures and stops the client-facing server (server/README.md). */
#ifndef COORDD_API_API_H
#define COORDD_API_API_H

#include "api/call/caller.h"
#include "api/call/mailbox.h"
#include "api/metrics/metrics.h"
#include "api/call/quota.h"
#include "api/call/capacity.h"

struct ssl_ctx_st; /* OpenSSL's SSL_CTX */
struct ssl_st;     /* OpenSSL's SSL */

enum { API_LISTENERS_MAX = 32, API_PORTS_MAX = 8 };

struct api_tls {
    struct ssl_ctx_st *context; /* NULL without TLS */
    uint64_t ends_ms;           /* when the certificate expires, in Unix time */
};

/* A front end and where it listens. */
struct api_port {
    const struct front_end *front_end;
    /* A comma-separated list of addresses such as "127.0.0.1:7400", "[::1]:7400", ":7400" and
     * "unix:/run/coordd/coordd.sock". Port 0 selects any free port. If TLS is configured, the prefix
     * http:// turns it off for one address. Unix sockets never use TLS. NULL turns the front end off. */
    const char *listen;
    const void *options; /* as the front end's header describes */
};

struct api_ports {
    struct api_port list[API_PORTS_MAX + 1]; /* An entry without a front end ends it. */
};

struct api_settings {
    struct api_ports ports;
    struct api_tls tls;
    unsigned socket_mode; /* the file mode of Unix sockets; 0 selects 0660 */
    unsigned threads;
    const char *node; /* this node's name, which is sent as Coord-Node */
    /* Additional accepted values of the Host header, separated by commas; "*" accepts any. Loopback
     * addresses, localhost, the node's name and the listen addresses are always accepted. */
    const char *hosts;
    /* The operations of `coordd sandbox`, or NULL for a real node. */
    const struct primitive *sandbox;
    bool without_console;       /* Do not serve the web console. */
    unsigned connections_max;   /* 0 derives it from the memory and the open file limit. */
    unsigned address_max;       /* connections from one client address; 0: no separate limit */
    size_t bytes_max;           /* bytes in flight; 0 selects the maximum of base/resource_table.c */
    unsigned streams_max;       /* 0 selects the maximum of the table. */
    uint64_t slow_request_ms;   /* the threshold for slow requests; 0: none is recorded */
    uint64_t idle_ms;           /* how long an idle connection stays open; 0 selects 75 s */
    struct quota_limits client; /* the quotas of each client */
    struct slice admin[ADMIN_TOKENS_MAX]; /* Empty admin tokens are ignored. */
    struct mailbox *mailbox;
};

struct api;

/* Binds the addresses and starts the threads. On failure it returns NULL and writes a one-line message for
 * the operator to `error`. */
struct api *api_start(const struct api_settings *settings, char *error, size_t error_size);
/* Returns false, with a message in `error`, if a TCP address or a socket path in the comma-separated list,
 * which may be NULL, is in use. All other problems with an address are left to api_start. */
bool api_ports_are_free(const char *addresses, char *error, size_t error_size);
/* Returns a front end's addresses in the format of the settings, with the ports that were actually bound. */
const char *api_listens(const struct api *api, const struct front_end *front_end);
/* Returns the effective connection limit. It is below the setting if the process may not open enough
 * files. */
size_t api_connections_max(const struct api *api);
enum { API_CONNECTIONS_DEFAULT_MIN = 4096 };

/* Replaces the quotas of each client. Any thread may call this. */
void api_limit(struct api *api, const struct quota_limits *client);
/* Returns the address that has got the most error responses since the previous call, or "none". */
const char *api_most_rejected_address(struct api *api, char text[CAPACITY_ADDRESS_TEXT]);

/* Sets the TLS context for new connections. Open connections keep theirs. Any thread may call this. */
void api_secure(struct api *api, struct api_tls tls);

/* Returns the `alpn` of the front end that accepted this connection (server/front_end.h). */
const char *api_alpn(const struct ssl_st *tls);

/* Counts the clients since the start that had a problem with TLS. */
struct api_tls_trouble {
    uint64_t failed;      /* failed handshakes; `why` describes the last one */
    uint64_t wrong_tls;   /* TLS on a plaintext port */
    uint64_t wrong_plain; /* plaintext on a TLS port */
    char why[120];
};
struct api_tls_trouble api_tls_trouble(struct api *api);

struct slow_requests *api_slow_requests(struct api *api);
struct cluster_load;
void api_load(struct api *api, struct cluster_load *load);
struct symptom_report;
void api_report_occupancy(struct api *api, struct symptom_report *report, struct arena *arena);
void api_report_failing_clients(struct api *api, struct symptom_report *report, struct arena *arena);

/* Returns memory to the system after a burst of large requests or responses, and samples the disk for the
 * statistics. One thread should call this periodically. */
void api_tick(struct api *api);

/* Replaces the admin tokens and sends NOTICE_ADMIN to the node. */
void api_admin(struct api *api, const struct slice tokens[ADMIN_TOKENS_MAX]);
/* Replaces the tokens that may only read the metrics. */
void api_set_metrics_tokens(struct api *api, const struct slice tokens[ADMIN_TOKENS_MAX]);
/* Stops accepting connections, waits up to `limit_ms` for responses to be written, and ends the threads.
 * The node must already have responded to every call that it took. */
void api_stop(struct api *api, uint64_t limit_ms);

/* Frees the socket buffers and pool pages that h2o caches for each thread. Every thread that has used h2o
 * calls this before it ends. */
void api_free_thread_caches(void);

#endif
