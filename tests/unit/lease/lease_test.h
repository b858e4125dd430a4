/* Leases and sessions in a coord_world. */
#ifndef COORDD_TESTS_UNIT_LEASE_LEASE_TEST_H
#define COORDD_TESTS_UNIT_LEASE_LEASE_TEST_H

#include "coord/lease/lease.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#include <stdio.h>

/* A session of that node, from which the next commands come. */
static inline uint64_t begin_session(struct coord_world *world, unsigned node)
{
    char text[80];
    snprintf(text, sizeof text, "{\"node\":%u,\"nonce\":%llu,\"ttl\":\"10s\"}", node,
             (unsigned long long)world->index);
    world->origin = 0;
    assert_int_equal(coord_world_do(world, "lease.session", text), OUTCOME_OK);
    return world->origin = world->index << LEASE_ENTRY_BITS;
}

/* A client's own. */
static inline uint64_t new_lease(struct coord_world *world)
{
    assert_int_equal(coord_world_do(world, "lease.create", "{}"), OUTCOME_CREATED);
    return world->index << LEASE_ENTRY_BITS;
}

/* Nobody has renewed it. */
static inline void expire_lease(struct coord_world *world, uint64_t lease)
{
    struct apply apply;
    struct lease_row row;
    char text[120];
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    assert_true(lease_get(&apply, lease, &row));
    snprintf(text, sizeof text, "{\"term\":1,\"items\":[{\"lease\":\"L%llx\",\"generation\":%llu}]}",
             (unsigned long long)lease, (unsigned long long)row.generation);
    assert_int_equal(coord_world_do(world, "lease.expire", text), OUTCOME_OK);
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    assert_false(lease_get(&apply, lease, &row));
}

#endif
