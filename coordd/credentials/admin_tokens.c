#include "coordd/credentials/admin_tokens.h"

bool admin_tokens_open(struct secret_set *tokens, const struct config *config, bool allows_short)
{
    *tokens = (struct secret_set){.kind = SECRET_ADMIN_TOKEN,
                                  .allows_short = allows_short,
                                  .watch.paths = {config->admin_token_file, config->second_admin_token_file}};
    return secret_set_read(tokens);
}

void admin_tokens_list(const struct secret_set *tokens, struct slice list[ADMIN_TOKENS_MAX])
{
    const struct secret_value *values[SECRET_VALUES_MAX];
    size_t count = secret_set_values(tokens, values);
    for (size_t i = 0; i < ADMIN_TOKENS_MAX; i++)
        list[i] = i < count ? slice_of(values[i]->secret.bytes, values[i]->secret.size) : (struct slice){0};
}
