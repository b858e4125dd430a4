package coordd;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Executor;

/** Calls the load and health functions of a member, one call at a time, and notices when they block. */
final class Vitals {
    private static final double MAX_LOAD = 1e9;
    /** A call is stalled after this fraction of the TTL. */
    private static final int STALL_SHARE = 2;
    /** While a call is slow, heartbeats are this fraction of the TTL apart. */
    private static final int HURRY_SHARE = 12;
    /** The default of maxStall. The membership expires one TTL later. */
    private static final int STALL_TTLS = 3;

    /** The latest valid result of the health function. */
    volatile String lastHealth = "pass";

    private final String name;
    private final MemberOptions options;
    private final Executor executor;
    private final Map<String, Object> values = new HashMap<>();
    /** The end of the call in progress, or null. */
    private Signal call;
    private long calledAt;
    /** The latest call that has stalled, or null. */
    private Signal stalledCall;

    Vitals(String name, MemberOptions options, Executor executor) {
        this.name = name;
        this.options = options;
        this.executor = executor;
    }

    /** Starts a call unless one is in progress, and returns its end. */
    synchronized Signal refresh() {
        if (call == null) {
            call = new Signal();
            calledAt = Clock.now();
            executor.execute(() -> store(load(), health()).fire());
        }
        return call;
    }

    private synchronized Signal store(Double load, String health) {
        lastHealth = Objects.requireNonNullElse(health, lastHealth);
        values.remove("stalled");
        values.put("load", load);
        values.put("health", stalledCall == null ? health : lastHealth); // The node keeps "fail" until it gets another value.
        values.values().removeIf(Objects::isNull); // A node would reject the whole heartbeat for an invalid value.
        Signal ended = call;
        call = null;
        return ended;
    }

    /** Shortens the time between heartbeats while a call is slow, so that the node sees a stall twice within one TTL. */
    synchronized long interval(long usual, long ttl) {
        return call != null && Clock.now() - calledAt > ttl / STALL_SHARE / 2 ? Math.min(usual, ttl / HURRY_SHARE) : usual;
    }

    /** Returns the values for a heartbeat, or throws if the heartbeat must not be sent. */
    synchronized Map<String, Object> heartbeat(long ttl) {
        long blocked = Clock.now() - calledAt;
        if (call != null && blocked >= ttl / STALL_SHARE) {
            if (stalledCall != call) { // The logger may be what blocks the program.
                executor.execute(() -> Log.warn(name + " is stalled and reports the health fail until its functions return"));
            }
            stalledCall = call;
            values.put("health", "fail");
            values.put("stalled", true);
            if (blocked > Objects.requireNonNullElse(options.maxStall, STALL_TTLS * ttl)) {
                throw new CoorddException("the load or health function of " + name + " is stalled for longer than maxStall");
            }
        }
        return Map.copyOf(values);
    }

    private Double load() {
        try {
            Double load = options.load == null ? null : options.load.getAsDouble();
            if (load == null || load >= 0 && load <= MAX_LOAD) {
                return load;
            }
            Log.warn("the load of " + name + " must be a number from 0 to 1000000000, but it is " + load);
        } catch (RuntimeException | Error e) {
            Log.warn("the load function of " + name + " failed", e);
        }
        return null;
    }

    /** Calls the health function in this thread, and returns null if there is no valid result. */
    String health() {
        try {
            String health = options.health == null ? null : String.valueOf(options.health.get());
            if (health == null || List.of("pass", "warn", "fail").contains(health)) {
                return health;
            }
            Log.warn("the health of " + name + " must be pass, warn or fail, but it is " + health);
            return null;
        } catch (RuntimeException | Error e) {
            Log.warn("the health function of " + name + " failed", e);
            return "fail";
        }
    }
}
