#include "coordd/credentials/admin_tokens.h"

#include "coordd/process/log.h"

/* Released versions accept a token of any length, so a short one only causes a warning. */
static bool read_token(const char *option, const char *path, struct secret *token, char *error,
                       size_t error_size)
{
    if (!secret_file_read_token(option, path, token, error, error_size)) return false;
    secret_file_warn(path);
    if (token->size < SECRET_MIN)
        LOG(WARN, "the admin token is short enough to be guessed", {"file", path},
            {"do", "use at least 16 characters: head -c 32 /dev/urandom | base64 > FILE"});
    return true;
}

/* A rotation ends by renaming the second file to the first. Reading the second file first ensures that a
 * concurrent rename cannot hide the new token. */
bool admin_tokens_read(const struct config *config, struct admin_tokens *tokens, char *error,
                       size_t error_size)
{
    const char *first = config->admin_token_file, *second = config->second_admin_token_file;
    *tokens = (struct admin_tokens){0};
    if (second && !secret_file_is_absent(second) &&
        !read_token("--second-admin-token-file", second, &tokens->second, error, error_size))
        return false;
    return !first || read_token("--admin-token-file", first, &tokens->first, error, error_size);
}

void admin_tokens_list(const struct admin_tokens *tokens, struct slice list[ADMIN_TOKENS_MAX])
{
    list[0] = slice_of(tokens->first.bytes, tokens->first.size);
    list[1] = slice_of(tokens->second.bytes, tokens->second.size);
}
