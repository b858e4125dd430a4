// links: lib support
/* Random commands on a few elections by a few leases, beside a model that knows no rows: who leads, who waits
 * in which order, the terms that ended. After each command: every request is answered as the model says and
 * exactly once, the events tell what changed and nothing else, rows and model agree, and every invariant
 * holds. Every other seed lives at level 1, where a lease kept its place in the queue when the client was
 * gone. */
#include "coord/level.h"
#include "coord/grant/wait.h"
#include "tests/support/rows_memory.h"
#include "tests/support/words.h"
#include "tests/unit/election/election_model.h"

#include <stdio.h>
/* --- what came --- */

static void look_at_answers(struct world *world, const struct apply *apply)
{
    size_t count = 0;
    for (const struct answer *answer = apply->answers.first; answer; answer = answer->link.next, count++) {
        size_t i = 0;
        assert_int_equal(answer->offered,
                         answer->outcome == OUTCOME_CREATED && offer_to(world, answer->to_index));
        while (i < world->grant_delivery_count && world->told[i].index != answer->to_index) i++;
        assert_true(i < world->grant_delivery_count);
        assert_int_equal(answer->outcome, world->told[i].outcome);
        world->told[i].index = 0;
        bool now = answer->offered || world->level == 1 || answer->to_index == world->index;
        if (answer->outcome == OUTCOME_CREATED && answer->shape == &election_term_record && now)
            assert_int_equal(record_number(answer->shape, answer->data, "token"), world->index);
    }
    assert_int_equal(count, world->grant_delivery_count);
    world->grant_delivery_count = 0;
}

static void look_at_events(struct world *world, const struct apply *apply)
{
    size_t count = 0;
    for (const struct event *event = apply->events.first; event; event = event->link.next) {
        if (event->primitive != &election_primitive) continue;
        size_t i = 0;
        uint64_t token = record_number(event->shape, event->data, "token");
        while (i < world->change_count &&
               (world->changes[i].token != token || world->changes[i].kind != event->kind->code ||
                (uint8_t)world->changes[i].election != event->path.data[event->path.size - 1]))
            i++;
        assert_true(i < world->change_count);
        world->changes[i].token = 0;
        count++;
    }
    assert_int_equal(count, world->change_count);
    world->change_count = 0;
}

static char letter(struct slice text, char start)
{
    return text.size ? (char)text.data[start == 'v'] : '\0';
}

/* The model learns which lease a term got of its own. */
static void look_at_leader(struct world *world, struct office *office, const struct term *leader)
{
    struct apply apply;
    struct lease_row lease;
    assert_int_equal(leader != NULL, office->token != 0);
    if (!leader) return;
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    assert_int_equal(leader->token, office->token);
    assert_int_equal(letter(leader->candidate, 'n'), office->leader.who);
    assert_int_equal(letter(leader->value, 'v'), office->leader.value);
    assert_true(lease_get(&apply, leader->lease, &lease));
    if (office->leader.lease) assert_int_equal(leader->lease, office->leader.lease);
    office->leader.lease = leader->lease;
}

static void look_at_election(struct world *world, size_t which)
{
    struct office *office = &world->leaderships[which];
    struct apply apply;
    struct election election;
    struct candidacy candidacy;
    struct slice place = {0};
    char name = (char)('a' + which);
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    election_load(&election, &apply, slice_of(&name, 1));
    look_at_leader(world, office, election.row.leader);
    assert_int_equal(election.row.token, office->highest);
    assert_int_equal(election.row.candidates, office->count);
    for (size_t i = 0; election_next(&election, &place, &candidacy); i++) {
        assert_true(i < office->count);
        assert_int_equal(candidacy.lease, office->queue[i].lease);
        assert_int_equal(candidacy.answer_index, office->queue[i].answer);
        assert_int_equal(letter(candidacy.candidate, 'n'), office->queue[i].who);
        assert_int_equal(letter(candidacy.value, 'v'), office->queue[i].value);
    }
    const struct term_past *past = election.row.history.items;
    assert_int_equal(election.row.history.count, office->past_count);
    for (size_t i = 0; i < office->past_count; i++) {
        assert_int_equal(past[i].token, office->past[i].token);
        assert_int_equal(past[i].reason, office->past[i].reason);
    }
}

/* --- commands --- */

static void apply_command(struct world *world, const struct operation *operation, const void *args)
{
    struct apply apply;
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms += draw(world, 50));
    coord_apply(&apply, &(struct command){.operation = operation, .args = args, .origin = world->session});
    look_at_answers(world, &apply);
    look_at_events(world, &apply);
    for (size_t e = 0; e < ELECTIONS; e++) look_at_election(world, e);
    coord_check(world->rows, &world->kept);
    assert_false(coord_has_deferred(world->rows));
    arena_reset(&world->kept);
    arena_reset(&world->arena);
}

/* Arguments as scripts have them. */
static void run(struct world *world, const char *name, const char *line)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    struct arena arena = {0};
    const void *args = words_args(&arena, operation, line);
    assert_non_null(args);
    apply_command(world, operation, args);
    arena_free(&arena);
}

static void make_lease(struct world *world, size_t which)
{
    world->index++;
    expect(world, world->index, OUTCOME_CREATED);
    run(world, "lease.create", "ttl=30s");
    world->leases[which] = world->index << LEASE_ENTRY_BITS;
}

static void open_session(struct world *world)
{
    struct lease_session_args args = {1, draw(world, 1000), 10000};
    uint64_t before = world->session;
    world->index++;
    world->session = 0;
    expect(world, world->index, OUTCOME_OK);
    if (before) session_ends(world);
    apply_command(world, operation_lease_session, &args);
    world->session = world->index << LEASE_ENTRY_BITS;
}

static void campaign(struct world *world, struct office *office)
{
    char line[LINE], lease[40] = "", value[20] = "";
    size_t which = draw(world, (uint64_t)LEASES * 2);
    bool wait = draw(world, 3) > 0;
    world->index++;
    struct standing standing = {.priority = draw(world, 3),
                                .arrived = world->index,
                                .answer = world->index,
                                .who = (char)('p' + draw(world, LEASES)),
                                .value = draw(world, 2) ? (char)('0' + draw(world, 10)) : '\0'};
    if (which < LEASES) {
        standing.lease = world->leases[which];
        if (draw(world, 8)) standing.who = (char)('p' + which);
        snprintf(lease, sizeof lease, " lease=L%llx", (unsigned long long)standing.lease);
    }
    if (standing.value) snprintf(value, sizeof value, " value=%c", standing.value);
    snprintf(line, sizeof line, "name=%c candidate=%c priority=%u%s%s%s",
             (char)('a' + (office - world->leaderships)), standing.who, (unsigned)standing.priority, lease,
             value, wait ? " wait=1m" : "");
    model_campaign(world, office, standing, wait);
    run(world, "election.campaign", line);
}

/* Of the present term, of one that ended, of another election, or of none. */
static uint64_t some_token(struct world *world, const struct office *office)
{
    const struct office *other = &world->leaderships[draw(world, ELECTIONS)];
    uint64_t dice = draw(world, 8);
    if (dice < 4 && office->token) return office->token;
    if (dice < 6 && office->past_count) return office->past[draw(world, office->past_count)].token;
    return other->highest && draw(world, 2) ? other->highest : 1 + draw(world, world->index);
}

static void with_token(struct world *world, struct office *office)
{
    char line[LINE], name = (char)('a' + (office - world->leaderships)), to[40];
    uint64_t token = some_token(world, office), dice = draw(world, 100);
    int size = snprintf(line, sizeof line, "name=%c token=%llu", name, (unsigned long long)token);
    world->index++;
    if (dice < 50) {
        model_resign(world, office, token);
        run(world, "election.resign", line);
    } else if (dice < 75) {
        char value = (char)('0' + draw(world, 3));
        bool leads = token == office->token;
        expect(world, world->index, leads ? OUTCOME_OK : OUTCOME_NOT_LEADER);
        if (leads && office->leader.value != value) {
            office->leader.value = value;
            changes(world, ELECTION_PROCLAIMED, office, token);
        }
        snprintf(line + size, sizeof line - (size_t)size, " value=%c", value);
        run(world, "election.proclaim", line);
    } else {
        size_t which = draw(world, LEASES);
        char who = draw(world, 2) ? (char)('p' + which) : '\0';
        snprintf(to, sizeof to, "L%llx", (unsigned long long)world->leases[which]);
        snprintf(line + size, sizeof line - (size_t)size, " to=%.*s", who ? 1 : 40, who ? &who : to);
        model_transfer(world, office, token, who, world->leases[which]);
        run(world, "election.transfer", line);
    }
}

static void break_term(struct world *world, struct office *office)
{
    char line[LINE];
    world->index++;
    expect(world, world->index, office->token ? OUTCOME_OK : OUTCOME_NOBODY_LEADS);
    if (office->token) end(world, office, END_BROKEN);
    advance(world, office);
    snprintf(line, sizeof line, "name=%c", (char)('a' + (office - world->leaderships)));
    run(world, "election.break", line);
}

static void replace_lease(struct world *world, uint64_t lease)
{
    for (size_t i = 0; i < LEASES; i++)
        if (world->leases[i] == lease) make_lease(world, i);
}

static void expire_some(struct world *world)
{
    struct lease_expire_item items[3];
    struct lease_expire_args args = {1, {items, 0}};
    struct lease_row row;
    uint64_t ended[3];
    size_t count = 0;
    for (uint64_t from = 0; args.items.count < 3 && lease_next(world->rows, &world->kept, from, &row);
         from = row.id) {
        if (row.kind == LEASE_SESSION || draw(world, 3)) continue;
        bool touched_since = draw(world, 5) == 0;
        items[args.items.count++] =
            (struct lease_expire_item){row.id, touched_since ? row.generation + 1 : row.generation};
        if (!touched_since) ended[count++] = row.id;
    }
    world->index++;
    expect(world, world->index, OUTCOME_OK);
    leases_end(world, ended, count, END_EXPIRED);
    apply_command(world, operation_lease_expire, &args);
    for (size_t i = 0; i < count; i++) replace_lease(world, ended[i]);
}

static void revoke(struct world *world)
{
    char line[LINE];
    uint64_t lease = world->leases[draw(world, LEASES)];
    world->index++;
    expect(world, world->index, OUTCOME_NOTHING);
    leases_end(world, &lease, 1, END_REVOKED);
    snprintf(line, sizeof line, "id=L%llx", (unsigned long long)lease);
    run(world, "lease.revoke", line);
    replace_lease(world, lease);
}

static void cancel(struct world *world)
{
    const struct office *office = &world->leaderships[draw(world, ELECTIONS)];
    struct wait_cancel_args args = {1 + draw(world, world->index),
                                    draw(world, 2) ? END_TIMEOUT : END_CLIENT_GONE, false};
    if (office->count && draw(world, 4)) args.index = office->queue[draw(world, office->count)].answer;
    world->index++;
    expect(world, world->index, OUTCOME_OK);
    if (args.index) model_cancel(world, args.index, (enum end_reason)args.reason);
    apply_command(world, operation_wait_cancel, &args);
}

static void take_some(struct world *world)
{
    const struct offered *offer = &world->offers[draw(world, 4)];
    struct wait_take_args args = {offer->index ? offer->index : 1 + draw(world, world->index)};
    struct offered *taken = offer_to(world, args.index);
    world->index++;
    expect(world, world->index, OUTCOME_OK);
    if (taken) take(world, taken);
    apply_command(world, operation_wait_take, &args);
}

static void step(struct world *world)
{
    struct office *office = &world->leaderships[draw(world, ELECTIONS)];
    uint64_t dice = draw(world, 100);
    if (world->level > 1 && draw(world, 8) == 0)
        take_some(world);
    else if (dice < 45)
        campaign(world, office);
    else if (dice < 75)
        with_token(world, office);
    else if (dice < 83)
        expire_some(world);
    else if (dice < 86)
        revoke(world);
    else if (dice < 96)
        cancel(world);
    else if (dice < 99)
        break_term(world, office);
    else
        open_session(world);
}

static void rows_and_model_agree_in_any_order(void **state)
{
    (void)state;
    size_t elected = 0, transferred = 0, broken_off = 0, session_over = 0;
    size_t taken = 0, taken_back = 0, came_back = 0;
    const size_t lives = RANDOM_LIVES(SEEDS);
    for (uint64_t seed = 1; seed <= lives; seed++) {
        struct world *world = test_calloc(1, sizeof *world);
        world->rows = rows_memory_begun();
        world->random = seed;
        world->level = 1 + seed % 2;
        level_begin(world->rows, world->level);
        world->time_ms = 1000000;
        open_session(world);
        for (size_t i = 0; i < LEASES; i++) make_lease(world, i);
        while (world->index < STEPS) {
            step(world);
            if (!draw(world, 3)) world->index++; /* entries of others */
        }
        elected += world->elected;
        transferred += world->transferred;
        broken_off += world->broken_off;
        session_over += world->session_over;
        taken += world->taken;
        taken_back += world->taken_back;
        came_back += world->came_back;
        rows_memory_free(world->rows);
        arena_free(&world->arena);
        arena_free(&world->kept);
        test_free(world);
    }
    assert_true(elected / 10 > lives && transferred > lives && broken_off > lives &&
                session_over > lives / 2);
    assert_true(taken > lives && taken_back > lives / 4 && came_back > lives / 8);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(rows_and_model_agree_in_any_order)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
