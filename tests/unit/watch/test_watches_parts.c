// links: daemon support
/* Large revisions, large events and large initial states: the limits on memory and time, and that every event
 * arrives once and in order. */
#include "coord/level.h"
#include "base/resource.h"
#include "coord/primitive/kv/kv.h"
#include "coord/store/stored.h"

#define OTHER_PRIMITIVE &kv_primitive
#include "tests/unit/watch/watches_test.h"

enum { MANY = 6000, LARGE = 600 * 1024, PART_MAX = 80 * 1024 };

/* A client of the things that `tell_many` names. */
struct client {
    struct stream stream;
    struct call *call;
    uint64_t next, step; /* It expects the numbers next, next + step, and so on. */
    uint64_t complete;   /* the last revision that it has whole */
    bool partial, reset;
};

static uint64_t told_count;

/* Things with even numbers are named "a...", and the others "b...". */
static uint64_t tell_many(struct world *world, size_t count)
{
    begin(world);
    for (size_t i = 0; i < count; i++, told_count++)
        tell(world, (const char *)arena_printf(&world->arena, "%c%zu", told_count % 2 ? 'b' : 'a', i).data,
             told_count);
    end(world);
    return world->view.applied;
}

static void read_line(struct client *client, const char *line)
{
    uint64_t revision = strtoull(line + strlen("{\"revision\":"), NULL, 10);
    const char *number = strstr(line, "\"number\":");
    client->reset |= strstr(line, "\"type\":\"reset\"") != NULL;
    if (!number) {
        assert_true(!client->partial || client->reset);
        return;
    }
    assert_true(revision > client->complete);
    assert_int_equal(strtoull(number + strlen("\"number\":"), NULL, 10), client->next);
    client->next += client->step;
    client->partial = strstr(line, "\"more\":true") != NULL;
    if (!client->partial) client->complete = revision;
}

static void read_and_credit(struct world *world, struct client *client)
{
    buffer_add_byte(&client->stream.text, 0);
    for (char *line = strtok((char *)client->stream.text.data, "\n"); line; line = strtok(NULL, "\n"))
        read_line(client, line);
    buffer_free(&client->stream.text);
    credit(world, client->call, &client->stream);
}

static void open_client(struct world *world, struct client *client, const char *prefix, uint64_t since)
{
    *client = (struct client){.next = prefix[0] == 'b', .step = prefix[0] ? 2 : 1};
    client->call = open_since(world, &client->stream, prefix, since);
    deliver(world);
}

static void read_to_the_end(struct world *world, struct client *clients, size_t count)
{
    for (size_t turns = 0; watches_counts(world->watches).live < count; turns++) {
        assert_true(turns < 5000);
        world->view.now_ms += 10;
        turn(world);
        for (size_t i = 0; i < count; i++) {
            assert_true(clients[i].stream.unsent < 2 * WATCH_WINDOW + PART_MAX);
            read_and_credit(world, &clients[i]);
        }
    }
    for (size_t i = 0; i < count; i++) {
        assert_in_range(clients[i].next, told_count, told_count + clients[i].step - 1);
        assert_false(clients[i].partial);
    }
}

static int set_up(void **state)
{
    told_count = 0;
    memory_set_limit(UINT64_MAX);
    return open_world(state);
}

/* Takes memory as the queues of other streams would. */
static struct chunk *occupy(size_t bytes)
{
    void *zeros = memory_new(bytes);
    struct chunk *chunk = chunk_new(slice_of(zeros, bytes));
    free(zeros);
    return chunk;
}

/* Puts a value of `size` bytes, or deletes the key if `size` is 0. */
static void change_key(struct world *world, const char *key, size_t size)
{
    struct kv_version old, made;
    world->apply.level = COORDD_LEVEL;
    bool existed = kv_newest(&world->apply, slice_text(key), &old);
    struct slice value = slice_of(memset(arena_alloc(&world->arena, size + 1), 'v', size), size);
    if (size)
        kv_write(&world->apply, slice_text(key), existed ? &old : NULL, value, 0, &made);
    else
        kv_erase(&world->apply, slice_text(key), &old, KV_END_DELETED);
}

static void watch_keys_natively(struct arena *arena, const void *arguments, struct watch_request *request)
{
    watch_scope_add(request, arena, "/kv/", (struct slice){0}, true);
    request->initial = ((const struct thing *)arguments)->revision;
}

static struct call *open_keys(struct world *world, struct stream *stream, unsigned how, uint64_t since)
{
    static const struct operation operation = {
        .kind = OPERATION_STREAM, .args = &thing_record, .watch = watch_keys_natively};
    struct call *call = open_as(stream, "", how);
    call->request.operation = call->work.operation = &operation;
    call->work.since_given = !(how & INITIAL);
    call->work.since = since;
    watches_open(world->watches, call);
    deliver(world);
    return call;
}

static size_t occurrences(const struct stream *stream, const char *text)
{
    size_t count = 0;
    struct slice rest = buffer_slice(&stream->text);
    for (const uint8_t *at; rest.size && (at = memmem(rest.data, rest.size, text, strlen(text))); count++)
        rest = slice_skip(rest, (size_t)(at - rest.data) + 1);
    return count;
}

/* --- large revisions --- */

static void large_revisions_arrive_in_parts_live_and_from_the_history(void **state)
{
    struct world *world = *state;
    struct client clients[4];
    open_client(world, &clients[0], "", 0);
    open_client(world, &clients[1], "a", 0);
    tell_many(world, MANY);
    tell_many(world, 2);
    tell_many(world, MANY);
    open_client(world, &clients[2], "", 0);
    open_client(world, &clients[3], "b", 0);
    read_to_the_end(world, clients, 4);
    for (size_t i = 0; i < 4; i++) assert_int_equal(clients[i].complete, 3);
}

static void watchers_share_the_parts_and_those_of_other_paths_stay_live(void **state)
{
    struct world *world = *state;
    enum { CLIENTS = 50 };
    struct stream streams[CLIENTS] = {0}, single = {0};
    for (size_t i = 0; i < CLIENTS; i++) open_now(world, &streams[i], "", 0);
    open_now(world, &single, "a4000", EXACT);
    tell_many(world, MANY);
    assert_int_equal(watches_counts(world->watches).live, 1);
    watches_turn(world->watches);
    assert_in_range(chunk_bytes_alive(), WATCH_WINDOW, WATCH_WINDOW + PART_MAX);
    deliver(world);
    assert_true(parcel_count < 20);
    assert_string_equal(told(&single), "made a4000 4000 at 1;");
    for (size_t i = 0; i < CLIENTS; i++) buffer_free(&streams[i].text);
}

static void no_heartbeat_claims_a_revision_that_is_incomplete(void **state)
{
    struct world *world = *state;
    struct client client;
    open_client(world, &client, "", 0);
    tell_many(world, MANY);
    turn(world);
    struct chunk *others = occupy(chunk_bytes_ceiling());
    for (size_t i = 0; i < 50; i++) {
        read_and_credit(world, &client);
        assert_true(client.partial);
        world->view.now_ms += WATCH_HEARTBEAT_MS / 20;
        turn(world);
    }
    chunk_release(others);
    read_to_the_end(world, &client, 1);
}

static void a_revision_that_is_trimmed_midway_ends_with_a_reset(void **state)
{
    struct world *world = *state;
    struct client client;
    open_client(world, &client, "", 0);
    uint64_t revision = tell_many(world, MANY);
    turn(world);
    while (events_floor(world->rows) < revision) {
        begin(world);
        tell_large(world, "c", 0, KIND_MADE, EVENT_BYTES_KEPT / 4);
        end(world);
    }
    read_and_credit(world, &client);
    turn(world);
    read_and_credit(world, &client);
    assert_true(client.reset && client.stream.last);
    assert_int_equal(client.complete, 0);
}

static void a_deletion_in_a_part_has_the_same_previous_value_as_a_live_one(void **state)
{
    struct world *world = *state;
    struct stream live = {0}, late = {0};
    open_keys(world, &live, 0, 0);
    for (size_t i = 1; i <= 2; i++) {
        begin(world);
        if (i == 2) change_key(world, "k", 0);
        change_key(world, "k", i);
        end(world);
    }
    open_keys(world, &late, 0, 0);
    turn(world);
    assert_int_equal(occurrences(&live, "\"prev\":{\"value\":\"v\","), 1);
    assert_int_equal(occurrences(&late, "\"prev\":{\"value\":\"v\","), 1);
    buffer_free(&live.text);
    buffer_free(&late.text);
}

/* --- time --- */

static void a_slow_turn_leaves_the_rest_to_later_turns(void **state)
{
    struct world *world = *state;
    struct client client;
    open_client(world, &client, "", 0);
    clock_step_ms = 5;
    for (size_t i = 0; i < 20; i++) tell_many(world, 100);
    deliver(world);
    read_and_credit(world, &client);
    assert_in_range(client.next, 1, 99);
    turn(world);
    read_and_credit(world, &client);
    assert_in_range(client.next, 1, 200);
    assert_int_equal(watches_next_ms(world->watches), 0);
    read_to_the_end(world, &client, 1);
}

static void only_live_watchers_are_served_while_renewals_are_delayed(void **state)
{
    struct world *world = *state;
    struct stream live = {0}, behind = {0};
    open_now(world, &live, "a", EXACT);
    world->view.awaits_renewals = true;
    one(world, "a", 7);
    open_since(world, &behind, "a", 0);
    turn(world);
    assert_string_equal(told(&live), "made a 7 at 1;");
    assert_string_equal(told(&behind), "");
    assert_true(watches_next_ms(world->watches) > world->view.now_ms);
    world->view.awaits_renewals = false;
    turn(world);
    assert_string_equal(told(&behind), "made a 7 at 1;");
}

static void live_deliveries_share_the_time_of_a_turn(void **state)
{
    struct world *world = *state;
    struct client client;
    open_client(world, &client, "", 0);
    clock_step_ms = 5;
    for (size_t i = 0; i < 20; i++) tell_many(world, 1);
    deliver(world);
    read_and_credit(world, &client);
    assert_in_range(client.next, 1, 10);
    read_to_the_end(world, &client, 1);
}

static void the_catch_up_outruns_any_rate_of_entries(void **state)
{
    struct world *world = *state;
    struct stream stream = {0};
    one(world, "a", 0);
    open_since(world, &stream, "b", 0);
    for (size_t i = 0; i < 1000; i++) one(world, "a", 0);
    turn(world);
    assert_int_equal(watches_counts(world->watches).live, 1);
    buffer_free(&stream.text);
}

/* Emits events in the order of their names, and returns the size of the history. */
static size_t tell_sorted(struct world *world, size_t count)
{
    begin(world);
    for (size_t i = 0; i < count; i++)
        tell_large(world, (const char *)arena_printf(&world->arena, "%05zu", i).data, told_count++, KIND_GONE,
                   1000);
    size_t before = rows_memory_bytes_written;
    end(world);
    rows_flush(world->rows);
    return rows_memory_bytes_written - before;
}

static size_t bytes_read_for(struct world *world, size_t count)
{
    struct client *clients = memory_new(count * sizeof *clients);
    for (size_t i = 0; i < count; i++) {
        open_client(world, &clients[i], "", world->view.applied);
        clients[i].next = told_count;
    }
    tell_sorted(world, MANY);
    size_t before = rows_memory_bytes_read;
    read_to_the_end(world, clients, count);
    size_t bytes = rows_memory_bytes_read - before;
    for (size_t i = 0; i < count; i++) watches_gone(world->watches, clients[i].call->number);
    deliver(world);
    free(clients);
    return bytes;
}

static void more_watchers_of_a_topic_do_not_read_more_of_the_history(void **state)
{
    size_t alone = bytes_read_for(*state, 1);
    assert_in_range(bytes_read_for(*state, 20), 1, 2 * alone);
}

static size_t bytes_read_to_complete(struct world *world, struct client *client)
{
    size_t before = rows_memory_bytes_read;
    for (read_and_credit(world, client); !client->complete; read_and_credit(world, client)) turn(world);
    return rows_memory_bytes_read - before;
}

static void parts_are_chosen_again_after_permissions_have_changed(void **state)
{
    struct world *world = *state;
    struct client clients[3];
    for (size_t i = 0; i < 3; i++) open_client(world, &clients[i], "", 0);
    tell_sorted(world, MANY);
    bytes_read_to_complete(world, &clients[0]);
    size_t reused = bytes_read_to_complete(world, &clients[1]);
    watches_access(world->watches);
    assert_true(bytes_read_to_complete(world, &clients[2]) > reused);
}

static void a_watcher_of_few_paths_reads_little_of_a_large_revision(void **state)
{
    struct world *world = *state;
    enum { CLIENTS = 200, EVENTS = 30000, ROWS_EACH = 6, ROW_EVENTS = 256 };
    struct client clients[CLIENTS];
    char names[CLIENTS][8];
    for (size_t i = 0; i < CLIENTS; i++) {
        size_t first = i * (EVENTS / CLIENTS);
        snprintf(names[i], sizeof names[i], i % 2 ? "%05zu" : "%04zu", i % 2 ? first : first / 10);
        clients[i] = (struct client){.next = first, .step = 1};
        clients[i].call = open_now(world, &clients[i].stream, names[i], i % 2 ? EXACT : 0);
    }
    clock_step_ms = 1000; /* The live delivery runs out of time after its first event. */
    size_t size = tell_sorted(world, EVENTS), before = rows_memory_bytes_read;
    clock_step_ms = 0;
    assert_int_equal(watches_counts(world->watches).live, 0);
    turn(world);
    assert_in_range(rows_memory_bytes_read - before, 1,
                    size + size / (EVENTS / ROW_EVENTS) * ROWS_EACH * CLIENTS);
    for (size_t i = 0; i < CLIENTS; i++) {
        uint64_t first = clients[i].next;
        read_and_credit(world, &clients[i]);
        assert_int_equal(clients[i].next - first, i % 2 ? 1 : 10);
        assert_int_equal(clients[i].complete, 1);
    }
}

static void a_leader_sends_no_parts_while_its_followers_are_late(void **state)
{
    struct world *world = *state;
    struct client client;
    struct stream single = {0};
    open_client(world, &client, "", 0);
    open_now(world, &single, "a4000", EXACT);
    world->view.awaits_quorum = true;
    tell_many(world, MANY);
    turn(world);
    read_and_credit(world, &client);
    assert_int_equal(client.next, 0);
    assert_string_equal(told(&single), "made a4000 4000 at 1;");
    assert_true(watches_next_ms(world->watches) > world->view.now_ms);
    world->view.awaits_quorum = false;
    turn(world);
    read_and_credit(world, &client);
    assert_true(client.next > 0);
    watches_gone(world->watches, client.call->number);
    deliver(world);
    buffer_free(&client.stream.text);
}

/* Starts a long poll of "a0" since revision 0, and returns true if it waits. */
static bool start_long_poll(struct world *world)
{
    struct call *call = open_as(NULL, "a0", EXACT);
    struct answer answer;
    call->request.operation = call->work.operation = &operations[0];
    call->work.since_given = true;
    call->request.wait_ms = 60000;
    begin(world);
    coord_query(&world->apply, call->work.operation, call->work.args);
    return watches_keep(world->watches, call, &world->apply, &answer);
}

/* A poll that read the history from its start each time would reach its limit, and report a change. */
static void a_long_poll_reads_each_revision_once_however_often_permissions_change(void **state)
{
    struct world *world = *state;
    assert_true(start_long_poll(world));
    for (size_t i = 0; i < 300; i++) {
        begin(world);
        tell(world, "other", i);
        end(world);
        watches_access(world->watches);
        turn(world);
    }
    assert_int_equal(delivered_count, 0);
    tell_many(world, 1);
    turn(world);
    assert_int_equal(delivered_count, 1);
}

static void woken_long_polls_share_the_time_of_a_turn(void **state)
{
    struct world *world = *state;
    enum { POLLS = 100 };
    for (size_t i = 0; i < POLLS; i++) assert_true(start_long_poll(world));
    tell_many(world, MANY);
    clock_step_ms = 1;
    turn(world);
    assert_in_range(delivered_count, 1, 10);
    while (watches_next_ms(world->watches) == 0) turn(world);
    assert_int_equal(delivered_count, POLLS);
}

/* --- memory --- */

static void a_large_event_waits_for_memory_and_a_small_one_does_not(void **state)
{
    struct world *world = *state;
    struct stream keys = {0}, things = {0};
    memory_set_limit(384 << 20);
    open_keys(world, &keys, 0, 0);
    open_now(world, &things, "", 0);
    struct chunk *others = occupy(chunk_bytes_ceiling());
    begin(world);
    change_key(world, "k", LARGE);
    tell(world, "a", 1);
    end(world);
    turn(world);
    assert_string_equal(told(&things), "made a 1 at 1;");
    assert_int_equal(occurrences(&keys, "\"put\""), 0);
    assert_in_range(watches_next_ms(world->watches) - world->view.now_ms, 1, 10);
    chunk_release(others);
    world->view.now_ms = watches_next_ms(world->watches);
    turn(world);
    assert_int_equal(occurrences(&keys, "\"more\":false,\"type\":\"put\""), 1);
    buffer_free(&keys.text);
}

static void above_the_budget_one_watcher_finishes_before_another_begins(void **state)
{
    struct world *world = *state;
    struct client clients[2];
    open_client(world, &clients[0], "a", 0);
    open_client(world, &clients[1], "b", 0);
    struct chunk *others = occupy(chunk_bytes_budget());
    tell_many(world, MANY);
    for (size_t turns = 0; !clients[0].complete; turns++) {
        assert_true(turns < 1000);
        assert_int_equal(clients[1].next, 1);
        world->view.now_ms += 10;
        turn(world);
        for (size_t i = 0; i < 2; i++) read_and_credit(world, &clients[i]);
    }
    read_to_the_end(world, clients, 2);
    chunk_release(others);
}

static void large_values_stay_within_the_window_in_the_initial_state_and_its_events(void **state)
{
    struct world *world = *state;
    static const char *const keys[] = {"a", "b", "c", "d", "e", "f"};
    struct stream stream = {0};
    for (size_t i = 0; i < 6; i++) {
        begin(world);
        change_key(world, keys[i], LARGE);
        end(world);
    }
    struct call *call = open_keys(world, &stream, INITIAL, 0);
    for (size_t turns = 0; !watches_counts(world->watches).live; turns++) {
        assert_true(turns < 100);
        turn(world);
        assert_true(stream.unsent < WATCH_WINDOW + LARGE + 1024);
        credit(world, call, &stream);
        if (turns != 2) continue;
        begin(world);
        for (size_t i = 0; i < 4; i++) change_key(world, keys[i], 0);
        end(world);
    }
    assert_int_equal(occurrences(&stream, "\"present\""), 5);
    assert_int_equal(occurrences(&stream, "\"type\":\"deleted\""), 3);
    assert_int_equal(occurrences(&stream, "\"/kv/d\""), 0);
    buffer_free(&stream.text);
}

#undef TEST
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, close_world)

static void watch_feed(struct arena *arena, const void *arguments, struct watch_request *request)
{
    watch_thing(arena, arguments, request);
    request->feed = true;
}

static void a_feed_gets_large_revisions_without_credit_or_a_further_turn(void **state)
{
    static const struct operation feed = {.kind = OPERATION_STREAM, .watch = watch_feed};
    struct world *world = *state;
    struct client client = {.next = told_count, .step = 1};
    client.call = open_as(&client.stream, "", 0);
    client.call->work.operation = &feed;
    watches_open(world->watches, client.call);
    tell_many(world, MANY);
    uint64_t last = tell_many(world, MANY);
    assert_int_equal(watches_counts(world->watches).live, 1);
    deliver(world);
    read_and_credit(world, &client);
    assert_int_equal(client.complete, last);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(large_revisions_arrive_in_parts_live_and_from_the_history),
        TEST(watchers_share_the_parts_and_those_of_other_paths_stay_live),
        TEST(no_heartbeat_claims_a_revision_that_is_incomplete),
        TEST(a_revision_that_is_trimmed_midway_ends_with_a_reset),
        TEST(a_deletion_in_a_part_has_the_same_previous_value_as_a_live_one),
        TEST(a_slow_turn_leaves_the_rest_to_later_turns),
        TEST(only_live_watchers_are_served_while_renewals_are_delayed),
        TEST(live_deliveries_share_the_time_of_a_turn),
        TEST(the_catch_up_outruns_any_rate_of_entries),
        TEST(more_watchers_of_a_topic_do_not_read_more_of_the_history),
        TEST(parts_are_chosen_again_after_permissions_have_changed),
        TEST(a_watcher_of_few_paths_reads_little_of_a_large_revision),
        TEST(a_leader_sends_no_parts_while_its_followers_are_late),
        TEST(a_long_poll_reads_each_revision_once_however_often_permissions_change),
        TEST(woken_long_polls_share_the_time_of_a_turn),
        TEST(a_large_event_waits_for_memory_and_a_small_one_does_not),
        TEST(above_the_budget_one_watcher_finishes_before_another_begins),
        TEST(large_values_stay_within_the_window_in_the_initial_state_and_its_events),
        TEST(a_feed_gets_large_revisions_without_credit_or_a_further_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
