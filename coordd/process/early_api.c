/* See early_api.h. */
#include "coordd/process/early_api.h"

#include "api/call/boottime.h"
#include "api/metrics/node_view.h"
#include "base/memory.h"
#include "coordd/process/log.h"
#include "storage/progress.h"
#include "storage/worker.h"

enum { DELAY_MS = 2000, TURN_MS = 100, STALL_MS = 30000 };

struct early_api {
    struct api_settings settings;
    struct worker *worker;
    atomic_bool ending;
};

static void serve(void *context)
{
    struct early_api *early = context;
    struct mailbox *mailbox = early->settings.mailbox;
    char error[1024];
    mailbox_wait(mailbox, DELAY_MS);
    struct node_view view = mailbox_view(mailbox);
    uint64_t stepped_ms = view.turn_ms = boottime_ms();
    view.phase = NODE_STARTING;
    mailbox_show(mailbox, &view);
    struct api *api = early->ending ? NULL : api_start(&early->settings, error, sizeof error);
    if (!api) return; /* The node reports a busy port when it opens the port itself. */
    LOG_FACT(INFO, "still verifying the data directory");
    while (!early->ending) {
        mailbox_wait(mailbox, TURN_MS);
        if (progress_take().stepped) stepped_ms = boottime_ms();
        if (boottime_ms() < stepped_ms + STALL_MS) view.turn_ms = boottime_ms();
        mailbox_show(mailbox, &view);
        mailbox_reject_all(mailbox, OUTCOME_STARTING, "this node is verifying its data");
    }
    api_stop(api, TURN_MS);
    api_free_thread_caches();
}

struct early_api *early_api_begin(const struct api_settings *settings)
{
    struct early_api *early = memory_new(sizeof *early);
    early->settings = *settings;
    early->settings.mailbox = mailbox_new();
    early->settings.threads = 1;
    early->worker = worker_begin(serve, early);
    return early;
}

void early_api_end(struct early_api *early)
{
    early->ending = true;
    mailbox_wake(early->settings.mailbox);
    if (early->worker) worker_end(early->worker);
    mailbox_free(early->settings.mailbox);
    free(early);
}
