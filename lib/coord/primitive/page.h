/* A page of a list of named things, in the order of their names: those that begin with a prefix, from behind
 * the last one of the page before. */
#ifndef COORDD_COORD_PRIMITIVE_PAGE_H
#define COORDD_COORD_PRIMITIVE_PAGE_H

#include "coord/apply.h"
#include "coord/store/key.h"

/* The arguments of a list begin with these; so the fields fit all of them. */
struct page_args {
    struct slice prefix, cursor;
    uint64_t limit;
};
#define PAGE_PREFIX(place) FIELD(place, TEXT, page_args, prefix, "prefix", .max = 255, .about = "of the name")
#define PAGE_LIMIT(place, phrase)                                                                            \
    FIELD(place, UINT, page_args, limit, "limit", .min = 1, .max = 1000, .initial = 100, .about = phrase)
#define PAGE_CURSOR(place, most)                                                                             \
    FIELD(place, TEXT, page_args, cursor, "cursor", .max = most, .about = "of the page before")
extern const struct field page_args_fields[3];
#define PAGE_ARGS(name)                                                                                      \
    {                                                                                                        \
        (name), sizeof(struct page_args), page_args_fields, 3                                                \
    }

/* The answer, or its beginning. */
struct page {
    struct list items;
    struct slice cursor;
    uint64_t revision;
    /* page_next: */
    struct apply *apply;
    struct key prefix, next;
    struct slice last;
    size_t head; /* of the keys, before the name */
    uint64_t limit, looks;
};
#define PAGE_ITEMS(place, label, item, phrase)                                                               \
    FIELD(place, LIST, page, items, label, .record = &(item), .about = phrase)
#define PAGE_END(place)                                                                                      \
    FIELD(place, TEXT, page, cursor, "cursor", .flags = FIELD_NULL,                                          \
          .about = "for the next page; null at the end")
#define PAGE_REVISION(place)                                                                                 \
    FIELD(place, UINT, page, revision, "revision", .about = "of the state that was read")
#define PAGE_FIELDS(label, item, phrase) PAGE_ITEMS(1, label, item, phrase), PAGE_END(2), PAGE_REVISION(3)

/* Of the rows whose keys are `of` and a name, with room for as many items as asked for. */
struct page *page_new(struct apply *apply, const struct page_args *args, struct key of, size_t item_size);
/* The next name: the caller adds an item for it, or does not. False: the page is complete. */
bool page_next(struct page *page, struct slice *name);

#endif
