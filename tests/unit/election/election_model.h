/* The model beside which test_election_random.c holds elections: who leads, who waits in which order, the
 * terms that ended, what was offered and not taken yet. It knows no rows. Of one test program, so all is
 * static. */
#ifndef COORDD_TESTS_UNIT_ELECTION_ELECTION_MODEL_H
#define COORDD_TESTS_UNIT_ELECTION_ELECTION_MODEL_H

#include "coord/coord.h"
#include "coord/primitive/election/election.h"
#include "tests/unit/cmocka_all.h"

enum { SEEDS = 300, STEPS = 400, ELECTIONS = 3, LEASES = 5, BUSY = 64, LINE = 200 };

struct standing {
    uint64_t lease, priority, arrived, answer; /* lease 0: waits on the session; answer 0: nobody listens */
    char who, value;
};

struct office {
    struct standing leader;
    uint64_t token, highest;                    /* token 0: nobody leads */
    struct standing queue[STEPS], left[LEASES]; /* left: by number of the lease; its lease 0: none */
    size_t count;
    struct term_past past[ELECTION_HISTORY];
    size_t past_count;
};

struct expected {
    uint64_t index;
    enum outcome outcome;
};
/* Of an election to a request that waited. */
struct offered {
    uint64_t index, token; /* index 0: none */
    struct office *office;
};
struct change {
    enum election_event kind;
    char election;
    uint64_t token;
};

struct world {
    struct rows *rows;
    struct arena arena, kept;
    uint64_t index, random, time_ms, session, level;
    uint64_t leases[LEASES];
    struct office leaderships[ELECTIONS];
    struct expected told[BUSY]; /* what the model expects of the command under way */
    struct change changes[BUSY];
    size_t grant_delivery_count, change_count;
    struct offered offers[BUSY];
    size_t elected, transferred, broken_off, session_over, taken, taken_back, came_back; /* seen at all */
};

static uint64_t draw(struct world *world, uint64_t below)
{
    world->random = world->random * 6364136223846793005u + 1442695040888963407u;
    return (world->random >> 33) % below;
}

/* --- the model --- */

static void expect(struct world *world, uint64_t index, enum outcome outcome)
{
    assert_true(world->grant_delivery_count < BUSY);
    world->told[world->grant_delivery_count++] = (struct expected){index, outcome};
}

static void changes(struct world *world, enum election_event kind, const struct office *office,
                    uint64_t token)
{
    assert_true(world->change_count < BUSY);
    world->changes[world->change_count++] =
        (struct change){kind, (char)('a' + (office - world->leaderships)), token};
}

static struct offered *offer_to(struct world *world, uint64_t index)
{
    size_t i = 0;
    while (i < BUSY && world->offers[i].index != index) i++;
    return i < BUSY ? &world->offers[i] : NULL;
}

/* Where a lease would come back to; NULL: it is no client's. */
static struct standing *left_by(struct world *world, struct office *office, uint64_t lease)
{
    for (size_t i = 0; i < LEASES; i++)
        if (world->leases[i] == lease) return &office->left[i];
    return NULL;
}

static void forget_place(struct world *world, struct office *office, uint64_t lease)
{
    struct standing *left = left_by(world, office, lease);
    if (left) left->lease = 0;
}

static void elect(struct world *world, struct office *office, struct standing standing)
{
    if (world->level > 1 && standing.lease && standing.answer != world->index)
        *offer_to(world, 0) = (struct offered){standing.answer, world->index, office};
    forget_place(world, office, standing.lease);
    office->leader = standing;
    office->token = office->highest = world->index;
    changes(world, ELECTION_ELECTED, office, world->index);
    if (standing.answer) expect(world, standing.answer, OUTCOME_CREATED);
    world->elected++;
}

static struct standing leave(struct office *office, size_t place)
{
    struct standing left = office->queue[place];
    office->count--;
    memmove(&office->queue[place], &office->queue[place + 1],
            (office->count - place) * sizeof *office->queue);
    return left;
}

static void advance(struct world *world, struct office *office)
{
    if (!office->token && office->count) elect(world, office, leave(office, 0));
}

static void stand(struct office *office, struct standing standing)
{
    size_t place = 0;
    while (place < office->count && (office->queue[place].priority > standing.priority ||
                                     (office->queue[place].priority == standing.priority &&
                                      office->queue[place].arrived < standing.arrived)))
        place++;
    memmove(&office->queue[place + 1], &office->queue[place],
            (office->count - place) * sizeof *office->queue);
    office->queue[place] = standing;
    office->count++;
}

static void end(struct world *world, struct office *office, enum end_reason reason)
{
    size_t kept = office->past_count < ELECTION_HISTORY ? office->past_count : ELECTION_HISTORY - 1;
    memmove(&office->past[1], &office->past[0], kept * sizeof *office->past);
    office->past[0] = (struct term_past){.token = office->token, .reason = reason};
    office->past_count = kept + 1;
    changes(world, ELECTION_ENDED, office, office->token);
    office->token = 0;
}

static void take(struct world *world, struct offered *offer)
{
    bool stands = offer->token == offer->office->token;
    expect(world, offer->index, stands ? OUTCOME_CREATED : OUTCOME_LEASE_OVER);
    offer->index = 0;
    world->taken += stands;
}

static void take_back(struct world *world, struct offered *offer)
{
    struct office *office = offer->office;
    offer->index = 0;
    if (offer->token != office->token) return;
    end(world, office, END_CLIENT_GONE);
    advance(world, office);
    world->taken_back++;
}

static size_t place_of_lease(const struct office *office, uint64_t lease)
{
    size_t place = 0;
    while (place < office->count && office->queue[place].lease != lease) place++;
    return place;
}

/* Leases that end together: all who are attached to them go, then the next ones lead. */
static void leases_end(struct world *world, const uint64_t *leases, size_t count, enum end_reason reason)
{
    for (size_t e = 0; e < ELECTIONS; e++) {
        struct office *office = &world->leaderships[e];
        for (size_t i = 0; i < count; i++) {
            size_t place = place_of_lease(office, leases[i]);
            forget_place(world, office, leases[i]);
            if (office->token && office->leader.lease == leases[i]) end(world, office, reason);
            if (place == office->count) continue;
            struct standing left = leave(office, place);
            if (left.answer) expect(world, left.answer, OUTCOME_LEASE_OVER);
        }
        advance(world, office);
    }
}

static void session_ends(struct world *world)
{
    for (size_t e = 0; e < ELECTIONS; e++)
        for (size_t place = 0; place < world->leaderships[e].count;) {
            if (world->leaderships[e].queue[place].lease && world->level == 1) {
                place++;
                continue;
            }
            struct standing gone = leave(&world->leaderships[e], place);
            expect(world, gone.answer, OUTCOME_SESSION_OVER);
            if (gone.lease) *left_by(world, &world->leaderships[e], gone.lease) = gone;
            world->session_over++;
        }
    for (size_t i = 0; i < BUSY; i++)
        if (world->offers[i].index) {
            expect(world, world->offers[i].index, OUTCOME_SESSION_OVER);
            take_back(world, &world->offers[i]);
        }
}

/* For the same as before. */
static void come_back(struct world *world, struct office *office, struct standing *standing)
{
    const struct standing *left = left_by(world, office, standing->lease);
    if (!left || !left->lease || left->who != standing->who || left->priority != standing->priority) return;
    standing->arrived = left->arrived;
    if (!standing->value) standing->value = left->value;
    world->came_back++;
}

static void model_campaign(struct world *world, struct office *office, struct standing standing, bool wait)
{
    size_t place = standing.lease ? place_of_lease(office, standing.lease) : office->count;
    if (standing.lease && office->token && office->leader.lease == standing.lease) {
        if (office->leader.who != standing.who) {
            expect(world, world->index, OUTCOME_SENSELESS);
            return;
        }
        struct offered *offer = offer_to(world, office->leader.answer);
        if (office->leader.answer && offer && offer->token == office->token) {
            expect(world, offer->index, OUTCOME_WAIT_BROKEN_OFF);
            offer->index = 0;
        }
        if (standing.value && standing.value != office->leader.value) {
            office->leader.value = standing.value;
            changes(world, ELECTION_PROCLAIMED, office, office->token);
        }
        expect(world, world->index, OUTCOME_OK);
    } else if (place < office->count && office->queue[place].who != standing.who) {
        expect(world, world->index, OUTCOME_SENSELESS);
    } else if (place < office->count && wait) {
        struct standing before = leave(office, place);
        if (before.answer) expect(world, before.answer, OUTCOME_WAIT_BROKEN_OFF);
        if (before.priority == standing.priority) standing.arrived = before.arrived;
        if (!standing.value) standing.value = before.value;
        stand(office, standing);
        world->broken_off++;
    } else if (!office->token || wait) {
        come_back(world, office, &standing);
        if (!office->token) {
            elect(world, office, standing);
        } else {
            forget_place(world, office, standing.lease);
            stand(office, standing);
        }
    } else {
        expect(world, world->index, OUTCOME_ELECTION_HELD);
    }
}

static void model_resign(struct world *world, struct office *office, uint64_t token)
{
    bool leads = token && token == office->token, resigned = false;
    for (size_t i = 0; i < office->past_count; i++)
        resigned |= office->past[i].token == token && office->past[i].reason == END_RELEASED;
    expect(world, world->index, leads || resigned ? OUTCOME_OK : OUTCOME_NOT_LEADER);
    if (leads) end(world, office, END_RELEASED);
    advance(world, office);
}

static void model_transfer(struct world *world, struct office *office, uint64_t token, char who,
                           uint64_t lease)
{
    size_t place = 0;
    while (place < office->count && office->queue[place].who != who) place++;
    if (!who) place = place_of_lease(office, lease);
    if (!token || token != office->token) {
        expect(world, world->index, OUTCOME_NOT_LEADER);
    } else if (place == office->count) {
        expect(world, world->index, OUTCOME_CANDIDATE_NOT_FOUND);
    } else {
        end(world, office, END_TRANSFERRED);
        elect(world, office, leave(office, place));
        expect(world, world->index, OUTCOME_OK);
        world->transferred++;
    }
}

static void model_cancel(struct world *world, uint64_t index, enum end_reason reason)
{
    struct offered *offer = offer_to(world, index);
    if (offer && reason == END_CLIENT_GONE) take_back(world, offer);
    for (size_t e = 0; e < ELECTIONS; e++)
        for (size_t place = 0; place < world->leaderships[e].count; place++) {
            struct standing *waits = &world->leaderships[e].queue[place];
            if (waits->answer != index) continue;
            waits->answer = 0;
            if (reason == END_TIMEOUT) expect(world, index, OUTCOME_ELECTION_HELD);
            if (reason == END_CLIENT_GONE && waits->lease && world->level > 1)
                *left_by(world, &world->leaderships[e], waits->lease) = *waits;
            if (reason == END_TIMEOUT || !waits->lease || world->level > 1)
                leave(&world->leaderships[e], place);
            return;
        }
}

#endif
