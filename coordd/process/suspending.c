#include "coordd/process/suspending.h"

#include "base/check.h"
#include "coordd/config/suspend_list.h"
#include "coordd/node/request/suspension.h"
#include "coordd/process/log.h"

static struct suspension_causes causes;

void suspending_begin(struct node *node, const struct config *config)
{
    suspending_configure(node, config);
}

void suspending_configure(struct node *node, const struct config *config)
{
    struct arena arena = {0};
    bool had_any = causes.configured.count;
    causes.configured.count = 0;
    CHECK(suspend_list_read(config->suspend, &causes.configured, NULL, 0));
    suspension_replace(node, &causes);
    if (causes.configured.count)
        LOG(WARN, "operations are suspended by --suspend",
            {"operations", operation_set_names(&causes.configured, &arena)});
    else if (had_any)
        LOG_FACT(INFO, "--suspend is now empty: its operations run again");
    arena_free(&arena);
}
