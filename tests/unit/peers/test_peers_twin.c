// links: daemon
/* Two processes that say to be one node, as with a copied data directory: the first one stays, and the second
 * one hears where it is. */
#include "coordd/peers/peer_frame.h"
#include "tests/unit/peers/peers_test.h"

static void a_greeting_has_the_process_beside_any_address(void **state)
{
    (void)state;
    struct peer_greeting mine = {.version = PEER_VERSION,
                                 .from = 1,
                                 .is_complete = true,
                                 .process = UINT64_MAX - 1},
                         theirs;
    for (size_t size = 0; size < RAFT_ADDRESS_SIZE; size++) {
        struct buffer out = {0};
        memset(mine.address, 'a', size);
        peer_greeting_encode(&mine, &out);
        assert_true(peer_greeting_decode(buffer_slice(&out), &theirs));
        assert_string_equal(theirs.address, mine.address);
        assert_int_equal(theirs.process,
                         size < RAFT_ADDRESS_SIZE - 8 ? mine.process : (uint32_t)mine.process);
        buffer_free(&out);
    }
}

static struct party *second(void)
{
    struct party *party = party_make(3, 7);
    party->settings.identity.node = 2;
    party_open(party);
    return party;
}

static void the_second_process_is_refused_and_told_where_the_first_is(void **state)
{
    (void)state;
    struct party *member = party_new(1, 7), *first = party_new(2, 7), *copy = second();
    char where[128];
    follow(first, 1, member->address);
    UNTIL(is_up(first, 1) && is_up(member, 2));
    snprintf(where, sizeof where, "this node is already running at %s", peers_address(first->peers));
    follow(copy, 1, member->address);
    UNTIL(error_says(copy, 1, where));
    assert_true(peers_state(copy->peers, 1).twin);
    step_for(300); /* it tries again and again */
    assert_true(is_up(first, 1) && !is_up(copy, 1));
    assert_int_equal(member->greetings, 1);
    party_close(first);
    UNTIL(is_up(copy, 1));
    assert_false(peers_state(copy->peers, 1).twin);
}

static void of_two_that_greet_at_once_one_is_linked(void **state)
{
    (void)state;
    for (int i = 0; i < 20; i++) {
        struct party *member = party_new(1, 7), *one = party_new(2, 7), *other = second();
        follow(one, 1, member->address);
        follow(other, 1, member->address);
        UNTIL(peers_state(one->peers, 1).twin || peers_state(other->peers, 1).twin);
        assert_int_equal(member->greetings, 1);
        assert_int_equal(is_up(one, 1) + is_up(other, 1), 1);
        parties_close(state);
    }
}

/* As that of a machine that lost its power, to a member that is patient. */
static void a_link_without_life_keeps_nobody_out_for_long(void **state)
{
    (void)state;
    struct party *member = party_make(1, 7), *first = party_new(2, 7), *again = second();
    member->settings.heartbeat_ms = 10000;
    party_open(member);
    follow(first, 1, member->address);
    UNTIL(is_up(first, 1) && is_up(member, 2));
    step_for(100);
    first->frozen = true;
    uint64_t began_ms = boottime_ms();
    follow(again, 1, member->address);
    UNTIL(peers_state(again->peers, 1).twin);
    UNTIL(is_up(again, 1));
    assert_true(boottime_ms() - began_ms < 20000);
}

static void who_is_started_again_is_let_in_at_once(void **state)
{
    (void)state;
    struct party *member = party_new(1, 7), *node = party_new(2, 7);
    for (size_t i = 1; i <= 20; i++) {
        follow(node, 1, member->address);
        while (!is_up(node, 1) || member->greetings < i) {
            assert_false(peers_state(node->peers, 1).twin);
            step_all();
        }
        party_close(node);
        node = party_new(2, 7);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_greeting_has_the_process_beside_any_address),
        cmocka_unit_test_teardown(the_second_process_is_refused_and_told_where_the_first_is, parties_close),
        cmocka_unit_test_teardown(of_two_that_greet_at_once_one_is_linked, parties_close),
        cmocka_unit_test_teardown(a_link_without_life_keeps_nobody_out_for_long, parties_close),
        cmocka_unit_test_teardown(who_is_started_again_is_let_in_at_once, parties_close),
    };
    return cmocka_run_group_tests(tests, sockets_may_break, NULL);
}
