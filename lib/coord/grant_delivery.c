#include "coord/grant_delivery.h"

#include "base/check.h"

enum { STEP_BITS = 2 };

struct step {
    uint64_t entry;
    enum delivery_step kind;
};

/* Decodes the next step. On entry, `step` is the previous one; for the first step, set its entry to
 * `heard`. */
static bool take_step(struct slice *steps, struct step *step)
{
    uint64_t mark;
    if (!steps->size) return false;
    CHECK(take_varint(steps, &mark));
    step->entry += mark >> STEP_BITS;
    step->kind = (enum delivery_step)(mark & ((1 << STEP_BITS) - 1));
    return true;
}

static uint64_t count_after(uint64_t count, enum delivery_step step)
{
    switch (step) {
    case DELIVERY_ACQUIRED:
        return count ? count : 1;
    case DELIVERY_REENTERED:
        return count + 1;
    case DELIVERY_RELEASED:
        break;
    }
    return count ? count - 1 : 0;
}

uint64_t grant_delivery_count(const struct grant_delivery *told)
{
    struct slice steps = told->steps;
    struct step step = {.entry = told->heard};
    uint64_t count = told->before;
    while (take_step(&steps, &step)) count = count_after(count, step.kind);
    return count;
}

/* Folds the oldest steps into `before` when there are too many. */
static void fold(struct grant_delivery *told)
{
    struct step step = {.entry = told->heard};
    while (told->steps.size >= DELIVERY_BYTES_MAX && take_step(&told->steps, &step)) {
        told->before = count_after(told->before, step.kind);
        told->heard = step.entry;
    }
}

/* Replaces the recorded steps with the encoded steps in `kept`, followed by `steps`. */
static void put_steps(struct apply *apply, struct grant_delivery *told, struct slice kept,
                      const struct step *steps, size_t count)
{
    uint8_t room[DELIVERY_BYTES_MAX + 10];
    struct buffer bytes = BUFFER_ON(room);
    buffer_add_slice(&bytes, kept);
    for (size_t i = 0; i < count; i++) {
        buffer_add_varint(&bytes, (steps[i].entry - told->last) << STEP_BITS | steps[i].kind);
        told->last = steps[i].entry;
    }
    told->steps = arena_copy(apply->arena, buffer_slice(&bytes));
    buffer_free(&bytes);
}

void grant_delivery_add(struct apply *apply, struct grant_delivery *told, enum delivery_step step)
{
    fold(told);
    put_steps(apply, told, told->steps, &(struct step){apply->index, step}, 1);
}

/* Removes all acquisitions of the entry or, if `once` is set, only its last reentrant one. */
static bool leave_out(struct apply *apply, struct grant_delivery *told, uint64_t entry, bool once)
{
    struct step *steps = arena_alloc(apply->arena, told->steps.size * sizeof *steps);
    struct slice rest = told->steps;
    struct step step = {.entry = told->heard};
    size_t count = 0, kept = 0, last = SIZE_MAX;
    for (; take_step(&rest, &step); steps[count++] = step)
        if (step.entry == entry && step.kind == DELIVERY_REENTERED) last = count;
    for (size_t i = 0; i < count; i++) {
        bool taken = steps[i].entry == entry && steps[i].kind != DELIVERY_RELEASED;
        if (once ? i != last : !taken) steps[kept++] = steps[i];
    }
    if (kept == count) return false;
    told->last = told->heard;
    put_steps(apply, told, slice_of(NULL, 0), steps, kept);
    return true;
}

bool grant_delivery_revert(struct apply *apply, struct grant_delivery *told, uint64_t entry)
{
    return leave_out(apply, told, entry, false);
}

bool grant_delivery_cancel_own(struct apply *apply, struct grant_delivery *told)
{
    return told->last == apply->index && leave_out(apply, told, apply->index, true);
}

bool grant_delivery_since(const struct grant_delivery *told, uint64_t entry)
{
    struct slice steps = told->steps;
    struct step step = {.entry = told->heard};
    while (take_step(&steps, &step))
        if (step.entry >= entry && step.kind != DELIVERY_RELEASED) return true;
    return told->heard >= entry;
}
