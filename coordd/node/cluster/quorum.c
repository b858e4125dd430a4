/* See quorum.h. */
#include "coordd/node/cluster/quorum.h"

#include "base/check.h"

/* The voters after the change. */
struct tally {
    int total, quorum;
    unsigned healthy, unhealthy; /* Neither set has a member that leaves. */
    unsigned responded, awaited; /* A silent member is not awaited. */
    unsigned connected;
};

static int size_of(unsigned set)
{
    return __builtin_popcount(set);
}

static struct tally count_voters(const struct quorum_facts *facts, enum quorum_question question,
                                 size_t subject)
{
    bool leaves = question == QUORUM_STOP || question == QUORUM_REMOVE;
    /* If a leaving member has a problem itself, full voters count. Otherwise the nodes of a cluster whose
     * disks are all full could not be stopped to get larger ones. */
    enum member_problem tolerated = facts->members[subject].problem ? PROBLEM_FULL : PROBLEM_NONE;
    if (!leaves) tolerated = PROBLEM_STOPPING; /* No storage is lost, so only the links matter. */
    struct tally tally = {.total = question == QUORUM_STOP};
    for (size_t i = 0; i < facts->config.member_count; i++) {
        const struct quorum_member *member = &facts->members[i];
        if (i == subject ? leaves : facts->config.members[i].membership != RAFT_VOTER) continue;
        tally.total++;
        *(member->problem_now <= tolerated ? &tally.healthy : &tally.unhealthy) |= 1u << i;
        if (member->problem_now != PROBLEM_SILENT) tally.connected |= 1u << i;
        if (member->responded) tally.responded |= 1u << i;
        if (!member->responded && member->problem != PROBLEM_SILENT) tally.awaited |= 1u << i;
    }
    tally.quorum = tally.total / 2 + 1;
    return tally;
}

/* A link counts unless one of its ends denies it, because a member may not have reported yet. */
static unsigned reached_by(const struct quorum_facts *facts, size_t member, unsigned set)
{
    for (size_t i = 0; i < facts->config.member_count; i++)
        if (facts->members[i].unreached >> member & 1) set &= ~(1u << i);
    return set & ~facts->members[member].unreached;
}

/* One voter that reaches a quorum is not enough, because its neighbors deny it their votes if their logs are longer.
 * There must be a group in which every voter reaches a quorum of the group. The one with the longest log can then win. */
static bool can_elect(const struct quorum_facts *facts, unsigned group, int quorum)
{
    for (unsigned before = 0; group != before;) {
        before = group;
        for (size_t i = 0; i < facts->config.member_count; i++)
            if (size_of(reached_by(facts, i, group)) < quorum) group &= ~(1u << i);
    }
    return group != 0;
}

static enum quorum_verdict after_new_role(const struct quorum_facts *facts, const struct tally *tally,
                                          size_t subject, bool leads)
{
    /* A quorum may depend on a new voter, so that voter must be able to store what the leader can. */
    enum member_problem tolerated = facts->leader_full ? PROBLEM_FULL : PROBLEM_NONE;
    if (facts->members[subject].problem_now > (leads ? PROBLEM_BEHIND : tolerated)) return QUORUM_INELIGIBLE;
    if (!facts->members[subject].responded) return QUORUM_IN_DOUBT;
    /* The target of a transfer receives the whole log first. */
    bool safe = leads ? size_of(reached_by(facts, subject, tally->healthy)) >= tally->quorum
                      : can_elect(facts, tally->healthy, tally->quorum);
    return safe ? QUORUM_SAFE : QUORUM_AT_RISK;
}

enum quorum_verdict quorum_decide(const struct quorum_facts *facts, enum quorum_question question,
                                  size_t subject)
{
    CHECK(subject < facts->config.member_count);
    struct tally tally = count_voters(facts, question, subject);
    if (question == QUORUM_PROMOTE || question == QUORUM_TRANSFER)
        return after_new_role(facts, &tally, subject, question == QUORUM_TRANSFER);
    if (facts->config.members[subject].membership != RAFT_VOTER ||
        can_elect(facts, tally.healthy & tally.responded, tally.quorum))
        return QUORUM_SAFE;
    if (question == QUORUM_REMOVE && facts->members[subject].problem > PROBLEM_FULL)
        return tally.awaited ? QUORUM_IN_DOUBT : QUORUM_SAFE; /* No quorum relies on this member. */
    if (size_of(tally.healthy) >= tally.quorum && (tally.healthy & tally.awaited)) return QUORUM_IN_DOUBT;
    /* If no quorum responds, the member itself may have hung, and its removal may restore the quorum. */
    bool may_restore =
        question == QUORUM_REMOVE && !facts->confirmed && size_of(tally.connected) >= tally.quorum;
    return may_restore ? QUORUM_IN_DOUBT : QUORUM_AT_RISK;
}

const char *quorum_problem_text(enum member_problem problem)
{
    static const char *const texts[] = {[PROBLEM_NONE] = "",
                                        [PROBLEM_FULL] = "has no free storage",
                                        [PROBLEM_BEHIND] = "is behind the leader",
                                        [PROBLEM_NEEDS_SNAPSHOT] = "is catching up from a snapshot",
                                        [PROBLEM_SNAPSHOT_FAILED] = "cannot store the snapshot that it needs",
                                        [PROBLEM_STOPPING] = "is shutting down",
                                        [PROBLEM_SILENT] = "does not respond"};
    return texts[problem];
}

struct slice quorum_explain(const struct quorum_facts *facts, enum quorum_question question, size_t subject,
                            struct arena *arena)
{
    const struct raft_member *members = facts->config.members;
    enum quorum_verdict verdict = quorum_decide(facts, question, subject);
    if (verdict == QUORUM_INELIGIBLE)
        return arena_printf(arena, "%s %s", members[subject].name,
                            quorum_problem_text(facts->members[subject].problem_now));
    if (question != QUORUM_PROMOTE && members[subject].membership != RAFT_VOTER)
        return SLICE("the member is not a voter");
    struct tally tally = count_voters(facts, question, subject);
    struct slice text = arena_printf(arena, "%d of %d voters would be left, and a quorum needs %d%s",
                                     size_of(tally.healthy), tally.total, tally.quorum,
                                     (tally.healthy | tally.unhealthy) ? "" : "; it is the only voter");
    for (size_t i = 0; i < facts->config.member_count; i++) {
        if (tally.unhealthy >> i & 1)
            text = arena_printf(arena, "%.*s; %s %s", SLICE_ARGS(text), members[i].name,
                                quorum_problem_text(facts->members[i].problem_now));
        unsigned missing =
            (tally.healthy >> i & 1) ? tally.healthy & ~reached_by(facts, i, tally.healthy) : 0;
        for (size_t k = i + 1; k < facts->config.member_count; k++)
            if (missing >> k & 1)
                text = arena_printf(arena, "%.*s; %s cannot reach %s", SLICE_ARGS(text), members[i].name,
                                    members[k].name);
    }
    return text;
}
