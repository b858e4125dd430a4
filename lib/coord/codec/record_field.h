/* Accessors for the struct member that a field describes. */
#ifndef COORDD_COORD_CODEC_RECORD_FIELD_H
#define COORDD_COORD_CODEC_RECORD_FIELD_H

#include "coord/codec/record.h"

static inline uint64_t number_at(const struct field *field, const void *data)
{
    uint64_t number;
    memcpy(&number, (const char *)data + field->offset, sizeof number);
    return number;
}

static inline bool bool_at(const struct field *field, const void *data)
{
    bool value;
    memcpy(&value, (const char *)data + field->offset, sizeof value);
    return value;
}

static inline struct slice slice_at(const struct field *field, const void *data)
{
    struct slice value;
    memcpy(&value, (const char *)data + field->offset, sizeof value);
    return value;
}

static inline struct list list_at(const struct field *field, const void *data)
{
    struct list value;
    memcpy(&value, (const char *)data + field->offset, sizeof value);
    return value;
}

static inline const void *pointer_at(const struct field *field, const void *data)
{
    const void *value;
    memcpy(&value, (const char *)data + field->offset, sizeof value);
    return value;
}

static inline const char *item_at(const struct field *field, struct list list, size_t i)
{
    return (const char *)list.items + i * field->record->size;
}

static inline bool is_number(const struct field *field)
{
    return field->type <= FIELD_CHOICE;
}

#endif
