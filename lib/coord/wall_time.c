#include "coord/wall_time.h"

#include "coord/store/key.h"

uint64_t wall_time_ahead_ms(struct rows *rows)
{
    static const uint8_t key[] = {KEY_WALL_TIME};
    return rows ? rows_number(rows, slice_of(key, sizeof key)) : 0;
}

uint64_t wall_time_ms(const struct apply *apply)
{
    return apply->time_ms + wall_time_ahead_ms(apply->rows);
}

/* --- converting times for display --- */

static void show_list(const struct field *field, const char *place, uint64_t ahead_ms)
{
    struct list list;
    memcpy(&list, place, sizeof list);
    for (size_t i = 0; i < list.count; i++) {
        if (field->type == FIELD_LIST)
            wall_time_show(field->record, (char *)list.items + i * field->record->size, ahead_ms);
        if (field->type != FIELD_RESULTS) continue;
        const struct operation_result *result = &((const struct operation_result *)list.items)[i];
        void *data;
        memcpy(&data, &result->data, sizeof data);
        if (result->shape) wall_time_show(result->shape, data, ahead_ms);
    }
}

void wall_time_show(const struct record *record, void *data, uint64_t ahead_ms)
{
    for (size_t i = 0; ahead_ms && i < record->field_count; i++) {
        const struct field *field = &record->fields[i];
        char *place = (char *)data + field->offset;
        uint64_t time_ms;
        void *nested;
        if (field->type == FIELD_TIME && !(field->flags & FIELD_WALL_TIME)) {
            memcpy(&time_ms, place, sizeof time_ms);
            if (time_ms) time_ms += ahead_ms;
            memcpy(place, &time_ms, sizeof time_ms);
        } else if (field->type == FIELD_RECORD) {
            memcpy(&nested, place, sizeof nested);
            if (nested) wall_time_show(field->record, nested, ahead_ms);
        } else if (field->type == FIELD_LIST || field->type == FIELD_RESULTS) {
            show_list(field, place, ahead_ms);
        }
    }
}

/* --- setting the clock --- */

static const struct field set_fields[] = {
    FIELD(1, TIME, clock_set_args, wall_time_ms, "time", .flags = FIELD_REQUIRED | FIELD_WALL_TIME,
          .about = "The correct wall-clock time."),
};
const struct record clock_set_record = RECORD("clock_set", clock_set_args, set_fields);

void clock_set(struct apply *apply, const void *arguments)
{
    const struct clock_set_args *args = arguments;
    struct key key = key_of(KEY_WALL_TIME);
    rows_set_number(apply->rows, key_slice(&key), args->wall_time_ms - apply->time_ms);
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
    for (size_t p = 0; primitives[p]; p++)
        if (primitives[p]->clock_set) primitives[p]->clock_set(apply);
}
