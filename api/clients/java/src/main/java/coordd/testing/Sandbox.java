package coordd.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import coordd.Json;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;

/** Calls the operations of a sandbox, and reserves a sandbox that several test runs share. */
final class Sandbox {
    /** How long a test waits for a sandbox that other tests use. */
    static final Duration WAIT_LIMIT = Duration.ofMinutes(5);

    private static final String RESERVATION = "30s";
    private static final long PROLONG_SECONDS = 2;
    private static final int RESPONSE_MILLIS = 60_000;
    private static final int ADVANCE_MILLIS = 3_600_000;
    private static final System.Logger LOG = System.getLogger("coordd");
    /** The thread that has reserved each URL. */
    private static final Map<String, Thread> RESERVED = new ConcurrentHashMap<>();

    final String url;

    /** The query parameter that names this run at a shared sandbox. */
    private volatile String owner = "";
    private ScheduledExecutorService prolonging;

    private static final class InUseException extends IllegalStateException {
        private static final long serialVersionUID = 1;

        InUseException(String detail) {
            super(detail);
        }
    }

    private record Response(int status, String body, HttpURLConnection headers) {}

    record DrainState(boolean empty, boolean advanced) {}

    Sandbox(String address) {
        url = (address.contains("://") ? address : "http://" + address).replaceAll("/+$", "");
    }

    private Response exchange(String method, String path, String content, int limit) throws IOException {
        try {
            HttpURLConnection connection = (HttpURLConnection) URI.create(url + path).toURL().openConnection(Proxy.NO_PROXY);
            connection.setRequestMethod(method);
            connection.setRequestProperty("Accept", "application/json");
            connection.setRequestProperty("Connection", "close");
            connection.setInstanceFollowRedirects(false);
            connection.setConnectTimeout(RESPONSE_MILLIS);
            connection.setReadTimeout(limit);
            if (method.equals("POST")) { // Java would otherwise repeat a request that got no response.
                connection.setDoOutput(true);
                connection.setRequestProperty("Content-Type", "application/json");
                byte[] bytes = content.getBytes(UTF_8);
                connection.setFixedLengthStreamingMode(bytes.length);
                try (OutputStream output = connection.getOutputStream()) {
                    output.write(bytes);
                }
            }
            int status = connection.getResponseCode();
            try (InputStream body = status < 400 ? connection.getInputStream() : connection.getErrorStream()) {
                return new Response(status, body == null ? "" : new String(body.readAllBytes(), UTF_8), connection);
            }
        } catch (IOException e) {
            throw new IOException("cannot reach the sandbox at " + url + ": " + e, e);
        }
    }

    /** Returns a header that the node sends with every response, or null. */
    String header(String name) throws IOException {
        return exchange("GET", "/livez", "", RESPONSE_MILLIS).headers.getHeaderField(name);
    }

    /** Returns the sandbox's time. */
    Instant call(String operation, String query) {
        Response response = post(operation, query, "", operation.equals("advance") ? ADVANCE_MILLIS : RESPONSE_MILLIS);
        return Instant.parse(resultOf(operation, response).get("time").as(String.class));
    }

    /** Skips the waits of the queues' ready tasks. Returns null during an outage. */
    DrainState drain(String... queues) {
        Response response = post("drain", "", Json.of(Map.of("queues", List.of(queues))).toString(), ADVANCE_MILLIS);
        if (response.status == 503) {
            return null;
        }
        Json result = resultOf("drain", response);
        return new DrainState(result.get("empty").as(Boolean.class), result.get("advanced").as(Boolean.class));
    }

    private Response post(String operation, String query, String content, int limit) {
        String path = "/v1/sandbox/" + operation + "?" + query + (query.isEmpty() || owner.isEmpty() ? "" : "&") + owner;
        try {
            return exchange("POST", path, content, limit);
        } catch (IOException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }

    private Json resultOf(String operation, Response response) {
        if (response.status == 200) {
            return Json.parse(response.body);
        }
        if (response.status != 409 || !response.body.contains("\"sandbox_in_use\"")) {
            throw new IllegalStateException(
                    operation + " failed with status " + response.status + " at the sandbox " + url + ": " + response.body);
        }
        String detail = Json.parse(response.body).get("detail").as(String.class);
        throw operation.equals("reset") ? new InUseException(detail) : new IllegalStateException(
                "another run has taken the sandbox at " + url + ", so this test's result is invalid: " + detail);
    }

    /** Empties the sandbox, and keeps other tests out until {@link #release} is called. */
    void reserve(Duration waitLimit) throws IOException, InterruptedException {
        if (RESERVED.get(url) == Thread.currentThread()) { // A test in another thread will release it, but this thread cannot.
            throw new IOException(
                    "this thread already has a test node at " + url + "; a shared sandbox serves only one at a time");
        }
        if (header("Coord-Sandbox") == null) {
            throw new IOException("COORDD_SANDBOX_URL is " + url + ", which is not a sandbox; start one with \"coordd sandbox\"");
        }
        owner = "owner=java:" + ProcessHandle.current().pid() + ":" + UUID.randomUUID().toString().substring(24);
        reset(waitLimit);
        RESERVED.put(url, Thread.currentThread());
        prolonging = Executors.newSingleThreadScheduledExecutor(task -> {
            Thread thread = new Thread(task, "coordd-test-reservation");
            thread.setDaemon(true);
            return thread;
        });
        prolonging.scheduleWithFixedDelay(this::prolong, PROLONG_SECONDS, PROLONG_SECONDS, TimeUnit.SECONDS);
    }

    private void reset(Duration waitLimit) throws IOException, InterruptedException {
        long start = System.nanoTime();
        for (boolean first = true; ; first = false) {
            try {
                call("reset", "");
                return;
            } catch (InUseException e) {
                if (System.nanoTime() - start >= waitLimit.toNanos()) {
                    throw new IOException("the sandbox at " + url + " is still in use after " + waitLimit.toSeconds() + " s: "
                            + e.getMessage(), e);
                }
                if (first) {
                    LOG.log(System.Logger.Level.WARNING, "waiting for the sandbox at " + url + ": " + e.getMessage());
                }
            }
            Thread.sleep(ThreadLocalRandom.current().nextInt(20, 80));
        }
    }

    private synchronized void prolong() {
        try {
            if (!prolonging.isShutdown()) {
                call("reserve", "for=" + RESERVATION);
            }
        } catch (IllegalStateException | UncheckedIOException e) { // The release reports a displacement.
            LOG.log(System.Logger.Level.DEBUG, "could not prolong the reservation", e);
        }
    }

    /** Fails if another run has displaced this one. Further calls do nothing. */
    synchronized void release() {
        if (!prolonging.isShutdown()) {
            prolonging.shutdown();
            RESERVED.remove(url);
            call("reserve", "for=0");
        }
    }
}
