/* Counters: shared integers that clients add to atomically, with optional bounds. The operation codes are
 * 260 to 279.
 *
 * A counter is stored in the row KEY_COUNTER name. A counter without a row has the value 0. A counter
 * with a TTL has a timer that deletes it. */
#include "coord/object/simple_object.h"

enum { COUNTER_CODE = 21 };
enum counter_event { COUNTER_CHANGED = 1, COUNTER_DELETED, COUNTER_EXPIRED };

struct counter {
    struct simple_object object;
    int64_t value, previous;
};
static const struct field counter_fields[] = {
    SIMPLE_NAME(1, "Name of the counter."),
    FIELD(2, UINT, counter, value, "value", .flags = FIELD_SIGNED, .about = "Current value of the counter."),
    FIELD(3, UINT, counter, previous, "previous", .flags = FIELD_SIGNED,
          .about = "Value before the last change. If you add to reserve a block of IDs, the block runs from "
                   "`previous` + 1 to `value`."),
    SIMPLE_REVISION(4),
    SIMPLE_EXPIRES(5),
};
static const struct record counter_record = RECORD("counter", counter, counter_fields);

SIMPLE_KIND(counter, "/counters/", "counters", counter_record, KEY_COUNTER, .kept = NULL);

struct add_args {
    struct slice name;
    int64_t by, min, max;
    uint64_t ttl_ms;
};
static const struct field add_fields[] = {
    SIMPLE_NAME_ARG(1, add_args),
    FIELD(2, UINT, add_args, by, "by", .flags = FIELD_SIGNED, .initial = 1,
          .about = "Amount to add. A negative amount subtracts."),
    FIELD(3, UINT, add_args, min, "min", .flags = FIELD_SIGNED, .initial = (uint64_t)FIELD_SIGNED_MIN,
          .about = "Lower bound: the request fails if the new value would be less than this."),
    FIELD(4, UINT, add_args, max, "max", .flags = FIELD_SIGNED, .initial = FIELD_SIGNED_MAX,
          .about = "Upper bound: the request fails if the new value would be greater than this."),
    SIMPLE_OBJECT_TTL_ARG(5, add_args,
                          "Deletes the counter after this duration. If the counter already has a TTL, that "
                          "TTL continues unchanged."),
};
static const struct record add_record = RECORD("counter_add", add_args, add_fields);

static void change(struct apply *apply, struct counter *counter, int64_t value)
{
    counter->previous = counter->value;
    counter->value = value;
    simple_save(apply, &kind, counter, COUNTER_CHANGED);
    simple_answer(apply, &kind, OUTCOME_OK, counter);
}

static void add(struct apply *apply, const void *arguments)
{
    const struct add_args *args = arguments;
    struct counter counter;
    simple_load_live(apply, &kind, args->name, &counter);
    int64_t value = counter.value + args->by; /* The limits of both fields keep this sum from overflowing. */
    if (value < args->min || value > args->max) {
        simple_answer(apply, &kind, OUTCOME_OUT_OF_BOUNDS, &counter);
        return;
    }
    /* Restarting the TTL here would keep a busy counter alive indefinitely. */
    if (!counter.object.expires_ms) simple_set_ttl(apply, &kind, &counter, args->ttl_ms);
    change(apply, &counter, value);
}

struct set_args {
    struct slice name;
    int64_t value;
    uint64_t ttl_ms;
};
static const struct field set_fields[] = {
    SIMPLE_NAME_ARG(1, set_args),
    FIELD(2, UINT, set_args, value, "value", .flags = FIELD_REQUIRED | FIELD_SIGNED,
          .about = "New value of the counter."),
    SIMPLE_OBJECT_TTL_ARG(3, set_args,
                          "Deletes the counter after this duration. If omitted, any earlier TTL is removed."),
};
static const struct record set_record = RECORD("counter_set", set_args, set_fields);

static void set(struct apply *apply, const void *arguments)
{
    const struct set_args *args = arguments;
    struct counter counter;
    simple_load_live(apply, &kind, args->name, &counter);
    simple_set_ttl(apply, &kind, &counter, args->ttl_ms);
    change(apply, &counter, args->value);
}

static void delete_counter(struct apply *apply, const void *arguments)
{
    const struct simple_name_args *args = arguments;
    struct counter counter;
    simple_load_live(apply, &kind, args->name, &counter);
    simple_delete(apply, &kind, &counter, COUNTER_DELETED);
    simple_answer(apply, &kind, OUTCOME_OK, &counter);
}

static void timer(struct apply *apply, uint64_t at_ms, struct slice name)
{
    simple_expire(apply, &kind, name, at_ms, COUNTER_EXPIRED);
}

SIMPLE_FUNCTIONS

static const struct operation operations[] = {
    SIMPLE_COMMAND(
        260, "counter.add", MAY_USE, "POST", "/counters/{name}", "/add", counter_record,
        .flags = OPERATION_GROWS | OPERATION_BATCHABLE, .effect = EFFECT_NEUTRAL, .args = &add_record,
        .apply = add, .plain = "value", .about = "Adds to a counter atomically, within optional bounds.",
        .description = "A counter that does not exist starts at 0. If the new value would be outside `min` "
                       "and `max`, nothing changes and the error includes the current value. Send an "
                       "Idempotency-Key so that a retry does not add twice.",
        .outcomes = "ok out_of_bounds"),
    SIMPLE_COMMAND(261, "counter.set", MAY_USE, "PUT", "/counters/{name}", "", counter_record,
                   .flags = OPERATION_GROWS, .effect = EFFECT_NEUTRAL, .args = &set_record, .apply = set,
                   .plain = "value", .about = "Sets the value of a counter.",
                   .description = "The request also replaces the counter's TTL.", .outcomes = "ok"),
    SIMPLE_COMMAND(262, "counter.delete", MAY_USE, "DELETE", "/counters/{name}", "", counter_record,
                   .effect = EFFECT_NEUTRAL, .args = &simple_name_record, .apply = delete_counter,
                   .about = "Deletes a counter, so that it reads as 0.",
                   .description = "The response shows the counter as it was before the deletion.",
                   .outcomes = "ok"),
    SIMPLE_GET(263, "counter.get", "/counters/{name}", counter_record, .args = &simple_name_record,
               .apply = get, .plain = "value", .about = "Returns a counter.",
               .description = "A counter that does not exist has the value 0 and the revision 0.",
               .outcomes = "ok"),
    SIMPLE_LIST(264, "counter.list", "/counters", list_record, .plain = "counters: name value",
                .page = "counters", .about = "Lists counters in name order, optionally by name prefix.",
                .outcomes = "ok"),
};

static const struct event_kind events[] = {
    {.code = COUNTER_CHANGED, .name = "changed", .kept = &counter_record},
    {.code = COUNTER_DELETED, .name = "deleted", .kept = &counter_record},
    {.code = COUNTER_EXPIRED, .name = "expired", .kept = &counter_record},
};

static bool is_at_least(struct apply *apply, const struct condition *condition)
{
    struct counter counter;
    simple_view(apply, &kind, condition->name, &counter);
    return counter.value >= (int64_t)condition->number;
}

static bool is_at_most(struct apply *apply, const struct condition *condition)
{
    struct counter counter;
    simple_view(apply, &kind, condition->name, &counter);
    return counter.value <= (int64_t)condition->number;
}

static const struct condition_kind conditions[] = {
    {"counter", ">=", CONDITION_SIGNED, 3, "counter.get", is_at_least},
    {"counter", "<=", CONDITION_SIGNED, 3, "counter.get", is_at_most},
    {.type = NULL},
};

const struct primitive counter_primitive =
    SIMPLE_PRIMITIVE("counter", COUNTER_CODE, .timer = timer, .conditions = conditions);
