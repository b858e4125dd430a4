/* The HTTP edge: Debian's libh2o-evloop 2.2.5, HTTP/1.1, one thread (or more) with its own loop. Traps and
 * measures. */
#ifndef COORDD_API_API_H
#define COORDD_API_API_H

#include "api/call/caller.h"
#include "api/call/mailbox.h"
#include "api/metrics/metrics.h"
#include "api/call/quota.h"
#include "api/call/capacity.h"

struct ssl_ctx_st; /* of OpenSSL */

struct api_tls {
    struct ssl_ctx_st *context; /* NULL: none */
    uint64_t ends_ms;           /* when its certificate expires, since 1970 */
};

struct api_settings {
    /* "127.0.0.1:7400", "[::1]:7400", ":7400", "unix:/run/coordd/coordd.sock", or several, comma-separated.
     * Port 0: any free one. Where there is TLS, http:// before an address keeps it plain; Unix sockets are.
     */
    const char *listen;
    struct api_tls tls;
    unsigned socket_mode; /* of the files of Unix sockets; 0: 0660 */
    unsigned threads;
    const char *node;  /* this node's name: header Coord-Node */
    const char *hosts; /* further Host names to accept, comma-separated; loopback literals, localhost, the
                          node's name and the listen address always are; "*" accepts any */
    unsigned connections_max;
    unsigned address_max;                 /* connections of one client address; 0: all of them */
    size_t bytes_max;                     /* of large requests and answers under way; 0: 64 MiB */
    unsigned streams_max;                 /* 0: 16,384 */
    uint64_t idle_ms;                     /* so long a connection is kept without a request; 0: 75 s */
    struct quota_limits client;           /* what each client may take */
    struct slice admin[ADMIN_TOKENS_MAX]; /* the admin tokens; empty ones are ignored */
    struct mailbox *mailbox;
};

struct api;

/* Binds and starts the threads. NULL with one line for the operator in error. */
struct api *api_start(const struct api_settings *settings, char *error, size_t error_size);
unsigned api_port(const struct api *api); /* the first; 0: there are only Unix sockets */
/* Where it listens, as in the settings, with the ports that it has got. */
const char *api_listens(const struct api *api);
/* Less than connections_max when the process may not open as many files. */
size_t api_connections_max(const struct api *api);

/* What each client may take from now on. Any thread. */
void api_limit(struct api *api, const struct quota_limits *client);
/* How often that was refused since the start, because a limit was reached. */
uint64_t api_refused(const struct api *api, enum metrics_refusal refusal);
/* The address that was refused most often since this was asked last; else "none". */
const char *api_worst_client(struct api *api, char text[CAPACITY_ADDRESS_TEXT]);

/* Connections from now on are secured so; those that are open go on as they began. Any thread may call it. */
void api_secure(struct api *api, struct api_tls tls);

/* Clients since the start that could not be understood. */
struct api_tls_trouble {
    uint64_t failed;      /* handshakes; `why` tells of the last one */
    uint64_t wrong_tls;   /* TLS spoken to a plain address */
    uint64_t wrong_plain; /* and the other way round */
    char why[120];
};
struct api_tls_trouble api_tls_trouble(struct api *api);

/* Gives memory back to the system when many bytes were in flight and are not any more. To be called now and
 * then, by one thread. */
void api_tick(struct api *api);

/* Replaces the admin tokens. If this removes a token, the node gets NOTICE_ADMIN. */
void api_admin(struct api *api, const struct slice tokens[ADMIN_TOKENS_MAX]);
/* Stops accepting, lets answered requests leave (at most limit_ms), ends the threads. The node has answered
 * all calls before. */
void api_stop(struct api *api, uint64_t limit_ms);

/* Frees the socket buffers and pool pages that h2o caches for each thread. Every thread that has used h2o
 * calls this before it ends. */
void api_free_thread_caches(void);

#endif
