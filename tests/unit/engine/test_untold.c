// links: api lib support
/* Grants of locks and elections whose client was never told of them: what others were told of stays, and
 * nothing is kept for nobody. */
#include "coord/level.h"
#include "coord/grant/offer.h"
#include "coord/primitive/lock/lock.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#define DO(name, json) assert_true(outcome_facts(coord_world_do(world, name, json))->status < 300)
#define SAYS(name, json, part)                                                                               \
    do {                                                                                                     \
        coord_world_ask(world, name, json);                                                                  \
        if (!coord_world_says(world, part)) fail_msg("%s", (const char *)world->answer.data);                \
    } while (0)
#define LEASE "\"lease\":\"L800000\"" /* of the first entry */
#define IS_FREE(lock) SAYS("lock.get", "{\"name\":\"" lock "\"}", "\"holders\":[]")
#define IS_HELD(lock) SAYS("lock.get", "{\"name\":\"" lock "\"}", "\"count\":1,")

#define BOTH "{\"names\":[\"a\",\"b\"],\"wait\":\"1m\"," LEASE "}"

enum { MOST = 4, MANY = 200 };

/* What the node that had the client proposes, one after the other. */
struct lost {
    struct arena arena;
    const struct operation *undos[MOST];
    void *args[MOST];
    size_t count;
};

static void note_undo(struct coord_world *world, struct lost *lost, const struct operation *operation,
                      const void *data)
{
    if (!grant_has_undo(operation)) return;
    struct operation_item undo = grant_undo(&world->arena, operation, data, world->index);
    assert_true(lost->count < MOST);
    lost->undos[lost->count] = undo.operation;
    lost->args[lost->count++] = record_copy(undo.operation->args, undo.args, &lost->arena, NULL, NULL);
}

static void do_untold(struct coord_world *world, struct lost *lost, const char *name, const char *json)
{
    void *args;
    struct apply apply;
    struct list results;
    const struct operation *operation = read_command(world, name, json, &args);
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    coord_apply(&apply, &(struct command){.operation = operation, .args = args, .origin = world->origin});
    const struct answer *answer = apply.answers.first;
    while (answer->to_index != world->index) answer = answer->link.next;
    assert_true(outcome_facts(answer->outcome)->status < 300);
    note_undo(world, lost, operation, answer->data);
    const struct field *field = record_field(answer->shape, SLICE("results"));
    if (field) {
        memcpy(&results, (const char *)answer->data + field->offset, sizeof results);
        const struct operation_result *each = results.items;
        for (size_t i = 0; i < results.count; i++) note_undo(world, lost, each[i].operation, each[i].data);
    }
    coord_check(world->rows, &world->arena);
    arena_reset(&world->arena);
}

/* Twice each: a node that cannot tell whether its command was done sends it again. */
static void take_back(struct coord_world *world, struct lost *lost)
{
    assert_true(lost->count > 0);
    for (size_t i = 0; i < 2 * lost->count; i++) {
        struct apply apply;
        apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
        coord_apply(&apply, &(struct command){.operation = lost->undos[i / 2], .args = lost->args[i / 2]});
        for (const struct answer *answer = apply.answers.first; answer; answer = answer->link.next)
            if (answer->to_index != world->index) world->other_outcome = answer->outcome;
        coord_check(world->rows, &world->arena);
        arena_reset(&world->arena);
    }
    arena_free(&lost->arena);
    *lost = (struct lost){0};
}

static void untold(struct coord_world *world, const char *name, const char *json)
{
    struct lost lost = {0};
    do_untold(world, &lost, name, json);
    take_back(world, &lost);
}

/* A node that stood still, or many clients of one lease: all are lost before the first is taken back. */
static void many_untold(struct coord_world *world, const char *name, const char *json)
{
    struct lost lost[MANY] = {0};
    for (size_t i = 0; i < MANY; i++) do_untold(world, &lost[i], name, json);
    for (size_t i = 0; i < MANY; i++) take_back(world, &lost[i * 7 % MANY]);
}

/* --- several at once --- */

static void all_of_them_are_free_again(void **state)
{
    struct coord_world *world = *state;
    untold(world, "lock.acquire_many", "{\"names\":[\"a\",\"b\"]}");
    IS_FREE("a");
    IS_FREE("b");
}

/* The lease has them since another request, which asked for more of them. */
static void what_another_request_was_told_of_stays(void **state)
{
    struct coord_world *world = *state;
    DO("lock.acquire_many", "{\"names\":[\"a\",\"b\",\"c\"]}");
    untold(world, "lock.acquire_many", "{\"names\":[\"a\",\"c\"]," LEASE "}");
    IS_HELD("a");
    IS_HELD("b");
    IS_HELD("c");
}

/* They have tokens of their own then. */
static void also_when_they_were_taken_one_by_one(void **state)
{
    struct coord_world *world = *state;
    DO("lease.create", "{}");
    DO("lock.acquire", "{\"name\":\"a\"," LEASE "}");
    DO("lock.acquire", "{\"name\":\"b\"," LEASE "}");
    untold(world, "lock.acquire_many", "{\"names\":[\"a\",\"b\"]," LEASE "}");
    IS_HELD("a");
    IS_HELD("b");
}

/* "a" and "b" come free for a request of the lease that waits for both: entry 11. */
static void offer_both(struct coord_world *world)
{
    DO("lease.create", "{}");
    DO("lease.session", "{\"node\":1,\"nonce\":1,\"ttl\":\"10s\"}");
    world->origin = world->index << LEASE_ENTRY_BITS;
    DO("lock.acquire", "{\"name\":\"a\",\"ttl\":\"1h\"}"); /* entry 10 */
    assert_int_equal(coord_world_do(world, "lock.acquire_many", BOTH), 0);
    DO("lock.release", "{\"name\":\"a\",\"token\":10}");
    DO("pulse", "{}");
    IS_HELD("a");
    IS_HELD("b");
}

static void what_was_offered_to_the_request_before_is_free_too(void **state)
{
    struct coord_world *world = *state;
    offer_both(world);
    untold(world, "lock.acquire_many", BOTH);
    IS_FREE("a");
    IS_FREE("b");
}

static void an_offer_that_has_ended_in_part_is_taken_back(void **state)
{
    struct coord_world *world = *state;
    offer_both(world);
    DO("lock.break", "{\"name\":\"b\"}");
    DO("wait.take", "{\"index\":11}");
    assert_int_equal(world->other_outcome, OUTCOME_LEASE_OVER);
    IS_FREE("a");
}

/* --- taken several times --- */

static void a_count_that_nobody_heard_of_is_gone(void **state)
{
    struct coord_world *world = *state;
    DO("lease.create", "{}");
    DO("lock.acquire", "{\"name\":\"a\"," LEASE "}");
    DO("lock.acquire", "{\"name\":\"a\"," LEASE "}");
    untold(world, "lock.acquire", "{\"name\":\"a\",\"reentrant\":true," LEASE "}");
    IS_HELD("a");
    DO("lock.release", "{\"name\":\"a\",\"token\":9}");
    IS_FREE("a");
}

static void a_count_that_was_released_is_not_taken_back_from_another(void **state)
{
    struct coord_world *world = *state;
    struct lost lost = {0};
    DO("lease.create", "{}");
    do_untold(world, &lost, "lock.acquire", "{\"name\":\"a\"," LEASE "}");
    DO("lock.acquire", "{\"name\":\"a\",\"reentrant\":true," LEASE "}");
    DO("lock.release", "{\"name\":\"a\",\"token\":9}");
    DO("lock.acquire", "{\"name\":\"a\"," LEASE "}");
    take_back(world, &lost);
    IS_HELD("a");
}

static void however_many_were_lost_nothing_is_held(void **state)
{
    struct coord_world *world = *state;
    DO("lease.create", "{}");
    many_untold(world, "lock.acquire", "{\"name\":\"a\"," LEASE "}");
    IS_FREE("a");
    many_untold(world, "lock.acquire", "{\"name\":\"a\",\"reentrant\":true," LEASE "}");
    IS_FREE("a");
    many_untold(world, "election.campaign", "{\"name\":\"e\",\"candidate\":\"x\"," LEASE "}");
    SAYS("election.get", "{\"name\":\"e\"}", "\"leader\":null");
}

/* Only the last requests are remembered one by one. */
static void many_requests_that_were_heard_keep_it(void **state)
{
    struct coord_world *world = *state;
    DO("lease.create", "{}");
    for (int i = 0; i < 2 * DELIVERY_BYTES_MAX; i++)
        DO("lock.acquire", "{\"name\":\"a\",\"mode\":\"shared\"," LEASE "}");
    untold(world, "lock.acquire", "{\"name\":\"a\"," LEASE "}");
    SAYS("lock.get", "{\"name\":\"a\"}", "\"mode\":\"shared\"");
    for (int i = 0; i < 2 * DELIVERY_BYTES_MAX; i++)
        untold(world, "lock.acquire", "{\"name\":\"a\"," LEASE "}");
    IS_HELD("a");
}

/* --- in transactions --- */

#define TXN(operations) "{\"then\":[" operations "]}"
#define ACQUIRE "{\"op\":\"lock.acquire\",\"name\":\"a\"," LEASE "}"
#define AGAIN "{\"op\":\"lock.acquire\",\"name\":\"a\",\"reentrant\":true," LEASE "}"
#define CAMPAIGN "{\"op\":\"election.campaign\",\"name\":\"e\",\"candidate\":\"x\"," LEASE "}"

static void what_a_transaction_took_twice_is_free_again(void **state)
{
    struct coord_world *world = *state;
    DO("lease.create", "{}");
    untold(world, "txn", TXN(ACQUIRE "," ACQUIRE));
    IS_FREE("a");
    untold(world, "txn", TXN(AGAIN "," AGAIN));
    IS_FREE("a");
}

static void what_a_transaction_gave_back_itself_is_not_taken_back(void **state)
{
    struct coord_world *world = *state;
    DO("lease.create", "{}");
    DO("lock.acquire", "{\"name\":\"a\"," LEASE "}");
    untold(world, "txn", TXN(AGAIN ",{\"op\":\"lock.release_many\"," LEASE ",\"token\":9}"));
    IS_HELD("a");
    untold(world, "txn", TXN(AGAIN "," AGAIN ",{\"op\":\"lock.release\",\"name\":\"a\",\"token\":9}"));
    IS_HELD("a");
}

/* Without the grant it is done all the same, as is what else the transaction changed. */
static void what_a_transaction_released_for_others_stays_released(void **state)
{
    struct coord_world *world = *state;
    DO("lease.create", "{}");
    DO("lock.acquire", "{\"name\":\"a\",\"reentrant\":true," LEASE "}");
    DO("lock.acquire", "{\"name\":\"a\",\"reentrant\":true," LEASE "}");
    untold(world, "txn", TXN(ACQUIRE ",{\"op\":\"lock.release\",\"name\":\"a\",\"token\":9}"));
    IS_HELD("a");
}

/* --- upgrades --- */

static void upgrades_that_nobody_heard_of_are_gone(void **state)
{
    struct coord_world *world = *state;
    struct lost lost = {0};
    DO("lease.create", "{}");
    DO("lock.acquire", "{\"name\":\"a\",\"mode\":\"shared\"," LEASE "}");
    do_untold(world, &lost, "lock.acquire", "{\"name\":\"a\"," LEASE "}");
    do_untold(world, &lost, "lock.acquire", "{\"name\":\"a\"," LEASE "}");
    take_back(world, &lost);
    SAYS("lock.get", "{\"name\":\"a\"}", "\"mode\":\"shared\"");
    IS_HELD("a");
}

static void as_many_permits_as_were_heard_of_stay(void **state)
{
    struct coord_world *world = *state;
    struct lost lost = {0};
    DO("lease.create", "{}");
#define PERMITS(n) "{\"name\":\"a\",\"mode\":\"semaphore\",\"limit\":5,\"permits\":" #n "," LEASE "}"
    DO("lock.acquire", PERMITS(1));
    do_untold(world, &lost, "lock.acquire", PERMITS(2));
    DO("lock.acquire", PERMITS(3));
    do_untold(world, &lost, "lock.acquire", PERMITS(4));
    do_untold(world, &lost, "lock.acquire", PERMITS(5));
    take_back(world, &lost);
    SAYS("lock.get", "{\"name\":\"a\"}", "\"permits\":3");
}

static void an_upgrade_that_was_heard_of_stays(void **state)
{
    struct coord_world *world = *state;
    DO("lease.create", "{}");
    DO("lock.acquire", "{\"name\":\"a\",\"mode\":\"shared\"," LEASE "}");
    DO("lock.acquire", "{\"name\":\"a\"," LEASE "}");
    untold(world, "lock.acquire_many", "{\"names\":[\"a\"]," LEASE "}");
    SAYS("lock.get", "{\"name\":\"a\"}", "\"mode\":\"exclusive\"");
    IS_HELD("a");
}

static void an_upgrade_of_what_was_handed_over_is_gone(void **state)
{
    struct coord_world *world = *state;
    DO("lease.create", "{}");
    DO("lock.acquire", "{\"name\":\"a\",\"mode\":\"shared\"}");
    DO("lock.transfer", "{\"name\":\"a\",\"token\":9,\"to\":\"L800000\"}");
    untold(world, "lock.acquire", "{\"name\":\"a\"," LEASE "}");
    SAYS("lock.get", "{\"name\":\"a\"}", "{\"name\":\"a\",\"mode\":\"shared\"");
    IS_HELD("a");
}

/* Without the hold it waits behind another lease, which waits for it. */
static void a_wait_to_upgrade_it_closes_no_circle(void **state)
{
    struct coord_world *world = *state;
    struct lost lost = {0};
#define WAITS(json) assert_int_equal(coord_world_do(world, "lock.acquire", json), 0)
    DO("lease.create", "{}");
    DO("lease.session", "{\"node\":1,\"nonce\":1,\"ttl\":\"10s\"}");
    world->origin = world->index << LEASE_ENTRY_BITS;
    DO("lease.create", "{}");
    DO("lock.acquire", "{\"name\":\"a\",\"mode\":\"shared\"}");
    DO("lock.acquire", "{\"name\":\"b\"," LEASE "}");
    do_untold(world, &lost, "lock.acquire", "{\"name\":\"a\",\"mode\":\"shared\"," LEASE "}");
    WAITS("{\"name\":\"a\",\"lease\":\"La00000\",\"wait\":\"1m\"}");
    WAITS("{\"name\":\"b\",\"lease\":\"La00000\",\"wait\":\"1m\"}");
    WAITS("{\"name\":\"a\"," LEASE ",\"wait\":\"1m\"}");
    take_back(world, &lost);
    assert_int_equal(world->other_outcome, OUTCOME_DEADLOCK);
    SAYS("lock.get", "{\"name\":\"a\"}", "\"waiter_count\":1,");
}

/* It gives back both locks, and the other lease waits for both: there is no circle between the two. */
static void nor_when_several_are_taken_back(void **state)
{
    struct coord_world *world = *state;
    struct lost lost = {0};
    DO("lease.create", "{}");
    DO("lock.acquire", "{\"name\":\"a\",\"mode\":\"shared\"}");
    do_untold(world, &lost, "lock.acquire_many", "{\"names\":[\"a\",\"b\"],\"mode\":\"shared\"," LEASE "}");
    assert_int_equal(coord_world_do(world, "lock.acquire_many", "{\"names\":[\"a\",\"b\"],\"wait\":\"1m\"}"),
                     0);
    WAITS("{\"name\":\"a\"," LEASE ",\"wait\":\"1m\"}");
    world->other_outcome = (enum outcome)0;
    take_back(world, &lost);
    assert_int_equal(world->other_outcome, 0);
    SAYS("lock.get", "{\"name\":\"a\"}", "\"waiter_count\":2,");
    SAYS("lock.get", "{\"name\":\"b\"}", "\"holders\":[]");
}

/* --- elections --- */

static void a_term_that_nobody_heard_of_ends(void **state)
{
    struct coord_world *world = *state;
    struct lost lost = {0};
    DO("lease.create", "{}");
    do_untold(world, &lost, "election.campaign", "{\"name\":\"e\",\"candidate\":\"x\"," LEASE "}");
    do_untold(world, &lost, "election.campaign", "{\"name\":\"e\",\"candidate\":\"x\"," LEASE "}");
    take_back(world, &lost);
    SAYS("election.get", "{\"name\":\"e\"}", "\"leader\":null");
    untold(world, "txn", TXN(CAMPAIGN "," CAMPAIGN));
    SAYS("election.get", "{\"name\":\"e\"}", "\"leader\":null");
}

static void a_term_that_somebody_heard_of_goes_on(void **state)
{
    struct coord_world *world = *state;
    struct lost lost = {0};
    DO("lease.create", "{}");
    do_untold(world, &lost, "election.campaign", "{\"name\":\"e\",\"candidate\":\"x\"," LEASE "}");
    DO("election.campaign", "{\"name\":\"e\",\"candidate\":\"x\"," LEASE "}");
    do_untold(world, &lost, "election.campaign", "{\"name\":\"e\",\"candidate\":\"x\"," LEASE "}");
    take_back(world, &lost);
    SAYS("election.get", "{\"name\":\"e\"}", "\"candidate\":\"x\"");
}

/* Of a term since then nobody knows who was told, but its lease was made for that request. */
static void also_a_term_that_began_at_level_1(void **state)
{
    struct coord_world *world = *state;
    struct lost lost = {0};
    level_begin(world->rows, 1);
    do_untold(world, &lost, "election.campaign", "{\"name\":\"e\",\"candidate\":\"x\"}");
    level_begin(world->rows, 2);
    take_back(world, &lost);
    SAYS("election.get", "{\"name\":\"e\"}", "\"leader\":null");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(all_of_them_are_free_again),
        COORD_TEST(what_another_request_was_told_of_stays),
        COORD_TEST(also_when_they_were_taken_one_by_one),
        COORD_TEST(a_count_that_nobody_heard_of_is_gone),
        COORD_TEST(a_count_that_was_released_is_not_taken_back_from_another),
        COORD_TEST(what_was_offered_to_the_request_before_is_free_too),
        COORD_TEST(an_offer_that_has_ended_in_part_is_taken_back),
        COORD_TEST(however_many_were_lost_nothing_is_held),
        COORD_TEST(many_requests_that_were_heard_keep_it),
        COORD_TEST(what_a_transaction_took_twice_is_free_again),
        COORD_TEST(what_a_transaction_gave_back_itself_is_not_taken_back),
        COORD_TEST(what_a_transaction_released_for_others_stays_released),
        COORD_TEST(upgrades_that_nobody_heard_of_are_gone),
        COORD_TEST(as_many_permits_as_were_heard_of_stay),
        COORD_TEST(an_upgrade_that_was_heard_of_stays),
        COORD_TEST(an_upgrade_of_what_was_handed_over_is_gone),
        COORD_TEST(a_wait_to_upgrade_it_closes_no_circle),
        COORD_TEST(nor_when_several_are_taken_back),
        COORD_TEST(a_term_that_nobody_heard_of_ends),
        COORD_TEST(a_term_that_somebody_heard_of_goes_on),
        COORD_TEST(also_a_term_that_began_at_level_1),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
