package coordd.spring;

import coordd.Client;
import coordd.LockOptions;
import coordd.ThreadLock;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.springframework.integration.support.locks.DistributedLock;
import org.springframework.integration.support.locks.ExpirableLockRegistry;
import org.springframework.integration.support.locks.RenewableLockRegistry;

/** The locks of Spring Integration 7 (Spring Boot 4). */
public class CoorddLockRegistry extends CoorddLocks
        implements RenewableLockRegistry<DistributedLock>, ExpirableLockRegistry<DistributedLock> {
    /** A lock is named by the prefix and the string form of its key. It outlives a crashed holder by the TTL. */
    public CoorddLockRegistry(Client client, String prefix, Duration ttl) {
        super(client, prefix, ttl);
    }

    @Override
    public DistributedLock obtain(Object key) {
        return new RegistryLock(key, defaultTtl);
    }

    private final class RegistryLock extends ThreadLock implements DistributedLock {
        private final Object key;

        RegistryLock(Object key, Duration ttl) {
            super(client, prefix + key.toString(), LockOptions.exclusive().ttl(ttl));
            this.key = key;
        }

        @Override
        public void lock(Duration ttl) {
            new RegistryLock(key, ttl).lock();
        }

        @Override
        public boolean tryLock(Duration wait, Duration ttl) throws InterruptedException {
            return new RegistryLock(key, ttl).tryLock(TimeUnit.NANOSECONDS.convert(wait), TimeUnit.NANOSECONDS);
        }
    }
}
