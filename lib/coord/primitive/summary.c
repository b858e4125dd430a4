#include "coord/primitive/summary.h"

#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/primitive/diagnosis/object_survey.h"
#include "coord/primitive/group/contract/group_views.h"
#include "coord/primitive/group/operations/group_view.h"
#include "coord/primitive/group/rows/group_row.h"
#include "coord/primitive/group/rows/ranking.h"
#include "coord/primitive/kv/kv.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/contract/lock_results.h"
#include "coord/primitive/lock/operations/lock_view.h"
#include "coord/object/page.h"
#include "coord/primitive/queue/operations/queue_causes.h"
#include "coord/primitive/queue/operations/queue_view.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/schedule/schedule.h"
#include "coord/thresholds.h"

enum { WORST_MAX = 5, BUDGET_INSPECTED = 4 /* The cost of inspecting one object in a transaction. */ };

enum {
    ROWS_PER_OBJECT = 25, /* The rows that may be read for each of thresholds.summary_objects. */
    BACKLOG_ROWS = 4      /* The further cost of ranking a queue that has ready tasks. */
};

/* From this level on, the response reports what its lists omit, and stalled queues rank first. */
enum { RANKING_LEVEL = 6 };

/* --- the response --- */

struct counts {
    uint64_t locks, contended_locks, leases, elections, queues, schedules, groups, keys;
    uint64_t once, counters, latches, barriers, limits, breakers, commits;
};
#define COUNT(place, kind, phrase) FIELD(place, UINT, counts, kind, #kind, .about = (phrase))
static const struct field count_fields[] = {
    COUNT(1, locks, "Number of locks that are held."),
    COUNT(2, contended_locks, "Number of locks that have waiters."),
    COUNT(3, leases, "Number of leases."),
    COUNT(4, elections, "Number of elections, with or without a leader."),
    COUNT(5, queues, "Number of queues."),
    COUNT(6, schedules, "Number of schedules."),
    COUNT(7, groups, "Number of groups."),
    COUNT(8, keys, "Number of keys."),
    COUNT(9, once, "Number of run-once records."),
    COUNT(10, counters, "Number of counters."),
    COUNT(11, latches, "Number of latches."),
    COUNT(12, barriers, "Number of barriers."),
    COUNT(13, limits, "Number of rate limiters."),
    COUNT(14, breakers, "Number of circuit breakers."),
    COUNT(15, commits, "Number of two-phase commits."),
};
static const struct record counts_record = RECORD("summary_counts", counts, count_fields);
enum { KINDS = sizeof count_fields / sizeof *count_fields };

struct tasks {
    uint64_t in[TASK_STATES + 1];
};
static const struct field task_fields[] = {
    FIELD(1, UINT, tasks, in[TASK_SCHEDULED], "scheduled",
          .about = "Number of tasks that are waiting for their start time or for a retry."),
    FIELD(2, UINT, tasks, in[TASK_BLOCKED], "blocked",
          .about = "Number of tasks that are waiting for their dependencies."),
    FIELD(3, UINT, tasks, in[TASK_READY], "ready", .about = "Number of tasks that are waiting for a worker."),
    FIELD(4, UINT, tasks, in[TASK_CLAIMED], "claimed",
          .about = "Number of tasks that workers currently hold."),
    FIELD(5, UINT, tasks, in[TASK_DEAD], "dead", .about = "Number of dead tasks that are still retained."),
};
static const struct record tasks_record = RECORD("summary_tasks", tasks, task_fields);

struct members {
    uint64_t in[MEMBER_STATES + 1];
};
static const struct field member_fields[] = {
    FIELD(1, UINT, members, in[MEMBER_ALIVE], "alive",
          .about = "Number of alive members, including those that are recovered or draining."),
    FIELD(2, UINT, members, in[MEMBER_SUSPECT], "suspect", .about = "Number of suspect members."),
    FIELD(3, UINT, members, in[MEMBER_FAILED], "failed",
          .about = "Number of failed members that are still listed."),
};
static const struct record members_record = RECORD("summary_members", members, member_fields);

struct summary {
    const struct counts *counts;
    struct list at_least; /* struct slice */
    const struct tasks *tasks;
    const struct members *members;
    struct list queues, locks, groups;
    uint64_t revision, queues_omitted, locks_omitted, groups_omitted;
};
static const struct field summary_fields[] = {
    FIELD(1, RECORD, summary, counts, "counts", .record = &counts_record,
          .about = "Number of objects of each kind."),
    FIELD(2, TEXTS, summary, at_least, "at_least",
          .about = "Names of the `counts` that are lower bounds, because not all objects of that kind were "
                   "inspected. The sums and lists in this response then cover only those objects."),
    FIELD(3, RECORD, summary, tasks, "tasks", .record = &tasks_record,
          .about = "Number of tasks by state, summed over the queues."),
    FIELD(4, RECORD, summary, members, "members", .record = &members_record,
          .about = "Number of members by state, summed over the groups."),
    FIELD(
        5, LIST, summary, queues, "queues", .record = &queue_item_record,
        .about =
            "Up to 5 queues whose oldest ready task has waited the longest, followed by up to 5 queues with "
            "the most dead tasks. Queues without a worker come first, and the waits in dead-letter queues do "
            "not count. No queue appears twice."),
    FIELD(6, LIST, summary, locks, "locks", .record = &lock_item_record,
          .about = "Up to 5 locks with the most waiters."),
    FIELD(7, LIST, summary, groups, "groups", .record = &group_view_record,
          .about = "Up to 5 groups with the most suspect, failed and unhealthy members. Groups without an "
                   "eligible member come first."),
    FIELD(8, UINT, summary, revision, "revision", .about = "Revision of the state that was read."),
    FIELD(9, UINT, summary, queues_omitted, "queues_omitted", .level = RANKING_LEVEL,
          .about = "Number of further queues that did not fit into `queues`."),
    FIELD(10, UINT, summary, locks_omitted, "locks_omitted", .level = RANKING_LEVEL,
          .about = "Number of further locks that did not fit into `locks`."),
    FIELD(11, UINT, summary, groups_omitted, "groups_omitted", .level = RANKING_LEVEL,
          .about = "Number of further groups that did not fit into `groups`."),
};
static const struct record summary_record = RECORD("summary", summary, summary_fields);

/* --- the worst objects --- */

struct ranked {
    struct slice name;
    uint64_t score;
};
/* The objects with the highest scores, highest first. Unused places have a score of 0. */
struct ranking {
    struct ranked places[WORST_MAX];
};

static void rank(struct ranking *ranking, struct slice name, uint64_t score)
{
    struct ranked *places = ranking->places;
    for (size_t i = 0; i < WORST_MAX; i++) {
        if (score <= places[i].score) continue;
        memmove(&places[i + 1], &places[i], (WORST_MAX - 1 - i) * sizeof *places);
        places[i] = (struct ranked){name, score};
        return;
    }
}

/* Lists the objects of the rankings, each only once. `item` returns a struct of `record`. */
static struct list list_ranked(struct apply *apply, const struct ranking *rankings, size_t count,
                               const struct record *record, const void *(*item)(struct apply *, struct slice))
{
    struct list list = {arena_alloc(apply->arena, count * WORST_MAX * record->size), 0};
    struct slice *names = arena_alloc(apply->arena, count * WORST_MAX * sizeof *names);
    for (size_t i = 0; i < count * WORST_MAX; i++) {
        const struct ranked *place = &rankings[i / WORST_MAX].places[i % WORST_MAX];
        bool wanted = place->score > 0;
        for (size_t j = 0; wanted && j < list.count; j++) wanted = !slice_equal(names[j], place->name);
        if (!wanted) continue;
        names[list.count] = place->name;
        memcpy((char *)list.items + list.count++ * record->size, item(apply, place->name), record->size);
    }
    return list;
}

/* --- counting --- */

struct survey {
    struct apply *apply;
    struct counts counts;
    struct tasks tasks;
    struct members members;
    bool old_ranking; /* The result of a transaction must not depend on the version of the node. */
    uint64_t rows;    /* The rows that were read for the current kind. */
    uint64_t ranked_queues, ranked_groups;
    struct ranking queues[2], locks, groups; /* Queues are ranked by waiting time and by dead tasks. */
};

static bool inspect_lock(struct survey *survey, struct slice name)
{
    struct lock lock;
    lock_load(&lock, survey->apply, name);
    rank(&survey->locks, name, lock.row.waiters);
    return lock.row.waiters > 0; /* The rows of waiters also include remembered places. */
}

static uint64_t backlog_score(struct survey *survey, struct queue *queue)
{
    if (!queue->row.counts[TASK_READY]) return 0;
    survey->rows += BACKLOG_ROWS;
    uint64_t waited_ms = queue_oldest_ms(queue, TASK_READY);
    if (survey->old_ranking) return waited_ms + 1;
    if (queue_backlog_is_dead_letters(queue)) return 0;
    return waited_ms + (object_survey_is_stalled(queue, waited_ms) ? UINT64_MAX / 2 : 1);
}

static bool inspect_queue(struct survey *survey, struct slice name)
{
    struct queue queue;
    queue_load(&queue, survey->apply, name);
    if (!queue.exists) return false;
    for (size_t state = 1; state <= TASK_STATES; state++) survey->tasks.in[state] += queue.row.counts[state];
    uint64_t backlog = backlog_score(survey, &queue);
    survey->ranked_queues += backlog || queue.row.counts[TASK_DEAD];
    rank(&survey->queues[0], name, backlog);
    rank(&survey->queues[1], name, queue.row.counts[TASK_DEAD]);
    return true;
}

static uint64_t trouble_score(const struct group *group)
{
    const struct group_row *row = &group->row;
    uint64_t down = row->counts[MEMBER_SUSPECT] + row->counts[MEMBER_FAILED];
    if (!rule_holds(group->apply, RULE_MEMBERS_RANKED)) return down + row->ejected;
    return down + group_unhealthy(row) + (group_is_unavailable(row) ? UINT64_MAX / 2 : 0);
}

static bool inspect_group(struct survey *survey, struct slice name)
{
    struct group group;
    group_load(&group, survey->apply, name);
    if (!group.exists) return false;
    const uint64_t *counts = group.row.counts;
    for (size_t state = 1; state <= MEMBER_STATES; state++) survey->members.in[state] += counts[state];
    uint64_t troubled = trouble_score(&group);
    survey->ranked_groups += troubled > 0;
    rank(&survey->groups, name, troubled);
    return true;
}

static const void *group_item(struct apply *apply, struct slice name)
{
    struct group group;
    group_load(&group, apply, name);
    return group_view_of(&group);
}

struct kind {
    const char *parent; /* The path of these objects without the name. */
    enum key_kind rows;
    enum key_kind kept; /* The eviction index that counts them (object.h), or 0. */
    bool nested;        /* An object has several of these rows (page_new_nested). */
    /* Adds an object to the survey, and returns whether it counts. NULL means that every object counts. */
    bool (*inspect)(struct survey *survey, struct slice name);
};
/* These are in the order of count_fields. */
static const struct kind kinds[KINDS] = {
    {"/locks/", KEY_LOCK_HOLDER, .nested = true},
    {"/locks/", KEY_LOCK_WAITER, .nested = true, .inspect = inspect_lock},
    {"/leases/", .rows = KEY_LEASE},
    {"/elections/", KEY_ELECTION, .kept = KEY_ELECTION_KEPT},
    {"/queues/", KEY_QUEUE, .inspect = inspect_queue},
    {"/schedules/", .rows = KEY_SCHEDULE},
    {"/groups/", KEY_GROUP, .inspect = inspect_group},
    {"/kv/", .rows = KEY_KEY},
    {"/once/", KEY_ONCE, .kept = KEY_ONCE_KEPT},
    {"/counters/", .rows = KEY_COUNTER},
    {"/latches/", .rows = KEY_LATCH},
    {"/barriers/", KEY_BARRIER, .kept = KEY_BARRIER_KEPT},
    {"/limits/", KEY_LIMIT, .kept = KEY_LIMIT_KEPT},
    {"/breakers/", KEY_BREAKER, .kept = KEY_BREAKER_KEPT},
    {"/commits/", KEY_COMMIT, .kept = KEY_COMMIT_KEPT},
};

/* A kind that is only counted stops at a number of visible objects. A ranked kind continues, so that neither
 * deleted nor healthy objects hide a troubled one. Every replica runs a transaction, so it reads fewer rows. */
static bool is_at_limit(struct survey *survey, const struct kind *kind, uint64_t inspected, uint64_t count)
{
    uint64_t most = thresholds.summary_objects;
    if (survey->apply->in_txn) return inspected >= most;
    return budget_moved_over(survey->apply, MOVED_STOP) || survey->rows++ >= ROWS_PER_OBJECT * most ||
           (!kind->inspect && count == most);
}

/* The count_* functions return false if *count is only a lower bound. */
static bool count_leases(struct survey *survey, const struct kind *kind, uint64_t *count)
{
    struct apply *apply = survey->apply;
    struct lease_row row = {0};
    for (size_t inspected = 0; lease_next(apply->rows, apply->arena, row.id, &row); inspected++) {
        if (is_at_limit(survey, kind, inspected, *count)) return false;
        budget_spend(apply, BUDGET_INSPECTED);
        *count += lease_is_client_visible(&row) && !row.taken &&
                  (!apply->restricted ||
                   access_shows(apply, arena_printf(apply->arena, "L%llx", (unsigned long long)row.id)));
    }
    return true;
}

static bool count_named(struct survey *survey, const struct kind *kind, uint64_t *count)
{
    const struct page_args all = {.limit = 1}; /* No item is ever appended, so the page never fills. */
    struct page *page =
        (kind->nested ? page_new_nested : page_new)(survey->apply, &all, key_of(kind->rows), 1);
    struct slice name;
    while (page_next(page, &name)) {
        if (is_at_limit(survey, kind, page->inspected - 1, *count)) return false;
        if (!survey->apply->in_txn) { /* The limit on rows replaces the limit of a page. */
            survey->rows += page->inspected - 1;
            page->inspected = 0;
        }
        budget_spend(survey->apply, BUDGET_INSPECTED);
        *count += !kind->inspect || kind->inspect(survey, name);
    }
    return !page->cursor.size;
}

static bool count_kind(struct survey *survey, const struct kind *kind, uint64_t *count)
{
    struct apply *apply = survey->apply;
    struct slice parent = slice_text(kind->parent);
    if (apply->restricted && !identity_may_some(apply->identity, MAY_READ, parent)) return true;
    bool sees_all = !apply->restricted || identity_may(apply->identity, MAY_READ, parent, true);
    apply->listed = sees_all ? (struct slice){0} : parent;
    survey->rows = 0;
    if (kind->rows == KEY_LEASE) return count_leases(survey, kind, count);
    if (sees_all && kind->rows == KEY_KEY) {
        *count = kv_space(apply).keys;
    } else if (sees_all && kind->rows == KEY_SCHEDULE) {
        *count = schedule_count(apply->rows);
    } else if (sees_all && kind->kept) {
        struct key key = key_of(kind->kept);
        *count = rows_number(apply->rows, key_slice(&key));
    } else {
        return count_named(survey, kind, count);
    }
    return true;
}

static void get(struct apply *apply, const void *args)
{
    (void)args;
    struct survey *survey = arena_alloc(apply->arena, sizeof *survey);
    struct summary *summary = arena_alloc(apply->arena, sizeof *summary);
    struct slice *at_least = arena_alloc(apply->arena, KINDS * sizeof *at_least);
    size_t bounded = 0;
    survey->apply = apply;
    survey->old_ranking = apply->in_txn && apply->level < RANKING_LEVEL;
    budget_spend(apply, BUDGET_OPERATION);
    for (size_t i = 0; i < KINDS; i++) {
        uint64_t *count = (uint64_t *)((char *)&survey->counts + count_fields[i].offset);
        if (!count_kind(survey, &kinds[i], count)) at_least[bounded++] = slice_text(count_fields[i].name);
    }
    *summary =
        (struct summary){.counts = &survey->counts,
                         .at_least = {at_least, bounded},
                         .tasks = &survey->tasks,
                         .members = &survey->members,
                         .queues = list_ranked(apply, survey->queues, 2, &queue_item_record, queue_item),
                         .locks = list_ranked(apply, &survey->locks, 1, &lock_item_record, lock_item),
                         .groups = list_ranked(apply, &survey->groups, 1, &group_view_record, group_item),
                         .revision = apply->index};
    if (!survey->old_ranking) {
        summary->queues_omitted = survey->ranked_queues - summary->queues.count;
        summary->locks_omitted = survey->counts.contended_locks - summary->locks.count;
        summary->groups_omitted = survey->ranked_groups - summary->groups.count;
    }
    apply_answer(apply, OUTCOME_OK, &summary_record, summary);
}

static const struct record args_record = {"summary_args", 1, NULL, 0};

static const struct operation operations[] = {
    {.code = 440,
     .name = "summary.get",
     .level = 5,
     .may = MAY_LIST,
     .on = "/*",
     .method = "GET",
     .path = "/v1/summary",
     .kind = OPERATION_QUERY,
     .args = &args_record,
     .result = &summary_record,
     .apply = get,
     .about =
         "Counts the objects of each kind, and lists the queues, locks and groups that most need attention.",
     .description =
         "The response covers only objects that the caller may read. The request is cheap enough to poll, "
         "because it inspects at most 25,000 queues (5,000 if all have ready tasks), groups and contended "
         "locks, and counts at most 1,000 objects of other kinds one by one. In a transaction, it inspects "
         "1,000 of each kind.",
     .outcomes = "ok"},
};

const struct primitive summary_primitive = {
    .name = "summary",
    .code = SUMMARY_CODE,
    .operations = operations,
    .operation_count = sizeof operations / sizeof *operations,
};
