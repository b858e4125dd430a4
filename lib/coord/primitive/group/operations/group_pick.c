#include "coord/primitive/group/operations/group_pick.h"

#include "base/check.h"
#include "coord/codec/fraction.h"
#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/contract/group_results.h"
#include "coord/primitive/group/operations/group_response.h"
#include "coord/primitive/group/rows/heartbeats_members.h"
#include "coord/primitive/group/rows/member_filter.h"
#include "coord/primitive/group/rows/member_list.h"
#include "coord/primitive/group/rows/ranking.h"
#include "coord/primitive/group/rows/rendezvous.h"
#include "coord/primitive/group/transitions/heartbeats_report.h"

enum { DRAWS_MAX = 32 };

#define TURN (1ull << 32) /* of a member that weighs 1 */

/* --- among whom --- */

struct field_of {
    const struct seat *seats;
    size_t count;
    uint64_t weight_most; /* or more than that */
    uint64_t dice;        /* state of the generator (splitmix64) */
    bool zone_only;       /* of the zone that was asked for */
    bool probes;          /* Half-open members receive only probes. */
};

static uint64_t roll(struct field_of *among)
{
    uint64_t mixed = among->dice += 0x9e3779b97f4a7c15u;
    mixed = (mixed ^ mixed >> 30) * 0xbf58476d1ce4e5b9u;
    mixed = (mixed ^ mixed >> 27) * 0x94d049bb133111ebu;
    return mixed ^ mixed >> 31;
}

static bool is_excluded(const struct group_pick_args *args, const struct member_status *member_status)
{
    const struct slice *ids = args->exclude.items;
    for (size_t i = 0; i < args->exclude.count; i++)
        if (slice_equal(ids[i], member_status->id)) return true;
    return false;
}

static bool is_asked_for(const struct group_pick_args *args, const struct member_status *member_status,
                         bool zone_only)
{
    return (!zone_only || slice_equal(member_status->zone, args->zone)) && !is_excluded(args, member_status);
}

/* Counts the members that the request accepts. */
static struct census available(const struct member_list *member_list, const struct group_pick_args *args,
                               bool zone_only)
{
    struct census census = {{0}};
    if (!args->exclude.count && !zone_only) return member_list_census(member_list);
    for (size_t i = 0; i < member_list->count; i++) {
        const struct member_status *status = member_list->seats[i].status;
        census.of[status->standing] += is_asked_for(args, status, zone_only);
    }
    return census;
}

/* If the seats of these standings are adjacent, a pick uses them in place, however many there are. */
static bool take_adjacent(const struct member_list *member_list, unsigned standings, struct field_of *among)
{
    size_t end = 0, count = 0;
    for (enum standing standing = STANDING_FIT; standing < STANDINGS; standing++) {
        size_t start = member_list_start(member_list, standing);
        if (!(standings & standing_bit(standing)) || start == member_list->ends[standing]) continue;
        if (count && start != end) return false;
        end = member_list->ends[standing];
        count += end - start;
    }
    among->seats = count ? member_list->seats + (end - count) : NULL;
    among->count = count;
    return true;
}

/* With a key, half-open members take part while they have probes, so they are probed with their own keys. */
static void gather(struct apply *apply, const struct member_list *member_list,
                   const struct group_pick_args *args, unsigned standings, struct field_of *among)
{
    bool trials = args->policy == POLICY_HASH &&
                  member_list_start(member_list, STANDING_TRIAL) < member_list->ends[STANDING_TRIAL];
    if (!trials && !args->exclude.count && !among->zone_only && take_adjacent(member_list, standings, among))
        return;
    struct seat *seats = arena_alloc(apply->arena, member_list->count * sizeof *seats);
    among->seats = seats;
    for (size_t i = 0; i < member_list->count; i++) {
        const struct member_status *status = member_list->seats[i].status;
        bool probed =
            trials && status->standing == STANDING_TRIAL && heartbeats_has_probe(apply->heartbeats, status);
        if ((probed || (standings & standing_bit(status->standing))) &&
            is_asked_for(args, status, among->zone_only))
            seats[among->count++] = member_list->seats[i];
    }
}

/* A preferred zone is left only for better members, and its callers then get only the best ones. */
static struct field_of candidates(struct apply *apply, const struct member_list *member_list,
                                  const struct group_pick_args *args, const struct census *all)
{
    uint64_t percent = member_list->config.panic_percent;
    struct field_of among = {.weight_most = member_list->weight_most, .zone_only = args->zone.size > 0};
    struct census near = available(member_list, args, among.zone_only);
    enum standing best = census_best(all, &near, percent);
    unsigned standings = census_sharing(all, best, percent);
    if (among.zone_only && args->zone_rule == ZONE_PREFER && best != STANDING_FIT) {
        struct census anywhere = available(member_list, args, false);
        enum standing better = census_best(all, &anywhere, percent);
        among.zone_only = standings && better == best;
        if (better < best) standings = standing_bit(better);
    }
    among.probes = !(standings & standing_bit(STANDING_TRIAL));
    gather(apply, member_list, args, standings, &among);
    return among;
}

static const struct member_status *find_probe(const struct apply *apply,
                                              const struct member_list *member_list,
                                              const struct group_pick_args *args, bool zone_only)
{
    size_t from = heartbeats_probe_from(apply->heartbeats, args->group);
    size_t start = member_list_start(member_list, STANDING_TRIAL);
    size_t count = member_list->ends[STANDING_TRIAL] - start;
    for (size_t i = 0; i < count; i++) {
        const struct member_status *member_status = member_list->seats[start + (from + i) % count].status;
        if (is_asked_for(args, member_status, zone_only) &&
            heartbeats_has_probe(apply->heartbeats, member_status))
            return member_status;
    }
    return NULL;
}

/* Whom this pick probes, whatever the others' load; NULL: nobody. A key is its owner's: see gather. */
static const struct member_status *probe_of(const struct apply *apply, const struct member_list *member_list,
                                            const struct group_pick_args *args, const struct field_of *among)
{
    if (args->policy == POLICY_HASH || !among->probes || !member_list->count) return NULL;
    if (among->count && !heartbeats_probe_is_due(apply->heartbeats, args->group)) return NULL;
    const struct member_status *probe = find_probe(apply, member_list, args, args->zone.size > 0);
    return probe || among->zone_only ? probe : find_probe(apply, member_list, args, false);
}

/* --- which --- */

static const double load_max = 1e300; /* Higher than the load of any member that has a weight. */

static double load_of(const struct seat *seat, uint64_t picks)
{
    const struct member_status *status = seat->status;
    uint64_t reported = status->capacity || status->inflight ? status->inflight : status->load;
    double load = (double)(fraction_millionths(reported) + picks * FRACTION_ONE);
    double capacity = (double)fraction_millionths(status->capacity ? status->capacity : 1);
    return seat->weight ? load / (capacity * (double)seat->weight) : load_max;
}

/* What was picked since it said its load is on its way to it: else all would go to one until it heartbeats.
 */
static size_t least_loaded(struct field_of *among)
{
    size_t start = (size_t)(roll(among) % among->count), best = start;
    double least = load_max;
    for (size_t i = 0; i < among->count; i++) {
        size_t at = (start + i) % among->count;
        double load = load_of(&among->seats[at], among->seats[at].status->picks);
        if (load >= least) continue;
        best = at;
        least = load;
    }
    return best;
}

static size_t weighted(struct field_of *among)
{
    uint64_t sum = 0, point;
    for (size_t i = 0; i < among->count; i++) sum += among->seats[i].weight;
    if (!sum) return (size_t)(roll(among) % among->count);
    point = roll(among) % sum;
    for (size_t i = 0;; i++) {
        CHECK(i < among->count);
        if (point < among->seats[i].weight) return i;
        point -= among->seats[i].weight;
    }
}

/* The same, without a look at all of them: mostly they weigh much the same. */
static size_t draw_by_weight(struct field_of *among)
{
    for (int i = 0; i < DRAWS_MAX; i++) {
        size_t at = (size_t)(roll(among) % among->count);
        if (roll(among) % among->weight_most < among->seats[at].weight) return at;
    }
    return weighted(among);
}

static size_t two_choices(struct field_of *among)
{
    if (among->count == 1 || !among->weight_most) return (size_t)(roll(among) % among->count);
    size_t one = draw_by_weight(among), other = one;
    for (int i = 0; i < DRAWS_MAX && other == one; i++) other = draw_by_weight(among);
    return load_of(&among->seats[other], 0) < load_of(&among->seats[one], 0) ? other : one;
}

static uint64_t turn_of(const struct seat *seat)
{
    return TURN / (seat->weight ? seat->weight : 1);
}

/* Whose turn it is, by weight: who was served least for what it weighs. Whoever is new, or was left out by
 * others' picks, begins where the latest turn began: it has nothing to make up for. */
static size_t next_in_turn(const struct field_of *among, uint64_t *served)
{
    uint64_t latest = 0, least = UINT64_MAX;
    size_t best = 0;
    for (size_t i = 0; i < among->count; i++) {
        const struct seat *seat = &among->seats[i];
        if (seat->served > latest + turn_of(seat)) latest = seat->served - turn_of(seat);
    }
    for (size_t i = 0; i < among->count; i++) {
        uint64_t its = among->seats[i].served > latest ? among->seats[i].served : latest;
        if (its >= least) continue;
        best = i;
        least = its;
    }
    *served = least + turn_of(&among->seats[best]);
    return best;
}

static size_t owner(const struct field_of *among, struct slice key)
{
    struct scored first;
    CHECK(group_highest(among->seats, among->count, key, &first, 1) == 1);
    return (size_t)(first.seat - among->seats);
}

/* `served`: of a round robin, else 0. */
static size_t choose(struct field_of *among, const struct group_pick_args *args, uint64_t *served)
{
    *served = 0;
    switch ((enum group_policy)args->policy) {
    case POLICY_ROUND_ROBIN:
        return next_in_turn(among, served);
    case POLICY_RANDOM:
        return (size_t)(roll(among) % among->count);
    case POLICY_WEIGHTED:
        return among->weight_most ? draw_by_weight(among) : weighted(among);
    case POLICY_LEAST_LOADED:
        return least_loaded(among);
    case POLICY_HASH:
        return owner(among, args->key);
    case POLICY_TWO_CHOICES:
        break;
    }
    return two_choices(among);
}

/* --- the query --- */

static struct field_of without(struct apply *apply, const struct field_of *among, size_t gone)
{
    struct seat *seats = arena_alloc(apply->arena, among->count * sizeof *seats);
    struct field_of others = *among;
    others.count = 0;
    for (size_t i = 0; i < among->count; i++)
        if (i != gone) seats[others.count++] = among->seats[i];
    others.seats = seats;
    return others;
}

static struct group_picked_one take(struct apply *apply, const struct group_pick_args *args,
                                    const struct member_status *member_status, size_t others, bool probes,
                                    uint64_t served)
{
    heartbeats_picked(apply->writable_heartbeats, args->group, member_status->id, served);
    bool probe = member_status->standing == STANDING_TRIAL && probes;
    if (probe) heartbeats_probe(apply->writable_heartbeats, member_status, others);
    return (struct group_picked_one){member_status->id, member_status->address, member_status->zone,
                                     member_status->token, probe};
}

static void answer(struct group *group, const struct group_pick_args *args, struct field_of among, bool panic,
                   const struct member_status *probe)
{
    struct apply *apply = group->apply;
    struct group_picked *picked = arena_alloc(apply->arena, sizeof *picked);
    struct group_picked_one *all = arena_alloc(apply->arena, args->n * sizeof *all);
    uint64_t turn = heartbeats_next_turn(apply->writable_heartbeats, args->group);
    size_t count = 0, candidate_count = among.count + (probe != NULL);
    among.dice = group_score(args->group, SLICE("pick"), 1) ^ turn << 20;
    if (probe) all[count++] = take(apply, args, probe, among.count, true, 0);
    while (count < args->n && among.count) {
        uint64_t served;
        size_t at = choose(&among, args, &served);
        all[count++] = take(apply, args, among.seats[at].status, among.count - 1, among.probes, served);
        if (count < args->n) among = without(apply, &among, at);
    }
    *picked = (struct group_picked){.id = all[0].id,
                                    .address = all[0].address,
                                    .zone = all[0].zone,
                                    .token = all[0].token,
                                    .probe = all[0].probe,
                                    .candidates = candidate_count,
                                    .revision = group->row.version,
                                    .panic = panic,
                                    .all = {all, count}};
    apply_answer(apply, OUTCOME_OK, &group_picked_record, picked);
}

void group_pick(struct apply *apply, const void *arguments)
{
    const struct group_pick_args *args = arguments;
    struct group group;
    if (!group_require(&group, apply, args->group)) return;
    if (!apply->heartbeats) {
        group_refuse(&group, NULL, OUTCOME_SENSELESS,
                     SLICE("only the Raft leader can pick members; omit consistency=stale"));
    } else if ((args->policy == POLICY_HASH) != (args->key.size > 0)) {
        group_refuse(
            &group, NULL, OUTCOME_SENSELESS,
            SLICE("policy=hash requires key, and other policies do not accept it; specify both or neither"));
    } else {
        struct member_list members = member_filter_apply(
            &args->filter, heartbeats_members(apply->heartbeats, args->group), apply->arena);
        struct census all = member_list_census(&members);
        bool panic = census_panics(&all, group.config.panic_percent);
        struct field_of among = candidates(apply, &members, args, &all);
        const struct member_status *probe = probe_of(apply, &members, args, &among);
        if (among.count || probe)
            answer(&group, args, among, panic, probe);
        else
            group_refuse(&group, NULL, OUTCOME_NOBODY_ELIGIBLE, slice_of(NULL, 0));
    }
}
