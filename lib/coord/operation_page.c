/* Reads the declaration of an operation's pages (operation.h). */
#include "coord/operation.h"

const struct field *operation_page_field(const struct operation *operation, size_t index)
{
    struct slice rest = slice_text(operation->page ? operation->page : "");
    for (; index; index--) slice_take_until(&rest, ' ');
    return rest.size ? record_field(operation->result, slice_take_until(&rest, ' ')) : NULL;
}

const struct field *operation_items(const struct operation *operation)
{
    const struct field *items = operation_page_field(operation, 0);
    if (items) return items->type == FIELD_LIST ? items : NULL;
    for (size_t i = 0; operation->result && i < operation->result->field_count; i++) {
        if (operation->result->fields[i].type != FIELD_LIST) continue;
        if (items) return NULL;
        items = &operation->result->fields[i];
    }
    return items;
}

bool operation_page_is_empty(const struct operation *operation, const void *result)
{
    const struct field *field;
    for (size_t i = 0; (field = operation_page_field(operation, i)); i++) {
        const void *value = (const char *)result + field->offset;
        if (field->type == FIELD_LIST ? ((const struct list *)value)->count : *(const uint64_t *)value)
            return false;
    }
    return true;
}
