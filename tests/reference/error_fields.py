"""Lists the fields that each error code fills. test_error_fields.py compares the list with a node's responses.

The errors of a primitive share one record, so the OpenAPI specification has only the union of their fields.
"""

WHOLE_RECORD = ""  # The error fills its record like a successful response, as far as the object's state allows.
LOCK = "name mode holder waiters delayed_ms next_grant_in_ms"
ELECTION = "name leader candidates next_grant_in_ms"
QUEUE = "queue paused draining len max_len"

# Each row has the tag of the operations, the codes and their fields.
FILLED = (
    ("lock", "lock_held", f"{LOCK} position"),
    ("lock", "stale_token fenced", f"{LOCK} ended"),
    ("lock", "deadlock", f"{LOCK} cycle"),
    ("lock", "mode_conflict limit_mismatch partly_held waiter_not_found too_many_waiters lease_full", LOCK),
    ("lock", "lock_not_held", "name waiters delayed_ms"),
    ("election", "election_held", f"{ELECTION} position"),
    ("election", "not_leader fenced", f"{ELECTION} ended"),
    ("election", "candidate_not_found too_many_waiters lease_full", ELECTION),
    ("election", "nobody_leads", "name candidates"),
    ("kv", "key_not_found", "key"),
    ("kv", "precondition_failed", "key revision create_revision version"),
    ("kv", "guarded", "key guard lock election"),
    ("kv", "revision_gone revision_ahead", "oldest newest"),
    ("kv", "too_many_keys", "limit"),
    ("kv", "lease_full", "key limit"),
    ("queue", "queue_full queue_draining", QUEUE),
    ("queue", "task_duplicate", f"{QUEUE} id state"),
    ("queue", "claim_lost task_over stale_token", "queue id state attempt worker since"),
    ("queue", "task_not_found", f"{QUEUE} id"),
    ("group", "group_not_found group_not_empty group_full nobody_eligible shard_not_found", "group members"),
    ("group", "member_unknown", "group members id"),
    ("group", "member_alive member_fenced member_gone broadcast_not_found not_targeted shard_not_owned",
     "group members id state since"),
    ("txn", "txn_refused", WHOLE_RECORD),
    ("watch", "revision_gone", "oldest revision"),
    ("once", "once_held already_done stale_token", WHOLE_RECORD),
    ("counter", "out_of_bounds", WHOLE_RECORD),
    ("barrier", "barrier_closed barrier_broken", WHOLE_RECORD),
    ("limit", "rate_limited", WHOLE_RECORD),
    ("breaker", "breaker_open", WHOLE_RECORD),
    ("commit", "commit_exists commit_undecided no_participant vote_is_final", WHOLE_RECORD),
)


def fields_of(code):
    """Maps each tag to the names of the fields that its operations fill for the code."""
    return {tag: fields.split() for tag, codes, fields in FILLED if code in codes.split()}
