// links: api lib support
/* The three invariants of access control, over random policies and against an independent model:
 *
 * 1. No caller can grant a right that it does not have.
 * 2. Nothing is granted, delivered or executed for an identity after its right has gone.
 * 3. No request of one team changes the outcome of another team's request on unrelated paths.
 *
 * ACCESS_SEEDS sets the number of seeds. A failure names its seed. */
#include "coord/event.h"
#include "tests/unit/access/access_world.h"

#include <stdlib.h>

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define ANY(array) (array)[draw(COUNT(array))]

enum { READ = 1, USE = 2, MANAGE = 4, OPERATE = 8, RULES = 4, POLICIES = 4, TOKENS = 4, STEPS = 200 };

static uint64_t seed, random_state;

static unsigned draw(size_t below)
{
    random_state = random_state * 6364136223846793005ull + 1442695040888963407ull;
    return (unsigned)((random_state >> 33) % below);
}

#define REQUIRE(condition)                                                                                   \
    do {                                                                                                     \
        if (!(condition)) fail_msg("seed %llu: %s", (ull)seed, #condition);                                  \
    } while (0)

static bool succeeded(enum outcome outcome)
{
    return outcome && outcome_facts(outcome)->status < 300;
}

static void for_each_seed(void (*run)(void))
{
    const char *seeds = getenv("ACCESS_SEEDS");
    rows_memory_copies = true;
    for (seed = 1; seed <= (seeds ? strtoull(seeds, NULL, 10) : 40); seed++) {
        random_state = seed * 0x9e3779b97f4a7c15ull;
        run();
    }
}

/* --- the model --- */

struct policy {
    struct {
        char path[40];
        unsigned may; /* 0: the rule is unused. */
    } rules[RULES];
};
struct token {
    unsigned born, secret; /* The numbers of its first and its current secret; 0: it does not exist. */
    unsigned policies;     /* A bit for each. */
    uint64_t expires_ms;
};
/* Who asked, as something that acts later remembers it. */
struct asker {
    unsigned token, born;
    char path[40];
};

static struct {
    struct coord_world *world;
    struct policy policies[POLICIES];
    struct token tokens[TOKENS];
    unsigned secrets;
    struct asker waits[STEPS * 20], leases[STEPS * 20]; /* by entry index */
    struct asker schedule;
} model;
static struct {
    unsigned granted, denied, served, turned_away, executed, withheld, fired, not_fired;
} seen;

static bool rule_matches(const char *rule, const char *path)
{
    size_t size = strlen(rule);
    if (rule[size - 1] == '*') return strncmp(rule, path, size - 1) == 0;
    return strncmp(rule, path, size) == 0 && (rule[size - 1] == '/' || !path[size] || path[size] == '/');
}

static unsigned policy_rights(const struct policy *policy, const char *path)
{
    unsigned may = 0;
    for (size_t i = 0; i < RULES; i++)
        if (policy->rules[i].may && rule_matches(policy->rules[i].path, path)) may |= policy->rules[i].may;
    return may;
}

static bool is_alive(const struct token *token)
{
    return token->born && (!token->expires_ms || token->expires_ms > model.world->time_ms);
}

static unsigned rights(const struct token *token, const char *path)
{
    unsigned may = 0;
    for (size_t i = 0; is_alive(token) && i < POLICIES; i++)
        if (token->policies >> i & 1) may |= policy_rights(&model.policies[i], path);
    return may;
}

static bool may_use(const struct asker *asker)
{
    const struct token *token = &model.tokens[asker->token];
    return token->born == asker->born && (rights(token, asker->path) & USE);
}

/* --- random changes of rights --- */

static const char *const roots[] = {"/locks/",  "/elections/", "/queues/",    "/once/",
                                    "/limits/", "/counters/",  "/schedules/", "/auth/"};
static const char *const names[] = {"a", "a/x", "ab", "b"};

static struct policy draw_policy(void)
{
    static const char *const endings[] = {"*", "", "a", "a*", "a/", "a/*", "a/x", "ab", "b"};
    static const char *const wide[] = {"*", "/*", "/l*", "/auth", "/auth/*"};
    struct policy policy = {0};
    for (size_t i = 0, count = 1 + draw(RULES); i < count; i++) {
        char *path = policy.rules[i].path;
        bool narrow = draw(3);
        const char *root = narrow ? roots[draw(COUNT(roots) - 1)] : ANY(wide);
        snprintf(path, sizeof policy.rules[i].path, "%s%s", root, narrow ? ANY(endings) : "");
        policy.rules[i].may = draw(2) ? 1 + draw(15) : USE | MANAGE;
    }
    return policy;
}

static const char *rules_json(const struct policy *policy)
{
    static const char *const verbs[] = {"read", "use", "manage", "operate"};
    static char json[1000];
    char *end = json;
    for (size_t i = 0; i < RULES && policy->rules[i].may; i++) {
        end += sprintf(end, "%s{'path':'%s','may':", i ? "," : "", policy->rules[i].path);
        for (unsigned verb = 0, count = 0; verb < 4; verb++)
            if (policy->rules[i].may >> verb & 1)
                end += sprintf(end, "%c'%s'", count++ ? ',' : '[', verbs[verb]);
        end += sprintf(end, "]}");
    }
    *end = 0;
    return json;
}

/* The paths include, for every rule that can be drawn, one that no narrower rule covers. */
static bool has_all_rights_of(const struct token *token, const struct policy *policy)
{
    static const char *const endings[] = {"a", "a/x", "a/z", "ab", "az", "b", "z"};
    static const char *const others[] = {"/cluster", "/latches/z", "/auth"};
    char path[60];
    for (size_t i = 0; i < COUNT(roots) * COUNT(endings); i++) {
        sprintf(path, "%s%s", roots[i / COUNT(endings)], endings[i % COUNT(endings)]);
        if (policy_rights(policy, path) & ~rights(token, path)) return false;
    }
    for (size_t i = 0; i < COUNT(others); i++)
        if (policy_rights(policy, others[i]) & ~rights(token, others[i])) return false;
    return true;
}

/* `by` is NULL for the admin. */
static void put_policy(const struct token *by)
{
    struct coord_world *world = model.world;
    struct policy policy = draw_policy();
    unsigned number = draw(POLICIES);
    bool allowed = !by || ((rights(by, "/auth/policies/p") & MANAGE) && has_all_rights_of(by, &policy));
    bool done = succeeded(SEND(by ? TOKEN(by->secret) : ADMIN, "policy.put", "{'name':'p%u','rules':[%s]}",
                               number, rules_json(&policy)));
    REQUIRE(done == allowed);
    if (done) model.policies[number] = policy;
    if (by) ++*(done ? &seen.granted : &seen.denied);
}

/* Creates a token, or rotates one that exists. The caller receives a secret either way. */
static void issue_secret(const struct token *by, unsigned number)
{
    struct coord_world *world = model.world;
    const struct caller *caller = by ? TOKEN(by->secret) : ADMIN;
    struct token token = model.tokens[number];
    unsigned ttl_ms = 5000 + draw(60000), first = draw(POLICIES), second = draw(POLICIES);
    enum outcome outcome;
    world->secret = secret(token.secret = ++model.secrets);
    token.expires_ms = world->time_ms + ttl_ms;
    if (is_alive(&model.tokens[number])) {
        outcome = SEND(caller, "token.rotate", "{'name':'t%u','grace':0,'ttl':%u}", number, ttl_ms);
    } else {
        token.born = token.secret;
        token.policies = 1u << first | 1u << second;
        outcome = SEND(caller, "token.create", "{'name':'t%u','policies':['p%u','p%u'],'ttl':%u}", number,
                       first, second, ttl_ms);
    }
    bool allowed = !by || ((rights(by, "/auth/tokens/t") & MANAGE) && token.expires_ms <= by->expires_ms);
    for (size_t i = 0; by && i < POLICIES; i++)
        if (token.policies >> i & 1) allowed &= has_all_rights_of(by, &model.policies[i]);
    REQUIRE(succeeded(outcome) == allowed);
    if (!allowed) return;
    if (token.born != token.secret)
        REQUIRE(!succeeded(SEND(TOKEN(model.tokens[number].secret), "auth.me", "{}")));
    model.tokens[number] = token;
}

static void change_rights(void)
{
    struct coord_world *world = model.world;
    const struct token *by = draw(2) ? &ANY(model.tokens) : NULL;
    unsigned number = draw(TOKENS), what = draw(8);
    if (what == 0) {
        SEND(ADMIN, "token.delete", "{'name':'t%u'}", number);
        model.tokens[number].born = 0;
    } else if (what < 4) {
        put_policy(by);
    } else {
        issue_secret(by, number);
    }
}

/* --- work that happens later --- */

static const struct {
    const char *root, *take, *take_json, *free, *free_json;
} kinds[] = {
    {"/locks/", "lock.acquire", "{'name':'%s','wait':'1m'}", "lock.break", "{'name':'%s'}"},
    {"/locks/", "lock.acquire_many", "{'names':['%s'],'wait':'1m'}", "lock.break", "{'name':'%s'}"},
    {"/elections/", "election.campaign", "{'name':'%s','candidate':'c','wait':'1m'}", "election.break",
     "{'name':'%s'}"},
    {"/queues/", "queue.claim", "{'queue':'%s','wait':'1m'}", "queue.enqueue", "{'queue':'%s'}"},
    {"/queues/", "queue.claim_any", "{'queues':['%s'],'wait':'1m'}", "queue.enqueue", "{'queue':'%s'}"},
    {"/once/", "once.begin", "{'name':'%s','wait':'1m'}", "once.fail", "{'name':'%s','token':%llu}"},
    {"/limits/", "limit.take", "{'name':'%s','rate':1,'per':'5s','wait':'1m'}", "limit.get", "{'name':'%s'}"},
};

static struct asker draw_asker(const char *root, const char *name)
{
    struct asker asker = {.token = draw(TOKENS)};
    asker.born = model.tokens[asker.token].born;
    sprintf(asker.path, "%s%s", root, name);
    return asker;
}
#define CALLER_OF(asker) TOKEN(model.tokens[(asker).token].secret)

static void check_waiter(const struct answer *answer)
{
    const struct asker *asker = &model.waits[answer->to_index];
    bool refused = answer->outcome == OUTCOME_FORBIDDEN || answer->outcome == OUTCOME_UNAUTHENTICATED;
    if (!asker->born) return;
    const struct token *token = &model.tokens[asker->token];
    if (token->born == asker->born && token->expires_ms == model.world->time_ms) return; /* Timers tie. */
    REQUIRE(refused != may_use(asker));
    ++*(refused ? &seen.turned_away : &seen.served);
}

static void take_or_free(void)
{
    struct coord_world *world = model.world;
    size_t kind = draw(COUNT(kinds));
    const char *name = names[draw(2)];
    struct asker asker = draw_asker(kinds[kind].root, name);
    if (draw(3) == 0) {
        SEND(ADMIN, "once.get", "{'name':'%s'}", name);
        const char *field = strstr((const char *)world->answer.data, "\"token\":");
        ull token = field ? strtoull(strchr(field, ':') + 1, NULL, 10) : 0;
        SEND(ADMIN, kinds[kind].free, kinds[kind].free_json, name, token ? token : 1);
        return;
    }
    enum outcome outcome = SEND(CALLER_OF(asker), kinds[kind].take, kinds[kind].take_json, name);
    REQUIRE(may_use(&asker) != (outcome == OUTCOME_FORBIDDEN || outcome == OUTCOME_UNAUTHENTICATED));
    if (outcome == WAITS) model.waits[world->index] = asker;
}

static bool last_entry_changed(const char *prefix)
{
    struct coord_world *world = model.world;
    for (const struct event *event = events_next(world->rows, &world->arena, world->index - 1); event;
         event = event->link.next)
        if (slice_starts_with(event->path, slice_text(prefix))) return true;
    return false;
}

static void create_or_expire_lease(void)
{
    struct coord_world *world = model.world;
    const char *name = ANY(names);
    struct asker asker = draw_asker("/counters/", name);
    if (succeeded(
            SEND(CALLER_OF(asker), "lease.create", "{'on_expire':[{'op':'counter.add','name':'%s'}]}", name)))
        model.leases[world->index] = asker;
    for (ull entry = 0; entry + 20 < world->index; entry++) {
        if (!model.leases[entry].born) continue;
        expire_lease(world, entry);
        bool executed = last_entry_changed("/counters/");
        REQUIRE(executed == may_use(&model.leases[entry]));
        ++*(executed ? &seen.executed : &seen.withheld);
        model.leases[entry].born = 0;
    }
}

/* Lets one second pass. Each timer runs at its own time, so that the model and the state agree on expiry. */
static void tick(void)
{
    struct coord_world *world = model.world;
    struct asker asker = draw_asker("/queues/", "b");
    uint64_t until_ms = world->time_ms + 1000, due_ms;
    while ((due_ms = coord_timer_ms(world->rows)) <= until_ms) {
        world->time_ms = due_ms > world->time_ms ? due_ms : world->time_ms;
        SEND(NULL, "due", "{}");
        if (!last_entry_changed("/schedules/") || model.tokens[model.schedule.token].expires_ms == due_ms)
            continue;
        bool fired = last_entry_changed("/queues/b");
        REQUIRE(fired == may_use(&model.schedule));
        ++*(fired ? &seen.fired : &seen.not_fired);
    }
    world->time_ms = until_ms;
    if (draw(4) == 0 && succeeded(SEND(CALLER_OF(asker), "schedule.put",
                                       "{'schedule':'a','queue':'b','every':'2s','overlap':'allow'}")))
        model.schedule = asker;
}

static void run_rights(void)
{
    static void (*const steps[])(void) = {change_rights, change_rights, take_or_free,           take_or_free,
                                          take_or_free,  take_or_free,  create_or_expire_lease, tick};
    memset(&model, 0, sizeof model);
    struct coord_world *world = model.world = coord_world_new();
    world->is_large = true;
    world->on_other = check_waiter;
    SEND(NULL, "auth.begin", "{}");
    for (unsigned i = 0; i < POLICIES; i++) {
        model.policies[i] = draw_policy();
        EXPECT(OUTCOME_OK, ADMIN, "policy.put", "{'name':'p%u','rules':[%s]}", i,
               rules_json(&model.policies[i]));
    }
    for (unsigned i = 0; i < TOKENS; i++) issue_secret(NULL, i);
    for (int step = 0; step < STEPS; step++) {
        ANY(steps)();
        run_deferred(world);
    }
    coord_check(world->rows, &world->arena);
    coord_world_free(world);
}

static void rights_are_neither_exceeded_nor_outlived(void **state)
{
    (void)state;
    for_each_seed(run_rights);
    assert_true(seen.granted && seen.denied && seen.served && seen.turned_away);
    assert_true(seen.executed && seen.withheld && seen.fired && seen.not_fired);
}

/* --- two teams --- */

/* The names of team B begin like those of team A, but no rule of B covers a name of A. */
static const char *const team_names[2][3] = {{"apple", "apple/x", "ap-1"}, {"ap", "ap/x", "apples"}};
static const struct {
    const char *name, *json;
} requests[] = {
    {"kv.put", "{'key':'%s','value':'v','prev':true}"},
    {"kv.put", "{'key':'%s','value':'w'}"},
    {"kv.delete", "{'key':'%s'}"},
    {"kv.delete_prefix", "{'prefix':'%s'}"},
    {"kv.list", "{'limit':1,'from':'%s'}"},
    {"guard.put", "{'prefix':'%s','lock':'l'}"},
    {"guard.put", "{'prefix':'%s/','lock':'l'}"},
    {"guard.delete", "{'prefix':'%s'}"},
    {"lock.acquire", "{'name':'%s'}"},
    {"lock.break", "{'name':'%s'}"},
    {"lock.list", "{'limit':1,'cursor':'%s'}"},
    {"counter.add", "{'name':'%s'}"},
    {"counter.list", "{'limit':1,'cursor':'%s'}"},
    {"lease.create", "{'owner':'%s'}"},
    {"txn", "{'then':[{'op':'counter.add','name':'%s'}]}"},
    {"txn", "{'if':[{'op':'auth.me'}]}"},
};
static unsigned compared_successes;

static void add_team(struct coord_world *worlds[2], unsigned team)
{
    static const char *const team_roots[] = {"/kv/", "/guards/", "/locks/", "/counters/"};
    char rules[3000] = "";
    for (size_t i = 0; i < 3; i++) {
        struct policy policy = {0};
        for (size_t k = 0; k < RULES; k++) {
            sprintf(policy.rules[k].path, "%s%s%s", team_roots[k], team_names[team][i], draw(4) ? "" : "/*");
            policy.rules[k].may = draw(2) ? READ | USE | MANAGE : 1 + draw(7);
        }
        sprintf(strchr(rules, 0), "%s%s", i ? "," : "", rules_json(&policy));
    }
    for (size_t i = 0; i < 2; i++) add_user(worlds[i], team ? "b" : "a", 1 + team, 0, rules);
}

/* Team A shares one world with the requests of team B and of anonymous clients, and has another to itself. It
 * must receive the same responses in both. */
static void run_teams(void)
{
    static const char *const keys[] = {NULL, NULL, "k1", "k2", "k3"};
    struct coord_world *shared = coord_world_new(), *alone = coord_world_new(), *worlds[] = {shared, alone};
    shared->is_large = alone->is_large = true;
    add_team(worlds, 0);
    add_team(worlds, 1);
    for (int step = 0; step < STEPS; step++) {
        size_t request = draw(COUNT(requests));
        const char *operation = requests[request].name, *json = requests[request].json, *key = ANY(keys);
        const char *name = team_names[draw(4) ? step % 2 : 1 - step % 2][draw(3)];
        if (step % 2) {
            if (draw(4))
                send_keyed(shared, draw(4) ? TOKEN(2) : NOBODY, key, operation, json, name);
            else
                send_keyed(shared, TOKEN(2), key, "lease.revoke", "{'id':'L%llx00000'}", (ull)shared->index);
            alone->index = shared->index;
            continue;
        }
        for (size_t i = 0; i < 2; i++) {
            send_keyed(worlds[i], TOKEN(1), key, operation, json, name);
            compared_successes += succeeded(worlds[i]->outcome);
        }
        REQUIRE(shared->outcome == alone->outcome && shared->replayed == alone->replayed);
        REQUIRE(slice_equal(buffer_slice(&shared->answer), buffer_slice(&alone->answer)));
    }
    coord_check(shared->rows, &shared->arena);
    coord_world_free(shared);
    coord_world_free(alone);
}

static void teams_do_not_affect_each_other(void **state)
{
    (void)state;
    for_each_seed(run_teams);
    assert_true(compared_successes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rights_are_neither_exceeded_nor_outlived),
        cmocka_unit_test(teams_do_not_affect_each_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
