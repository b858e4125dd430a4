// links: api lib support
/* The requests of ZooKeeper sessions, and the lifetimes of znodes. */
#include "tests/unit/znode/znode_world.h"

static void pass(uint64_t ms)
{
    world->time_ms += ms;
    RUN(OK, "due", "{}");
}

static const char *events_since(uint64_t revision, uint64_t zxid)
{
    const char *text = "";
    for (const struct event *event = events_next(world->rows, &texts, revision); event;
         event = event->link.next)
        text = TEXT("%s%d %s %.*s;", text, (int)(((const struct znode_event *)event->data)->zxid - zxid),
                    event->kind->name, SLICE_ARGS(slice_skip(event->path, strlen(ZNODE_PREFIX))));
    return text;
}

static void each_request_fails_alone(void **state)
{
    (void)state;
    open_session();
    uint64_t zxid = totals().zxid;
    EXPECT("0 110 101 0",
           CREATE("/a", "") "," CREATE("/a", "") "," CREATE("/x/y", "") "," CREATE("/a/e", ",'mode':1"));
    assert_string_equal(events_since(world->index - 1, zxid), "1 created /a;2 created /a/e;");
    EXPECT("108 111 8",
           CREATE("/a/e/x", "") "," REQUEST("delete", "/a") "," REQUEST("delete", "/zookeeper/quota"));
    EXPECT("103", "{'verb':'set_data','path':'/a','version':1}");
    EXPECT("8 8 8", CREATE("/m", ",'mode':7") "," CREATE("/m", ",'mode':5") "," CREATE("/m", ",'ttl_ms':1"));
    assert_int_equal(totals().zxid, zxid + 2);
    assert_int_equal(call("znode.release", SET("/a", "x")), OUTCOME_SENSELESS);
    assert_int_equal(call("znode.read", REQUEST("delete", "/a/e")), OUTCOME_SENSELESS);
}

static void paths_and_sizes_are_validated(void **state)
{
    (void)state;
    static const char *const invalid[] = {"",
                                          "a",
                                          "/.",
                                          "/..",
                                          "//a",
                                          "/zookeeper/",
                                          "/\\u0001",
                                          "/\\u0085",
                                          "/\\ue000",
                                          "/\\ufff0",
                                          "/\\ud83d\\ude00"};
    open_session();
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
        EXPECT("8 8 101", CREATE("%s", "") "," SET("%s", "") "," REQUEST("exists", "%s"), invalid[i],
               invalid[i], invalid[i]);
    EXPECT("0", CREATE("/...\\u00e4\\uf900", ""));
    EXPECT("8 8 0",
           CREATE("/%04096d", "") "," CREATE("/%04090d", ",'mode':2") "," CREATE("/%04095d", ",'mode':1"), 0,
           0, 0);
    EXPECT("0 0", REQUEST("get_children", "/%04095d") "," REQUEST("get_ephemerals", "/%05000d"), 0, 0);
    EXPECT("8", SET("/", "%0*d"), ZNODE_DATA_MAX + 1, 0);
}

static void stats_and_sequence_numbers_follow_the_children(void **state)
{
    (void)state;
    open_session();
    unsigned long long zxid = totals().zxid;
    EXPECT("0 0 0 0", CREATE("/a", "") "," CREATE("/a/x", "") "," REQUEST("delete", "/a/x") "," CREATE(
                          "/a/", ",'mode':2"));
    SAYS("'path':'/a/0000000001'");
    EXPECT("0", SET("/a", "abc"));
    SAYS("'czxid':%llu,'mzxid':%llu,'pzxid':%llu", zxid + 1, zxid + 5, zxid + 4);
    SAYS("'version':1,'cversion':3,'aversion':0,'session':null,'size':3,'children':1");
    /* These names sort before and directly after the descendants of /a. */
    EXPECT("0 0 0",
           CREATE("/a-", ",'null_data':true") "," CREATE("/a0", "") "," REQUEST("get_children", "/"));
    SAYS("'names':['a','a-','a0','zookeeper']");
    EXPECT("0 0 0",
           REQUEST("count_below", "/") "," REQUEST("count_below", "/a") "," REQUEST("get_data", "/a-"));
    assert_string_equal(values("count"), "7 1 0");
    SAYS("'null_data':true");
}

static void a_multi_is_one_change_or_none(void **state)
{
    (void)state;
    open_session();
    uint64_t zxid = totals().zxid, digest = rows_digest(world->rows);
    EXPECT("0 0 101 2", "{'verb':'multi','parts':[" CREATE("/a", ",'mode':1") "," REQUEST(
                            "check", "/b") "," SET("/a", "x") "]}");
    assert_int_equal(rows_digest(world->rows), digest);
    EXPECT("0 0 0 0", "{'verb':'multi','parts':[" CREATE("/a", "") "," SET(
                          "/a", "x") ",{'verb':'check','path':'/a','version':1}]}");
    assert_string_equal(events_since(world->index - 1, zxid), "1 created /a;1 changed /a;");
    EXPECT("0 101 0 8", "{'verb':'multi_read','parts':[" REQUEST("get_data", "/b") "," REQUEST(
                            "get_data", "/a") "," REQUEST("delete", "/a") "]}");
    EXPECT("0 8", "{'verb':'multi','parts':[" REQUEST("close", "/") "]}");
}

static void only_the_newest_connection_acts_for_a_session(void **state)
{
    (void)state;
    open_session();
    RUN(LEASE_OVER, "znode.connect", "{'session':'L%llx','password':'q'}", session);
    RUN(LEASE_NOT_FOUND, "lease.revoke", "{'id':'L%llx'}", session);
    RUN(OK, "znode.connect", "{'session':'L%llx','password':'p'}", session);
    uint64_t newest = world->index;
    assert_int_equal(call("znode.write", CREATE("/a", "")), OUTCOME_STALE_TOKEN);
    connection = newest;
    EXPECT("0 0 0",
           CREATE("/a", ",'mode':1") "," CREATE("/b", ",'mode':1") "," REQUEST("get_ephemerals", "/b"));
    SAYS("'names':['/b']");
    uint64_t zxid = totals().zxid;
    EXPECT("0", "{'verb':'close'}," CREATE("/c", ",'mode':1"));
    assert_string_equal(events_since(world->index - 1, zxid), "1 session_ended /;1 deleted /a;1 deleted /b;");
    assert_int_equal(call("znode.read", ""), OUTCOME_LEASE_OVER);
}

static void containers_and_ttl_znodes_are_never_deleted_early(void **state)
{
    (void)state;
    open_session();
    EXPECT("0 0", CREATE("/c", ",'mode':4") "," CREATE("/t", ",'mode':5,'ttl_ms':100000"));
    pass(99999);
    EXPECT("0 0 0", SET("/t", "x") "," CREATE("/c/x", "") "," REQUEST("delete", "/c/x"));
    pass(ZNODE_CONTAINER_MS - 1);
    EXPECT("0 0 0", CREATE("/t/x", "") "," CREATE("/c/x", "") "," REQUEST("delete", "/c/x"));
    pass(ZNODE_CONTAINER_MS - 1);
    EXPECT("0 0", REQUEST("exists", "/c") "," REQUEST("delete", "/t/x"));
    pass(1);
    assert_int_equal(totals().znodes, ZNODE_BUILT_IN);
}

static void large_work_is_split_or_rejected(void **state)
{
    (void)state;
    enum { COUNT = 10 };
    const char *parts = REQUEST("get_data", "/0");
    open_session();
    for (int i = 0; i < COUNT; i++) /* The call ends after its first request. */
        EXPECT("0", CREATE("/%d", ",'mode':1,'data':'%0*d'") "," CREATE("/later", ""), i, ZNODE_DATA_MAX, 0);
    for (int i = 1; i < 18; i++) parts = TEXT("%s," REQUEST("get_data", "/0"), parts);
    EXPECT("0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 5 5", "{'verb':'multi_read','parts':[%s]}", parts);
    EXPECT("0", "{'verb':'close'}");
    assert_in_range(totals().ephemerals, 1, COUNT - 1);
    while (coord_has_deferred(world->rows)) RUN(OK, "pulse", "{}");
    assert_int_equal(totals().ephemerals, 0);
}

static void a_multi_replaces_more_data_than_a_savepoint_may_copy(void **state)
{
    (void)state;
    enum { COUNT = 34 };
    const char *parts = "", *errors = "0";
    open_session();
    for (int i = 0; i < COUNT; i++) {
        EXPECT("0", CREATE("/%d", ",'data':'%0*d'"), i, ZNODE_DATA_MAX, 0);
        parts = TEXT("%s" REQUEST("delete", "/%d") ",", parts, i);
        errors = TEXT("%s 0", errors);
    }
    EXPECT(TEXT("%s 101", errors), "{'verb':'multi','parts':[%s" SET("/33", "x") "]}", parts);
    assert_int_equal(totals().data_bytes, COUNT * ZNODE_DATA_MAX);
    EXPECT(TEXT("%s 0 0 0", errors), "{'verb':'multi','parts':[%s%s]}", parts,
           CREATE("/32", "") "," CREATE("/33", ",'data':'first'") "," SET("/33", "last"));
    EXPECT("0", REQUEST("get_data", "/33"));
    SAYS("'data':'last'");
    znode_check(world->rows, &texts);
}

static size_t data_rows(void)
{
    struct key from = key_of(KEY_ZNODE_DATA);
    size_t count = 0;
    for (struct slice key, value; rows_next(world->rows, &from, 1, &key, &value);) count++;
    return count;
}

static void the_data_of_a_large_deletion_is_freed_in_slices(void **state)
{
    (void)state;
    enum { COUNT = 44 };
    const char *parts = "", *errors = "0";
    open_session();
    for (int i = 0; i < COUNT; i++) {
        EXPECT("0", CREATE("/%d", ",'data':'%0*d'"), i, ZNODE_DATA_MAX, 0);
        parts = TEXT("%s%s" REQUEST("delete", "/%d"), parts, i ? "," : "", i);
        errors = TEXT("%s 0", errors);
    }
    EXPECT(errors, "{'verb':'multi','parts':[%s]}", parts);
    assert_int_equal(totals().data_bytes, 0);
    assert_int_equal(data_rows(), 12);
    EXPECT("101 0 0", REQUEST("exists", "/42") "," CREATE("/42", "") "," REQUEST("get_data", "/42"));
    assert_true(world->answer.size < ZNODE_DATA_MAX);
    /* Replacing stale data uses up the call's budget, so its second request does not run. */
    EXPECT("0", CREATE("/43", ",'data':'new'") "," REQUEST("exists", "/43"));
    znode_check(world->rows, &texts);
    pass(1);
    assert_int_equal(data_rows(), 4);
    pass(1);
    assert_int_equal(data_rows(), 1);
    EXPECT("0", REQUEST("get_data", "/43"));
    SAYS("'data':'new'");
    znode_check(world->rows, &texts);
}

static void zxids_rise_after_a_restore(void **state)
{
    (void)state;
    enum { GAP = 1000 };
    struct apply apply;
    open_session();
    uint64_t highest_lost = totals().zxid + (uint64_t)(GAP - 1) * ZNODE_WRITES_MAX;
    apply_begin(&apply, world->rows, &world->arena, world->index += GAP, 1, world->time_ms);
    coord_force_new_cluster(&apply, GAP);
    EXPECT("0", CREATE("/a", ""));
    assert_true(totals().zxid > highest_lost);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_request_fails_alone),
        TEST(paths_and_sizes_are_validated),
        TEST(stats_and_sequence_numbers_follow_the_children),
        TEST(a_multi_is_one_change_or_none),
        TEST(only_the_newest_connection_acts_for_a_session),
        TEST(containers_and_ttl_znodes_are_never_deleted_early),
        TEST(large_work_is_split_or_rejected),
        TEST(a_multi_replaces_more_data_than_a_savepoint_may_copy),
        TEST(the_data_of_a_large_deletion_is_freed_in_slices),
        TEST(zxids_rise_after_a_restore),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
