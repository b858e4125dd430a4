/* See holders.h. The compiler checks that both switches name every kind of wait. */
#include "coordd/node/request/holders.h"

#include "coordd/node/context.h"
#include "coordd/watch/watch.h"

void holders_client_gone(struct node *node, uint64_t number)
{
    struct call *call = map_get(&node->pending->lasting, number);
    if (!call) { /* A stream or a download outlasts its call. */
        watches_gone(node->watches, number);
        backups_download_ended(node, number);
        return;
    }
    switch (call->work.wait) {
    case CALL_AWAITS_ENTRY:
        pending_gone(node->pending, number);
        break;
    case CALL_AWAITS_READ_ROUND:
        call->work.wait_expired = true; /* It must not begin to wait for a change. */
        break;
    case CALL_AWAITS_BACKUP:
        backups_client_gone(node, call);
        break;
    case CALL_AWAITS_JWT:
        jwt_callers_gone(node, call);
        break;
    case CALL_AWAITS_RETRY:
        postponed_remove(node, call);
        pending_refuse(node->pending, call, OUTCOME_CLUSTER_LEVEL, "");
        break;
    case CALL_AWAITS_CHANGE:
        watches_gone(node->watches, number);
        break;
    case CALL_AWAITS_READ_TIME: /* An abandoned read is dropped when its turn comes. */
    case CALL_AWAITS_TTLS:      /* These end soon, and the API thread returns any grant. */
    case CALL_AWAITS_STREAM:
    case CALL_AWAITS_CLUSTER:
    case CALL_UNHELD:
        break;
    }
}

static void refuse_all(struct node *node, enum call_wait wait, enum outcome outcome)
{
    switch (wait) {
    case CALL_AWAITS_ENTRY:
        proposals_refuse(node, outcome, "", true);
        break;
    case CALL_AWAITS_READ_ROUND:
    case CALL_AWAITS_TTLS:
        questions_fail(node, outcome, "", true);
        break;
    case CALL_AWAITS_CLUSTER:
        cluster_request_end(node, outcome);
        break;
    case CALL_AWAITS_BACKUP:
        backups_refuse(node, outcome);
        break;
    case CALL_AWAITS_READ_TIME:
        reads_reject_all(node, outcome, "");
        break;
    case CALL_AWAITS_JWT:
        jwt_callers_refuse(node, outcome, "");
        break;
    case CALL_AWAITS_CHANGE: /* A read that was in flight when the shutdown began may have become a long poll. */
        watches_stop(node->watches);
        break;
    case CALL_AWAITS_RETRY: /* These would continue in the next turn. Their API threads reject them. */
    case CALL_AWAITS_STREAM:
    case CALL_UNHELD:
        break;
    }
}

void holders_shut_down(struct node *node)
{
    for (int wait = 0; wait < CALL_WAITS; wait++)
        refuse_all(node, (enum call_wait)wait, OUTCOME_SHUTTING_DOWN);
}
