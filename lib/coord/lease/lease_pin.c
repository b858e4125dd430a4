#include "coord/lease/lease_pin.h"

#include "coord/lease/lease.h"
#include "coord/level.h"

struct lease_pin {
    uint64_t lease;
    bool postponed_end;
    struct lease_pin *older;
};

void lease_pin(struct apply *apply, uint64_t lease)
{
    if (!rule_holds(apply, RULE_LEASES_PINNED)) return;
    struct lease_pin *pin = arena_alloc(apply->arena, sizeof *pin);
    *pin = (struct lease_pin){.lease = lease, .older = apply->lease_pins};
    apply->lease_pins = pin;
}

bool lease_pin_postpones_end(struct apply *apply, uint64_t lease)
{
    struct lease_pin *pin = apply->lease_pins;
    while (pin && pin->lease != lease) pin = pin->older;
    if (pin) pin->postponed_end = true;
    return pin != NULL;
}

void lease_unpin_newest(struct apply *apply)
{
    const struct lease_pin *pin = apply->lease_pins;
    apply->lease_pins = pin->older;
    if (pin->postponed_end) lease_end_if_unused(apply, pin->lease);
}
