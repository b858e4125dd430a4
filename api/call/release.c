/* See release.h. */
#include "api/call/release.h"

bool command_releases(const struct operation *operation, const void *args)
{
    if (operation->effect != EFFECT_OF_PARTS)
        return operation->effect == EFFECT_KEEPS || operation->effect == EFFECT_ENDS;
    const struct operation_item *part;
    bool any = false;
    for (size_t i = 0; (part = operation_part(operation, args, i)); i++) {
        if (part->operation->kind == OPERATION_QUERY) continue;
        if (!command_releases(part->operation, part->args)) return false;
        any = true;
    }
    return any;
}
