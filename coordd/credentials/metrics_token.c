/* See metrics_token.h. */
#include "coordd/credentials/metrics_token.h"

#include "api/call/boottime.h"
#include "coordd/credentials/admin_tokens.h"
#include "coordd/process/log.h"

static struct secret_set tokens;

/* The token takes the place of the optional second file, because a node must start even if it cannot be monitored. */
bool metrics_token_open(const struct config *config)
{
    tokens =
        (struct secret_set){.kind = SECRET_METRICS_TOKEN, .watch.paths = {NULL, config->metrics_token_file}};
    return secret_set_read(&tokens);
}

void metrics_token_publish(struct api *api)
{
    struct slice list[ADMIN_TOKENS_MAX];
    admin_tokens_list(&tokens, list);
    api_set_metrics_tokens(api, list);
}

void metrics_token_reload(struct api *api)
{
    if (secret_set_read(&tokens))
        metrics_token_publish(api);
    else
        LOG(ERROR, "reloading a secret failed: keeping the previous one", {"why", tokens.watch.error});
}

void metrics_token_tick(struct api *api)
{
    if (secret_set_tick(&tokens, boottime_ms(), true)) metrics_token_publish(api);
}

const char *metrics_token_error(void)
{
    return tokens.watch.error;
}
