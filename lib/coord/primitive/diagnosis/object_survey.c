#include "coord/primitive/diagnosis/object_survey.h"

#include "base/check.h"
#include "base/min_max.h"
#include "base/units.h"
#include "coord/access/access.h"
#include "coord/access/configuration_rights.h"
#include "coord/budget.h"
#include "coord/gap/gap_denial.h"
#include "coord/lease/lease_expiry_actions.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/ranking.h"
#include "coord/primitive/group/rows/shard_row.h"
#include "coord/primitive/queue/operations/queue_causes.h"
#include "coord/primitive/queue/operations/queue_view.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/schedule_slot.h"
#include "coord/primitive/queue/rows/task_heirs.h"
#include "coord/primitive/queue/transitions/task_preview.h"
#include "coord/primitive/schedule/schedule.h"
#include "coord/primitive/znode/znode_tree.h"
#include "coord/object/storage_quota.h"

enum { LONG_WAIT_MS = 30 * 1000, MINUTE_MS = 60 * 1000, EXPIRED_CLAIMS_MIN = 5 };

/* `kind` is the singular of the object's path, and `predicate` continues a sentence that begins with its name. */
static void keep(struct survey_pass *pass, struct finding finding, const char *kind, struct slice name,
                 struct slice predicate)
{
    if (pass->counts[finding.code]++ >= SURVEY_KEPT_MAX) return;
    finding.object =
        arena_printf(&pass->texts, "%s/%ss%s%.*s", finding.code == FINDING_TOKEN_EXPIRING ? "/auth" : "",
                     kind, strcmp(kind, "znode") == 0 ? "" : "/", SLICE_ARGS(name));
    finding.detail =
        arena_printf(&pass->texts, "The %s %.*s %.*s.", kind, SLICE_ARGS(name), SLICE_ARGS(predicate));
    buffer_add(&pass->findings, &finding, sizeof finding);
}

/* --- queues --- */

/* Adds up the attempts of this minute and of the previous one. Their numbers begin at 1. */
static struct queue_window recent_attempts(const struct queue *queue)
{
    struct queue_window sum = {0};
    struct queue_minute each;
    uint64_t current = queue->apply->time_ms / MINUTE_MS + 1;
    for (uint64_t minute = current - 1; minute <= current; minute++) {
        if (!queue_minute_get(queue->apply, queue->name, minute, &each)) continue;
        sum.claimed += each.claimed;
        sum.done += each.done;
        sum.lost += each.lost;
    }
    return sum;
}

static struct queue_cause *first_cause(struct queue *queue)
{
    return queue_causes(queue).items;
}

bool object_survey_is_stalled(struct queue *queue, uint64_t waited_ms)
{
    return waited_ms >= LONG_WAIT_MS && first_cause(queue)->code == CAUSE_NO_WORKERS &&
           !recent_attempts(queue).claimed;
}

/* Returns only the first sentence. The others may quote a task's key, which must not get into a bug report. */
static struct slice cause_of_backlog(struct queue *queue)
{
    return slice_take_until(&first_cause(queue)->detail, '.');
}

static void note_size(struct survey_pass *pass, const struct queue *queue)
{
    pass->task_bytes += queue->row.bytes;
    pass->result_bytes += queue->row.result_bytes;
    if (queue->row.bytes <= pass->largest_queue.bytes) return;
    pass->largest_queue.name = arena_copy(&pass->texts, queue->name);
    pass->largest_queue.bytes = queue->row.bytes;
    pass->largest_queue.done = queue->row.counts[TASK_DONE];
    pass->largest_queue.dead = queue->row.counts[TASK_DEAD];
    pass->largest_queue.live = queue_live(&queue->row);
}

static void inspect_task_room(struct survey_pass *pass, struct apply *apply, uint64_t room_bytes)
{
    if (pass->task_bytes <= room_bytes / 2) return;
    struct slice room =
        room_bytes
            ? arena_printf(apply->arena, "The disks have %s left for new tasks", units_bytes(room_bytes).text)
            : SLICE("The disks have no space for new tasks, so enqueues fail and scheduled runs wait");
    keep(pass, (struct finding){.code = FINDING_QUEUE_LARGE}, "queue", pass->largest_queue.name,
         arena_printf(apply->arena, "has %s in %llu unfinished, %llu done and %llu dead tasks. %.*s",
                      units_bytes(pass->largest_queue.bytes).text,
                      (unsigned long long)pass->largest_queue.live,
                      (unsigned long long)pass->largest_queue.done,
                      (unsigned long long)pass->largest_queue.dead, SLICE_ARGS(room)));
}

/* The name of a group can be that of a customer, which must not get into a bug report. */
static void inspect_paused_groups(struct survey_pass *pass, struct queue *queue)
{
    unsigned long long groups = queue->row.paused_groups;
    if (!queue_has_paused_tasks(queue) || queue_oldest_ms(queue, TASK_READY) < LONG_WAIT_MS) return;
    keep(pass, (struct finding){.code = FINDING_GROUP_PAUSED, .score = queue->row.paused_ready}, "queue",
         queue->name,
         arena_printf(queue->apply->arena, "has ready tasks that wait because %llu task %s paused", groups,
                      groups == 1 ? "group is" : "groups are"));
}

static void inspect_queue(struct survey_pass *pass, struct apply *apply, struct slice name)
{
    struct queue queue;
    queue_load(&queue, apply, name);
    unsigned long long ready = queue.row.counts[TASK_READY], dead = queue.row.counts[TASK_DEAD];
    pass->dead_tasks += dead;
    note_size(pass, &queue);
    if (dead)
        keep(pass, (struct finding){.code = FINDING_DEAD_TASKS, .score = dead}, "queue", name,
             arena_printf(apply->arena, "has %llu dead task%s", dead, dead == 1 ? "" : "s"));
    if (!configuration_may_enqueue(apply, queue.row.dead_letter_by, queue.config.dead_letter))
        keep(pass, (struct finding){.code = FINDING_RIGHTS_LOST, .score = 1}, "queue", name,
             SLICE("copies no dead tasks, because the credential that set dead_letter has lost access"));
    struct queue_window recent = recent_attempts(&queue);
    if (recent.lost >= EXPIRED_CLAIMS_MIN && recent.lost > recent.done)
        keep(pass, (struct finding){.code = FINDING_CLAIMS_EXPIRING, .score = recent.lost}, "queue", name,
             arena_printf(apply->arena,
                          "has had %llu expired claims and %llu completed tasks in the last 2 minutes",
                          (unsigned long long)recent.lost, (unsigned long long)recent.done));
    inspect_paused_groups(pass, &queue);
    if (queue_backlog_is_dead_letters(&queue)) return;
    uint64_t waited_ms = queue_unpaused_wait_ms(&queue);
    ready -= queue.row.paused_ready;
    if (!queue.row.paused && waited_ms > pass->oldest_ready_ms) pass->oldest_ready_ms = waited_ms;
    if (waited_ms < LONG_WAIT_MS) return;
    bool stalled = object_survey_is_stalled(&queue, waited_ms);
    struct slice cause = stalled ? SLICE("No worker is claiming tasks") : cause_of_backlog(&queue);
    keep(pass,
         (struct finding){.code = stalled ? FINDING_QUEUE_STALLED : FINDING_QUEUE_BEHIND, .score = waited_ms},
         "queue", name,
         arena_printf(apply->arena, "has %llu ready %s waited %s. %.*s", ready,
                      ready == 1 ? "task, which has" : "tasks, and the oldest has",
                      units_duration(waited_ms).text, SLICE_ARGS(cause)));
}

/* --- groups --- */

static void inspect_shards(struct survey_pass *pass, struct group *group)
{
    uint64_t patience_ms = larger(5 * (uint64_t)MINUTE_MS, group->config.ttl_ms);
    unsigned long long stuck = 0;
    struct shard shard, oldest = {0};
    for (uint64_t number = 0; number < group->row.shards; number++) {
        CHECK(shard_get(group, number, &shard));
        if (shard.state != SHARD_REVOKING || shard.since_ms + patience_ms > group->apply->time_ms) continue;
        if (!stuck++ || shard.since_ms < oldest.since_ms) oldest = shard;
    }
    if (stuck)
        keep(pass, (struct finding){.code = FINDING_SHARD_STUCK, .score = stuck}, "group", group->name,
             arena_printf(group->apply->arena,
                          "has %llu shard%s whose handoff is stuck. The owner of shard %llu has not "
                          "acknowledged for %llu minutes",
                          stuck, stuck == 1 ? "" : "s", (unsigned long long)oldest.number,
                          (unsigned long long)((group->apply->time_ms - oldest.since_ms) / MINUTE_MS)));
}

static void inspect_group(struct survey_pass *pass, struct apply *apply, struct slice name)
{
    struct group group;
    group_load(&group, apply, name);
    if (group.row.shards_moving) inspect_shards(pass, &group);
    if (!group.exists || !group_is_unavailable(&group.row)) return;
    unsigned long long unhealthy = group_unhealthy(&group.row), suspect = group.row.counts[MEMBER_SUSPECT],
                       failed = group.row.counts[MEMBER_FAILED];
    keep(pass, (struct finding){.code = FINDING_GROUP_UNAVAILABLE, .score = unhealthy + suspect + failed},
         "group", name,
         arena_printf(apply->arena, "has no eligible member: %llu unhealthy, %llu suspect, %llu failed",
                      unhealthy, suspect, failed));
}

/* --- quotas --- */

/* A quota rejects a write that would exceed it, so it is rarely used up exactly. */
static void inspect_quota(struct survey_pass *pass, struct apply *apply, const struct storage_quota_use *use)
{
    uint64_t bytes = storage_quota_live(use);
    if (!bytes || bytes < use->max_bytes - use->max_bytes / 10) return;
    keep(pass, (struct finding){.code = FINDING_QUOTA_FULL, .score = bytes}, "quota", use->name,
         arena_printf(apply->arena, "has used %s of %s. Writes that would exceed it fail",
                      units_bytes(bytes).text, units_bytes(use->max_bytes).text));
}

/* --- access tokens --- */

/* A token that lives for less than a day is meant to expire. */
static void inspect_token(struct survey_pass *pass, struct apply *apply, struct slice name,
                          struct slice value)
{
    enum { DAY_MS = 24 * 60 * MINUTE_MS, NOTICE_MS = 14 * DAY_MS };
    struct token_row row;
    CHECK(record_decode(&token_row_record, &row, value, apply->arena));
    if (row.expires_ms <= apply->time_ms) return;
    uint64_t life_ms = row.expires_ms - larger(row.created_ms, row.rotated_ms),
             left_ms = row.expires_ms - apply->time_ms;
    if (life_ms < DAY_MS || left_ms > lesser(life_ms / 5, NOTICE_MS)) return;
    keep(pass, (struct finding){.code = FINDING_TOKEN_EXPIRING, .score = NOTICE_MS - left_ms}, "token", name,
         arena_printf(apply->arena, "expires in %s", units_duration(left_ms).text));
}

/* --- schedules and on_expire --- */

enum { FAILED_RUNS_MIN = 3 };

/* A slow job is meant to skip some runs. */
static void inspect_idle_runs(struct survey_pass *pass, struct schedule *schedule)
{
    struct apply *apply = schedule->apply;
    const struct run *last = schedule->row.runs.items;
    uint64_t state = queue_task_state(apply, last->blocked_by);
    if (schedule->row.idle_since_ms + (state == TASK_CLAIMED ? 60 * MINUTE_MS : LONG_WAIT_MS) >
            apply->time_ms ||
        (last->blocked_by && (!state || task_is_terminal(state)) &&
         !task_waits_for_former(apply, last->blocked_by)))
        return;
    struct slice cause =
        last->blocked_by
            ? arena_printf(apply->arena, "Task %llu blocks it", (unsigned long long)last->blocked_by)
            : arena_printf(apply->arena, "The last outcome was %s", run_outcome_choices[last->outcome - 1]);
    keep(pass, (struct finding){.code = FINDING_SCHEDULE_FAILING, .score = schedule->row.idle_runs},
         "schedule", schedule->name,
         arena_printf(apply->arena, "has created no task in its last %llu runs. %.*s",
                      (unsigned long long)schedule->row.idle_runs, SLICE_ARGS(cause)));
}

static void inspect_schedule(struct survey_pass *pass, struct apply *apply, struct slice name)
{
    struct schedule schedule;
    schedule_load(&schedule, apply, name);
    if (!schedule.row.next_ms) return;
    struct slot_row slot = slot_get(apply, name);
    if (!schedule_is_authorized(&schedule))
        keep(pass, (struct finding){.code = FINDING_RIGHTS_LOST, .score = 2}, "schedule", name,
             arena_printf(apply->arena, "cannot run, because the credential of %.*s has lost access",
                          SLICE_ARGS(schedule.row.by)));
    else if (slot.failures >= FAILED_RUNS_MIN)
        keep(pass, (struct finding){.code = FINDING_SCHEDULE_FAILING, .score = slot.failures}, "schedule",
             name,
             arena_printf(apply->arena, "has had %llu dead or expired tasks in a row. Task %llu ended last",
                          (unsigned long long)slot.failures, (unsigned long long)slot.ended));
    else if (schedule.row.idle_runs >= FAILED_RUNS_MIN)
        inspect_idle_runs(pass, &schedule);
}

static void inspect_on_expire(struct survey_pass *pass, struct apply *apply, struct slice id)
{
    uint64_t lease;
    CHECK(take_u64be(&id, &lease));
    if (!lease_on_expire_is_authorized(apply, lease))
        keep(pass, (struct finding){.code = FINDING_RIGHTS_LOST}, "lease",
             arena_printf(apply->arena, "L%llx", (unsigned long long)lease),
             SLICE("cannot run its on_expire, because the credential that created it has lost access"));
}

/* Returns false if the step ends before the last object. */
static bool survey_rights(struct object_survey *survey, struct apply *apply)
{
    struct slice name;
    size_t count = 0;
    if (!survey->next_schedule.size) survey->next_schedule = key_of(KEY_SCHEDULE);
    while (object_next(apply, &survey->next_schedule, &name)) {
        if (name.size) inspect_schedule(&survey->running, apply, name);
        if (++count == SURVEY_STEP_OBJECTS || budget_moved_over(apply, MOVED_DEFER)) return false;
    }
    if (!access_is_on(apply->rows)) return true;
    if (!survey->next_on_expire.size) survey->next_on_expire = key_of(KEY_ON_EXPIRE);
    while (object_next(apply, &survey->next_on_expire, &name)) {
        inspect_on_expire(&survey->running, apply, name);
        if (++count == SURVEY_STEP_OBJECTS || budget_moved_over(apply, MOVED_DEFER)) return false;
    }
    return true;
}

/* --- znodes --- */

static void inspect_znode(struct survey_pass *pass, struct apply *apply, struct slice key)
{
    struct znode znode;
    znode_load_by_key(apply, key, &znode);
    if (znode_has_many_children(&znode))
        keep(pass, (struct finding){.code = FINDING_ZNODE_CHILDREN_MANY, .score = znode.listed_bytes},
             "znode", znode.path,
             arena_printf(apply->arena, "has %llu children, whose list takes %s",
                          (unsigned long long)znode.stat.children, units_bytes(znode.listed_bytes).text));
    if (znode_sequence_is_ending(&znode))
        keep(pass, (struct finding){.code = FINDING_ZNODE_SEQUENCE_ENDING, .score = znode.sequence}, "znode",
             znode.path,
             arena_printf(apply->arena, "has used %llu of its %d sequence numbers",
                          (unsigned long long)znode.sequence, INT32_MAX));
}

/* Returns false if the step ends before the last znode that is at risk. */
static bool survey_znodes(struct object_survey *survey, struct apply *apply)
{
    struct long_key from;
    struct slice key, value;
    size_t count = 0;
    long_key_with(&from, KEY_ZNODE_AT_RISK, survey->next_znode);
    for (; count < SURVEY_STEP_OBJECTS && rows_next_long(apply->rows, &from, 1, &key, &value); count++)
        inspect_znode(&survey->running, apply, key);
    if (count) survey->next_znode = arena_copy(&survey->running.texts, slice_skip(long_key_slice(&from), 1));
    return count < SURVEY_STEP_OBJECTS;
}

/* --- passes --- */

static void free_pass(struct survey_pass *pass)
{
    buffer_free(&pass->findings);
    arena_free(&pass->texts);
}

void object_survey_step(struct object_survey *survey, struct apply *apply, uint64_t task_room_bytes)
{
    struct slice key, value;
    if (!survey->next_queue.size) survey->next_queue = key_of(KEY_QUEUE);
    for (size_t count = 1; rows_next(apply->rows, &survey->next_queue, 1, &key, &value); count++) {
        inspect_queue(&survey->running, apply, arena_copy(apply->arena, slice_skip(key, 1)));
        if (count == SURVEY_STEP_OBJECTS) return;
    }
    if (!survey->next_group.size) survey->next_group = key_of(KEY_GROUP);
    for (size_t count = 1; rows_next(apply->rows, &survey->next_group, 1, &key, &value); count++) {
        inspect_group(&survey->running, apply, arena_copy(apply->arena, slice_skip(key, 1)));
        if (count == SURVEY_STEP_OBJECTS) return;
    }
    if (!survey->next_token.size) survey->next_token = key_of(KEY_TOKEN);
    for (size_t count = 1; rows_next(apply->rows, &survey->next_token, 1, &key, &value); count++) {
        inspect_token(&survey->running, apply, slice_skip(key, 1), value);
        if (count == SURVEY_STEP_OBJECTS) return;
    }
    if (!survey_rights(survey, apply) || !survey_znodes(survey, apply)) return;
    struct storage_quota_use use = {.name = survey->last_quota};
    for (size_t count = 1; storage_quota_next(apply, &use); count++) {
        inspect_quota(&survey->running, apply, &use);
        if (count < SURVEY_STEP_OBJECTS) continue;
        survey->last_quota = arena_copy(&survey->running.texts, use.name);
        return;
    }
    inspect_task_room(&survey->running, apply, task_room_bytes);
    free_pass(&survey->finished);
    *survey = (struct object_survey){.finished = survey->running};
}

/* Without a leader no worker can claim a task, so advice about a backlog would mislead. */
static bool is_symptom(const struct findings *findings, size_t code)
{
    return findings->counts[FINDING_NO_LEADER] &&
           (code == FINDING_QUEUE_STALLED || code == FINDING_QUEUE_BEHIND);
}

void object_survey_report(const struct object_survey *survey, const struct apply *apply,
                          struct findings *findings)
{
    const struct survey_pass *pass = &survey->finished;
    const struct finding *kept = (const void *)pass->findings.data;
    const struct access_gap *gap = gap_of_caller(apply->rows, apply->caller);
    for (size_t i = 0; i < pass->findings.size / sizeof *kept; i++)
        if (!is_symptom(findings, kept[i].code) && !gap_hides(gap, kept[i].object) &&
            (!apply->restricted || identity_may(apply->identity, MAY_READ, kept[i].object, false)))
            findings_add(findings, &kept[i]);
    if (apply->restricted && !identity_may(apply->identity, MAY_READ, SLICE("/"), true)) return;
    for (size_t code = 0; code < FINDING_CODES; code++)
        if (pass->counts[code] > SURVEY_KEPT_MAX && !is_symptom(findings, code))
            findings->counts[code] += pass->counts[code] - SURVEY_KEPT_MAX;
}

void object_survey_free(struct object_survey *survey)
{
    free_pass(&survey->finished);
    free_pass(&survey->running);
}
