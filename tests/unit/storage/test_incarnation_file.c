// links: storage lib
/* The runs of a node in its data directory: what is said to be there is there after any crash, and on a full
 * disk, too. */
#include "storage/incarnation_file.h"
#include "tests/unit/storage/storage_test.h"

enum { BLOCK = 4096 };

struct fixture {
    char *directory;
    struct incarnation_file file;
    struct incarnations runs;
    char error[400];
};

static void open_again(struct fixture *f)
{
    incarnation_file_close(&f->file);
    if (!incarnation_file_open(&f->file, f->directory, &f->runs, f->error, sizeof f->error))
        fail_msg("%s", f->error);
}

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    f->directory = temporary_directory();
    open_again(f);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    faults_clear();
    incarnation_file_close(&f->file);
    remove_tree(f->directory);
    free(f->directory);
    free(f);
    return 0;
}

static void add(struct fixture *f, uint64_t id)
{
    incarnations_add(&f->runs, id);
    assert_true(incarnation_file_save(&f->file, &f->runs));
}

static void a_run_stands_in_it_until_many_came_after(void **state)
{
    (void)state;
    struct incarnations runs = {0};
    assert_true(incarnations_contain(&runs, (struct incarnation){0, 0})); /* nobody knows one */
    assert_false(incarnations_contain(&runs, (struct incarnation){1, 7}));
    for (uint64_t id = 101; id <= 105; id++) incarnations_add(&runs, id);
    assert_true(incarnations_contain(&runs, (struct incarnation){1, 101}));
    assert_true(incarnations_contain(&runs, (struct incarnation){5, 105}));
    assert_false(incarnations_contain(&runs, (struct incarnation){5, 7})); /* another life's */
    assert_false(incarnations_contain(&runs, (struct incarnation){6, 7}));
    for (uint64_t id = 106; id <= 100 + INCARNATIONS_KEPT; id++) incarnations_add(&runs, id);
    assert_false(incarnations_contain(&runs, (struct incarnation){1, 7}));
    incarnations_add(&runs, 1000);
    assert_true(incarnations_contain(&runs, (struct incarnation){1, 7})); /* nobody can tell */
    assert_false(incarnations_contain(&runs, (struct incarnation){2, 7}));
}

static void what_was_saved_is_there(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(f->runs.own[0].id, 0);
    for (uint64_t id = 1; id <= 50; id++) {
        f->runs.met[id % INCARNATION_PEERS_MAX].node = id;
        f->runs.met[id % INCARNATION_PEERS_MAX].newest = (struct incarnation){id, UINT64_MAX - id};
        add(f, id);
        struct incarnations before = f->runs;
        open_again(f);
        assert_memory_equal(&f->runs, &before, sizeof before);
    }
}

static void a_torn_write_leaves_what_was_there_before(void **state)
{
    struct fixture *f = *state;
    add(f, 1);
    add(f, 2);
    struct incarnations before = f->runs;
    add(f, 3);
    flip_at(path_in(f->directory, "runs"), (off_t)(f->runs.edition % 2 * BLOCK) + 100, 1);
    open_again(f);
    assert_memory_equal(&f->runs, &before, sizeof before);
    add(f, 4); /* in place of the torn one */
    before = f->runs;
    open_again(f);
    assert_memory_equal(&f->runs, &before, sizeof before);
}

static void without_a_good_copy_there_are_none(void **state)
{
    struct fixture *f = *state;
    add(f, 1);
    add(f, 2);
    for (off_t copy = 0; copy < 2; copy++) flip_at(path_in(f->directory, "runs"), copy * BLOCK, 1);
    open_again(f);
    assert_int_equal(f->runs.own[0].id, 0);
    assert_int_equal(truncate(path_in(f->directory, "runs"), 10),
                     0); /* as a crash of the first start leaves it */
    open_again(f);
    assert_int_equal(f->runs.own[0].id, 0);
    add(f, 3);
    open_again(f);
    assert_int_equal(f->runs.own[0].id, 3);
}

static void a_full_disk_holds_up_only_the_making_of_the_file(void **state)
{
    struct fixture *f = *state;
    remove(path_in(f->directory, "runs"));
    faults.allocate = (struct fault){.countdown = 1, .error = ENOSPC};
    open_again(f);
    struct incarnations next = f->runs;
    incarnations_add(&next, 1);
    assert_false(incarnation_file_save(&f->file, &next));
    assert_false(exists(f->directory, "runs"));
    faults_clear();
    add(f, 1);
    faults.allocate = (struct fault){.countdown = 1, .error = ENOSPC};
    add(f, 2);
    open_again(f);
    assert_int_equal(f->runs.own[0].id, 2);
}

static void save_one(void *context)
{
    struct fixture *f = context;
    incarnations_add(&f->runs, 1);
    incarnation_file_save(&f->file, &f->runs);
}

static void a_flush_that_fails_is_the_end(void **state)
{
    struct fixture *f = *state;
    faults.sync = (struct fault){.countdown = 1, .error = EIO};
    assert_fatal(save_one, f, "runs cannot be written");
    incarnation_file_close(&f->file);
    assert_false(incarnation_file_open(&f->file, f->directory, &f->runs, f->error, sizeof f->error));
    assert_non_null(strstr(f->error, "runs cannot be read"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_run_stands_in_it_until_many_came_after),
        cmocka_unit_test_setup_teardown(what_was_saved_is_there, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_torn_write_leaves_what_was_there_before, set_up, tear_down),
        cmocka_unit_test_setup_teardown(without_a_good_copy_there_are_none, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_full_disk_holds_up_only_the_making_of_the_file, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_flush_that_fails_is_the_end, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
