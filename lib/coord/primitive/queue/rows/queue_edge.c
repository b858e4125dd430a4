#include "coord/primitive/queue/rows/queue_edge.h"

#include "coord/primitive/queue/rows/queue_tags.h"

struct key edge_key(uint64_t parent, uint64_t child)
{
    struct key key = key_numbered(KEY_TASK_AFTER, parent);
    key_number(&key, child);
    return key;
}

struct key edge_pass_key(uint64_t parent)
{
    struct key key = key_of(KEY_QUEUE_PASS);
    key_byte(&key, WORK_DEPENDANTS);
    key_number(&key, parent);
    return key;
}

struct slice edge_pass_tag(struct apply *apply, const struct edge_pass *pass)
{
    struct key rest;
    rest.size = 0;
    key_number(&rest, pass->parent);
    key_byte(&rest, (uint8_t)pass->state);
    key_number(&rest, pass->after);
    if (pass->index) {
        key_number(&rest, pass->index);
        key_number(&rest, pass->newest);
        key_bytes(&rest, pass->queue);
    }
    return queue_work_tag(apply, WORK_DEPENDANTS, key_slice(&rest));
}

struct edge_pass edge_pass_parse(struct slice rest)
{
    struct edge_pass pass = {0};
    struct slice state;
    CHECK(take_u64be(&rest, &pass.parent) && take_bytes(&rest, 1, &state) && take_u64be(&rest, &pass.after));
    CHECK(!rest.size || (take_u64be(&rest, &pass.index) && take_u64be(&rest, &pass.newest)));
    pass.state = state.data[0];
    pass.queue = rest;
    return pass;
}
