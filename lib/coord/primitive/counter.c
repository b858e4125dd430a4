/* Counters: shared integers that clients add to atomically, with optional bounds. The operation codes are
 * 260 to 279.
 *
 * A counter is stored in the row KEY_COUNTER name. A counter without a row has the value 0. A counter
 * with a TTL has a timer that deletes it. */
#include "coord/primitive/simple_object.h"

enum { COUNTER_CODE = 21 };
enum counter_event { COUNTER_CHANGED = 1, COUNTER_DELETED, COUNTER_EXPIRED };

struct counter {
    struct simple_object object;
    int64_t value, previous;
};
static const struct field counter_fields[] = {
    SIMPLE_NAME(1, "of the counter"),
    FIELD(2, UINT, counter, value, "value", .flags = FIELD_SIGNED, .about = "after the last change"),
    FIELD(3, UINT, counter, previous, "previous", .flags = FIELD_SIGNED,
          .about = "before it: of a block of ids, previous + 1 to value are yours"),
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
          .about = "how much; below 0 it is taken away"),
    FIELD(3, UINT, add_args, min, "min", .flags = FIELD_SIGNED, .initial = (uint64_t)FIELD_SIGNED_MIN,
          .about = "the value may not come below it"),
    FIELD(4, UINT, add_args, max, "max", .flags = FIELD_SIGNED, .initial = FIELD_SIGNED_MAX,
          .about = "nor above it"),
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
    simple_load(apply, &kind, args->name, &counter);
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
    FIELD(2, UINT, set_args, value, "value", .flags = FIELD_REQUIRED | FIELD_SIGNED, .about = "from now on"),
    SIMPLE_OBJECT_TTL_ARG(3, set_args,
                          "Deletes the counter after this duration. If omitted, any earlier TTL is removed."),
};
static const struct record set_record = RECORD("counter_set", set_args, set_fields);

static void set(struct apply *apply, const void *arguments)
{
    const struct set_args *args = arguments;
    struct counter counter;
    simple_load(apply, &kind, args->name, &counter);
    simple_set_ttl(apply, &kind, &counter, args->ttl_ms);
    change(apply, &counter, args->value);
}

static void delete_counter(struct apply *apply, const void *arguments)
{
    const struct simple_name_args *args = arguments;
    struct counter counter;
    simple_load(apply, &kind, args->name, &counter);
    simple_delete(apply, &kind, &counter, COUNTER_DELETED);
    simple_answer(apply, &kind, OUTCOME_OK, &counter);
}

static void timer(struct apply *apply, uint64_t at_ms, struct slice name)
{
    simple_expire(apply, &kind, name, at_ms, COUNTER_EXPIRED);
}

SIMPLE_FUNCTIONS

static const struct operation operations[] = {
    SIMPLE_COMMAND(260, "counter.add", MAY_USE, "POST", "/counters/{name}", "/add", counter_record,
                   .flags = OPERATION_GROWS | OPERATION_BATCHABLE, .args = &add_record, .apply = add,
                   .plain = "value", .about = "Adds to a counter, unless it would leave the bounds."),
    SIMPLE_COMMAND(261, "counter.set", MAY_USE, "PUT", "/counters/{name}", "", counter_record,
                   .flags = OPERATION_GROWS, .args = &set_record, .apply = set, .plain = "value",
                   .about = "Sets a counter."),
    SIMPLE_COMMAND(262, "counter.delete", MAY_USE, "DELETE", "/counters/{name}", "", counter_record,
                   .args = &simple_name_record, .apply = delete_counter,
                   .about = "Forgets a counter: it is 0 again."),
    SIMPLE_GET(263, "counter.get", "/counters/{name}", counter_record, .args = &simple_name_record,
               .apply = get, .plain = "value", .about = "A counter; 0 when nobody has counted yet."),
    SIMPLE_LIST(264, "counter.list", "/counters", list_record, .plain = "counters: name value",
                .about = "Counters by the prefix of their names."),
};

static const struct event_kind events[] = {
    {.code = COUNTER_CHANGED, .name = "changed", .kept = &counter_record},
    {.code = COUNTER_DELETED, .name = "deleted", .kept = &counter_record},
    {.code = COUNTER_EXPIRED, .name = "expired", .kept = &counter_record},
};

static bool is_at_least(struct apply *apply, const struct condition *condition)
{
    struct counter counter;
    simple_load(apply, &kind, condition->name, &counter);
    return counter.value >= (int64_t)condition->number;
}

static bool is_at_most(struct apply *apply, const struct condition *condition)
{
    struct counter counter;
    simple_load(apply, &kind, condition->name, &counter);
    return counter.value <= (int64_t)condition->number;
}

static const struct condition_kind conditions[] = {
    {"counter", ">=", CONDITION_SIGNED, 3, "counter.get", is_at_least},
    {"counter", "<=", CONDITION_SIGNED, 3, "counter.get", is_at_most},
    {.type = NULL},
};

const struct primitive counter_primitive =
    SIMPLE_PRIMITIVE("counter", COUNTER_CODE, .timer = timer, .conditions = conditions);
