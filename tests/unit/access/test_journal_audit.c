// links: api lib support
/* The audit trail records the arguments of actions, and one client cannot displace the entries of others. */
#include "coord/access/access.h"
#include "coord/journal/journal_rows.h"
#include "coord/thresholds.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <stdio.h>

static const struct caller admin = {.kind = CALLER_ADMIN};

static void store(struct coord_world *world, struct journal_entry entry, size_t count)
{
    struct apply apply;
    for (size_t i = 0; i < count; i++) {
        apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
        journal_add(&apply, &entry);
        arena_reset(&world->arena);
    }
}

/* The arguments are a JSON string that gives the entry its weight. */
static struct journal_entry action(const char *by, const char *operation, const char *path, size_t weight)
{
    static uint8_t text[JOURNAL_ARGUMENTS_MAX];
    size_t size = (weight - 1) * 1024 + 2;
    memset(text, 'x', size);
    text[0] = text[size - 1] = '"';
    return (struct journal_entry){.kind = JOURNAL_ACTION,
                                  .path = slice_text(path),
                                  .operation = slice_text(operation),
                                  .by = slice_text(by),
                                  .arguments = slice_of(text, size)};
}

static size_t count_entries(struct coord_world *world, const char *by, const char *operation)
{
    struct apply apply;
    struct journal_entry entry;
    size_t count = 0;
    journal_check(world->rows, &world->arena);
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    for (enum journal_history history = 0; history < HISTORY_COUNT; history++)
        for (uint64_t number = UINT64_MAX; (number = journal_number_before(world->rows, history, number));) {
            journal_load(&apply, history, number, &entry);
            count += slice_is(entry.by, by) && slice_is(entry.operation, operation);
            arena_reset(&world->arena);
        }
    return count;
}

static void a_flood_displaces_only_itself(void **state)
{
    struct coord_world *world = *state;
    store(world, (struct journal_entry){.kind = JOURNAL_DISK, .path = SLICE("/cluster/members/n1")}, 1);
    store(world, action("admin", "token.create", "/auth/tokens/a", 1), 1);
    store(world, action("other", "kv.delete_prefix", "/kv/b/*", 1), 3);
    store(world, action("team", "lock.break", "/locks/a", 1), 1);
    store(world, action("team", "kv.delete_prefix", "/kv/a/*", 100), 150);
    assert_int_equal(count_entries(world, "", ""), 1);
    assert_int_equal(count_entries(world, "admin", "token.create"), 1);
    assert_int_equal(count_entries(world, "other", "kv.delete_prefix"), 3);
    assert_int_equal(count_entries(world, "team", "lock.break"), 1);
    assert_int_equal(count_entries(world, "team", "kv.delete_prefix"), 99);
}

static void many_identities_do_not_displace_the_admin(void **state)
{
    struct coord_world *world = *state;
    char name[600];
    store(world, action("admin", "policy.put", "/auth/policies/a", 100), 5);
    for (int i = 0; i < 120; i++) {
        snprintf(name, sizeof name, "%d%*s", i, i % 2 ? 550 : 1, "x");
        store(world, action(name, "policy.put", "/auth/policies/a", 100), 1);
    }
    assert_int_equal(count_entries(world, "admin", "policy.put"), 5);
}

static void old_entries_go_first_but_only_when_the_history_is_full(void **state)
{
    struct coord_world *world = *state;
    store(world, action("old", "lock.break", "/locks/a", 1), 1);
    world->time_ms += JOURNAL_RETENTION_MS;
    store(world, action("busy", "queue.put", "/queues/a", 1111), 9);
    assert_int_equal(count_entries(world, "old", "lock.break"), 1);
    store(world, action("new", "lock.break", "/locks/a", 1), 1);
    assert_int_equal(count_entries(world, "old", "lock.break"), 0);
    assert_int_equal(count_entries(world, "busy", "queue.put"), 9);
}

static void a_full_journal_of_level_4_continues_at_level_5(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 4);
    store(world, action("before", "lock.break", "/locks/a", 1), JOURNAL_KEPT + 5);
    struct key audit = key_of(KEY_AUDIT);
    struct slice key, value;
    assert_false(rows_seek(world->rows, key_slice(&audit), &key, &value));
    assert_int_equal(coord_world_do(world, "cluster.raise", "{\"level\":5}"), OUTCOME_OK);
    store(world, action("after", "lock.break", "/locks/a", 1), 2);
    store(world, (struct journal_entry){.kind = JOURNAL_DISK, .path = SLICE("/cluster/members/n1")}, 2);
    assert_int_equal(count_entries(world, "before", "lock.break"), JOURNAL_KEPT - 3);
    assert_int_equal(coord_world_ask(world, "journal.list", "{\"kind\":\"action\",\"limit\":3}"), OUTCOME_OK);
    const char *text = (const char *)world->answer.data, *before = strstr(text, "\"by\":\"before\"");
    assert_true(before && strstr(text, "\"by\":\"after\"") < before && strstr(before, "\"arguments\":null"));
}

static void pages_merge_the_histories_and_end_after_large_entries(void **state)
{
    struct coord_world *world = *state;
    store(world, action("first", "policy.put", "/auth/policies/a", 1), 1);
    store(world, action("admin", "policy.put", "/auth/policies/a", 300), 1);
    store(world, action("third", "lock.break", "/locks/a", 1), 1);
    assert_int_equal(coord_world_ask(world, "journal.list", "{}"), OUTCOME_OK);
    assert_true(coord_world_says(world, "third") && coord_world_says(world, "admin"));
    assert_true(!coord_world_says(world, "first") && coord_world_says(world, "\"cursor\":\"2\""));
    assert_int_equal(coord_world_ask(world, "journal.list", "{\"cursor\":\"2\"}"), OUTCOME_OK);
    assert_true(coord_world_says(world, "first") && coord_world_says(world, "\"cursor\":null"));
}

static void a_page_inspects_a_bounded_number_of_entries(void **state)
{
    struct coord_world *world = *state;
    store(world, action("first", "policy.put", "/auth/policies/a", 1), 2);
    store(world, action("other", "lock.break", "/locks/a", 1), thresholds.page_names);
    assert_int_equal(coord_world_ask(world, "journal.list", "{\"path\":\"/auth\",\"since\":1}"), OUTCOME_OK);
    assert_true(!coord_world_says(world, "first") && coord_world_says(world, "\"cursor\":\"3\""));
    assert_int_equal(coord_world_ask(world, "journal.list", "{\"path\":\"/auth\",\"cursor\":\"3\"}"),
                     OUTCOME_OK);
    assert_true(coord_world_says(world, "first") && coord_world_says(world, "\"cursor\":null"));
}

static void expect_arguments(struct coord_world *world, const char *operation, const char *json,
                             const char *expected)
{
    world->caller = &admin;
    assert_in_range(outcome_facts(coord_world_do(world, operation, json))->status, 200, 299);
    assert_int_equal(coord_world_ask(world, "journal.list", "{\"limit\":1}"), OUTCOME_OK);
    if (!coord_world_says(world, expected))
        fail_msg("%.2000s lacks %s", (const char *)world->answer.data, expected);
}

static void arguments_have_the_rights_but_no_secrets_or_payloads(void **state)
{
    struct coord_world *world = *state;
    static const char policy[] =
        "{\"name\":\"p\",\"rules\":[{\"path\":\"/kv/a\",\"may\":[\"read\",\"use\"]}]}";
    world->secret = SLICE("the digest of a secret: 32 bytes");
    expect_arguments(world, "policy.put", policy, policy);
    expect_arguments(world, "token.create", "{\"name\":\"t\",\"policies\":[\"p\"],\"ttl\":\"1h\"}",
                     "\"arguments\":{\"name\":\"t\",\"policies\":[\"p\"],\"ttl\":3600000}}");
    expect_arguments(world, "schedule.put",
                     "{\"schedule\":\"s\",\"queue\":\"q\",\"every\":\"1h\",\"payload\":\"hunter2\"}",
                     "\"every\":3600000");
    assert_false(coord_world_says(world, "hunter2"));
    expect_arguments(world, "queue.put", "{\"queue\":\"q\",\"max_len\":7}", "\"max_len\":7");
    expect_arguments(world, "queue.patch", "{\"queue\":\"q\",\"max_len\":null}",
                     "\"arguments\":{\"queue\":\"q\",\"max_len\":10000000}}");
}

/* Otherwise a client could hide a rule among others that make the entry too large. */
static void the_largest_policy_is_recorded_whole(void **state)
{
    struct coord_world *world = *state;
    static struct access_rule rules[ACCESS_RULES_MAX];
    struct slice verbs[] = {SLICE("operate"), SLICE("operate"), SLICE("operate"), SLICE("operate")};
    const struct operation *put = operation_by_name(SLICE("policy.put"));
    void *args = arena_alloc(&world->arena, put->args->size);
    struct list list = {rules, ACCESS_RULES_MAX};
    uint8_t path[ACCESS_PATHS_MAX / ACCESS_RULES_MAX];
    for (size_t i = 0; i < ACCESS_RULES_MAX; i++)
        rules[i] = (struct access_rule){.path = {path, sizeof path}, .may = {verbs, 4}};
    memcpy((char *)args + record_field(put->args, SLICE("rules"))->offset, &list, sizeof list);
    for (const char *filler = "\"\x01\x7f\xff"; *filler; filler++) {
        memset(path, *filler, sizeof path);
        assert_in_range(journal_arguments(&world->arena, LEVEL_NEWEST, put, args).size, ACCESS_PATHS_MAX,
                        JOURNAL_ARGUMENTS_MAX);
    }
}

static void a_reason_makes_a_write_an_action_from_level_11(void **state)
{
    struct coord_world *world = *state;
    world->caller = &(struct caller){.kind = CALLER_ADMIN, .reason = SLICE("why")};
    for (size_t level = 10; level <= 11; level++) {
        level_begin(world->rows, level);
        assert_int_equal(coord_world_do(world, "counter.set", "{\"name\":\"c\",\"value\":1}"), OUTCOME_OK);
        assert_int_equal(count_entries(world, "admin", "counter.set"), level - 10);
        coord_world_do(world, "lock.acquire", "{\"name\":\"a\",\"ttl\":\"1h\"}");
        assert_int_equal(coord_world_do(world, "lock.break", "{\"name\":\"a\",\"reason\":\" \"}"),
                         OUTCOME_OK);
        assert_int_equal(coord_world_ask(world, "journal.list", "{\"limit\":1}"), OUTCOME_OK);
        assert_true(coord_world_says(world, level == 10 ? "\"reason\":\" \"" : "\"reason\":\"why\""));
    }
    world->caller = NULL;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(a_flood_displaces_only_itself),
        COORD_TEST(many_identities_do_not_displace_the_admin),
        COORD_TEST(old_entries_go_first_but_only_when_the_history_is_full),
        COORD_TEST(a_full_journal_of_level_4_continues_at_level_5),
        COORD_TEST(pages_merge_the_histories_and_end_after_large_entries),
        COORD_TEST(a_page_inspects_a_bounded_number_of_entries),
        COORD_TEST(arguments_have_the_rights_but_no_secrets_or_payloads),
        COORD_TEST(the_largest_policy_is_recorded_whole),
        COORD_TEST(a_reason_makes_a_write_an_action_from_level_11),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
