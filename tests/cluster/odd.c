/* A node whose state differs from that of the others, as far as it can tell: linked into a coordd of its own
 * (CMakeLists.txt), in place of what says the digest. Only the comparison gets the wrong digest. The commits
 * store the right one, so that an ordinary coordd can continue with the same data. */
#include "coordd/node/digests.h"
#include "storage/state/state.h"

#include <unistd.h>

struct state_mark __real_state_mark(const struct state *state);
struct state_mark __wrap_state_mark(const struct state *state);
void __real_digests_take(struct node *node, uint64_t index);
void __wrap_digests_take(struct node *node, uint64_t index);

static _Thread_local bool comparing;

struct state_mark __wrap_state_mark(const struct state *state)
{
    struct state_mark mark = __real_state_mark(state);
    if (comparing) mark.digest ^= 1;
    return mark;
}

void __wrap_digests_take(struct node *node, uint64_t index)
{
    comparing = access("diverge", F_OK) == 0; /* The test creates this file. */
    __real_digests_take(node, index);
    comparing = false;
}
