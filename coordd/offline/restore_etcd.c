#include "coordd/offline/restore_etcd.h"

#include "base/failure.h"
#include "coordd/process/clock.h"

bool restore_etcd_check(struct restore_etcd *restore, const char *file, int fd, uint64_t size,
                        char error[OFFLINE_ERROR])
{
    struct bolt *bolt = &restore->snapshot.bolt;
    restore->file = file;
    if (size % ETCD_SNAPSHOT_BLOCK != ETCD_SNAPSHOT_HASH)
        return FAILURE(error, OFFLINE_ERROR,
                       "%s does not end with a hash, so it is truncated or was copied from etcd's data "
                       "directory; create it with `etcdctl snapshot save`",
                       file);
    restore->fingerprint = etcd_snapshot_fingerprint(fd, size);
    if (!restore->fingerprint)
        return FAILURE(error, OFFLINE_ERROR,
                       "%s does not match its SHA-256 hash; use another copy or save a new snapshot", file);
    return bolt_open(bolt, fd, size - ETCD_SNAPSHOT_HASH) ||
           FAILURE(error, OFFLINE_ERROR, "%s is damaged; save a snapshot of another etcd member", file);
}

struct target {
    struct next_state next;
    bool full;
};

static bool commit_if_due(void *context)
{
    struct target *target = context;
    target->full = next_state_commit_is_due(&target->next) && !next_state_commit(&target->next);
    return !target->full;
}

static bool fill(struct restore_etcd *restore, struct target *target, char error[OFFLINE_ERROR])
{
    struct etcd_snapshot *snapshot = &restore->snapshot;
    snapshot->time_ms = wallclock_ms();
    snapshot->progress = commit_if_due;
    snapshot->context = target;
    bool good = etcd_snapshot_import(snapshot, state_rows(target->next.state));
    snapshot->context = NULL;
    if (target->full) return FAILURE(error, OFFLINE_ERROR, OFFLINE_NO_SPACE);
    if (!good) return FAILURE(error, OFFLINE_ERROR, "%s %s", restore->file, snapshot->fault);
    if (etcd_snapshot_fingerprint(snapshot->bolt.fd, snapshot->bolt.size + ETCD_SNAPSHOT_HASH) !=
        restore->fingerprint)
        return FAILURE(error, OFFLINE_ERROR, "%s changed while it was being read; try again", restore->file);
    state_adopt_mark(
        target->next.state,
        &(struct state_mark){.applied = snapshot->revision, .term = 1, .time_ms = snapshot->time_ms});
    return true;
}

bool restore_etcd_import(struct restore_etcd *restore, struct datadir *directory,
                         struct datadir_contents *contents, char error[OFFLINE_ERROR])
{
    struct target target = {0};
    bool good = next_state_begin(&target.next, directory, directory->cluster, error, OFFLINE_ERROR) &&
                fill(restore, &target, error) &&
                force_imported_cluster(&target.next, contents, restore->fingerprint, wallclock_ms(), error,
                                       OFFLINE_ERROR);
    next_state_drop(&target.next);
    return good;
}

void restore_etcd_report(const struct restore_etcd *restore)
{
    const struct etcd_snapshot *snapshot = &restore->snapshot;
    printf("\nImported from etcd at revision %llu: %llu %s, %llu %s, and the history after revision %llu.\n"
           "Each lease starts with its full TTL. Any later write to etcd is missing.\n%.*s",
           (unsigned long long)snapshot->revision, (unsigned long long)snapshot->keys,
           snapshot->keys == 1 ? "key" : "keys", (unsigned long long)snapshot->leases,
           snapshot->leases == 1 ? "lease" : "leases", (unsigned long long)snapshot->floor,
           SLICE_ARGS(buffer_slice(&snapshot->access)));
}
