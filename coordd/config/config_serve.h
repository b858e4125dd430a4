/* Finds the settings with which a node can never start, whatever its machine and its data directory contain.
 * The offline commands accept the same flags without these checks, because they do not use the addresses. */
#ifndef COORDD_CONFIG_SERVE_H
#define COORDD_CONFIG_SERVE_H

#include "coordd/config/config.h"

/* On failure, returns false with one line for the operator in `error`. */
bool config_can_serve(const struct config *config, char *error, size_t error_size);

#endif
