/* Shards: a fixed number of pieces of work, each with one owner among the members, handed over in two steps.
 * Whose they are is decided in group_rebalance.c.
 *
 * Who is to give up a shard lets go of it by an acknowledgement; only then the next owner gets it, with a
 * higher token. An owner that leaves or fails has let go. What a member lost by a failure waits for it
 * (rebalance); it has it again at once when it joins, unless it fails again and again. Whoever takes a
 * member's place is that member, started anew: it has what the one before had.
 *
 * An acknowledgement may come late, or twice. So each time that an owner is told that it has a shard the
 * token is another one, also when it was asked for it and need not let go after all: what it acknowledged
 * before ends nothing that it has begun since.
 *
 * Invariants: 1. a shard is free (no owner), owned, or revoking (owner, next). 2. the group counts those that
 * are free and those that are revoking. 3. a shard's token is the index of the entry that gave it to its
 * owner, or gave it back, and rises with each. */
#include "base/check.h"
#include "coord/level.h"
#include "coord/primitive/group/group_shard.h"

enum { ACK_PACE_MS = 100 /* acknowledgements come many at a time: one decision for all of them */ };
static const char *const shard_choices[] = {"free", "owned", "revoking", NULL};

static const struct field row_fields[] = {
    FIELD(1, UINT, shard, number, "number"),
    FIELD(2, UINT, shard, token, "token"),
    FIELD(3, CHOICE, shard, state, "state", .choices = shard_choices),
    FIELD(4, UINT, shard, since_ms, "since_ms"),
    FIELD(5, TEXT, shard, owner, "owner"),
    FIELD(6, TEXT, shard, next, "next"),
    FIELD(7, TEXT, shard, last, "last"),
};
static const struct record row_record = RECORD("shard_row", shard, row_fields);

/* --- rows --- */

static struct key shard_key(struct slice group, uint64_t number)
{
    struct key key = key_named(KEY_SHARD, group);
    key_number(&key, number);
    return key;
}

static struct key shard_owner_key(struct slice group, struct slice owner)
{
    struct key key = key_named(KEY_SHARD_OF, group);
    key_name(&key, owner);
    return key;
}

bool shard_get(struct group *group, uint64_t number, struct shard *shard)
{
    struct key key = shard_key(group->name, number);
    return row_get(group->apply, key_slice(&key), &row_record, shard);
}

static void count(struct group *group, const struct shard *shard, uint64_t by)
{
    if (shard->state == SHARD_FREE) group->row.shards_free += by;
    if (shard->state == SHARD_REVOKING) group->row.shards_moving += by;
}

/* The row that says whose it is comes or goes. */
static void mark_owner(struct group *group, const struct shard *shard, bool has)
{
    if (!shard->owner.size) return;
    struct key key = shard_owner_key(group->name, shard->owner);
    key_number(&key, shard->number);
    if (has)
        rows_put(group->apply->rows, key_slice(&key), slice_of(NULL, 0));
    else
        CHECK(row_delete(group->apply, key_slice(&key)));
}

/* --- events --- */

struct shard_event {
    struct slice group, owner, next;
    uint64_t number, token;
};
static const struct field event_fields[] = {
    FIELD(1, TEXT, shard_event, group, "group", .about = "Name of the group."),
    FIELD(2, UINT, shard_event, number, "number", .about = "Number of the shard, starting at 0."),
    FIELD(3, TEXT, shard_event, owner, "owner", .flags = FIELD_NULL,
          .about = "ID of the member that owns the shard."),
    FIELD(4, UINT, shard_event, token, "token", .flags = FIELD_NULL,
          .about = "Fencing token of the shard's current or most recent owner."),
    FIELD(5, TEXT, shard_event, next, "next", .flags = FIELD_NULL,
          .about = "ID of the member that the shard is moving to."),
};
const struct record group_shard_event_record = RECORD("group_shard_event", shard_event, event_fields);

static void emit(struct group *group, const struct shard *shard)
{
    static const enum group_event events[] = {[SHARD_FREE] = GROUP_SHARD_FREE,
                                              [SHARD_OWNED] = GROUP_SHARD_OWNED,
                                              [SHARD_REVOKING] = GROUP_SHARD_REVOKING};
    struct apply *apply = group->apply;
    struct shard_event *told = arena_alloc(apply->arena, sizeof *told);
    *told = (struct shard_event){group->name, shard->owner, shard->next, shard->number, shard->token};
    event_add(apply, primitive_by_code(GROUP_CODE), (uint8_t)events[shard->state],
              arena_printf(apply->arena, "/groups/%.*s/shards/%llu", SLICE_ARGS(group->name),
                           (unsigned long long)shard->number),
              told, 0);
}

static void shard_put(struct group *group, struct shard *shard, const struct shard *before)
{
    struct key key = shard_key(group->name, shard->number);
    count(group, before, UINT64_MAX); /* one less */
    count(group, shard, 1);
    mark_owner(group, before, false);
    mark_owner(group, shard, true);
    shard->since_ms = group->apply->time_ms;
    row_put(group->apply, key_slice(&key), &row_record, shard);
    group->row.version = group->apply->index;
    group->changed = true;
}

static void change(struct group *group, struct shard *shard, const struct shard *before)
{
    shard_put(group, shard, before);
    emit(group, shard);
}

/* `last`: who is to have it again if it can. */
static void set_free(struct group *group, struct shard *shard, struct slice last)
{
    struct shard before = *shard;
    shard->last = last;
    shard->owner = shard->next = slice_of(NULL, 0);
    shard->state = SHARD_FREE;
    change(group, shard, &before);
}

void shard_give(struct group *group, struct shard *shard, struct slice owner)
{
    struct shard before = *shard;
    shard->owner = owner;
    shard->next = shard->last = slice_of(NULL, 0);
    shard->state = SHARD_OWNED;
    shard->token = group->apply->index;
    change(group, shard, &before);
}

void shard_revoke(struct group *group, struct shard *shard, struct slice next)
{
    struct shard before = *shard;
    shard->next = next;
    shard->state = SHARD_REVOKING;
    change(group, shard, &before);
}

void shard_return_to(struct group *group, struct shard *shard)
{
    struct shard before = *shard;
    shard->next = slice_of(NULL, 0);
    shard->state = SHARD_OWNED;
    if (rule_holds(group->apply, RULE_SHARD_RETURNS)) shard->token = group->apply->index;
    change(group, shard, &before);
}

/* Its owner is another process of the same name: it has it, or is to let go of it, like the one before. */
static void renew(struct group *group, struct shard *shard)
{
    struct shard before = *shard;
    shard->token = group->apply->index;
    change(group, shard, &before);
}

/* --- when --- */

void shards_sooner(struct group *group, uint64_t at_ms)
{
    if (!group->row.shards_timer_ms || at_ms < group->row.shards_timer_ms)
        group_set_timer(group, GROUP_WORK_SHARDS, at_ms);
}

static void shards_create(struct group *group)
{
    for (uint64_t number = 0; number < group->config.shards; number++) {
        struct shard shard = {.number = number, .state = SHARD_FREE};
        struct key key = shard_key(group->name, number);
        row_put(group->apply, key_slice(&key), &row_record, &shard);
    }
    group->row.shards_free = group->row.shards = group->config.shards;
    group->changed = true;
}

/* Shards that lie about although the time for their owner's return is over are given away at once. */
void group_shards_look(struct group *group)
{
    uint64_t now_ms = group->apply->time_ms;
    if (!group->config.shards) return;
    bool fresh = !group->row.shards;
    if (fresh) shards_create(group);
    bool idle = group->row.shards_free && !group->row.shards_timer_ms;
    shards_sooner(group, fresh || idle ? now_ms : now_ms + group->config.rebalance_ms);
}

/* What it was asked to let go of is the next one's now; what it lost by a failure waits for it. */
void group_shards_let_go(struct group *group, const struct member *member)
{
    struct key prefix = shard_owner_key(group->name, member->id);
    struct slice key, value;
    struct shard shard;
    uint64_t number, now_ms = group->apply->time_ms;
    if (!group->row.shards) return;
    while (rows_seek(group->apply->rows, key_slice(&prefix), &key, &value) &&
           slice_starts_with(key, key_slice(&prefix))) {
        key = slice_skip(key, prefix.size);
        CHECK(take_u64be(&key, &number) && shard_get(group, number, &shard));
        set_free(group, &shard, shard.state == SHARD_REVOKING ? shard.next : shard.owner);
        uint64_t waits_ms = shard_waits_until_ms(group, &shard);
        if (group->config.shards) shards_sooner(group, waits_ms ? waits_ms : now_ms);
    }
}

/* Its place is taken: what it had is the new one's, by new tokens. What was given to it in this very entry
 * lies about until the next one. */
void group_shards_pass_on(struct group *group, const struct member *member)
{
    struct key from = shard_owner_key(group->name, member->id);
    const size_t head = from.size;
    struct slice key, value;
    struct shard shard;
    uint64_t number, now_ms = group->apply->time_ms;
    if (!group->row.shards) return;
    while (rows_next(group->apply->rows, &from, head, &key, &value)) {
        key = slice_skip(key, head);
        CHECK(take_u64be(&key, &number) && shard_get(group, number, &shard));
        if (shard.token == group->apply->index) {
            set_free(group, &shard, member->id);
            shards_sooner(group, now_ms);
        } else {
            renew(group, &shard);
        }
    }
}

/* It failed, and is back: what is still free of what it had is its own again. */
void group_shards_return(struct group *group, const struct member *member)
{
    struct shard shard;
    if (!group->row.shards_free || !member_may_resume(group, member)) return;
    for (uint64_t number = 0; number < group->row.shards; number++) {
        CHECK(shard_get(group, number, &shard));
        bool its = shard.state == SHARD_FREE && slice_equal(shard.last, member->id);
        if (its && shard.token != group->apply->index) shard_give(group, &shard, member->id);
    }
}

void group_shards_forget(struct group *group)
{
    for (uint64_t number = 0; number < group->row.shards; number++) {
        struct key key = shard_key(group->name, number);
        struct shard shard;
        CHECK(shard_get(group, number, &shard));
        mark_owner(group, &shard, false);
        CHECK(row_delete(group->apply, key_slice(&key)));
    }
    group->row.shards = group->row.shards_free = group->row.shards_moving = 0;
    group_set_timer(group, GROUP_WORK_SHARDS, 0);
    group->changed = true;
}

static void check_owner(struct group *group, const struct shard *shard)
{
    struct key mark = shard_owner_key(group->name, shard->owner);
    struct member owner;
    key_number(&mark, shard->number);
    CHECK(rows_has(group->apply->rows, key_slice(&mark)));
    CHECK(member_get(group, shard->owner, &owner) && owner.state <= MEMBER_SUSPECT &&
          owner.token <= shard->token);
}

void group_shards_check(struct group *group, struct group_totals *totals)
{
    struct shard shard;
    uint64_t free = 0, moving = 0;
    for (uint64_t number = 0; number < group->row.shards; number++) {
        CHECK(shard_get(group, number, &shard) && shard.number == number);
        CHECK((shard.owner.size == 0) == (shard.state == SHARD_FREE));
        CHECK((shard.next.size != 0) == (shard.state == SHARD_REVOKING));
        if (shard.owner.size) check_owner(group, &shard);
        free += shard.state == SHARD_FREE;
        moving += shard.state == SHARD_REVOKING;
    }
    CHECK(free == group->row.shards_free && moving == group->row.shards_moving);
    CHECK(moving <= group->row.shards && group->row.shards == group->config.shards);
    totals->shards += group->row.shards;
    totals->owned += group->row.shards - free;
}

/* --- the operations --- */

struct shard_view {
    struct slice owner, next;
    uint64_t number, token, state, since_ms;
};
static const struct field view_fields[] = {
    FIELD(1, UINT, shard_view, number, "number", .about = "Number of the shard, starting at 0."),
    FIELD(2, CHOICE, shard_view, state, "state", .choices = shard_choices,
          .about = "State of the shard. `revoking` means that its owner must stop working on it and "
                   "acknowledge that."),
    FIELD(3, TEXT, shard_view, owner, "owner", .flags = FIELD_NULL,
          .about = "ID of the member that owns the shard."),
    FIELD(4, UINT, shard_view, token, "token", .flags = FIELD_NULL,
          .about = "Fencing token of the shard's current or most recent owner."),
    FIELD(5, TEXT, shard_view, next, "next", .flags = FIELD_NULL,
          .about = "ID of the member that the shard is moving to."),
    FIELD(6, TIME, shard_view, since_ms, "since",
          .about = "Time at which the shard entered its current state."),
};
const struct record group_shard_record = RECORD("group_shard", shard_view, view_fields);

static struct shard_view view_of(const struct shard *shard)
{
    return (struct shard_view){.owner = shard->owner,
                               .next = shard->next,
                               .number = shard->number,
                               .token = shard->token,
                               .state = shard->state,
                               .since_ms = shard->since_ms};
}

struct shards_args {
    struct slice group, member, key;
};
static const struct field args_fields[] = {
    FIELD(1, NAME, shards_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, TEXT, shards_args, member, "member", .max = GROUP_ID_MAX,
          .about = "List only the shards that this member owns or is about to receive."),
    FIELD(3, TEXT, shards_args, key, "key", .max = 480,
          .about = "List only the shard that this key belongs to."),
};
const struct record group_shards_args_record = RECORD("group_shards_args", shards_args, args_fields);

struct shards {
    struct slice group;
    struct list shards;
    uint64_t free, moving, version, revision;
};
static const struct field shards_fields[] = {
    FIELD(1, NAME, shards, group, "group", .about = "Name of the group."),
    FIELD(2, LIST, shards, shards, "shards", .record = &group_shard_record,
          .about = "The shards, ordered by number."),
    FIELD(3, UINT, shards, free, "free", .about = "Number of shards without an owner."),
    FIELD(4, UINT, shards, moving, "moving", .about = "Number of shards that are moving to another member."),
    FIELD(5, UINT, shards, version, "version",
          .about = "Revision of the last change to the group's members or settings."),
    FIELD(6, UINT, shards, revision, "revision", .about = "Revision of the state that was read."),
};
const struct record group_shards_record = RECORD("group_shards", shards, shards_fields);

static bool is_wanted(const struct group *group, const struct shards_args *args, const struct shard *shard)
{
    bool its = slice_equal(shard->owner, args->member) || slice_equal(shard->next, args->member);
    if (args->member.size && !its) return false;
    return !args->key.size || group_draw(args->key, slice_of(NULL, 0)) % group->row.shards == shard->number;
}

void group_shards(struct apply *apply, const void *arguments)
{
    const struct shards_args *args = arguments;
    struct group group;
    struct shard shard;
    if (!group_require(&group, apply, args->group)) return;
    struct shards *result = arena_alloc(apply->arena, sizeof *result);
    struct shard_view *views = arena_alloc(apply->arena, group.row.shards * sizeof *views);
    *result = (struct shards){.group = args->group,
                              .shards = {views, 0},
                              .free = group.row.shards_free,
                              .moving = group.row.shards_moving,
                              .version = group.row.version,
                              .revision = apply->index};
    for (uint64_t number = 0; number < group.row.shards; number++) {
        CHECK(shard_get(&group, number, &shard));
        if (is_wanted(&group, args, &shard)) views[result->shards.count++] = view_of(&shard);
    }
    apply_answer(apply, OUTCOME_OK, &group_shards_record, result);
}

struct ack_args {
    struct slice group;
    uint64_t number, token;
};
static const struct field ack_fields[] = {
    FIELD(1, NAME, ack_args, group, "group", .flags = FIELD_REQUIRED, .max = 255,
          .about = "Name of the group."),
    FIELD(2, UINT, ack_args, number, "number", .flags = FIELD_REQUIRED,
          .about = "Number of the shard, starting at 0."),
    FIELD(3, UINT, ack_args, token, "token", .flags = FIELD_REQUIRED,
          .about = "Fencing token with which the member owns the shard."),
};
const struct record group_shard_ack_record = RECORD("group_shard_ack", ack_args, ack_fields);

/* Who is to have it may be unfit by now: then it lies about until the next decision, which is at once. */
static void shard_hand_over(struct group *group, struct shard *shard)
{
    struct member next;
    uint64_t now_ms = group->apply->time_ms;
    bool there = member_get(group, shard->next, &next) && next.weight && member_may_work(group, &next) &&
                 member_has_rights(group, &next);
    if (there && shard->token != group->apply->index)
        shard_give(group, shard, next.id);
    else
        set_free(group, shard, slice_of(NULL, 0));
    bool more = shard->state == SHARD_OWNED && group->row.shards_moving;
    shards_sooner(group, more ? now_ms + ACK_PACE_MS : now_ms);
}

/* Late, or sent twice; the shard may even be its own again by now. The refusal says whose it is. */
static void refuse_ack(struct group *group, const struct shard *shard)
{
    struct member owner;
    struct slice detail = {0};
    bool tells = rule_holds(group->apply, RULE_SHARD_OWNER_REPORTED) && shard->owner.size;
    if (tells)
        detail = arena_printf(group->apply->arena, "the shard is owned by %.*s with token %llu",
                              SLICE_ARGS(shard->owner), (unsigned long long)shard->token);
    group_refuse(group, tells && member_get(group, shard->owner, &owner) ? &owner : NULL,
                 OUTCOME_SHARD_NOT_OWNED, detail);
}

void group_shard_ack(struct apply *apply, const void *arguments)
{
    const struct ack_args *args = arguments;
    struct group group;
    struct shard shard;
    if (!group_require(&group, apply, args->group)) return;
    if (args->number >= group.row.shards) {
        group_refuse(&group, NULL, OUTCOME_SHARD_NOT_FOUND, slice_of(NULL, 0));
    } else {
        CHECK(shard_get(&group, args->number, &shard));
        if (shard.state != SHARD_REVOKING || shard.token != args->token) {
            refuse_ack(&group, &shard);
            return;
        }
        if (!group_speaks_for(&group, shard.owner)) return;
        shard_hand_over(&group, &shard);
        struct shard_view *view = arena_alloc(apply->arena, sizeof *view);
        *view = view_of(&shard);
        apply_answer(apply, OUTCOME_OK, &group_shard_record, view);
        group_save(&group);
    }
}
