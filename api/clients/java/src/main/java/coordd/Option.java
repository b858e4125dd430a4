package coordd;

import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;

/** Modifies one request. */
public final class Option {
    static final Option NAMED = new Option(call -> call.named = true);

    final Consumer<Call> change;

    private Option(Consumer<Call> change) {
        this.change = change;
    }

    /** Executes a write only while the grant is held. Otherwise the write throws {@link LostException}. */
    public static Option fence(Grant grant) {
        return new Option(call -> {
            call.fence = grant.fence();
            call.grant = grant;
            call.pinned(grant.tenure().pin);
        });
    }

    /** Takes a value of {@link Grant#fence}, possibly from another process. A stale fence fails with the code {@code fenced}. */
    public static Option fence(String fence) {
        checkHeader("a fence", fence);
        return new Option(call -> call.fence = fence);
    }

    /**
     * Ties all calls that share the returned option to the cluster that serves the first of them. A cluster that was created
     * again rejects the later ones with the code {@code other_cluster}, so that they cannot use an old token or revision there.
     */
    public static Option sameCluster() {
        Pin pin = new Pin();
        return new Option(call -> call.pinned(pin));
    }

    /** Like {@link #sameCluster()}, for a call that uses the current token or lease of this grant. */
    public static Option sameCluster(Grant grant) {
        Pin pin = grant.tenure().pin;
        return new Option(call -> call.pinned(pin));
    }

    /** Replaces the random key of a write, so that you can safely repeat the write after a restart. */
    public static Option idempotencyKey(String key) {
        checkHeader("an idempotency key", key);
        return new Option(call -> call.key = key);
    }

    /** Replaces {@link ClientBuilder#timeout}. */
    public static Option timeout(Duration timeout) {
        long nanos = checkTimeout(timeout);
        return new Option(call -> call.timeout = nanos);
    }

    /** Sets any argument of the operation, by its name in the HTTP API. */
    public static Option argument(String name, Object value) {
        Objects.requireNonNull(value, name);
        return new Option(call -> call.arguments.put(name, value));
    }

    /** Makes a key or a queued task expire. */
    public static Option ttl(Duration ttl) {
        return argument("ttl", ttl);
    }

    /** Makes a put or delete fail with the code {@code precondition_failed} unless the key has this revision. */
    public static Option ifMatch(long revision) {
        return argument("if_match", revision);
    }

    /** Makes a put fail with the code {@code precondition_failed} if the key exists. */
    public static Option ifAbsent() {
        return argument("if_none_match", true);
    }

    /** Reverses the order of {@link Client#entries}. */
    public static Option descending() {
        return argument("reverse", true);
    }

    /** Makes a task wait for this time before a worker can claim it. */
    public static Option delay(Duration delay) {
        return argument("delay", delay);
    }

    /** Processes the latest payload of the task's {@code key}, once no call has replaced it for this time. */
    public static Option debounce(Duration quiet) {
        return argument("debounce", quiet);
    }

    /** Limits how long replacements can postpone a task. With {@link #debounce}, the default is 10 times its duration. */
    public static Option maxDelay(Duration limit) {
        return argument("max_delay", limit);
    }

    /** Adds a header to a task, or to the tasks of a schedule. */
    public static Option header(String name, String value) {
        return new Option(call -> {
            Map<String, String> headers = call.copyHeaders();
            headers.put(name, value);
            call.arguments.put("headers", headers);
        });
    }

    /** Makes a schedule run at a fixed interval. */
    public static Option every(Duration interval) {
        return argument("every", interval);
    }

    /** Makes a schedule run by a cron pattern, in a time zone such as {@code UTC} or {@code Europe/Berlin}. */
    public static Option cron(String pattern, String timeZone) {
        return new Option(call -> call.arguments.putAll(Map.of("cron", pattern, "time_zone", timeZone)));
    }

    static long checkTimeout(Duration timeout) {
        if (timeout.isZero()) {
            throw new IllegalArgumentException("the timeout must be positive");
        }
        return Clock.nanos(timeout);
    }

    private static void checkHeader(String what, String value) {
        if (Request.headerValue(what, value).isBlank()) {
            throw new IllegalArgumentException(what + " must not be empty");
        }
    }
}
