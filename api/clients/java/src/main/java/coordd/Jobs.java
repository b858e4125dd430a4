package coordd;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;

/** Runs the calls and the cleanups of one client, and waits for them when the client is closed. */
final class Jobs {
    static final long CLOSE_LIMIT = 5 * Clock.SECOND;

    private static final ThreadLocal<Slot> SLOT = new ThreadLocal<>();

    final Signal closed = new Signal();
    /** It fires when a closing client stops waiting for its cleanups. */
    final Signal aborted = new Signal();

    private final Threads threads;
    private final Gate calls = new Gate(256);
    private final Gate releases = new Gate(64);
    private final Gate cleanups = new Gate(16);
    private final AtomicInteger busy = new AtomicInteger();
    private final Signal drained = new Signal();

    /** The place of an asynchronous call among those that have a thread. */
    private static final class Slot {
        final Signal vacated = new Signal();
        long queuedAt = Clock.now();
    }

    Jobs(Threads threads) {
        this.threads = threads;
    }

    /** Returns when the current call was queued, if this is its first request. A call that waits lets the next one start. */
    static long beforeRequest(boolean waits) {
        Slot slot = SLOT.get();
        if (slot == null) {
            return Clock.NEVER;
        }
        if (waits) {
            slot.vacated.fire();
        }
        long queuedAt = slot.queuedAt;
        slot.queuedAt = Clock.NEVER;
        return queuedAt;
    }

    UnavailableException cancellation() {
        return new UnavailableException(closed.fired() ? "the client is closed" : "the call was cancelled");
    }

    void begin() {
        busy.incrementAndGet();
    }

    void end() {
        if (busy.decrementAndGet() == 0 && closed.fired()) {
            drained.fire();
        }
    }

    <T> T block(Job<T> job) throws InterruptedException {
        begin();
        try {
            while (true) {
                try {
                    return job.run(closed);
                } catch (Job.Postponed postponed) {
                    closed.await(postponed.event, postponed.delay);
                }
            }
        } catch (CoorddException e) {
            if (e.isUnreachable() && Thread.interrupted()) {
                throw (InterruptedException) new InterruptedException(e.getMessage()).initCause(e);
            }
            throw e;
        } finally {
            end();
        }
    }

    /** Runs the jobs concurrently. The future completes when all have ended, and has the first error in the list's order. */
    <T> CompletableFuture<List<T>> startAll(List<Job<T>> jobs) {
        List<CompletableFuture<T>> futures = jobs.stream().map(this::start).toList();
        CompletableFuture<List<T>> all = CompletableFuture.allOf(futures.toArray(CompletableFuture<?>[]::new))
                .handle((nothing, error) -> futures.stream().map(CompletableFuture::join).toList());
        all.whenComplete((results, error) -> futures.forEach(future -> future.cancel(false)));
        return all;
    }

    <T> List<T> blockAll(List<Job<T>> jobs) throws InterruptedException {
        CompletableFuture<List<T>> all = startAll(jobs);
        try {
            return all.get();
        } catch (ExecutionException e) {
            throw e.getCause() instanceof RuntimeException cause ? cause : new CompletionException(e.getCause());
        } finally {
            all.cancel(false);
        }
    }

    /** Completing the future from outside, for example by cancel or orTimeout, cancels the job. */
    <T> CompletableFuture<T> start(Job<T> job) {
        return start(calls, job);
    }

    CompletableFuture<Void> startRelease(Runnable release) {
        return start(releases, stop -> {
            release.run();
            return null;
        });
    }

    private <T> CompletableFuture<T> start(Gate gate, Job<T> job) {
        CompletableFuture<T> future = new CompletableFuture<>();
        Signal stop = Signal.childOf(closed);
        future.whenComplete((result, error) -> stop.fire());
        begin();
        queue(gate, threads.forCaller(), job, stop, future);
        return future;
    }

    private <T> void queue(Gate gate, Executor executor, Job<T> job, Signal stop, CompletableFuture<T> future) {
        Slot slot = new Slot();
        slot.vacated.listen(gate::leave);
        gate.enter(() -> executor.execute(() -> {
            try {
                deliver(runIn(slot, job, stop), future);
            } catch (Job.Postponed postponed) {
                Signal resumed = Signal.childOf(stop, postponed.event);
                resumed.listen(threads.after(postponed.delay, resumed::fire));
                resumed.listen(() -> queue(gate, executor, job, stop, future));
            } catch (RuntimeException | Error e) {
                end();
                future.completeExceptionally(e);
            }
        }));
    }

    /** The slot is free before the future's callbacks run, so they may block or wait for other calls. */
    private static <T> T runIn(Slot slot, Job<T> job, Signal stop) {
        SLOT.set(slot);
        try {
            return job.run(stop);
        } finally {
            SLOT.remove();
            slot.vacated.fire();
        }
    }

    /** The job ends before the callbacks run, because they may close the client. */
    private <T> void deliver(T result, CompletableFuture<T> future) {
        future.whenComplete((delivered, error) -> {
            if (delivered != result && result instanceof Grant unwanted) {
                unwanted.closeAsync();
            } else if (delivered != result && result instanceof Discovery unwanted) {
                unwanted.close();
            }
        });
        end();
        future.complete(result);
    }

    /** Runs a cleanup that neither delays its caller nor is cancelled with it. */
    void later(Runnable cleanup) {
        begin();
        cleanups.enter(() -> threads.execute(() -> {
            try {
                cleanup.run();
            } finally {
                cleanups.leave();
                end();
            }
        }));
    }

    void drain() {
        if (busy.get() > 0) {
            drained.awaitUninterruptibly(CLOSE_LIMIT);
        }
        aborted.fire();
    }
}
