/* A plain table beside the rows: the same random life for both, and what they say of any key. */
#ifndef COORDD_TESTS_UNIT_STORE_ROWS_MODEL_H
#define COORDD_TESTS_UNIT_STORE_ROWS_MODEL_H

#include "coord/store/key.h"
#include "coord/store/stored.h"
#include "tests/unit/cmocka_all.h"

#include <stdlib.h>

enum { MODEL_KEYS = 600, MODEL_KEY_SIZE = 40, MODEL_VALUE_SIZE = 500 };

struct model_row {
    size_t key_size, value_size;
    bool present;
    uint8_t key[MODEL_KEY_SIZE], value[MODEL_VALUE_SIZE];
};

struct model {
    uint64_t random;
    struct model_row rows[MODEL_KEYS], saved[MODEL_KEYS]; /* sorted */
    bool in_savepoint;
};

static inline uint64_t model_draw(struct model *model, uint64_t below)
{
    model->random = model->random * 6364136223846793005u + 1442695040888963407u;
    return (model->random >> 33) % below;
}

static inline struct slice model_key(const struct model_row *row)
{
    return slice_of(row->key, row->key_size);
}

static inline struct slice model_value(const struct model_row *row)
{
    return slice_of(row->value, row->value_size);
}

static inline int model_order(const void *one, const void *other)
{
    return slice_compare(model_key(one), model_key(other));
}

/* Few bytes, so that keys begin others, and some that differ only far behind; two may be alike, of which one
 * is never there. */
static inline void model_begin(struct model *model, uint64_t seed)
{
    memset(model, 0, sizeof *model);
    model->random = seed;
    for (size_t i = 0; i < MODEL_KEYS; i++) {
        struct model_row *row = &model->rows[i];
        bool is_long = model_draw(model, 4) == 0;
        row->key_size = is_long ? 28 + model_draw(model, 3) : 1 + model_draw(model, 6);
        for (size_t at = 0; at < row->key_size; at++)
            row->key[at] = is_long && at < 26 ? 'm' : (uint8_t) "\0am\x7f\xfe\xff"[model_draw(model, 6)];
    }
    qsort(model->rows, MODEL_KEYS, sizeof *model->rows, model_order);
}

/* The row with that key or the first one behind it, as a place in the table. */
static inline size_t model_place(const struct model *model, struct slice key)
{
    size_t at = 0;
    while (at < MODEL_KEYS && slice_compare(model_key(&model->rows[at]), key) < 0) at++;
    return at;
}

static inline void model_expect(const struct model_row *row, bool found, struct slice key, struct slice value)
{
    assert_int_equal(found, row != NULL);
    if (row) assert_true(slice_equal(key, model_key(row)) && slice_equal(value, model_value(row)));
}

/* The row at that place of the table, when there is such a place and it is of that kind. */
static inline const struct model_row *model_of_kind(const struct model *model, size_t place, uint8_t kind)
{
    return place < MODEL_KEYS && model->rows[place].key[0] == kind ? &model->rows[place] : NULL;
}

static inline void model_look(struct model *model, struct rows *rows, struct slice at)
{
    struct slice key = {0}, value = {0};
    size_t place = model_place(model, at), back = place;
    bool same =
        place < MODEL_KEYS && slice_equal(model_key(&model->rows[place]), at) && model->rows[place].present;
    assert_int_equal(rows_get(rows, at, &value), same);
    if (same) assert_true(slice_equal(value, model_value(&model->rows[place])));
    while (place < MODEL_KEYS && !model->rows[place].present) place++;
    bool found = rows_seek(rows, at, &key, &value);
    const struct model_row *next = model_of_kind(model, place, at.data[0]);
    model_expect(next, found, key, value);
    struct key from = key_with(at.data[0], slice_skip(at, 1));
    found = rows_next(rows, &from, at.size, &key, &value);
    model_expect(next && slice_starts_with(model_key(next), at) ? next : NULL, found, key, value);
    while (back && !model->rows[back - 1].present) back--;
    found = rows_seek_back(rows, at, &key, &value);
    model_expect(model_of_kind(model, back - 1, at.data[0]), found, key, value);
}

/* All rows of a kind, forwards and backwards; the sum of their digests. */
static inline uint64_t model_compare_kind(struct model *model, struct rows *rows, uint8_t kind)
{
    uint64_t digest = 0;
    struct slice key = {0}, value = {0};
    struct model_row at = {.key_size = MODEL_KEY_SIZE, .key = {kind}};
    struct key from = key_of(kind);
    for (size_t i = 0; i < MODEL_KEYS; i++) {
        if (!model->rows[i].present || !model_of_kind(model, i, kind)) continue;
        digest += row_hash(model_key(&model->rows[i]), model_value(&model->rows[i]));
        model_expect(&model->rows[i], rows_next(rows, &from, 1, &key, &value), key, value);
    }
    assert_false(rows_next(rows, &from, 1, &key, &value));
    memset(at.key + 1, 0xff, MODEL_KEY_SIZE - 1);
    for (size_t i = MODEL_KEYS; i--;) {
        if (!model->rows[i].present || !model_of_kind(model, i, kind)) continue;
        model_expect(&model->rows[i], rows_seek_back(rows, model_key(&at), &key, &value), key, value);
        memcpy(at.key, key.data, at.key_size = key.size);
    }
    assert_false(rows_seek_back(rows, model_key(&at), &key, &value));
    return digest;
}

static inline void model_compare(struct model *model, struct rows *rows)
{
    uint64_t digest = 0;
    for (unsigned kind = 0; kind < 256; kind++) digest += model_compare_kind(model, rows, (uint8_t)kind);
    assert_true(rows_digest(rows) == digest);
}

static inline void model_change(struct model *model, struct rows *rows)
{
    struct model_row *row =
        &model->rows[model_place(model, model_key(&model->rows[model_draw(model, MODEL_KEYS)]))];
    bool present = row->present;
    if (model_draw(model, 5) < 2) {
        row->present = false;
        assert_int_equal(rows_delete(rows, model_key(row)), present);
    } else {
        row->present = true;
        row->value_size = model_draw(model, 4) ? model_draw(model, 20) : model_draw(model, MODEL_VALUE_SIZE);
        memset(row->value, (int)model_draw(model, 256), row->value_size);
        assert_int_equal(rows_put(rows, model_key(row), model_value(row)), !present);
    }
}

static inline void model_step(struct model *model, struct rows *rows)
{
    struct model_row at = model->rows[model_draw(model, MODEL_KEYS)];
    model_change(model, rows);
    if (model_draw(model, 2)) at.key[at.key_size++] = (uint8_t)model_draw(model, 256);
    model_look(model, rows, model_key(&at));
    if (model_draw(model, 20)) return;
    if (!model->in_savepoint) {
        rows_savepoint(rows);
        memcpy(model->saved, model->rows, sizeof model->rows);
    } else {
        bool keep = model_draw(model, 2);
        rows_savepoint_end(rows, keep);
        if (!keep) memcpy(model->rows, model->saved, sizeof model->rows);
    }
    model->in_savepoint = !model->in_savepoint;
}

#endif
