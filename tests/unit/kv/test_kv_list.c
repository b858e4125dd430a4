// links: api lib support
/* Lists of keys with separators, in both directions, compared with a brute-force model. Pages end early at
 * random, because the test lowers the number of rows that one request may inspect. */
#include "coord/primitive/kv/kv.h"
#include "coord/thresholds.h"

#include "base/json_read.h"
#include "tests/unit/access/access_world.h"

enum { SEEDS = 12, LISTS = 120, LETTERS = 4, KEYS = 4 + 16 + 64, RULES = 3 };
static const char letters[] = "./0a"; /* The separator and its two neighbors in byte order. */

static char names[KEYS][4], rules[RULES][8];
static bool existed[KEYS], exists[KEYS];
static uint64_t random_state;

static unsigned draw(unsigned below)
{
    random_state = random_state * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(random_state >> 33) % below;
}

static void name_keys_in_order(void)
{
    size_t count = 0;
    for (size_t a = 0; a < LETTERS; a++) {
        sprintf(names[count++], "%c", letters[a]);
        for (size_t b = 0; b < LETTERS; b++) {
            sprintf(names[count++], "%c%c", letters[a], letters[b]);
            for (size_t c = 0; c < LETTERS; c++)
                sprintf(names[count++], "%c%c%c", letters[a], letters[b], letters[c]);
        }
    }
}

static const char *short_name(void)
{
    const char *name;
    do name = names[draw(KEYS)];
    while (strlen(name) > 2);
    return name;
}

static bool is_readable(const char *key)
{
    for (size_t i = 0; i < RULES; i++) {
        size_t size = strcspn(rules[i], "*");
        bool is_prefix = rules[i][size] || rules[i][size - 1] == '/';
        if (strncmp(key, rules[i], size) == 0 && (is_prefix || !key[size] || key[size] == '/')) return true;
    }
    return false;
}

struct query {
    const char *prefix, *from, *to, *separator;
    bool reverse, restricted;
    uint64_t at;
};

/* Each item is followed by a space. */
struct items {
    char keys[KEYS * 4 + 1], prefixes[KEYS * 4 + 1];
    uint64_t count;
};

static struct items expected_items(const struct query *query)
{
    struct items items = {.count = 0};
    char previous[4] = "";
    for (size_t i = 0; i < KEYS; i++) {
        size_t number = query->reverse ? KEYS - 1 - i : i, skipped = strlen(query->prefix);
        const char *key = names[number];
        if (!(query->at ? existed : exists)[number] || (query->restricted && !is_readable(key))) continue;
        if (strncmp(key, query->prefix, skipped) != 0 || strcmp(key, query->from) < 0) continue;
        if (*query->to && strcmp(key, query->to) >= 0) continue;
        const char *found = *query->separator ? strstr(key + skipped, query->separator) : NULL;
        char item[4] = "";
        memcpy(item, key, found ? (size_t)(found - key) + strlen(query->separator) : strlen(key));
        if (strcmp(item, previous) == 0) continue;
        memcpy(previous, item, sizeof item);
        sprintf(strchr(found ? items.prefixes : items.keys, 0), "%s ", item);
        items.count++;
    }
    return items;
}

static void append_names(struct slice page, const char *list, const char *field, struct arena *arena,
                         char *out)
{
    struct slice inside = json_inside(json_member(page, list, arena)), item;
    while (json_next(&inside, NULL, &item)) {
        CHECK(strlen(out) < KEYS * 4 - 3);
        sprintf(strchr(out, 0), "%.*s ", SLICE_ARGS(json_unquote(json_member(item, field, arena), arena)));
    }
}

static struct items listed_items(struct coord_world *world, const struct query *query, bool count_only)
{
    struct items items = {.count = 0};
    struct arena arena = {0};
    char cursor[8] = "", at[32] = "";
    if (query->at) sprintf(at, "'at':%llu,", (ull)query->at);
    for (size_t pages = 0; !pages || *cursor; pages++) {
        assert_true(pages <= KEYS + 1);
        unsigned limit = 1 + draw(5);
        EXPECT(OUTCOME_OK, query->restricted ? TOKEN(1) : ADMIN, "kv.list",
               "{%s'prefix':'%s','from':'%s','to':'%s','separator':'%s','reverse':%d,'cursor':'%s','limit':%"
               "u,'count_only':%d}",
               at, query->prefix, query->from, query->to, query->separator, query->reverse, cursor, limit,
               count_only);
        struct slice page = slice_text((const char *)world->answer.data);
        struct slice next = json_member(page, "cursor", &arena);
        uint64_t count = strtoull((const char *)json_member(page, "count", &arena).data, NULL, 10);
        append_names(page, "keys", "key", &arena, items.keys);
        append_names(page, "prefixes", "prefix", &arena, items.prefixes);
        assert_true(count_only || count <= limit);
        items.count += count;
        next = slice_is(next, "null") ? SLICE("") : json_unquote(next, &arena);
        snprintf(cursor, sizeof cursor, "%.*s", SLICE_ARGS(next));
        bool is_key = !*query->separator || !strstr(cursor, query->separator);
        if (*cursor && query->restricted && is_key && !is_readable(cursor))
            fail_msg("the cursor reveals a hidden key: %.*s (rules: %s %s %s)", SLICE_ARGS(page), rules[0],
                     rules[1], rules[2]);
    }
    arena_free(&arena);
    return items;
}

static void change_keys(struct coord_world *world, unsigned one_in)
{
    for (size_t i = 0; i < KEYS; i++) {
        if (draw(one_in)) continue;
        EXPECT(exists[i] ? OUTCOME_OK : OUTCOME_CREATED, NULL, exists[i] ? "kv.delete" : "kv.put",
               "{'key':'%s'}", names[i]);
        exists[i] = !exists[i];
    }
}

static void add_reader(struct coord_world *world)
{
    char policy[256] = "";
    for (size_t i = 0; i < RULES; i++) {
        sprintf(rules[i], "%s%s", short_name(), draw(2) ? "*" : "");
        sprintf(strchr(policy, 0), "%s{'path':'/kv/%s','may':['read']}", i ? "," : "", rules[i]);
    }
    add_user(world, "reader", 1, 0, policy);
}

static void check_random_list(struct coord_world *world, uint64_t past)
{
    static const char *const separators[] = {"", "/", "/", "/", "a/", "//"};
    struct query query = {.restricted = draw(2)};
    query.prefix = query.restricted || draw(2) ? "" : short_name();
    query.from = draw(3) ? "" : names[draw(KEYS)];
    query.to = draw(3) ? "" : names[draw(KEYS)];
    query.separator = separators[draw(sizeof separators / sizeof *separators)];
    query.reverse = draw(2);
    query.at = draw(2) ? past : 0;
    thresholds.page_keys = thresholds.counted_keys = draw(3) ? 1 + draw(4) : 1000;
    struct items expected = expected_items(&query), listed = listed_items(world, &query, false);
    assert_string_equal(listed.keys, expected.keys);
    assert_string_equal(listed.prefixes, expected.prefixes);
    assert_int_equal(listed.count, expected.count);
    assert_int_equal(listed_items(world, &query, true).count, expected.count);
}

static void pages_add_up_to_what_the_model_lists(void **unused)
{
    (void)unused;
    name_keys_in_order();
    for (random_state = 1; random_state <= SEEDS; random_state++) {
        uint64_t seed = random_state;
        struct coord_world *world = coord_world_new();
        world->is_large = true;
        memset(exists, 0, sizeof exists);
        add_reader(world);
        change_keys(world, 2 + draw(4));
        memcpy(existed, exists, sizeof existed);
        uint64_t past = world->index;
        change_keys(world, 2);
        for (size_t i = 0; i < LISTS; i++) check_random_list(world, past);
        coord_world_free(world);
        random_state = seed;
    }
}

static void a_group_costs_one_row_however_many_keys_it_has(void **state)
{
    struct coord_world *world = *state;
    world->is_large = true;
    for (unsigned i = 0; i < 300; i++) EXPECT(OUTCOME_CREATED, NULL, "kv.put", "{'key':'t/%u/%u'}", i % 3, i);
    thresholds.page_keys = thresholds.counted_keys = 4;
    EXPECT(OUTCOME_OK, NULL, "kv.list", "{'prefix':'t/','separator':'/'}");
    SAYS("\"count\":3,\"more\":false");
    EXPECT(OUTCOME_OK, NULL, "txn",
           "{'then':[{'op':'kv.list','prefix':'t/','separator':'/','reverse':true}]}");
    SAYS("\"count\":3,\"more\":false");
    SAYS("\"prefixes\":[{\"prefix\":\"t/2/\"},{\"prefix\":\"t/1/\"},{\"prefix\":\"t/0/\"}]");
}

static void the_highest_byte_is_an_ordinary_byte(void **state)
{
    struct coord_world *world = *state;
    thresholds.page_keys = thresholds.counted_keys = 1000;
    EXPECT(OUTCOME_CREATED, NULL, "kv.put", "{'key':{'base64':'////'}}");
    EXPECT(OUTCOME_CREATED, NULL, "kv.put", "{'key':{'base64':'/wA='}}");
    for (int reverse = 0; reverse < 2; reverse++) {
        EXPECT(OUTCOME_OK, NULL, "kv.list", "{'separator':{'base64':'/w=='},'reverse':%d}", reverse);
        SAYS("\"count\":1,\"more\":false");
        EXPECT(OUTCOME_OK, NULL, "kv.list", "{'prefix':{'base64':'/w=='},'reverse':%d}", reverse);
        SAYS("\"count\":2,\"more\":false");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(pages_add_up_to_what_the_model_lists),
                                       COORD_TEST(a_group_costs_one_row_however_many_keys_it_has),
                                       COORD_TEST(the_highest_byte_is_an_ordinary_byte)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
