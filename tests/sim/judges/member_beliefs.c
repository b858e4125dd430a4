#include "tests/sim/judges/member_beliefs.h"

#include "base/check.h"
#include "coord/level.h"

#include <stdio.h>
#include <stdlib.h>

enum { BELIEFS_MAX = 256, PROCESSES = 2 * CLIENTS_MAX /* the second half: those that live on unheard */ };

struct belief {
    unsigned who; /* a process */
    char group;
    uint64_t thing, until_ms;
};

static struct belief beliefs[BELIEFS_MAX];
static size_t count;
static uint64_t lasts_ms[PROCESSES];     /* memberships */
static char groups[PROCESSES];           /* in which */
static uint64_t ordered_ms[CLIENTS_MAX]; /* when somebody ended one last: what was asked before is void */

static char taken_in[CLIENTS_MAX]; /* The group in which a membership of it was taken away, or 0. */

static uint64_t until_ms(const struct belief *belief)
{
    uint64_t member_ms = lasts_ms[belief->who];
    return belief->until_ms && belief->until_ms < member_ms ? belief->until_ms : member_ms;
}

static const char *name_of(uint64_t thing)
{
    static char name[24];
    if (thing == THING_LEAD) return "the lead";
    snprintf(name, sizeof name, "shard %llu", (unsigned long long)thing);
    return name;
}

/* A membership whose time was over before its answer came is none. */
void beliefs_last(unsigned member, char group, uint64_t from_ms, uint64_t ttl_ms)
{
    if (from_ms <= ordered_ms[member]) return;
    if (from_ms + ttl_ms > lasts_ms[member]) lasts_ms[member] = from_ms + ttl_ms;
    groups[member] = group;
}

void beliefs_begin(unsigned member, char group, uint64_t thing, uint64_t until_ms_)
{
    struct belief told = {member, group, thing, until_ms_};
    beliefs_end(member, thing);
    if (world.faults.wild_clocks || until_ms(&told) <= world.now_ms || level_of(judge_rows()) < 2) return;
    for (size_t i = 0; i < count; i++)
        if (beliefs[i].group == group && beliefs[i].thing == thing && until_ms(&beliefs[i]) > world.now_ms)
            sim_fail(
                "m%u is told that it has %s of group %c, and so was m%u%s, which believes it for %llu ms",
                member, name_of(thing), group, beliefs[i].who % CLIENTS_MAX,
                beliefs[i].who < CLIENTS_MAX ? "" : " before",
                (unsigned long long)(until_ms(&beliefs[i]) - world.now_ms));
    CHECK(count < BELIEFS_MAX);
    beliefs[count++] = told;
}

bool beliefs_end(unsigned member, uint64_t thing)
{
    for (size_t i = 0; i < count; i++)
        if (beliefs[i].who == member && beliefs[i].thing == thing) {
            beliefs[i] = beliefs[--count];
            return true;
        }
    return false;
}

void beliefs_end_all(unsigned member)
{
    for (size_t i = 0; i < count; i++)
        if (beliefs[i].who == member) beliefs[i--] = beliefs[--count];
    lasts_ms[member] = 0;
}

void beliefs_orphan(unsigned member)
{
    unsigned orphan = member + CLIENTS_MAX;
    uint64_t before_ms = lasts_ms[orphan];
    beliefs_end_all(orphan);
    for (size_t i = 0; i < count; i++)
        if (beliefs[i].who == member) beliefs[i].who = orphan;
    lasts_ms[orphan] = lasts_ms[member] > before_ms ? lasts_ms[member] : before_ms;
    groups[orphan] = groups[member];
    lasts_ms[member] = 0;
}

/* CLIENTS_MAX: none that has beliefs. */
static unsigned member_of(const char *id)
{
    char *end = NULL;
    unsigned long member = *id == 'm' ? strtoul(id + 1, &end, 10) : CLIENTS_MAX;
    return end == id + 1 || member > CLIENTS_MAX ? CLIENTS_MAX : (unsigned)member;
}

void beliefs_given_up(const char *id, uint64_t shard, unsigned by)
{
    unsigned member = member_of(id);
    if (member < CLIENTS_MAX && by != member) beliefs_end(member, shard);
}

void beliefs_ordered(const char *group, const char *id)
{
    unsigned member = member_of(id);
    if (strlen(group) != 1 || member >= CLIENTS_MAX) return;
    ordered_ms[member] = world.now_ms;
    if (groups[member] == *group) beliefs_end_all(member);
    if (groups[member + CLIENTS_MAX] == *group) beliefs_end_all(member + CLIENTS_MAX);
}

void beliefs_taken(const char *group, const char *id)
{
    unsigned member = member_of(id);
    if (strlen(group) != 1 || member >= CLIENTS_MAX) return;
    if (taken_in[member] && taken_in[member] != *group) beliefs_ordered((char[]){taken_in[member], 0}, id);
    taken_in[member] = *group;
}

void beliefs_end_taken(void)
{
    for (unsigned member = 0; member < CLIENTS_MAX; member++) {
        char id[16];
        if (!taken_in[member]) continue;
        snprintf(id, sizeof id, "m%u", member);
        beliefs_ordered((char[]){taken_in[member], 0}, id);
        taken_in[member] = 0;
    }
}

void beliefs_take_over(unsigned member)
{
    beliefs_end_all(member);
    beliefs_end_all(member + CLIENTS_MAX);
}

void beliefs_replaced(unsigned member)
{
    uint64_t lasts = lasts_ms[member + CLIENTS_MAX];
    if (lasts > world.now_ms && !taken_in[member] && !world.faults.wild_clocks)
        sim_fail("another m%u is let in although the one before is a member for %llu ms", member,
                 (unsigned long long)(lasts - world.now_ms));
}
