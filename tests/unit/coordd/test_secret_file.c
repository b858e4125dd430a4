// links: daemon
/* Secrets and tokens in files as people, editors and Windows save them. */
#include "base/slice.h"
#include "coordd/credentials/secret_file.h"
#include "tests/unit/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static struct secret secret;
static char error[300];

static void save(char path[40], const char *bytes, size_t size)
{
    snprintf(path, 40, "/tmp/coordd-secret-XXXXXX");
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, bytes, size), size);
    close(fd);
}

static bool reads(const char *bytes, size_t size)
{
    char path[40];
    save(path, bytes, size);
    bool good = secret_file_read("--cluster-secret-file", path, &secret, error, sizeof error);
    unlink(path);
    return good;
}

static bool reads_token(const char *bytes, size_t size)
{
    char path[40];
    save(path, bytes, size);
    bool good = secret_file_read_token("--token-file", path, &secret, error, sizeof error);
    unlink(path);
    return good;
}

#define W "t\0h\0e\0 \0q\0u\0i\0c\0k\0 \0b\0r\0o\0w\0n\0 \0f\0o\0x\0"

/* Each means the same. */
static void test_forms(void **state)
{
    (void)state;
    static const char meant[] = "the quick brown fox";
    const struct slice forms[] = {
        SLICE("the quick brown fox"),
        SLICE("the quick brown fox\n"),
        SLICE("the quick brown fox\r\n"),
        SLICE("the quick brown fox\r"),
        SLICE("the quick brown fox \n"),
        SLICE("the quick brown fox\n\n\n"),
        SLICE("the quick brown fox\r\n \r\n"),
        SLICE("\n\tthe quick brown fox\n"),
        SLICE("the quick brown fox\n\0\0\0"),
        SLICE("\xef\xbb\xbfthe quick brown fox"),
        SLICE("\xef\xbb\xbfthe quick brown fox\r\n"),
        SLICE("\xff\xfe" W),
        SLICE("\xff\xfe" W "\r\0\n\0"),
        SLICE("\xfe\xff\0" W),
    };
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        struct slice file = forms[i];
        if (file.data[0] == 0xfe) file.size--; /* big end first: the last 0 of W is too much */
        if (!reads((const char *)file.data, file.size)) fail_msg("%zu: %s", i, error);
        assert_string_equal((const char *)secret.bytes, meant);
        assert_int_equal(secret.size, sizeof meant - 1);
    }
}

/* Only ASCII is decoded. Random bytes that begin like UTF-16 are often valid UTF-16. */
static void test_bytes_are_a_secret_too(void **state)
{
    (void)state;
    const struct slice files[] = {
        SLICE("\xff\xfe\x01\xd8 any \0 bytes \r\n of a machine\x80"),
        SLICE("\xff\xfevalid UTF-16, but no ASCII"),
        SLICE("\xfe\xff\0t\0h\0i\0s\0 \0i\0s\0 \0\xe9"),
        SLICE("\xfe\xff\0o\0n\0l\0y\0 \0h\0\x61\0l\0\x66!"),
        SLICE("\xff\xfe\0\0the mark of UTF-32"),
        SLICE("\x1f\x8bthe beginning of gzip"),
        SLICE("n\0o\0 \0m\0\x61\0r\0k\0 \0!"),
    };
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        assert_true(reads((const char *)files[i].data, files[i].size));
        assert_true(slice_equal(slice_of(secret.bytes, secret.size), files[i]));
    }
    static const char padded[] = "\xff\xfe\0\0" W; /* This is not UTF-32. */
    assert_true(reads(padded, sizeof padded - 1));
    assert_string_equal((const char *)secret.bytes, "the quick brown fox");
}

static void refuses(size_t size, char byte, struct slice end)
{
    char text[3 * SECRET_MAX];
    memset(text, byte, sizeof text);
    memcpy(text + size, end.data, end.size);
    assert_false(reads(text, size + end.size));
    assert_non_null(strstr(error, "must hold 16 to 4096 bytes; create one with: head -c 32 /dev/urandom"));
    assert_int_equal(secret.size, 0);
}

static void test_sizes(void **state)
{
    (void)state;
    char text[3 * BEARER_TOKEN_MAX];
    memset(text, 's', sizeof text);
    assert_true(reads(text, SECRET_MIN));
    assert_true(reads(text, SECRET_MAX));
    assert_int_equal(secret.size, SECRET_MAX);
    text[SECRET_MAX] = '\r';
    text[SECRET_MAX + 1] = '\n';
    assert_true(reads(text, SECRET_MAX + 2));
    assert_int_equal(secret.size, SECRET_MAX);
    assert_true(reads("15 and the CR..\r\n", 17)); /* as before */
    refuses(0, 's', SLICE(""));
    refuses(15, 's', SLICE(""));
    refuses(15, 's', SLICE("\n"));
    refuses(14, 's', SLICE("\r\n"));
    refuses(SECRET_MAX + 1, 's', SLICE(""));
    refuses(SECRET_MAX + 1, 's', SLICE("\r\n"));
    refuses(40, ' ', SLICE("\n")); /* nothing is no secret */
    refuses(40, 0, SLICE(""));
    assert_false(reads(text, sizeof text));
    assert_non_null(strstr(error, "File too large"));
}

static void test_files_that_cannot_be_read(void **state)
{
    (void)state;
    assert_false(secret_file_read("--cluster-secret-file", "/nowhere/secret", &secret, error, 300));
    assert_string_equal(error,
                        "cannot read --cluster-secret-file /nowhere/secret: No such file or directory");
    assert_false(secret_file_read_token("--token-file", "/tmp", &secret, error, 300));
    assert_string_equal(error, "cannot read --token-file /tmp: Is a directory");
}

static void test_tokens(void **state)
{
    (void)state;
    const struct slice same[] = {
        SLICE("aZ9-._~+/=="),
        SLICE("aZ9-._~+/==\n"),
        SLICE(" aZ9-._~+/==\r\n\r\n"),
        SLICE("aZ9-._~+/==\t\n\n"),
        SLICE("\xef\xbb\xbf"
              "aZ9-._~+/==\r\n"),
        SLICE("\xff\xfe"
              "a\0Z\0009\0-\0.\0_\0~\0+\0/\0=\0=\0\r\0\n\0"),
    };
    for (size_t i = 0; i < sizeof same / sizeof *same; i++) {
        if (!reads_token((const char *)same[i].data, same[i].size)) fail_msg("%zu: %s", i, error);
        assert_string_equal((const char *)secret.bytes, "aZ9-._~+/==");
        assert_int_equal(secret.size, 11);
    }
    const struct {
        struct slice file;
        const char *why;
    } refused[] = {
        {SLICE(""), " is empty: it must hold a token"},
        {SLICE("\xef\xbb\xbf \r\n"), " is empty"},
        {SLICE("Bearer abc\n"), " holds more than one word"},
        {SLICE("abc\ndef\n"), " holds more than one word"},
        {SLICE("\"abc\"\n"), " holds characters other than"},
        {SLICE("TOKEN=abc\n"), " holds characters other than"},
        {SLICE("=\n"), " holds characters other than"},
        {SLICE("a\0b\0c\0"), " holds characters other than"},
        {SLICE("\xff\xfe"
               "a\0\xe9\0"),
         " holds characters other than"},
    };
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        assert_false(reads_token((const char *)refused[i].file.data, refused[i].file.size));
        if (!strstr(error, refused[i].why)) fail_msg("%zu: %s", i, error);
        assert_int_equal(secret.size, 0);
    }
}

/* A secret that others may read is used all the same: that is how containers are given theirs. */
static void test_readers_are_told(void **state)
{
    (void)state;
    char path[40], said[800] = "";
    int ends[2] = {-1, -1}, before = dup(STDERR_FILENO);
    save(path, "0123456789abcdef", 16);
    assert_true(before >= 0 && pipe(ends) == 0);
    dup2(ends[1], STDERR_FILENO);
    secret_file_warn(path);
    int changed = chmod(path, 0640);
    secret_file_warn(path);
    changed |= chmod(path, 0440);
    if (chown(path, geteuid() + 1, getegid()) == 0) secret_file_warn(path); /* This needs root. */
    changed |= chmod(path, 0444);
    secret_file_warn(path);
    dup2(before, STDERR_FILENO);
    close(ends[1]);
    assert_true(changed == 0 && read(ends[0], said, sizeof said - 1) > 0);
    assert_non_null(strstr(said, "fact=\"a secret file is readable by other users\""));
    assert_non_null(strstr(said, "mode=0444"));
    assert_non_null(strstr(said, "mode=0640"));
    assert_null(strstr(said, "mode=0440"));
    assert_null(strstr(said, "mode=0600"));
    close(ends[0]);
    close(before);
    unlink(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_forms),  cmocka_unit_test(test_bytes_are_a_secret_too),
        cmocka_unit_test(test_sizes),  cmocka_unit_test(test_files_that_cannot_be_read),
        cmocka_unit_test(test_tokens), cmocka_unit_test(test_readers_are_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
