package coordd.spring;

import coordd.Api;
import coordd.Client;
import coordd.CoorddException;
import coordd.HeldException;
import coordd.Operation;
import coordd.Option;
import coordd.RefusedException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import net.javacrumbs.shedlock.core.AbstractSimpleLock;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.Utils;
import org.springframework.util.Assert;

/**
 * ShedLock's locks. A ShedLock job never checks whether it has lost its lock, so the lock must not depend on renewals:
 * its TTL is {@code lockAtMostFor}.
 */
public class CoorddLockProvider implements ExtensibleLockProvider {
    private static final System.Logger LOG = System.getLogger("coordd");

    /** A job that has outlived its lock must not see the token of its successor in the same process. */
    private record Run(Thread thread, String name) {}

    private final Client client;
    private final String prefix;
    private final String owner = Utils.getHostname() + ":" + ProcessHandle.current().pid();
    private final Map<Run, Long> tokens = new ConcurrentHashMap<>();

    /** The prefix is added to the name of each lock. */
    public CoorddLockProvider(Client client, String prefix) {
        this.client = client;
        this.prefix = prefix;
    }

    /** Returns the fencing token of the lock that the calling thread has acquired, or throws IllegalStateException. */
    public long token(String name) {
        Long token = tokens.get(new Run(Thread.currentThread(), prefix + name));
        Assert.state(token != null, () -> "this thread does not hold the lock " + name);
        return token;
    }

    /** Like {@link #token}, in the form that {@link coordd.Option#fence(String)} takes. */
    public String fence(String name) {
        return URLEncoder.encode(prefix + name, StandardCharsets.UTF_8).replace("+", "%20") + ":" + token(name);
    }

    @Override
    public Optional<SimpleLock> lock(LockConfiguration configuration) {
        Run run = new Run(Thread.currentThread(), prefix + configuration.getName());
        boolean needsExtension = ttl(configuration).compareTo(CoorddProperties.MAX_TTL) > 0;
        Duration ttl = needsExtension ? CoorddProperties.MAX_TTL : ttl(configuration);
        long start = System.nanoTime();
        Option cluster = Option.sameCluster();
        long token;
        try {
            token = Calls.await(client.callAsync(Api.lockAcquire(run.name).owner(owner).ttl(ttl), cluster)).token();
        } catch (HeldException e) {
            return Optional.empty();
        }
        tokens.put(run, token);
        Hold hold = new Hold(configuration, run, token, cluster);
        try {
            if (wasOvertaken(run.name, token, since(start), configuration.getLockAtLeastFor())) {
                hold.release(Duration.ZERO);
                return Optional.empty();
            }
            return needsExtension ? hold.doExtend(configuration) : Optional.of(hold);
        } catch (CoorddException e) {
            hold.release(Duration.ZERO);
            throw e;
        }
    }

    /**
     * Returns whether the job has run elsewhere while this request was delayed. ShedLock expects an immediate attempt, which
     * would have found the lock held, but a retry can outlast the other instance's minimum hold.
     */
    private boolean wasOvertaken(String name, long token, Duration delay, Duration atLeast) {
        if (atLeast.isZero() || delay.compareTo(atLeast.dividedBy(2)) < 0) {
            return false; // The minimum hold covers this delay, and leaves its other half for clock skew.
        }
        Api.LockView lock;
        try {
            lock = Calls.await(client.callAsync(Api.lockGet(name)));
        } catch (RefusedException e) {
            if (e.status() != 403) {
                throw e;
            }
            LOG.log(System.Logger.Level.WARNING, "a delayed job may run twice, because the lock {0} is not readable", name);
            return false;
        }
        if (lock.holders().isEmpty() || lock.holders().get(0).token() != token) {
            return true;
        }
        Instant requested = Instant.parse(lock.holders().get(0).since()).minus(delay); // All times are the cluster's.
        return lock.history().stream().anyMatch(past ->
                Instant.parse(past.since()).plus(atLeast).isAfter(requested) || Instant.parse(past.ended()).isAfter(requested));
    }

    private static Duration since(long nanoTime) {
        return Duration.ofNanos(System.nanoTime() - nanoTime);
    }

    private static Duration ttl(LockConfiguration configuration) {
        return Collections.max(List.of(configuration.getLockAtMostFor(), CoorddProperties.MIN_TTL));
    }

    private final class Hold extends AbstractSimpleLock {
        private final Run run;
        private final long token;
        private final Option cluster;
        private final long grantedAt = System.nanoTime();

        Hold(LockConfiguration configuration, Run run, long token, Option cluster) {
            super(configuration);
            this.run = run;
            this.token = token;
            this.cluster = cluster;
        }

        @Override
        protected void doUnlock() {
            release(lockConfiguration.getLockAtLeastFor().minus(since(grantedAt)));
        }

        @Override
        protected Optional<SimpleLock> doExtend(LockConfiguration next) {
            if (callIfHeld(Api.lockExtend(run.name, token, ttl(next)))) {
                return Optional.of(new Hold(next, run, token, cluster));
            }
            tokens.remove(run, token);
            return Optional.empty();
        }

        void release(Duration cooldown) {
            tokens.remove(run, token);
            Api.LockReleaseArgs release = Api.lockRelease(run.name, token);
            callIfHeld(cooldown.toMillis() > 0 ? release.cooldown(cooldown) : release);
        }

        private boolean callIfHeld(Operation<?> operation) {
            try {
                Calls.await(client.callAsync(operation, cluster));
                return true;
            } catch (RefusedException e) {
                if (!List.of("stale_token", "other_cluster").contains(e.code())) {
                    throw e;
                }
                LOG.log(System.Logger.Level.WARNING, "the lock {0} ended before its job; check lockAtMostFor", run.name);
                return false;
            }
        }
    }
}
