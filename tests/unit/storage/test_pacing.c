// links: storage lib
/* Large writes reach the device in bounded steps, and each step counts as progress. */
#include "base/memory.h"
#include "storage/datadir_internal.h"
#include "storage/disk.h"
#include "storage/pacing.h"
#include "storage/progress.h"
#include "storage/state/state.h"
#include "tests/unit/cmocka_all.h"

#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdio.h>
#include <sys/uio.h>
#include <unistd.h>

enum { MIB = 1024 * 1024, PAGE_BYTES = 4096, BACKLOG_MAX = 4 * MIB };

/* --- a device for files that are written from start to end --- */

static struct {
    off_t queued, clean; /* The file has been queued and flushed up to these offsets. */
    off_t backlog_max;   /* The most that a flush had to make durable. */
    unsigned flushes, silent_flushes, overlapped_flushes;
    bool ignores_ranges;  /* sync_file_range succeeds and does nothing, as on overlayfs. */
    bool lacks_fallocate; /* The C library then allocates by writing to each block. */
    int error;            /* Each sync_file_range fails with it, as in a sandbox. */
    int error_once; /* The next sync_file_range fails with it. The kernel reports a lost write only once. */
    int flush_error_once; /* The next flush fails with it. */
    int write_error_once; /* The next write that does not start the file fails with it. */
    sem_t *paused, *resumed;
} device;

static void measure_backlog(int64_t file_size)
{
    if (file_size - device.clean > device.backlog_max) device.backlog_max = file_size - device.clean;
}

static int fail_once(int *error)
{
    errno = *error;
    *error = 0;
    return -1;
}

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the C library's names are reserved
ssize_t pwritev(int file, const struct iovec *parts, int count, off_t at)
{
    if (at && device.write_error_once) return fail_once(&device.write_error_once);
    return pwritev2(file, parts, count, at, 0);
}

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the C library's names are reserved
int sync_file_range(int file, off64_t from, off64_t size, unsigned flags)
{
    (void)file;
    errno = device.error;
    if (device.error) return -1;
    if (!flags) return 0;
    if (device.error_once) return fail_once(&device.error_once);
    if (!device.ignores_ranges) device.queued = from + size;
    return 0;
}

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the C library's names are reserved
int fdatasync(int file)
{
    if (device.flush_error_once) return fail_once(&device.flush_error_once);
    off_t size = disk_size(file);
    if (size <= device.clean) return 0;
    measure_backlog(size);
    device.flushes++;
    device.overlapped_flushes += device.queued > device.clean;
    device.silent_flushes += !progress_take().stepped;
    device.clean = size;
    if (!device.paused) return 0;
    sem_post(device.paused);
    device.paused = NULL;
    return sem_wait(device.resumed);
}

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the C library's names are reserved
int fallocate(int file, int mode, off_t at, off_t size)
{
    (void)file, (void)mode, (void)at, (void)size;
    errno = EOPNOTSUPP;
    return device.lacks_fallocate ? -1 : 0;
}

/* --- the tests --- */

static struct {
    char dir[64], state_dir[128], path[160];
    uint8_t *bytes;
    int file;
} fixture;

static int set_up(void **state)
{
    (void)state;
    memset(&device, 0, sizeof device);
    snprintf(fixture.dir, sizeof fixture.dir, "%s/coordd-test-XXXXXX",
             access("/dev/shm", W_OK) ? "/tmp" : "/dev/shm");
    assert_non_null(mkdtemp(fixture.dir));
    snprintf(fixture.state_dir, sizeof fixture.state_dir, "%s/state", fixture.dir);
    snprintf(fixture.path, sizeof fixture.path, "%s/file", fixture.dir);
    fixture.file = disk_open(fixture.path, true);
    fixture.bytes = memory_new((size_t)12 * MIB);
    return fixture.file < 0;
}

static int tear_down(void **state)
{
    (void)state;
    pacing_end();
    free(fixture.bytes);
    disk_close(fixture.file);
    datadir_remove(fixture.state_dir);
    return datadir_remove(fixture.dir);
}

static struct state *state_with_large_rows(void)
{
    char error[256];
    assert_int_equal(state_create(fixture.state_dir, 1, 1, error, sizeof error), 0);
    struct state *state = state_open(fixture.state_dir, 1, 1, 0, error, sizeof error);
    assert_non_null(state);
    for (uint8_t key = 1; key <= 12; key++)
        rows_put(state_rows(state), slice_of(&key, 1), slice_of(fixture.bytes, MIB));
    state_set_mark(state, 1, 1, 1);
    memset(&device, 0, sizeof device); /* Creating the state has flushed it. */
    return state;
}

static void check_steps(int64_t file_size)
{
    measure_backlog(file_size); /* This is left for the flush. */
    assert_true(file_size >= (int64_t)12 * MIB);
    assert_in_range(device.backlog_max, 1,
                    BACKLOG_MAX + 4 * (size_t)sysconf(_SC_PAGESIZE)); /* A new state has a few pages. */
    assert_int_equal(device.silent_flushes, 0);
}

static void a_large_write_keeps_the_device_busy_with_bounded_steps(void **unused)
{
    (void)unused;
    assert_int_equal(disk_write(fixture.file, 0, slice_of(fixture.bytes, (size_t)12 * MIB)), 0);
    check_steps(disk_size(fixture.file));
    assert_int_equal(device.flushes, 2);
    assert_int_equal(device.overlapped_flushes, 2);
}

static void a_write_of_one_step_is_left_to_the_flush(void **unused)
{
    (void)unused;
    assert_int_equal(disk_write(fixture.file, 0, slice_of(fixture.bytes, PACING_STEP_BYTES)), 0);
    assert_int_equal(device.queued, 0);
    assert_int_equal(device.flushes, 0);
}

static void the_steps_of_scattered_pages_depend_on_their_number_and_not_on_the_file_size(void **unused)
{
    (void)unused;
    pacing_begin(PACING_FAST);
    for (off_t page = 0; page < 512; page++)
        assert_int_equal(pwrite(fixture.file, fixture.bytes, PAGE_BYTES, page * 16 * MIB), PAGE_BYTES);
    assert_int_equal(device.flushes, 1);
    assert_int_equal(device.clean, (off_t)255 * 16 * MIB + PAGE_BYTES);
}

static void a_commit_on_the_thread_of_the_caller_has_bounded_steps(void **unused)
{
    (void)unused;
    struct state *state = state_with_large_rows();
    assert_int_equal(state_commit(state), 0);
    check_steps((int64_t)state_space(state).file_bytes);
    assert_int_equal(state_check(state), 12);
    state_close(state);
}

static void ignore(void *context)
{
    (void)context;
}

static void the_steps_of_other_threads_do_not_hide_a_stalled_commit(void **unused)
{
    (void)unused;
    static sem_t paused, resumed;
    assert_true(sem_init(&paused, 0, 0) == 0 && sem_init(&resumed, 0, 0) == 0);
    struct state *state = state_with_large_rows();
    device.paused = &paused;
    device.resumed = &resumed;
    state_commit_begin(state, ignore, NULL);
    assert_int_equal(sem_wait(&paused), 0);
    struct progress idle = progress_take();
    assert_int_equal(disk_sync(fixture.file), 0);
    struct progress flushed = progress_take();
    sem_post(&resumed);
    uint64_t took_us;
    assert_int_equal(state_commit_end(state, &took_us), 0);
    assert_true(!idle.stepped && idle.commit_stalled);
    assert_true(flushed.stepped && flushed.commit_stalled);
    check_steps((int64_t)state_space(state).file_bytes);
    assert_true(progress_take().stepped);
    assert_false(progress_take().commit_stalled);
    state_close(state);
}

static void a_failed_step_fails_the_write_and_never_looks_like_a_full_disk(void **unused)
{
    (void)unused;
    unsigned before = pacing_failed_flushes();
    device.error = ENOSPC;
    assert_int_equal(disk_write(fixture.file, 0, slice_of(fixture.bytes, (size_t)3 * MIB)), -EIO);
    struct iovec parts[] = {{fixture.bytes, MIB}, {fixture.bytes, MIB}};
    pacing_begin(PACING_GENTLE);
    assert_int_equal(writev(fixture.file, parts, 2), -1);
    assert_int_equal(errno, EIO);
    assert_int_equal(pacing_failed_flushes(), before + 2);
}

/* NFS reports the loss of an earlier write through a later one, and the flush then succeeds. */
static void an_error_in_the_middle_of_a_divided_write_is_reported(void **unused)
{
    (void)unused;
    struct slice data = slice_of(fixture.bytes, (size_t)3 * MIB);
    device.write_error_once = EIO;
    assert_int_equal(disk_write(fixture.file, 0, data), -EIO);
    device.write_error_once = EDQUOT;
    assert_int_equal(disk_write(fixture.file, 0, data), -ENOSPC);
}

/* LMDB treats a short write as a failure of the device. */
static void an_interruption_does_not_shorten_a_divided_write(void **unused)
{
    (void)unused;
    device.write_error_once = EINTR;
    pacing_begin(PACING_FAST);
    assert_int_equal(pwrite(fixture.file, fixture.bytes, MIB, 0), MIB);
    assert_int_equal(device.write_error_once, 0);
}

static void a_write_back_that_the_file_system_denies_is_not_mistaken_for_a_sandbox(void **unused)
{
    (void)unused;
    device.error_once = EPERM;
    assert_int_equal(disk_write(fixture.file, 0, slice_of(fixture.bytes, (size_t)7 * MIB)), -EIO);
}

static void a_divided_write_puts_each_byte_in_its_place(void **unused)
{
    (void)unused;
    enum { PARTS = 100, AT = 7 };
    struct iovec parts[PARTS];
    size_t size = 0;
    for (size_t i = 0; i < PARTS; size += parts[i++].iov_len)
        parts[i] = (struct iovec){fixture.bytes + size, i == 3 || i == 90 ? MIB + i : i % 10 * 100};
    for (size_t i = 0; i < size; i++) fixture.bytes[i] = (uint8_t)(i % 251);
    assert_int_equal(lseek(fixture.file, AT, SEEK_SET), AT);
    pacing_begin(PACING_GENTLE);
    assert_int_equal(writev(fixture.file, parts, PARTS), size);
    assert_int_equal(lseek(fixture.file, 0, SEEK_CUR), AT + size);
    assert_int_equal(disk_read(fixture.file, AT, fixture.bytes + size, size), 0);
    assert_memory_equal(fixture.bytes, fixture.bytes + size, size);
}

static void a_failed_flush_between_steps_never_looks_like_a_full_disk(void **unused)
{
    (void)unused;
    device.flush_error_once = ENOSPC;
    assert_int_equal(disk_write(fixture.file, 0, slice_of(fixture.bytes, (size_t)5 * MIB)), -EIO);
}

static void steps_are_bounded_in_a_sandbox_that_rejects_sync_file_range(void **unused)
{
    (void)unused;
    static const int errors[] = {ENOSYS, EPERM};
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++) {
        memset(&device, 0, sizeof device);
        device.error = errors[i];
        assert_int_equal(ftruncate(fixture.file, 0), 0);
        assert_int_equal(disk_write(fixture.file, 0, slice_of(fixture.bytes, (size_t)12 * MIB)), 0);
        check_steps(disk_size(fixture.file));
    }
}

static void steps_are_bounded_on_a_file_system_that_ignores_sync_file_range(void **unused)
{
    (void)unused;
    struct state *state = state_with_large_rows();
    device.ignores_ranges = true;
    uint64_t took_us;
    state_commit_begin(state, ignore, NULL);
    assert_int_equal(state_commit_end(state, &took_us), 0);
    check_steps((int64_t)state_space(state).file_bytes);
    state_close(state);
}

static void an_allocation_is_flushed_in_steps_only_if_it_has_to_write(void **unused)
{
    (void)unused;
    assert_int_equal(disk_allocate(fixture.file, (uint64_t)12 * MIB), 0);
    assert_int_equal(device.flushes, 0);
    assert_int_equal(ftruncate(fixture.file, 0), 0);
    device.lacks_fallocate = true;
    assert_int_equal(disk_allocate(fixture.file, (uint64_t)12 * MIB + 1), 0);
    assert_int_equal(disk_size(fixture.file), 12 * MIB + 1);
    check_steps(disk_size(fixture.file));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_large_write_keeps_the_device_busy_with_bounded_steps),
        TEST(a_write_of_one_step_is_left_to_the_flush),
        TEST(the_steps_of_scattered_pages_depend_on_their_number_and_not_on_the_file_size),
        TEST(a_commit_on_the_thread_of_the_caller_has_bounded_steps),
        TEST(the_steps_of_other_threads_do_not_hide_a_stalled_commit),
        TEST(a_failed_step_fails_the_write_and_never_looks_like_a_full_disk),
        TEST(an_error_in_the_middle_of_a_divided_write_is_reported),
        TEST(an_interruption_does_not_shorten_a_divided_write),
        TEST(a_write_back_that_the_file_system_denies_is_not_mistaken_for_a_sandbox),
        TEST(a_divided_write_puts_each_byte_in_its_place),
        TEST(a_failed_flush_between_steps_never_looks_like_a_full_disk),
        TEST(steps_are_bounded_in_a_sandbox_that_rejects_sync_file_range),
        TEST(steps_are_bounded_on_a_file_system_that_ignores_sync_file_range),
        TEST(an_allocation_is_flushed_in_steps_only_if_it_has_to_write),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
