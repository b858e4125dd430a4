/* Rejects --check in an image that has no shell. Every run of that check would fail with only an exit code. */
#include "coordd/cli/supervision/health_check.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

__typeof__(health_check_configure) __real_health_check_configure, __wrap_health_check_configure;
bool __wrap_health_check_configure(struct health_check *check, const struct cli_args *args)
{
    if (!__real_health_check_configure(check, args)) return false;
    if (!cli_option(args, "check") || access("/bin/sh", X_OK) == 0) return true;
    cli_message(args, "--check cannot run /bin/sh: %s; use --check-http or --check-tcp", strerror(errno));
    return false;
}
