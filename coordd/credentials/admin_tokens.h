/* Reads the admin tokens from --admin-token-file and --second-admin-token-file. */
#ifndef COORDD_ADMIN_TOKENS_H
#define COORDD_ADMIN_TOKENS_H

#include "api/call/caller.h"
#include "coordd/config/config.h"
#include "coordd/credentials/secret_set.h"

/* Returns false with one line for the operator in tokens->watch.error. */
bool admin_tokens_open(struct secret_set *tokens, const struct config *config, bool allows_short);
/* Fills `list` with slices that point into `tokens`. A replaced token is left out if the files hold two others. */
void admin_tokens_list(const struct secret_set *tokens, struct slice list[ADMIN_TOKENS_MAX]);

#endif
