package coordd.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import coordd.Json;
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
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;

/** A coordd process with its temporary directory. */
final class Program {
    private static final int USAGE_ERROR = 2;

    /** Why {@code coordd sandbox} has rejected the flags, or null if it runs a sandbox. */
    final String rejection;

    private final CompletableFuture<String> url = new CompletableFuture<>();
    private final Thread shutdownHook = new Thread(this::destroy);
    private final Path directory;
    private final Process process;
    private volatile boolean needsInit;

    private Program(String rejection, String... flags) throws IOException {
        this.rejection = rejection;
        directory = Files.createTempDirectory("coordd-test");
        ProcessBuilder builder = command();
        builder.command().addAll(rejection == null ? List.of("sandbox")
                : List.of("serve", "--data-dir", directory.resolve("data").toString()));
        builder.command().addAll(List.of("--listen", "127.0.0.1:0", "--log-format", "json"));
        builder.command().addAll(List.of(flags));
        builder.environment().put("TMPDIR", directory.toString());
        if (rejection == null) { // If this process is killed, the sandbox exits and deletes the directory.
            builder.environment().put("COORDD_SANDBOX_FIXTURE", "1");
        }
        try {
            process = builder.start();
        } catch (IOException e) {
            Files.delete(directory);
            String advice = "; put coordd on PATH, set COORD_BINARY to its path, or set COORDD_SANDBOX_URL";
            throw new IOException(e.getMessage() + advice, e);
        }
    }

    private static ProcessBuilder command(String... arguments) {
        ProcessBuilder builder = new ProcessBuilder(System.getenv().getOrDefault("COORD_BINARY", "coordd"));
        builder.command().addAll(List.of(arguments));
        builder.environment().keySet().removeIf(name -> name.startsWith("COORDD_"));
        return builder.redirectErrorStream(true);
    }

    /** Runs a sandbox, or an ordinary node if a sandbox does not accept the flags. */
    static Program start(String... flags) throws IOException, InterruptedException {
        Program sandbox = new Program(null, flags);
        try {
            return sandbox.awaitReady();
        } catch (IOException e) {
            if (flags.length == 0 || sandbox.process.exitValue() != USAGE_ERROR) {
                throw e;
            }
            return new Program(e.getMessage(), flags).awaitReady();
        }
    }

    private Program awaitReady() throws IOException, InterruptedException {
        Runtime.getRuntime().addShutdownHook(shutdownHook);
        Thread reader = new Thread(this::readLog, "coordd-test-log");
        reader.setDaemon(true);
        reader.start();
        boolean started = false;
        try {
            url.get(1, TimeUnit.MINUTES);
            if (needsInit) {
                createCluster();
            }
            started = true;
            return this;
        } catch (ExecutionException | TimeoutException e) {
            process.waitFor(1, TimeUnit.SECONDS); // Its output ends just before it has an exit status.
            throw new IOException("the node did not start: " + Objects.requireNonNullElse(e.getCause(), e), e);
        } finally {
            if (!started) {
                stop();
            }
        }
    }

    /** A node with a peer setting waits for this command. */
    private void createCluster() throws IOException, InterruptedException {
        Process init = command("init", "--endpoints", url(), "--wait", "1m").start();
        String output = new String(init.getInputStream().readAllBytes(), UTF_8);
        if (init.waitFor() != 0) {
            throw new IOException("the node did not start: " + output);
        }
    }

    private void readLog() {
        StringJoiner seen = new StringJoiner("\n");
        try (BufferedReader log = process.inputReader(UTF_8)) {
            for (String line = log.readLine(); line != null; line = log.readLine()) {
                if (!url.isDone()) {
                    seen.add(line);
                    String fact = line.startsWith("{") ? Json.parse(line).get("fact").as(String.class) : "";
                    if (fact.equals("ready") || fact.startsWith("listening:")) {
                        needsInit = !fact.equals("ready");
                        url.complete("http://" + Json.parse(line).get("listen").as(String.class).split(",")[0]);
                    }
                }
            }
        } catch (IOException e) {
            seen.add(e.toString());
        }
        url.completeExceptionally(new IOException(seen.toString()));
    }

    String url() {
        return url.join();
    }

    /** Kills the process and deletes its data. */
    void stop() {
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
