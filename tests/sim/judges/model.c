#include "tests/sim/judges/model.h"

#include "base/memory.h"

#include <stdio.h>

struct model *model_at(struct slice path)
{
    static struct model *models;
    for (struct model *model = models; model; model = model->next)
        if (slice_is(path, model->path)) return model;
    struct model *model = memory_new(sizeof *model);
    *model = (struct model){.next = models};
    snprintf(model->path, sizeof model->path, "%.*s", SLICE_ARGS(path));
    return models = model;
}
