#include "coordd/offline/loss_report.h"

#include "coord/wall_time.h"

#include <stdio.h>
#include <time.h>

/* The list is the same for every state, because objects that were created later are lost too. */
void loss_report(struct state *state, uint64_t last)
{
    time_t seconds = (time_t)((state_mark(state).time_ms + wall_time_ahead_ms(state_rows(state))) / 1000);
    struct tm parts;
    char when[40] = "unknown";
    if (gmtime_r(&seconds, &parts)) strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%SZ", &parts);
    printf("\nThe data ends at revision %llu, written at %s. Any later write has been turned back:\n",
           (unsigned long long)last, when);
    puts("  - Counters and key versions repeat numbers. Raise each counter above the highest value in use.\n"
         "  - Keys have their old values, and deleted keys exist again.\n"
         "  - Finished tasks, once jobs and schedule firings can run again. Newer tasks are lost.\n"
         "  - Released locks and elections are held again until their leases expire. Newer grants are lost.\n"
         "  - Latches, barriers, commits, groups, rate limits and breakers have their old state.\n"
         "  - A retry with a newer idempotency key is executed again.\n"
         "Fencing tokens, revisions and IDs continue above the old ones.\n");
}
