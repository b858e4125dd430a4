/* Reads the declaration of an operation's pages (operation.h). */
#include "coord/operation.h"

const struct field *operation_page_field(const struct operation *operation, size_t index)
{
    struct slice rest = slice_text(operation->page ? operation->page : "");
    for (; index; index--) slice_take_until(&rest, ' ');
    return rest.size ? record_field(operation->result, slice_take_until(&rest, ' ')) : NULL;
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
