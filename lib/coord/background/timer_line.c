#include "coord/background/timer_line.h"

#include "base/hash.h"
#include "coord/activity.h"
#include "coord/budget.h"
#include "coord/thresholds.h"
#include "coord/wall_time.h"

enum { LINE_HEAD = 9 /* kind, line */, CLOCK_HEAD = 9 /* clock, time */ };

/* A time on each clock. 0 means none. */
struct times {
    uint64_t entry_ms, wall_ms;
};

static uint64_t line_of(struct slice object)
{
    return hash_bytes(HASH_BEGIN, object);
}

static struct key timer_key(uint64_t line, uint64_t at_ms, struct line_timer timer)
{
    struct key key = key_numbered(KEY_TIMER_LINE, line);
    key_byte(&key, timer.by_wall_time ? KEY_WALL_TIMER : KEY_TIMER);
    key_number(&key, at_ms);
    key_byte(&key, timer.primitive);
    key_bytes(&key, timer.tag);
    return key;
}

/* The key of a timer in a line ends with the key that it has as an ordinary timer. */
static struct slice ordinary_key(const struct key *key)
{
    return slice_skip(key_slice(key), LINE_HEAD);
}

static uint64_t first_ms(struct rows *rows, uint64_t line, enum key_kind clock, struct slice *key)
{
    struct key from = key_numbered(KEY_TIMER_LINE, line);
    struct slice value;
    uint64_t at_ms;
    key_byte(&from, (uint8_t)clock);
    if (!rows_seek(rows, key_slice(&from), key, &value) || !slice_starts_with(*key, key_slice(&from)))
        return 0;
    struct slice rest = slice_skip(*key, from.size);
    CHECK(take_u64be(&rest, &at_ms));
    return at_ms;
}

static struct times first_times(struct rows *rows, uint64_t line)
{
    struct slice key;
    uint64_t entry_ms = first_ms(rows, line, KEY_TIMER, &key);
    return (struct times){entry_ms, first_ms(rows, line, KEY_WALL_TIMER, &key)};
}

/* Returns the clock whose time has been due for longer, or 0 if neither is due. */
static uint8_t due_clock(const struct apply *apply, struct times times)
{
    int64_t entry_late_ms = times.entry_ms ? (int64_t)(apply->time_ms - times.entry_ms) : -1;
    int64_t wall_late_ms = times.wall_ms ? (int64_t)(wall_time_ms(apply) - times.wall_ms) : -1;
    if (entry_late_ms < 0 && wall_late_ms < 0) return 0;
    return entry_late_ms > wall_late_ms ? KEY_TIMER : KEY_WALL_TIMER;
}

/* --- alarms --- */

static struct times alarms_of(struct rows *rows, uint64_t line)
{
    struct key key = key_numbered(KEY_TIMER_LINE, line);
    struct times alarms = {0};
    struct slice value;
    if (rows_get(rows, key_slice(&key), &value))
        CHECK(take_u64be(&value, &alarms.entry_ms) && take_u64be(&value, &alarms.wall_ms));
    return alarms;
}

static void move_alarms(struct apply *apply, uint64_t line, struct times from, struct times to)
{
    if (from.entry_ms == to.entry_ms && from.wall_ms == to.wall_ms) return;
    struct key key = key_numbered(KEY_TIMER_LINE, line), value = {.size = 0};
    struct slice tag = slice_skip(key_slice(&key), 1);
    timer_move(apply, &from.entry_ms, to.entry_ms, TIMER_LINE_CODE, tag);
    if (from.wall_ms != to.wall_ms)
        timer_move_wall_time(apply, &from.wall_ms, to.wall_ms, TIMER_LINE_CODE, tag);
    key_number(&value, to.entry_ms);
    key_number(&value, to.wall_ms);
    if (to.entry_ms || to.wall_ms)
        rows_put(apply->rows, key_slice(&key), key_slice(&value));
    else
        rows_delete(apply->rows, key_slice(&key));
}

/* A line that waits for its turn keeps its place. A new place is in entry time, which cannot be set back. */
static void update_alarms(struct apply *apply, uint64_t line)
{
    struct times alarms = alarms_of(apply->rows, line), next = first_times(apply->rows, line);
    if (due_clock(apply, next)) {
        bool has_place = alarms.entry_ms && alarms.entry_ms <= apply->time_ms;
        next = (struct times){.entry_ms = has_place ? alarms.entry_ms : apply->time_ms};
    }
    move_alarms(apply, line, alarms, next);
}

void timer_line_move(struct apply *apply, uint64_t *slot_ms, uint64_t at_ms, struct line_timer timer)
{
    if (!rule_holds(apply, RULE_TIMER_TURNS)) {
        (timer.by_wall_time ? timer_move_wall_time : timer_move)(apply, slot_ms, at_ms, timer.primitive,
                                                                 timer.tag);
        return;
    }
    if (*slot_ms == at_ms) return;
    uint64_t line = line_of(timer.object);
    struct times alarms = alarms_of(apply->rows, line);
    uint64_t alarm_ms = timer.by_wall_time ? alarms.wall_ms : alarms.entry_ms;
    bool was_first = *slot_ms && (*slot_ms <= alarm_ms || due_clock(apply, alarms));
    bool concerns_first = !alarm_ms || was_first || (at_ms && at_ms < alarm_ms);
    if (*slot_ms) {
        struct key key = timer_key(line, *slot_ms, timer);
        if (!rows_delete(apply->rows, key_slice(&key))) rows_delete(apply->rows, ordinary_key(&key));
    }
    if (at_ms) {
        struct key key = timer_key(line, at_ms, timer);
        rows_put(apply->rows, key_slice(&key), (struct slice){0});
    }
    *slot_ms = at_ms;
    if (concerns_first) update_alarms(apply, line);
}

/* --- running --- */

static bool run_first(struct apply *apply, uint64_t line)
{
    struct slice entry_key = {0}, wall_key = {0};
    struct times first = {first_ms(apply->rows, line, KEY_TIMER, &entry_key),
                          first_ms(apply->rows, line, KEY_WALL_TIMER, &wall_key)};
    uint8_t clock = due_clock(apply, first);
    if (!clock) return false;
    struct slice key = arena_copy(apply->arena, clock == KEY_TIMER ? entry_key : wall_key);
    struct slice work = slice_skip(key, LINE_HEAD + CLOCK_HEAD);
    const struct primitive *primitive = primitive_by_code(work.data[0]);
    CHECK(primitive && primitive->timer);
    rows_delete(apply->rows, key);
    apply->steps++;
    activity_set_primitive(primitive->name);
    primitive->timer(apply, clock == KEY_TIMER ? first.entry_ms : first.wall_ms, slice_skip(work, 1));
    return true;
}

static void run(struct apply *apply, uint64_t line, uint64_t count)
{
    while (count && run_first(apply, line) && !budget_moved_over(apply, MOVED_DEFER)) count--;
    apply->moves_horizon = true;
}

void timer_line_alarm(struct apply *apply, struct slice tag)
{
    uint64_t line;
    CHECK(take_u64be(&tag, &line));
    run(apply, line, thresholds.turn_steps);
    move_alarms(apply, line, alarms_of(apply->rows, line), (struct times){0});
    update_alarms(apply, line);
}

bool timer_line_is_behind(struct apply *apply, struct slice object)
{
    return due_clock(apply, alarms_of(apply->rows, line_of(object)));
}

/* The events of timers count toward a transaction's budget, so all its operations share one turn. */
static uint64_t catch_up_steps(const struct apply *apply, uint64_t extra)
{
    if (apply->in_txn) return apply->steps < thresholds.turn_steps ? thresholds.turn_steps - apply->steps : 0;
    return extra + (apply->steps < thresholds.timers ? thresholds.turn_steps : 0);
}

void timer_line_catch_up(struct apply *apply, struct slice object, uint64_t extra)
{
    if (!timer_line_is_behind(apply, object) || budget_moved_over(apply, MOVED_DEFER)) return;
    run(apply, line_of(object), catch_up_steps(apply, extra));
    update_alarms(apply, line_of(object));
}

/* --- invariants --- */

bool timer_line_has(struct rows *rows, uint64_t at_ms, struct line_timer timer)
{
    struct key key = timer_key(line_of(timer.object), at_ms, timer);
    return rows_has(rows, key_slice(&key)) != rows_has(rows, ordinary_key(&key));
}

static uint64_t count_rows(struct rows *rows, enum key_kind kind, size_t head, struct slice work)
{
    struct slice key, value;
    uint64_t count = 0;
    for (struct key from = key_of(kind); rows_next(rows, &from, 1, &key, &value);)
        count += key.size > head && slice_starts_with(slice_skip(key, head), work);
    return count;
}

uint64_t timer_line_count(struct rows *rows, uint8_t primitive, uint8_t first_tag_byte)
{
    const uint8_t bytes[] = {primitive, first_tag_byte};
    struct slice work = slice_of(bytes, sizeof bytes);
    return count_rows(rows, KEY_TIMER, CLOCK_HEAD, work) +
           count_rows(rows, KEY_WALL_TIMER, CLOCK_HEAD, work) +
           count_rows(rows, KEY_TIMER_LINE, LINE_HEAD + CLOCK_HEAD, work);
}

static bool check_alarm(struct rows *rows, enum key_kind clock, uint64_t at_ms, uint64_t line)
{
    struct key key = key_tagged(clock, at_ms, TIMER_LINE_CODE, (struct slice){0});
    key_number(&key, line);
    CHECK(!at_ms || rows_has(rows, key_slice(&key)));
    return at_ms;
}

/* A line has an alarm exactly if it has a timer. */
void timer_line_check(struct rows *rows)
{
    const uint8_t code = TIMER_LINE_CODE;
    struct slice key, value;
    uint64_t line, count = 0;
    for (struct key from = key_of(KEY_TIMER_LINE); rows_next(rows, &from, 1, &key, &value);) {
        key = slice_skip(key, 1);
        CHECK(take_u64be(&key, &line) && !key.size);
        struct times alarms = alarms_of(rows, line), first = first_times(rows, line);
        CHECK((first.entry_ms || first.wall_ms) && (alarms.entry_ms || alarms.wall_ms));
        CHECK(!alarms.wall_ms || (alarms.wall_ms == first.wall_ms && alarms.entry_ms == first.entry_ms));
        count += check_alarm(rows, KEY_TIMER, alarms.entry_ms, line);
        count += check_alarm(rows, KEY_WALL_TIMER, alarms.wall_ms, line);
        from = key_numbered(KEY_TIMER_LINE, line);
        key_byte(&from, UINT8_MAX);
    }
    CHECK(count == count_rows(rows, KEY_TIMER, CLOCK_HEAD, slice_of(&code, 1)) +
                       count_rows(rows, KEY_WALL_TIMER, CLOCK_HEAD, slice_of(&code, 1)));
}
