#include "coord/background/work_turns.h"

#include "base/hash.h"
#include "coord/activity.h"
#include "coord/budget.h"
#include "coord/thresholds.h"

/* The keys of older levels begin with an index, which is below LINE_OF_GRANTS. They count as line 0. */
#define LINE_OF_GRANTS (UINT64_C(1) << 62)
#define FIRST_OTHER_LINE (UINT64_C(1) << 63)

enum { STEP_BYTES = 4096 }; /* Moving this much (budget.h) counts as one more step. */

/* --- deferring --- */

/* Lines are even, which leaves one bit of KEY_WORK_TURN free. */
static uint64_t line_of(uint8_t primitive, struct slice object)
{
    return FIRST_OTHER_LINE | hash_bytes(hash_bytes(HASH_BEGIN, slice_of(&primitive, 1)), object) << 1;
}

struct place {
    uint64_t line;
    enum work_entry entry;
    bool front;
};

static void defer(struct apply *apply, struct place place, uint8_t primitive, struct slice tag)
{
    bool turns = rule_holds(apply, RULE_DEFERRED_TURNS), front = turns && place.front;
    struct key key = key_of(KEY_DEFERRED), value = {.size = 0};
    if (turns) key_number(&key, place.line);
    key_number(&key, front ? 0 : apply->index);
    key_number(&key, front ? apply->index : apply->deferred_count++);
    if (turns) key_byte(&key, (uint8_t)place.entry);
    key_byte(&value, primitive);
    key_bytes(&value, tag);
    rows_put(apply->rows, key_slice(&key), key_slice(&value));
}

void work_defer(struct apply *apply, uint8_t primitive, struct slice tag)
{
    defer(apply, (struct place){line_of(primitive, (struct slice){0}), WORK_NEEDS_ENTRY, false}, primitive,
          tag);
}

void work_defer_grant(struct apply *apply, uint8_t primitive, struct slice tag, enum work_entry entry)
{
    defer(apply, (struct place){LINE_OF_GRANTS, entry, false}, primitive, tag);
}

void work_defer_for(struct apply *apply, uint8_t primitive, struct slice object, struct slice tag)
{
    defer(apply, (struct place){line_of(primitive, object), WORK_SHARES_ENTRY, false}, primitive, tag);
}

void work_resume_for(struct apply *apply, uint8_t primitive, struct slice object, struct slice tag)
{
    defer(apply, (struct place){line_of(primitive, object), WORK_SHARES_ENTRY, true}, primitive, tag);
}

/* --- running --- */

struct piece {
    struct slice key, value;
    uint64_t line, deferred_at;
    bool shares;
};

/* Finds the first piece of this line or of a later one. */
static bool first_from(struct rows *rows, uint64_t line, struct piece *piece)
{
    struct key from = key_numbered(KEY_DEFERRED, line);
    uint64_t index, number;
    *piece = (struct piece){0};
    if (!rows_seek(rows, key_slice(&from), &piece->key, &piece->value)) return false;
    struct slice rest = slice_skip(piece->key, 1);
    CHECK(take_u64be(&rest, &line));
    if (line < LINE_OF_GRANTS) return true;
    CHECK(take_u64be(&rest, &index) && take_u64be(&rest, &number) && rest.size == 1);
    piece->line = line;
    piece->deferred_at = index ? index : number;
    piece->shares = rest.data[0] == WORK_SHARES_ENTRY;
    return true;
}

/* Like first_from, but it wraps around and skips the grants. */
static bool next_in_turn(struct rows *rows, uint64_t line, struct piece *piece)
{
    if (!first_from(rows, line, piece) && !first_from(rows, 0, piece)) return false;
    return piece->line != LINE_OF_GRANTS || first_from(rows, FIRST_OTHER_LINE, piece);
}

static bool has_room_for(const struct apply *apply, const struct piece *piece)
{
    return !apply->steps ||
           (piece->shares && apply->steps + apply->bytes_moved / STEP_BYTES < thresholds.deferred_steps);
}

static void run_piece(struct apply *apply, const struct piece *piece)
{
    struct slice work = arena_copy(apply->arena, piece->value);
    CHECK(work.size);
    const struct primitive *primitive = primitive_by_code(work.data[0]);
    CHECK(primitive);
    rows_delete(apply->rows, arena_copy(apply->arena, piece->key));
    activity_set_primitive(primitive->name);
    primitive->deferred(apply, slice_skip(work, 1));
    apply->steps += piece->shares ? 1 : thresholds.deferred_steps;
}

static void run_line(struct apply *apply, uint64_t line, uint64_t steps)
{
    uint64_t end = apply->steps + steps;
    struct piece piece;
    while (apply->steps < end && first_from(apply->rows, line, &piece) && piece.line == line &&
           piece.deferred_at != apply->index && has_room_for(apply, &piece))
        run_piece(apply, &piece);
}

/* Returns the new value of KEY_WORK_TURN. */
static uint64_t take_turns(struct apply *apply, uint64_t line)
{
    uint64_t steps_before = apply->steps, first_skipped = 0;
    struct piece piece;
    for (; next_in_turn(apply->rows, line, &piece); line = piece.line ? piece.line + 2 : FIRST_OTHER_LINE) {
        if (piece.deferred_at == apply->index) {
            if (piece.line == first_skipped) return line;
            if (!first_skipped) first_skipped = piece.line;
        } else if (has_room_for(apply, &piece)) {
            run_line(apply, piece.line, thresholds.turn_steps);
            first_skipped = 0;
        } else {
            return piece.line | (apply->steps == steps_before);
        }
    }
    return 0;
}

void work_run(struct apply *apply)
{
    if (!rule_holds(apply, RULE_DEFERRED_TURNS)) {
        run_line(apply, 0, 1);
        return;
    }
    struct key key = key_of(KEY_WORK_TURN);
    uint64_t turn = rows_number(apply->rows, key_slice(&key)), before_grants = turn & 1;
    if (!before_grants) run_line(apply, LINE_OF_GRANTS, thresholds.deferred_steps);
    rows_set_number(apply->rows, key_slice(&key), take_turns(apply, turn - before_grants));
}
