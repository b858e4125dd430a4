#include "coordd/cli/http/pipes.h"

#include "base/failure.h"
#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { COPY_MAX_BYTES = 64 * 1024 * 1024 };

static struct kept {
    struct kept *next;
    char *path;
    char copy[64];
} * kept;

/* Returns 0 or an errno. */
static int copy_content(int from, int to)
{
    char chunk[4096];
    int failure = 0;
    ssize_t got;
    for (size_t total = 0; !failure && (got = read(from, chunk, sizeof chunk)) != 0;) {
        if (got < 0)
            failure = errno == EINTR ? 0 : errno;
        else if ((total += (size_t)got) > COPY_MAX_BYTES)
            failure = EFBIG;
        else if (write(to, chunk, (size_t)got) != got)
            failure = ENOMEM;
    }
    explicit_bzero(chunk, sizeof chunk);
    return failure;
}

static void add_copy(const char *path, int file)
{
    struct kept *entry = memory_new(sizeof *entry);
    char self[16] = ""; /* differs from getpid if /proc belongs to an outer PID namespace */
    bool known = readlink("/proc/self", self, sizeof self - 1) > 0;
    *entry = (struct kept){.next = kept, .path = strdup(path)};
    snprintf(entry->copy, sizeof entry->copy, "/proc/%s/fd/%d", known ? self : "self", file);
    kept = entry;
}

bool pipe_keep(const char *option, const char *path, char *error, size_t error_size)
{
    struct stat status;
    if (!path || pipe_path(path) != path) return true;
    bool is_stdin = strcmp(path, "-") == 0 || strcmp(path, "/dev/stdin") == 0;
    if (!is_stdin && (stat(path, &status) || !(S_ISFIFO(status.st_mode) || S_ISCHR(status.st_mode))))
        return true;
    int from = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    int to = from < 0 ? -1 : memfd_create("credential", MFD_CLOEXEC);
    int failure = to < 0 ? errno : copy_content(from, to);
    if (!is_stdin && from >= 0) close(from);
    if (!failure) {
        add_copy(path, to);
        return true;
    }
    if (to >= 0) close(to);
    return FAILURE(error, error_size, "cannot read %s %s: %s", option, path, strerror(failure));
}

const char *pipe_path(const char *path)
{
    for (const struct kept *entry = kept; entry; entry = entry->next)
        if (strcmp(entry->path, path) == 0) return entry->copy;
    return path;
}

void pipe_rename(const char *path, char *message, size_t message_size)
{
    const char *copy = pipe_path(path);
    char *at = copy == path ? NULL : strstr(message, copy);
    if (!at) return;
    char *rest = strdup(at + strlen(copy));
    snprintf(at, message_size - (size_t)(at - message), "%s%s", path, rest);
    free(rest);
}
