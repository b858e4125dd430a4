package coordd;

/** Names the operations that acquire, renew and release each kind of grant. */
enum Kind {
    LOCK("lock.acquire", "lock.renew", "lock.release"),
    LOCK_SET("lock.acquire_many", "lock.renew", "lock.release_many"),
    TERM("election.campaign", "election.renew", "election.resign"),
    TASK("queue.claim", "queue.extend", "queue.release"),
    MEMBER("group.join", "group.heartbeat", "group.leave"),
    ONCE("once.begin", "lease.renew", "once.fail"),
    SESSION("lease.create", "lease.renew", "lease.revoke");

    final String acquire;
    final String renew;
    final String release;

    Kind(String acquire, String renew, String release) {
        this.acquire = acquire;
        this.renew = renew;
        this.release = release;
    }
}
