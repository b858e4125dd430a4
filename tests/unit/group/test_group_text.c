// links: api lib support
/* Members as other programs read them: what somebody says of itself cannot be read as something else.
 * (Control characters are refused in every text.) */
#include "coord/primitive/group/operations/group_text.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/group/group_world.h"

enum { MANY = 10000 };
#define DETAILS "\"__meta_coordd_health\":\"pass\",\"__meta_coordd_tags\":\"\",\"__meta_coordd_version\":\"\""

static void join(struct coord_world *world, const char *id, const char *address)
{
    assert_int_equal(GROUP_DO(world, "group.join", "{'group':'g','id':'%s','address':'%s'}", id, address),
                     OUTCOME_CREATED);
}

static struct slice text(struct coord_world *world, void (*write)(struct apply *, const void *))
{
    struct apply apply;
    void *args;
    read_command(world, "group.nginx", "{\"group\":\"g\"}", &args);
    struct slice value;
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    write(&apply, args);
    assert_true(apply.answers.first && apply.answers.first->outcome == OUTCOME_OK);
    memcpy(&value, apply.answers.first->data, sizeof value); /* its only field */
    value = arena_copy(&world->arena, value);
    return value;
}

static bool is_text(struct coord_world *world, void (*write)(struct apply *, const void *), const char *is)
{
    struct slice came = text(world, write);
    if (slice_equal(came, slice_text(is))) return true;
    print_message("%.*s\n", SLICE_ARGS(came));
    return false;
}

/* One that is none would have nginx, or Prometheus, refuse the whole list. */
static void only_addresses_are_listed(void **state)
{
    struct coord_world *world = *state;
    static const char *const bad[] = {
        "h:1 backup", "h:1;server i:2", "h:1}location /{", "h:1#",      "\\\"h:1",       "$h:1",
        "\\\\h:1",    "unix:/x y",      "http://h:1",      "h:99999",   "h:0",           "h:",
        ":80",        "1.2.3:80",       "1.2.3.256",       "1.2.3.4.",  "::1:80",        "[::1",
        "[1:2]:80",   "[:1::2]",        "[1::2::3]:80",    "[::1]x",    "h,i",           "-h:1",
        "h..i:80",    "h:80:90",        "[]:80",           "[::12345]", "10.0.0.1:80/x", "h:+1"};
    static const char *const good[] = {
        "10.0.0.1:80",       "[::1]:80", "[fe80::1:2]", "h", "h.i-j_k:1", "[1:2:3:4:5:6:7:8]:65535",
        "example.org.:8080", "[::]:1"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        join(world, "m", bad[i]);
        assert_true(is_text(world, group_nginx,
                            "# m is left out: its address is not HOST:PORT\n"
                            "server 127.0.0.1:9 down; # nobody is there\n"));
        assert_true(is_text(world, group_http_sd,
                            "[{\"targets\":[],\"labels\":{\"__meta_coordd_group\":\"g\","
                            "\"__meta_coordd_member\":\"m\",\"__meta_coordd_zone\":\"\","
                            "\"__meta_coordd_state\":\"alive\"," DETAILS ","
                            "\"__meta_coordd_left_out\":\"its address is not HOST:PORT\"}}]\n"));
    }
    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        char expected[100];
        join(world, "m", good[i]);
        snprintf(expected, sizeof expected, "server %s weight=100;\n", good[i]);
        assert_true(is_text(world, group_nginx, expected));
    }
    join(world, "m", "unix:/run/web.sock");
    assert_true(is_text(world, group_nginx, "server unix:/run/web.sock weight=100;\n"));
}

static void nginx_has_those_that_would_be_picked(void **state)
{
    struct coord_world *world = *state;
    GROUP_DO(world, "group.put", "{'group':'g','guard':0}");
    join(world, "a", "a:1");
    join(world, "b", "b:1");
    GROUP_DO(world, "group.join", "{'group':'g','id':'c','address':'c:1','weight':0}");
    assert_true(is_text(world, group_nginx, "server a:1 weight=100;\nserver b:1 weight=100;\n"));
    group_world_silence(world, "g", "a");
    assert_true(is_text(world, group_nginx, "server b:1 weight=100;\n"));
    group_world_observe(world, 1, "g", "b", OBSERVED_HEALTH, HEALTH_FAIL);
    assert_true(is_text(world, group_nginx, "server c:1 weight=1;\n"));
    GROUP_DO(world, "group.drain", "{'group':'g','id':'b'}");
    assert_true(is_text(world, group_nginx, "server c:1 weight=1;\n"));
    GROUP_DO(world, "group.leave", "{'group':'g','id':'c','force':true}");
    assert_true(is_text(world, group_nginx, "server b:1 weight=100;\n"));
    group_world_observe(world, 1, "g", "b", OBSERVED_SILENT, 0);
    assert_true(is_text(world, group_nginx, "server b:1 weight=100;\n"));
}

/* The one that is well would be overrun, whoever balances the load; a member without an address helps nobody.
 */
static void nginx_has_all_in_panic(void **state)
{
    struct coord_world *world = *state;
    join(world, "a", "a:1");
    join(world, "b", "b:1");
    join(world, "c", "c:1");
    join(world, "d", "d:1");
    join(world, "worker", "");
    GROUP_DO(world, "group.drain", "{'group':'g','id':'d'}");
    group_world_observe(world, 1, "g", "a", OBSERVED_HEALTH, HEALTH_FAIL);
    assert_true(is_text(world, group_nginx, "server b:1 weight=100;\nserver c:1 weight=100;\n"));
    group_world_observe(world, 1, "g", "b", OBSERVED_HEALTH, HEALTH_FAIL);
    assert_true(is_text(world, group_nginx,
                        "server a:1 weight=100;\nserver b:1 weight=100;\nserver c:1 weight=100;\n"));
    GROUP_DO(world, "group.put", "{'group':'g','panic':0}");
    assert_true(is_text(world, group_nginx, "server c:1 weight=100;\n"));
}

/* nginx refuses a path that no socket can have, and with it all others. */
static void paths_are_as_long_as_sockets_may_be(void **state)
{
    struct coord_world *world = *state;
    char address[] = "unix:/"
                     "0123456789012345678901234567890123456789012345678901234567890123456789012345"
                     "678901234567890123456789012345",
         expected[200];
    snprintf(expected, sizeof expected, "server %s weight=100;\n", address);
    join(world, "m", address);
    assert_true(is_text(world, group_nginx, expected));
    snprintf(expected, sizeof expected, "%sx", address);
    join(world, "m", expected);
    assert_true(is_text(world, group_nginx,
                        "# m is left out: its address is not HOST:PORT\n"
                        "server 127.0.0.1:9 down; # nobody is there\n"));
}

/* Who scrapes wants to see that one is down. */
static void prometheus_has_the_dead_too(void **state)
{
    struct coord_world *world = *state;
    GROUP_DO(world, "group.put", "{'group':'g','guard':0}");
    join(world, "a", "a:1");
    join(world, "b", "b:1");
    join(world, "c", "c:1");
    group_world_silence(world, "g", "a");
    GROUP_DO(world, "group.leave", "{'group':'g','id':'b','force':true}");
    GROUP_DO(world, "group.drain", "{'group':'g','id':'c'}");
#define TARGET(id, state)                                                                                    \
    "{\"targets\":[\"" id ":1\"],\"labels\":{\"__meta_coordd_group\":\"g\",\"__meta_coordd_member\":\"" id   \
    "\",\"__meta_coordd_zone\":\"\",\"__meta_coordd_state\":\"" state "\"," DETAILS "}}"
    assert_true(is_text(world, group_http_sd, "[" TARGET("c", "draining") "," TARGET("a", "failed") "]\n"));
}

/* Ids and zones may be anything: JSON bears it. */
static void ids_are_quoted(void **state)
{
    struct coord_world *world = *state;
    assert_int_equal(GROUP_DO(world, "group.join",
                              "{'group':'g','id':'a\\\"]}','address':'h:1','zone':'z\\\\z','weight':0}"),
                     OUTCOME_CREATED);
    assert_true(is_text(world, group_http_sd,
                        "[{\"targets\":[\"h:1\"],\"labels\":{\"__meta_coordd_group\":\"g\","
                        "\"__meta_coordd_member\":\"a\\\"]}\",\"__meta_coordd_zone\":\"z\\\\z\",\"__meta_"
                        "coordd_state\":\"alive\"," DETAILS "}}]\n"));
    assert_true(is_text(world, group_nginx, "server h:1 weight=1;\n"));
}

static void nobody_is_said_to_be_nobody(void **state)
{
    struct coord_world *world = *state;
    assert_int_equal(GROUP_DO(world, "group.put", "{'group':'g'}"), OUTCOME_CREATED);
    assert_true(is_text(world, group_nginx, "server 127.0.0.1:9 down; # nobody is there\n"));
    assert_true(is_text(world, group_http_sd, "[]\n"));
}

/* What is left out is not left out in silence. */
static void more_than_ten_thousand_are_not_listed(void **state)
{
    struct coord_world *world = *state;
    for (unsigned i = 0; i < MANY; i++)
        group_world_quickly(world, "group.join",
                            group_world_json(world, "{'group':'g','id':'m%05u','address':'h:1'}", i));
    struct slice all = text(world, group_nginx);
    assert_int_equal(all.size, MANY * strlen("server h:1 weight=100;\n"));
    join(world, "one_more", "h:1");
    struct slice more = text(world, group_nginx);
    const struct slice note = SLICE("# of the first 10,000 that are up: others are left out\n");
    assert_int_equal(more.size, all.size + note.size);
    assert_memory_equal(more.data + all.size, note.data, note.size);
    const char *end = "\"__meta_coordd_left_out\":\"and others: these are the first 10,000\"}}]\n";
    more = text(world, group_http_sd);
    assert_memory_equal(more.data + more.size - strlen(end), end, strlen(end));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(only_addresses_are_listed),   COORD_TEST(nginx_has_those_that_would_be_picked),
        COORD_TEST(nginx_has_all_in_panic),      COORD_TEST(paths_are_as_long_as_sockets_may_be),
        COORD_TEST(prometheus_has_the_dead_too), COORD_TEST(ids_are_quoted),
        COORD_TEST(nobody_is_said_to_be_nobody), COORD_TEST(more_than_ten_thousand_are_not_listed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
