#include "coord/primitive/group/rows/rendezvous.h"

#include "base/hash.h"

enum { FRACTION_BITS = 24, WEIGHT_BITS = 40 };

/* The hash is FNV-1a over the member, a zero byte and the key, followed by the finalizer of splitmix64. */
uint64_t group_draw_begin(struct slice member)
{
    return hash_byte(hash_bytes(HASH_BEGIN, member), 0);
}

static uint64_t draw_end(uint64_t begun, struct slice key)
{
    uint64_t hash = hash_bytes(begun, key);
    hash = (hash ^ hash >> 30) * 0xbf58476d1ce4e5b9u;
    hash = (hash ^ hash >> 27) * 0x94d049bb133111ebu;
    return hash ^ hash >> 31;
}

uint64_t group_draw(struct slice key, struct slice member)
{
    return draw_end(group_draw_begin(member), key);
}

/* Returns -log2(x / 2^64) in units of 2^-FRACTION_BITS, by repeated squaring. x must not be 0. */
static uint64_t minus_log2(uint64_t x)
{
    unsigned zeroes = (unsigned)__builtin_clzll(x);
    uint64_t log = (uint64_t)(63 - zeroes) << FRACTION_BITS, mantissa = x << zeroes >> 32; /* 1.31 bits */
    for (int bit = FRACTION_BITS - 1; bit >= 0; bit--) {
        uint64_t square = mantissa * mantissa;
        bool above_two = square >> 63;
        if (above_two) log |= 1ull << bit;
        mantissa = above_two ? square >> 32 : square >> 31;
    }
    return (64ull << FRACTION_BITS) - log;
}

static uint64_t score_of(uint64_t drawn, uint64_t weight)
{
    return weight ? (weight << WEIGHT_BITS) / minus_log2(drawn ? drawn : 1) : 0;
}

uint64_t group_score(struct slice key, struct slice member, uint64_t weight)
{
    return score_of(group_draw(key, member), weight);
}

/* Inserts the seat in order of decreasing score. IDs break ties. */
static size_t insert(struct scored *all, size_t count, size_t max, struct scored one)
{
    size_t at = count;
    while (at && (all[at - 1].score < one.score ||
                  (all[at - 1].score == one.score &&
                   slice_compare(one.seat->status->id, all[at - 1].seat->status->id) < 0)))
        at--;
    if (at == max) return count;
    size_t kept = count < max ? count : max - 1;
    memmove(all + at + 1, all + at, (kept - at) * sizeof *all);
    all[at] = one;
    return kept + 1;
}

/* The logarithm dominates the cost in a large group. Since -log2(x) > 1 - x, it is skipped for members
 * whose hash is too low to qualify. */
size_t group_highest(const struct seat *seats, size_t seat_count, struct slice key, struct scored *all,
                     size_t max)
{
    size_t count = 0;
    uint64_t weight = 0, most = UINT64_MAX; /* The largest -log2 that qualifies at this weight. */
    for (size_t i = 0; i < seat_count; i++) {
        uint64_t drawn = draw_end(seats[i].begun, key), lowest = count == max ? all[max - 1].score : 0;
        if (lowest && seats[i].weight != weight) {
            weight = seats[i].weight;
            most = (weight << WEIGHT_BITS) / lowest;
        }
        if (lowest && ~drawn >> (64 - FRACTION_BITS) > most) continue;
        count = insert(all, count, max, (struct scored){&seats[i], score_of(drawn, seats[i].weight)});
        weight = UINT64_MAX; /* The lowest score may have changed. */
    }
    return count;
}
