// links: daemon
/* Checks the safety rules of the decision for every combination of facts, and that each outcome is reached when it should be. */
#include "coordd/node/cluster/belonging.h"
#include "tests/unit/cmocka_all.h"

static unsigned take(unsigned *number, unsigned choices)
{
    unsigned choice = *number % choices;
    *number /= choices;
    return choice;
}

static void check_empty_node(const struct belonging_facts *facts, enum belonging next)
{
    const struct other_cluster *other = facts->other;
    assert_true(next >= BELONGING_WAIT);
    if (facts->was_member || facts->cluster_may_be_alive || !facts->listened || !facts->founders_agree ||
        other)
        assert_int_not_equal(next, BELONGING_BOOTSTRAP);
    else
        assert_int_equal(next, BELONGING_BOOTSTRAP);
    if (!other) return;
    bool is_mistake =
        facts->was_member && !facts->was_alone && other->began_empty && !other->has_same_lineage;
    assert_int_equal(next == BELONGING_JOIN, other->knows_this_node || (other->is_known && !is_mistake));
}

static void check_member(const struct belonging_facts *facts, enum belonging next)
{
    const struct other_cluster *other = facts->other;
    assert_true(next < BELONGING_WAIT);
    bool is_claimed = other && other->claims && !other->is_known && !other->has_same_lineage;
    assert_int_equal(next == BELONGING_YIELD, is_claimed || facts->state == BELONGING_YIELD);
    if (facts->named_peers && facts->foreign_peers == facts->named_peers)
        assert_int_not_equal(next, BELONGING_SERVE);
    if (facts->state == BELONGING_SERVE && facts->named_peers == 2 && facts->foreign_peers == 1)
        assert_int_not_equal(next, BELONGING_REFUSE);
}

static void every_combination_is_safe(void **state)
{
    (void)state;
    for (unsigned combination = 0;; combination++) {
        unsigned rest = combination;
        struct other_cluster other = {0};
        struct belonging_facts facts = {.state = (enum belonging)take(&rest, BELONGING_WAIT + 1)};
        bool *const flags[] = {&other.knows_this_node,  &other.claims,
                               &other.is_known,         &other.is_at_named_address,
                               &other.has_same_lineage, &other.began_empty,
                               &facts.listened,         &facts.was_member,
                               &facts.founders_agree,   &facts.cluster_may_be_alive,
                               &facts.was_alone};
        for (size_t i = 0; i < sizeof flags / sizeof *flags; i++) *flags[i] = take(&rest, 2);
        facts.other = take(&rest, 2) ? &other : NULL;
        facts.named_peers = take(&rest, 3);
        facts.foreign_peers = take(&rest, 3);
        if (rest) break;
        if (facts.state == BELONGING_WAIT)
            check_empty_node(&facts, belonging_decide(&facts));
        else
            check_member(&facts, belonging_decide(&facts));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_combination_is_safe)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
