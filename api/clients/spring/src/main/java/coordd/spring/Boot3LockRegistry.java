package coordd.spring;

import coordd.Client;
import java.time.Duration;
import java.util.concurrent.locks.Lock;
import org.springframework.integration.support.locks.ExpirableLockRegistry;
import org.springframework.integration.support.locks.RenewableLockRegistry;

/** The locks of Spring Integration 6 (Spring Boot 3), which has neither DistributedLock nor generic registries. */
@SuppressWarnings("rawtypes")
public class Boot3LockRegistry extends CoorddLocks implements RenewableLockRegistry, ExpirableLockRegistry {
    /** A lock is named by the prefix and the string form of its key. It outlives a crashed holder by the TTL. */
    public Boot3LockRegistry(Client client, String prefix, Duration ttl) {
        super(client, prefix, ttl);
    }

    @Override
    public Lock obtain(Object key) {
        return lockOf(key);
    }
}
