#include "coordd/config/suspend_list.h"

#include "coord/operation_errors.h"
#include "coord/primitive/backup.h"

#include <stdio.h>

#define REJECT(...) (snprintf(error, error_size, __VA_ARGS__), false)

/* Without these, a node could not order its writes, keep leases alive, enforce access control or report its state. */
static bool is_essential(const struct operation *operation)
{
    return codes_contain("guarded wait.cancel wait.take lease.session lease.silent lease.heard "
                         "lease.dormant auth.begin auth.admins auth.protected auth.me cluster.get",
                         operation->name);
}

/* A ZooKeeper client can renew its session only after it has connected. */
static bool keeps_leases(const struct operation *operation)
{
    return operation->kind == OPERATION_RENEWAL || codes_contain("znode.connect znode.feed", operation->name);
}

bool suspend_list_may_imply(const struct operation *operation)
{
    return !is_essential(operation) && !keeps_leases(operation);
}

static bool matches(struct slice pattern, const struct operation *operation)
{
    struct slice name = slice_text(operation->name);
    if (slice_equal(pattern, name)) return true;
    return slice_equal(slice_take_until(&pattern, '.'), slice_take_until(&name, '.')) &&
           slice_is(pattern, "*") && suspend_list_may_imply(operation);
}

static bool add_matches(struct slice pattern, const struct primitive *primitive, struct operation_set *set)
{
    bool found = false;
    for (size_t i = 0; i < primitive->operation_count; i++) {
        const struct operation *operation = &primitive->operations[i];
        if (!matches(pattern, operation)) continue;
        found = true;
        operation_set_add(set, operation);
        /* To a client, the form with an array as its body is the same operation. */
        if (operation->array) operation_set_add(set, operation_by_name(slice_text(operation->array)));
    }
    return found;
}

static bool add_pattern(struct slice pattern, struct operation_set *set, char *error, size_t error_size)
{
    const struct operation *named = operation_by_name(pattern);
    if (named && is_essential(named))
        return REJECT("--suspend cannot include %s, because a node cannot work without it", named->name);
    bool found = add_matches(pattern, &backup_primitive, set);
    for (size_t i = 0; primitives[i]; i++) found |= add_matches(pattern, primitives[i], set);
    return found ||
           REJECT("--suspend must list operations, such as barrier.enter, barrier.* or due, not '%.*s'",
                  SLICE_ARGS(pattern));
}

bool suspend_list_read(const char *list, struct operation_set *set, char *error, size_t error_size)
{
    for (const char *at = list; at && *at; at += strspn(at, ", ")) {
        size_t size = strcspn(at, ", ");
        if (size && !add_pattern(slice_of(at, size), set, error, error_size)) return false;
        at += size;
    }
    return true;
}
