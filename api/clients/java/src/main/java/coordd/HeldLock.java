package coordd;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/** A lock or a set of locks. Use it in try-with-resources. It is not reentrant. */
public final class HeldLock extends Grant {
    HeldLock(Tenure tenure) {
        super(tenure);
    }

    /** Returns the locks that were granted. */
    public List<String> names() {
        return tenure().names;
    }

    /** Returns the fence of one lock of a set. */
    public String fence(String name) {
        if (!names().contains(name)) {
            throw new IllegalArgumentException("this grant does not include the lock " + name);
        }
        return fenceOf(name);
    }

    /** Makes a shared lock exclusive and returns its new token, or throws {@link HeldException} after the wait. */
    public long upgrade(Duration maxWait) throws InterruptedException {
        return keeper.jobs.block(change(Map.of("mode", "exclusive"), maxWait));
    }

    /** The asynchronous form of {@link #upgrade}. */
    public CompletableFuture<Long> upgradeAsync(Duration maxWait) {
        return keeper.jobs.start(change(Map.of("mode", "exclusive"), maxWait));
    }

    /** Makes an exclusive lock shared, and returns its token. */
    public long downgrade() throws InterruptedException {
        return keeper.jobs.block(change(Map.of("mode", "shared"), Duration.ZERO));
    }

    /** The asynchronous form of {@link #downgrade}. */
    public CompletableFuture<Long> downgradeAsync() {
        return keeper.jobs.start(change(Map.of("mode", "shared"), Duration.ZERO));
    }

    /** Changes the permits of a semaphore and returns its token, or throws {@link HeldException} after the wait. */
    public long resize(int permits, Duration maxWait) throws InterruptedException {
        return keeper.jobs.block(change(Map.of("mode", "semaphore", "permits", permits), maxWait));
    }

    /** The asynchronous form of {@link #resize}. */
    public CompletableFuture<Long> resizeAsync(int permits, Duration maxWait) {
        return keeper.jobs.start(change(Map.of("mode", "semaphore", "permits", permits), maxWait));
    }

    /** Raises the TTL to at least this duration, and keeps the token. It fails in a session. */
    public void extend(Duration ttl) throws InterruptedException {
        keeper.jobs.block(extension(ttl));
    }

    /** The asynchronous form of {@link #extend}. */
    public CompletableFuture<Void> extendAsync(Duration ttl) {
        return keeper.jobs.start(extension(ttl));
    }

    private Job<Void> extension(Duration ttl) {
        Request request = Request.of("lock.extend", Map.of("name", names().get(0), "token", token(), "ttl", ttl));
        return using(stop -> {
            try {
                keeper.transport.send(stop, request.pinned(tenure().pin));
            } catch (RefusedException e) {
                throw e.hasCode("stale_token") ? lose(e) : e;
            }
            keeper.renew(stop, tenure(), keeper.transport.timeout); // This moves the local deadline, and checks a whole set.
            check();
            return null;
        });
    }

    private Job<Long> change(Map<String, Object> mode, Duration maxWait) {
        Tenure tenure = tenure();
        if (tenure.kind != Kind.LOCK) {
            throw new IllegalStateException("only a single lock can be upgraded, downgraded or resized");
        }
        Map<String, Object> arguments = new LinkedHashMap<>(tenure.arguments);
        arguments.keySet().retainAll(Set.of("name", "owner", "priority", "delay", "meta", "limit"));
        arguments.putAll(mode);
        arguments.put("lease", lease());
        long end = Clock.now() + Clock.nanos(maxWait);
        return using(stop -> {
            synchronized (keeper) { // An interrupted request may change the token. Only a renewal by token reveals that.
                tenure.ownsLease = false;
            }
            // On a lease that outlived the lock, the next request would acquire the lock again instead of changing it.
            keeper.renew(stop, tenure, keeper.transport.timeout);
            Signal cancelled = Signal.childOf(stop, ended);
            try {
                return sendChange(cancelled, arguments, end);
            } finally {
                cancelled.fire();
            }
        });
    }

    private long sendChange(Signal stop, Map<String, Object> arguments, long end) {
        Tenure tenure = tenure();
        while (true) {
            check();
            long left = Math.max(end - Clock.now(), 0);
            Request request = Acquisition.request(Kind.LOCK, arguments, left).pinned(tenure.pin);
            Request earlier = tenure.doubtfulChange;
            try {
                tenure.doubtfulChange = request.inFlight(); // Another thread may close the lock meanwhile.
                tenure.data = keeper.transport.sendAcquire(stop, request, keeper.transport.timeout).complete();
                tenure.token = tenure.data.number("token");
                check();
                tenure.doubtfulChange = null;
                return token();
            } catch (CoorddException e) {
                check();
                tenure.doubtfulChange = request.doubtful() && !(e instanceof RefusedException) ? request : earlier;
                if (!(e instanceof HeldException) || left <= Acquisition.LONGEST_WAIT) {
                    throw e;
                }
            }
        }
    }
}
