#include "coord/primitive/group/rows/group_totals.h"

#include "base/check.h"

static const struct field member_totals_fields[] = {
    FIELD(1, UINT, member_totals, sums.groups, "groups"),
    FIELD(2, UINT, member_totals, sums.counts[MEMBER_ALIVE], "alive"),
    FIELD(3, UINT, member_totals, sums.counts[MEMBER_SUSPECT], "suspect"),
    FIELD(4, UINT, member_totals, sums.counts[MEMBER_FAILED], "failed"),
    FIELD(5, UINT, member_totals, sums.counts[MEMBER_LEFT], "left"),
    FIELD(6, UINT, member_totals, sums.draining, "draining"),
    FIELD(7, UINT, member_totals, sums.guarded_groups, "guarded_groups"),
    FIELD(8, UINT, member_totals, sums.guarded, "guarded"),
    FIELD(9, UINT, member_totals, sums.watched, "watched"),
    FIELD(10, UINT, member_totals, sums.silent, "silent"),
    FIELD(11, UINT, member_totals, window_ms, "window_ms"),
    FIELD(12, UINT, member_totals, window_end_ms, "window_end_ms"),
    FIELD(13, UINT, member_totals, window_failed, "window_failed"),
    FIELD(14, UINT, member_totals, round_ms, "round_ms"),
    FIELD(15, UINT, member_totals, round_members, "round_members"),
    FIELD(16, UINT, member_totals, sums.ejected, "ejected"),
    FIELD(17, UINT, member_totals, sums.half_open, "half_open"),
};
static const struct record member_totals_record =
    RECORD("member_totals", member_totals, member_totals_fields);

enum { SUMS = sizeof(struct group_sums) / sizeof(uint64_t) };
_Static_assert(sizeof(struct group_sums) == SUMS * sizeof(uint64_t), "sums are numbers, and nothing else");

struct member_totals group_totals(struct apply *apply)
{
    struct member_totals member_totals;
    struct key key = key_of(KEY_TOTALS);
    return row_get(apply, key_slice(&key), &member_totals_record, &member_totals) ? member_totals
                                                                                  : (struct member_totals){0};
}

static void put(struct apply *apply, const struct member_totals *member_totals)
{
    struct key key = key_of(KEY_TOTALS);
    if (member_totals->sums.groups)
        row_put(apply, key_slice(&key), &member_totals_record, member_totals);
    else
        rows_delete(apply->rows, key_slice(&key));
}

uint64_t member_totals_up(const struct member_totals *member_totals)
{
    return member_totals->sums.counts[MEMBER_ALIVE] + member_totals->sums.counts[MEMBER_SUSPECT];
}

bool group_suspects_early(const struct group *group)
{
    return group->config.suspect_ms || group->config.detector == DETECTOR_PHI;
}

static struct group_sums sums_of(const struct group *group)
{
    const struct group_row *row = &group->row;
    struct group_sums sums = {.draining = row->draining,
                              .guarded_groups = row->guarded_ms > 0,
                              .guarded = row->guarded,
                              .ejected = row->ejected,
                              .half_open = row->half_open};
    for (size_t state = MEMBER_ALIVE; state <= MEMBER_STATES; state++) {
        sums.counts[state] = row->counts[state];
        if (row->counts[state]) sums.groups = 1;
    }
    if (!group->config.guard_percent) return sums;
    sums.watched = row->counts[MEMBER_ALIVE] + row->counts[MEMBER_SUSPECT];
    sums.silent = group_suspects_early(group) ? row->guarded : row->counts[MEMBER_SUSPECT];
    return sums;
}

static void move(struct group_sums *sums, const struct group_sums *from, const struct group_sums *to)
{
    uint64_t numbers[3][SUMS];
    memcpy(numbers[0], sums, sizeof *sums);
    memcpy(numbers[1], from, sizeof *from);
    memcpy(numbers[2], to, sizeof *to);
    for (size_t i = 0; i < SUMS; i++) numbers[0][i] += numbers[2][i] - numbers[1][i];
    memcpy(sums, numbers[0], sizeof *sums);
}

void member_totals_begin(struct group *group)
{
    group->counted = sums_of(group);
}

struct member_totals *member_totals_now(struct group *group)
{
    struct group_sums now = sums_of(group);
    if (!group->member_totals_read) group->member_totals = group_totals(group->apply);
    group->member_totals_read = true;
    move(&group->member_totals.sums, &group->counted, &now);
    group->counted = now;
    return &group->member_totals;
}

void member_totals_end(struct group *group)
{
    struct group_sums now = sums_of(group);
    if (group->member_totals_read || memcmp(&now, &group->counted, sizeof now) != 0)
        put(group->apply, member_totals_now(group));
    group->member_totals_read = false;
}

void member_totals_add(const struct group *group, struct group_sums *sums)
{
    const struct group_sums none = {0}, now = sums_of(group);
    move(sums, &none, &now);
}

void member_totals_check(struct apply *apply, const struct group_sums *sums)
{
    struct member_totals member_totals = group_totals(apply);
    CHECK(memcmp(&member_totals.sums, sums, sizeof *sums) == 0);
    CHECK(member_totals.sums.silent <= member_totals.sums.watched &&
          member_totals.window_ms <= member_totals.window_end_ms &&
          member_totals.window_end_ms <= member_totals.window_ms + TOTALS_WINDOW_MAX_MS);
    CHECK(member_totals.sums.draining <= member_totals.sums.counts[MEMBER_ALIVE]);
}
