package coordd.testing;

import coordd.Api;
import coordd.Client;
import coordd.ClientBuilder;
import coordd.Grant;
import coordd.NamedTask;
import coordd.RefusedException;
import coordd.Running;
import coordd.TestHooks;
import coordd.WorkOptions;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;

/**
 * An empty cluster of one real node. It uses the sandbox at COORDD_SANDBOX_URL, unless there are flags. Otherwise it runs the
 * program that COORD_BINARY names, or else {@code coordd} from PATH.
 */
public final class TestNode implements AutoCloseable {
    private static final long BUSY = -1;
    private static final String ENDLESS = "36500d";

    private final List<Client> clients = new CopyOnWriteArrayList<>();
    private final AtomicReference<Outage> outage = new AtomicReference<>();
    private final String url;
    private final Sandbox sandbox;
    /** Why the node is not a sandbox, or null. */
    private final String rejection;
    private final Runnable stop;
    private volatile String cluster;
    private volatile boolean allowTaskErrors;

    private interface Action {
        void run() throws InterruptedException;
    }

    /** A period in which the node is unavailable. */
    public final class Outage implements AutoCloseable {
        /** How far the clock has been advanced during the outage. */
        private final AtomicReference<Duration> advanced = new AtomicReference<>(Duration.ZERO);

        private Outage() {}

        /** Returns when the node serves again. Further calls do nothing. */
        @Override
        public void close() {
            if (outage.compareAndSet(this, null)) {
                sandbox.call("outage", "for=0");
            }
        }
    }

    private TestNode(Sandbox sandbox, String rejection, Runnable stop) {
        url = sandbox.url;
        this.sandbox = sandbox;
        this.rejection = rejection;
        this.stop = stop;
    }

    /** Provides a node, and waits until it accepts writes. The flags are those of {@code coordd serve}. */
    public static TestNode start(String... flags) throws IOException, InterruptedException {
        return startAt(null, flags);
    }

    /** Like {@link #start}, but the node's clock starts at the given time. Null means the real time. */
    public static TestNode startAt(Instant time, String... flags) throws IOException, InterruptedException {
        String shared = System.getenv().getOrDefault("COORDD_SANDBOX_URL", "");
        TestNode node;
        if (shared.isEmpty() || flags.length > 0) {
            Program program = Program.start(flags);
            node = new TestNode(new Sandbox(program.url()), program.rejection, program::stop);
        } else {
            Sandbox sandbox = new Sandbox(shared);
            sandbox.reserve(Sandbox.WAIT_LIMIT);
            node = new TestNode(sandbox, null, sandbox::release);
        }
        boolean started = false;
        try {
            if (time != null) {
                node.control("reset", "time=" + time);
            }
            node.connect(Client.builder().token(""));
            node.settle();
            node.cluster = node.rejection == null ? node.sandbox.header("Coord-Cluster") : null;
            started = true;
            return node;
        } finally {
            if (!started) {
                node.close();
            }
        }
    }

    /** Sends a write without an effect, and so waits for the work that the node has started by itself. */
    private void settle() throws InterruptedException {
        client().delete("coordd-test/absent");
    }

    /** Returns the endpoint of the node. */
    public String url() {
        return url;
    }

    /** Returns a client that is closed with the node. */
    public Client client() {
        return clients.get(0);
    }

    /** Returns another client, for example with middleware. It is closed with the node. */
    public Client connect(ClientBuilder builder) {
        Client client = builder.endpoints(url()).build();
        clients.add(client);
        return client;
    }

    private Instant control(String operation, String query) {
        if (rejection != null) {
            throw new IllegalStateException(
                    operation + " needs a sandbox, but \"coordd sandbox\" has rejected the flags: " + rejection);
        }
        return sandbox.call(operation, query);
    }

    /**
     * Moves the node's clock, and returns its new time when everything that was due has happened.
     * Holders keep their grants, unless the node is in an outage that lasts too long for their TTL.
     */
    public Instant advance(Duration duration) {
        if (duration.isNegative()) {
            throw new IllegalArgumentException("the clock cannot be advanced by the negative duration " + duration);
        }
        Instant time = control("advance", "by=" + duration.plusNanos(999_999).toMillis() + "ms");
        Outage current = outage.get();
        if (current == null) {
            uninterrupted(this::signalEnded);
        } else {
            TestHooks.signalOutlasted(cluster, current.advanced.accumulateAndGet(duration, Duration::plus));
        }
        return time;
    }

    /** Makes the node unavailable until the result is closed. Its data stays. */
    public Outage outage() {
        if (outage.get() != null) {
            throw new IllegalStateException("an outage is already in progress");
        }
        control("outage", "for=" + ENDLESS);
        Outage started = new Outage();
        outage.set(started);
        return started;
    }

    /** Ends a grant at the node. It is invalid when the method returns. For a task, pass {@code task.claim()}. */
    public void lose(Grant grant) {
        loseBy(() -> TestHooks.end(grant));
    }

    /** Ends a grant that the test cannot reach. It is invalid for all its holders in this process when the method returns. */
    public void lose(GrantKind kind, String name) {
        loseBy(() -> kind.end(client(), name));
    }

    /** Takes a lock from its holders. For the holders in this process, the lock is invalid when the method returns. */
    public void loseLock(String name) throws InterruptedException {
        loseBy(() -> GrantKind.breakLock(client(), name));
    }

    private void loseBy(Action ending) {
        if (outage.get() != null) {
            throw new IllegalStateException(
                    "lose cannot reach the node during an outage; advance the clock by the grant's TTL instead");
        }
        uninterrupted(() -> {
            ending.run();
            signalEnded();
        });
    }

    /** The caller may be a holder whose stop signal is an interruption. That must not cancel the action. */
    private static void uninterrupted(Action action) {
        CompletableFuture<Throwable> failure = new CompletableFuture<>();
        new Thread(() -> {
            try {
                action.run();
                failure.complete(null);
            } catch (InterruptedException | RuntimeException | Error e) {
                failure.complete(e);
            }
        }, "coordd-test-loss").start();
        Throwable thrown = failure.join();
        if (thrown != null) {
            throw thrown instanceof RuntimeException unchecked ? unchecked : new IllegalStateException(thrown);
        }
    }

    /** Only a sandbox reveals the clients that the application has created itself. */
    private void signalEnded() throws InterruptedException {
        if (rejection == null) {
            TestHooks.signalEnded(cluster);
            return;
        }
        for (Client client : clients) {
            client.renewAll();
        }
    }

    /** Sets whether {@code drain} returns normally although a handler has failed (default: false). */
    public void allowTaskErrors(boolean allow) {
        allowTaskErrors = allow;
    }

    /**
     * Serves the handlers until their queues have no ready or claimed task. Use {@link #advance} to skip a delay.
     * It moves the clock itself if ready tasks wait only for time, as under a rate limit.
     * It then throws the {@linkplain Running#firstTaskError first error} of a handler, a checked one inside an AssertionError.
     */
    public void drain(NamedTask.Handler... handlers) throws InterruptedException {
        String[] queues = Stream.of(handlers).map(NamedTask.Handler::queue).toArray(String[]::new);
        drain(client().serve(WorkOptions.concurrency(1), handlers), queues);
    }

    /** Closes your own worker when the queues have no ready or claimed task, and throws the first error of a handler. */
    public void drain(Running worker, String... queues) throws InterruptedException {
        CompletableFuture<Void> end = worker.onEnd();
        boolean advanced = false;
        try (worker) {
            while (true) {
                Sandbox.DrainState state = drainState(queues);
                advanced |= state.advanced();
                if (state.empty()) {
                    break;
                }
                if (end.isDone()) {
                    worker.await();
                    throw new IllegalStateException("the worker ended before the queues were empty");
                }
                Thread.sleep(5);
            }
        }
        worker.await();
        if (advanced) {
            uninterrupted(this::signalEnded);
        }
        Throwable failure = allowTaskErrors ? null : worker.firstTaskError().orElse(null);
        if (failure instanceof RuntimeException unchecked) {
            throw unchecked;
        } else if (failure != null) {
            throw failure instanceof Error error ? error : new AssertionError("a task failed: " + failure, failure);
        }
    }

    private Sandbox.DrainState drainState(String... queues) throws InterruptedException {
        Sandbox.DrainState state = rejection == null ? sandbox.drain(queues) : null;
        if (state != null) {
            return state;
        }
        // A task can move on to a queue that was already inspected, so two passes in a row must agree.
        long claims = claimsIfEmpty(queues);
        settle();
        return new Sandbox.DrainState(claims != BUSY && claims == claimsIfEmpty(queues), false);
    }

    /** Returns how many claims the queues have ever had, or BUSY. */
    private long claimsIfEmpty(String... queues) throws InterruptedException {
        long claims = 0;
        for (String name : queues) {
            try {
                Api.Queue queue = client().call(Api.queueGet(name));
                if (queue.claimed() > 0 || queue.ready() > 0 && !queue.paused()) {
                    return BUSY;
                }
                claims += queue.totals().claimed();
            } catch (RefusedException e) {
                if (!e.code().equals("queue_not_found")) {
                    throw e;
                }
            }
        }
        return claims;
    }

    /** Closes the clients. It then kills the node and deletes its data, or releases the shared sandbox. */
    @Override
    public void close() {
        try {
            Outage current = outage.get();
            if (current != null) {
                current.close();
            }
        } finally {
            clients.forEach(Client::close);
            stop.run();
        }
    }
}
