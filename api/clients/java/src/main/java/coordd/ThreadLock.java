package coordd;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;

/**
 * An exclusive, reentrant lock that belongs to a thread. All instances with the same client and name are the same lock.
 *
 * <p>Locking again sends no request. After a loss it throws {@link LostException}, as the final {@link #unlock} does.
 * The thread can then acquire the lock again.
 */
public class ThreadLock implements Lock {
    /** How long a timed attempt may exceed its wait, so that a short wait survives a failover. */
    private static final long GRACE = 3 * Clock.SECOND;

    record Key(Thread thread, String name) {}

    record Hold(HeldLock lock, long count) {}

    private final Client client;
    private final Map<Key, Hold> holds;
    private final String name;
    private final LockOptions options;

    /** Sends no request. The method that acquires the lock decides how long to wait, so the options must not. */
    public ThreadLock(Client client, String name, LockOptions options) {
        if (options.arguments().containsKey("mode") || options.arguments().containsKey("wait")) {
            throw new IllegalArgumentException("a ThreadLock needs LockOptions.exclusive(), without maxWait or noWait");
        }
        this.client = client;
        this.holds = client.threadHolds;
        this.name = name;
        this.options = options;
    }

    /** Returns the calling thread's grant, with its fencing token, or throws IllegalMonitorStateException. */
    public final HeldLock held() {
        return hold().lock;
    }

    @Override
    public final void lock() {
        acquireUninterruptibly(options);
    }

    @Override
    public final void lockInterruptibly() throws InterruptedException {
        acquire(options, Clock.NEVER);
    }

    @Override
    public final boolean tryLock() {
        try {
            acquireUninterruptibly(options.noWait());
            return true;
        } catch (HeldException e) {
            return false;
        }
    }

    /** Returns false only if the lock is held. During an outage, it throws within about 3 seconds after the given time. */
    @Override
    public final boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
        Duration wait = Duration.ofNanos(Math.max(unit.toNanos(time), 0));
        try {
            acquire(options.maxWait(wait), Clock.nanos(wait) + GRACE);
            return true;
        } catch (HeldException e) {
            return false;
        }
    }

    @Override
    public final void unlock() {
        Hold hold = hold();
        if (hold.count > 1) {
            holds.put(key(), new Hold(hold.lock, hold.count - 1));
        } else {
            holds.remove(key());
            hold.lock.close();
        }
    }

    @Override
    public final Condition newCondition() {
        throw new UnsupportedOperationException("a distributed lock has no conditions");
    }

    private Key key() {
        return new Key(Thread.currentThread(), name);
    }

    private Hold hold() {
        Hold hold = holds.get(key());
        if (hold == null) {
            throw new IllegalMonitorStateException("this thread does not hold the lock " + name);
        }
        return hold;
    }

    private void acquire(LockOptions settings, long limit) throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        Hold hold = holds.get(key());
        if (hold == null) {
            holds.put(key(), new Hold(client.lockWithin(limit, name, settings), 1));
        } else {
            hold.lock.check();
            holds.put(key(), new Hold(hold.lock, hold.count + 1));
        }
    }

    private void acquireUninterruptibly(LockOptions settings) {
        boolean interrupted = false;
        try {
            while (true) {
                try {
                    acquire(settings, Clock.NEVER);
                    return;
                } catch (InterruptedException e) {
                    interrupted = true;
                }
            }
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }
}
