// links: node_fake support
/* A long poll keeps its request, but nothing of the result that showed that it must wait. */
#include "tests/unit/node/leader_world.h"

enum { PARKED_BYTES_MAX = 512, MEMBERS = 12 };

static struct node follower;

static void commit_words(const char *name, const char *arguments)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    const void *args = words_args(&world.arena, operation, arguments);
    assert_non_null(args);
    commit(operation, args);
}

/* Every object is called "1", which is also a valid number. */
static void create_objects(void)
{
    char words[2048];
    for (int i = 1; i <= MEMBERS; i++) {
        snprintf(words, sizeof words, "group=1 id=%d ttl=1h address=%0200d", i, i);
        commit_words("group.join", words);
    }
    snprintf(words, sizeof words, "key=1 value=%01000d", 0);
    commit_words("kv.put", words);
    snprintf(words, sizeof words, "queue=1 payload=\"%01000d\"", 0);
    commit_words("queue.enqueue", words);
    commit_words("lock.acquire", "name=1 ttl=1h");
}

static struct call *new_poll(const struct operation *operation)
{
    struct buffer words = {0};
    for (size_t i = 0; i < operation->args->field_count; i++) {
        const struct field *field = &operation->args->fields[i];
        if (!(field->flags & FIELD_REQUIRED)) continue;
        buffer_add_text(&words, field->name);
        buffer_add_text(&words, field->type == FIELD_LEASE ? "=L1 " : "=1 ");
    }
    buffer_add_byte(&words, 0);
    struct slice line = arena_copy(&world.arena, buffer_slice(&words));
    buffer_free(&words);
    struct call *call = new_call(&follower, operation->name, (const char *)line.data);
    call->request.wait_ms = 60000;
    call->request.since_given = call->work.since_given = true;
    call->request.since = call->work.since = follower.apply.index;
    return call;
}

static void run_through_leader(struct call *call)
{
    fake_node_add_question(&follower, call);
    fake_node_send_questions(&follower);
    const void *request = fake_take_frame(0, WIRE_READ_INDEX), *query = fake_take_frame(0, WIRE_CALL);
    if (request) question_remote_leases(&world.leader, follower_id(), request);
    if (query) question_remote_query(&world.leader, follower_id(), call->work.operation, query);
    run_connected(3 * (uint64_t)TURN_MS);
    if (request) questions_receive_reply(&follower, fake_take_frame(0, WIRE_READ_INDEX_REPLY));
    if (query) question_read_receive(&follower, fake_take_frame(0, WIRE_ANSWER));
    apply_committed(&follower);
    node_publish_state(&follower);
    fake_node_serve_questions(&follower);
    reads_begin_turn(&follower);
    requests_serve_reads(&follower);
}

/* Returns whether the poll has waited. A poll of a missing lease, for example, does not. */
static bool check_poll(const struct operation *operation)
{
    struct call *call = new_poll(operation);
    size_t request_bytes = arena_used(&call->arena);
    run_through_leader(call);
    size_t kept_bytes = arena_used(&call->arena) - request_bytes;
    bool waits = call->work.wait == CALL_AWAITS_CHANGE;
    if (waits && kept_bytes > PARKED_BYTES_MAX) fail_msg("%s keeps %zu bytes", operation->name, kept_bytes);
    if (operation->flags & OPERATION_AT_LEADER) assert_true(waits);
    watches_gone(follower.watches, call->number);
    assert_ptr_equal(fake_take_responses(follower.pending).first, call);
    response_backlog_remove(call);
    arena_free(&call->arena);
    world.calls[--world.call_count] = (struct call){0};
    return waits;
}

static void no_long_poll_keeps_working_memory(void **state)
{
    size_t waited = 0;
    (void)state;
    create_objects();
    open_node(&follower, follower_id());
    apply_committed(&follower);
    for (const struct primitive *const *primitive = primitives; *primitive; primitive++) {
        for (size_t i = 0; i < (*primitive)->operation_count; i++) {
            const struct operation *operation = &(*primitive)->operations[i];
            if (operation->kind == OPERATION_QUERY && operation->object) waited += check_poll(operation);
        }
    }
    assert_in_range(waited, 30, SIZE_MAX);
    close_node(&follower);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(no_long_poll_keeps_working_memory, open_world, close_world)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
