/* The cause of each outcome and what a client should do about it, in Markdown, as
 * ADVICE(NAME, cause, action). tests/reference/ generates the error reference from this list, and
 * api/call/problem.c uses the action if an error has no detail. That text is never stored, so it can change
 * freely. outcome.c checks that the list has exactly one entry for each outcome. */
ADVICE(OK, "The request succeeded.", "Use the result.")
ADVICE(CREATED, "The request succeeded and created an object.", "Use the result.")
ADVICE(NOTHING, "The request succeeded, and the response has no body.", "Do not parse the body.")
ADVICE(LOCK_HELD,
       "Another client holds the lock or is ahead in its queue, and `wait` was not set or timed out. A lock "
       "delay and the wait for a former holder have the same effect.",
       "Set `wait` to queue for the lock, or try again later.")
ADVICE(
    STALE_TOKEN, "The grant with this token has expired, was released, or was taken away.",
    "Stop the protected work, because another client may be doing it now. Acquire again to get a new token.")
ADVICE(FENCED, "The token in `Coord-Fence` is not a current token of the grant that the header names.",
       "Stop the protected work. Nothing was written.")
ADVICE(LEASE_NOT_FOUND,
       "The cluster has not issued a lease with this ID, or the lease is not of the kind that the operation "
       "needs.",
       "Check the lease ID and the address of the cluster.")
ADVICE(LEASE_OVER,
       "The lease has expired or was revoked, and everything attached to it was released. A retry with an "
       "idempotency key also gets this error if its grant has ended.",
       "Stop the work that depended on the lease. Start again with a new lease, and with a new idempotency "
       "key if you use one.")
ADVICE(DEADLOCK,
       "The request would wait for a lease that is itself waiting, directly or indirectly, for a lock of the "
       "caller's lease. `cycle` lists the waits.",
       "Release your locks and start again. To avoid deadlocks, acquire locks in a fixed order or all in one "
       "request.")
ADVICE(MODE_CONFLICT,
       "The requested mode cannot be combined with the lock's current use, for example a semaphore with an "
       "exclusive or shared lock.",
       "Use the same kind of lock in all clients, or use different names.")
ADVICE(LIMIT_MISMATCH,
       "The semaphore is in use with a different `limit`. Current versions do not return this error.",
       "Send the same `limit` as the other clients.")
ADVICE(PERMITS_EXCEED_LIMIT,
       "The request asks for more `permits` than the semaphore's `limit`, so it can never succeed.",
       "Request fewer permits, or raise the limit.")
ADVICE(WAITER_NOT_FOUND, "No client in the lock's queue matches the recipient of the transfer.",
       "Read the lock to see who is waiting.")
ADVICE(LOCK_NOT_HELD, "The operation needs a holder, but the lock is free.",
       "Check the lock's name. If you wanted the lock to be free, there is nothing to do.")
ADVICE(TOO_MANY_WAITERS, "The object already has the maximum number of waiting clients.",
       "Retry after a pause, or spread the clients over several objects.")
ADVICE(SENSELESS,
       "Each parameter is valid by itself, but the parameters conflict with each other or with the object's "
       "settings.",
       "Correct the request as `detail` describes.")
ADVICE(WAIT_BROKEN_OFF,
       "The waiting request was canceled, or a newer request of the same lease or owner replaced it.",
       "Send only one waiting request at a time for each object. Repeat the request if you still need it.")
ADVICE(SESSION_OVER,
       "The node that held the waiting request was disconnected from the Raft leader for too long. Nothing "
       "was changed.",
       "Repeat the request, preferably on another node.")
ADVICE(ELECTION_HELD, "Another candidate is the leader, and `wait` was not set or timed out.",
       "Set `wait` to remain a candidate, or campaign again later.")
ADVICE(KEY_NOT_FOUND, "The key does not exist. It may have been deleted or have expired.",
       "Check the key, or treat it as absent.")
ADVICE(PRECONDITION_FAILED,
       "A condition of the request, such as `If-Match`, does not hold, or a wait for a condition timed out.",
       "For a write, read the current state and decide again. For a wait, repeat the request.")
ADVICE(GUARDED,
       "A guard on the key's prefix accepts only writes with a current token of a certain lock or election.",
       "Acquire the guard's lock or leadership, and send its token in the `Coord-Fence` header.")
ADVICE(
    REVISION_GONE,
    "The events or old values of the requested revision have been trimmed, or it is from an earlier cluster.",
    "Read the current state again, and continue from the revision of that response.")
ADVICE(REVISION_AHEAD, "The cluster has not reached the requested revision.",
       "Use a revision that this cluster has returned.")
ADVICE(TOO_MANY_KEYS, "The request matches more keys than one request may process. Nothing was changed.",
       "Use a longer prefix. Delete a large range outside a transaction and without `prev`, or set `limit` "
       "and repeat the request.")
ADVICE(STORAGE_QUOTA, "The write would exceed the storage quota that `detail` names. Nothing was changed.",
       "Delete data in its paths, such as keys and dead tasks, or raise the quota's `max_bytes`.")
ADVICE(QUOTA_NOT_FOUND, "No storage quota has this name.", "Check the name, or create the quota.")
ADVICE(ZNODE_NOT_FOUND, "No znode has this path.", "Check the path by listing the children of its parent.")
ADVICE(ZNODE_CONFLICT,
       "The znode has children, an import is unfinished, or the target of an import is already in use.",
       "Resolve the cause that `detail` names, and repeat the request.")
ADVICE(DELETE_INCOMPLETE,
       "The deletion of a large range stopped at a guard, or lost its fence or its permission. The deletion "
       "of a queue stops if another queue starts to depend on one of its tasks. The keys or tasks that it "
       "had reached stay deleted.",
       "Resolve the cause that `detail` names, and repeat the request to delete the rest.")
ADVICE(TXN_REFUSED,
       "An operation in the transaction failed, so nothing was changed. `branch` and `position` identify the "
       "operation.",
       "Handle the error of the failed operation, and then send the transaction again.")
ADVICE(RETRY_MISMATCH,
       "An earlier request had the same `Idempotency-Key` but a different operation or different parameters.",
       "Generate a new key for each new request, and reuse a key only for an identical retry.")
ADVICE(RETRY_IN_FLIGHT, "Another attempt with this `Idempotency-Key` is still waiting.",
       "Retry with the same key after a pause.")
ADVICE(RETRY_FULL, "The cluster stores the maximum number of idempotency keys for this identity.",
       "Retry when older keys have expired. Keys that consist of one prefix and a counter take less space.")
ADVICE(LEASE_FULL, "The lease has the maximum number of locks, keys, tasks or other attachments.",
       "Release some attachments, or use an additional lease.")
ADVICE(NOT_LEADER, "The token does not belong to the current leadership term.",
       "Stop acting as the leader, and campaign again.")
ADVICE(CANDIDATE_NOT_FOUND, "No candidate in the election matches the request.",
       "Read the election to see its candidates.")
ADVICE(GUARD_NOT_FOUND, "No guard has exactly this prefix.", "List the guards to find the right prefix.")
ADVICE(UNCHANGED, "The object has not changed since the given revision, or a long poll timed out.",
       "Keep your copy of the object. Repeat a long poll to continue waiting.")
ADVICE(NOBODY_LEADS, "The operation needs a leader, but the election has none.",
       "Check the election's name, or wait until a candidate is elected.")
ADVICE(PARTLY_HELD,
       "A request for several locks names some locks that its lease holds and some that it does not.",
       "Request only the missing locks, or release the held ones first.")
ADVICE(CLAIM_LOST,
       "The token does not belong to the task's current attempt. The claim may have expired, and another "
       "worker may have the task.",
       "Stop working on the task, and claim the next one.")
ADVICE(TASK_NOT_FOUND, "The task does not exist in this queue, or it has finished and has been deleted.",
       "Check the queue and the task ID, including the IDs in `after`. To keep results longer, raise "
       "the queue's `retain_done`, and `retain_max` if it is set.")
ADVICE(QUEUE_NOT_FOUND, "The queue does not exist.",
       "Check the name. Enqueuing a task or setting the configuration creates a queue.")
ADVICE(QUEUE_FULL, "The queue has reached its `max_len`.",
       "Retry after a pause, add workers, or raise `max_len`.")
ADVICE(QUEUE_DRAINING, "The queue is draining, so it accepts no new tasks.",
       "Use another queue, or resume this one.")
ADVICE(QUEUE_NOT_EMPTY,
       "The queue has unfinished tasks that prevent its deletion or this change of its settings.",
       "Let the tasks finish or purge them, and then repeat the request.")
ADVICE(TASK_DUPLICATE,
       "Another task has the same deduplication `key`, and the request asked to reject duplicates.",
       "Use the existing task, or enqueue with a different `key`.")
ADVICE(TASK_OVER, "The task has already finished, or a redrive named a task that is not dead.",
       "Read the task to see its state.")
ADVICE(SCHEDULE_NOT_FOUND, "The schedule does not exist.", "Check the name, or create the schedule.")
ADVICE(TOO_MANY_SCHEDULES, "The cluster has the maximum number of schedules.",
       "Delete unused schedules. For work that runs only once, enqueue a task with `delay`.")
ADVICE(GROUP_NOT_FOUND, "The member group does not exist, or it was deleted.",
       "Check the name. A member should join again, which creates the group.")
ADVICE(MEMBER_GONE, "The member has left the group, or it missed its heartbeats and was declared failed.",
       "Stop working on the member's shards, and join again.")
ADVICE(MEMBER_FENCED, "Another process has joined the group with the same member ID.",
       "Stop this process. If it joined again, it would replace the other process.")
ADVICE(MEMBER_UNKNOWN, "The group has no member with this ID.", "Check the ID. A member should join again.")
ADVICE(MEMBER_ALIVE, "A live member has this ID, and the request set `on_conflict=reject`.",
       "Retry until the old membership has ended, or use a different ID.")
ADVICE(GROUP_FULL, "The group has its maximum number of members or of open broadcasts.",
       "Retry after a member has left or a broadcast has ended, or raise the group's `max_members`.")
ADVICE(GROUP_NOT_EMPTY,
       "The group cannot be deleted, or its number of shards changed, while members are using it.",
       "Let the members leave, and then repeat the request.")
ADVICE(NOBODY_ELIGIBLE, "No member of the group is both available and a match for the request's filters.",
       "Retry after a pause, or relax the filters.")
ADVICE(SHARD_NOT_FOUND, "The group has no shard with this number.",
       "Read the group's settings to see how many shards it has.")
ADVICE(SHARD_NOT_OWNED, "The token does not belong to the shard's current owner.",
       "Stop working on the shard.")
ADVICE(BROADCAST_NOT_FOUND,
       "The group has no broadcast with this ID, or it has been deleted to make space for newer ones.",
       "Check the group and the ID.")
ADVICE(NOT_TARGETED, "The member is not a recipient of the broadcast.",
       "Acknowledge only the broadcasts that the member has received.")
ADVICE(
    CLUSTER_LEVEL,
    "The request uses a feature that is not enabled until all nodes run a version that supports it.",
    "Finish the [upgrade](../upgrade.md). `held_back_by` names the nodes that prevent the level from rising.")
ADVICE(BUDGET_EXCEEDED,
       "The request would inspect or change too much data in one log entry. Nothing was changed.",
       "Split the transaction or the batch, or move lists and counts out of it.")
ADVICE(UNAUTHENTICATED,
       "The request has no credential, or its access token or JWT is invalid, expired or revoked.",
       "Send a valid token in the header `Authorization: Bearer TOKEN`, or use a client certificate.")
ADVICE(FORBIDDEN,
       "The caller's policies do not allow the operation, or the object belongs to another identity.",
       "Read `detail` to see what is missing. `GET /v1/auth/me` shows the caller's rules.")
ADVICE(POLICY_NOT_FOUND, "The request names a policy that does not exist.",
       "Check the name, or create the policy first.")
ADVICE(TOKEN_NOT_FOUND, "No access token has this name. It may have expired or been revoked.",
       "List the tokens to find the right name.")
ADVICE(TOKEN_EXISTS, "An access token with this name already exists.",
       "Choose a different name. To get a new secret for the existing token, rotate it.")
ADVICE(ACCESS_BEGINS, "Access control was turned on while the request was in flight. Nothing was changed.",
       "Repeat the request with a credential.")
ADVICE(LEADER_NOT_FOUND, "The request reads the leader's value, but the election has no leader.",
       "Check the election's name, or try again when a candidate has been elected.")
ADVICE(ISSUER_NOT_FOUND, "No trusted JWT issuer has this name.", "List the issuers to find the right name.")
ADVICE(ISSUER_CONFLICT,
       "Another issuer has the same `issuer` and `audience`, or an access token has a name that this "
       "issuer's identities would use.",
       "Use a different audience or name, as `detail` describes.")
ADVICE(ALREADY_DONE, "The run-once work has finished and must not run again.",
       "Skip the work. The response has its `result`.")
ADVICE(ONCE_HELD, "Another client is doing the run-once work.",
       "Set `wait` to wait until the work has finished or you can take it over.")
ADVICE(BARRIER_CLOSED, "Not all parties arrived, or left, within `wait`.",
       "Repeat the request to continue waiting.")
ADVICE(BARRIER_BROKEN, "The party named in `broken_by` crashed during this round.",
       "Enter again to start a new round.")
ADVICE(BARRIER_MISMATCH, "The parties that are already waiting sent a different value of `parties`.",
       "Use the same number in all clients.")
ADVICE(OUT_OF_BOUNDS,
       "The new value would be below `min`, above `max`, or outside the range of a counter. The counter was "
       "not changed.",
       "Add a smaller amount, or try again when the value has changed.")
ADVICE(LATCH_NOT_FOUND, "The latch has not been set, or it has been deleted.",
       "Set the latch before you count it down.")
ADVICE(RATE_LIMITED, "The rate limiter has too few tokens for this request. No tokens were taken.",
       "Retry after the time in `retry_after_ms` or the `Retry-After` header.")
ADVICE(BREAKER_OPEN, "Too many recent calls to the protected service have failed.",
       "Do not call the service. Ask the breaker again after `retry_after_ms`.")
ADVICE(COMMIT_EXISTS, "A two-phase commit with this name has different participants.",
       "Use a unique name for each commit.")
ADVICE(COMMIT_NOT_FOUND, "The two-phase commit has not begun, or it has been deleted.",
       "Check the name, and begin the commit before the participants vote.")
ADVICE(NO_PARTICIPANT, "The two-phase commit has no participant with this name.",
       "Use one of the names with which the commit began.")
ADVICE(VOTE_IS_FINAL, "The participant has already cast a different vote.",
       "Keep to the first vote, and wait for the decision.")
ADVICE(COMMIT_UNDECIDED, "The operation needs a decision, but some participants have not voted.",
       "Wait for the decision, and then repeat the request.")
ADVICE(BAD_REQUEST,
       "The request is not valid HTTP, has an invalid header, or was sent without TLS to a TLS port.",
       "Correct the request as `detail` describes.")
ADVICE(BAD_JSON, "The body is not valid JSON. `byte_offset` gives the position of the error.",
       "Correct the body. In a shell, check the quoting.")
ADVICE(BAD_FIELD,
       "The parameter or header named in `field` is unknown, missing, repeated, of the wrong type or out of "
       "range.",
       "Correct the parameter as `detail` describes.")
ADVICE(BAD_PATH, "The path has invalid percent-encoding or an invalid segment.",
       "Percent-encode the names in the path.")
ADVICE(BAD_HOST, "The `Host` header has a name that the node does not recognize as its own.",
       "Add the name to the node's `--hosts` setting, or connect with a name that the node accepts.")
ADVICE(CROSS_SITE, "A browser sent the request from a page of another origin.",
       "Call coordd from your backend, or serve the page and the API from the same origin through a proxy.")
ADVICE(ROUTE_NOT_FOUND, "No operation or page has this path.",
       "Check the path. A slash in a name must be written as `%2F`, except in a key.")
ADVICE(METHOD_NOT_ALLOWED, "The path exists, but does not support this HTTP method.",
       "Use one of the methods in `allow`. With curl, you may need `-X POST`.")
ADVICE(BODY_TOO_LARGE, "The body or the value exceeds the size in `limit`.",
       "Split the request, or store large data elsewhere and send a reference to it.")
ADVICE(HEADERS_TOO_LARGE, "The URL and the headers together exceed the size limit.",
       "Move long parameters from the query string to the body.")
ADVICE(NOT_ACCEPTABLE, "The operation cannot respond in any format that the `Accept` header lists.",
       "Remove the header, or request a format that `detail` names.")
ADVICE(OTHER_CLUSTER,
       "The `Coord-Cluster` header names a different cluster. This cluster was created again without its "
       "data, or the address now leads to an unrelated cluster. Nothing was changed.",
       "Treat all grants, leases and revisions from the previous cluster as lost, and read the state again.")
ADVICE(SANDBOX_IN_USE,
       "A different test run has reserved this `coordd sandbox`, or has reset it since the request's `owner` "
       "did. "
       "Nothing was changed.",
       "Retry a reset when the other run has ended. After any other operation, fail the test, because its "
       "data is "
       "gone.")
ADVICE(NO_LEADER,
       "The node knows no Raft leader, because an election is in progress or it cannot reach a majority. "
       "Nothing was changed.",
       "Retry on another node. If the error persists, check that a majority of the nodes are running and "
       "connected.")
ADVICE(NO_QUORUM, "The Raft leader cannot reach a majority of the voters. Nothing was changed.",
       "Retry on another node. If the error persists, check that a majority of the nodes are running and "
       "connected.")
ADVICE(OVERLOADED, "The node has reached a limit on connections, requests or memory. Nothing was changed.",
       "Wait for `Retry-After` seconds and retry, preferably on another node. Keep renewing your leases.")
ADVICE(SHUTTING_DOWN, "The node is stopping. Nothing was changed.", "Retry on another node.")
ADVICE(NODE_UNAVAILABLE, "This node cannot keep up with the cluster, for example because its disk is full.",
       "Retry on another node. The request had no effect.")
ADVICE(STARTING, "The node has not finished starting. Nothing was changed.",
       "Retry on another node, or after a pause.")
ADVICE(OUTCOME_UNKNOWN,
       "The write was submitted, but the node could not confirm its result in time. It may have been "
       "applied, or may still be.",
       "Retry with the same `Idempotency-Key`. Without a key, read the state before you repeat a write that "
       "must not happen twice.")
ADVICE(STORAGE_FULL,
       "The disk or the state's memory map is full, or the disk is too full for new tasks. Reads, renewals, "
       "releases and deletes still work.",
       "Delete data or add disk space. The node then accepts writes again automatically.")
ADVICE(MIN_REVISION_AHEAD, "The node did not apply the revision in `min_revision` or `since` in time.",
       "Retry, preferably on another node.")
ADVICE(MEMBER_NOT_FOUND, "No node of the cluster has this name.", "Run `coordd status` to list the members.")
ADVICE(MEMBER_EXISTS, "A node of the cluster already has this name, ID or peer address.",
       "Choose different values, or remove the old member first.")
ADVICE(CHANGE_PENDING,
       "The cluster makes one membership change at a time, and the previous one has not finished.",
       "Retry after a pause.")
ADVICE(LEARNER_BEHIND, "The node is still copying the cluster's data, so it cannot become a voter yet.",
       "Retry when `coordd status` shows that the node has caught up.")
ADVICE(QUORUM_AT_RISK, "After the change, too few reachable voters would remain to form a majority.",
       "Restart or remove the unreachable members first.")
ADVICE(TRANSFER_FAILED, "No other node took over the Raft leadership in time.",
       "Check that the target node is a reachable voter that has caught up, and retry.")
ADVICE(CHANGE_REFUSED,
       "The change is not possible. For example, it would exceed the maximum number of members or remove the "
       "last voter.",
       "Correct the request as `detail` describes.")
ADVICE(SECRET_NOT_REPLAYED,
       "An earlier request with this `Idempotency-Key` succeeded, but coordd does not store the secret that "
       "it returned.",
       "Rotate the token with a new idempotency key to get a new secret.")
ADVICE(ISSUER_CHANGED,
       "A JWT issuer was changed while the request was in flight. Nothing was changed by the request.",
       "Repeat the request.")
ADVICE(OPERATION_SUSPENDED,
       "An operator has suspended the operation with `--suspend`, or the node has crashed twice in this "
       "read. Nothing was changed.",
       "Retry later. `coordd doctor` shows what each node has suspended.")
ADVICE(TOO_MANY_REQUESTS,
       "This client has exceeded a per-client limit on connections, waiting requests, requests or bytes. "
       "Nothing was changed.",
       "Wait for `Retry-After` seconds and retry. Keep renewing your leases.")
