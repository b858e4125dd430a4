/* Reads the admin tokens from --admin-token-file and --second-admin-token-file. */
#ifndef COORDD_ADMIN_TOKENS_H
#define COORDD_ADMIN_TOKENS_H

#include "api/call/caller.h"
#include "coordd/config/config.h"
#include "coordd/credentials/secret_file.h"

struct admin_tokens {
    struct secret first, second; /* The size is 0 if the token is not configured. */
};

/* Returns false with one line for the operator in `error`. Logs a warning for a short token or an exposed
 * file. */
bool admin_tokens_read(const struct config *config, struct admin_tokens *tokens, char *error,
                       size_t error_size);
/* Fills `list` with the tokens in the form that the HTTP layer takes. The slices point into `tokens`. */
void admin_tokens_list(const struct admin_tokens *tokens, struct slice list[ADMIN_TOKENS_MAX]);

#endif
