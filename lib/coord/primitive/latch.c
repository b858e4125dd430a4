/* Countdown latches: a latch is closed until its count reaches 0, and is then open for all clients. The
 * operation codes are 280 to 299.
 *
 * A latch is stored in the row KEY_LATCH name. A latch that was never set is closed. A latch with a TTL has
 * a timer that deletes it, after which it is closed like one that was never set. */
#include "coord/object/simple_object.h"

enum { LATCH_CODE = 22, LATCH_COUNT_MAX = 1000000000 };
enum latch_event { LATCH_SET = 1, LATCH_DOWN, LATCH_OPENED, LATCH_DELETED, LATCH_EXPIRED };

struct latch {
    struct simple_object object;
    uint64_t count;
    bool open;
};
static const struct field latch_fields[] = {
    SIMPLE_NAME(1, "Name of the latch."),
    FIELD(2, UINT, latch, count, "count", .about = "Remaining count before the latch opens."),
    FIELD(3, BOOL, latch, open, "open", .about = "True if the latch exists and its count has reached 0."),
    SIMPLE_REVISION(4),
    SIMPLE_EXPIRES(5),
};
static const struct record latch_record = RECORD("latch", latch, latch_fields);
SIMPLE_KIND(latch, "/latches/", "latches", latch_record, KEY_LATCH, .kept = NULL);

static void change(struct apply *apply, struct latch *latch, uint64_t count, enum latch_event event)
{
    latch->count = count;
    latch->open = count == 0;
    simple_save(apply, &kind, latch, latch->open ? LATCH_OPENED : event);
    simple_answer(apply, &kind, OUTCOME_OK, latch);
}

struct count_args {
    struct slice name;
    uint64_t count, ttl_ms;
};
static const struct field set_fields[] = {
    SIMPLE_NAME_ARG(1, count_args),
    FIELD(2, UINT, count_args, count, "count", .flags = FIELD_REQUIRED, .max = LATCH_COUNT_MAX,
          .about = "Initial count. A count of 0 opens the latch immediately."),
    SIMPLE_OBJECT_TTL_ARG(3, count_args,
                          "Deletes the latch after this duration, whether it is open or not. If omitted, any "
                          "earlier TTL is removed."),
};
static const struct record set_record = RECORD("latch_set", count_args, set_fields);
static const struct field down_fields[] = {
    SIMPLE_NAME_ARG(1, count_args),
    FIELD(2, UINT, count_args, count, "by", .min = 1, .max = LATCH_COUNT_MAX, .initial = 1,
          .about = "Amount to subtract from the count, which stops at 0."),
};
static const struct record down_record = RECORD("latch_down", count_args, down_fields);

static void set(struct apply *apply, const void *arguments)
{
    const struct count_args *args = arguments;
    struct latch latch;
    simple_load_live(apply, &kind, args->name, &latch);
    simple_set_ttl(apply, &kind, &latch, args->ttl_ms);
    change(apply, &latch, args->count, LATCH_SET);
}

static void down(struct apply *apply, const void *arguments)
{
    const struct count_args *args = arguments;
    struct latch latch;
    if (!simple_load_live(apply, &kind, args->name, &latch))
        apply_answer(apply, OUTCOME_LATCH_NOT_FOUND, NULL, NULL);
    else if (latch.open)
        simple_answer(apply, &kind, OUTCOME_OK, &latch);
    else
        change(apply, &latch, args->count < latch.count ? latch.count - args->count : 0, LATCH_DOWN);
}

static void delete_latch(struct apply *apply, const void *arguments)
{
    const struct simple_name_args *args = arguments;
    struct latch latch;
    simple_load_live(apply, &kind, args->name, &latch);
    simple_delete(apply, &kind, &latch, LATCH_DELETED);
    simple_answer(apply, &kind, OUTCOME_OK, &latch);
}

static void timer(struct apply *apply, uint64_t at_ms, struct slice name)
{
    simple_expire(apply, &kind, name, at_ms, LATCH_EXPIRED);
}

SIMPLE_FUNCTIONS

static bool has_opened(const void *latch)
{
    return ((const struct latch *)latch)->open;
}

static const struct operation operations[] = {
    SIMPLE_COMMAND(
        280, "latch.set", MAY_USE, "PUT", "/latches/{name}", "", latch_record, .flags = OPERATION_GROWS,
        .effect = EFFECT_STARTS, .args = &set_record, .apply = set,
        .about = "Creates or resets a countdown latch.",
        .description =
            "The latch stays closed until its count reaches 0. The request also replaces the latch's TTL.",
        .outcomes = "ok"),
    SIMPLE_COMMAND(281, "latch.down", MAY_USE, "POST", "/latches/{name}", "/down", latch_record,
                   .effect = EFFECT_ENDS, .args = &down_record, .apply = down,
                   .about = "Counts a latch down, and opens it when the count reaches 0.",
                   .description = "Counting down an open latch changes nothing. Send an Idempotency-Key so "
                                  "that a retry does not count twice.",
                   .outcomes = "ok latch_not_found"),
    SIMPLE_COMMAND(282, "latch.delete", MAY_USE, "DELETE", "/latches/{name}", "", latch_record,
                   .effect = EFFECT_NEUTRAL, .args = &simple_name_record, .apply = delete_latch,
                   .about = "Deletes a latch, so that it reads as closed.",
                   .description = "Clients that are waiting for the latch continue to wait. The response "
                                  "shows the latch as it was before the deletion.",
                   .outcomes = "ok"),
    SIMPLE_GET(283, "latch.get", "/latches/{name}", latch_record, .args = &simple_name_record, .apply = get,
               .settled = has_opened, .plain = "count",
               .about = "Returns a latch, or waits until it is open.",
               .description =
                   "With `wait` and without `since`, the response arrives when the latch is open, or is 412 "
                   "`precondition_failed` if the wait times out. A latch that does not exist is closed.",
               .outcomes = "ok"),
    SIMPLE_LIST(284, "latch.list", "/latches", list_record, .plain = "latches: name count", .page = "latches",
                .about = "Lists latches in name order, optionally by name prefix.", .outcomes = "ok"),
};

static const struct event_kind events[] = {
    {.code = LATCH_SET, .name = "set", .kept = &latch_record},
    {.code = LATCH_DOWN, .name = "down", .kept = &latch_record},
    {.code = LATCH_OPENED, .name = "opened", .kept = &latch_record},
    {.code = LATCH_DELETED, .name = "deleted", .kept = &latch_record},
    {.code = LATCH_EXPIRED, .name = "expired", .kept = &latch_record},
};

static bool is_open(struct apply *apply, const struct condition *condition)
{
    struct latch latch;
    simple_view(apply, &kind, condition->name, &latch);
    return latch.open;
}

static const struct condition_kind conditions[] = {
    {"latch", "open", CONDITION_PLAIN, 3, "latch.get", is_open},
    {.type = NULL},
};

const struct primitive latch_primitive =
    SIMPLE_PRIMITIVE("latch", LATCH_CODE, .timer = timer, .conditions = conditions);
