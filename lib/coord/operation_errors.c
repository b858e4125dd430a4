#include "coord/operation_errors.h"

#include "coord/object/storage_space.h"

static bool always(const struct operation *operation)
{
    (void)operation;
    return true;
}

static bool needs_permission(const struct operation *operation)
{
    return operation->may != MAY_ANYBODY;
}

static bool writes(const struct operation *operation)
{
    return operation->kind == OPERATION_COMMAND;
}

static bool stores(const struct operation *operation)
{
    bool counts =
        operation->may == MAY_OWN || (operation->on && storage_space_of_path(slice_text(operation->on)));
    return counts && (operation->flags & OPERATION_GROWS) &&
           !codes_contain(operation->outcomes, "storage_quota");
}

static bool reads(const struct operation *operation)
{
    return operation->kind == OPERATION_QUERY;
}

static bool polls(const struct operation *operation)
{
    return reads(operation) && (operation->object || operation->watch);
}

static bool waits(const struct operation *operation)
{
    return operation->flags & OPERATION_WAITS;
}

static bool streams(const struct operation *operation)
{
    return operation->kind == OPERATION_STREAM;
}

const struct error_group error_groups[] = {
    {"request", "The request is invalid, or it needs a higher cluster feature level.",
     "bad_request bad_json bad_field bad_path bad_host cross_site other_cluster not_acceptable "
     "body_too_large "
     "headers_too_large senseless cluster_level",
     always},
    {"availability", "The node or the cluster cannot process the request now.",
     "no_leader no_quorum overloaded shutting_down starting node_unavailable outcome_unknown "
     "operation_suspended too_many_requests",
     always},
    {"authentication", "Access control is on, and the caller could not be identified.",
     "unauthenticated access_begins issuer_changed", always},
    {"permission", "No policy allows the request.", "forbidden", needs_permission},
    {"write", "The fence or the idempotency key prevents the write, or the storage is full.",
     "fenced idempotency_key_reused duplicate_in_flight too_many_idempotency_keys lease_over storage_full",
     writes},
    {"quota", "The object would exceed a storage quota.", "storage_quota", stores},
    {"read", "The node has not reached the revision in `min_revision`.", "min_revision_ahead", reads},
    {"long poll", "A long poll could not start or was interrupted.",
     "revision_gone revision_ahead wait_broken_off", polls},
    {"wait", "The request was interrupted while it waited.", "session_over wait_broken_off", waits},
    {"stream", "The stream cannot start at the requested revision or time.", "revision_gone revision_ahead",
     streams},
    {NULL, NULL, NULL, NULL},
};

bool codes_contain(const char *codes, const char *code)
{
    size_t size = strlen(code);
    for (const char *at = codes; at && (at = strstr(at, code)); at += size)
        if ((at == codes || at[-1] == ' ') && (at[size] == ' ' || !at[size])) return true;
    return false;
}

bool operation_can_respond(const struct operation *operation, enum outcome outcome)
{
    const char *code = outcome_facts(outcome)->code;
    if (outcome == OUTCOME_UNCHANGED && polls(operation)) return true;
    for (const struct error_group *group = error_groups; group->name; group++)
        if (group->applies(operation) && codes_contain(group->codes, code)) return true;
    return codes_contain(operation->outcomes, code);
}
