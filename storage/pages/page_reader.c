/* See page_reader.h. */
#include "storage/pages/page_reader.h"

#include "base/memory.h"
#include "base/short_keys.h"

/* --- the copies --- */

void page_reader_begin(struct page_reader *reader, struct page_file *file, size_t capacity)
{
    reader->file = file;
    reader->capacity = capacity;
    memcpy(reader->tables, file->tables, sizeof reader->tables);
    page_reader_clear(reader);
    if (!capacity || reader->copies) return;
    reader->copies = memory_resize(NULL, capacity * file->page_size);
    reader->slots = memory_new(2 * capacity * sizeof *reader->slots);
}

void page_reader_clear(struct page_reader *reader)
{
    if (reader->count) memset(reader->slots, 0, 2 * reader->capacity * sizeof *reader->slots);
    reader->count = 0;
    reader->used_map = false;
}

void page_reader_free(struct page_reader *reader)
{
    free(reader->copies);
    free(reader->slots);
}

static const struct page *load(struct page_reader *reader, uint64_t number)
{
    size_t size = reader->file->page_size, mask = 2 * reader->capacity - 1;
    size_t slot = number * 0x9e3779b97f4a7c15u >> 40 & mask;
    for (; reader->count && reader->slots[slot]; slot = (slot + 1) & mask) {
        const struct page *copy = (const void *)(reader->copies + (reader->slots[slot] - 1u) * size);
        if (copy->number == number) return copy;
    }
    if (reader->count == reader->capacity) {
        reader->used_map = true;
        return page_verified(reader->file, number);
    }
    const struct page *copy =
        memcpy(reader->copies + reader->count * size, page_in_map(reader->file, number), size);
    page_verify(reader->file, number, copy);
    reader->slots[slot] = (uint16_t)++reader->count;
    return copy;
}

/* --- cursors --- */

static inline size_t depth_of(const struct tree_cursor *cursor)
{
    return cursor->reader->tables[cursor->table].depth;
}

static const struct page *load_level(const struct tree_cursor *cursor, size_t level, uint64_t number)
{
    struct page_reader *reader = cursor->reader;
    const struct page *page = load(reader, number);
    if (!reader->scans || level + 2 < depth_of(cursor)) return page;
    uint64_t *last = &reader->prefetched[cursor->table][depth_of(cursor) - 1 - level];
    if (*last != number) page_prefetch_below(reader->file, page);
    *last = number;
    return page;
}

/* Enters the page at `level` that the cursor's position in the level above leads to. */
static inline const struct page *enter(struct tree_cursor *cursor, size_t level)
{
    uint64_t number = level ? cell_child(page_cell(cursor->pages[level - 1], cursor->indexes[level - 1]))
                            : cursor->reader->tables[cursor->table].root;
    if (!cursor->pages[level] || cursor->pages[level]->number != number)
        cursor->pages[level] = load_level(cursor, level, number);
    return cursor->leaf = cursor->pages[level];
}

__attribute__((always_inline)) static inline bool is_less(struct slice a, struct slice b)
{
    return short_key_compare(a, b) < 0;
}

/* Returns the index of the first cell whose key is at least `key` in a leaf, or greater than `key` in a branch. */
__attribute__((always_inline)) static inline size_t bisect(const struct page *page, struct slice key,
                                                           bool is_branch)
{
    size_t low = is_branch, high = page_cells(page);
    while (low < high) {
        size_t middle = (low + high) / 2;
        struct slice other = cell_key(page_cell(page, middle));
        if (is_branch ? !is_less(key, other) : is_less(other, key))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static inline bool leads_to(const struct page *branch, size_t index, struct slice key)
{
    size_t count = page_cells(branch);
    return index < count && (index + 1 == count || is_less(key, cell_key(page_cell(branch, index + 1)))) &&
           (!index || !is_less(key, cell_key(page_cell(branch, index))));
}

/* Successive keys are often close to each other, so the previous path is tried first. */
size_t tree_find_leaf(struct tree_cursor *cursor, struct slice key)
{
    size_t last = depth_of(cursor) - 1;
    const struct page *page = enter(cursor, 0);
    for (size_t level = 0; level < last; page = enter(cursor, ++level))
        if (!leads_to(page, cursor->indexes[level], key))
            cursor->indexes[level] = (uint16_t)(bisect(page, key, true) - 1);
    if (cursor->indexes[last] == page_cells(page) &&
        is_less(cell_key(page_cell(page, page_cells(page) - 1)), key))
        return page_cells(page);
    return bisect(page, key, false);
}

/* Moves to the first or the last entry below the position in the levels above `level`. */
static bool descend(struct tree_cursor *cursor, size_t level, bool to_last)
{
    for (; level < depth_of(cursor); level++) {
        const struct page *page = enter(cursor, level);
        cursor->indexes[level] = to_last ? (uint16_t)(page_cells(page) - 1) : 0;
    }
    cursor->cell = page_cell(cursor->leaf, cursor->indexes[level - 1]);
    return true;
}

static bool step(struct tree_cursor *cursor, bool back)
{
    for (size_t level = depth_of(cursor); level--;) {
        size_t index = back ? (size_t)cursor->indexes[level] - 1 : (size_t)cursor->indexes[level] + 1;
        if (index >= page_cells(cursor->pages[level])) continue;
        cursor->indexes[level] = (uint16_t)index;
        return descend(cursor, level + 1, back);
    }
    return false;
}

/* Batches read consecutive rows, so the cursor first tries the next cell of its leaf. */
static inline bool step_to(struct tree_cursor *cursor, struct slice key)
{
    uint16_t *index = &cursor->indexes[depth_of(cursor) - 1];
    if (!cursor->leaf || *index + 1u >= page_cells(cursor->leaf)) return false;
    const struct cell *next = page_cell(cursor->leaf, *index + 1u);
    if (!short_key_equal(cell_key(next), key)) return false;
    ++*index;
    cursor->cell = next;
    return true;
}

static bool seek(struct tree_cursor *cursor, struct slice key)
{
    if (step_to(cursor, key)) return true;
    size_t index = tree_find_leaf(cursor, key);
    cursor->indexes[depth_of(cursor) - 1] = (uint16_t)index;
    if (index == page_cells(cursor->leaf)) return step(cursor, false);
    cursor->cell = page_cell(cursor->leaf, index);
    return true;
}

bool tree_move(struct tree_cursor *cursor, struct slice key, MDB_cursor_op to)
{
    cursor->cell = NULL;
    if (!depth_of(cursor)) return false;
    if (to == MDB_SET_RANGE || to == MDB_SET)
        return seek(cursor, key) && (to == MDB_SET_RANGE || short_key_equal(key, cell_key(cursor->cell)));
    return to == MDB_NEXT || to == MDB_PREV ? step(cursor, to == MDB_PREV)
                                            : descend(cursor, 0, to == MDB_LAST);
}

struct slice tree_value(const struct tree_cursor *cursor)
{
    size_t size = cell_value_size(cursor->cell);
    if (cursor->cell->flags != CELL_OVERFLOW) return slice_of(cell_body(cursor->cell), size);
    struct page_file *file = cursor->reader->file;
    uint64_t first = word_at(cell_body(cursor->cell));
    if (sizeof(struct page) + size <= file->page_size) return slice_of(load(cursor->reader, first) + 1, size);
    enum { PREFETCHED_MIN = 4 }; /* For fewer pages, the system call would slow down cached reads too much. */
    size_t count = (sizeof(struct page) + size - 1) / file->page_size + 1;
    if (count >= PREFETCHED_MIN) page_prefetch(file, first, count);
    for (size_t i = 0; i < count; i++) page_verified(file, first + i);
    cursor->reader->used_map = true;
    return slice_of(page_in_map(file, first) + 1, size);
}
