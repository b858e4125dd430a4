/* See suspension.h. */
#include "coordd/node/request/writes/suspension.h"

#include "base/memory.h"
#include "coord/primitive/diagnosis/symptom.h"
#include "coordd/node/context.h"

#include <stdatomic.h>
#include <stdlib.h>

void suspension_replace(struct node *node, const struct suspension_causes *causes)
{
    struct suspension_causes *copy = memory_new(sizeof *copy);
    *copy = *causes;
    free(atomic_exchange(&node->request.suspension.next, copy));
}

void suspension_begin_turn(struct node *node)
{
    struct suspension *suspension = &node->request.suspension;
    if (!atomic_load(&suspension->next)) return;
    struct suspension_causes *causes = atomic_exchange(&suspension->next, NULL);
    suspension->causes = *causes;
    suspension->operations = causes->configured;
    for (size_t i = 0; i < causes->crashed.count; i++)
        if (causes->crashed.items[i]->kind != OPERATION_COMMAND)
            operation_set_add(&suspension->operations, causes->crashed.items[i]);
    free(causes);
}

bool suspension_covers(const struct node *node, const struct operation *operation, const void *args)
{
    return operation_set_find(&node->request.suspension.operations, operation, args);
}

/* A hold stream has two operations: the stream that the client requested, and the command that acquires the grant. */
static const struct operation *find_in_call(const struct suspension *suspension, const struct call *call)
{
    const struct operation *requested = call->request.operation;
    if (operation_set_has(&suspension->operations, requested) ||
        (call->request.read_only && operation_set_has(&suspension->causes.crashed, requested)))
        return requested;
    return operation_set_find(&suspension->operations, call->work.operation, call->work.args);
}

const char *suspension_of_call(const struct node *node, struct call *call)
{
    const struct suspension *suspension = &node->request.suspension;
    const struct operation *operation = call->request.page ? NULL : find_in_call(suspension, call);
    if (!operation) return NULL;
    const char *cause =
        operation_set_has(&suspension->causes.configured, operation)
            ? "by its --suspend setting"
            : "for up to an hour or until SIGHUP, because the node has crashed twice in that read";
    struct slice detail =
        arena_printf(&call->arena, "%s is suspended on this node %s", operation->name, cause);
    return (const char *)detail.data;
}

void suspension_report(struct node *node, struct symptom_report *report)
{
    const struct suspension_causes *causes = &node->request.suspension.causes;
    if (causes->configured.count)
        SYMPTOM(report, &node->turn, FINDING_OPERATIONS_SUSPENDED, "has --suspend set for %s.",
                operation_set_names(&causes->configured, &node->turn));
    if (causes->crashed.count)
        SYMPTOM(report, &node->turn, FINDING_OPERATIONS_SUSPENDED,
                "rejects the reads in which it has crashed twice: %s.",
                operation_set_names(&causes->crashed, &node->turn));
}

void suspension_free(struct node *node)
{
    free(atomic_exchange(&node->request.suspension.next, NULL));
}
