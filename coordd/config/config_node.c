/* See config_node.h. */
#include "coordd/config/config_node.h"

struct node_settings config_node_settings(const struct config *config)
{
    return (struct node_settings){.data_dir = config->data_dir,
                                  .name = config->name,
                                  .label = config->label,
                                  .heartbeat_ms = config->heartbeat_ms,
                                  .election_ms = config->election_timeout_ms,
                                  .leader_priority = config->leader_priority,
                                  .log_keep_bytes = config->log_keep_mb << 20,
                                  .level = config->max_level,
                                  .peer_listen = config->peer_listen,
                                  .advertise_peer = config->advertise_peer,
                                  .initial_cluster = config->initial_cluster,
                                  .join = config->join,
                                  .observer = config->observer,
                                  .without_repair = !config->repair,
                                  .admin = config->admin_token_file != NULL,
                                  .cluster_secret_file = config->cluster_secret_file,
                                  .second_cluster_secret_file = config->second_cluster_secret_file,
                                  .peer_cert = config->peer_cert,
                                  .peer_key = config->peer_key,
                                  .peer_ca = config->peer_ca};
}

struct node_settings config_node_defaults(void)
{
    static struct config defaults; /* It owns strings of the result, so it is never freed. */
    if (!defaults.data_dir) config_defaults(&defaults);
    return config_node_settings(&defaults);
}
