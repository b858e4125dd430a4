/* The steps of the startup that do not depend on how the node is run. */
#ifndef COORDD_PROCESS_SERVING_H
#define COORDD_PROCESS_SERVING_H

#include "api/api.h"
#include "coordd/config/config.h"
#include "coordd/credentials/secret_set.h"

#include <signal.h>

/* Blocks SIGTERM, SIGINT and SIGHUP for all later threads, and returns them in `signals`. */
void serving_block_signals(sigset_t *signals);
struct api_settings serving_api_settings(const struct config *config, const struct secret_set *admin,
                                         const char *name, struct mailbox *mailbox);
/* Logs `fact` with the addresses, and greets a user at a terminal. */
void serving_announce(const char *fact, const struct config *config, const struct api *api);
/* Reports wrong settings, as JSON if the log is to have that format. Frees `config` and returns the exit code. */
int serving_refuse(struct config *config, const char *why);

#endif
