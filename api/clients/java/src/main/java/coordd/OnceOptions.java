package coordd;

import java.time.Duration;

/** The immutable settings of {@link Client#once}. */
public final class OnceOptions extends Arguments<OnceOptions> {
    private OnceOptions() {}

    /** Returns the settings of work that never runs again after it has finished. */
    public static OnceOptions defaults() {
        return new OnceOptions().ttl(Duration.ofSeconds(15)).maxWait(Duration.ofNanos(Clock.NEVER)).owner(Identity.PROCESS);
    }

    /** Returns the settings of work that may run once in each period. Periods are aligned to the Unix epoch. */
    public static OnceOptions period(Duration period) {
        return defaults().with("period", period);
    }

    /** Returns the settings of work that may run again this long after it has finished. */
    public static OnceOptions window(Duration window) {
        return defaults().with("window", window);
    }

    /** Does not repeat work that fails or is interrupted. */
    public OnceOptions atMostOnce() {
        return with("at_most_once", true);
    }

    /** Sets how long other hosts wait if this process dies (default: 15s). */
    public OnceOptions ttl(Duration ttl) {
        return with("ttl", ttl);
    }

    /** Sets how long to wait for another host's run before throwing {@link HeldException} (default: forever). */
    public OnceOptions maxWait(Duration maxWait) {
        return with("wait", maxWait.isNegative() ? Duration.ZERO : maxWait);
    }

    /** Sets the name that other clients see (default: HOSTNAME:PID). */
    public OnceOptions owner(String owner) {
        return with("owner", owner);
    }
}
