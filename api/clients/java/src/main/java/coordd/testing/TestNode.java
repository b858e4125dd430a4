package coordd.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import coordd.Api;
import coordd.Client;
import coordd.ClientBuilder;
import coordd.Json;
import coordd.NamedTask;
import coordd.RefusedException;
import coordd.Running;
import coordd.WorkOptions;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.StringJoiner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;

/** An empty cluster of one real node. It runs the program that COORD_BINARY names, or else {@code coordd} from PATH. */
public final class TestNode implements AutoCloseable {
    private static final long BUSY = -1;

    private final List<Client> clients = new CopyOnWriteArrayList<>();
    private final CompletableFuture<String> url = new CompletableFuture<>();
    private final Thread shutdownHook = new Thread(this::destroy);
    private final Path directory;
    private final Process process;
    private volatile boolean allowTaskErrors;

    private TestNode(String... flags) throws IOException {
        directory = Files.createTempDirectory("coordd-test");
        ProcessBuilder builder = new ProcessBuilder(System.getenv().getOrDefault("COORD_BINARY", "coordd"), "serve",
                "--data-dir", directory.resolve("data").toString(), "--listen", "127.0.0.1:0", "--log-format", "json");
        builder.command().addAll(List.of(flags));
        builder.environment().keySet().removeIf(name -> name.startsWith("COORDD_"));
        try {
            process = builder.redirectErrorStream(true).start();
        } catch (IOException e) {
            Files.delete(directory);
            throw new IOException(e.getMessage() + "; put coordd on PATH, or set COORD_BINARY to its path", e);
        }
    }

    /** Starts a node, and waits until it accepts writes. The flags are added to {@code coordd serve}. */
    public static TestNode start(String... flags) throws IOException, InterruptedException {
        TestNode node = new TestNode(flags);
        Runtime.getRuntime().addShutdownHook(node.shutdownHook);
        Thread reader = new Thread(node::readLog, "coordd-test-log");
        reader.setDaemon(true);
        reader.start();
        boolean started = false;
        try {
            node.url.get(1, TimeUnit.MINUTES);
            node.connect(Client.builder().token(""));
            node.settle();
            started = true;
            return node;
        } catch (ExecutionException | TimeoutException e) {
            throw new IOException("the node did not start: " + Objects.requireNonNullElse(e.getCause(), e), e);
        } finally {
            if (!started) {
                node.close();
            }
        }
    }

    private void readLog() {
        StringJoiner seen = new StringJoiner("\n");
        try (BufferedReader log = process.inputReader(UTF_8)) {
            for (String line = log.readLine(); line != null; line = log.readLine()) {
                if (!url.isDone()) {
                    seen.add(line);
                    if (line.startsWith("{") && Json.parse(line).get("fact").equals(Json.of("ready"))) {
                        url.complete("http://" + Json.parse(line).get("listen").as(String.class).split(",")[0]);
                    }
                }
            }
        } catch (IOException e) {
            seen.add(e.toString());
        }
        url.completeExceptionally(new IOException(seen.toString()));
    }

    /** Sends a write without an effect, and so waits for the work that the node has started by itself. */
    private void settle() throws InterruptedException {
        client().delete("coordd-test/absent");
    }

    /** Returns the endpoint of the node. */
    public String url() {
        return url.join();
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

    /** Takes a lock from its holders. For the clients of this object, the lock is invalid when the method returns. */
    public void loseLock(String name) throws InterruptedException {
        client().call(Api.lockBreak(name).reason("test"));
        for (Client client : clients) {
            client.renewAll();
        }
    }

    /** Sets whether {@code drain} returns normally although a handler has failed (default: false). */
    public void allowTaskErrors(boolean allow) {
        allowTaskErrors = allow;
    }

    /**
     * Serves the handlers until their queues have no ready or claimed task. It does not wait for delayed tasks or retries.
     * It then throws the {@linkplain Running#firstTaskError first error} of a handler, a checked one inside an AssertionError.
     */
    public void drain(NamedTask.Handler... handlers) throws InterruptedException {
        String[] queues = Stream.of(handlers).map(NamedTask.Handler::queue).toArray(String[]::new);
        drain(client().serve(WorkOptions.concurrency(1), handlers), queues);
    }

    /** Closes your own worker when the queues have no ready or claimed task, and throws the first error of a handler. */
    public void drain(Running worker, String... queues) throws InterruptedException {
        CompletableFuture<Void> end = worker.onEnd();
        try (worker) {
            // A task can move on to a queue that was already inspected, so two passes in a row must agree.
            long previous = BUSY;
            for (long claims = claimsIfEmpty(queues); claims == BUSY || claims != previous; claims = claimsIfEmpty(queues)) {
                if (end.isDone()) {
                    worker.await();
                    throw new IllegalStateException("the worker ended before the queues were empty");
                }
                previous = claims;
                Thread.sleep(5);
                settle();
            }
        }
        worker.await();
        Throwable failure = allowTaskErrors ? null : worker.firstTaskError().orElse(null);
        if (failure instanceof RuntimeException unchecked) {
            throw unchecked;
        } else if (failure != null) {
            throw failure instanceof Error error ? error : new AssertionError("a task failed: " + failure, failure);
        }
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

    /** Closes the clients, kills the node and deletes its data. */
    @Override
    public void close() {
        clients.forEach(Client::close);
        if (Runtime.getRuntime().removeShutdownHook(shutdownHook)) {
            destroy();
        }
    }

    private void destroy() {
        process.destroyForcibly().onExit().join();
        try (Stream<Path> files = Files.walk(directory)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
