// links: api lib support
/* The rules of the diagnosis that depend on time or on many objects. */
#include "coord/primitive/diagnosis/diagnosis.h"
#include "coord/primitive/diagnosis/object_survey.h"
#include "coord/primitive/diagnosis/link_quality.h"
#include "coord/access/access.h"
#include "coord/journal/journal.h"
#include "coord/primitive/cluster.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#define DAY_MS (24ull * 3600 * 1000)
#define TEXT(...) ((const char *)arena_printf(&arena, __VA_ARGS__).data)
#define DO(name, ...) assert_true(coord_world_do(world, name, TEXT(__VA_ARGS__)) < OUTCOME_BAD_REQUEST)

static struct coord_world *world;
static struct arena arena;
static struct object_survey survey;
static struct recent_events recent;
static struct cluster_health healths[3];
static struct cluster_member members[3];
static struct cluster_view view;
static bool history_short;

static int begin(void **state)
{
    (void)state;
    world = coord_world_new();
    survey = (struct object_survey){0};
    recent = (struct recent_events){0};
    history_short = false;
    for (int i = 0; i < 3; i++) {
        healths[i] = (struct cluster_health){0};
        members[i] = (struct cluster_member){.name = slice_text(TEXT("n%d", i + 1)),
                                             .role = slice_text(i ? "follower" : "leader"),
                                             .peer = SLICE("host:1"),
                                             .link = SLICE("up"),
                                             .healthy = true,
                                             .health = &healths[i]};
    }
    view = (struct cluster_view){.leader = SLICE("n1"), .members = {members, 3}};
    return 0;
}

static int end(void **state)
{
    (void)state;
    object_survey_free(&survey);
    arena_free(&arena);
    coord_world_free(world);
    return 0;
}

/* Runs one step of the survey and all rules. Returns the status, and the code and subject of each problem. */
static const char *diagnose(void)
{
    struct apply apply;
    apply_begin(&apply, world->rows, &arena, world->index, 0, world->time_ms);
    struct diagnosis diagnosis = {
        .apply = &apply, .recent = &recent, .missing_voters = "", .history_short = history_short};
    recent_events_refresh(&recent, world->rows);
    object_survey_step(&survey, &apply, UINT64_MAX);
    diagnosis_run(&diagnosis, &view);
    object_survey_report(&survey, &apply, &diagnosis.findings);
    findings_show(&diagnosis.findings, &arena, &view);
    const char *text = TEXT("%.*s", SLICE_ARGS(view.status));
    for (size_t i = 0; i < view.problems.count; i++) {
        const struct cluster_problem *problem = (const struct cluster_problem *)view.problems.items + i;
        struct slice subject = problem->member.size ? problem->member : problem->object;
        text = TEXT("%s %.*s", text, SLICE_ARGS(problem->code));
        if (subject.size) text = TEXT("%s:%.*s", text, SLICE_ARGS(subject));
    }
    return text;
}

static void record(enum journal_kind kind, const char *reason, uint64_t age_ms)
{
    struct journal_entry entry = {.kind = kind,
                                  .path = SLICE("/cluster/members/n2"),
                                  .reason = slice_text(reason),
                                  .time_ms = world->time_ms - age_ms};
    struct apply apply;
    apply_begin(&apply, world->rows, &arena, ++world->index, 1, world->time_ms);
    coord_apply(&apply, &(struct command){
                            .time_ms = world->time_ms, .operation = operation_journal_note, .args = &entry});
}

static void full_disks_are_critical_once_they_cost_the_quorum(void **state)
{
    (void)state;
    assert_string_equal(diagnose(), "healthy");
    healths[1].full = healths[1].low = true;
    assert_string_equal(diagnose(), "degraded disk_full:n2");
    members[2].healthy = false;
    assert_string_equal(diagnose(), "failing storage_full member_down:n3 disk_full:n2");
    healths[2].full = true;
    assert_string_equal(diagnose(), "failing storage_full member_down:n3 disk_full:n2 disk_full:n3");
}

static void problems_of_members_are_ranked(void **state)
{
    (void)state;
    history_short = true;
    members[0].clock_behind_ms = 5000;
    members[1].problem = members[2].problem = SLICE("is behind the leader");
    healths[0] =
        (struct cluster_health){.low = true, .client_certificate_ends_ms = world->time_ms + 15 * DAY_MS};
    healths[1] =
        (struct cluster_health){.slow_flush_ms = 200, .peer_certificate_ends_ms = world->time_ms - 1};
    healths[2].repairing = true;
    assert_string_equal(diagnose(), "degraded member_repairing:n3 member_behind:n2 disk_slow:n2 disk_low:n1 "
                                    "certificate_expiring:n2 clock_skew:n1 history_short");
}

static void backups_and_repairs_come_from_the_journal(void **state)
{
    (void)state;
    record(JOURNAL_DISK, "repaired", 0);
    assert_string_equal(diagnose(), "healthy member_repaired:n2");
    world->time_ms += 2 * DAY_MS;
    assert_string_equal(diagnose(), "healthy backup_missing");
    record(JOURNAL_BACKUP, "failed", 0);
    assert_string_equal(diagnose(), "degraded backup_failed backup_missing");
    record(JOURNAL_BACKUP, "taken", 0);
    assert_string_equal(diagnose(), "healthy");
    assert_int_equal(view.last_backup_ms, world->time_ms);
    world->time_ms += 2 * DAY_MS;
    assert_string_equal(diagnose(), "degraded backup_old");
}

static void a_late_event_hides_no_newer_one(void **state)
{
    (void)state;
    record(JOURNAL_DISK, "disk_slow", 0);
    record(JOURNAL_MEMBER, "down", 2 * DAY_MS);
    coord_world_ask(world, "journal.list", "{\"since_time\":\"2023-11-14T00:00:00Z\"}");
    assert_true(coord_world_says(world, "disk_slow") && !coord_world_says(world, "down"));
}

static void other_queues_do_not_hide_a_stalled_one(void **state)
{
    (void)state;
    for (int i = 0; i < 12; i++) {
        DO("queue.put", "{\"queue\":\"q%d\",\"dead_letter\":\"dead%d\"}", i, i);
        DO("queue.enqueue", "{\"queue\":\"q%d\"}", i);
        DO("queue.claim", "{\"queue\":\"q%d\"}", i);
        DO("queue.fail", "{\"queue\":\"q%d\",\"id\":\"%d\",\"token\":%d,\"permanent\":true}", i, 4 * i + 1,
           (int)world->index);
        for (int j = 0; j < 2; j++) DO("queue.enqueue", "{\"queue\":\"q%d\"}", i);
        DO("queue.claim", "{\"queue\":\"q%d\",\"ttl\":\"1h\"}", i);
    }
    world->time_ms += 200000;
    DO("queue.enqueue", "{\"queue\":\"payments\"}");
    world->time_ms += 29000;
    assert_non_null(strstr(diagnose(), "healthy queue_behind:"));
    world->time_ms += 1000;
    assert_non_null(strstr(diagnose(), "degraded queue_stalled:/queues/payments queue_behind:"));
    assert_int_equal(view.problems.count, 21);
    assert_int_equal(view.problems_omitted, 4);
    coord_world_ask(world, "summary.get", "{}");
    assert_true(coord_world_says(world, "\"queues\":[{\"queue\":\"payments\""));
    assert_true(coord_world_says(world, "\"queues_omitted\":7"));
    DO("queue.pause", "{\"queue\":\"payments\"}");
    assert_non_null(strstr(diagnose(), "healthy"));
}

static void pass_time(uint64_t ms)
{
    world->time_ms += ms;
    DO("due", "{}");
}

static void a_shard_is_stuck_until_its_owner_acknowledges(void **state)
{
    (void)state;
    DO("group.put", "{\"group\":\"g\",\"shards\":1}");
    DO("group.join", "{\"group\":\"g\",\"id\":\"a\"}");
    int token = (int)world->index + 1;
    pass_time(60000);
    DO("group.join", "{\"group\":\"g\",\"id\":\"b\"}");
    DO("group.drain", "{\"group\":\"g\",\"id\":\"a\"}");
    pass_time(60000);
    pass_time(299000);
    assert_string_equal(diagnose(), "healthy");
    pass_time(1000);
    assert_string_equal(diagnose(), "degraded shard_stuck:/groups/g");
    DO("group.shard_ack", "{\"group\":\"g\",\"number\":0,\"token\":%d}", token);
    assert_string_equal(diagnose(), "healthy");
}

static void a_schedule_that_keeps_skipping_or_dying_is_reported(void **state)
{
    (void)state;
    DO("schedule.put", "{\"schedule\":\"s\",\"queue\":\"q\",\"every\":\"10m\"}");
    pass_time(600000);
    DO("queue.claim", "{\"queue\":\"q\"}");
    int token = (int)world->index;
    for (int i = 0; i < 6; i++) pass_time(600000);
    assert_string_equal(diagnose(), "healthy");
    pass_time(600000);
    assert_string_equal(diagnose(), "degraded schedule_failing:/schedules/s");
    for (int id = 1; id <= 4; id++) {
        DO(id < 4 ? "queue.fail" : "queue.complete", "{\"queue\":\"q\",\"id\":\"%d\",\"token\":%d%s}", id,
           token, id < 4 ? ",\"permanent\":true" : "");
        assert_int_equal(strstr(diagnose(), "schedule_failing") != NULL, id == 3);
        pass_time(600000);
        DO("queue.claim", "{\"queue\":\"q\"}");
        token = (int)world->index;
    }
}

static void a_worker_that_polls_is_not_missing(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++) DO("queue.enqueue", "{\"queue\":\"q\"}");
    DO("queue.claim", "{\"queue\":\"q\"}");
    DO("queue.complete", "{\"queue\":\"q\",\"id\":\"1\",\"token\":%d}", (int)world->index);
    world->time_ms += 60000;
    assert_string_equal(diagnose(), "healthy queue_behind:/queues/q");
    world->time_ms += 60000;
    assert_string_equal(diagnose(), "degraded queue_stalled:/queues/q");
    view.leader = SLICE("");
    assert_null(strstr(diagnose(), "queue_"));
}

static void a_queue_that_holds_its_tasks_back_needs_no_worker(void **state)
{
    (void)state;
    DO("queue.put", "{\"queue\":\"q\",\"rate\":1,\"rate_per\":\"1h\"}");
    for (int i = 0; i < 2; i++) DO("queue.enqueue", "{\"queue\":\"q\"}");
    DO("queue.claim", "{\"queue\":\"q\"}");
    DO("queue.complete", "{\"queue\":\"q\",\"id\":\"1\",\"token\":%d}", (int)world->index);
    world->time_ms += 600000;
    assert_string_equal(diagnose(), "healthy queue_behind:/queues/q");
    world->time_ms += 3600000;
    assert_string_equal(diagnose(), "degraded queue_stalled:/queues/q");
}

static void a_paused_group_is_reported_but_is_no_stall(void **state)
{
    (void)state;
    DO("queue.enqueue", "{\"queue\":\"q\",\"group\":\"a\"}");
    DO("queue.patch_group", "{\"queue\":\"q\",\"group\":\"a\",\"paused\":true}");
    assert_string_equal(diagnose(), "healthy");
    world->time_ms += 600000;
    DO("queue.enqueue", "{\"queue\":\"q\",\"group\":\"b\"}");
    assert_string_equal(diagnose(), "healthy group_paused:/queues/q");
    world->time_ms += 600000;
    assert_string_equal(diagnose(), "degraded queue_stalled:/queues/q group_paused:/queues/q");
}

static void a_past_dead_letter_does_not_hide_a_stall(void **state)
{
    (void)state;
    DO("queue.put", "{\"queue\":\"fast\",\"dead_letter\":\"slow\"}");
    DO("queue.enqueue", "{\"queue\":\"fast\"}");
    DO("queue.claim", "{\"queue\":\"fast\"}");
    DO("queue.fail", "{\"queue\":\"fast\",\"id\":\"1\",\"token\":%d,\"permanent\":true}", (int)world->index);
    DO("queue.claim", "{\"queue\":\"slow\"}");
    DO("queue.complete", "{\"queue\":\"slow\",\"id\":\"2\",\"token\":%d}", (int)world->index);
    DO("queue.enqueue", "{\"queue\":\"slow\"}");
    world->time_ms += 600000;
    assert_string_equal(diagnose(), "degraded queue_stalled:/queues/slow dead_tasks:/queues/fast");
    coord_world_ask(world, "summary.get", "{}");
    assert_true(coord_world_says(world, "{\"queue\":\"slow\""));
}

static void a_backlog_has_a_cause_without_the_data_of_tasks(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++) DO("queue.enqueue", "{\"queue\":\"q\",\"group\":\"SECRET\"}");
    DO("queue.claim", "{\"queue\":\"q\",\"ttl\":\"1h\",\"worker\":\"SECRET\"}");
    world->time_ms += 60000;
    assert_string_equal(diagnose(), "healthy queue_behind:/queues/q");
    const char *detail = TEXT("%.*s", SLICE_ARGS(((struct cluster_problem *)view.problems.items)->detail));
    assert_true(strstr(detail, "limit of its group") && !strstr(detail, "SECRET"));
}

static void a_pass_covers_all_queues_in_bounded_steps(void **state)
{
    (void)state;
    DO("queue.enqueue", "{\"queue\":\"z\"}");
    world->time_ms += 1000;
    for (int i = 0; i < SURVEY_KEPT_MAX + 10; i++) { /* This skips the world's checks, which are quadratic. */
        struct apply apply;
        void *args;
        const struct operation *operation =
            read_command(world, "queue.enqueue", TEXT("{\"queue\":\"q%d\"}", i), &args);
        apply_begin(&apply, world->rows, &arena, ++world->index, 1, world->time_ms);
        coord_apply(&apply,
                    &(struct command){.time_ms = world->time_ms, .operation = operation, .args = args});
    }
    world->time_ms += 29000;
    for (int i = 0; i < SURVEY_KEPT_MAX / SURVEY_STEP_OBJECTS; i++)
        assert_string_equal(diagnose(), "healthy");
    assert_string_equal(diagnose(), "degraded queue_stalled:/queues/z");
    assert_int_equal(survey.finished.oldest_ready_ms, 30000);
    world->time_ms += 1000;
    for (int i = 0; i <= SURVEY_KEPT_MAX / SURVEY_STEP_OBJECTS; i++) diagnose();
    assert_int_equal(view.problems.count + view.problems_omitted, SURVEY_KEPT_MAX + 11);
}

static void incidents_count_when_they_repeat_and_then_expire(void **state)
{
    (void)state;
    for (uint64_t i = 0; i < INCIDENT_REPEATS; i++) record(JOURNAL_LEADER, "handed_over", i);
    assert_string_equal(diagnose(), "healthy");
    for (uint64_t i = 0; i < INCIDENT_REPEATS; i++, world->time_ms += 1000) {
        if (i) assert_string_equal(diagnose(), "healthy member_crashed:n2");
        record(JOURNAL_MEMBER, "crashed", 0);
        record(JOURNAL_MEMBER, "paused", 0);
        record(JOURNAL_LEADER, i ? "leader_gone" : "leader_silent", 0);
    }
    assert_string_equal(diagnose(), "degraded member_crashing:n2 member_pausing:n2 elections_frequent");
    assert_true(incidents_need(&recent.incidents, INCIDENT_PAUSE, SLICE("n2"), world->time_ms));
    for (uint64_t i = 0; i < INCIDENT_TIMES; i++) record(JOURNAL_MEMBER, "paused", i);
    diagnose();
    assert_false(incidents_need(&recent.incidents, INCIDENT_PAUSE, SLICE("n2"), world->time_ms));
    world->time_ms += INCIDENT_WINDOW_MS;
    assert_string_equal(diagnose(), "healthy");
}

/* Lets n2 (1) or n3 (2) observe its link to the other. It sends 100 packets a second. */
static const char *observe(size_t from, int seconds, uint64_t rtt_ms, uint64_t lost)
{
    static struct link_quality qualities[3];
    struct symptom_report report = {0};
    struct link_quality *quality = &qualities[from];
    for (int i = 0; i < seconds; i++)
        link_quality_sample(quality,
                            &(struct cluster_link){.to = members[3 - from].name,
                                                   .id = 1,
                                                   .connected = rtt_ms > 0,
                                                   .last_rtt_ms = rtt_ms,
                                                   .sent_packets = quality->last.sent_packets + 100,
                                                   .retransmissions = quality->last.retransmissions + lost});
    link_quality_report(quality, "", 250, &report, &arena);
    members[from].symptoms = symptom_report_encode(&report, &arena);
    return diagnose();
}

static void a_bad_link_is_listed_once_while_it_lasts(void **state)
{
    (void)state;
    assert_string_equal(observe(1, 3, 900, 50), "healthy");
    assert_string_equal(observe(1, 10, 1, 20), "degraded link_lossy:n2");
    assert_string_equal(observe(1, LINK_SAMPLES, 200, 1), "healthy");
    assert_string_equal(observe(2, 10, 300, 0), "degraded link_slow:n3");
    assert_string_equal(observe(1, 10, 300, 0), "degraded link_slow:n2");
    observe(2, LINK_SAMPLES, 1, 0);
    assert_string_equal(observe(1, 10, 0, 0), "healthy");
    assert_string_equal(observe(2, 10, 0, 0), "degraded link_down:n2");
    members[2].healthy = false;
    assert_string_equal(diagnose(), "degraded member_down:n3");
}

static void a_held_level_and_an_expiring_token_leave_the_cluster_healthy(void **state)
{
    (void)state;
    struct apply apply;
    struct key key = key_with(KEY_TOKEN, SLICE("app"));
    apply_begin(&apply, world->rows, &arena, ++world->index, 1, world->time_ms);
    row_put(&apply, key_slice(&key), &token_row_record,
            &(struct token_row){.created_ms = world->time_ms, .expires_ms = world->time_ms + 10 * DAY_MS});
    view.level = members[1].level = LEVEL_NEWEST - 1;
    assert_string_equal(diagnose(), "healthy level_held");
    view.level = members[1].level = LEVEL_NEWEST;
    world->time_ms += 9 * DAY_MS;
    assert_string_equal(diagnose(), "healthy token_expiring:/auth/tokens/app");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {TEST(full_disks_are_critical_once_they_cost_the_quorum),
                                       TEST(problems_of_members_are_ranked),
                                       TEST(incidents_count_when_they_repeat_and_then_expire),
                                       TEST(a_bad_link_is_listed_once_while_it_lasts),
                                       TEST(a_held_level_and_an_expiring_token_leave_the_cluster_healthy),
                                       TEST(backups_and_repairs_come_from_the_journal),
                                       TEST(a_late_event_hides_no_newer_one),
                                       TEST(other_queues_do_not_hide_a_stalled_one),
                                       TEST(a_shard_is_stuck_until_its_owner_acknowledges),
                                       TEST(a_schedule_that_keeps_skipping_or_dying_is_reported),
                                       TEST(a_worker_that_polls_is_not_missing),
                                       TEST(a_queue_that_holds_its_tasks_back_needs_no_worker),
                                       TEST(a_paused_group_is_reported_but_is_no_stall),
                                       TEST(a_past_dead_letter_does_not_hide_a_stall),
                                       TEST(a_backlog_has_a_cause_without_the_data_of_tasks),
                                       TEST(a_pass_covers_all_queues_in_bounded_steps)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
