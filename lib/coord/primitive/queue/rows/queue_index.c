#include "coord/primitive/queue/rows/queue_index.h"

#include "coord/level.h"

enum { LAST_SLOT = 63 };

static unsigned slot_of(struct slice entry)
{
    return entry.data[entry.size - 1] & LAST_SLOT;
}

static uint64_t bit_of(struct slice entry)
{
    return (uint64_t)1 << slot_of(entry);
}

/* Builds in *key the entry of the same block with this slot. */
static struct slice with_slot(struct key *key, struct slice entry, int slot)
{
    CHECK(entry.size <= KEY_SIZE_MAX);
    memmove(key->bytes, entry.data, key->size = entry.size);
    key->bytes[entry.size - 1] = (uint8_t)((entry.data[entry.size - 1] & ~LAST_SLOT) | slot);
    return key_slice(key);
}

/* Returns the entries of a row of either form. */
static uint64_t bits_of(struct slice key, struct slice value)
{
    uint64_t bits;
    if (!value.size) return bit_of(key);
    CHECK(value.size == sizeof bits);
    memcpy(&bits, value.data, sizeof bits);
    return bits;
}

/* Builds the key of the entry's block in *block, and returns the block's entries. */
static uint64_t read_block(struct rows *rows, struct slice entry, struct key *block)
{
    struct slice key = with_slot(block, entry, LAST_SLOT), value;
    return rows_get(rows, key, &value) ? bits_of(key, value) : 0;
}

void task_index_add(struct apply *apply, struct slice entry)
{
    struct key block;
    if (!rule_holds(apply, RULE_TASK_INDEX_BLOCKS)) {
        rows_put(apply->rows, entry, slice_of(NULL, 0));
        return;
    }
    uint64_t bits = read_block(apply->rows, entry, &block) | bit_of(entry);
    rows_put(apply->rows, key_slice(&block), slice_of(&bits, sizeof bits));
}

bool task_index_remove(struct rows *rows, struct slice entry)
{
    struct key block;
    uint64_t bits = read_block(rows, entry, &block), left = bits & ~bit_of(entry);
    if (left == bits) return slot_of(entry) != LAST_SLOT && rows_delete(rows, entry);
    if (!left) return rows_delete(rows, key_slice(&block));
    rows_put(rows, key_slice(&block), slice_of(&left, sizeof left));
    return true;
}

bool task_index_has(struct rows *rows, struct slice entry)
{
    struct key block;
    return (read_block(rows, entry, &block) & bit_of(entry)) ||
           (slot_of(entry) != LAST_SLOT && rows_has(rows, entry));
}

/* Returns the slots of the key's block that are at or after `from`, which is not above the key. */
static uint64_t slots_from(struct slice from, struct slice key)
{
    size_t last = key.size - 1;
    if (from.size < key.size || (from.data[last] ^ key.data[last]) > LAST_SLOT ||
        memcmp(from.data, key.data, last) != 0)
        return UINT64_MAX;
    return UINT64_MAX << (from.data[last] & LAST_SLOT) << (from.size > key.size);
}

/* If *from directly follows an entry, and the block has the next ID, moves past that ID without a seek. */
static bool pass_neighbor(struct rows *rows, struct key *from, size_t head)
{
    struct slice entry = slice_of(from->bytes, from->size - 1);
    struct key block;
    if (entry.size < head + sizeof(uint64_t) || !(read_block(rows, entry, &block) & bit_of(entry) << 1))
        return false;
    from->bytes[entry.size - 1]++;
    return true;
}

static bool pass_next(struct rows *rows, struct key *from, size_t head)
{
    struct slice key, value;
    struct key block;
    uint64_t bits = 0;
    while (!bits) {
        if (!rows_seek(rows, key_slice(from), &key, &value) ||
            !slice_starts_with(key, slice_of(from->bytes, head)))
            return false;
        bits = bits_of(key, value);
        if (slot_of(key) != LAST_SLOT) bits |= read_block(rows, key, &block);
        bits &= slots_from(key_slice(from), key);
        with_slot(from, key, bits ? __builtin_ctzll(bits) : LAST_SLOT);
        key_byte(from, 0);
    }
    return true;
}

bool task_index_next(struct rows *rows, struct key *from, size_t head, uint64_t *id)
{
    if (!pass_neighbor(rows, from, head) && !pass_next(rows, from, head)) return false;
    struct slice last = slice_skip(key_slice(from), from->size - 1 - sizeof *id);
    return take_u64be(&last, id);
}

/* Raises *best to the last of these entries of the key's block. */
static void keep_last(struct key *best, struct slice key, uint64_t bits)
{
    struct key last;
    if (bits && slice_compare(with_slot(&last, key, LAST_SLOT - __builtin_clzll(bits)), key_slice(best)) > 0)
        with_slot(best, key, (int)slot_of(key_slice(&last)));
}

/* The result is in the entry's own block, in the row before the entry, or in an old row before that one. */
bool task_index_previous(struct rows *rows, struct key *entry, size_t head)
{
    struct slice key = key_slice(entry), prefix = slice_of(entry->bytes, head), value;
    struct key block, best = {0};
    keep_last(&best, key, read_block(rows, key, &block) & (bit_of(key) - 1));
    for (int row = 0; row < 2 && rows_seek_back(rows, key, &key, &value) && slice_starts_with(key, prefix);
         row++)
        keep_last(&best, key, bits_of(key, value));
    if (best.size) *entry = best;
    return best.size;
}

uint64_t task_index_row_count(struct slice value)
{
    uint64_t bits = 1, count = 0;
    CHECK(!value.size || (take_u64le(&value, &bits) && bits && !value.size));
    for (; bits; bits &= bits - 1) count++;
    return count;
}

uint64_t task_index_count(struct rows *rows, enum key_kind kind)
{
    struct key from = key_of(kind);
    struct slice key, value;
    uint64_t count = 0;
    while (rows_next(rows, &from, 1, &key, &value)) count += task_index_row_count(value);
    return count;
}

struct slice task_state_key(struct key *key, const struct task *task)
{
    key->size = 0;
    key_byte(key, KEY_TASK_STATE);
    key_name(key, task->queue);
    key_byte(key, (uint8_t)task->state);
    key_number(key, task->order);
    key_number(key, task->id);
    return key_slice(key);
}

struct slice task_ready_key(struct key *key, const struct task *task)
{
    key->size = 0;
    key_byte(key, KEY_READY);
    key_name(key, task->queue);
    key_number(key, task->rank);
    key_number(key, task->id);
    return key_slice(key);
}

bool queue_next_id(struct apply *apply, struct key *from, size_t head, uint64_t *id)
{
    struct slice key, value;
    if (from->bytes[0] == KEY_TASK_STATE || from->bytes[0] == KEY_READY)
        return task_index_next(apply->rows, from, head, id);
    if (!rows_next(apply->rows, from, head, &key, &value)) return false;
    CHECK(key.size > sizeof *id);
    struct slice last = slice_skip(key, key.size - sizeof *id);
    CHECK(take_u64be(&last, id));
    return true;
}
