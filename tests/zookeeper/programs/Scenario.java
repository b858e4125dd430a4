import java.io.File;
import java.io.IOException;
import java.io.PrintStream;
import java.lang.management.ManagementFactory;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Callable;

/** What the scenarios share. The arguments are a step, such as "failover" or "server", the connect string, and a number. */
abstract class Scenario {
    private static final Duration PATIENCE = Duration.ofMinutes(10);
    private static final PrintStream REQUESTS = System.out;
    private static final Scanner REPLIES = new Scanner(System.in, StandardCharsets.UTF_8);

    protected String hosts;

    /** Uses the program while coordd's leaders and one of the program's own servers are killed. */
    abstract void failover() throws Exception;

    /** Runs in the process that startServer has started. */
    void server(int number) throws Exception {
        throw new UnsupportedOperationException();
    }

    /** Starts the program, checks the data of the earlier stages, adds more, and stops the program. */
    void stage(int number) throws Exception {
        throw new UnsupportedOperationException();
    }

    public static void main(String[] arguments) {
        System.setOut(System.err);
        try {
            Scenario scenario = (Scenario) Class.forName(System.getProperty("scenario")).getDeclaredConstructor().newInstance();
            scenario.hosts = arguments[1];
            switch (arguments[0]) {
                case "server" -> {
                    scenario.server(Integer.parseInt(arguments[2]));
                    return;
                }
                case "stage" -> scenario.stage(Integer.parseInt(arguments[2]));
                default -> scenario.failover();
            }
            request("finish");
            Runtime.getRuntime().halt(0);
        } catch (Throwable failure) {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    /** Has the Python test perform an action, and waits for it. */
    static void request(String action) {
        REQUESTS.println(action);
        REPLIES.nextLine();
    }

    Process startServer(int number) throws IOException {
        List<String> command = new ArrayList<>(List.of("java"));
        command.addAll(ManagementFactory.getRuntimeMXBean().getInputArguments());
        command.addAll(List.of("Scenario", "server", hosts, String.valueOf(number)));
        return new ProcessBuilder(command).redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(new File("server" + number + ".log"))).start();
    }

    /** The test has its own network namespace, so these ports are free. */
    static int port(int number) {
        return 9100 + number;
    }

    static String path(String name) {
        return new File(name).getAbsolutePath();
    }

    static void check(String what, boolean holds) {
        if (!holds) {
            throw new AssertionError("expected: " + what);
        }
        System.out.println(Instant.now() + " passed: " + what);
    }

    static void await(String what, Callable<Boolean> condition) throws InterruptedException {
        Exception last = null;
        for (Instant end = Instant.now().plus(PATIENCE); Instant.now().isBefore(end); Thread.sleep(1000)) {
            try {
                if (condition.call()) {
                    check(what, true);
                    return;
                }
            } catch (Exception failure) {
                last = failure;
            }
        }
        throw new AssertionError("timed out: " + what, last);
    }

    /** Sends a GET to a server, or a POST if there is a body. */
    static String http(int server, String target, String json) throws IOException {
        var connection = (HttpURLConnection) URI.create("http://127.0.0.1:" + port(server) + target).toURL().openConnection();
        connection.setReadTimeout((int) PATIENCE.toMillis());
        connection.setRequestProperty("Accept", "application/json");
        if (json != null) {
            connection.setDoOutput(true);
            connection.setRequestProperty("Content-Type", "application/json");
            connection.getOutputStream().write(json.getBytes(StandardCharsets.UTF_8));
        }
        if (connection.getResponseCode() >= 400 && connection.getErrorStream() != null) {
            throw new IOException(new String(connection.getErrorStream().readAllBytes(), StandardCharsets.UTF_8));
        }
        return new String(connection.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    }
}
