#include "coord/object/page.h"

#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/thresholds.h"

enum {
    PAGE_BYTES = 4 * 1024 * 1024 /* A page ends once it has read this much (coord/budget.h). */
};

const struct field page_args_fields[3] = {
    PAGE_PREFIX(1), PAGE_LIMIT(2, "Maximum number of items in one page."), PAGE_CURSOR(3, 255)};

/* Returns the row key of a name. Truncation is safe, because no name is as long as a full row key. */
static struct slice row_of(const struct page *page, struct slice name, struct long_key *row)
{
    size_t capacity = ROW_KEY_MAX - 1 - page->head;
    long_key_set(row, slice_of(page->prefix.data, page->head));
    return long_key_bytes(row, slice_of(name.data, name.size < capacity ? name.size : capacity));
}

/* The byte 1 also skips all nested rows of the name, which continue with a zero byte. */
static void continue_after(struct page *page, struct slice name)
{
    struct long_key row;
    row_of(page, name, &row);
    page->next = arena_copy(page->apply->arena, long_key_byte(&row, page->nested));
}

static bool resumes(const struct page_args *args)
{
    return args->cursor.size && slice_compare(args->cursor, args->prefix) >= 0;
}

struct page *page_new(struct apply *apply, const struct page_args *args, struct key of, size_t item_size)
{
    struct page *page = arena_alloc(apply->arena, sizeof *page);
    struct long_key row;
    *page = (struct page){.items = {arena_alloc(apply->arena, args->limit * item_size), 0},
                          .revision = apply->index,
                          .apply = apply,
                          .prefix = key_slice(&of),
                          .head = of.size,
                          .limit = args->limit,
                          .moved_before = apply->bytes_moved};
    page->prefix = page->next = arena_copy(apply->arena, row_of(page, args->prefix, &row));
    if (resumes(args)) continue_after(page, args->cursor);
    return page;
}

struct page *page_new_nested(struct apply *apply, const struct page_args *args, struct key of,
                             size_t item_size)
{
    struct page *page = page_new(apply, args, of, item_size);
    page->nested = true;
    if (resumes(args)) continue_after(page, args->cursor);
    return page;
}

/* Returns the part of a row key that ends with the name. */
static struct slice through_name(const struct page *page, struct slice key)
{
    const uint8_t *end = page->nested ? memchr(key.data + page->head, 0, key.size - page->head) : NULL;
    return end ? slice_of(key.data, (size_t)(end - key.data)) : key;
}

/* Finds the next row. Names that the caller may not see count neither as items nor as inspected names, so
 * the cursor never reveals one of them. */
static bool seek(struct page *page, struct slice *key)
{
    struct apply *apply = page->apply;
    struct slice value, next;
    while (rows_seek(apply->rows, page->next, key, &value) && slice_starts_with(*key, page->prefix)) {
        *key = through_name(page, *key);
        struct slice name = slice_skip(*key, page->head);
        if (!access_skips_hidden(apply) || access_shows(apply, name)) return true;
        if (!access_next_shown(apply, name, &next)) return false;
        struct long_key row;
        page->next = arena_copy(apply->arena, row_of(page, next, &row));
    }
    return false;
}

static bool is_too_large(const struct page *page)
{
    return page->inspected && (budget_moved_over(page->apply, page->moved_before + PAGE_BYTES) ||
                               budget_moved_over(page->apply, MOVED_STOP));
}

static bool inspect_next(struct page *page, struct slice *name)
{
    struct slice key;
    if (!seek(page, &key)) return false;
    if (page->items.count == page->limit || is_too_large(page) ||
        page->inspected++ >= thresholds.page_names) {
        page->cursor = page->last;
        return false;
    }
    if (key.size > KEY_SIZE_MAX) budget_move(page->apply, key.size);
    continue_after(page, slice_skip(key, page->head));
    *name = page->last = slice_of(page->next.data + page->head, key.size - page->head);
    return true;
}

bool page_next(struct page *page, struct slice *name)
{
    do {
        if (!inspect_next(page, name)) return false;
    } while (!access_shows(page->apply, *name));
    return true;
}
