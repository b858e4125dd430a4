/* What `restore` and `recover` report about the new cluster. */
#include "coord/access/access.h"
#include "coord/wall_time.h"
#include "coordd/cli/address.h"
#include "coordd/offline/offline.h"
#include "coordd/process/clock.h"

#include <stdio.h>
#include <time.h>

enum { CLOCK_SLACK_MS = 60000 };

/* The list is the same for every state, because objects that were created later are lost too. */
static void loss_report(struct state *state, uint64_t last)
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
         "  - Znodes, latches, barriers, commits, groups, rate limits and breakers have their old state.\n"
         "  - A retry with a newer idempotency key is executed again.\n"
         "Fencing tokens, revisions and IDs continue above the old ones.\n");
}

static void access_report(struct rows *rows, bool is_lossless)
{
    size_t tokens = rows_count(rows, key_of(KEY_TOKEN)), policies = rows_count(rows, key_of(KEY_POLICY));
    bool on = access_is_on(rows);
    if (!on && !tokens && !policies) return;
    printf("Access control is %s, with %zu access %s and %zu %s.\n", on ? "on" : "off", tokens,
           tokens == 1 ? "token" : "tokens", policies, policies == 1 ? "policy" : "policies");
    if (!is_lossless)
        puts("Tokens that were revoked after this state was saved are valid again. Repeat all later "
             "revocations,\n"
             "rotations and policy changes before clients connect.");
    puts("The admin token is not part of the data, so start the node with --admin-token-file.");
}

static const char *configured_address(const struct config *config)
{
    const char *listen = config->peer_listen;
    if (config->advertise_peer) return config->advertise_peer;
    return listen && !strchr("*:", *listen) && !address_mistake(listen) ? listen : NULL;
}

void offline_print_next_steps(const struct config *config, const char *known)
{
    const char *address = configured_address(config);
    puts(
        "Stop each other member, move its data directory away, and start it again. A node whose settings do\n"
        "not name this one waits until you give it the peer address of this node:");
    printf("  join = %s\n", address ? address : *known ? known : "HOST:7401");
    if (!address && *known)
        puts("That address is from the data. If this is a copy or has moved, use its new address instead.");
}

void offline_print_notes(struct state *state, uint64_t last, unsigned user, bool is_lossless)
{
    struct state_mark mark = state_mark(state);
    if (user) printf("The new files belong to user %u, who owns the directory.\n", user);
    if (mark.applied - last == NEW_CLUSTER_GAP || mark.time_ms > wallclock_ms() + CLOCK_SLACK_MS)
        fputs(
            "warning: the clock of this machine is behind the data. New fencing tokens are derived from the "
            "time, so if the clock is wrong, correct it and repeat this command before any client connects\n",
            stderr);
    if (is_lossless)
        puts("The evidence shows that no acknowledged write was lost.");
    else
        loss_report(state, last);
    access_report(state_rows(state), is_lossless);
}
