/* Derives the settings of a node from the configuration. Every node starts from one of these two functions, so
 * the default of a setting is stated only in config_table.c. */
#ifndef COORDD_CONFIG_NODE_H
#define COORDD_CONFIG_NODE_H

#include "coordd/config/config.h"
#include "coordd/node/node.h"

/* The strings belong to `config`. The caller adds what its process provides: the mailbox, the metrics, the
 * callbacks and the client ports. */
struct node_settings config_node_settings(const struct config *config);
/* Returns the settings of a node that was given no flag, variable or file. The first call is not thread-safe. */
struct node_settings config_node_defaults(void);

#endif
