// links: daemon support
/* Streams of watch.keys: ranges, future revisions, progress, and the floor of the history. */
#include "coord/level.h"
#include "coord/primitive/kv/kv.h"
#include "coord/watch/watch_keys.h"

#define OTHER_PRIMITIVE &kv_primitive
#include "tests/unit/watch/watches_test.h"

static const struct operation keys_operation = {.kind = OPERATION_STREAM,
                                                .args = &watch_keys_args_record,
                                                .watch = watch_keys,
                                                .refusal = &watch_refused_record};

#define NOW UINT64_MAX
#define ALL ((struct watch_keys_args){0})
#define ONLY(name) ((struct watch_keys_args){.key = SLICE(name)})

static struct call *open_keys(struct world *world, struct stream *stream, struct watch_keys_args args,
                              uint64_t since)
{
    struct call *call = call_new();
    call->request.operation = call->work.operation = &keys_operation;
    call->work.args = record_copy(&watch_keys_args_record, &args, &call->arena, NULL, NULL);
    call->stream = stream;
    call->request.form = STREAM_NDJSON;
    call->work.since_given = since != NOW;
    call->work.since = since;
    watches_open(world->watches, call);
    deliver(world);
    return call;
}

/* Puts a value of `size` bytes, or deletes the key if `size` is negative. */
static uint64_t change(struct world *world, const char *name, int size)
{
    struct kv_version old, made;
    begin(world);
    world->apply.level = COORDD_LEVEL;
    bool existed = kv_newest(&world->apply, slice_text(name), &old);
    if (size < 0) {
        kv_erase(&world->apply, slice_text(name), &old, KV_END_DELETED);
    } else {
        struct slice value =
            slice_of(memset(arena_alloc(&world->arena, (size_t)size + 1), 'v', (size_t)size), (size_t)size);
        kv_write(&world->apply, slice_text(name), existed ? &old : NULL, value, 0, &made);
    }
    end(world);
    return world->view.applied;
}

/* Pushes everything so far out of the history with events that are not about keys. */
static void trim_history(struct world *world)
{
    uint64_t newest = world->view.applied;
    while (events_floor(world->rows) <= newest + 1) {
        begin(world);
        tell_large(world, "filler", 0, KIND_MADE, EVENT_BYTES_KEPT / 4);
        end(world);
    }
}

/* Returns and clears the stream's messages other than bookmarks, as in "put 3;progress 4;". */
static const char *messages(struct world *world, struct stream *stream)
{
    static char text[1024];
    size_t size = 0;
    turn(world);
    buffer_add_byte(&stream->text, 0);
    for (char *line = strtok((char *)stream->text.data, "\n"); line; line = strtok(NULL, "\n")) {
        char revision[24], type[32];
        assert_int_equal(
            sscanf(line, "{\"revision\":%23[0-9],\"more\":%*[a-z],\"type\":\"%31[a-z]", revision, type), 2);
        if (strcmp(type, "bookmark") != 0)
            size += (size_t)snprintf(text + size, sizeof text - size, "%s %s;", type, revision);
    }
    text[size] = 0;
    buffer_free(&stream->text);
    return text;
}

static bool can_start(struct world *world, struct watch_keys_args args, uint64_t since)
{
    struct stream stream = {0};
    struct call *call = open_keys(world, &stream, args, since);
    watches_gone(world->watches, call->number);
    messages(world, &stream);
    assert_true(call->response.outcome == OUTCOME_OK || call->response.outcome == OUTCOME_REVISION_GONE);
    return call->response.outcome == OUTCOME_OK;
}

static void a_range_includes_its_start_and_excludes_its_end(void **state)
{
    struct world *world = *state;
    struct stream bounded = {0}, endless = {0}, deletions = {0}, nothing = {0};
    open_keys(world, &bounded, (struct watch_keys_args){.from = SLICE("b"), .to = SLICE("d")}, NOW);
    open_keys(world, &endless, (struct watch_keys_args){.from = SLICE("c")}, NOW);
    open_keys(world, &deletions, (struct watch_keys_args){.no_puts = true}, NOW);
    open_keys(world, &nothing, (struct watch_keys_args){.no_puts = true, .no_deletes = true}, NOW);
    for (const char *const *key = (const char *const[]){"a", "b", "cz", "d", "\xff", NULL}; *key; key++)
        change(world, *key, 1);
    change(world, "b", -1);
    one(world, "thing", 1);
    assert_string_equal(messages(world, &bounded), "put 2;put 3;deleted 6;");
    assert_string_equal(messages(world, &endless), "put 3;put 4;put 5;");
    assert_string_equal(messages(world, &deletions), "deleted 6;");
    assert_string_equal(messages(world, &nothing), "");
}

static void a_stream_from_the_future_skips_earlier_events_and_claims_no_progress(void **state)
{
    struct world *world = *state;
    struct stream stream = {0};
    change(world, "a", 1);
    struct call *call = open_keys(world, &stream, ALL, 3);
    assert_int_equal(call->response.outcome, OUTCOME_OK);
    assert_int_equal(call->response.revision, 1);
    change(world, "a", 1);
    watches_switched(world->watches);
    watches_progress(world->watches, call->number);
    assert_string_equal(messages(world, &stream), "progress 2;");
    change(world, "a", 1);
    change(world, "a", 1);
    assert_string_equal(messages(world, &stream), "put 4;");
}

static void progress_follows_the_events_from_the_history(void **state)
{
    struct world *world = *state;
    struct stream stream = {0};
    change(world, "a", 1);
    change(world, "b", 1);
    struct call *call = open_keys(world, &stream, ONLY("a"), 0);
    watches_progress(world->watches, call->number);
    assert_string_equal(messages(world, &stream), "put 1;progress 2;");
    one(world, "thing", 1);
    watches_progress(world->watches, call->number);
    assert_string_equal(messages(world, &stream), "progress 3;");
}

static void progress_waits_while_a_watcher_is_paused(void **state)
{
    struct world *world = *state;
    struct stream stream = {0};
    struct call *call = open_keys(world, &stream, ALL, NOW);
    change(world, "a", WATCH_WINDOW);
    change(world, "b", 1);
    watches_progress(world->watches, call->number);
    assert_string_equal(messages(world, &stream), "put 1;");
    credit(world, call, &stream);
    assert_string_equal(messages(world, &stream), "put 2;progress 2;");
}

/* The entries of a snapshot are never passed to the watches. */
static void progress_follows_the_events_within_a_snapshot(void **state)
{
    struct world *world = *state;
    struct stream stream = {0};
    struct kv_version made;
    struct call *call = open_keys(world, &stream, ALL, NOW);
    begin(world);
    world->apply.level = COORDD_LEVEL;
    kv_write(&world->apply, SLICE("a"), NULL, SLICE("1"), 0, &made);
    events_keep(&world->apply);
    watches_switched(world->watches);
    world->view.applied = 5;
    watches_see(world->watches, &world->view);
    watches_progress(world->watches, call->number);
    assert_string_equal(messages(world, &stream), "put 1;progress 5;");
}

static void other_events_do_not_cost_a_watcher_of_keys_its_position(void **state)
{
    struct world *world = *state;
    struct stream stream = {0};
    change(world, "a", 1);
    uint64_t last = change(world, "b", 1);
    trim_history(world);
    assert_true(can_start(world, ALL, last));
    assert_false(can_start(world, ALL, last - 1));
    assert_true(can_start(world, ONLY("a"), last - 1));
    assert_false(can_start(world, ONLY("b"), last - 1));

    char expected[32];
    snprintf(expected, sizeof expected, "put %llu;", (unsigned long long)change(world, "b", 1));
    assert_false(can_start(world, ALL, last - 1));
    open_keys(world, &stream, ALL, last);
    assert_string_equal(messages(world, &stream), expected);
}

static void a_forgotten_deletion_is_a_gap(void **state)
{
    struct world *world = *state;
    change(world, "a", 1);
    uint64_t put = change(world, "b", 1), deleted = change(world, "a", -1);
    trim_history(world);
    assert_true(can_start(world, ALL, deleted));
    for (int round = 0; round < 2; round++) {
        assert_false(can_start(world, ALL, put));
        assert_false(can_start(world, ONLY("a"), put));
        change(world, "a", 1);
    }
}

static void a_watcher_that_is_behind_ends_only_if_it_has_missed_a_key(void **state)
{
    struct world *world = *state;
    struct stream missed = {0}, unaffected = {0};
    change(world, "a", 1);
    open_keys(world, &missed, ALL, 0);
    open_keys(world, &unaffected, ALL, NOW);
    watches_switched(world->watches);
    trim_history(world);
    assert_non_null(strstr(messages(world, &missed), "reset "));
    assert_true(missed.last);
    assert_string_equal(messages(world, &unaffected), "");
    assert_false(unaffected.last);
}

static void a_revision_that_a_restore_has_lost_is_a_gap(void **state)
{
    struct world *world = *state;
    uint64_t saved = change(world, "a", 1);
    world->view.applied = 1000;
    begin(world);
    events_reset(&world->apply, saved);
    end(world);
    assert_true(can_start(world, ALL, saved));
    assert_false(can_start(world, ALL, saved + 1));
    assert_false(can_start(world, ONLY("a"), saved + 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_range_includes_its_start_and_excludes_its_end),
        TEST(a_stream_from_the_future_skips_earlier_events_and_claims_no_progress),
        TEST(progress_follows_the_events_from_the_history),
        TEST(progress_waits_while_a_watcher_is_paused),
        TEST(progress_follows_the_events_within_a_snapshot),
        TEST(other_events_do_not_cost_a_watcher_of_keys_its_position),
        TEST(a_forgotten_deletion_is_a_gap),
        TEST(a_watcher_that_is_behind_ends_only_if_it_has_missed_a_key),
        TEST(a_revision_that_a_restore_has_lost_is_a_gap),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
