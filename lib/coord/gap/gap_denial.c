/* See gap_denial.h. */
#include "coord/gap/gap_denial.h"

bool gap_caller_is_verified(struct rows *rows, const struct caller *caller)
{
    if (!caller || caller->kind == CALLER_NOBODY) return false;
    return caller->kind == CALLER_ADMIN || access_applies(rows, caller);
}

const struct access_gap *gap_of_caller(struct rows *rows, const struct caller *caller)
{
    return caller && caller->gap && !gap_caller_is_verified(rows, caller) ? caller->gap : NULL;
}

/* As in etcd, the members and the users are protected together with the keys. An access token is valid on the etcd
 * port, and under access control it would free its bearer from the gap. */
unsigned gap_data_of_path(const struct access_gap *gap, struct slice path)
{
    static const struct {
        const char *root;
        unsigned data;
    } roots[] = {{"/kv/", DATA_KEYS},    {"/guards/", DATA_KEYS}, {"/znodes", DATA_ZNODES},
                 {"/quotas/", DATA_ALL}, {"/events", DATA_ALL},   {"/cluster", DATA_KEYS | DATA_OTHER}};
    if (slice_starts_with(path, SLICE("/auth")))
        return gap->access_control ? DATA_ALL : DATA_KEYS | DATA_OTHER;
    for (size_t i = 0; i < sizeof roots / sizeof *roots; i++)
        if (slice_starts_with(path, slice_text(roots[i].root))) return roots[i].data;
    return DATA_OTHER;
}

bool gap_hides(const struct access_gap *gap, struct slice path)
{
    return gap && gap->withheld && (gap->withheld & gap_data_of_path(gap, path));
}

bool gap_hides_from_prefix(const struct access_gap *gap, struct slice path)
{
    return gap && gap->withheld & DATA_KEYS && slice_starts_with(path, SLICE("/leases/"));
}

bool gap_admits(struct apply *apply, const struct operation *operation, const void *args)
{
    const struct access_gap *gap = apply->caller->gap;
    unsigned denied = gap->withheld | gap->undecided;
    if (!denied || !gap_of_caller(apply->rows, apply->caller)) return true;
    denied &= gap->data_of_request(apply, operation, args);
    enum outcome outcome = gap->closed_since_start ? OUTCOME_NODE_UNAVAILABLE : OUTCOME_UNAUTHENTICATED;
    return !denied || apply_reject(apply, outcome, access_gap_describe(gap, denied, apply->arena));
}
