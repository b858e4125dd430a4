// links: api lib support
/* Imports, exports, the operations of the HTTP API, and the early warnings. */
#include "coord/primitive/diagnosis/object_survey.h"
#include "coord/thresholds.h"
#include "tests/unit/znode/znode_world.h"

#define COPY(path, more) "{'path':'" path "'," OPEN more "}"
#define ADD(outcome, copies) RUN(outcome, "znode.import_add", "{'id':%llu,'znodes':[%s]}", import, copies)

static unsigned long long import;

static void begin(void)
{
    do RUN(OK, "znode.import_begin", "{}");
    while (coord_world_says(world, "\"more\":true"));
    import = strtoull(values("id"), NULL, 10);
}

static void finish(void)
{
    RUN(OK, "znode.import_finish", "{'id':%llu,'zxid':9000000000}", import);
}

static void an_import_keeps_stats_and_is_invisible_until_it_ends(void **state)
{
    (void)state;
    begin();
    ADD(OK, COPY("/a", "") "," COPY("/a/b", ",'version':2147483647"));
    ADD(OK, COPY("/a", ",'data':'d','czxid':5,'mzxid':6,'pzxid':7,'version':3,'aversion':2,'sequence':40"));
    ADD(SENSELESS, COPY("/c", "") "," COPY("/x/y", ""));
    RUN(ZNODE_CONFLICT, "znode.connect", "{'timeout':4000}");
    RUN(ZNODE_CONFLICT, "znode.get", "{'name':'a'}");
    RUN(ZNODE_CONFLICT, "znode.list", "{}");
    finish();
    finish();
    ADD(ZNODE_CONFLICT, COPY("/c", ""));
    RUN(ZNODE_CONFLICT, "znode.import_begin", "{}");
    RUN(OK, "znode.import_abort", "{}");
    open_session();
    EXPECT("0 0 0", REQUEST("get_data", "/a") "," CREATE("/a/", ",'mode':2") "," SET("/a/b", ""));
    SAYS("'czxid':5,'mzxid':6,'pzxid':7");
    SAYS("'version':3,'cversion':79,'aversion':2");
    SAYS("'zxid':9000000001,'path':'/a/0000000040'");
    SAYS("'version':-2147483648");

    struct long_key cursor = {0};
    const char *walked = "";
    for (struct znode_copy copy; znode_walk(world->rows, &texts, &cursor, &copy);)
        walked = TEXT("%s%.*s=%.*s ", walked, SLICE_ARGS(copy.path), SLICE_ARGS(copy.data));
    assert_string_equal(walked,
                        "/= /a=d /a/0000000040= /a/b= /zookeeper= /zookeeper/config= /zookeeper/quota= ");
}

static void an_interrupted_import_leaves_nothing(void **state)
{
    (void)state;
    thresholds.deleted_znodes = 1;
    open_session();
    RUN(ZNODE_CONFLICT, "znode.import_begin", "{}");
    EXPECT("0", "{'verb':'close'}");
    begin();
    ADD(OK, COPY("/", ",'data':'x'") "," COPY("/a", "") "," COPY("/a/b", "") "," COPY("/zookeeper/x", ""));
    RUN(OK, "znode.import_abort", "{}");
    SAYS("'more':true");
    RUN(ZNODE_CONFLICT, "znode.import_finish", "{'id':%llu}", import);
    RUN(ZNODE_CONFLICT, "znode.import_finish", "{'id':%llu}", (unsigned long long)totals().import);
    begin();
    finish();
    SAYS("'znodes':4,'ephemerals':0,'sessions':0,'data_bytes':0,'import_id':null");
}

static void begin_at(const char *path)
{
    do RUN(OK, "znode.import_begin", "{'path':'%s'}", path);
    while (coord_world_says(world, "\"more\":true"));
    import = strtoull(values("id"), NULL, 10);
}

static void the_import_of_a_subtree_touches_no_other_znode(void **state)
{
    (void)state;
    thresholds.deleted_znodes = 1;
    open_session();
    EXPECT("0 0", CREATE("/p", ",'data':'mine'") "," CREATE("/p/ab", ",'mode':1"));
    RUN(ZNODE_CONFLICT, "znode.import_begin", "{'path':'/p'}");
    RUN(SENSELESS, "znode.import_begin", "{'path':'/zookeeper/a'}");
    RUN(SENSELESS, "znode.import_begin", "{'path':'a'}");
    begin_at("/p/a");
    EXPECT("102 102", CREATE("/p/a", "") "," REQUEST("exists", "/p/a/b"));
    ADD(SENSELESS, COPY("/p/ab", ""));
    ADD(SENSELESS, COPY("/p/a", ",'offset':1"));
    ADD(OK, COPY("/p", "") "," COPY("/p/a", "") "," COPY("/p/a/b", "") "," COPY("/p/a/c", ""));
    EXPECT("102 102 0", SET("/p/a", "") "," REQUEST("delete", "/p/a/b") "," SET("/p/ab", ""));
    RUN(ZNODE_CONFLICT, "znode.get", "{'name':'p/a'}");
    RUN(ZNODE_CONFLICT, "znode.delete", "{'name':'p','recursive':true}");
    RUN(ZNODE_CONFLICT, "znode.import_begin", "{}");
    RUN(ZNODE_CONFLICT, "znode.import_begin", "{'path':'/q'}");
    RUN(OK, "znode.import_begin", "{'path':'/p/a','dry_run':true}");
    assert_int_equal(totals().znodes, 9);
    RUN(OK, "znode.import_abort", "{}");
    SAYS("'more':true");
    RUN(OK, "znode.import_abort", "{}");
    EXPECT("101 0 0", REQUEST("exists", "/p/a") "," REQUEST("exists", "/p/ab") "," REQUEST("get_data", "/p"));
    SAYS("'data':'mine'");
    SAYS("'cversion':3");
}

static void a_client_cannot_get_in_the_way_of_an_import(void **state)
{
    (void)state;
    begin_at("/a0000000000");
    open_session();
    EXPECT("102 0", CREATE("/a", ",'mode':3") "," CREATE("/e", ",'mode':1"));
    finish();
    begin_at("/e/a");
    ADD(SENSELESS, COPY("/e", "") "," COPY("/e/a", ""));
}

static void operators_list_and_delete_subtrees_and_sessions(void **state)
{
    (void)state;
    thresholds.deleted_znodes = 1;
    open_session();
    EXPECT("0 0 0 0", CREATE("/a", "") "," CREATE("/a/b", "") "," CREATE("/a/b/c", ",'mode':1") "," CREATE(
                          "/a0", ",'mode':1"));
    RUN(OK, "znode.list", "{'shallow':true,'limit':1}");
    SAYS("'cursor':'a'");
    RUN(OK, "znode.list", "{'shallow':true,'cursor':'a'}");
    assert_string_equal(values("children"), "0 2");
    RUN(OK, "znode.list", "{'prefix':'a/'}");
    assert_string_equal(values("children"), "1 0");
    RUN(ZNODE_CONFLICT, "znode.delete", "{'name':'a'}");
    RUN(SENSELESS, "znode.delete", "{'name':'zookeeper','recursive':true}");
    RUN(OK, "znode.delete", "{'name':'a','recursive':true}");
    SAYS("'deleted':1,'more':true");
    RUN(OK, "znode.delete", "{'name':'a','recursive':true}");
    SAYS("'deleted':2,'more':false");

    unsigned long long first = session;
    open_session();
    RUN(OK, "znode.sessions", "{'limit':1}");
    SAYS("'ephemerals':['/a0']}],'cursor':'L%llx'", first);
    RUN(OK, "znode.sessions", "{'cursor':'L%llx'}", first);
    SAYS("[{'session':'L%llx','client':'10.0.0.7'", session);
    RUN(OK, "znode.end_session", "{'session':'L%llx'}", first);
    RUN(ZNODE_NOT_FOUND, "znode.get", "{'name':'a0'}");
}

static const char *warning(enum finding_code code)
{
    struct object_survey survey = {0};
    struct findings findings = {0};
    struct apply apply;
    apply_begin(&apply, world->rows, &texts, world->index, 1, world->time_ms);
    object_survey_step(&survey, &apply, UINT64_MAX);
    object_survey_report(&survey, &apply, &findings);
    const char *object =
        findings.counts[code] ? TEXT("%.*s", SLICE_ARGS(findings.worst[code][0]->object)) : "";
    object_survey_free(&survey);
    return object;
}

static void the_diagnosis_warns_before_clients_break(void **state)
{
    (void)state;
    begin();
    ADD(OK, COPY("/a", ",'sequence':1610612736"));
    finish();
    open_session();
    world->is_large = true;
    for (int i = 0; i < 192; i++) {
        assert_string_equal(warning(FINDING_ZNODE_CHILDREN_MANY), "");
        EXPECT("0", CREATE("/a/%04092d", ",'mode':1"), i);
    }
    world->is_large = false;
    assert_string_equal(warning(FINDING_ZNODE_CHILDREN_MANY), "/znodes/a");
    assert_string_equal(warning(FINDING_ZNODE_SEQUENCE_ENDING), "");
    EXPECT("0 0", CREATE("/a/", ",'mode':3") ",{'verb':'close'}");
    assert_string_equal(warning(FINDING_ZNODE_CHILDREN_MANY), "");
    assert_string_equal(warning(FINDING_ZNODE_SEQUENCE_ENDING), "/znodes/a");
    RUN(OK, "znode.delete", "{'name':'a'}");
    assert_string_equal(warning(FINDING_ZNODE_SEQUENCE_ENDING), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_import_keeps_stats_and_is_invisible_until_it_ends),
        TEST(an_interrupted_import_leaves_nothing),
        TEST(the_import_of_a_subtree_touches_no_other_znode),
        TEST(a_client_cannot_get_in_the_way_of_an_import),
        TEST(operators_list_and_delete_subtrees_and_sessions),
        TEST(the_diagnosis_warns_before_clients_break),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
