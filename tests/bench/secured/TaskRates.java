import static java.nio.charset.StandardCharsets.UTF_8;

import coordd.Client;
import coordd.WorkOptions;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Path;
import java.util.Collections;
import java.util.StringJoiner;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.LockSupport;

/** Processes tasks with the Java library of coordd. README.md describes the arguments and the input. */
final class TaskRates {
    private static final String QUEUE = "bench-java";
    private static final int CONCURRENCY = 16;
    private static final int SMALL_BYTES = 100;
    private static final int LARGE_BYTES = 20_000;

    private final Client client;
    /** The payloads. */
    private final BlockingQueue<String> handled = new LinkedBlockingQueue<>();
    private final ExecutorService pool = Executors.newCachedThreadPool();

    private TaskRates(String address, String ca, String secret) {
        client = Client.builder().endpoints("https://" + address).ca(Path.of(ca)).token(secret).build();
        client.work(QUEUE, String.class, WorkOptions.concurrency(CONCURRENCY), task -> {
            handled.add(task.payload());
            return null;
        });
    }

    public static void main(String[] arguments) throws Exception {
        TaskRates rates = new TaskRates(arguments[1], arguments[2], arguments[3]);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            int callers = Integer.parseInt(words[1]);
            double seconds = Double.parseDouble(words[3]);
            String payload = "0123456789".repeat((words[0].equals("large") ? LARGE_BYTES : SMALL_BYTES) / 10);
            boolean paced = words[0].equals("arrivals");
            System.out.println(paced ? rates.arrivals(callers, seconds) : rates.closedLoop(callers, payload, seconds));
        }
    }

    private String closedLoop(int callers, String payload, double seconds) throws Exception {
        long start = System.nanoTime();
        Callable<Long> loop = () -> {
            long count = 0;
            do {
                client.enqueue(QUEUE, payload);
                handled.take();
                count++;
            } while (System.nanoTime() - start < seconds * 1e9);
            return count;
        };
        long done = 0;
        for (Future<Long> count : pool.invokeAll(Collections.nCopies(callers, loop))) {
            done += count.get();
        }
        return String.valueOf(done * 1e9 / (System.nanoTime() - start));
    }

    /** Returns the rate and the latencies. Each payload is the time of its call. */
    private String arrivals(int perSecond, double seconds) throws InterruptedException {
        long start = System.nanoTime();
        int count = (int) Math.max(perSecond * seconds, 1);
        pool.execute(() -> {
            long due = start;
            for (int i = 0; i < count; i++) {
                due += (long) (ThreadLocalRandom.current().nextExponential() * 1e9 / perSecond);
                LockSupport.parkNanos(due - System.nanoTime());
                String called = String.valueOf(System.nanoTime() - start);
                client.enqueueAsync(QUEUE, "0".repeat(SMALL_BYTES - called.length()) + called);
            }
        });
        StringJoiner latencies = new StringJoiner(" ");
        for (int i = 0; i < count; i++) {
            long called = Long.parseLong(handled.take());
            latencies.add(String.valueOf((System.nanoTime() - start - called) / 1e6));
        }
        return count * 1e9 / (System.nanoTime() - start) + " " + latencies;
    }
}
