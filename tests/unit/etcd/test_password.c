// links: api lib support
/* The queue and the secrets of api/etcd/password.h. */
#include "api/etcd/password.h"
#include "tests/unit/cmocka_all.h"

#include <crypt.h>
#include <unistd.h>

static struct slice result_of(struct password_job *job)
{
    struct slice result;
    while (!password_job_result(job, &result)) usleep(1000);
    return result;
}

static void a_secret_depends_on_the_salt_and_needs_the_password(void **state)
{
    (void)state;
    struct slice hash = slice_text(crypt("right", "$2a$04$......................"));
    struct password_job *first = password_check(1, SLICE("right"), hash, SLICE("a")),
                        *same = password_check(2, SLICE("right"), hash, SLICE("a")),
                        *salted = password_check(1, SLICE("right"), hash, SLICE("b")),
                        *wrong = password_check(1, SLICE("wrong"), hash, SLICE("a"));
    assert_true(result_of(first).size && slice_equal(result_of(first), result_of(same)));
    assert_true(result_of(salted).size && !slice_equal(result_of(first), result_of(salted)));
    assert_int_equal(result_of(wrong).size, 0);
    password_job_free(first);
    password_job_free(same);
    password_job_free(salted);
    password_job_free(wrong);
}

static void another_address_overtakes_a_full_queue(void **state)
{
    (void)state;
    static struct password_job *flood[2 * PASSWORD_JOBS_PER_ADDRESS];
    struct slice result;
    size_t count = 0;
    while ((flood[count] = password_hash(1, SLICE("flood"))))
        assert_true(++count < sizeof flood / sizeof(struct password_job *));
    struct password_job *other = password_hash(2, SLICE("other"));
    assert_true(count >= PASSWORD_JOBS_PER_ADDRESS && other && password_hash_is_valid(result_of(other)));
    assert_false(password_job_result(flood[count - 1], &result));
    while (count) password_job_free(flood[--count]);
    password_job_free(other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(another_address_overtakes_a_full_queue),
        cmocka_unit_test(a_secret_depends_on_the_salt_and_needs_the_password),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
