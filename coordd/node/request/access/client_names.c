#include "coordd/node/request/access/client_names.h"

#include "coord/access/access.h"
#include "coordd/node/context.h"

bool client_names_has(void *context, const char *name)
{
    const struct node *node = context;
    if (!node->rows || !access_is_on(node->rows)) return false;
    struct arena arena = {0};
    struct apply apply;
    struct caller caller = {.kind = CALLER_CERTIFICATE, .key = slice_text(name)};
    apply_begin(&apply, node->rows, &arena, node->apply.index, 0, 0);
    apply.caller = &caller;
    const struct identity *identity = access_identity(&apply);
    bool restricted =
        identity->policies.count > 0 && !identity_may(identity, MAY_OPERATE, SLICE("/cluster"), false);
    arena_free(&arena);
    return restricted;
}
