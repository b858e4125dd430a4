/* The layout of an LMDB 0.9 file on a 64-bit, little-endian machine. Pages 0 and 1 are meta pages, and the one with the
 * higher transaction number is current. It has the roots of two B+ trees: the free list, and the main tree, whose values
 * describe the trees of the named tables. */
#ifndef COORDD_STORAGE_PAGE_FORMAT_H
#define COORDD_STORAGE_PAGE_FORMAT_H

#include "base/slice.h"

enum { PAGE_BRANCH = 1, PAGE_LEAF = 2, PAGE_OVERFLOW = 4, PAGE_META = 8 };
enum { CELL_OVERFLOW = 1, CELL_TREE = 2 };
enum { META_PAGES = 2, TREE_DEPTH_MAX = 32 };

/* In a branch or a leaf, the offsets of its cells follow, in key order. They end at `lower`, and the cells begin at
 * `upper`. In a run of overflow pages, only the first has this header, and `run` is their number. */
struct page {
    uint64_t number;
    uint16_t unused, flags;
    union {
        struct {
            uint16_t lower, upper;
        };
        uint32_t run;
    };
};

/* The key follows. In a leaf, the value follows the key; with CELL_OVERFLOW, the number of its first page does. */
struct cell {
    uint16_t low, high, flags, key_size;
};

struct tree {
    uint32_t page_size; /* only in the free list's tree */
    uint16_t flags, depth;
    uint64_t branches, leaves, overflows, entries;
    uint64_t root; /* UINT64_MAX if the tree is empty */
};

struct meta {
    struct page page;
    uint32_t magic, version;
    uint64_t address, map_size;
    struct tree free, main;
    uint64_t last_page, transaction;
};
_Static_assert(sizeof(struct meta) == 152, "the layout is LMDB's");

static inline uint64_t word_at(const uint8_t *bytes)
{
    uint64_t word;
    memcpy(&word, bytes, sizeof word);
    return word;
}

static inline size_t page_cells(const struct page *page)
{
    return (page->lower - sizeof *page) / sizeof(uint16_t);
}

static inline size_t cell_offset(const struct page *page, size_t index)
{
    return ((const uint16_t *)(page + 1))[index];
}

static inline const struct cell *page_cell(const struct page *page, size_t index)
{
    return (const void *)((const uint8_t *)page + cell_offset(page, index));
}

/* The first key of a branch has no meaning. */
static inline struct slice cell_key(const struct cell *cell)
{
    return slice_of(cell + 1, cell->key_size);
}

static inline const uint8_t *cell_body(const struct cell *cell)
{
    return (const uint8_t *)(cell + 1) + cell->key_size;
}

static inline size_t cell_value_size(const struct cell *cell)
{
    return cell->low | (size_t)cell->high << 16;
}

static inline uint64_t cell_child(const struct cell *cell)
{
    return word_at((const uint8_t *)cell) << 16 >> 16;
}

#endif
