// links: api lib support
/* Issuers in the state machine: which JWTs they accept, who may change them, and when a JWT's rights end. */
#include "tests/unit/cmocka_all.h"
#include "coord/grant/former.h"
#include "tests/unit/access/jwt_world.h"

#define EVERYONE(policy) BINDING("{'sub':'*'}", policy)

static const struct caller admin = {.kind = CALLER_ADMIN};
static const uint8_t digests[2][ACCESS_DIGEST_SIZE] = {{1}, {2}};
static const struct caller lead = {.kind = CALLER_TOKEN, .key = {digests[0], ACCESS_DIGEST_SIZE}},
                           visitor = {.kind = CALLER_TOKEN, .key = {digests[1], ACCESS_DIGEST_SIZE}};
static struct caller client; /* the caller of the latest JWT that was accepted */

static void put(struct coord_world *world, const char *issuer)
{
    assert_int_equal(run_as(world, &admin, "issuer.put", issuer), OUTCOME_OK);
}

static void begin(struct coord_world *world)
{
    run_as(world, NULL, "auth.begin", "{}");
    run_as(world, &admin, "policy.put", "{'name':'locks','rules':[{'path':'/locks/*','may':['use']}]}");
    run_as(world, &admin, "policy.put", "{'name':'keys','rules':[{'path':'/kv/*','may':['use']}]}");
    put(world, ISSUER("ci", "coordd", KEY("one"), EVERYONE("locks")));
}

/* Returns the refusal, or "" after setting `client`. */
static const char *present(struct coord_world *world, const char *header, const char *claims,
                           const char *signature)
{
    static uint8_t proof[2000];
    struct apply apply;
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    struct issuer_verdict verdict =
        issuer_verify(&apply, make_jwt(header, claims, signature), NULL, jwt_signature_is_valid);
    if (verdict.refusal) return verdict.refusal;
    memcpy(proof, verdict.proof.data, verdict.proof.size);
    client = (struct caller){.kind = CALLER_JWT, .key = {proof, verdict.proof.size}};
    return "";
}

static void assert_me(struct coord_world *world, const char *part)
{
    run_as(world, &client, "auth.me", "{}");
    if (!coord_world_says(world, double_quoted(part))) fail_msg("%s lacks %s", world->answer.data, part);
}

static void each_refusal_names_its_cause(void **state)
{
    static const char *const cases[][4] = {
        {HEADER, "{'iss':'idp/','aud':'coordd','sub':'ann','exp':1700000060}", "one", "(iss)"},
        {HEADER, "{'iss':'idp','aud':['coord','coordd2'],'sub':'ann','exp':1700000060}", "one", "(aud)"},
        {HEADER, "{'iss':'idp','aud':'coordd','sub':'ann','exp':1700000000}", "one", "expired"},
        {HEADER, CLAIMS(",'nbf':1700000006"), "one", "(nbf)"},
        {HEADER, CLAIMS(""), "two", "signature"},
        {"{'alg':'EdDSA','kid':'two'}", CLAIMS(""), "one", "(kid)"},
        {"{'alg':'RS256','kid':'one'}", CLAIMS(""), "one", "(alg)"}};
    begin(*state);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (!strstr(present(*state, cases[i][0], cases[i][1], cases[i][2]), cases[i][3]))
            fail_msg("%s is not refused for %s", cases[i][1], cases[i][3]);
    assert_string_equal(present(*state, HEADER, CLAIMS(",'nbf':1700000005"), "one"), "");
}

static void a_jwt_without_a_key_id_costs_at_most_four_checks(void **state)
{
    begin(*state);
    put(*state, ISSUER("ci", "coordd", KEY("a") "," KEY("b"), ));
    assert_string_equal(present(*state, "{'alg':'EdDSA'}", CLAIMS(""), "a"), "");
    assert_string_equal(present(*state, "{'alg':'EdDSA'}", CLAIMS(""), "b"), "");
    put(*state, ISSUER("ci", "coordd", KEY("a") "," KEY("b") "," KEY("c") "," KEY("d") "," KEY("e"), ));
    signature_checks = 0;
    assert_non_null(strstr(present(*state, "{'alg':'EdDSA'}", CLAIMS(""), "forged"), "more than 4 keys"));
    assert_int_equal(signature_checks, 4);
}

static void a_jwt_has_the_current_policies_of_its_bindings(void **state)
{
    begin(*state);
    put(*state,
        ISSUER("ci", "coordd", KEY("one"),
               EVERYONE("locks") "," BINDING("{'team':'a'}", "keys") "," BINDING("{'sub':'ann'}", "locks")));
    present(*state, HEADER, CLAIMS(",'team':'b'"), "one");
    assert_me(*state, "'identity':'jwt:ci:ann'");
    assert_me(*state, "'policies':['locks']");
    present(*state, HEADER, CLAIMS(",'team':'a'"), "one");
    assert_me(*state, "'policies':['locks','keys']");
    put(*state, ISSUER("ci", "coordd", KEY("one"),
                       BINDING("{'team':'b'}", "keys") "," BINDING("{'team': 'a'}", "locks")));
    assert_me(*state, "'policies':['locks']");
    put(*state, ISSUER("ci", "other", KEY("one"), BINDING("{'team':'a'}", "locks")));
    assert_int_equal(run_as(*state, &client, "auth.me", "{}"), OUTCOME_UNAUTHENTICATED);
}

static void a_newer_issuer_cannot_capture_the_jwts_of_an_older_one(void **state)
{
    begin(*state);
    assert_int_equal(run_as(*state, &admin, "issuer.put", ISSUER("a", "coordd", KEY("one"), )),
                     OUTCOME_ISSUER_CONFLICT);
    put(*state, ISSUER("a", "vault", KEY("one"), ));
    put(*state, ISSUER("ci", "coordd", KEY("one"), ));
    present(*state, HEADER, "{'iss':'idp','aud':['vault','coordd'],'sub':'ann','exp':1700000060}", "one");
    assert_me(*state, "jwt:ci:ann");
    assert_int_equal(run_as(*state, &admin, "issuer.delete", "{'name':'ci'}"), OUTCOME_NOTHING);
    put(*state, ISSUER("a", "coordd", KEY("one"), ));
}

static void an_invalid_issuer_changes_nothing(void **state)
{
    static const char *const cases[][2] = {
        {ISSUER("ci:x", "x", KEY("one"), ), "colon"},
        {ISSUER("ci", "coordd", "{'kty':'EC'}", ), "no usable key"},
        {ISSUER("ci", "coordd", KEY("two"), EVERYONE("locks") "," BINDING("{}", "keys")),
         "bindings[1].claims"},
        {ISSUER("ci", "coordd", KEY("two"), EVERYONE("locks") "," EVERYONE("keys")), "repeats"},
        {ISSUER("ci", "coordd", KEY("two"), EVERYONE("missing")), "missing"}};
    struct coord_world *world = *state;
    begin(world);
    uint64_t digest = rows_digest(world->rows);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_not_equal(run_as(world, &admin, "issuer.put", cases[i][0]), OUTCOME_OK);
        if (!coord_world_says(world, cases[i][1])) fail_msg("%s", world->answer.data);
        assert_int_equal(rows_digest(world->rows), digest);
    }
}

static void tokens_and_jwts_never_share_a_name(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, ISSUER_LEVEL - 1);
    world->secret = lead.key;
    assert_int_equal(run_as(world, &admin, "token.create", "{'name':'jwt:old:ann'}"), OUTCOME_CREATED);
    level_begin(world->rows, ISSUER_LEVEL);
    begin(world);
    assert_int_equal(run_as(world, &admin, "issuer.put", ISSUER("old", "x", KEY("one"), )),
                     OUTCOME_ISSUER_CONFLICT);
    world->secret = visitor.key;
    assert_int_equal(run_as(world, &admin, "token.create", "{'name':'jwt:ci:ann'}"), OUTCOME_SENSELESS);
}

static void nobody_grants_more_than_they_have_through_an_issuer(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    run_as(world, &admin, "policy.put",
           "{'name':'lead','rules':[{'path':'/auth/issuers/ci','may':['manage']}]}");
    world->secret = lead.key;
    run_as(world, &admin, "token.create", "{'name':'lead','policies':['lead','keys']}");
    world->secret = visitor.key;
    run_as(world, &admin, "token.create", "{'name':'visitor','policies':['lead','keys'],'ttl':'1h'}");
    /* The binding is unchanged, but the new key would let the lead sign for it. */
    assert_int_equal(
        run_as(world, &lead, "issuer.put", ISSUER("ci", "coordd", KEY("own"), EVERYONE("locks"))),
        OUTCOME_FORBIDDEN);
    assert_int_equal(run_as(world, &lead, "issuer.put", ISSUER("other", "x", KEY("own"), EVERYONE("keys"))),
                     OUTCOME_FORBIDDEN);
    const char *allowed =
        ISSUER("ci", "coordd", KEY("one"), EVERYONE("keys") "," BINDING("{'sub':'ann'}", "lead"));
    assert_int_equal(run_as(world, &visitor, "issuer.put", allowed), OUTCOME_FORBIDDEN);
    assert_int_equal(run_as(world, &lead, "issuer.put", allowed), OUTCOME_OK);
    present(world, HEADER, CLAIMS(""), "one");
    assert_int_equal(run_as(world, &client, "issuer.put", allowed), OUTCOME_FORBIDDEN);
    assert_true(coord_world_says(world, "expires"));
}

static void a_jwt_expires_by_the_time_of_day(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    present(world, HEADER, CLAIMS(""), "one");
    run_as(world, NULL, "clock.set", "{'time':1700000059}");
    world->time_ms += 999;
    assert_int_equal(run_as(world, &client, "lock.acquire", "{'name':'a'}"), OUTCOME_CREATED);
    world->time_ms++;
    assert_int_equal(run_as(world, &client, "lock.acquire", "{'name':'b'}"), OUTCOME_UNAUTHENTICATED);
    assert_true(coord_world_says(world, "the JWT has expired"));
}

static void a_token_that_a_jwt_creates_expires_with_it(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    run_as(world, &admin, "policy.put",
           "{'name':'locks','rules':[{'path':'/auth/tokens/*','may':['manage']}]}");
    present(world, HEADER, CLAIMS(""), "one");
    run_as(world, NULL, "clock.set", "{'time':1700000030}");
    world->secret = lead.key;
    assert_int_equal(run_as(world, &client, "token.create", "{'name':'t','ttl':'31s'}"), OUTCOME_FORBIDDEN);
    assert_int_equal(run_as(world, &client, "token.create", "{'name':'t','ttl':'30s'}"), OUTCOME_CREATED);
}

/* Returns the number after that field name in the latest response. */
static unsigned long long number_after(const struct coord_world *world, const char *prefix, int base)
{
    const char *at = strstr((const char *)world->answer.data, prefix);
    assert_non_null(at);
    return strtoull(at + strlen(prefix), NULL, base);
}

/* A client with a JWT leaves a waiting request, an on_expire action and a schedule behind. */
static void assert_later_work(struct coord_world *world, uint64_t delay_ms, const char *operation,
                              const char *change, enum outcome wait_outcome)
{
    char json[200];
    bool done = wait_outcome == OUTCOME_CREATED;
    begin(world);
    run_as(world, &admin, "policy.put", "{'name':'locks','rules':[{'path':'*','may':['use','manage']}]}");
    present(world, HEADER, CLAIMS(""), "one");
    run_as(world, &admin, "lock.acquire", "{'name':'a','ttl':'1h'}");
    assert_int_equal(run_as(world, &client, "lock.acquire", "{'name':'a','wait':'5m'}"), 0);
    assert_int_equal(run_as(world, &client, "schedule.put", "{'schedule':'s','queue':'q','every':'30s'}"),
                     OUTCOME_CREATED);
    run_as(world, &client, "lease.create",
           "{'ttl':'10s','on_expire':[{'op':'kv.put','key':'k','value':'v'}]}");
    snprintf(json, sizeof json, "{'term':1,'items':[{'lease':'L%llx','generation':%llu}]}",
             number_after(world, "\"lease\":\"L", 16), (unsigned long long)world->index);
    if (operation) assert_in_range(run_as(world, &admin, operation, change), OUTCOME_OK, OUTCOME_NOTHING);
    world->time_ms += delay_ms;

    run_as(world, &admin, "lock.break", "{'name':'a'}");
    assert_int_equal(world->other_outcome, wait_outcome);
    run_as(world, NULL, "lease.expire", json);
    run_as(world, &admin, "lease.list", "{}");
    assert_false(coord_world_says(world, "\"ttl_ms\":10000"));
    assert_int_equal(run_as(world, &admin, "kv.get", "{'key':'k'}"),
                     done ? OUTCOME_OK : OUTCOME_KEY_NOT_FOUND);
    run_as(world, NULL, "due", "{}");
    run_as(world, &admin, "schedule.get", "{'schedule':'s'}");
    assert_int_equal(number_after(world, "\"refused\":", 10) == 0, done);
}

static void later_work_needs_a_jwt_that_is_still_valid(void **state)
{
    static const struct {
        uint64_t delay_ms;
        const char *operation, *change;
        enum outcome outcome;
    } cases[] = {
        {59999, "issuer.put", ISSUER("ci", "coordd", KEY("two") "," KEY("one"), EVERYONE("locks")),
         OUTCOME_CREATED},
        {60000, NULL, NULL, OUTCOME_UNAUTHENTICATED},
        {59999, "issuer.delete", "{'name':'ci'}", OUTCOME_UNAUTHENTICATED},
        {59999, "issuer.put", ISSUER("ci", "coordd", KEY("two"), EVERYONE("locks")), OUTCOME_UNAUTHENTICATED},
        {59999, "issuer.put", ISSUER("ci", "coordd", KEY("one"), ), OUTCOME_FORBIDDEN}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        coord_world_tear_down(state);
        coord_world_set_up(state);
        assert_later_work(*state, cases[i].delay_ms, cases[i].operation, cases[i].change, cases[i].outcome);
    }
}

/* Returns whether a member that joined with a JWT succeeds the leader after that JWT has expired. */
static bool member_takes_over(struct coord_world *world, const char *issuer)
{
    begin(world);
    run_as(world, &admin, "policy.put", "{'name':'locks','rules':[{'path':'/groups/g','may':['use']}]}");
    run_as(world, &admin, "group.put", "{'group':'g','leader':true}");
    run_as(world, &admin, "group.join", "{'group':'g','id':'first'}");
    present(world, HEADER, CLAIMS(""), "one");
    assert_int_equal(run_as(world, &client, "group.join", "{'group':'g','id':'ann'}"), OUTCOME_CREATED);
    put(world, issuer);
    run_as(world, NULL, "clock.set", "{'time':1700000061}");
    run_as(world, &admin, "group.leave", "{'group':'g','id':'first','force':true}");
    world->time_ms += 1000;
    run_as(world, NULL, "due", "{}");
    assert_int_equal(run_as(world, &admin, "group.get", "{'group':'g'}"), OUTCOME_OK);
    return coord_world_says(world, "\"leader\":\"ann\"");
}

static void a_group_member_outlives_its_jwt_and_the_signing_key(void **state)
{
    assert_true(member_takes_over(*state, ISSUER("ci", "coordd", KEY("two"), EVERYONE("locks"))));
}

static void a_group_member_needs_the_bindings_of_its_jwt(void **state)
{
    assert_false(member_takes_over(*state, ISSUER("ci", "coordd", KEY("one"), EVERYONE("keys"))));
}

#define READERS BINDING("{'scope':'read'}", "locks")
#define SPIFFE_KEY "{'kty':'OKP','crv':'Ed25519','x':'" BYTES_32 "','kid':'two','use':'jwt-svid'}"

static void assert_policies_of_scopes(struct coord_world *world, const char *policies)
{
    assert_string_equal(present(world, HEADER, CLAIMS(",'scope':'read write'"), "one"), "");
    assert_me(world, policies);
}

static void a_binding_from_level_5_matches_a_list_of_scopes_only_on_request(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, ISSUER_LEVEL);
    begin(world);
    put(world, ISSUER("ci", "coordd", KEY("one"), READERS));
    assert_policies_of_scopes(world, "'policies':[]");
    level_begin(world->rows, ISSUER_LEVEL + 1);
    assert_policies_of_scopes(world, "'policies':[]");
    run_as(world, &admin, "issuer.get", "{'name':'ci'}");
    assert_true(coord_world_says(world, "\"scope_match\":\"exact\""));
    for (int i = 0; i < 2; i++) {
        put(world, ISSUER("ci", "coordd", KEY("one"), BINDING("{'scope':'write'}", "keys") "," READERS));
        assert_policies_of_scopes(world, "'policies':['keys']");
    }
    put(world, ISSUER("ci", "coordd", KEY("one"), BINDING("{'scope':'read'},'scope_match':'list'", "locks")));
    assert_policies_of_scopes(world, "'policies':['locks']");
    put(world,
        ISSUER("ci", "coordd", KEY("one"), BINDING("{'scope':'read'},'scope_match':'exact'", "locks")));
    assert_me(world, "'policies':[]"); /* The earlier proof has lost the binding too. */
}

static void a_key_that_level_5_ignored_is_used_after_the_next_put(void **state)
{
    struct coord_world *world = *state;
    const char *issuer = ISSUER("ci", "coordd", KEY("one") "," SPIFFE_KEY, EVERYONE("locks"));
    level_begin(world->rows, ISSUER_LEVEL);
    begin(world);
    put(world, issuer);
    present(world, HEADER, CLAIMS(""), "one");
    level_begin(world->rows, ISSUER_LEVEL + 1);
    run_as(world, &admin, "issuer.get", "{'name':'ci'}");
    assert_true(coord_world_says(world, "excludes verifying"));
    assert_non_null(strstr(present(world, "{'alg':'EdDSA','kid':'two'}", CLAIMS(""), "two"), "(kid)"));
    put(world, issuer);
    assert_me(world, "'policies':['locks']"); /* A proof from level 5 stays valid. */
    assert_string_equal(present(world, "{'alg':'EdDSA','kid':'two'}", CLAIMS(""), "two"), "");
}

static void a_proof_is_not_valid_for_another_key_or_binding_with_the_same_id(void **state)
{
    struct coord_world *world = *state;
    begin(world);
    present(world, HEADER, CLAIMS(""), "one");
    struct key binding = first_part(world, "ci", ISSUER_BINDING), key = first_part(world, "ci", ISSUER_KEY);
    put(world, ISSUER("ci", "coordd", KEY("one"), BINDING("{'sub':'root'}", "keys")));
    move_first_part(world, "ci", ISSUER_BINDING, binding);
    assert_me(world, "'policies':[]");
    put(world, ISSUER("ci", "coordd", KEY("two"), ));
    move_first_part(world, "ci", ISSUER_KEY, key);
    assert_int_equal(run_as(world, &client, "auth.me", "{}"), OUTCOME_UNAUTHENTICATED);
}

int main(void)
{
    former_default = ASSUME_DEAD; /* These cases are about what follows the end of a grant. */
    const struct CMUnitTest tests[] = {
        COORD_TEST(each_refusal_names_its_cause),
        COORD_TEST(a_jwt_without_a_key_id_costs_at_most_four_checks),
        COORD_TEST(a_jwt_has_the_current_policies_of_its_bindings),
        COORD_TEST(a_newer_issuer_cannot_capture_the_jwts_of_an_older_one),
        COORD_TEST(an_invalid_issuer_changes_nothing),
        COORD_TEST(tokens_and_jwts_never_share_a_name),
        COORD_TEST(nobody_grants_more_than_they_have_through_an_issuer),
        COORD_TEST(a_jwt_expires_by_the_time_of_day),
        COORD_TEST(a_token_that_a_jwt_creates_expires_with_it),
        COORD_TEST(a_group_member_outlives_its_jwt_and_the_signing_key),
        COORD_TEST(a_group_member_needs_the_bindings_of_its_jwt),
        COORD_TEST(later_work_needs_a_jwt_that_is_still_valid),
        COORD_TEST(a_binding_from_level_5_matches_a_list_of_scopes_only_on_request),
        COORD_TEST(a_key_that_level_5_ignored_is_used_after_the_next_put),
        COORD_TEST(a_proof_is_not_valid_for_another_key_or_binding_with_the_same_id),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
