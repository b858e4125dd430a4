/* SASL authentications. Their steps read files and may wait for DNS, so one worker thread runs them all. */
#ifndef COORDD_API_ZOOKEEPER_SASL_H
#define COORDD_API_ZOOKEEPER_SASL_H

#include "api/zookeeper/cyrus.h"

struct zk_sasl;

/* Loads Cyrus SASL and starts the worker, if the settings name a mechanism. Call it before any other thread starts.
 * On failure it returns false, with one line for the operator in `error`. */
bool zk_sasl_open(const struct zk_sasl_settings *settings, char *error, size_t error_size);
void zk_sasl_close(void);

/* Passes the client's next token on, and begins an authentication if *sasl is NULL. Repeat the call with the same
 * token while the status is ZK_SASL_PENDING. The result is valid until the next call. */
struct zk_sasl_step zk_sasl_step(struct zk_sasl **sasl, struct slice token);
/* `sasl` may be NULL, or have a step pending. */
void zk_sasl_free(struct zk_sasl *sasl);

#endif
