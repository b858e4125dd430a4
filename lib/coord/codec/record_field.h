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

static inline size_t field_size(const struct field *field)
{
    if (field->type == FIELD_BOOL) return sizeof(bool);
    if (field->type == FIELD_RECORD) return sizeof(const void *);
    if (field->type >= FIELD_TEXTS) return sizeof(struct list);
    return is_number(field) ? sizeof(uint64_t) : sizeof(struct slice);
}

/* Whether the member is zero, false, empty or NULL. */
static inline bool is_zero_at(const struct field *field, const void *data)
{
    if (field->type == FIELD_BOOL) return !bool_at(field, data);
    if (field->type == FIELD_RECORD) return !pointer_at(field, data);
    if (field->type >= FIELD_TEXTS) return !list_at(field, data).count;
    return is_number(field) ? !number_at(field, data) : !slice_at(field, data).size;
}

/* Returns the first field with that flag, or NULL. */
static inline const struct field *record_flagged(const struct record *record, enum field_flag flag)
{
    for (size_t i = 0; i < record->field_count; i++)
        if (record->fields[i].flags & flag) return &record->fields[i];
    return NULL;
}

#endif
