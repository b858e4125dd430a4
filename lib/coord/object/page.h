/* Pagination for lists of named objects. A page contains, in name order, the objects whose names start
 * with a prefix and follow the cursor. The cursor is the last name that the previous page inspected. */
#ifndef COORDD_COORD_PRIMITIVE_PAGE_H
#define COORDD_COORD_PRIMITIVE_PAGE_H

#include "coord/apply.h"
#include "coord/store/key.h"

/* The argument struct of every list operation starts with this struct, so the field macros below fit them
 * all. */
struct page_args {
    struct slice prefix, cursor;
    uint64_t limit;
};
#define PAGE_PREFIX(place)                                                                                   \
    FIELD(place, TEXT, page_args, prefix, "prefix", .max = 255,                                              \
          .about = "Lists only names that start with this prefix.")
#define PAGE_LIMIT(place, phrase)                                                                            \
    FIELD(place, UINT, page_args, limit, "limit", .min = 1, .max = 1000, .initial = 100, .about = (phrase))
#define PAGE_CURSOR(place, most)                                                                             \
    FIELD(place, TEXT, page_args, cursor, "cursor", .max = (most),                                           \
          .about = "The `cursor` of the previous page, to continue after it.")
extern const struct field page_args_fields[3];
#define PAGE_ARGS(name)                                                                                      \
    {                                                                                                        \
        (name), sizeof(struct page_args), page_args_fields, 3                                                \
    }

/* The response of a list operation, or the first member of a larger response struct. */
struct page {
    struct list items;
    struct slice cursor;
    uint64_t revision;
    /* The remaining members are the iteration state of page_next. */
    struct apply *apply;
    struct slice prefix, next; /* row keys in the arena */
    struct slice last;
    size_t head; /* the size of the part of a row key that precedes the name */
    uint64_t limit, inspected;
    uint64_t moved_before; /* apply->bytes_moved when the page began */
    bool nested;           /* see page_new_nested */
};
#define PAGE_ITEMS(place, label, item, phrase)                                                               \
    FIELD(place, LIST, page, items, label, .record = &(item), .about = (phrase))
#define PAGE_END(place)                                                                                      \
    FIELD(place, TEXT, page, cursor, "cursor", .flags = FIELD_NULL,                                          \
          .about = "Pass this value as `cursor` to get the next page; null on the last page.")
#define PAGE_REVISION(place)                                                                                 \
    FIELD(place, UINT, page, revision, "revision",                                                           \
          .about = "Revision of the state that this page was read from.")
#define PAGE_FIELDS(label, item, phrase) PAGE_ITEMS(1, label, item, phrase), PAGE_END(2), PAGE_REVISION(3)

/* Starts a page over the rows whose keys are `of` followed by a name. It allocates `args->limit` items. */
struct page *page_new(struct apply *apply, const struct page_args *args, struct key of, size_t item_size);
/* Like page_new, for rows whose keys continue after the name with a zero byte, such as the holders of locks.
 * Each name is found once, however many rows it has. */
struct page *page_new_nested(struct apply *apply, const struct page_args *args, struct key of,
                             size_t item_size);
/* Finds the next name, for which the caller may append an item. Returns false when the page is complete. */
bool page_next(struct page *page, struct slice *name);

#endif
