#include "coord/primitive/group/operations/member_search.h"

#include "coord/primitive/group/rows/member_condition.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/thresholds.h"

#include <stdlib.h>

static bool none_can_match(const struct group_row *row, const struct member_list_args *args)
{
    return (args->state == SHOWN_DRAINING && !row->draining) ||
           (args->breaker == BREAKER_OPEN && !row->ejected) ||
           (args->breaker == BREAKER_HALF_OPEN && !row->half_open);
}

/* `state` is a stored one. */
static bool may_match(const struct member_list_args *args, uint64_t state)
{
    if (args->state) return state == (args->state > MEMBER_STATES ? MEMBER_ALIVE : args->state);
    return member_is_up(state) || !(args->eligible || args->serving);
}

static int compare_keys(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

static void add_state(struct member_search *search, struct group *group, uint64_t state)
{
    struct key from = member_first(group->name, state, slice_of(NULL, 0));
    for (struct slice id; member_next_id(group, state, &from, &id);) {
        struct key key = key_named(KEY_MEMBER, group->name);
        key_bytes(&key, id);
        search->keys[search->count++] = arena_copy(group->apply->arena, key_slice(&key));
    }
}

struct member_search member_search_begin(struct group *group, const struct member_list_args *args,
                                         struct page *page)
{
    struct member_search search = {.page = page};
    uint64_t all = 0, candidates = 0;
    if (none_can_match(&group->row, args)) return search;
    for (uint64_t state = 1; state <= MEMBER_STATES; state++) {
        all += group->row.counts[state];
        if (may_match(args, state)) candidates += group->row.counts[state];
    }
    /* Each page reads all candidates from the index. A scan reads about all / candidates members for each item. */
    search.is_scan = candidates > thresholds.page_names || 2 * candidates > all ||
                     candidates * candidates > page->limit * all;
    if (search.is_scan || !candidates) return search;
    search.keys = arena_alloc(group->apply->arena, candidates * sizeof *search.keys);
    for (uint64_t state = 1; state <= MEMBER_STATES; state++)
        if (may_match(args, state)) add_state(&search, group, state);
    qsort(search.keys, search.count, sizeof *search.keys, compare_keys);
    return search;
}

bool member_search_next(struct member_search *search, struct slice *id)
{
    if (!search->is_scan) {
        for (; search->count && slice_compare(*search->keys, search->page->next) < 0; search->count--)
            search->keys++;
        if (!search->count) return false;
        search->page->next = *search->keys;
    }
    return page_next(search->page, id);
}
