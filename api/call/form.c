#include "api/call/form.h"

#include "api/call/percent.h"

bool form_next(struct slice *raw, struct slice *name, struct slice *value)
{
    while (raw->size) {
        const uint8_t *end = memchr(raw->data, '&', raw->size);
        struct slice pair = slice_of(raw->data, end ? (size_t)(end - raw->data) : raw->size);
        *raw = slice_skip(*raw, pair.size + (end != NULL));
        const uint8_t *equals = pair.size ? memchr(pair.data, '=', pair.size) : NULL;
        size_t size = equals ? (size_t)(equals - pair.data) : pair.size;
        *name = slice_of(pair.data, size);
        *value = equals ? slice_skip(pair, size + 1) : (struct slice){0};
        if (name->size || value->size) return true;
    }
    return false;
}

bool form_decode(struct argument *argument, struct slice *name, struct slice *value)
{
    struct arena *arena = argument->setting.arena;
    return (percent_decode(*name, PERCENT_FORM, arena, name) &&
            percent_decode(*value, PERCENT_FORM, arena, value)) ||
           argument_refuse(
               argument, *name,
               "has a % that is not followed by two hexadecimal digits; write %25 for a percent sign");
}

bool form_parse(struct slice raw, struct argument *argument)
{
    struct slice name, value;
    while (form_next(&raw, &name, &value))
        if (!form_decode(argument, &name, &value) || !argument_named(argument, name, value)) return false;
    return true;
}
