// links: api lib support
/* ACLs, policies and quotas on znodes. */
#include "coord/access/access.h"
#include "tests/unit/znode/znode_world.h"

#define CREATE_FOR(path, permissions, scheme, id)                                                            \
    "{'verb':'create','path':'" path "','acl':[{'permissions':" permissions ",'scheme':'" scheme             \
    "','id':'" id "'}]}"
#define ANN "{'scheme':'digest','id':'ann:hash'}"

static void each_request_needs_its_permission(void **state)
{
    (void)state;
    static const char *const errors[] = {"0 102 102 102 102", "102 0 102 102 102", "102 102 0 102 102",
                                         "102 102 102 101 102", "102 102 102 102 0"};
    open_session();
    for (int bit = 0; bit < 5; bit++) {
        EXPECT("0", CREATE_FOR("/%d", "%d", "world", "anyone"), bit, 1 << bit);
        EXPECT(errors[bit],
               REQUEST("get_data", "/%d") "," SET("/%d", "") "," CREATE("/%d/x", "") "," REQUEST(
                   "delete", "/%d/x") ",{'verb':'set_acl','path':'/%d'," OPEN "}",
               bit, bit, bit, bit, bit);
    }
}

static void auth_stands_for_the_authenticated_identities(void **state)
{
    (void)state;
    open_session();
    ids = "{'scheme':'ip','id':'10.0.0.7'}";
    EXPECT("114", CREATE_FOR("/a", "31", "auth", ""));
    ids = ANN;
    EXPECT("0 0 0 0", CREATE_FOR("/a", "31", "auth", "") "," CREATE_FOR("/b", "1", "auth", "") "," REQUEST(
                          "get_acl", "/a") "," REQUEST("get_acl", "/b"));
    SAYS("[{'permissions':31,'scheme':'digest','id':'ann:hash'}]");
    SAYS("[{'permissions':1,'scheme':'digest','id':'ann:x'}]");
    const struct znode_event *event = events_next(world->rows, &texts, world->index - 1)->data;
    assert_false(znode_acl_allows(event->acl, (struct list){0}, ZNODE_MAY_READ));
    ids = "{'scheme':'sasl','id':'ann:hash'}";
    EXPECT("102 0", REQUEST("exists", "/a") "," REQUEST("probe", "/a"));
    ids = "{'scheme':'super'}";
    EXPECT("0", SET("/b", "x"));
}

static void addresses_match_their_networks(void **state)
{
    (void)state;
    static const char *const cases[][3] = {{"10.0.0.7", "10.0.0.7", "0 0"},
                                           {"10.0.0.7", "10.0.0.70", "0 102"},
                                           {"10.0.0.0/23", "10.0.1.9", "0 0"},
                                           {"10.0.0.0/23", "10.0.2.9", "0 102"},
                                           {"0.0.0.0/0", "::1", "0 102"},
                                           {"0:0:0:0:0:0:0:1", "::1", "0 0"},
                                           {"fd00::/8", "fdab::1:2", "0 0"},
                                           {"10.0.0.256", "", "114 101"},
                                           {"10.0.0.1/33", "", "114 101"},
                                           {"10.0.0.1/", "", "114 101"},
                                           {"1::2::3", "", "114 101"},
                                           {"1:2:3:4:5:6:7:8:9", "", "114 101"},
                                           {"", "", "114 101"}};
    open_session();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ids = TEXT("{'scheme':'ip','id':'%s'}", cases[i][1]);
        EXPECT(cases[i][2], CREATE_FOR("/%zu", "1", "ip", "%s") "," REQUEST("exists", "/%zu"), i, cases[i][0],
               i);
    }
    EXPECT("114 114 114", CREATE_FOR("/x", "1", "world", "me") "," CREATE_FOR(
                              "/x", "1", "digest", "ann") "," REQUEST("create", "/x"));
}

static void policies_apply_in_addition_to_acls(void **state)
{
    (void)state;
    static const struct caller anonymous, admin = {.kind = CALLER_ADMIN};
    static const char *const verbs[] = {"create",       "delete",      "set_data", "set_acl",
                                        "check",        "exists",      "get_data", "get_acl",
                                        "get_children", "count_below", "probe",    "may_watch"};
    RUN(OK, "auth.begin", "{}");
    world->caller = &anonymous;
    open_session();
    EXPECT("102 0", REQUEST("exists", "/") "," REQUEST("get_data", "/zookeeper/config"));
    world->caller = &admin;
    EXPECT("0 0", CREATE("/apps", "") "," CREATE("/apps/b", ""));
    RUN(OK, "policy.put",
        "{'name':'anonymous','rules':[{'path':'/znodes/apps/a','may':['read','use']},{'path':'/znodes/"
        "r','may':['read']}]}");
    world->caller = &anonymous;
    ids = "{'scheme':'super'}";
    for (size_t i = 0; i < sizeof verbs / sizeof *verbs; i++)
        EXPECT("102", "{'verb':'%s','path':'/apps/b'," OPEN "}", verbs[i]);
    ids = "";
    EXPECT("0 110 102",
           REQUEST("exists", "/apps") "," CREATE("/apps", "") "," REQUEST("get_children", "/apps"));
    EXPECT("102 102", CREATE("/apps/a", ",'mode':2") "," CREATE("/r", ""));
    EXPECT("0 102", CREATE_FOR("/apps/a", "31", "digest", "ann:hash") "," REQUEST("get_data", "/apps/a"));
    RUN(UNAUTHENTICATED, "znode.get", "{'name':'apps/a'}");
    RUN(OK, "znode.list", "{}");
    assert_string_equal(values("size"), "0");
    world->caller = &admin;
    EXPECT("0", REQUEST("get_data", "/apps/a"));
    RUN(OK, "znode.get", "{'name':'apps/a'}");
    SAYS("'ann:x'");
}

static void a_full_quota_stops_data_but_not_locks(void **state)
{
    (void)state;
    open_session();
    EXPECT("0", CREATE("/a", ",'data':'%01800d'"), 0);
    RUN(CREATED, "quota.put", "{'name':'q','paths':['/znodes/a'],'max_bytes':2000}");
    const char *bytes = values("bytes");
    RUN(OK, "usage.get", "{'path':'/znodes/a'}");
    SAYS("'bytes':%s,'count':1", bytes);
    EXPECT("125 125 0", CREATE("/a/x", "") "," SET("/a", "%01900d") "," CREATE("/b", ""), 0);
    EXPECT("0 0", CREATE("/a/lock", ",'mode':4") "," CREATE("/a/lock/", ",'mode':3"));
    EXPECT("0 125", CREATE("/a/e", ",'mode':1,'data':'%02000d'") "," CREATE("/a/f", ",'mode':1"), 0);
    EXPECT("0 0 0", REQUEST("delete", "/a/e") "," SET("/a", "") "," CREATE("/a/x", ""));
    RUN(OK, "quota.put", "{'name':'q','paths':['/*'],'max_bytes':5000}");
    EXPECT("0 125", SET("/b", "%03000d") "," SET("/a", "%03000d"), 0, 0);
}

static void level_7_knows_no_znode_paths(void **state)
{
    (void)state;
    level_begin(world->rows, ZNODE_LEVEL - 1);
    RUN(SENSELESS, "quota.put", "{'name':'q','paths':['/znodes/a'],'max_bytes':1}");
    RUN(SENSELESS, "policy.put", "{'name':'p','rules':[{'path':'/znodes/a','may':['read']}]}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_request_needs_its_permission),     TEST(auth_stands_for_the_authenticated_identities),
        TEST(addresses_match_their_networks),        TEST(policies_apply_in_addition_to_acls),
        TEST(a_full_quota_stops_data_but_not_locks), TEST(level_7_knows_no_znode_paths),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
