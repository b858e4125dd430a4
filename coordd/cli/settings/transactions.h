/* Sends a plan to the cluster. These functions print the changes or the error, and return an exit code. */
#ifndef COORDD_CLI_SETTINGS_TRANSACTIONS_H
#define COORDD_CLI_SETTINGS_TRANSACTIONS_H

#include "coordd/cli/settings/plan.h"

/* Changes nothing. If the caller may make the changes, the cluster also checks that they would succeed. */
int transactions_preview(const struct plan *plan, struct objects *objects, struct declarations *declarations);
/* Uses one transaction if the plan fits. It rehearses all transactions before it commits the first. */
int transactions_commit(const struct plan *plan, struct objects *objects, struct declarations *declarations);

#endif
