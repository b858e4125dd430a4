// links: storage lib lmdb
/* Long keys and packed values. */
#include "coord/level.h"
#include "storage/state/state_internal.h"
#include "storage/state/state_view.h"
#include "tests/unit/storage/state_test.h"

enum { KEYS = 240, NOISE_SIZE = 2 << 20 };

static uint64_t seed;
static uint8_t noise[NOISE_SIZE], text[NOISE_SIZE];

static size_t draw(size_t below)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (seed >> 33) % below;
}

static struct slice draw_value(const uint8_t *from, size_t size)
{
    return slice_of(from + draw(NOISE_SIZE - size + 1), size);
}

static void commit(struct fixture *f)
{
    mark(f);
    assert_int_equal(state_commit(f->state), 0);
}

static uint64_t used_bytes(const struct fixture *f)
{
    return state_space(f->state).file_bytes - state_space(f->state).free_bytes;
}

static struct slice version(uint64_t number)
{
    static struct key key;
    key = key_of(KEY_VERSION);
    key_number(&key, number);
    return key_slice(&key);
}

/* --- the model --- */

static struct long_key keys[KEYS];
static struct slice values[KEYS]; /* `data` is NULL if the row does not exist */

static size_t near_a_cut(void)
{
    return SLOT_MAX + draw(draw(2) ? 2 : 8) * (SLOT_MAX - NODE_SIZE) + draw(3) - 1;
}

/* The keys end and differ where the trie cuts them, so that many are prefixes of others. */
static void draw_key(struct long_key *key)
{
    memset(key->bytes, 0, sizeof key->bytes);
    key->size = draw(4) ? near_a_cut() : draw(2) ? ROW_KEY_MAX : 2 + draw(8);
    key->bytes[0] = draw(3) ? KEY_VERSION : KEY_KEY;
    for (size_t i = draw(4); i; i--) key->bytes[draw(3) ? near_a_cut() : key->size - 1] = draw(2) ? 1 : 255;
}

static void draw_keys(void)
{
    for (size_t count = 0; count < KEYS;) {
        size_t same = 0;
        draw_key(&keys[count]);
        while (!slice_equal(long_key_slice(&keys[same]), long_key_slice(&keys[count]))) same++;
        count += same == count;
    }
}

static void check_seek(struct rows *rows, struct slice from, bool back)
{
    struct slice nearest = {0}, expected = {0}, key, value;
    for (size_t i = 0; i < KEYS; i++) {
        key = long_key_slice(&keys[i]);
        if (!values[i].data || key.data[0] != from.data[0] || (slice_compare(key, from) < 0) != back)
            continue;
        if (!nearest.size || (slice_compare(key, nearest) > 0) == back) nearest = key, expected = values[i];
    }
    assert_int_equal((back ? rows_seek_back : rows_seek)(rows, from, &key, &value), nearest.size != 0);
    assert_true(!nearest.size || (slice_equal(key, nearest) && slice_equal(value, expected)));
    if (back) return;
    assert_int_equal(rows_get(rows, from, &value), slice_equal(from, nearest));
    if (!slice_equal(from, nearest)) return;
    assert_true(slice_equal(value, expected) && rows_get_head(rows, from, &value));
    if (expected.size > ROW_HEAD_SIZE) expected.size = ROW_HEAD_SIZE;
    assert_true(slice_equal(value, expected));
}

static void step(struct rows *rows, bool shrinking, size_t key_max)
{
    static const size_t sizes[] = {1, ROW_HEAD_SIZE, sizeof(struct packed), PACKED_VALUE_MIN,
                                   ROW_HEAD_SIZE + 4080};
    size_t i = draw(KEYS);
    struct long_key probe = keys[i];
    struct slice value = {0};
    if (probe.size > key_max) return;
    bool undone = !draw(8);
    if (undone) rows_savepoint(rows);
    if (draw(10) < (shrinking ? 9 : 3)) {
        assert_int_equal(rows_delete(rows, long_key_slice(&probe)), values[i].data != NULL);
    } else {
        value = draw_value(draw(2) ? noise : text, draw(2) ? sizes[draw(5)] + draw(3) - 1 : draw(13000));
        assert_int_equal(rows_put(rows, long_key_slice(&probe), value), !values[i].data);
    }
    if (undone)
        rows_savepoint_end(rows, false);
    else
        values[i] = value;
    probe = keys[draw(KEYS)];
    if (draw(2)) draw_key(&probe);
    check_seek(rows, long_key_slice(&probe), draw(2));
    probe.bytes[probe.size++] = 0;
    check_seek(rows, long_key_slice(&probe), draw(2));
}

static void check_view(struct state *state)
{
    struct state_view *view = state_view_open(state);
    struct long_key last = {0};
    uint64_t digest = 0;
    for (struct slice key, value; state_view_next(view, &key, &value); digest += row_hash(key, value)) {
        assert_true(slice_compare(long_key_slice(&last), key) < 0);
        memcpy(last.bytes, key.data, last.size = key.size);
    }
    state_view_close(view);
    assert_true(digest == state_committed(state).digest);
}

static void ignore(void *context)
{
    (void)context;
}

/* The first rows have the old format. The disk is often full, so that changes are staged. */
static void rows_are_those_of_a_table(void **state)
{
    struct fixture *f = *state;
    int staged_restarts = 0;
    draw_keys();
    for (int i = 0; i < 4 * KEYS; i++) step(f->rows, false, SLOT_MAX);
    commit(f);
    level_begin(f->rows, PACKED_VALUES_LEVEL);
    for (int round = 0; round < 240; round++) {
        uint64_t took_us;
        faults.free_bytes = round % 20 < 10 ? (int64_t)draw(600000) : -1;
        mark(f);
        state_commit_begin(f->state, ignore, NULL);
        for (size_t i = draw(3) ? 0 : draw(120); i; i--) step(f->rows, round / 40 % 2, ROW_KEY_MAX);
        state_commit_end(f->state, &took_us);
        check_view(f->state);
        if (draw(2) && state_committed(f->state).digest == rows_digest(f->rows)) {
            reopen(f);
            state_check(f->state);
            staged_restarts += state_is_staged(f->state);
        }
    }
    assert_true(staged_restarts > 0 || file_page() > 4096); /* Large free pages hold every commit. */
    faults_clear();
    for (size_t i = 0; i < KEYS; i++) check_seek(f->rows, long_key_slice(&keys[i]), false);
    for (size_t i = 0; i < KEYS; i++) rows_delete(f->rows, long_key_slice(&keys[i]));
    commit(f);
    assert_true(state_check(f->state) == 1 && state_space(f->state).saved_bytes == 0);
}

/* --- single rules --- */

static uint8_t format_of(struct fixture *f)
{
    MDB_val k = state_val(SLICE("mark")), v;
    stored_reading(&f->state->stored);
    assert_int_equal(mdb_get(f->state->stored.reader.txn, f->state->stored.about, &k, &v), 0);
    return *(uint8_t *)v.mv_data;
}

static void the_format_changes_only_at_the_new_level(void **state)
{
    struct fixture *f = *state;
    struct slice value, large = slice_of(text, NOISE_SIZE);
    level_begin(f->rows, PACKED_VALUES_LEVEL - 1);
    rows_put(f->rows, version(1), large);
    commit(f);
    assert_true(format_of(f) == 2 && used_bytes(f) > NOISE_SIZE);
    level_begin(f->rows, PACKED_VALUES_LEVEL);
    rows_put(f->rows, version(2), large);
    commit(f);
    reopen(f);
    assert_true(format_of(f) == 4 && used_bytes(f) < NOISE_SIZE * 3 / 2);
    assert_true(used_bytes(f) + state_space(f->state).saved_bytes > (uint64_t)2 * NOISE_SIZE);
    for (uint64_t i = 1; i <= 2; i++)
        assert_true(rows_get(f->rows, version(i), &value) && slice_equal(value, large));
}

static void random_values_fill_their_pages(void **state)
{
    struct fixture *f = *state;
    uint64_t bytes = 0;
    level_begin(f->rows, PACKED_VALUES_LEVEL);
    for (uint64_t i = 1; i <= 1000; i++) {
        struct slice value = draw_value(noise, 4096 + draw(2048));
        rows_put(f->rows, version(i), value);
        bytes += value.size;
        if (i % 100 == 0) commit(f);
    }
    assert_in_range(used_bytes(f), bytes, bytes * 106 / 100 + 8 * (file_page() - 4096));
}

static void the_last_values_that_were_read_stay_valid(void **state)
{
    struct fixture *f = *state;
    struct slice held[PACKED_ROWS_HELD] = {0}, expected[PACKED_ROWS_HELD] = {0}, head;
    level_begin(f->rows, PACKED_VALUES_LEVEL);
    for (uint64_t i = 0; i < 8; i++) rows_put(f->rows, version(i), slice_of(text + i, 5000));
    commit(f);
    for (size_t read = 0; read < 200; read++) {
        size_t number = draw(8);
        expected[read % PACKED_ROWS_HELD] = slice_of(text + number, 5000);
        assert_true(rows_get(f->rows, version(number), &held[read % PACKED_ROWS_HELD]));
        assert_true(rows_get_head(f->rows, version(draw(8)), &head));
        for (size_t i = 0; i < PACKED_ROWS_HELD; i++) assert_true(slice_equal(held[i], expected[i]));
    }
}

/* A key of 4 KiB takes two pages, which is twice its size in the write buffer. */
static void long_keys_leave_space_for_deletes(void **state)
{
    struct fixture *f = *state;
    if (file_page() > 4096) return; /* Larger pages hold several such keys. */
    for (size_t i = 0; i < 500; i++) rows_put(f->rows, slice_of(text + i, 4096), SLICE(""));
    mark(f);
    faults.free_bytes = 5 << 20;
    assert_int_equal(state_commit(f->state), -ENOSPC);
    faults_clear();
    commit(f);
    assert_true(used_bytes(f) > 3 << 20 && state_check(f->state) == 500);
}

/* Replaces the first piece of the closed state, or removes it if `bytes` is empty. */
static void damage(struct fixture *f, struct slice bytes)
{
    uint64_t number = htobe64(1);
    MDB_val k = {sizeof number, &number}, v = state_val(bytes);
    MDB_env *env;
    MDB_txn *txn = NULL;
    MDB_dbi pieces = 0;
    assert_false(mdb_env_create(&env) || mdb_env_set_maxdbs(env, 1) || mdb_env_open(env, f->dir, 0, 0600) ||
                 mdb_txn_begin(env, NULL, 0, &txn) || mdb_dbi_open(txn, "pieces", 0, &pieces));
    assert_int_equal(bytes.size ? mdb_put(txn, pieces, &k, &v, 0) : mdb_del(txn, pieces, &k, NULL), 0);
    assert_int_equal(mdb_txn_commit(txn), 0);
    mdb_env_close(env);
}

static void damaged_pieces_are_reported(void **state)
{
    struct fixture *f = *state;
    struct slice key, head;
    level_begin(f->rows, PACKED_VALUES_LEVEL);
    rows_put(f->rows, version(1), slice_of(noise, ROW_HEAD_SIZE + 1500));
    commit(f);
    close_state(f);
    damage(f, SLICE(""));
    assert_true(!open_state(f) &&
                strstr(f->error, "data.mdb is damaged: a piece of a packed value is missing"));
    for (size_t size = 1499; size <= 1501; size++) {
        damage(f, slice_of(text, size));
        assert_true(!open_state(f) &&
                    strstr(f->error, "data.mdb is damaged: a packed value has a wrong checksum"));
    }
    damage(f, slice_of(noise + ROW_HEAD_SIZE, 1500));
    reopen(f);
    /* None of these unpacks the value. */
    assert_true(rows_get_head(f->rows, version(1), &head) && rows_delete(f->rows, version(1)));
    assert_false(rows_seek(f->rows, version(0), &key, &head));
    assert_int_equal(f->state->stored.reader.unpacker.held[0].first_piece, 0);
    commit(f);
    assert_int_equal(state_check(f->state), 1);
}

/* The optional argument is the seed. */
int main(int count, char **arguments)
{
    seed = count > 1 ? strtoull(arguments[1], NULL, 10) : 1;
    for (size_t i = 0; i < NOISE_SIZE; i++) {
        noise[i] = (uint8_t)draw(256);
        text[i] = 'a' + noise[i] % 4;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(rows_are_those_of_a_table, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_format_changes_only_at_the_new_level, set_up, tear_down),
        cmocka_unit_test_setup_teardown(random_values_fill_their_pages, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_last_values_that_were_read_stay_valid, set_up, tear_down),
        cmocka_unit_test_setup_teardown(long_keys_leave_space_for_deletes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(damaged_pieces_are_reported, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
