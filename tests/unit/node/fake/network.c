/* The peer links. Frames stay in fake.network until the test takes them. */
#include "tests/unit/node/fake/node.h"
#include "tests/unit/node/fake/wrap.h"

FAKE(bool, node_send, struct node *node, uint64_t to, enum wire_kind kind, const void *data)
{
    struct fake_frame frame = {.from = node->identity.node, .to = to, .kind = kind};
    struct buffer body = {0};
    if (fake.network.accepts && !fake.network.accepts(node, &frame)) return false;
    assert_true(fake.network.count < FAKE_FRAMES_MAX);
    record_encode(wire_record(kind), data, &body);
    frame.body = arena_copy(&fake.arena, buffer_slice(&body));
    buffer_free(&body);
    fake.network.frames[fake.network.count++] = frame;
    return true;
}

FAKE(struct peer_link_state, peers_state, const struct peers *peers, uint64_t to)
{
    return fake.network.link_state ? fake.network.link_state(peers, to)
                                   : (struct peer_link_state){.up = true};
}

FAKE(struct peer_traffic, peers_traffic, const struct peers *peers, uint64_t to)
{
    (void)peers, (void)to;
    return fake.network.traffic;
}

FAKE(bool, peers_is_busy, const struct peers *peers, uint64_t to, enum peer_lane lane)
{
    (void)peers, (void)to;
    return fake.network.busy[lane];
}

FAKE(void, peers_wait, struct peers *peers, uint64_t until_ms)
{
    (void)peers, (void)until_ms;
    fake.clock.now_ms += fake.clock.turn_ms;
}

FAKE(const struct peer_frame *, peers_take, struct peers *peers)
{
    (void)peers;
    return fake.network.arrived;
}

FAKE(void, peers_follow, struct peers *peers, const struct peers_target *targets, size_t count)
{
    (void)peers, (void)targets, (void)count;
}

FAKE(void, peers_flush, struct peers *peers)
{
    (void)peers;
}

FAKE(const char *, peers_address, const struct peers *peers)
{
    return peers ? REAL(peers_address)(peers) : "127.0.0.3:7401";
}

const void *fake_decode(const struct fake_frame *frame)
{
    const struct record *record = wire_record(frame->kind);
    void *data = arena_alloc(&fake.arena, record->size);
    assert_true(record_decode(record, data, frame->body, &fake.arena));
    return data;
}

size_t fake_count_frames(enum wire_kind kind)
{
    size_t count = 0;
    for (size_t i = 0; i < fake.network.count; i++) count += fake.network.frames[i].kind == kind;
    return count;
}

const void *fake_take_frame(uint64_t to, enum wire_kind kind)
{
    struct fake_frame *frames = fake.network.frames;
    const void *newest = NULL;
    size_t kept = 0;
    for (size_t i = 0; i < fake.network.count; i++) {
        if (frames[i].kind == kind && (!to || frames[i].to == to))
            newest = fake_decode(&frames[i]);
        else
            frames[kept++] = frames[i];
    }
    fake.network.count = kept;
    return newest;
}
