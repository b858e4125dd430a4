#include "coordd/reload.h"

#include "api/call/boottime.h"
#include "coordd/credentials/admin_tokens.h"
#include "coordd/credentials/api_tls.h"
#include "coordd/credentials/metrics_token.h"
#include "coordd/process/limits.h"
#include "coordd/process/log.h"
#include "coordd/process/suspending.h"
#include "coordd/peers/peers.h"

static const char *describe_peer_credentials(const struct config *config)
{
    if (config->peer_cert) return config->cluster_secret_file ? "secret, certificates" : "certificates";
    return config->cluster_secret_file ? "secret" : "none";
}

static void publish_admin(const struct secret_set *tokens, struct api *api)
{
    struct slice list[ADMIN_TOKENS_MAX];
    admin_tokens_list(tokens, list);
    api_admin(api, list);
}

/* Reloads the admin tokens. Returns their number as a word for the log, or "as before" if a file cannot be
 * used. */
static const char *reload_admin(struct secret_set *tokens, struct api *api)
{
    if (!secret_set_read(tokens)) {
        LOG(ERROR, "SIGHUP: reloading the admin token failed; keeping the previous one",
            {"why", tokens->watch.error});
        return "as before";
    }
    publish_admin(tokens, api);
    return tokens->files[1].secret.size ? "two" : tokens->files[0].secret.size ? "one" : "none";
}

void reload(const struct config *config, struct secret_set *admin_tokens, struct node *node, struct api *api)
{
    char error[1024] = "";
    struct config latest;
    struct buffer changed = {0};
    if (!config_read(&latest, config->argc, config->argv, error, sizeof error)) {
        LOG(ERROR, "SIGHUP: the settings are invalid; nothing was reloaded", {"why", error});
    } else {
        config_differences(config, &latest, &changed);
        buffer_add_byte(&changed, 0);
        const char *restart = changed.size > 1 ? (const char *)changed.data : "none";
        struct quota_limits client = limits_of_clients(&latest);
        log_configure(latest.log_level, latest.log_format);
        api_limit(api, &client);
        suspending_resume_reads(node, config->data_dir);
        suspending_configure(node, &latest);
        metrics_token_reload(api);
        const char *admin = reload_admin(admin_tokens, api);
        const char *tls = !config->tls_cert ? "none" : api_tls_reload(api) ? "certificates" : "as before";
        bool peer_keys = peers_reload(node_peers(node), error, sizeof error);
        if (peer_keys)
            LOG(INFO, "SIGHUP: reloaded", {"log_level", latest.log_level}, {"log_format", latest.log_format},
                {"peer_keys", describe_peer_credentials(config)}, {"tls", tls}, {"admin_tokens", admin},
                {"need_a_restart", restart});
        else
            LOG(ERROR, "SIGHUP: reloaded, but the peer credentials are invalid; keeping the previous ones",
                {"why", error}, {"log_level", latest.log_level}, {"log_format", latest.log_format},
                {"tls", tls}, {"admin_tokens", admin}, {"need_a_restart", restart});
    }
    buffer_free(&changed);
    config_free(&latest);
}

void reload_changed_files(struct secret_set *admin_tokens, struct node *node, struct api *api)
{
    if (secret_set_tick(admin_tokens, boottime_ms(), true)) publish_admin(admin_tokens, api);
    peers_watch_secrets(node_peers(node), boottime_ms(), node_shares_cluster_secret(node));
    metrics_token_tick(api);
    api_tls_tick(api);
    peers_watch_certificates(node_peers(node));
}
