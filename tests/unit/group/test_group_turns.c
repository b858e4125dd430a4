// links: api lib support
/* How picks are shared out: by weight, in turn, whatever others pick in between; and keys by their scores. */
#include "coord/primitive/group/rows/rendezvous.h"
#include "tests/unit/group/breaker_test.h"

enum { MEMBERS = 26 };

/* How often each of the members a to z was picked, of `count` picks. */
struct shares {
    unsigned of[MEMBERS];
};

static void pick(struct leader *leader, const char *policy, const char *more, unsigned count,
                 struct shares *shares)
{
    char json[200];
    snprintf(json, sizeof json, "{\"group\":\"web\",\"policy\":\"%s\"%s}", policy, more);
    for (unsigned i = 0; i < count; i++) {
        assert_int_equal(question(leader, "group.pick", json, false), OUTCOME_OK);
        shares->of[leader->answer.data[strlen("{\"id\":\"")] - 'a']++;
    }
}

static void join_all(struct leader *leader, const char *ids, const char *more)
{
    for (; *ids; ids++) join(leader, (char[]){*ids, 0}, more);
}

static void callers_of_two_zones_take_turns(void **state)
{
    struct leader *leader = *state;
    struct shares shares = {{0}};
    join_all(leader, "ac", WEB ",\"zone\":\"x\"");
    join_all(leader, "bd", WEB ",\"zone\":\"y\"");
    for (int i = 0; i < 100; i++) {
        pick(leader, "round_robin", ",\"zone\":\"x\"", 1, &shares);
        pick(leader, "round_robin", ",\"zone\":\"y\"", 1, &shares);
    }
    for (int i = 0; i < 4; i++) assert_int_equal(shares.of[i], 50);
}

static void others_who_pick_do_not_matter(void **state)
{
    struct leader *leader = *state;
    struct shares shares = {{0}}, others = {{0}};
    join_all(leader, "abcd", WEB);
    for (int i = 0; i < 100; i++) {
        pick(leader, "round_robin", "", 1, &shares);
        pick(leader, "two_choices", "", 1, &others);
    }
    for (int i = 0; i < 4; i++) assert_int_equal(shares.of[i], 25);
}

static void turns_go_by_weight(void **state)
{
    struct leader *leader = *state;
    struct shares shares = {{0}};
    join_all(leader, "a", WEB ",\"weight\":300");
    join_all(leader, "bc", WEB);
    pick(leader, "round_robin", "", 100, &shares);
    assert_int_equal(shares.of[0], 60);
    assert_int_equal(shares.of[1], 20);
}

/* Who comes later, or was left out for long, does not have to catch up. */
static void nobody_makes_up_for_turns_that_were_others(void **state)
{
    struct leader *leader = *state;
    struct shares shares = {{0}}, all = {{0}};
    join_all(leader, "ab", WEB);
    pick(leader, "round_robin", ",\"exclude\":[\"b\"]", 500, &shares);
    join_all(leader, "c", WEB);
    pick(leader, "round_robin", "", 30, &all);
    for (int i = 0; i < 3; i++) assert_in_range(all.of[i], 9, 11);
}

/* Its turns are rare: another's are not as late as that. */
static void who_is_new_beside_a_canary_is_not_overrun(void **state)
{
    struct leader *leader = *state;
    struct shares shares = {{0}}, all = {{0}};
    join_all(leader, "ab", WEB);
    join_all(leader, "e", WEB ",\"weight\":1");
    pick(leader, "round_robin", "", 190, &shares);
    assert_in_range(shares.of[4], 1, 2);
    join_all(leader, "c", WEB);
    pick(leader, "round_robin", "", 30, &all);
    for (int i = 0; i < 3; i++) assert_in_range(all.of[i], 9, 11);
}

static void two_choices_are_drawn_by_weight(void **state)
{
    struct leader *leader = *state;
    struct shares shares = {{0}};
    join_all(leader, "abcd", WEB);
    join_all(leader, "e", WEB ",\"weight\":1"); /* a canary */
    pick(leader, "two_choices", "", 1000, &shares);
    assert_in_range(shares.of[4], 0, 20);
    for (int i = 0; i < 4; i++) assert_in_range(shares.of[i], 180, 320);
}

static void the_least_loaded_has_what_it_was_picked_for(void **state)
{
    struct leader *leader = *state;
    struct shares shares = {{0}};
    join_all(leader, "abc", WEB);
    for (int i = 0; i < 3; i++) {
        char load[20];
        snprintf(load, sizeof load, ",\"inflight\":%d", 10 * i + 1);
        heartbeat(leader, (char[]){(char)('a' + i), 0}, member_of(leader, (char[]){(char)('a' + i), 0}).token,
                  load);
    }
    pick(leader, "least_loaded", "", 10, &shares);
    assert_int_equal(shares.of[0], 10);
    pick(leader, "least_loaded", "", 50, &shares); /* 93 under way: 31 each */
    assert_int_equal(shares.of[0], 30);
    assert_int_equal(shares.of[1], 20);
    assert_int_equal(shares.of[2], 10);
}

/* As the clients of the score have it, one by one. */
static void the_highest_scores_are_found(void **state)
{
    enum { COUNT = 500, FIRST = 7 };
    static struct member_status statuses[COUNT];
    static struct seat seats[COUNT];
    static char ids[COUNT][8];
    (void)state;
    for (unsigned i = 0; i < COUNT; i++) {
        snprintf(ids[i], sizeof ids[i], "m%u", i);
        statuses[i].id = slice_text(ids[i]);
        seats[i] = (struct seat){&statuses[i], i % 7 ? 100 : i % 3, group_draw_begin(statuses[i].id), 0};
    }
    for (unsigned round = 0; round < 300; round++) {
        char text[16];
        snprintf(text, sizeof text, "key-%u", round);
        struct scored found[FIRST];
        size_t max = round % FIRST + 1;
        assert_int_equal(group_highest(seats, COUNT, slice_text(text), found, max), max);
        for (size_t place = 0; place < max; place++) {
            unsigned higher = 0;
            for (unsigned i = 0; i < COUNT; i++)
                higher += group_score(slice_text(text), statuses[i].id, seats[i].weight) > found[place].score;
            assert_int_equal(higher, place);
            assert_int_equal(found[place].score, group_score(slice_text(text), found[place].seat->status->id,
                                                             found[place].seat->weight));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LEADER_TEST(callers_of_two_zones_take_turns),
        LEADER_TEST(others_who_pick_do_not_matter),
        LEADER_TEST(turns_go_by_weight),
        LEADER_TEST(nobody_makes_up_for_turns_that_were_others),
        LEADER_TEST(who_is_new_beside_a_canary_is_not_overrun),
        LEADER_TEST(two_choices_are_drawn_by_weight),
        LEADER_TEST(the_least_loaded_has_what_it_was_picked_for),
        LEADER_TEST(the_highest_scores_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
