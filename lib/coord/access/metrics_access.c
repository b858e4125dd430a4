#include "coord/access/metrics_access.h"

#include "coord/access/access.h"

#define METRICS_PATH "/metrics"

static void allow(struct apply *apply, const void *args)
{
    (void)args;
    apply_answer(apply, OUTCOME_OK, NULL, NULL);
}

static const struct record no_args = {"metrics_args", 1, NULL, 0};

const struct operation operation_metrics_read = {.name = "metrics.read",
                                                 .may = MAY_READ,
                                                 .on = METRICS_PATH,
                                                 .method = "GET",
                                                 .path = METRICS_PATH,
                                                 .kind = OPERATION_QUERY,
                                                 .args = &no_args,
                                                 .apply = allow};

static const struct field viewer_fields[] = {
    FIELD(1, BOOL, traffic_viewer, all, "all"),
    FIELD(2, TEXT, traffic_viewer, identity, "identity"),
};
static const struct record viewer_record = RECORD("traffic_viewer", traffic_viewer, viewer_fields);

/* Anonymous clients are not one team, so they do not see each other. */
static void identify_viewer(struct apply *apply, const void *args)
{
    (void)args;
    struct traffic_viewer *viewer = arena_alloc(apply->arena, sizeof *viewer);
    viewer->all = traffic_sees_all(apply);
    if (!viewer->all) viewer->identity = apply->identity->name;
    if (!slice_is(viewer->identity, ACCESS_ANONYMOUS) || access_allows_prefix(apply, MAY_READ, SLICE("/")))
        apply_answer(apply, OUTCOME_OK, &viewer_record, viewer);
}

const struct operation operation_traffic_read = {.name = "traffic.read",
                                                 .may = MAY_ANYBODY,
                                                 .method = "GET",
                                                 .kind = OPERATION_QUERY,
                                                 .args = &no_args,
                                                 .result = &viewer_record,
                                                 .apply = identify_viewer};

bool traffic_sees_all(const struct apply *apply)
{
    return !apply->restricted || identity_may(apply->identity, MAY_OPERATE, SLICE("/cluster"), false) ||
           identity_may(apply->identity, MAY_READ, SLICE("/"), true);
}
