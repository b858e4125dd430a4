// links: daemon
/* The greeting tells what a node can do, behind its name, where version 0.1.0 neither writes nor reads: who
 * can do less than the cluster is refused at the door. */
#include "coordd/peers/peer_frame.h"
#include "tests/unit/peers/peers_test.h"

#define TOO_OLD "too old for this cluster"

static struct peer_greeting through(struct peer_greeting mine)
{
    struct buffer out = {0};
    struct peer_greeting theirs;
    mine.version = PEER_VERSION;
    mine.from = 1;
    peer_greeting_encode(&mine, &out);
    assert_true(peer_greeting_decode(buffer_slice(&out), &theirs));
    assert_string_equal(theirs.name, mine.name);
    buffer_free(&out);
    return theirs;
}

static void a_greeting_has_room_for_it_but_behind_the_longest_name(void **state)
{
    (void)state;
    struct peer_greeting mine = {.name = "n1", .level = 2};
    assert_int_equal(through(mine).level, 2);
    mine.level = 0; /* as version 0.1.0 sends it */
    assert_int_equal(through(mine).level, 1);
    memset(mine.name, 'n', RAFT_NAME_SIZE - 2);
    mine.level = 2;
    assert_int_equal(through(mine).level, 2);
    memset(mine.name, 'n', RAFT_NAME_SIZE - 1);
    assert_int_equal(through(mine).level, 0);
}

static struct party *able(uint64_t number, uint64_t level, const uint64_t *floor)
{
    struct party *party = party_make(number, 7);
    party->settings.level = level;
    party->settings.floor = floor;
    party_open(party);
    return party;
}

static void who_can_do_less_is_refused_and_told_so(void **state)
{
    (void)state;
    uint64_t floor = 2;
    struct party *member = able(1, 2, &floor), *old = able(2, 0, NULL), *later = able(3, 3, &floor);
    follow(old, 1, member->address);
    follow(later, 1, member->address);
    UNTIL(error_says(old, 1, "rejected by the peer: " TOO_OLD) && is_up(later, 1));
    follow(member, 2, old->address); /* and the other way round */
    UNTIL(error_says(member, 2, TOO_OLD));
    assert_int_equal(member->frames + old->greetings, 0);
}

static void a_link_ends_when_the_level_rises_beyond_the_other_side(void **state)
{
    (void)state;
    uint64_t floor = 1;
    struct party *member = able(1, 2, &floor), *old = able(2, 0, NULL);
    follow(old, 1, member->address);
    UNTIL(is_up(old, 1) && is_up(member, 2));
    floor = 2;
    UNTIL(error_says(old, 1, TOO_OLD));
    assert_false(is_up(member, 2));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_greeting_has_room_for_it_but_behind_the_longest_name),
        cmocka_unit_test_teardown(who_can_do_less_is_refused_and_told_so, parties_close),
        cmocka_unit_test_teardown(a_link_ends_when_the_level_rises_beyond_the_other_side, parties_close),
    };
    return cmocka_run_group_tests(tests, sockets_may_break, NULL);
}
