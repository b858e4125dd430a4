#include "coord/primitive/diagnosis/findings.h"

#include "coord/primitive/cluster.h"

/* The comment above each entry becomes its cause in api/guide/reference/problems.md. */
const struct finding_kind finding_kinds[FINDING_CODES] = {
    /* The node knows no Raft leader, so its requests fail. Usually a majority of the voters is down or
     * unreachable. */
    [FINDING_NO_LEADER] = {"no_leader", "critical",
                           "Start or reconnect a majority of the voters, and do not delete any data "
                           "directory. If they are permanently lost, see `coordd recover --help`."},
    /* The leader's storage is full, or too few voters have free space to form a majority. Writes that
     * need space can fail with 507. */
    [FINDING_STORAGE_FULL] = {"storage_full", "critical",
                              "Delete data or enlarge the disks. `coordd du` shows what uses the space. "
                              "Reads, renewals, releases and deletes need no space."},
    /* A node rejects requests, because the peers in its `--initial-cluster` or `--join` belong to another
     * cluster. */
    [FINDING_CLUSTER_SPLIT] = {"cluster_split", "critical",
                               "Choose the cluster to keep. Stop the nodes of the other one, move their data "
                               "directories away, and start them again."},
    /* A cluster member does not respond. If it is a voter, the cluster tolerates one failure fewer. */
    [FINDING_MEMBER_DOWN] = {"member_down", "warning",
                             "Check the node's log and its network, and start it again. If its disk is lost, "
                             "first move whatever remains of its data directory away."},
    /* One member's disk is full, or the memory map of its state cannot grow. */
    [FINDING_DISK_FULL] = {"disk_full", "warning",
                           "Enlarge the disk or delete data. If the disk has free space, raise the node's "
                           "limit on address space (ulimit -v, LimitAS)."},
    /* A member found its data damaged, and is copying it from the other members. */
    [FINDING_MEMBER_REPAIRING] =
        {"member_repairing", "warning",
         "Keep the other members running until the repair has finished, and check the disk."},
    /* A member crashed, was killed or lost power at least three times in the last 10 minutes. Planned
     * restarts do not count. */
    [FINDING_MEMBER_CRASHING] = {"member_crashing", "warning",
                                 "Read the end of the node's previous log, and check for out-of-memory kills "
                                 "and failed liveness probes."},
    /* A member's process froze for more than a second at least three times in the last 10 minutes. */
    [FINDING_MEMBER_PAUSING] =
        {"member_pausing", "warning",
         "Check that machine for a CPU limit, swapping, a stalling disk or pauses of its virtual machine."},
    /* A member rejects some operations, because `--suspend` lists them or because it has crashed twice in the
     * same read. */
    [FINDING_OPERATIONS_SUSPENDED] =
        {"operations_suspended", "warning",
         "Install a version that fixes the crash, and then remove --suspend. A read that the node suspended "
         "by itself resumes after an hour or an upgrade."},
    /* Two members are running, but cannot connect to each other. */
    [FINDING_LINK_DOWN] = {"link_down", "warning",
                           "Check the firewall, the DNS records and the peer credentials of both members. "
                           "Stop no other member until then."},
    /* The connection between two running members was interrupted at least three times in the last 10
     * minutes. */
    [FINDING_LINK_FLAPPING] = {"link_flapping", "warning",
                               "Unless one of the members froze, check the network. If several links share "
                               "one member, start with that machine."},
    /* A member keeps retransmitting 3% or more of the packets that it sends to another member. */
    [FINDING_LINK_LOSSY] = {"link_lossy", "warning",
                            "Check the network for packet loss and a wrong MTU. If several links share one "
                            "member, start with that machine."},
    /* Round trips between two members repeatedly take a quarter of the election timeout or longer, or
     * megabytes of data are waiting to be sent. */
    [FINDING_LINK_SLOW] = {"link_slow", "warning",
                           "Check the latency and the bandwidth of the network. If the members are far "
                           "apart, raise --election-timeout-ms."},
    /* The cluster lost its leader at least three times in the last 10 minutes. Leadership transfers do
     * not count. */
    [FINDING_ELECTIONS_FREQUENT] = {"elections_frequent", "warning",
                                    "`coordd events --kind leader` shows the cause of each election. Check "
                                    "the former leaders' logs and networks."},
    /* A running member lags behind the leader's log, or does not complete its clients' writes in time. */
    [FINDING_MEMBER_BEHIND] =
        {"member_behind", "warning",
         "Keep the other members running. If the member does not catch up, check its disk and its network."},
    /* A member's disk takes 100 ms or more for a flush. Every write waits for a flush on a majority of
     * the voters. */
    [FINDING_DISK_SLOW] = {"disk_slow", "warning", "Move other programs off the disk, or use a faster one."},
    /* A node rejected requests in the last minute because it reached a limit. The problem's `detail`
     * names the limit. */
    [FINDING_CLIENTS_REJECTED] =
        {"clients_rejected", "warning",
         "Find the client with `coordd top` at that node. Slow it down, or raise the limit."},
    /* A client that the node has authenticated before has been denied access for 10 s. Its credential may
     * have expired, or its policy may have changed. */
    [FINDING_CLIENT_DENIED] = {"client_denied", "warning",
                               "Give the client a valid credential, or correct its policy. `coordd events "
                               "--path /auth` shows recent changes."},
    /* A changed certificate, key or secret file is unusable, so the node still uses its previous
     * credentials. */
    [FINDING_RELOAD_FAILED] =
        {"reload_failed", "warning",
         "Correct the file, which the node then reloads. Do not restart the node before that."},
    /* Two members have no cluster secret in common, for example after an unfinished rotation. */
    [FINDING_CLUSTER_SECRET_DIFFERS] = {"cluster_secret_differs", "warning",
                                        "Give all members the same --cluster-secret-file. Until then, a "
                                        "member that restarts may be unable to connect."},
    /* Nothing protects a port that listens on a network, or whose client certificates are optional, so it rejects
     * clients. This happens after authentication was turned off, or after a node has joined an open cluster. */
    [FINDING_PORT_CLOSED] =
        {"port_closed", "warning",
         "Protect the port, or list it in --accept-access-gap. Until then, a restart leaves "
         "the node stopped or unready."},
    /* A schedule, a queue's `dead_letter` or a lease's `on_expire` has no effect, because the credential that
     * set it has expired, was revoked or has lost a right. */
    [FINDING_RIGHTS_LOST] = {"rights_lost", "warning",
                             "Set it again with an access token that does not expire, or with a JWT whose "
                             "binding has lasting_configuration."},
    /* A storage quota is at least 90% used. Writes that would exceed it fail. */
    [FINDING_QUOTA_FULL] =
        {"quota_full", "warning",
         "Delete data in the quota's paths, or raise its max_bytes. `coordd du` shows what uses the space."},
    /* A ready task has waited at least 30 s, and no worker is claiming tasks from its queue. */
    [FINDING_QUEUE_STALLED] = {"queue_stalled", "warning",
                               "Start a worker, and check that it uses this queue name. If the backlog is "
                               "intended, pause the queue."},
    /* The last three tasks of a schedule have died or expired, or its last three runs have created no task. The
     * latter counts after 30 s, or after an hour while a worker holds the task that blocks the schedule. */
    [FINDING_SCHEDULE_FAILING] =
        {"schedule_failing", "warning",
         "Read the schedule's runs and the tasks that they name, and check the workers of "
         "its queue. If the job is retired, pause or delete the schedule."},
    /* A group has no healthy member to receive traffic, because its members are unhealthy, suspect or
     * failed. */
    [FINDING_GROUP_UNAVAILABLE] =
        {"group_unavailable", "warning",
         "Check the instances and their health checks. If the service is retired, delete the group."},
    /* A shard has been revoking for five minutes and for longer than its group's TTL. Its owner is up, but has not
     * acknowledged that it has stopped, so the next owner cannot start. */
    [FINDING_SHARD_STUCK] =
        {"shard_stuck", "warning",
         "Make the owner call group.shard_ack when it has stopped working on a shard, or restart it."},
    /* The list of a znode's children has reached 768 KiB. By default, ZooKeeper's Java client disconnects when
     * a reply exceeds 1 MiB. */
    [FINDING_ZNODE_CHILDREN_MANY] =
        {"znode_children_many", "warning",
         "Delete children that are no longer needed, or raise jute.maxbuffer in the "
         "clients. GET /v1/znodes lists children in pages."},
    /* A znode with sequential children has used three quarters of its sequence numbers. After 2,147,483,647 they
     * become negative, which breaks locks and queues. */
    [FINDING_ZNODE_SEQUENCE_ENDING] =
        {"znode_sequence_ending", "warning",
         "Stop the programs that use this znode, delete it, and create it again."},
    /* The watches of a member's ZooKeeper clients have reached three quarters of their limit. At the limit, new
     * watches fail, and a client that cannot restore its watches is disconnected. */
    [FINDING_ZNODE_WATCHES_MANY] =
        {"znode_watches_many", "warning",
         "Give the nodes more memory, or check whether a client sets watches that it no longer needs."},
    /* If one member failed, the others could not take all connections, waiting requests or streams. Or the
     * leases in the leader's memory have reached three quarters of their limit. */
    [FINDING_CAPACITY_LOW] = {"capacity_low", "warning",
                              "Give the nodes more memory, or add an observer. Also check their open file "
                              "limit, --connections-max and --streams-max."},
    /* Tasks take more than half as much space as is left for new ones. When none is left, enqueues fail and
     * scheduled runs wait. The problem names the largest queue. */
    [FINDING_QUEUE_LARGE] = {"queue_large", "warning",
                             "Purge the tasks that you do not need, lower the queue's retain_done or "
                             "retain_dead, or enlarge the disks."},
    /* A member's disk is more than 80% full and has less than 1 GiB free. A disk with less than 112 MiB
     * free always counts as low. */
    [FINDING_DISK_LOW] = {"disk_low", "warning",
                          "Enlarge the disk, or delete data. `coordd du` shows what uses the space."},
    /* A node's `--tls-cert` or `--peer-cert` expires within 14 days, or has expired. */
    [FINDING_CERTIFICATE_EXPIRING] =
        {"certificate_expiring", "warning",
         "Replace the certificate files, which the node then reloads. Under systemd, restart the service."},
    /* A member's time of day differs from that of the other members. Leases do not depend on the time of
     * day, but schedules do. */
    [FINDING_CLOCK_SKEW] = {"clock_skew", "warning", "Check the time synchronization (NTP) of that machine."},
    /* A backup contains protected data, so it needs a credential. Since the last backup, a node has begun to deny
     * anonymous backups, or has denied one. */
    [FINDING_BACKUP_DENIED] = {"backup_denied", "warning",
                               "Give the backup job a credential or a Unix socket, and run it again."},
    /* The most recent attempt to take a backup failed. */
    [FINDING_BACKUP_FAILED] =
        {"backup_failed", "warning",
         "`coordd events --kind backup` shows the cause. Correct it, and run `coordd backup` again."},
    /* The last successful backup is at least two days old. */
    [FINDING_BACKUP_OLD] = {"backup_old", "warning",
                            "Run `coordd backup`, and check the job that should run it daily."},
    /* The event history has reached its size limit, and covers less time than its setting `keep`. A
     * disconnected watch has less time to resume. */
    [FINDING_HISTORY_SHORT] =
        {"history_short", "warning",
         "Raise max_bytes or lower keep with PUT /v1/cluster/history, or enlarge the smallest disk."},
    /* A member crashed, was killed or lost power in the last 10 minutes, and has started again. After a
     * crash or an endless loop, the detail shows the crash record. */
    [FINDING_MEMBER_CRASHED] = {"member_crashed", "info",
                                "Report a crash with `coordd doctor --bundle FILE`. If no cause is shown, "
                                "read the node's previous log, and check for an out-of-memory kill."},
    /* All recent requests of one client have failed, or several TLS handshakes failed in the last minute. */
    [FINDING_CLIENT_FAILING] =
        {"client_failing", "info",
         "Read the error in the client's log, and check its address, its TLS settings and its credential."},
    /* An access token expires within 14 days, and at least 80% of its TTL has passed. Tokens with a TTL
     * below one day are not reported. */
    [FINDING_TOKEN_EXPIRING] = {"token_expiring", "info",
                                "Rotate the token with POST /v1/auth/tokens/NAME/rotate and deploy the new "
                                "secret, or revoke it if it is unused."},
    /* The members have different admin tokens, so a token that works at one node fails at another. */
    [FINDING_ADMIN_TOKEN_DIFFERS] =
        {"admin_token_differs", "info",
         "Unless this is intended, give all members the same --admin-token-file."},
    /* A node has loaded a new admin token or cluster secret, and temporarily accepts the old value too. */
    [FINDING_SECRET_ROTATING] =
        {"secret_rotating", "info",
         "No action is needed. To reject the old value immediately, send SIGHUP to the node."},
    /* New features are turned off, because some members run an older version or have `--max-level` set. */
    [FINDING_LEVEL_HELD] = {"level_held", "info",
                            "To finish the upgrade, upgrade these members or lift their --max-level. You "
                            "cannot roll back afterwards."},
    /* A member replaced its damaged data in the last 24 hours. */
    [FINDING_MEMBER_REPAIRED] = {"member_repaired", "info",
                                 "Check the disk. `coordd events --kind disk` shows what was damaged."},
    /* The cluster is at least two days old and has no record of a backup. */
    [FINDING_BACKUP_MISSING] =
        {"backup_missing", "info",
         "Run `coordd backup` daily. Replication does not protect against a mistaken delete."},
    /* In the last 2 minutes, a queue had at least five expired claims, and more expired claims than
     * completed tasks. */
    [FINDING_CLAIMS_EXPIRING] = {"claims_expiring", "info",
                                 "Check whether the workers crash or hang. If the tasks need more time, "
                                 "extend the claims or raise their ttl."},
    /* A ready task has waited at least 30 s. Its queue is paused, has reached a limit, or has too few
     * workers. */
    [FINDING_QUEUE_BEHIND] = {"queue_behind", "info",
                              "If the wait is too long, add workers, raise the queue's limits or resume it."},
    /* A paused task group has ready tasks, and the queue's oldest ready task has waited at least 30 s. */
    [FINDING_GROUP_PAUSED] =
        {"group_paused", "info",
         "Find the groups with `coordd queue list_groups QUEUE only_paused=true`, and resume each with "
         "`coordd queue patch_group QUEUE GROUP paused=false`."},
    /* A queue has dead tasks, which coordd no longer retries. */
    [FINDING_DEAD_TASKS] = {"dead_tasks", "info",
                            "Read the errors of the tasks, and then redrive or purge them."},
};

void findings_add(struct findings *findings, const struct finding *finding)
{
    const struct finding **worst = findings->worst[finding->code];
    size_t place = FINDINGS_PER_CODE;
    findings->counts[finding->code]++;
    for (; place && (!worst[place - 1] || worst[place - 1]->score < finding->score); place--)
        if (place < FINDINGS_PER_CODE) worst[place] = worst[place - 1];
    if (place < FINDINGS_PER_CODE) worst[place] = finding;
}

static struct slice status_of(struct slice gravest)
{
    if (slice_is(gravest, "critical")) return SLICE("failing");
    return slice_text(slice_is(gravest, "warning") ? "degraded" : "healthy");
}

void findings_show(const struct findings *findings, struct arena *arena, struct cluster_view *view)
{
    size_t count = 0, capacity = 0;
    for (size_t code = 0; code < FINDING_CODES; code++)
        if (findings->counts[code]) capacity += FINDINGS_PER_CODE;
    struct cluster_problem *problems = arena_alloc(arena, capacity * sizeof *problems);
    uint64_t total = 0;
    for (size_t code = 0; code < FINDING_CODES; code++) {
        const struct finding_kind *kind = &finding_kinds[code];
        total += findings->counts[code];
        for (size_t i = 0; i < FINDINGS_PER_CODE && findings->worst[code][i]; i++) {
            const struct finding *finding = findings->worst[code][i];
            problems[count++] = (struct cluster_problem){.code = slice_text(kind->code),
                                                         .severity = slice_text(kind->severity),
                                                         .detail = finding->detail,
                                                         .advice = slice_text(kind->advice),
                                                         .member = finding->member,
                                                         .object = finding->object};
        }
    }
    view->problems = (struct list){problems, count};
    view->problems_omitted = total - count;
    view->status = status_of(count ? problems[0].severity : SLICE(""));
}
