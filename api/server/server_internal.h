/* The functions that the files of api/server/ share. Front ends do not use them. */
#ifndef COORDD_API_SERVER_SERVER_INTERNAL_H
#define COORDD_API_SERVER_SERVER_INTERNAL_H

#include "api/server/front_end.h"

/* Runs a callback of the connection's driver, if it has one. */
#define DRIVE(connection, callback)                                                                          \
    ((connection)->driver && (connection)->driver->callback ? (connection)->driver->callback(connection)     \
                                                            : (void)0)

/* The main function of an API thread, whose argument is its loop. */
void *loop_run(void *arg);

bool listen_all(struct api *api, const struct api_settings *settings, char *error, size_t error_size);
/* Removes the files of the Unix sockets. */
void listen_remove_files(struct api *api);

void accept_start(struct loop *loop);
void accept_stop(struct loop *loop);
/* Passes a connection that needs no TLS handshake, or no further one, to its front end. */
void connection_begin(struct connection *connection);
void connections_shut_idle(struct loop *loop);
/* Shuts down all connections, including those with a request in progress. */
void connections_shut(struct loop *loop);
/* Handles the timeouts that have passed. */
void connections_expire(struct loop *loop);
/* Closes the connection that has been idle longest, if that is at least CONNECTION_REQUEST_MS. An `address`
 * other than 0 restricts the choice to that address. */
void connections_evict_idle(struct loop *loop, uint64_t address);

/* Frees the place of one optional connection of any thread, or returns false. An `address` other than 0
 * restricts the choice to that address. */
bool optional_displace(struct api *api, uint64_t address);
void optional_close_displaced(struct loop *loop);

void byte_sockets_flush(struct loop *loop);

/* Starts TLS on a new connection, and calls connection_begin when the handshake has succeeded. */
void secure_open(struct connection *connection);
void secure_close(struct connection *connection);
/* Closes the connection and returns true if its handshake is unfinished. */
bool secure_abort_handshake(const struct connection *connection);
/* Runs at most one handshake step. */
void secure_proceed(struct loop *loop);
/* Shortens the poll timeout while handshakes are ready. */
int32_t secure_wait_ms(const struct loop *loop, int32_t wait_ms);
/* Works like send(), for a connection on which h2o never writes. After EAGAIN, pass the same bytes again. */
ssize_t connection_send(const struct connection *connection, struct slice bytes);
/* Call this after a handshake in which the client has presented a certificate. */
void secure_watch_expiry(struct connection *connection, const SSL *tls);
/* Ends the connections whose client certificates have expired. */
void secure_expire(struct loop *loop);

#endif
