/* A faster form of record_encode_at and record_decode for a wide record that is used very often. The results are
 * the same, but RECORD_CANONICAL is not supported.
 *
 * If the table is a constant in the caller's file, the compiler unrolls these loops into code for exactly its
 * fields. That costs several kB for each call, so call each function from one place. Only plain numbers and
 * strings are handled here. Any other field is passed to the general codec as a record with that one field. */
#ifndef COORDD_COORD_CODEC_RECORD_UNROLLED_H
#define COORDD_COORD_CODEC_RECORD_UNROLLED_H

#include "coord/codec/record_field.h"
#include "coord/codec/record_head.h"
#include "coord/level.h"

#define UNROLLED __attribute__((always_inline)) static inline

UNROLLED bool is_plain_string(const struct field *field, uint64_t level)
{
    return field->type == FIELD_TEXT || (field->type == FIELD_JSON && level >= JSON_AS_SENT_LEVEL);
}

UNROLLED void unrolled_encode_field(const struct field *field, const void *data, uint64_t level,
                                    struct buffer *out)
{
    unsigned tag = field->number * 2u;
    if (field->type <= FIELD_BOOL && !(field->flags & FIELD_FRACTION)) {
        uint64_t number = field->type == FIELD_BOOL ? bool_at(field, data) : number_at(field, data);
        if (!number || field->level > level) return;
        head_add(out, tag, number);
    } else if (is_plain_string(field, level)) {
        if (!slice_at(field, data).size || field->level > level) return;
        head_add(out, tag | 1, slice_at(field, data).size);
        buffer_add_slice(out, slice_at(field, data));
    } else if (field->type <= FIELD_BOOL || field->type == FIELD_RECORD || slice_at(field, data).size) {
        record_encode_at(&(struct record){.fields = field, .field_count = 1}, data, level, out);
    }
}

UNROLLED void record_encode_unrolled(const struct record *record, const void *data, uint64_t level,
                                     struct buffer *out)
{
    const size_t count = record->field_count;
#pragma GCC unroll 80
    for (size_t i = 0; i < count; i++) unrolled_encode_field(&record->fields[i], data, level, out);
}

struct unrolled_input {
    const uint8_t *at, *end;
    const uint8_t *start; /* of the current field */
    uint64_t tag, number; /* The number is a value or a size. */
};
#define UNROLLED_NO_TAG UINT64_MAX

/* Reads the head of the next field. At the end, or if the head is malformed, the tag matches no field. */
static inline void unrolled_advance(struct unrolled_input *in)
{
    in->start = in->at;
    const uint8_t *after = in->at == in->end ? NULL : head_get(in->at, in->end, &in->tag, &in->number);
    if (after)
        in->at = after;
    else
        in->tag = UNROLLED_NO_TAG;
}

UNROLLED bool unrolled_decode_field(const struct field *field, void *data, struct unrolled_input *in,
                                    struct arena *arena)
{
    void *place = (char *)data + field->offset;
    if (field->type == FIELD_BOOL) {
        *(bool *)place = true;
        return in->number == 1;
    }
    if (is_number(field)) {
        *(uint64_t *)place = in->number;
        return in->number;
    }
    if (in->number > (size_t)(in->end - in->at)) return false;
    struct slice bytes = slice_of(in->at, in->number);
    in->at += bytes.size;
    if (field->type < FIELD_TEXTS) {
        *(struct slice *)place = bytes;
        return bytes.size;
    }
    /* The record's size is 0, so the other fields are not zeroed. */
    return record_decode(&(struct record){.fields = field, .field_count = 1}, data,
                         slice_of(in->start, (size_t)(in->at - in->start)), arena);
}

UNROLLED bool record_decode_unrolled(const struct record *record, void *data, struct slice from,
                                     struct arena *arena)
{
    const size_t count = record->field_count;
    struct unrolled_input in = {.at = from.data, .end = slice_skip(from, from.size).data};
    memset(data, 0, record->size);
    unrolled_advance(&in);
#pragma GCC unroll 80
    for (size_t i = 0; i < count; i++) {
        const struct field *field = &record->fields[i];
        if (in.tag != ((uint64_t)field->number << 1 | (field->type > FIELD_BOOL))) continue;
        if (!unrolled_decode_field(field, data, &in, arena)) return false;
        unrolled_advance(&in);
    }
    return in.start == in.end;
}

#endif
