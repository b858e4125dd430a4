#include "coord/grant/grant_delivery.h"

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
    uint64_t encoded;
    if (!steps->size) return false;
    CHECK(take_varint(steps, &encoded));
    step->entry += encoded >> STEP_BITS;
    step->kind = (enum delivery_step)(encoded & ((1 << STEP_BITS) - 1));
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

uint64_t grant_delivery_count(const struct grant_delivery *delivery)
{
    struct slice steps = delivery->steps;
    struct step step = {.entry = delivery->heard};
    uint64_t count = delivery->before;
    while (take_step(&steps, &step)) count = count_after(count, step.kind);
    return count;
}

/* Folds the oldest steps into `before` when there are too many. */
static void fold(struct grant_delivery *delivery)
{
    struct step step = {.entry = delivery->heard};
    while (delivery->steps.size >= DELIVERY_BYTES_MAX && take_step(&delivery->steps, &step)) {
        delivery->before = count_after(delivery->before, step.kind);
        delivery->heard = step.entry;
    }
}

/* Replaces the recorded steps with the encoded steps in `kept`, followed by `steps`. */
static void put_steps(struct apply *apply, struct grant_delivery *delivery, struct slice kept,
                      const struct step *steps, size_t count)
{
    uint8_t storage[DELIVERY_BYTES_MAX + 10];
    struct buffer bytes = BUFFER_ON(storage);
    buffer_add_slice(&bytes, kept);
    for (size_t i = 0; i < count; i++) {
        buffer_add_varint(&bytes, (steps[i].entry - delivery->last) << STEP_BITS | steps[i].kind);
        delivery->last = steps[i].entry;
    }
    delivery->steps = arena_copy(apply->arena, buffer_slice(&bytes));
    buffer_free(&bytes);
}

void grant_delivery_add(struct apply *apply, struct grant_delivery *delivery, enum delivery_step step)
{
    fold(delivery);
    put_steps(apply, delivery, delivery->steps, &(struct step){apply->index, step}, 1);
}

/* Removes all acquisitions of the entry or, if `once` is set, only its last reentrant one. */
static bool remove_steps(struct apply *apply, struct grant_delivery *delivery, uint64_t entry, bool once)
{
    struct step *steps = arena_alloc(apply->arena, delivery->steps.size * sizeof *steps);
    struct slice rest = delivery->steps;
    struct step step = {.entry = delivery->heard};
    size_t count = 0, kept = 0, last = SIZE_MAX;
    for (; take_step(&rest, &step); steps[count++] = step)
        if (step.entry == entry && step.kind == DELIVERY_REENTERED) last = count;
    for (size_t i = 0; i < count; i++) {
        bool taken = steps[i].entry == entry && steps[i].kind != DELIVERY_RELEASED;
        if (once ? i != last : !taken) steps[kept++] = steps[i];
    }
    if (kept == count) return false;
    delivery->last = delivery->heard;
    put_steps(apply, delivery, slice_of(NULL, 0), steps, kept);
    return true;
}

bool grant_delivery_revert(struct apply *apply, struct grant_delivery *delivery, uint64_t entry)
{
    return remove_steps(apply, delivery, entry, false);
}

bool grant_delivery_cancel_own(struct apply *apply, struct grant_delivery *delivery)
{
    return delivery->last == apply->index && remove_steps(apply, delivery, apply->index, true);
}

bool grant_delivery_since(const struct grant_delivery *delivery, uint64_t entry)
{
    struct slice steps = delivery->steps;
    struct step step = {.entry = delivery->heard};
    while (take_step(&steps, &step))
        if (step.entry >= entry && step.kind != DELIVERY_RELEASED) return true;
    return delivery->heard >= entry;
}
