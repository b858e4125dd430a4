#include "tests/sim/judges/judge_former.h"

#include "base/min_max.h"
#include "coord/grant/former.h"
#include "coord/lease/lease.h"
#include "coord/object/object.h"
#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/txn/txn.h"
#include "tests/sim/judges/believers.h"
#include "tests/sim/judges/ledger.h"
#include "tests/sim/judges/member_beliefs.h"

enum { TAKEN_MAX = 4096 };

static struct grant *taken[TAKEN_MAX];
static size_t count;

typedef bool command_test(const struct operation *operation, const void *args, const struct grant *grant);

static bool any_part(const struct operation *operation, const void *args, command_test *test,
                     const struct grant *grant)
{
    const struct operation_item *part;
    for (size_t i = 0; (part = operation_part(operation, args, i)); i++)
        if (any_part(part->operation, part->args, test, grant)) return true;
    return test(operation, args, grant);
}

static bool is_named(const struct operation *operation, const char *name)
{
    return strcmp(operation->name, name) == 0;
}

/* Whether the command can end a lease in its holder's name, or declares any holder dead. */
static bool ends_any(const struct operation *operation, const void *args, const struct grant *grant)
{
    uint64_t assume_dead = record_number(operation->args, args, "assume_dead");
    (void)grant;
    if (assume_dead == ASSUME_DEAD || is_named(operation, "group.fail")) return true;
    if (is_named(operation, "lease.revoke")) return !assume_dead;
    if (is_named(operation, "group.leave")) return !((const struct group_leave_args *)args)->force;
    if (is_named(operation, "group.join"))
        return ((const struct group_join_args *)args)->explicit_on_conflict &&
               ((const struct group_join_args *)args)->on_conflict == OBJECT_TAKEOVER;
    return record_number(operation->args, args, "on_conflict") == OBJECT_TAKEOVER;
}

static bool ends_grant(const struct operation *operation, const void *args, const struct grant *grant)
{
    uint64_t token = record_number(operation->args, args, "token");
    if (ends_any(operation, args, grant) || is_named(operation, "queue.next")) return true;
    for (; grant && operation->effect == EFFECT_ENDS; grant = grant->upgrades)
        if (grant->token == token) return true;
    return false;
}

static bool ends_membership(const struct operation *operation, const void *args, const struct grant *grant)
{
    return ends_any(operation, args, grant) || is_named(operation, "group.shard_ack") ||
           is_named(operation, "group.leader_ack");
}

/* The log does not show what on_expire actions contain. */
static bool ran_actions(const struct apply *apply)
{
    for (const struct event *event = apply->events.first; event; event = event->link.next)
        if (event->primitive == &lease_primitive && event->kind->code == LEASE_ON_EXPIRE) return true;
    return false;
}

bool judge_former_is_drop(const struct command *command)
{
    const struct record *record = command->operation->args;
    for (size_t i = 0; i < record->field_count; i++)
        if (strcmp(record->fields[i].name, "dropped") == 0)
            return *((const char *)command->args + record->fields[i].offset);
    return false;
}

/* A node that ends the grant of a stream does not speak for the holder. */
static bool excuses(const struct apply *apply, const struct command *command, const struct grant *grant)
{
    bool is_nodes = grant->streamed_until_ms && command->request >> 62;
    return ran_actions(apply) ||
           (!is_nodes && any_part(command->operation, command->args, ends_grant, grant));
}

bool judge_former_relies(const struct grant *grant)
{
    return world.now_ms < grant->relied_until_ms;
}

void judge_former_entry(const struct apply *apply, const struct command *command)
{
    for (size_t i = count; i-- > 0;)
        if (!judge_former_relies(taken[i]) || excuses(apply, command, taken[i])) {
            taken[i]->relied_until_ms = 0;
            taken[i] = taken[--count];
        }
    if (ran_actions(apply) || any_part(command->operation, command->args, ends_membership, NULL))
        beliefs_end_taken();
}

/* Deferred work may continue what an earlier command was allowed to do. */
static bool may_be_in_use(const struct apply *apply, const struct command *command)
{
    return rule_holds(apply, RULE_FORMER_HOLDERS) && !world.faults.wild_clocks &&
           command->operation != operation_deferred && command->operation != operation_lease_expire;
}

void judge_former_ended(const struct apply *apply, const struct command *command, struct grant *grant)
{
    if (!may_be_in_use(apply, command) || excuses(apply, command, grant) || count == TAKEN_MAX) return;
    uint64_t until_ms = grant->told ? believers_promised_ms(grant->lease) : 0;
    if (grant->promised_ms) until_ms = lesser(until_ms, grant->promised_ms); /* It has a max_hold. */
    grant->relied_until_ms = larger(until_ms, grant->streamed_until_ms);
    taken[count++] = grant;
}

bool judge_former_takes_member(const struct apply *apply, const struct command *command)
{
    return may_be_in_use(apply, command) && !any_part(command->operation, command->args, ends_any, NULL) &&
           (command->operation->may || command->operation == operation_guarded);
}
