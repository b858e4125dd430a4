/* Reloads the settings, secrets and certificates that can change without a restart. */
#ifndef COORDD_RELOAD_H
#define COORDD_RELOAD_H

#include "api/api.h"
#include "coordd/config/config.h"
#include "coordd/node/node.h"

/* Handles SIGHUP, and logs one line that reports what was reloaded. `config` is the configuration that the
 * node started with, and is not modified. */
void reload(const struct config *config, struct node *node, struct api *api);
/* Call this about once a second. It reloads the certificate, key and CA files of both ports when they have
 * changed. */
void reload_changed_certificates(struct node *node, struct api *api);

#endif
