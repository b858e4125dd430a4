// links: daemon
/* A backup can have correct checksums and an invalid record. */
#include "coord/store/key.h"
#include "coordd/cli/commands/backup_validate.h"
#include "coordd/commands.h"
#include "tests/unit/storage/snapshot_test.h"

static void an_invalid_record_is_restored_only_on_request(void **state)
{
    struct fixture *f = *state;
    char file[512], data[512], error[512], flag[] = "--skip-validation";
    rows_put(state_rows(f->from.contents.state), slice_of((char[]){KEY_KEY, 'a'}, 2), SLICE("\xff"));
    make_rows(&f->from, 0, 0);
    write_snapshot(f);
    snprintf(file, sizeof file, "%s/snap/00000000000000000001-1.snap", f->from.path);
    snprintf(data, sizeof data, "--data-dir=%s/restored", f->root);
    assert_int_equal(backup_validate(file, error, sizeof error), VALIDATION_FAILED);
    assert_non_null(strstr(error, "cannot be decoded"));
    assert_int_equal(restore_command(2, (char *[]){file, data}), 1);
    assert_false(exists(f->root, "restored/log"));
    assert_int_equal(restore_command(3, (char *[]){flag, file, data}), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_invalid_record_is_restored_only_on_request, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
