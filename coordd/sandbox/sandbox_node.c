/* See sandbox_node.h. */
#include "coordd/sandbox/sandbox_node.h"

#include "api/call/boottime.h"
#include "api/etcd/etcd_front_end.h"
#include "api/metrics/figures.h"
#include "api/metrics/node_view.h"
#include "base/memory.h"
#include "coord/grant/former.h"
#include "coordd/config/config_node.h"
#include "coordd/credentials/admin_tokens.h"
#include "coordd/process/log.h"
#include "storage/disk.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

enum { OUTAGE_TURN_MS = 20 };

static bool create_directory(struct sandbox_node *sandbox)
{
    const char *parent = getenv("TMPDIR");
    if (!parent || !*parent) parent = "/tmp";
    snprintf(sandbox->directory, sizeof sandbox->directory, "%s/coordd-sandbox-XXXXXX", parent);
    if (mkdtemp(sandbox->directory)) return true;
    LOG(ERROR, "the sandbox cannot create its temporary directory", {"in", parent}, {"why", strerror(errno)},
        {"do", "set TMPDIR to a writable directory"});
    *sandbox->directory = 0;
    return false;
}

/* The command rejects the flags for peers, so the node cannot join a cluster. */
bool sandbox_node_start(struct sandbox_node *sandbox)
{
    former_default = ASSUME_DEAD; /* A test that takes a grant away expects the next one immediately. */
    char error[1024];
    if (!*sandbox->directory && !create_directory(sandbox)) return false;
    if (!sandbox->figures) sandbox->figures = figures_new();
    struct node_settings settings = config_node_settings(sandbox->config);
    settings.data_dir = sandbox->directory;
    if (!settings.label) settings.label = "sandbox";
    settings.stays_alone = true;
    settings.mailbox = sandbox->mailbox;
    settings.figures = sandbox->figures;
    sandbox->node = node_open(&settings, error, sizeof error);
    if (!sandbox->node) LOG(ERROR, "refused to start", {"why", error});
    if (!sandbox->node || !sandbox->api) return sandbox->node != NULL;
    struct slice tokens[ADMIN_TOKENS_MAX];
    admin_tokens_list(sandbox->admin, tokens);
    if (settings.admin) api_admin(sandbox->api, tokens);
    node_set_etcd_url(sandbox->node, etcd_url(sandbox->api));
    return true;
}

/* The API threads see a node that runs but has no leader, as in a cluster that has lost its quorum. */
static void show_outage(struct mailbox *mailbox)
{
    struct node_view view = mailbox_view(mailbox);
    view.phase = NODE_RUNNING;
    view.role = "follower";
    view.ready = false;
    view.unavailable = NULL;
    *view.leader = 0;
    view.leader_id = view.held_until_ms = 0;
    view.turn_ms = boottime_ms();
    mailbox_show(mailbox, &view);
}

void sandbox_node_turn(struct sandbox_node *sandbox)
{
    if (sandbox->node) {
        node_turn(sandbox->node);
        return;
    }
    show_outage(sandbox->mailbox);
    mailbox_wait(sandbox->mailbox, OUTAGE_TURN_MS);
    mailbox_reject_all(sandbox->mailbox, OUTCOME_NO_LEADER, "the sandbox is imitating an outage");
}

void sandbox_node_stop(struct sandbox_node *sandbox)
{
    if (!sandbox->node) return;
    struct notice *notice = memory_new(sizeof *notice);
    notice->kind = NOTICE_STOP;
    mailbox_notify(sandbox->mailbox, notice);
    while (node_turn(sandbox->node)) {
    }
    node_close(sandbox->node);
    sandbox->node = NULL;
    show_outage(sandbox->mailbox);
}

/* The next cluster repeats the tokens and IDs of this one, so no request or notice that was meant for this one may reach
 * it. Once the API threads have passed a barrier, they have sent all of those, and no longer use the old view. */
static void flush_api_threads(struct mailbox *mailbox)
{
    mailbox_show(mailbox, &(struct node_view){.role = "follower", .turn_ms = boottime_ms()});
    mailbox_ask_barrier(mailbox, 0);
    for (size_t passed = 0; passed < mailbox_barrier_count(mailbox);) {
        mailbox_wait(mailbox, OUTAGE_TURN_MS);
        passed += mailbox_reject_all(mailbox, OUTCOME_STARTING, "the sandbox is being reset");
    }
}

void sandbox_node_discard(struct sandbox_node *sandbox)
{
    sandbox_node_stop(sandbox);
    flush_api_threads(sandbox->mailbox);
    if (sandbox->figures) figures_free(sandbox->figures);
    sandbox->figures = NULL;
    if (*sandbox->directory && disk_remove_tree(sandbox->directory))
        LOG(WARN, "the sandbox cannot delete its temporary directory", {"directory", sandbox->directory});
    *sandbox->directory = 0;
}
