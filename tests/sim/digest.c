#include "tests/sim/digest.h"

#include "base/hash.h"
#include "tests/sim/sim.h"

#include <inttypes.h>
#include <stdio.h>

static uint64_t digest = HASH_BEGIN;

void digest_add(struct slice bytes)
{
    if (!world.digests) return;
    digest = hash_bytes(digest, slice_of(&world.now_ms, sizeof world.now_ms));
    digest = hash_bytes(digest, bytes);
}

void digest_print(void)
{
    printf("seed %" PRIu64 " ms %" PRIu64 " trace %016" PRIx64 " rows", world.seed, world.now_ms, digest);
    for (size_t n = 1; n <= world.node_count; n++) {
        const struct node *node = nodes[n].node;
        if (node && node->rows) printf(" %s=%016" PRIx64, nodes[n].name, rows_digest(node->rows));
    }
    putchar('\n');
}
