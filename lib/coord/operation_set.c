#include "coord/operation_set.h"

#include "base/check.h"

void operation_set_add(struct operation_set *set, const struct operation *operation)
{
    if (operation_set_has(set, operation)) return;
    CHECK(set->count < OPERATION_SET_MAX);
    set->items[set->count++] = operation;
}

bool operation_set_has(const struct operation_set *set, const struct operation *operation)
{
    for (size_t i = 0; i < set->count; i++)
        if (set->items[i] == operation) return true;
    return false;
}

const struct operation *operation_set_find(const struct operation_set *set, const struct operation *operation,
                                           const void *args)
{
    if (!set->count) return NULL;
    const struct operation *found = operation_set_has(set, operation) ? operation : NULL;
    const struct operation_item *part;
    for (size_t i = 0; !found && (part = operation_part(operation, args, i)); i++)
        found = operation_set_find(set, part->operation, part->args);
    return found;
}

const char *operation_set_names(const struct operation_set *set, struct arena *arena)
{
    struct buffer text = {0};
    for (size_t i = 0; i < set->count; i++) buffer_printf(&text, "%s%s", i ? ", " : "", set->items[i]->name);
    buffer_add_byte(&text, 0);
    struct slice names = arena_copy(arena, buffer_slice(&text));
    buffer_free(&text);
    return (const char *)names.data;
}
