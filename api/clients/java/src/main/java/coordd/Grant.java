package coordd;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;

/**
 * A lock, a leadership term, a task claim, a membership or a session. The library renews it until it is closed or lost.
 * It belongs to no thread, and all methods are safe for concurrent use.
 */
public class Grant implements AutoCloseable {
    final Keeper keeper;

    /** The signals of the grant are those of its tenure, except that a member outlasts its tenures. */
    final Signal lost = new Signal();
    final Signal ended = new Signal();
    final Signal yielded = new Signal();

    private final List<Interrupter> interrupters = new ArrayList<>();
    private volatile Tenure tenure;
    private boolean closed;

    Grant(Keeper keeper) {
        this.keeper = keeper;
    }

    Grant(Tenure tenure) {
        this(tenure.keeper);
        adopt(tenure);
        tenure.ended.listen(this::end);
    }

    final Tenure tenure() {
        return tenure;
    }

    final void adopt(Tenure next) {
        tenure = next;
        next.yielded.listen(yielded::fire);
    }

    final void end() {
        if (!tenure.loss.reason().equals(Tenure.RELEASED)) {
            lost.fire();
        }
        ended.fire();
    }

    /** Returns the name of the lock or election. A task has the name QUEUE/ID, and a member GROUP/ID. */
    public final String name() {
        return tenure.name;
    }

    /** Returns the fencing token, which is larger than that of every earlier grant. A session has none, and returns 0. */
    public final long token() {
        return tenure.token;
    }

    /** Returns the ID of the lease. Keys that are attached to it are deleted when the lease ends. */
    public final String lease() {
        return tenure.lease;
    }

    /** Returns the response that granted it. For a member, this is the response to the latest heartbeat. */
    public final Json data() {
        return tenure.data;
    }

    /** Returns the Coord-Fence header. For a set of locks, this is the fence of the first lock. A session has none. */
    public final String fence() {
        return fenceOf(tenure.names.get(0));
    }

    final String fenceOf(String name) {
        Tenure current = tenure;
        Map<String, Object> arguments = current.arguments;
        return switch (current.kind) {
            case LOCK, LOCK_SET -> escape(name);
            case TERM -> "election/" + escape(name);
            case ONCE -> "once/" + escape(name);
            case TASK -> "task/" + escape(arguments.get("queue")) + "/" + escape(arguments.get("id"));
            case MEMBER -> "member/" + escape(arguments.get("group")) + "/" + escape(arguments.get("id"));
            case SESSION -> throw new IllegalArgumentException("a session has no fence; use one of its locks");
        } + ":" + current.token;
    }

    private static String escape(Object name) {
        return Request.escape(Bytes.of(name.toString()), new StringBuilder()).toString();
    }

    /** Returns whether the work may continue. It sends no request, but reads the clock, so it notices a pause of the JVM. */
    public final boolean isValid() {
        return tenure.isValid();
    }

    /** Throws {@link LostException} unless the grant {@linkplain #isValid is valid}. */
    public final void check() {
        Tenure current = tenure;
        if (!current.isValid()) {
            throw current.lost();
        }
    }

    /** Returns whether the holder has been asked to finish early. The grant stays valid. */
    public final boolean shouldYield() {
        return yielded.fired();
    }

    /** Returns a future that completes when the holder is asked to finish early. */
    public final CompletableFuture<Void> onYield() {
        return when(yielded, () -> null);
    }

    /** Returns a future that completes when the work must stop, before the grant can expire. Closing is not a loss. */
    public final CompletableFuture<LostException> onLoss() {
        return when(lost, () -> tenure.lost());
    }

    private <T> CompletableFuture<T> when(Signal signal, Supplier<T> value) {
        CompletableFuture<T> future = new CompletableFuture<>();
        Executor callbacks = keeper.transport.threads.forCaller();
        Runnable stopListening = signal.listen(() -> future.completeAsync(value, callbacks));
        future.whenComplete((result, error) -> stopListening.run());
        return future;
    }

    /** Waits until the grant is lost or closed. */
    public final void awaitEnd() throws InterruptedException {
        if (!ended.await(ended, Clock.NEVER) && Thread.interrupted()) {
            throw new InterruptedException();
        }
    }

    /** Interrupts the calling thread if the grant is lost. When that thread closes the grant, the interruption is cleared. */
    public final void interruptOnLoss() {
        synchronized (interrupters) {
            if (!closed && interrupters.stream().noneMatch(Interrupter::targetsCurrentThread)) {
                interrupters.add(new Interrupter(lost, keeper.transport.threads));
            }
        }
    }

    /** Returns whether this is the first call. */
    final boolean markClosed() {
        synchronized (interrupters) {
            interrupters.forEach(Interrupter::disarm);
            boolean first = !closed;
            closed = true;
            return first;
        }
    }

    /**
     * Releases the grant, even in an interrupted thread. A release that cannot reach the cluster is only logged,
     * because the grant then expires. Further calls do nothing.
     *
     * @throws LostException if the grant had ended before this call
     */
    @Override
    public final void close() {
        if (markClosed()) {
            keeper.jobs.begin();
            try {
                release(finish());
            } finally {
                keeper.jobs.end();
            }
        }
    }

    /** The asynchronous form of {@link #close}. It cannot be cancelled. */
    public final CompletableFuture<Void> closeAsync() {
        if (!markClosed()) {
            return CompletableFuture.completedFuture(null);
        }
        boolean valid = finish();
        return keeper.jobs.startRelease(() -> release(valid));
    }

    boolean finish() {
        return tenure.finish();
    }

    void release(boolean valid) {
        Tenure last = tenure;
        LostException loss = valid ? Release.send(keeper.jobs.aborted, last) : last.lost();
        if (!valid && keeper.jobs.closed.fired()) { // The client no longer waits for cleanups.
            Signal limit = new Signal();
            limit.listen(keeper.transport.threads.after(Jobs.CLOSE_LIMIT, limit::fire));
            Release.send(limit, last);
            limit.fire();
        } else if (!valid && !last.loss.code().isEmpty()) { // A node has reported the loss, so the next grant waits for this.
            Release.send(keeper.jobs.aborted, last);
        } else if (!valid) {
            keeper.jobs.later(() -> Release.send(keeper.jobs.aborted, last));
        }
        if (loss != null) {
            throw loss;
        }
    }

    final LostException lose(RefusedException refusal) {
        tenure.lose(refusal.getMessage(), refusal.code());
        return tenure.lost();
    }

    final CoorddException loseIfEnded(RefusedException refusal) {
        boolean over = refusal.hasCode("lease_over", "lease_not_found", "not_leader", "nobody_leads", "claim_lost",
                Pin.OTHER_CLUSTER);
        return over ? lose(refusal) : refusal;
    }

    /** Wraps a job that needs the grant. It fires the stop signal if the node reports that the grant has ended. */
    final <T> Job<T> using(Job<T> job) {
        return stop -> {
            check();
            try {
                return job.run(stop);
            } catch (RefusedException e) {
                throw loseIfEnded(e);
            }
        };
    }

    final Job<Void> store(String operation, String field, Object value) {
        Request request = Request.of(operation, tenure.identity(Map.of(field, Json.of(value)))).pinned(tenure.pin);
        return using(stop -> keeper.transport.send(stop, request)).map(reply -> null);
    }
}
