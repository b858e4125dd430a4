/* The path of the object on which an action is performed. */
#include "coord/journal/journal.h"

static bool has_lease(const struct operation *operation, const char *name)
{
    const struct field *field = record_field(operation->args, slice_text(name));
    return field && field->type == FIELD_LEASE && !(field->flags & FIELD_HIDDEN);
}

static const char *template_of(const struct operation *operation)
{
    if (operation->may != MAY_OWN) return operation->on ? operation->on : "/";
    if (has_lease(operation, "id")) return "/leases/{id}";
    return has_lease(operation, "lease") ? "/leases/{lease}" : "/leases";
}

struct slice journal_object(struct arena *arena, const struct operation *operation, const void *args)
{
    struct buffer path = {0};
    bool prefix = false;
    operation_object(operation, template_of(operation), args, 0, &path, &prefix);
    if (prefix) buffer_add_byte(&path, '*');
    struct slice copy = arena_copy(arena, buffer_slice(&path));
    buffer_free(&path);
    return copy;
}
