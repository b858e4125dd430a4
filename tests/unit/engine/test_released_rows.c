// links: api lib support
/* Pins the bytes of the released rows that the recorded entries in tests/released never store. Each expectation is
 * "KEY=VALUE" in hex for every row of one kind. Never change one: a new layout belongs to a new level. */
#include "coord/history/unconfirmed.h"
#include "coord/lease/lease_alias.h"
#include "coord/lease/lease_dormant.h"
#include "coord/primitive/kv/kv_records.h"
#include "coord/thresholds.h"
#include "tests/support/small_slices.h"
#include "tests/unit/znode/znode_world.h"

enum { PINNED_LEVEL = 9, SHOWN_BYTES = 32 };

static int begin(void **state)
{
    set_up(state);
    level_begin(world->rows, PINNED_LEVEL);
    thresholds = thresholds_released();
    return 0;
}

/* A long string is shown as its beginning and its size. */
static void add_hex(struct buffer *text, struct slice bytes)
{
    for (size_t i = 0; i < bytes.size && i < SHOWN_BYTES; i++) buffer_printf(text, "%02x", bytes.data[i]);
    if (bytes.size > SHOWN_BYTES) buffer_printf(text, "..%zu", bytes.size);
}

static const char *rows_of(enum key_kind kind)
{
    struct buffer text = {0};
    struct slice key, value;
    for (struct key from = key_of(kind); rows_next(world->rows, &from, 1, &key, &value);) {
        if (text.size) buffer_add_byte(&text, ' ');
        add_hex(&text, key);
        buffer_add_byte(&text, '=');
        add_hex(&text, value);
    }
    const char *all = TEXT("%.*s", SLICE_ARGS(buffer_slice(&text)));
    buffer_free(&text);
    return all;
}

static struct apply next_entry(void)
{
    struct apply apply;
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    return apply;
}

static void finish_deferred_work(void)
{
    while (coord_has_deferred(world->rows)) run(operation_deferred->name, "{}");
}

static void rows_of_leases(void **state)
{
    (void)state;
    RUN(CREATED, "lease.create", "{'ttl':'1m'}");
    unsigned long long lease = world->index << LEASE_ENTRY_BITS;
    for (int i = 0; i < 20; i++) {
        RUN(CREATED, "lock.acquire", "{'name':'l%d','lease':'L%llx'}", i, lease);
        if (i < 3) RUN(CREATED, "kv.put", "{'key':'k%d','value':'v','lease':'L%llx'}", i, lease);
    }
    struct apply apply = next_entry();
    lease_alias_set(&apply, lease, 0x1234);
    assert_string_equal(rows_of(KEY_LEASE_HOLDS), "300000000000800000=0000000000000017");
    assert_string_equal(rows_of(KEY_LEASE_KEYS), "6e0000000000800000=0000000000000003");
    assert_string_equal(rows_of(KEY_LEASE_ALIAS), "400000000000001234=0000000000800000");
}

static void rows_of_dormant_leases(void **state)
{
    (void)state;
    level_begin(world->rows, 10);
    RUN(CREATED, "lease.create", "{'ttl':'1h'}");
    RUN(OK, "lease.dormant",
        "{'term':1,'time_ms':4096,'items':[{'lease':'L%llx','generation':%llu,'left_ms':256}]}",
        (unsigned long long)world->index << LEASE_ENTRY_BITS, (unsigned long long)world->index);
    struct apply apply = next_entry();
    lease_dormant_reset(&apply);
    assert_string_equal(rows_of(KEY_LEASE_DORMANT), "9063=0000000000000001 "
                                                    "90640000000000009da00000000000800000= "
                                                    "9072=0000000000001000 "
                                                    "9074=0000000000001001");
}

static void rows_of_many_keys(void **state)
{
    (void)state;
    world->is_large = true;
    for (int i = 1000; i < 2100; i++) RUN(CREATED, "kv.put", "{'key':'k%d','value':'v'}", i);
    finish_deferred_work();
    assert_string_equal(rows_of(KEY_COUNT), "3d= "
                                            "3d01=80000000000000000003000000000000 "
                                            "3d016b31313238=80000000000000000003000000000000 "
                                            "3d016b31323536=80000000000000000003000000000000 "
                                            "3d016b31333834=80000000000000000003000000000000 "
                                            "3d016b31353132=80000000000000000003000000000000 "
                                            "3d016b31363430=80000000000000000003000000000000 "
                                            "3d016b31373638=80000000000000000003000000000000 "
                                            "3d016b31383936=cc00000000000000c804000000000000ffff "
                                            "3d02=4c04000000000000c819000000000000ffff");
    for (int i = 0; i < KV_DELETE_MAX; i++) RUN(CREATED, "kv.put", "{'key':'key%d','value':'v'}", i);
    run("kv.delete_prefix", "{'prefix':'k'}");
    assert_string_equal(rows_of(KEY_DELETION), "3b0000000000002b66=03016b05016b07086b6579393939390008e656");
}

static void rows_of_tasks(void **state)
{
    (void)state;
    RUN(CREATED, "queue.put", "{'queue':'q','group_concurrency':0}");
    RUN(CREATED, "queue.enqueue", "{'queue':'q'}");
    RUN(OK, "queue.claim", "{'queue':'q','ttl':'1m'}");
    RUN(OK, "queue.fail", "{'queue':'q','id':'1','token':%llu,'error':'%02000d'}",
        (unsigned long long)world->index, 0);
    assert_string_equal(
        rows_of(KEY_TASK_ERROR),
        "27000000000000000101=3030303030303030303030303030303030303030303030303030303030303030..2000");
    RUN(CREATED, "queue.enqueue", "{'queue':'q','group':'g','priority':3}");
    assert_string_equal(rows_of(KEY_GROUP_TURN), "7f677100036700=0000000000000001 "
                                                 "7f6f7100030000000000000001=67 "
                                                 "7f700000000000000002=0000000000000004 "
                                                 "7f7471000367000000018bcfe6c7900000000000000002=");
}

static void rows_of_unfinished_passes_over_tasks(void **state)
{
    (void)state;
    thresholds.task_step = thresholds.turn_steps = thresholds.deferred_steps = thresholds.deleted_tasks = 1;
    RUN(CREATED, "queue.enqueue", "{'queue':'q'}");
    for (int i = 0; i < 3; i++) RUN(CREATED, "queue.enqueue", "{'queue':'q','after':['1']}");
    RUN(OK, "queue.claim", "{'queue':'q','ttl':'1m'}");
    RUN(OK, "queue.complete", "{'queue':'q','id':'1','token':%llu}", (unsigned long long)world->index);
    assert_string_equal(rows_of(KEY_QUEUE_PASS), "84640000000000000001=");
    finish_deferred_work();
    RUN(OK, "queue.put", "{'queue':'q','group_concurrency':2}");
    assert_string_equal(rows_of(KEY_QUEUE_PASS), "846e71=000000000000000e0000000000000002");
    finish_deferred_work();
    for (int i = 0; i < 3; i++) RUN(CREATED, "queue.enqueue", "{'queue':'r'}");
    run("queue.delete", "{'queue':'r','force':true}");
    assert_string_equal(
        rows_of(KEY_DEFERRED),
        "70dec788990c0387880000000000000017000000000000000000="
        "09787200010217040308010affffffffffffffffff01"); /* The deletion's record is in the tag. */
}

static void rows_of_znodes(void **state)
{
    (void)state;
    open_session();
    EXPECT("0", CREATE("/e", ",'mode':1"));
    EXPECT("0", CREATE("/t", ",'mode':5,'ttl_ms':1000"));
    assert_string_equal(rows_of(KEY_ZNODE_OWNED), "8900000000008000002f65=");
    assert_string_equal(rows_of(KEY_ZNODE_TIMER), "8a0000000000000001=2f74");
    world->is_large = true;
    EXPECT("0", CREATE("/p", ""));
    for (int i = 0; i < 2000; i++) EXPECT("0", CREATE("/p/%0400d", ""), i);
    assert_string_equal(rows_of(KEY_ZNODE_AT_RISK), "8b70=");
}

static void rows_of_the_cluster(void **state)
{
    (void)state;
    RUN(OK, "history.space", "{'node':2,'free_bytes':4096}");
    assert_string_equal(rows_of(KEY_FREE_SPACE), "3f0000000000000002=0000000000001000");
    RUN(OK, "clock.set", "{'time':'2026-01-01T00:00:00Z'}");
    assert_string_equal(rows_of(KEY_WALL_TIME), "32=0000000fa6f54000");
    RUN(OK, "schedule.zones", "{'version':'2026f'}");
    assert_string_equal(rows_of(KEY_TZDATA), "34=3230323666");
    unconfirmed_add(world->rows, 3, 6);
    assert_string_equal(rows_of(KEY_UNCONFIRMED), "7d0000000000000006=0000000000000004");
    world->index += 0x100;
    struct apply apply = next_entry();
    coord_force_new_cluster(&apply, 0x101);
    assert_string_equal(rows_of(KEY_LOST), "31000000000000010b=000000000000000a");
}

#define PIN(name) cmocka_unit_test_setup_teardown(name, begin, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        PIN(rows_of_leases),         PIN(rows_of_many_keys),
        PIN(rows_of_tasks),          PIN(rows_of_unfinished_passes_over_tasks),
        PIN(rows_of_znodes),         PIN(rows_of_the_cluster),
        PIN(rows_of_dormant_leases),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
