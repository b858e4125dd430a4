/* See output.h. */
#include "coordd/cli/supervision/output.h"

#include "coordd/cli/http/client.h"

#include <errno.h>
#include <poll.h>
#include <unistd.h>

enum { READS_MAX = 256 }; /* reads after `until_ms`, so that endless output cannot delay a renewal */

void output_read(int *pipe, uint64_t until_ms, void (*take)(void *context, struct slice chunk), void *context)
{
    char chunk[4096];
    for (int late_reads = 0; *pipe >= 0 && late_reads < READS_MAX;) {
        uint64_t now = boot_ms();
        late_reads += now >= until_ms;
        ssize_t got = read(*pipe, chunk, sizeof chunk);
        if (got > 0) {
            take(context, slice_of(chunk, (size_t)got));
        } else if (got == 0) {
            close(*pipe);
            *pipe = -1;
        } else if (errno != EINTR) {
            if (now >= until_ms) return;
            poll(&(struct pollfd){.fd = *pipe, .events = POLLIN}, 1, (int)(until_ms - now));
        }
    }
}
