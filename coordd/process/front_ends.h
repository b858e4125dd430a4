/* The list of the front ends, with their settings. */
#ifndef COORDD_COORDD_PROCESS_FRONT_ENDS_H
#define COORDD_COORDD_PROCESS_FRONT_ENDS_H

#include "api/api.h"
#include "coordd/config/config.h"

/* Loads what the configured front ends need, before any other thread starts. */
bool front_ends_open(const struct config *config, char *error, size_t error_size);
void front_ends_close(void);

struct api_ports front_ends(const struct config *config);
/* Like api_ports_are_free, for the addresses of all front ends. */
bool front_ends_can_listen(const struct config *config, char *error, size_t error_size);

#endif
