/* Two-phase commit with the replicated state as the coordinator, so that the coordinator cannot be lost.
 * The operation codes are 360 to 379.
 *
 * Each participant prepares its work so that it can commit or roll back even after a crash, and then
 * votes. The log entry with the last yes vote commits. A no vote or the timeout aborts. Votes and
 * decisions are final. */
#include "base/check.h"
#include "coord/object/simple_object.h"
#include "coord/background/due.h"

enum { COMMIT_CODE = 27, PARTICIPANTS_MAX = 100, TIMEOUT_MAX_MS = 7 * 24 * 3600 * 1000, KEPT_MAX = 10000 };
enum state { PREPARING = 1, COMMITTED, ABORTED };
enum vote { YES = 1, NO };
enum event_code { BEGAN = 1, VOTED, DECIDED, DONE };
static const char *const states[] = {"preparing", "committed", "aborted", NULL};
static const char *const votes[] = {"yes", "no", NULL};

struct participant {
    struct slice name;
    uint64_t vote;
    bool done;
};
static const struct field participant_fields[] = {
    FIELD(1, TEXT, participant, name, "participant", .about = "Name of the participant."),
    FIELD(2, CHOICE, participant, vote, "vote", .choices = votes,
          .about = "The participant's vote; null if it has not voted."),
    FIELD(3, BOOL, participant, done, "done",
          .about = "True once the participant has reported that it has carried out the decision."),
};
static const struct record participant_record = RECORD("commit_participant", participant, participant_fields);

struct commit {
    struct simple_object object;
    struct slice meta;
    uint64_t state, since_ms, until_ms, decided_ms;
    struct list participants, missing; /* lists of struct participant and of struct slice */
};
static const struct field commit_fields[] = {
    SIMPLE_NAME(1, "Name of the commit."),
    FIELD(2, CHOICE, commit, state, "state", .choices = states,
          .about = "`preparing` while votes are collected. `committed` and `aborted` are final decisions."),
    FIELD(3, LIST, commit, participants, "participants", .record = &participant_record,
          .about = "The participants and their votes."),
    FIELD(4, TEXTS, commit, missing, "missing",
          .about =
              "Participants that have not voted or, after the decision, that have not called `commit.done`."),
    FIELD(5, JSON, commit, meta, "meta", .about = "The `meta` value that was passed to `commit.begin`."),
    FIELD(6, TIME, commit, since_ms, "since", .about = "Time at which the commit began."),
    FIELD(7, TIME, commit, until_ms, "until",
          .about = "Deadline for the votes, after which the commit is aborted; null once it is decided."),
    FIELD(8, TIME, commit, decided_ms, "decided", .about = "Time of the decision; null before it."),
    SIMPLE_REVISION(9),
};
static const struct record commit_record = RECORD("commit", commit, commit_fields);

static bool is_settled(const void *object)
{
    return ((const struct commit *)object)->state >= COMMITTED;
}

static void check_commit(const void *object)
{
    const struct commit *commit = object;
    const struct participant *all = commit->participants.items;
    size_t yes = 0;
    for (size_t i = 0; i < commit->participants.count; i++) yes += all[i].vote == YES;
    CHECK((commit->state == COMMITTED) == (yes == commit->participants.count));
    CHECK(is_settled(commit) ? !commit->until_ms && commit->decided_ms : commit->until_ms);
}

static bool is_idle(const void *object)
{
    return is_settled(object) && !((const struct commit *)object)->missing.count;
}

static void list_missing(struct apply *apply, struct commit *commit)
{
    const struct participant *all = commit->participants.items;
    struct slice *names = arena_alloc(apply->arena, commit->participants.count * sizeof *names);
    commit->missing = (struct list){names, 0};
    for (size_t i = 0; i < commit->participants.count; i++)
        if (is_settled(commit) ? !all[i].done : !all[i].vote) names[commit->missing.count++] = all[i].name;
}

static void preview(struct apply *apply, void *object)
{
    struct commit *commit = object;
    if (!due_has_passed(apply, commit->until_ms)) return;
    commit->state = ABORTED;
    commit->decided_ms = commit->until_ms;
    commit->until_ms = 0;
    list_missing(apply, commit);
}

SIMPLE_KEPT(KEY_COMMIT, KEY_COMMIT_KEPT, KEPT_MAX, is_idle);
SIMPLE_KIND(commit, "/commits/", "commits", commit_record, KEY_COMMIT, .kept = &kept, .check = check_commit,
            .preview = preview);

static void save(struct apply *apply, struct commit *commit, enum event_code event)
{
    list_missing(apply, commit);
    simple_save(apply, &kind, commit, event);
}

static void decide(struct apply *apply, struct commit *commit, enum state state)
{
    commit->state = state;
    commit->decided_ms = apply->time_ms;
    timer_move(apply, &commit->until_ms, 0, COMMIT_CODE, commit->object.name);
    save(apply, commit, DECIDED);
}

static void timer(struct apply *apply, uint64_t at_ms, struct slice name)
{
    struct commit commit;
    CHECK(simple_load(apply, &kind, name, &commit) && commit.until_ms == at_ms);
    decide(apply, &commit, ABORTED);
}

struct begin_args {
    struct slice name, meta;
    struct list participants; /* struct slice */
    uint64_t timeout_ms;
};
static const struct field begin_fields[] = {
    SIMPLE_NAME_ARG(1, begin_args),
    FIELD(2, TEXTS, begin_args, participants, "participants", .flags = FIELD_REQUIRED, .min = 1,
          .max = PARTICIPANTS_MAX, .about = "Names of the participants that must vote."),
    FIELD(3, DURATION, begin_args, timeout_ms, "timeout", .min = 1, .max = TIMEOUT_MAX_MS, .initial = 30000,
          .about = "Time allowed for voting. The commit is aborted if a vote is still missing after it."),
    FIELD(4, JSON, begin_args, meta, "meta", .max = 4096,
          .about = "A JSON value that all participants can read, such as a description of the transaction."),
};
static const struct record begin_record = RECORD("commit_begin", begin_args, begin_fields);

static struct participant *find(const struct commit *commit, struct slice name)
{
    struct participant *all = commit->participants.items;
    for (size_t i = 0; i < commit->participants.count; i++)
        if (slice_equal(all[i].name, name)) return &all[i];
    return NULL;
}

/* Fills in the participants of `commit`. If a name occurs twice, responds with an error and returns false. */
static bool set_participants(struct apply *apply, struct list given, struct commit *commit)
{
    struct participant *all = arena_alloc(apply->arena, given.count * sizeof *all);
    commit->participants = (struct list){all, 0};
    for (size_t i = 0; i < given.count; i++) {
        struct slice name = ((const struct slice *)given.items)[i];
        if (find(commit, name))
            return apply_invalid(
                apply, SLICE("participants contains the same name twice; list each participant once"));
        all[commit->participants.count++].name = name;
    }
    return true;
}

/* The first request creates the commit. Later requests with the same participants, including retries,
 * receive the existing commit. */
static void begin(struct apply *apply, const void *arguments)
{
    const struct begin_args *args = arguments;
    struct commit commit, requested;
    if (!set_participants(apply, args->participants, &requested)) return;
    if (simple_view(apply, &kind, args->name, &commit)) {
        const struct participant *all = requested.participants.items;
        bool same = requested.participants.count == commit.participants.count;
        for (size_t i = 0; i < requested.participants.count; i++) same &= find(&commit, all[i].name) != NULL;
        simple_answer(apply, &kind, same ? OUTCOME_OK : OUTCOME_COMMIT_EXISTS, &commit);
        return;
    }
    commit.participants = requested.participants;
    commit.meta = args->meta;
    commit.state = PREPARING;
    commit.since_ms = apply->time_ms;
    timer_move(apply, &commit.until_ms, apply->time_ms + args->timeout_ms, COMMIT_CODE, args->name);
    save(apply, &commit, BEGAN);
    simple_answer(apply, &kind, OUTCOME_CREATED, &commit);
}

/* --- vote, done --- */

struct part_args {
    struct slice name, participant;
    uint64_t vote;
};
static const struct field part_fields[] = {
    SIMPLE_NAME_ARG(1, part_args),
    FIELD(2, TEXT, part_args, participant, "participant", .flags = FIELD_REQUIRED, .min = 1, .max = 255,
          .about = "Name of the participant that sends this request."),
    FIELD(3, CHOICE, part_args, vote, "vote", .flags = FIELD_REQUIRED, .choices = votes,
          .about = "`yes` promises that the participant can commit its part even after a crash. `no` aborts "
                   "the commit."),
};
static const struct record vote_record = RECORD("commit_vote", part_args, part_fields);
/* It omits `vote`. */
static const struct record done_record = RECORD_ALL("commit_done", part_args, part_fields);

/* Loads the commit and returns the request's participant, or responds with an error and returns NULL. A
 * commit whose deadline has passed is aborted here, even if its timer has not fired yet. */
static struct participant *load(struct apply *apply, const struct part_args *args, struct commit *commit)
{
    struct participant *participant = NULL;
    if (!simple_load(apply, &kind, args->name, commit))
        apply_answer(apply, OUTCOME_COMMIT_NOT_FOUND, NULL, NULL);
    else if (!(participant = find(commit, args->participant)))
        simple_answer(apply, &kind, OUTCOME_NO_PARTICIPANT, commit);
    else if (!is_settled(commit) && apply->time_ms >= commit->until_ms)
        decide(apply, commit, ABORTED);
    return participant;
}

/* A vote that arrives after the decision is not recorded, and the response reports the decision. */
static void vote(struct apply *apply, const void *arguments)
{
    const struct part_args *args = arguments;
    struct commit commit;
    struct participant *participant = load(apply, args, &commit);
    if (!participant) return;
    bool differs = participant->vote && participant->vote != args->vote;
    if (!is_settled(&commit) && !participant->vote) {
        participant->vote = args->vote;
        save(apply, &commit, VOTED);
        if (args->vote == NO || !commit.missing.count)
            decide(apply, &commit, args->vote == NO ? ABORTED : COMMITTED);
    }
    simple_answer(apply, &kind, differs ? OUTCOME_VOTE_IS_FINAL : OUTCOME_OK, &commit);
}

static void done(struct apply *apply, const void *arguments)
{
    struct commit commit;
    struct participant *participant = load(apply, arguments, &commit);
    if (!participant) return;
    bool settled = is_settled(&commit), changed = settled && !participant->done;
    participant->done = settled;
    if (changed) save(apply, &commit, DONE);
    simple_answer(apply, &kind, settled ? OUTCOME_OK : OUTCOME_COMMIT_UNDECIDED, &commit);
}

SIMPLE_FUNCTIONS

static const struct operation operations[] = {
    SIMPLE_COMMAND(360, "commit.begin", MAY_USE, "POST", "/commits/{name}", "", commit_record,
                   .flags = OPERATION_GROWS, .effect = EFFECT_STARTS, .args = &begin_record, .apply = begin,
                   .plain = "state", .about = "Begins a two-phase commit.",
                   .description = "If the commit already exists with the same participants, the request "
                                  "returns it unchanged, so any participant can safely begin it.",
                   .outcomes = "created ok commit_exists senseless"),
    SIMPLE_COMMAND(361, "commit.vote", MAY_USE, "POST", "/commits/{name}", "/vote", commit_record,
                   .effect = EFFECT_ENDS, .args = &vote_record, .apply = vote, .plain = "state",
                   .about = "Records a participant's vote, which is final.",
                   .description = "The last `yes` commits, and any `no` aborts. A vote after the decision is "
                                  "not recorded. Always check `state` in the response.",
                   .outcomes = "ok commit_not_found no_participant vote_is_final"),
    SIMPLE_COMMAND(362, "commit.done", MAY_USE, "POST", "/commits/{name}", "/done", commit_record,
                   .effect = EFFECT_ENDS, .args = &done_record, .apply = done, .plain = "state",
                   .about = "Reports that a participant has carried out the decision.",
                   .description =
                       "coordd keeps the decision at least until every participant has reported this.",
                   .outcomes = "ok commit_not_found no_participant commit_undecided"),
    SIMPLE_GET(363, "commit.get", "/commits/{name}", commit_record, .args = &simple_name_record, .apply = get,
               .settled = is_settled, .plain = "state",
               .about = "Returns a two-phase commit, or waits for its decision.",
               .description =
                   "With `wait` and without `since`, the response arrives when the commit is decided, or is "
                   "412 `precondition_failed` if the wait times out. The state of an unknown commit is null.",
               .outcomes = "ok"),
    SIMPLE_LIST(
        364, "commit.list", "/commits", list_record, .plain = "commits: name state", .page = "commits",
        .about = "Lists two-phase commits in name order, optionally by name prefix.", .outcomes = "ok"),
};

static const struct event_kind events[] = {
    {.code = BEGAN, .name = "began", .kept = &commit_record},
    {.code = VOTED, .name = "voted", .kept = &commit_record},
    {.code = DECIDED, .name = "decided", .kept = &commit_record},
    {.code = DONE, .name = "done", .kept = &commit_record},
};

static bool is_decided(struct apply *apply, const struct condition *condition)
{
    struct commit commit;
    return simple_view(apply, &kind, condition->name, &commit) && is_settled(&commit);
}
static const struct condition_kind conditions[] = {
    {"commit", "decided", CONDITION_PLAIN, 3, "commit.get", is_decided}, {0}};

const struct primitive commit_primitive =
    SIMPLE_PRIMITIVE("commit", COMMIT_CODE, .timer = timer, .conditions = conditions);
