// links: api lib support
/* Every member of struct task_content must follow its task everywhere. The cases find the members in the
 * arguments of queue.enqueue, so they also cover a new one. */
#include "tests/unit/queue/queue_world.h"

#include "coord/primitive/queue/contract/task_options.h"

enum { MEMBERS = sizeof(struct task_content) / sizeof(struct slice), SAMPLE_MAX = 200 };

/* Returns the argument that sets this member. */
static const struct field *argument_of(size_t member)
{
    const struct record *args = operation_by_name(SLICE("queue.enqueue"))->args;
    size_t offset = offsetof(struct enqueue_args, options.content) + member * sizeof(struct slice);
    const struct field *found = NULL;
    for (size_t i = 0; i < args->field_count; i++)
        if (args->fields[i].offset == offset) found = &args->fields[i];
    CHECK(found);
    return found;
}

/* Returns a JSON field that sets this member to a value with `word` in it. It is valid until the next call. */
static const char *sample(size_t member, const char *word)
{
    static char text[SAMPLE_MAX];
    const struct field *field = argument_of(member);
    snprintf(text, sizeof text, field->type == FIELD_JSON ? "\"%s\":{\"k\":\"%s\"}" : "\"%s\":\"%s\"",
             field->name, word);
    return text;
}

/* Each case sets only one member, because a task without other content is stored differently. */
static void for_each_member(void (*check)(struct coord_world *world, size_t member))
{
    for (size_t member = 0; member < MEMBERS; member++) {
        struct coord_world *world = coord_world_new();
        check(world, member);
        coord_world_free(world);
    }
}

/* Checks the view, the list and the claim of the queue's only ready task. */
static void assert_returned(struct coord_world *world, const char *queue, int id, const char *field)
{
    coord_world_ask(world, "queue.get_task", json_of("{'queue':'%s','id':'%d'}", queue, id));
    SAYS(field);
    coord_world_ask(world, "queue.list_tasks",
                    json_of("{'queue':'%s','state':'ready','payload':true}", queue));
    SAYS(field);
    DO("queue.claim", "{'queue':'%s'}", queue);
    SAYS(field);
}

static void check_replacement(struct coord_world *world, size_t member)
{
    DO("queue.enqueue", "{'queue':'q','key':'k',%s}", sample(member, "old"));
    DO("queue.enqueue", "{'queue':'q','key':'k','duplicate':'replace',%s}", sample(member, "new"));
    assert_returned(world, "q", 1, sample(member, "new"));
}

static void check_dead_letter(struct coord_world *world, size_t member)
{
    const char *field = sample(member, "value");
    DO("queue.put", "{'queue':'q','dead_letter':'d'}");
    DO("queue.enqueue", "{'queue':'q',%s}", field);
    assert_returned(world, "q", 1, field);
    DO("queue.fail", "{'queue':'q','id':'1','token':%d,'permanent':true}", (int)task_of(world, 1).token);
    assert_returned(world, "d", 2, field);
    DO("queue.release", "{'queue':'d','id':'2','token':%d}", (int)task_of(world, 2).token);
    DO("queue.purge", "{'queue':'q'}");
    DO("queue.redrive", "{'queue':'d'}");
    assert_returned(world, "q", 3, field);
}

static void check_schedule(struct coord_world *world, size_t member)
{
    DO("schedule.put", "{'schedule':'s','queue':'q','every':'1h',%s}", sample(member, "old"));
    DO("schedule.patch", "{'schedule':'s',%s}", sample(member, "new"));
    coord_world_ask(world, "schedule.get", json_of("{'schedule':'s'}"));
    SAYS(sample(member, "new"));
    DO("schedule.run", "{'schedule':'s'}");
    assert_returned(world, "q", 1, sample(member, "new"));
}

static void check_quota(struct coord_world *world, size_t member)
{
    DO("queue.enqueue", "{'queue':'short',%s}", sample(member, "1"));
    DO("queue.enqueue", "{'queue':'long',%s}", sample(member, "12"));
    uint64_t bytes = queue_of(world, "short").row.bytes;
    assert_int_equal(queue_of(world, "long").row.bytes, bytes + 1);
    DO("quota.put", "{'name':'t','paths':['/queues/q'],'max_bytes':%d}", (int)bytes);
    assert_int_equal(DO("queue.enqueue", "{'queue':'q',%s}", sample(member, "12")), OUTCOME_STORAGE_QUOTA);
    assert_int_equal(DO("queue.enqueue", "{'queue':'q',%s}", sample(member, "1")), OUTCOME_CREATED);
}

static void a_replacement_sets_all_content(void **state)
{
    (void)state;
    for_each_member(check_replacement);
}

static void a_dead_letter_and_its_redrive_keep_all_content(void **state)
{
    (void)state;
    for_each_member(check_dead_letter);
}

static void a_schedule_passes_on_all_content(void **state)
{
    (void)state;
    for_each_member(check_schedule);
}

static void a_quota_counts_all_content(void **state)
{
    (void)state;
    for_each_member(check_quota);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_replacement_sets_all_content),
        cmocka_unit_test(a_dead_letter_and_its_redrive_keep_all_content),
        cmocka_unit_test(a_schedule_passes_on_all_content),
        cmocka_unit_test(a_quota_counts_all_content),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
