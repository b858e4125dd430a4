// links: storage lib lmdb
/* Seeded faults in the state's file, before it is opened and while it is in use. After each one, every read must be
 * correct or report the damage. The optional argument is the number of faults.
 *
 * This file does not use storage_test.h, whose pwrite would hide the writes from page_commit.c. */
#include "base/check.h"
#include "base/damage.h"
#include "coord/level.h"
#include "storage/state/state_internal.h"
#include "storage/state/state_view.h"
#include "tests/unit/storage/file_page.h"

#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

enum { KEYS = 600, IMAGE_MAX = 8 << 20, HARMLESS = 40, REPORTED };
enum fault { FLIP, FLIP_HEADER, FLIP_META, ZERO, MISPLACE, STALE, TRUNCATE, FAULTS };

static char root[400], dir[450], path[500];
static struct state *state;
static uint64_t seed, fault_count = 280;
static uint32_t versions[KEYS]; /* 0 if the key does not exist */
static uint8_t noise[20000];
static struct image {
    uint8_t bytes[IMAGE_MAX];
    size_t size;
} older, newest;

static size_t draw(size_t bound)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (seed >> 33) % bound;
}

/* --- the rows and their model --- */

/* The keys are sorted by their number. The first ones share a prefix that is longer than LMDB's keys. */
static struct slice key_at(size_t number)
{
    static char key[700];
    return slice_of(key,
                    (size_t)snprintf(key, sizeof key, "%c%0*zu", PACKED_KIND, number < 20 ? 600 : 9, number));
}

/* All versions of a key have the same size, so that a stale page has the layout of the current one. */
static struct slice value_of(size_t number)
{
    return slice_of(noise + versions[number], number % 100 ? 20 + number % 7 * 30 : 9000);
}

static void change(size_t count, bool deletes)
{
    while (count--) {
        size_t number = draw(KEYS);
        versions[number] = deletes && !draw(3) ? 0 : 1 + (uint32_t)draw(10000);
        if (versions[number])
            rows_put(state_rows(state), key_at(number), value_of(number));
        else
            rows_delete(state_rows(state), key_at(number));
    }
}

static void commit(void)
{
    state_set_mark(state, state_mark(state).applied + 1, 1, 1);
    CHECK(state_commit(state) == 0);
}

static void read_rows(void)
{
    struct slice key, value;
    size_t next = KEYS;
    for (size_t number = KEYS; number--;) {
        if (versions[number]) next = number;
        CHECK(rows_get(state_rows(state), key_at(number), &value) == (next == number));
        CHECK(next != number || slice_equal(value, value_of(number)));
        CHECK(rows_seek(state_rows(state), key_at(number), &key, &value) == (next < KEYS));
        CHECK(next == KEYS || slice_equal(key, key_at(next)));
    }
}

/* Snapshots, backups and compaction read the rows in this way. */
static void read_view(void)
{
    struct slice key, value;
    uint64_t digest = 0;
    struct state_view *view = state_view_open(state);
    while (state_view_next(view, &key, &value)) digest += row_hash(key, value);
    state_view_close(view);
    CHECK(digest == state_committed(state).digest);
}

static void scrub(bool with_commits)
{
    enum scrub_result result;
    for (state_scrub_begin(state); (result = state_scrub_poll(state)) == SCRUB_RUNNING; usleep(1000))
        if (with_commits) change(20, true), commit();
    CHECK(result == SCRUB_CLEAN);
}

/* --- the file --- */

static void report(const char *text)
{
    if (strstr(text, path) && strstr(text, "damaged")) _exit(REPORTED);
}

static void open_state(void)
{
    char error[1000];
    state = state_open(dir, 1, 2, 1 << 26, error, sizeof error);
    if (!state) damage_found("%s", error);
}

static void save(struct image *image)
{
    int file = open(path, O_RDONLY);
    image->size = (size_t)read(file, image->bytes, IMAGE_MAX);
    CHECK(image->size < IMAGE_MAX && close(file) == 0);
}

static void overwrite(size_t offset, const void *bytes, size_t size)
{
    int file = open(path, O_WRONLY | O_CREAT, 0600);
    CHECK(pwrite(file, bytes, size, (off_t)offset) == (ssize_t)size && close(file) == 0);
}

static void inject(enum fault fault)
{
    static const uint8_t zeros[FILE_PAGE_MAX];
    size_t at = draw(fault == FLIP_META ? 2 : older.size / file_page()) * file_page();
    if (fault <= FLIP_META) {
        at += draw(fault == FLIP ? file_page() : fault == FLIP_META ? sizeof(struct meta) : 40);
        overwrite(at, &(uint8_t){newest.bytes[at] ^ (uint8_t)(1 << draw(8))}, 1);
    }
    if (fault == ZERO) overwrite(at, zeros, file_page());
    if (fault == MISPLACE)
        overwrite(at, newest.bytes + draw(newest.size / file_page()) * file_page(), file_page());
    if (fault == STALE) overwrite(at, older.bytes + at, file_page());
    if (fault == TRUNCATE) CHECK(truncate(path, (off_t)draw(newest.size)) == 0);
}

/* Runs the function in a new process on a new copy of the file. Returns HARMLESS or REPORTED. */
static int outcome(void (*run)(uint64_t number), uint64_t number)
{
    int status;
    remove(path);
    overwrite(0, newest.bytes, newest.size);
    pid_t child = fork();
    if (!child) {
        signal(SIGSEGV, SIG_DFL), signal(SIGBUS, SIG_DFL), signal(SIGFPE, SIG_DFL);
        damage_set_handler(report);
        seed = number * 0x9e3779b97f4a7c15u;
        run(number);
        _exit(HARMLESS);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    if (!WIFEXITED(status) || (WEXITSTATUS(status) != HARMLESS && WEXITSTATUS(status) != REPORTED))
        fail_msg("fault %llu ended with status %d", (unsigned long long)number, status);
    return WEXITSTATUS(status);
}

static int set_up(void **unused)
{
    (void)unused;
    char error[1000];
    snprintf(root, sizeof root, "%s/faults-XXXXXX", getenv("TMPDIR") ? getenv("TMPDIR") : "/tmp");
    CHECK(mkdtemp(root));
    snprintf(dir, sizeof dir, "%s/state-1", root);
    snprintf(path, sizeof path, "%s/data.mdb", dir);
    for (size_t i = 0; i < sizeof noise; i++) noise[i] = (uint8_t)draw(256);
    CHECK(state_create(dir, 1, 2, error, sizeof error) == 0);
    open_state();
    change(KEYS, false), commit(); /* Some large values stay unpacked. */
    level_begin(state_rows(state), PACKED_VALUES_LEVEL);
    for (int i = 0; i < 40; i++) {
        change(15, true), commit();
        if (i == 34) save(&older);
    }
    commit(); /* A damaged meta page can expose the previous commit, after which a node replays its log. */
    state_close(state);
    save(&newest);
    return 0;
}

static int tear_down(void **unused)
{
    (void)unused;
    remove(path);
    snprintf(path, sizeof path, "%s/lock.mdb", dir);
    return remove(path) || remove(dir) || remove(root);
}

/* --- the tests --- */

static void use_after_fault(uint64_t number)
{
    enum { CLOSED, BEFORE_READS, BEFORE_VIEW, BEFORE_COMMIT, MOMENTS } moment = number / FAULTS % MOMENTS;
    if (moment != CLOSED) open_state();
    if (moment == BEFORE_COMMIT) change(300, true);
    inject(number % FAULTS);
    if (moment == CLOSED) open_state();
    if (moment == CLOSED) damage_set_handler(NULL); /* A state that opens is intact. */
    if (moment == BEFORE_VIEW) read_view();
    for (int i = 0; i < 3; i++) read_rows(), commit(), change(100, true);
    read_view();
}

static void no_read_depends_on_damage(void **unused)
{
    (void)unused;
    unsigned reported[FAULTS] = {0};
    for (uint64_t number = 0; number < fault_count; number++)
        reported[number % FAULTS] += outcome(use_after_fault, number) == REPORTED;
    for (size_t fault = 0; fault < FAULTS; fault++) assert_true(reported[fault] > 0);
}

/* Long runs make the commit move the rows that follow them (leaf_tail.h). */
static void append_after_fault(uint64_t number)
{
    open_state();
    for (size_t at = 20 + draw(30); at < KEYS; at += 30) {
        for (uint8_t i = 0; i < 30; i++) {
            struct key key = {0};
            key_bytes(&key, key_at(at));
            key_byte(&key, i);
            rows_put(state_rows(state), key_slice(&key), slice_of(noise, 500));
        }
    }
    inject(number % FAULTS);
    commit();
    read_view();
}

static void moved_rows_hide_no_damage(void **unused)
{
    (void)unused;
    unsigned reported = 0;
    for (uint64_t number = 0; number < fault_count / 4; number++)
        reported += outcome(append_after_fault, number) == REPORTED;
    assert_true(reported > 0);
}

/* Makes a leaf stale: it gets its previous contents, with valid records and the right page number. */
static void lose_a_write(uint64_t way)
{
    uint8_t leaf[FILE_PAGE_MAX];
    open_state();
    rows_put(state_rows(state), SLICE("~owner"), SLICE("alice")), commit();
    memcpy(leaf, row_cursor_tree(stored_position(&state->stored, SLICE("~owner")))->leaf, file_page());
    rows_put(state_rows(state), SLICE("~owner"), SLICE("carol")), commit();
    uint64_t number = row_cursor_page(stored_position(&state->stored, SLICE("~owner")));
    rows_put(state_rows(state), SLICE("~other"), SLICE(""));
    overwrite(number * file_page() + sizeof number, leaf + sizeof number, file_page() - sizeof number);
    if (way == 0) state_close(state), open_state();
    if (way == 1) commit();
    if (way == 2) read_view();
    if (way == 3) scrub(false);
}

static void a_stale_page_is_reported(void **unused)
{
    (void)unused;
    for (uint64_t way = 0; way < 4; way++) assert_int_equal(outcome(lose_a_write, way), REPORTED);
}

static void scrub_after(uint64_t event)
{
    open_state();
    for (uint8_t i = 0; i < 100;
         i++) /* These rows take the scrub several steps after it has passed the others. */
        rows_put(state_rows(state), slice_of((uint8_t[]){'~', i}, 2), slice_of(noise, sizeof noise));
    commit();
    if (event == 1) remove(path);
    if (event == 2) CHECK(truncate(path, (off_t)newest.size) == 0);
    if (event == 3) state->stored.scrub.committed.expected++;
    scrub(event == 0);
}

static void a_scrub_tells_commits_from_damage(void **unused)
{
    (void)unused;
    for (uint64_t event = 0; event < 4; event++)
        assert_int_equal(outcome(scrub_after, event), event ? REPORTED : HARMLESS);
}

int main(int count, char **arguments)
{
    if (count > 1) fault_count = strtoull(arguments[1], NULL, 10);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_read_depends_on_damage),
        cmocka_unit_test(moved_rows_hide_no_damage),
        cmocka_unit_test(a_stale_page_is_reported),
        cmocka_unit_test(a_scrub_tells_commits_from_damage),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
