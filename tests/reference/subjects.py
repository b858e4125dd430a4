"""Groups the error codes and the settings by subject. A name belongs to the first subject with a matching pattern."""

from fnmatch import fnmatchcase

ERRORS = {
    "Requests": "bad_* *_too_large senseless route_not_found method_not_allowed not_acceptable cross_site other_cluster "
                "precondition_failed duplicate_in_flight *idempotency*",
    "Availability and capacity": "no_leader no_quorum outcome_unknown overloaded shutting_down starting node_unavailable "
                                 "operation_suspended too_many_requests storage_* quota_*",
    "Leases, fencing and waits": "lease_* fenced stale_token session_over wait_broken_off too_many_waiters",
    "Locks": "lock_* deadlock mode_conflict limit_mismatch partly_held permits_* waiter_not_found",
    "Elections": "election_* candidate_* leader_not_found nobody_leads not_leader",
    "Queues and schedules": "queue_* task_* claim_* *schedule*",
    "Groups": "group_* member_alive member_fenced member_gone member_unknown nobody_eligible shard_* broadcast_* not_targeted",
    "Keys, transactions and watches": "key_* guard* *revision_* too_many_keys delete_incomplete txn_* budget_exceeded",
    "Other primitives": "once_* already_done out_of_bounds latch_* barrier_* rate_limited breaker_* commit_* "
                        "no_participant vote_*",
    "Znodes": "znode_*",
    "Sandbox": "sandbox_*",
    "Access control": "unauthenticated forbidden access_* issuer_* policy_* token_* secret_*",
    "Cluster": "cluster_* change_* member_exists member_not_found learner_* quorum_* transfer_failed",
}
SETTINGS = {
    "Node": "name data-dir listen config label socket-mode hosts ui",
    "Cluster": "initial-cluster join peer-listen advertise-peer observer leader-priority repair suspend max-level "
               "log-keep-mb heartbeat-ms election-*",
    "Security": "tls-* *-token-file accept-access-gap *cluster-secret-file peer-*",
    "etcd API": "etcd-*",
    "ZooKeeper protocol": "zookeeper-*",
    "Capacity": "api-threads connections-* streams-* client-* idle-timeout",
    "Logging": "log-* slow-request",
}


def by_subject(subjects, level, entries):
    """Returns the blocks of the entries, which map a name to its blocks, under a heading for each subject."""
    blocks, left = [], dict(entries)
    for subject, patterns in subjects.items():
        names = [name for name in left if any(fnmatchcase(name, pattern) for pattern in patterns.split())]
        blocks += [f"{'#' * level} {subject}", *(block for name in names for block in left.pop(name))]
    assert not left, f"add a subject for {', '.join(left)} to tests/reference/subjects.py"
    return blocks
