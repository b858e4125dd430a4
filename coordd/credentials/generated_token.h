/* The admin token of a single node in a container. The image listens on all interfaces and must start without
 * settings, so it sets the variable COORD_GENERATE_ADMIN_TOKEN. Without that variable, this module does nothing.
 *
 * One node's admin token turns access control on for its whole cluster. A node with a peer setting therefore
 * neither generates a token nor uses one from an earlier run. */
#ifndef COORDD_GENERATED_TOKEN_H
#define COORDD_GENERATED_TOKEN_H

#include "coordd/config/config.h"

/* Sets --admin-token-file to the token in the data directory, if there is one. It first generates that token if
 * the node has no data and would otherwise have to refuse its HTTP address. Call it before any thread starts.
 * Returns false with one line for the operator in `error`. */
bool generated_token_adopt(struct config *config, char *error, size_t error_size);

#endif
