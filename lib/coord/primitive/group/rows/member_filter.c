#include "coord/primitive/group/rows/member_filter.h"

#include "base/check.h"
#include "base/hash.h"

static bool accepts(struct slice wanted, struct slice value)
{
    return !wanted.size || slice_equal(wanted, value);
}

bool member_filter_matches(const struct member_filter *filter, const struct member *member)
{
    const struct slice *tags = member->tags.items;
    bool tagged = !filter->tag.size;
    for (size_t i = 0; !tagged && i < member->tags.count; i++) tagged = slice_equal(tags[i], filter->tag);
    return tagged && accepts(filter->zone, member->zone) && accepts(filter->version, member->version);
}

static bool matches_status(const struct member_filter *filter, uint64_t tag_hash,
                           const struct member_status *status)
{
    const uint64_t *hashes = status->tag_hashes.items;
    bool tagged = !filter->tag.size;
    for (size_t i = 0; !tagged && i < status->tag_hashes.count; i++) tagged = hashes[i] == tag_hash;
    return tagged && accepts(filter->zone, status->zone) && accepts(filter->version, status->version);
}

struct member_list member_filter_apply(const struct member_filter *filter, const struct member_list *list,
                                       struct arena *arena)
{
    if (!list) return (struct member_list){0};
    if (!filter->zone.size && !filter->tag.size && !filter->version.size) return *list;
    struct seat *seats = arena_alloc(arena, list->count * sizeof *seats);
    struct member_list part = *list;
    uint64_t tag_hash = hash_bytes(HASH_BEGIN, filter->tag);
    size_t next = 0;
    part.seats = seats;
    part.count = 0;
    for (size_t standing = 0; standing < STANDINGS; standing++) {
        for (; next < list->ends[standing]; next++)
            if (matches_status(filter, tag_hash, list->seats[next].status))
                seats[part.count++] = list->seats[next];
        part.ends[standing] = part.count;
    }
    CHECK(next == list->count);
    return part;
}
