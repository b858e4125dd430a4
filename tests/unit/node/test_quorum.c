// links: node_fake
/* Tables for the two pure functions that decide on stops and membership changes. */
#include "coordd/node/cluster/membership.h"

#include "tests/unit/node/fake/node.h"

#include <stdio.h>

/* Each letter describes a member, beginning with the leader n1:
 *   v healthy   f full   b behind   t stopping   h has just hung   d has just disconnected   s silent and lost
 * An uppercase letter is an observer. In `cuts`, "23" means that n2 reports no link to n3. */
static struct quorum_facts facts_of(const char *members, const char *cuts)
{
    static const struct quorum_member kinds[128] = {
        ['v'] = {.responded = true},
        ['f'] = {PROBLEM_FULL, PROBLEM_FULL, .responded = true},
        ['b'] = {PROBLEM_BEHIND, PROBLEM_BEHIND, .responded = true},
        ['t'] = {PROBLEM_NONE, PROBLEM_STOPPING, .responded = true},
        ['d'] = {.problem_now = PROBLEM_SILENT},
        ['s'] = {PROBLEM_SILENT, PROBLEM_SILENT, .lost = true},
    };
    struct quorum_facts facts = {
        .leader = 1, .leader_full = members[0] == 'f', .committed = true, .applied = true};
    size_t responded = 0;
    for (unsigned i = 0; members[i]; i++) {
        struct raft_member *member = &facts.config.members[facts.config.member_count++];
        *member =
            (struct raft_member){.node = i + 1, .membership = members[i] >= 'a' ? RAFT_VOTER : RAFT_OBSERVER};
        snprintf(member->name, sizeof member->name, "n%u", i + 1);
        snprintf(member->address, sizeof member->address, "n%u:1", i + 1);
        facts.members[i] = kinds[members[i] | ('a' - 'A')];
        responded += member->membership == RAFT_VOTER && facts.members[i].responded;
    }
    for (size_t i = 0; i < strlen(cuts); i += 3)
        facts.members[cuts[i] - '1'].unreached |= 1u << (cuts[i + 1] - '1');
    facts.confirmed = responded >= raft_config_quorum(&facts.config);
    return facts;
}

static const struct {
    const char *members, *cuts;
    enum quorum_question question;
    unsigned subject;
    enum quorum_verdict verdict;
    const char *reason;
} questions[] = {
    {"v", "", QUORUM_STOP, 1, QUORUM_AT_RISK,
     "0 of 1 voters would be left, and a quorum needs 1; it is the only voter"},
    {"vv", "", QUORUM_STOP, 2, QUORUM_AT_RISK, "1 of 2"},
    {"vvv", "", QUORUM_STOP, 1, QUORUM_SAFE, "2 of 3 voters would be left, and a quorum needs 2"},
    {"vvsV", "", QUORUM_STOP, 2, QUORUM_AT_RISK, "; n3 does not respond"},
    {"vvsV", "", QUORUM_STOP, 4, QUORUM_SAFE, "not a voter"},
    {"vvs", "", QUORUM_STOP, 3, QUORUM_SAFE, ""},
    {"vvd", "", QUORUM_STOP, 2, QUORUM_AT_RISK, "; n3 does not respond"},
    {"vvt", "", QUORUM_STOP, 2, QUORUM_AT_RISK, "; n3 is shutting down"},
    {"vvb", "", QUORUM_STOP, 2, QUORUM_AT_RISK, "; n3 is behind"},
    {"vvf", "", QUORUM_STOP, 2, QUORUM_AT_RISK, "; n3 has no free storage"},
    {"fff", "", QUORUM_STOP, 2, QUORUM_SAFE, ""},
    {"vvh", "", QUORUM_STOP, 2, QUORUM_IN_DOUBT, ""},
    {"vvh", "", QUORUM_STOP, 3, QUORUM_SAFE, ""},
    {"vvvvh", "", QUORUM_STOP, 2, QUORUM_SAFE, ""},
    {"vvv", "23", QUORUM_STOP, 1, QUORUM_AT_RISK, "; n2 cannot reach n3"},
    {"vvv", "32", QUORUM_STOP, 1, QUORUM_AT_RISK, "; n2 cannot reach n3"},
    {"vvv", "23 32", QUORUM_STOP, 2, QUORUM_SAFE, ""},
    {"vvvV", "23", QUORUM_STOP, 1, QUORUM_AT_RISK, ""},
    {"vvvvv", "23 45", QUORUM_STOP, 1, QUORUM_SAFE, ""},
    {"vvvvv", "34 35 45", QUORUM_STOP, 1, QUORUM_AT_RISK, "; n4 cannot reach n5"},
    {"vvvvv", "24 25 34 35", QUORUM_STOP, 1, QUORUM_AT_RISK, ""},
    {"vv", "", QUORUM_REMOVE, 1, QUORUM_SAFE, ""},
    {"vh", "", QUORUM_REMOVE, 2, QUORUM_SAFE, ""},
    {"vvv", "23", QUORUM_REMOVE, 1, QUORUM_AT_RISK, "; n2 cannot reach n3"},
    {"vvv", "23", QUORUM_REMOVE, 3, QUORUM_SAFE, ""},
    {"vvd", "", QUORUM_REMOVE, 2, QUORUM_AT_RISK, "1 of 2"},
    {"vdd", "", QUORUM_REMOVE, 2, QUORUM_AT_RISK, "1 of 2"},
    {"vhd", "", QUORUM_REMOVE, 2, QUORUM_AT_RISK, "1 of 2"},
    {"vvddd", "", QUORUM_REMOVE, 1, QUORUM_AT_RISK, "1 of 4"},
    {"vvh", "", QUORUM_REMOVE, 2, QUORUM_IN_DOUBT, ""},
    {"vhb", "", QUORUM_REMOVE, 3, QUORUM_IN_DOUBT, ""},
    {"vbs", "", QUORUM_REMOVE, 3, QUORUM_SAFE, ""},
    {"vvhh", "", QUORUM_REMOVE, 3, QUORUM_SAFE, ""},
    {"vfhd", "", QUORUM_REMOVE, 3, QUORUM_IN_DOUBT, ""},
    {"vfsh", "", QUORUM_REMOVE, 3, QUORUM_SAFE, ""},
    {"vV", "", QUORUM_PROMOTE, 2, QUORUM_SAFE, ""},
    {"vH", "", QUORUM_PROMOTE, 2, QUORUM_IN_DOUBT, ""},
    {"vD", "", QUORUM_PROMOTE, 2, QUORUM_INELIGIBLE, "n2 does not respond"},
    {"vB", "", QUORUM_PROMOTE, 2, QUORUM_INELIGIBLE, ""},
    {"vF", "", QUORUM_PROMOTE, 2, QUORUM_INELIGIBLE, ""},
    {"fF", "", QUORUM_PROMOTE, 2, QUORUM_SAFE, ""},
    {"vvsV", "", QUORUM_PROMOTE, 4, QUORUM_SAFE, ""},
    {"vvsV", "42", QUORUM_PROMOTE, 4, QUORUM_AT_RISK, "; n2 cannot reach n4"},
    {"vvb", "", QUORUM_TRANSFER, 3, QUORUM_SAFE, ""},
    {"vvh", "", QUORUM_TRANSFER, 3, QUORUM_IN_DOUBT, ""},
    {"vvt", "", QUORUM_TRANSFER, 3, QUORUM_INELIGIBLE, "n3 is shutting down"},
    {"tvs", "", QUORUM_TRANSFER, 2, QUORUM_SAFE, ""},
    {"fvv", "23 32", QUORUM_TRANSFER, 2, QUORUM_SAFE, ""},
    {"vvv", "23", QUORUM_TRANSFER, 3, QUORUM_SAFE, ""},
    {"vvvvv", "23 24 25", QUORUM_TRANSFER, 2, QUORUM_AT_RISK, ""},
};

static void the_remaining_voters_must_elect_and_write(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof questions / sizeof *questions; i++) {
        struct quorum_facts facts = facts_of(questions[i].members, questions[i].cuts);
        enum quorum_verdict verdict = quorum_decide(&facts, questions[i].question, questions[i].subject - 1);
        struct slice reason =
            quorum_explain(&facts, questions[i].question, questions[i].subject - 1, &fake.arena);
        if (verdict != questions[i].verdict ||
            !memmem(reason.data, reason.size, questions[i].reason, strlen(questions[i].reason)))
            fail_msg("row %zu (%s): verdict %d: %.*s", i, questions[i].members, verdict, SLICE_ARGS(reason));
    }
}

enum { JOINS = 1, UNCOMMITTED = 2, SETTLING = 4 };

static const struct {
    const char *members, *operation, *name, *address;
    unsigned id, flags;
    const char *expected; /* "wait", "transfer", an outcome's code, or the proposed IDs and roles. */
} requests[] = {
    {"vvv", "cluster.remove", "n2", "", 2, 0, "1v3v"},
    {"vvv", "cluster.remove", "n2", "", 9, 0, "change_refused"},
    {"vvv", "cluster.remove", "n2", "", 3, 0, "change_refused"},
    {"vvv", "cluster.remove", "n2", "", 9, UNCOMMITTED, "wait"},
    {"vvv", "cluster.remove", "n9", "", 9, UNCOMMITTED, "change_pending"},
    {"vvv", "cluster.remove", "n2", "", 2, UNCOMMITTED, "change_pending"},
    {"vvv", "cluster.remove", "n9", "", 9, 0, "member_not_found"},
    {"vhh", "cluster.remove", "n9", "", 9, 0, "wait"},
    {"vvs", "cluster.remove", "n2", "", 2, 0, "quorum_at_risk"},
    {"vV", "cluster.remove", "n1", "", 1, 0, "change_refused"},
    {"vV", "cluster.promote", "n2", "", 2, 0, "1v2v"},
    {"vV", "cluster.promote", "n2", "", 9, 0, "change_refused"},
    {"vB", "cluster.promote", "n2", "", 2, 0, "learner_behind"},
    {"vv", "cluster.promote", "n2", "", 2, 0, "ok"},
    {"vv", "cluster.promote", "n2", "", 2, UNCOMMITTED, "change_pending"},
    {"vvv", "cluster.transfer", "", "", 0, 0, "transfer"},
    {"vvv", "cluster.transfer", "n2", "", 2, 0, "transfer"},
    {"vvv", "cluster.transfer", "n1", "", 1, 0, "ok"},
    {"vhh", "cluster.transfer", "n1", "", 1, 0, "wait"},
    {"vvs", "cluster.transfer", "n3", "", 3, 0, "transfer_failed"},
    {"vvv", "cluster.transfer", "n2", "", 9, UNCOMMITTED, "wait"},
    {"vvv", "cluster.transfer", "n9", "", 9, UNCOMMITTED, "transfer_failed"},
    {"vvv", "cluster.can_stop", "n2", "", 2, 0, "ok"},
    {"vvv", "cluster.can_stop", "n2", "", 2, UNCOMMITTED, "wait"},
    {"vvv", "cluster.can_stop", "n2", "", 2, SETTLING, "quorum_at_risk"},
    {"vvV", "cluster.can_stop", "n3", "", 3, SETTLING, "quorum_at_risk"},
    {"vvs", "cluster.can_stop", "n3", "", 3, SETTLING, "ok"},
    {"vvv", "cluster.remove", "n3", "", 3, SETTLING, "1v2v"},
    {"vhV", "cluster.can_stop", "n3", "", 3, 0, "wait"},
    {"v", "cluster.add", "n9", "n9:1", 9, 0, "1v9l"},
    {"vv", "cluster.add", "n2", "n2:1", 2, 0, "ok"},
    {"vv", "cluster.add", "n9", "n9:1", 2, 0, "member_exists"},
    {"vvs", "cluster.add", "n3", "n9:1", 9, 0, "member_exists"},
    {"vvs", "cluster.add", "n9", "n3:1", 9, 0, "member_exists"},
    {"vvs", "cluster.add", "n9", "n3:1", 9, JOINS, "1v2v3v9l"},
    {"vvs", "cluster.add", "n3", "n3:1", 9, JOINS, "1v2v9l"},
    {"vvS", "cluster.add", "n3", "n3:1", 9, JOINS, "1v2v9o"},
    {"vvd", "cluster.add", "n3", "n3:1", 9, JOINS, "wait"},
    {"vvs", "cluster.add", "n3", "n2:1", 9, JOINS, "member_exists"},
    {"vVVVVVVVV", "cluster.add", "n10", "n10:1", 10, 0, "change_refused"},
};

static struct slice describe(const struct membership_decision *decision)
{
    static const char roles[] = {[RAFT_VOTER] = 'v', [RAFT_LEARNER] = 'l', [RAFT_OBSERVER] = 'o'};
    if (decision->action == MEMBERSHIP_WAIT) return SLICE("wait");
    if (decision->action == MEMBERSHIP_TRANSFER) return SLICE("transfer");
    if (decision->action == MEMBERSHIP_RESPOND) return slice_text(outcome_facts(decision->outcome)->code);
    struct slice text = SLICE("");
    for (size_t i = 0; i < decision->next.member_count; i++) {
        const struct raft_member *member = &decision->next.members[i];
        text = arena_printf(&fake.arena, "%.*s%u%c", SLICE_ARGS(text), (unsigned)member->node,
                            roles[member->membership]);
    }
    return text;
}

static void each_request_gets_its_decision(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        struct quorum_facts facts = facts_of(requests[i].members, "");
        struct membership_request request = {operation_by_name(slice_text(requests[i].operation)),
                                             {.node = requests[i].id, .membership = RAFT_LEARNER},
                                             .joins = requests[i].flags & JOINS};
        snprintf(request.member.name, sizeof request.member.name, "%s", requests[i].name);
        snprintf(request.member.address, sizeof request.member.address, "%s", requests[i].address);
        facts.committed = facts.applied = !(requests[i].flags & UNCOMMITTED);
        facts.settling_ms = requests[i].flags & SETTLING ? 1000 : 0;
        struct membership_decision decision = membership_decide(&facts, &request, &fake.arena);
        struct slice text = describe(&decision);
        if (!slice_is(text, requests[i].expected)) fail_msg("row %zu: %.*s", i, SLICE_ARGS(text));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_remaining_voters_must_elect_and_write),
        cmocka_unit_test(each_request_gets_its_decision),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
