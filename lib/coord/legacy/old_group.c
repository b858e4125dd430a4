/* The behavior of groups at old cluster feature levels. See README.md before you change anything. */
#include "coord/legacy/legacy.h"

#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/operations/group_response.h"
#include "coord/primitive/group/rows/group_past.h"
#include "coord/primitive/group/rows/member_row.h"
#include "coord/primitive/group/rows/ranking.h"

/* --- the nginx and http_sd exports of a group --- */

enum { LISTED_MAX = 1000, SCANNED_MAX = 10000 };

/* An iterator over the exported members. It stops early in a very large group. */
struct listing {
    struct group group;
    struct member member;
    struct key from;
    size_t scanned, listed;
    bool more;
};

static bool begin(struct listing *listing, struct apply *apply, struct slice name)
{
    *listing = (struct listing){.from = member_first(name, MEMBER_ALIVE, slice_of(NULL, 0))};
    group_load(&listing->group, apply, name);
    if (!listing->group.exists)
        group_refuse(&listing->group, NULL, OUTCOME_GROUP_NOT_FOUND, slice_of(NULL, 0));
    return listing->group.exists;
}

/* Whether the member is eligible and has an address without characters that would break an export format.
 * Control characters need no check, because no string field accepts them. */
static bool is_exportable(const struct member *member, uint64_t now_ms)
{
    bool plain = member->address.size > 0;
    for (size_t i = 0; i < member->address.size; i++)
        plain &= !strchr(" ;{}\"'\\#$", member->address.data[i]);
    return plain && member_is_eligible(member, now_ms);
}

static bool next(struct listing *listing)
{
    while (member_next(&listing->group, MEMBER_ALIVE, &listing->from, &listing->member)) {
        listing->more = listing->scanned++ == SCANNED_MAX;
        if (listing->more) return false;
        if (!is_exportable(&listing->member, listing->group.apply->time_ms)) continue;
        listing->more = listing->listed++ == LISTED_MAX;
        return !listing->more;
    }
    return false;
}

void group_nginx_below_3(struct apply *apply, const void *arguments)
{
    const struct group_name_args *args = arguments;
    struct listing listing;
    struct buffer buffer = {0};
    if (!begin(&listing, apply, args->group)) return;
    while (next(&listing))
        buffer_printf(&buffer, "server %.*s weight=%llu;\n", SLICE_ARGS(listing.member.address),
                      (unsigned long long)(listing.member.weight ? listing.member.weight : 1));
    if (!buffer.size) buffer_add_text(&buffer, "server 127.0.0.1:9 down; # nobody is there\n");
    if (listing.more)
        buffer_add_text(&buffer, "# the first 1,000 that are well, of 10,000: others are left out\n");
    group_answer_text(apply, &buffer);
}

void group_http_sd_below_3(struct apply *apply, const void *arguments)
{
    const struct group_name_args *args = arguments;
    struct listing listing;
    struct buffer buffer = {0};
    struct json json = {&buffer, false};
    if (!begin(&listing, apply, args->group)) return;
    json_open(&json, '[');
    while (next(&listing)) {
        json_open(&json, '{');
        json_key(&json, "targets"), json_open(&json, '['), json_text(&json, listing.member.address),
            json_close(&json, ']');
        json_key(&json, "labels"), json_open(&json, '{');
        json_key(&json, "__meta_coordd_group"), json_text(&json, args->group);
        json_key(&json, "__meta_coordd_member"), json_text(&json, listing.member.id);
        json_key(&json, "__meta_coordd_zone"), json_text(&json, listing.member.zone);
        json_close(&json, '}'), json_close(&json, '}');
    }
    json_close(&json, ']');
    buffer_add_byte(&buffer, '\n');
    group_answer_text(apply, &buffer);
}

unsigned member_standing_below_7(const struct member *member, uint64_t now_ms)
{
    if (member->state != MEMBER_ALIVE) return STANDING_SILENT;
    if (member->draining) return STANDING_LEAVING;
    if (!member->weight) return STANDING_SPARE_UP;
    return member_is_eligible(member, now_ms) ? STANDING_FIT : STANDING_UP;
}

unsigned census_serving_below_7(const struct census *all, uint64_t panic_percent)
{
    size_t fit = all->of[STANDING_FIT], up = fit + all->of[STANDING_UP], spare = all->of[STANDING_SPARE_UP];
    bool panic = up + spare ? fit * 100 < (up + all->of[STANDING_SILENT]) * panic_percent : panic_percent > 0;
    enum standing worst = STANDING_SPARE_UP;
    if (up)
        worst = panic ? STANDING_UP : STANDING_FIT;
    else if (panic && !spare)
        worst = all->of[STANDING_LEAVING] ? STANDING_LEAVING : STANDING_SILENT;
    return standing_bit(worst) * 2 - 1;
}

/* --- the availability and the deletion of a group --- */

void group_add_days_below_3(const struct member_past *past, uint64_t since_ms, uint64_t until_ms,
                            uint64_t *up_ms, uint64_t *down_ms)
{
    const uint64_t day_ms = 24ull * 3600 * 1000;
    const struct member_day *days = past->days.items;
    if (past->transitions.count < GROUP_TRANSITIONS_KEPT)
        return; /* The transitions cover the whole history. */
    for (size_t i = 0; i < past->days.count; i++) {
        uint64_t begins = days[i].day * day_ms, ends = begins + day_ms;
        uint64_t first = begins > since_ms ? begins : since_ms, last = ends < until_ms ? ends : until_ms;
        uint64_t overlap_ms = first < last ? last - first : 0;
        *up_ms += days[i].up_ms * overlap_ms / day_ms;
        *down_ms += days[i].down_ms * overlap_ms / day_ms;
    }
}

bool group_rejects_large_delete_below_3(struct group *group)
{
    enum { DELETED_MAX = 1000 };
    if (group_count(&group->row) <= DELETED_MAX) return false;
    group_refuse(group, NULL, OUTCOME_GROUP_NOT_EMPTY,
                 SLICE("more than 1,000 members: let them leave and be forgotten first"));
    return true;
}
