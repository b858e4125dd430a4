/* Circuit breakers that all callers of a service share. The operation codes are 340 to 359.
 *
 *     closed    -> open       when too many calls fail; the breaker stays open for `open_for`
 *     open      -> half-open  on the first request after `open_for`; a few probe calls are admitted
 *     half-open -> closed     when all probes have succeeded
 *     half-open -> open       when a probe fails
 *
 * Calls are counted in buckets of half a window, and the failure rate covers the current and the previous
 * bucket. Every state change creates a new token, which breaker.ask returns. A report that carries the
 * token of an earlier state is ignored. If a probe is not reported within `open_for`, another probe is
 * admitted in its place. */
#include "base/check.h"
#include "coord/level.h"
#include "coord/primitive/simple_object.h"

enum {
    BREAKER_CODE = 26,
    DURATION_MAX_MS = 24 * 3600 * 1000,
    CALLS_MAX = 1000000,
    BREAKERS_KEPT_MAX = 10000
};
enum { PROBE_RETRY_MS = 1000 /* the longest retry delay while probes are in flight */ };
enum state { CLOSED = 1, OPEN, HALF_OPEN, SET }; /* These values are also the event codes. */
static const char *const states[] = {"closed", "open", "half_open", NULL};
struct settings {
    uint64_t window_ms, percent, requests, open_for_ms, probes;
};
static const struct settings initial = {10000, 50, 20, 30000, 3};

struct breaker {
    struct simple_object object;
    struct settings settings;
    uint64_t state, token;
    uint64_t until_ms; /* The end of the open state, or the deadline of the probes in the half-open state. */
    /* The number of the current bucket, and the call counts of that bucket and of the previous one. */
    uint64_t bucket, good, bad, good_before, bad_before;
    uint64_t probes_admitted; /* the number of probes admitted */
    uint64_t retry_after_ms, ok, failed;
};
static const struct field breaker_fields[] = {
    SIMPLE_NAME(1, "of the breaker"),
    FIELD(2, CHOICE, breaker, state, "state", .initial = CLOSED, .choices = states,
          .about = "closed: calls may be made"),
    FIELD(3, UINT, breaker, token, "token", .initial = 1, .about = "of this state: for reports"),
    FIELD(4, UINT, breaker, retry_after_ms, "retry_after_ms", .about = "when to ask again"),
    FIELD(5, UINT, breaker, ok, "ok", .about = "calls that went well lately"),
    FIELD(6, UINT, breaker, failed, "failed", .about = "calls that failed, or were slow, lately"),
    FIELD(7, UINT, breaker, settings.window_ms, "window_ms", .about = "as set"),
    FIELD(8, UINT, breaker, settings.percent, "percent", .about = "as set"),
    FIELD(9, UINT, breaker, settings.requests, "requests", .about = "as set"),
    FIELD(10, UINT, breaker, settings.open_for_ms, "open_for_ms", .about = "as set"),
    FIELD(11, UINT, breaker, settings.probes, "probes", .about = "as set"),
    SIMPLE_REVISION(12),
    FIELD(13, UINT, breaker, until_ms, "until", .flags = FIELD_HIDDEN),
    FIELD(14, UINT, breaker, bucket, "half", .flags = FIELD_HIDDEN),
    FIELD(15, UINT, breaker, good, "good", .flags = FIELD_HIDDEN),
    FIELD(16, UINT, breaker, bad, "bad", .flags = FIELD_HIDDEN),
    FIELD(17, UINT, breaker, good_before, "good_before", .flags = FIELD_HIDDEN),
    FIELD(18, UINT, breaker, bad_before, "bad_before", .flags = FIELD_HIDDEN),
    FIELD(19, UINT, breaker, probes_admitted, "given", .flags = FIELD_HIDDEN),
};
static const struct record breaker_record = RECORD("breaker", breaker, breaker_fields);

static void refresh(const struct apply *apply, void *object)
{
    struct breaker *breaker = object;
    if (!breaker->object.revision) breaker->settings = initial;
    uint64_t now_ms = apply->time_ms, bucket = now_ms * 2 / breaker->settings.window_ms;
    if (breaker->state == CLOSED && bucket != breaker->bucket) {
        bool next = bucket == breaker->bucket + 1;
        breaker->good_before = next ? breaker->good : 0;
        breaker->bad_before = next ? breaker->bad : 0;
        breaker->good = breaker->bad = 0;
        breaker->bucket = bucket;
    }
    breaker->ok = breaker->good + breaker->good_before;
    breaker->failed = breaker->bad + breaker->bad_before;
    uint64_t left_ms = breaker->until_ms > now_ms ? breaker->until_ms - now_ms : 0;
    if (breaker->state == HALF_OPEN && !left_ms) breaker->probes_admitted = breaker->good;
    if (breaker->state == HALF_OPEN && left_ms > PROBE_RETRY_MS) left_ms = PROBE_RETRY_MS;
    bool probes = breaker->state == HALF_OPEN && breaker->probes_admitted < breaker->settings.probes;
    breaker->retry_after_ms = probes ? 0 : left_ms;
}

static void check_breaker(const void *object)
{
    const struct breaker *breaker = object;
    CHECK((breaker->state == CLOSED) == !breaker->until_ms &&
          breaker->probes_admitted <= breaker->settings.probes);
    CHECK(breaker->state != HALF_OPEN || (!breaker->bad && breaker->good < breaker->settings.probes));
}

static bool is_idle(const void *object)
{
    const struct breaker *breaker = object;
    return breaker->state == CLOSED && !breaker->failed &&
           memcmp(&breaker->settings, &initial, sizeof initial) == 0;
}

SIMPLE_KEPT(KEY_BREAKER, KEY_BREAKER_KEPT, BREAKERS_KEPT_MAX, is_idle);
SIMPLE_KIND(breaker, "/breakers/", "breakers", breaker_record, KEY_BREAKER, .kept = &kept, .refresh = refresh,
            .check = check_breaker);

static void change_state(struct apply *apply, struct breaker *breaker, enum state state)
{
    breaker->state = state;
    breaker->token = apply->index;
    breaker->until_ms = state == CLOSED ? 0 : apply->time_ms + breaker->settings.open_for_ms;
    breaker->probes_admitted = breaker->good = breaker->bad = breaker->good_before = breaker->bad_before = 0;
    refresh(apply, breaker);
    simple_save(apply, &kind, breaker, state);
}

static void answer(struct apply *apply, enum outcome outcome, struct breaker *breaker)
{
    refresh(apply, breaker);
    simple_answer(apply, &kind, outcome, breaker);
}

static void ask(struct apply *apply, const void *arguments)
{
    const struct simple_name_args *args = arguments;
    struct breaker breaker;
    simple_load(apply, &kind, args->name, &breaker);
    if (breaker.state == OPEN && !breaker.retry_after_ms) change_state(apply, &breaker, HALF_OPEN);
    bool probe = breaker.state == HALF_OPEN && breaker.probes_admitted < breaker.settings.probes;
    if (probe) {
        breaker.probes_admitted++;
        breaker.until_ms = apply->time_ms + breaker.settings.open_for_ms;
        simple_save(apply, &kind, &breaker, 0);
    }
    answer(apply, probe || breaker.state == CLOSED ? OUTCOME_OK : OUTCOME_BREAKER_OPEN, &breaker);
}

struct report_args {
    struct slice name;
    uint64_t ok, failed, slow, token;
};
static const struct field report_fields[] = {
    SIMPLE_NAME_ARG(1, report_args),
    FIELD(2, UINT, report_args, ok, "ok", .max = CALLS_MAX, .about = "so many calls went well"),
    FIELD(3, UINT, report_args, failed, "failed", .max = CALLS_MAX, .about = "so many failed"),
    FIELD(4, UINT, report_args, slow, "slow", .max = CALLS_MAX, .about = "too slow: as bad as failed"),
    FIELD(5, UINT, report_args, token, "token", .about = "that ask gave; absent: they count in any state"),
};
static const struct record report_record = RECORD("breaker_report", report_args, report_fields);

static void report(struct apply *apply, const void *arguments)
{
    const struct report_args *args = arguments;
    struct breaker breaker;
    simple_load(apply, &kind, args->name, &breaker);
    bool probing = breaker.state == HALF_OPEN;
    bool counts = breaker.state != OPEN && (!args->token || args->token == breaker.token);
    breaker.good += counts ? args->ok : 0;
    breaker.bad += counts ? args->failed + args->slow : 0;
    uint64_t bad = breaker.bad + breaker.bad_before, all = bad + breaker.good + breaker.good_before;
    bool fails = all >= breaker.settings.requests && bad * 100 >= breaker.settings.percent * all;
    if (counts && (probing ? bad > 0 : fails))
        change_state(apply, &breaker, OPEN);
    else if (probing && breaker.good >= breaker.settings.probes)
        change_state(apply, &breaker, CLOSED);
    else if (counts)
        simple_save(apply, &kind, &breaker, 0);
    answer(apply, OUTCOME_OK, &breaker);
}

static const struct field put_fields[] = {
    SIMPLE_NAME_ARG(1, simple_object),
    FIELD(2, DURATION, breaker, settings.window_ms, "window", .shown = "window_ms", .min = 2,
          .max = DURATION_MAX_MS, .initial = 10000, .about = "calls of that time count"),
    FIELD(3, UINT, breaker, settings.percent, "percent", .min = 1, .max = 100, .initial = 50,
          .about = "it opens when so many of them fail"),
    FIELD(4, UINT, breaker, settings.requests, "requests", .min = 1, .max = CALLS_MAX, .initial = 20,
          .about = "and there were that many at least"),
    FIELD(5, DURATION, breaker, settings.open_for_ms, "open_for", .shown = "open_for_ms", .min = 1,
          .max = DURATION_MAX_MS, .initial = 30000, .about = "then probes are let through"),
    FIELD(6, UINT, breaker, settings.probes, "probes", .min = 1, .max = CALLS_MAX, .initial = 3,
          .about = "so many; all must go well"),
    FIELD(7, CHOICE, breaker, state, "turn", .choices = states, .about = "it is that at once"),
};
static const struct record put_record = RECORD("breaker_put", breaker, put_fields);

/* A half-open breaker restarts its probes, because the new settings may allow fewer of them. */
static void put(struct apply *apply, const void *arguments)
{
    const struct breaker *args = arguments;
    struct breaker breaker;
    simple_load(apply, &kind, args->object.name, &breaker);
    breaker.settings = args->settings;
    /* A revision of 0 would make `refresh` replace the new settings with the defaults. */
    if (rule_holds(apply, RULE_BREAKERS_TURNED)) breaker.object.revision = apply->index;
    if (args->state || breaker.state == HALF_OPEN)
        change_state(apply, &breaker, args->state ? (enum state)args->state : HALF_OPEN);
    simple_save(apply, &kind, &breaker, SET);
    answer(apply, OUTCOME_OK, &breaker);
}

SIMPLE_FUNCTIONS

static const struct operation operations[] = {
    SIMPLE_COMMAND(340, "breaker.ask", MAY_USE, "POST", "/breakers/{name}", "/ask", breaker_record,
                   .args = &simple_name_record, .apply = ask, .plain = "state",
                   .about = "May a call be made?"),
    SIMPLE_COMMAND(341, "breaker.report", MAY_USE, "POST", "/breakers/{name}", "/report", breaker_record,
                   .args = &report_record, .apply = report, .plain = "state",
                   .about = "Says how calls went."),
    SIMPLE_COMMAND(342, "breaker.put", MAY_MANAGE, "PUT", "/breakers/{name}", "", breaker_record,
                   .flags = OPERATION_GROWS, .args = &put_record, .shown = &breaker_record, .apply = put,
                   .plain = "state", .about = "Sets when it opens, and for how long; or turns it by hand."),
    SIMPLE_GET(343, "breaker.get", "/breakers/{name}", breaker_record, .args = &simple_name_record,
               .apply = get, .plain = "state", .about = "A breaker; closed when nobody has reported yet."),
    SIMPLE_LIST(344, "breaker.list", "/breakers", list_record, .plain = "breakers: name state retry_after_ms",
                .about = "Breakers by the prefix of their names."),
};
static const struct event_kind events[] = {{.code = CLOSED, .name = "closed", .kept = &breaker_record},
                                           {.code = OPEN, .name = "opened", .kept = &breaker_record},
                                           {.code = HALF_OPEN, .name = "half_open", .kept = &breaker_record},
                                           {.code = SET, .name = "set", .kept = &breaker_record}};
const struct primitive breaker_primitive = SIMPLE_PRIMITIVE("breaker", BREAKER_CODE, .lease_ended = NULL);
