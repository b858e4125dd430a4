// links: api lib support
/* A client that controls many identities cannot displace the audit entries of other clients. */
#include "coord/journal/journal_rows.h"
#include "tests/unit/access/access_world.h"
#include "tests/unit/access/jwt_world.h"

#define MANAGE_ALL "{'path':'*','may':['manage']}"

/* Each flooding identity leaves one entry of this weight, so that few of them fill a history. The victim's
 * entries together weigh more than that, which makes them the heaviest pair of identity and operation. */
enum { FLOOD_WEIGHT = 1000, FLOODERS = JOURNAL_KEPT / FLOOD_WEIGHT + 1, VICTIM_ENTRIES = 2 };

/* Performs an action, and then records its entry once more with large arguments. */
static void act(struct coord_world *world, const struct caller *caller)
{
    static uint8_t text[(FLOOD_WEIGHT - 1) * 1024];
    struct apply apply;
    struct journal_entry entry;
    EXPECT(OUTCOME_OK, caller, "policy.put", "{'name':'empty','rules':[]}");
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    journal_load(&apply, HISTORY_CONTROL, journal_number_before(world->rows, HISTORY_CONTROL, UINT64_MAX),
                 &entry);
    memset(text, 'x', sizeof text);
    text[0] = text[sizeof text - 1] = '"';
    entry.arguments = slice_of(text, sizeof text);
    journal_add(&apply, &entry);
    arena_reset(&world->arena);
}

static size_t count_entries(struct coord_world *world, const char *by)
{
    struct apply apply;
    struct journal_entry entry;
    size_t count = 0;
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    for (uint64_t number = UINT64_MAX;
         (number = journal_number_before(world->rows, HISTORY_CONTROL, number));) {
        journal_load(&apply, HISTORY_CONTROL, number, &entry);
        count += slice_is(entry.by, by) && entry.arguments.size > 1024;
        arena_reset(&world->arena);
    }
    return count;
}

/* The result is valid until the next call. */
static const struct caller *jwt_of(struct coord_world *world, const char *audience, unsigned subject)
{
    static uint8_t proof[2000];
    static struct caller caller;
    struct apply apply;
    char claims[200];
    snprintf(claims, sizeof claims, "{'iss':'idp','aud':'%s','sub':'%u','exp':1700000060}", audience,
             subject);
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    struct issuer_verdict verdict =
        issuer_verify(&apply, make_jwt(HEADER, claims, "one"), 0, jwt_signature_is_valid);
    assert_null(verdict.refusal);
    memcpy(proof, verdict.proof.data, verdict.proof.size);
    caller = (struct caller){.kind = CALLER_JWT, .key = {proof, verdict.proof.size}};
    return &caller;
}

static void add_issuer(struct coord_world *world, const struct caller *caller, const char *name)
{
    EXPECT(OUTCOME_OK, caller, "issuer.put", ISSUER("%s", "%s", KEY("one"), BINDING("{'sub':'*'}", "lead")),
           name, name);
}

static void begin(struct coord_world *world)
{
    add_user(world, "victim", 1, 0, MANAGE_ALL);
    add_user(world, "lead", 2, 0, MANAGE_ALL);
    add_issuer(world, ADMIN, "ci");
    for (int i = 0; i < VICTIM_ENTRIES; i++) act(world, TOKEN(1));
}

static void the_subjects_of_an_issuer_share_an_account(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    for (unsigned i = 0; i < FLOODERS; i++) act(world, jwt_of(world, "ci", i));
    assert_int_equal(count_entries(world, "victim"), VICTIM_ENTRIES);
}

static void one_subject_does_not_displace_another(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    act(world, jwt_of(world, "ci", 1));
    for (unsigned i = 0; i < FLOODERS; i++) act(world, jwt_of(world, "ci", 2));
    assert_int_equal(count_entries(world, "jwt:ci:1"), 1);
}

/* Each token is created by the previous one, which is then deleted. */
static void delegated_tokens_share_the_account_of_their_root(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    for (unsigned i = 3; i < 3 + FLOODERS; i++) {
        world->secret = secret(i);
        EXPECT(OUTCOME_CREATED, TOKEN(i - 1), "token.create", "{'name':'t%u','policies':['lead']}", i);
        SEND(TOKEN(i), "token.delete", "{'name':'t%u'}", i - 1);
        act(world, TOKEN(i));
    }
    assert_int_equal(count_entries(world, "victim"), VICTIM_ENTRIES);
}

static void delegated_issuers_share_the_account_of_their_root(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    for (unsigned i = 0; i < FLOODERS; i++) {
        char name[20];
        snprintf(name, sizeof name, "i%u", i);
        add_issuer(world, TOKEN(2), name);
        act(world, jwt_of(world, name, 1));
        EXPECT(OUTCOME_NOTHING, jwt_of(world, name, 1), "issuer.delete", "{'name':'%s'}", name);
    }
    assert_int_equal(count_entries(world, "victim"), VICTIM_ENTRIES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(the_subjects_of_an_issuer_share_an_account),
        COORD_TEST(one_subject_does_not_displace_another),
        COORD_TEST(delegated_tokens_share_the_account_of_their_root),
        COORD_TEST(delegated_issuers_share_the_account_of_their_root),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
