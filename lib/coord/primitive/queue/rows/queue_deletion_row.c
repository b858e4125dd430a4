#include "coord/primitive/queue/rows/queue_deletion_row.h"

#include "coord/level.h"

static const struct field deletion_fields[] = {
    FIELD(1, UINT, queue_deletion, request, "request"),
    FIELD(2, UINT, queue_deletion, tasks, "tasks"),
    FIELD(3, UINT, queue_deletion, last_id, "last_id"),
    FIELD(4, UINT, queue_deletion, parent, "parent"),
    FIELD(5, UINT, queue_deletion, child, "child"),
    FIELD(6, BOOL, queue_deletion, was_paused, "was_paused"),
    FIELD(7, BOOL, queue_deletion, was_draining, "was_draining"),
    FIELD(8, UINT, queue_deletion, assume_dead, "assume_dead", .level = FORMER_LEVEL),
};
static const struct record deletion_record = RECORD("queue_deletion", queue_deletion, deletion_fields);

/* The first byte of a stored deletion. Level 8 stores seven big-endian numbers, and begins with the highest
 * byte of a log index, which is 0. */
enum { FORMAT_NUMBERS = 0, FORMAT_RECORD = 1 };

void queue_deletion_encode(const struct apply *apply, const struct queue_deletion *deletion, struct key *out)
{
    if (!rule_holds(apply, RULE_DELETION_RECORDS)) {
        const uint64_t numbers[] = {deletion->request,     deletion->tasks, deletion->last_id,
                                    deletion->parent,      deletion->child, deletion->was_paused,
                                    deletion->was_draining};
        for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) key_number(out, numbers[i]);
        return;
    }
    struct buffer encoded = {0};
    record_encode_at(&deletion_record, deletion, apply->level, &encoded);
    key_byte(out, FORMAT_RECORD);
    key_bytes(out, buffer_slice(&encoded));
    buffer_free(&encoded);
}

struct queue_deletion queue_deletion_decode(struct slice stored, struct arena *arena)
{
    struct queue_deletion deletion = {0};
    CHECK(stored.size);
    if (stored.data[0] != FORMAT_NUMBERS) {
        CHECK(stored.data[0] == FORMAT_RECORD);
        CHECK(record_decode(&deletion_record, &deletion, slice_skip(stored, 1), arena));
        return deletion;
    }
    uint64_t paused = 0, draining = 0;
    uint64_t *numbers[] = {&deletion.request, &deletion.tasks, &deletion.last_id, &deletion.parent,
                           &deletion.child,   &paused,         &draining};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) CHECK(take_u64be(&stored, numbers[i]));
    deletion.was_paused = paused;
    deletion.was_draining = draining;
    return deletion;
}
