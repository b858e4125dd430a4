package coordd.spring;

import coordd.Client;
import coordd.HeldLock;
import coordd.LockOptions;
import coordd.ThreadLock;
import java.time.Duration;

/**
 * What the lock registry offers on every version of Spring Integration. The client renews the locks while they are held,
 * and keeps nothing for a free lock.
 */
public class CoorddLocks {
    final Client client;
    final String prefix;
    final Duration defaultTtl;

    CoorddLocks(Client client, String prefix, Duration ttl) {
        this.client = client;
        this.prefix = prefix;
        this.defaultTtl = ttl;
    }

    ThreadLock lockOf(Object key) {
        return new ThreadLock(client, prefix + key.toString(), LockOptions.exclusive().ttl(defaultTtl));
    }

    /** Returns the calling thread's grant, with its fencing token, or throws IllegalMonitorStateException. */
    public HeldLock held(Object key) {
        return lockOf(key).held();
    }

    /** Checks that the calling thread still holds the lock. */
    public void renewLock(Object key) {
        held(key).check();
    }

    /** Raises the TTL of the calling thread's lock to at least this duration. */
    public void renewLock(Object key, Duration ttl) {
        Calls.await(held(key).extendAsync(ttl));
    }

    /** Does nothing, because there is no cache of unused locks. */
    public void expireUnusedOlderThan(long age) {}
}
