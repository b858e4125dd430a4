/* TLS on the client port: the node's certificate and the CAs of client certificates. The files are read at
 * startup, on SIGHUP and when they change. A process has one set, which only its main thread uses. */
#ifndef COORDD_API_TLS_H
#define COORDD_API_TLS_H

#include "api/api.h"
#include "coordd/config/config.h"

/* Returns false with one line for the operator in `error`. Without --tls-cert there is nothing to do.
 * The settings must have passed config_can_serve. */
bool api_tls_open(const struct config *config, char *error, size_t error_size);
void api_tls_close(void);
/* The context is NULL without TLS. It stays valid until the next reload. */
struct api_tls api_tls_current(void);
/* Reloads the files for new connections. On failure it logs the cause, keeps the current context and
 * returns false. */
bool api_tls_reload(struct api *api);
/* Returns why the last reload failed, or "". */
const char *api_tls_error(void);
/* Call this about once a second. It reloads changed files, warns before the certificate expires, and logs
 * failed handshakes. */
void api_tls_tick(struct api *api);

#endif
