/* Summarizes the settings that protect the client ports. */
#ifndef COORDD_CONFIG_PORTS_H
#define COORDD_CONFIG_PORTS_H

#include "coord/gap/access_gap.h"
#include "coordd/config/config.h"

struct port_settings config_ports(const struct config *config);
/* Validates --accept-access-gap. On failure, returns false with one line for the operator in `error`. */
bool config_ports_check(const struct config *config, char *error, size_t error_size);

#endif
