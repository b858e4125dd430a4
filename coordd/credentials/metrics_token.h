/* The token in --metrics-token-file. It is read at startup, on SIGHUP and when the file changes. A process has one,
 * which only its main thread uses. */
#ifndef COORDD_METRICS_TOKEN_H
#define COORDD_METRICS_TOKEN_H

#include "api/api.h"
#include "coordd/config/config.h"

/* Returns false with one line for the operator in metrics_token_error. */
bool metrics_token_open(const struct config *config);
/* Makes the API accept the current token. */
void metrics_token_publish(struct api *api);
/* On failure, these two log the cause and keep the previous token. Call the second about once a second. */
void metrics_token_reload(struct api *api);
void metrics_token_tick(struct api *api);
/* Returns why the file could not be read the last time, or "". */
const char *metrics_token_error(void);

#endif
