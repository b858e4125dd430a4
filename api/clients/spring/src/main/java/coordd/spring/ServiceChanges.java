package coordd.spring;

import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/** The signal that the services or their instances should be read again. Reports merge until the consumer takes them. */
final class ServiceChanges {
    private static final long RETRY_MS = 5000;

    private final BlockingQueue<Boolean> pending = new ArrayBlockingQueue<>(1);
    private final AtomicBoolean retrying = new AtomicBoolean();

    void report() {
        pending.offer(true);
    }

    /** Call this after a failed lookup, because a gateway does not repeat one until the next event. */
    void reportLater() {
        if (!retrying.getAndSet(true)) {
            CompletableFuture.delayedExecutor(RETRY_MS, TimeUnit.MILLISECONDS, Runnable::run).execute(() -> {
                retrying.set(false);
                report();
            });
        }
    }

    /** Returns false if there was no report within this time. */
    boolean await(long milliseconds) throws InterruptedException {
        return pending.poll(milliseconds, TimeUnit.MILLISECONDS) != null;
    }
}
