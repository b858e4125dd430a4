#include "api/call/empty_put.h"

#include <stdio.h>

#define WARNING                                                                                              \
    "the request had no settings or rules, so any earlier ones were reset; if you uploaded a file, check "   \
    "that it is not empty"

/* A request that has only conditions or changes of state still resets all settings. */
static bool is_setting(const struct field *field)
{
    static const char *const others[] = {"if_match", "token", "on_conflict", "paused", "draining", "turn"};
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (strcmp(field->name, others[i]) == 0) return false;
    return true;
}

void empty_put_warn(struct call *call, const struct argument *argument, uint64_t path_fields)
{
    const struct operation *operation = call->operation;
    if (!operation->shown || strcmp(operation->method, "PUT") != 0) return;
    uint64_t given = argument->setting.given & ~path_fields;
    for (size_t i = 0; i < operation->args->field_count; i++)
        if ((given >> i & 1) && is_setting(&operation->args->fields[i])) return;
    call->warning = SLICE(WARNING);
}

void empty_put_warn_nested(const struct operation *operation, struct argument *argument)
{
    if (!operation->shown || strcmp(operation->method, "PUT") != 0) return;
    for (size_t i = 0; i < operation->args->field_count; i++) {
        const struct field *field = &operation->args->fields[i];
        if (!(argument->setting.given >> i & 1) || !is_setting(field)) continue;
        /* The fields of the path only name the object. */
        char placeholder[64];
        snprintf(placeholder, sizeof placeholder, "{%s}", field->name);
        if (!strstr(operation->path, placeholder)) return;
    }
    argument_warn_of(argument, "op", SLICE("has no settings or rules, so it resets any earlier ones"));
}

struct slice call_warning(const struct call *call)
{
    return call->outcome != OUTCOME_OK && slice_is(call->warning, WARNING) ? (struct slice){0}
                                                                           : call->warning;
}
