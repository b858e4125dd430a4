package coordd;

import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/** A candidate, a worker or a watch that runs in daemon threads until it is stopped, fails, or its client is closed. */
public final class Running implements AutoCloseable {
    /** In the thread of a handler, this is the signal that stops its worker. A handler must not wait for its own end. */
    static final ThreadLocal<Signal> HANDLING = new ThreadLocal<>();

    private final TaskErrors taskErrors;
    private final Signal stopping;
    private final Signal finished = new Signal();
    private final CompletableFuture<Void> done = new CompletableFuture<>();
    private volatile Thread thread;
    private volatile Throwable failure;

    Running(Transport transport, String description, Callback<Signal> body) {
        this(transport, description, new TaskErrors(), body);
    }

    Running(Transport transport, String description, TaskErrors taskErrors, Callback<Signal> body) {
        this.taskErrors = taskErrors;
        if (transport.jobs.closed.fired()) {
            throw transport.jobs.cancellation();
        }
        stopping = Signal.childOf(transport.jobs.closed);
        transport.jobs.begin();
        transport.threads.forCaller().execute(() -> {
            thread = Thread.currentThread();
            try {
                body.accept(stopping);
            } catch (Exception | Error e) {
                failure = e;
                Log.warn(description + " has ended", e);
            } finally {
                transport.jobs.end();
                conclude();
            }
        });
    }

    private void conclude() {
        thread = null;
        stopping.fire();
        finished.fire();
        if (failure == null) {
            done.complete(null);
        } else {
            done.completeExceptionally(failure);
        }
    }

    /** Waits for the end, and throws the error that caused it. A checked exception is wrapped in a {@link CoorddException}. */
    public void await() throws InterruptedException {
        if (!finished.await(finished, Clock.NEVER) && Thread.interrupted()) {
            throw new InterruptedException();
        } else if (failure instanceof Error error) {
            throw error;
        } else if (failure != null) {
            throw failure instanceof RuntimeException unchecked ? unchecked : new CoorddException(failure.toString(), failure);
        }
    }

    /** The asynchronous form of {@link #await}. */
    public CompletableFuture<Void> onEnd() {
        return done.copy();
    }

    /** For tests: returns a worker's first error, other than an AttemptException, whose task has not succeeded here since. */
    public Optional<Throwable> firstTaskError() {
        return taskErrors.first();
    }

    /** Starts an orderly stop, and returns {@link #onEnd}. */
    public CompletableFuture<Void> closeAsync() {
        stopping.fire();
        return onEnd();
    }

    /** Stops, and waits for the end even if the thread is interrupted. Only {@link #await} and the log report a failure. */
    @Override
    public void close() {
        stopping.fire();
        while (!finished.fired() && HANDLING.get() != stopping && canEnd(thread)) {
            finished.awaitUninterruptibly(Clock.SECOND);
        }
    }

    /** A callback that has called System.exit waits for the shutdown hooks, so a hook must not wait for it in turn. */
    private static boolean canEnd(Thread runner) {
        return runner == null || runner != Thread.currentThread() && Stream.of(runner.getStackTrace()).noneMatch(
                frame -> frame.getClassName().equals(Runtime.class.getName()) && frame.getMethodName().equals("exit"));
    }
}
