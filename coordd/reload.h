/* SIGHUP: what can be taken without a restart is read again, and one line says what was. */
#ifndef COORDD_RELOAD_H
#define COORDD_RELOAD_H

#include "api/api.h"
#include "coordd/config.h"
#include "coordd/node/node.h"

/* `config` is what the node runs with, and stays so. */
void reload(const struct config *config, struct node *node, struct api *api);
/* Call this about once a second. It reloads the certificate, key and CA files of both ports when they have
 * changed. */
void reload_changed_certificates(struct node *node, struct api *api);

#endif
