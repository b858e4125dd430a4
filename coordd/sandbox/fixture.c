/* See fixture.h. */
#include "coordd/sandbox/fixture.h"

#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

static pid_t parent; /* 0 without a fixture */

void fixture_detect(void)
{
    if (getenv("COORDD_SANDBOX_FIXTURE")) parent = getppid();
}

/* Neither sign is enough: a fork of the test keeps the pipe open, and the parent may be a wrapper script. */
bool fixture_has_ended(void)
{
    struct pollfd input = {.fd = STDIN_FILENO};
    return parent && (getppid() != parent || (poll(&input, 1, 0) > 0 && (input.revents & POLLHUP)));
}

void fixture_clean_up(void)
{
    const char *directory = getenv("TMPDIR");
    if (directory && fixture_has_ended()) (void)rmdir(directory);
}
