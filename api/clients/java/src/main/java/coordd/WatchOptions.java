package coordd;

import java.time.Instant;
import java.util.List;

/** The immutable selection of the events of a watch. */
public final class WatchOptions extends Arguments<WatchOptions> {
    private WatchOptions() {}

    /** Watches all objects whose path starts with the prefix, such as {@code /kv/app/}. */
    public static WatchOptions prefix(String prefix) {
        return new WatchOptions().with("prefix", prefix);
    }

    /** Watches one object, such as {@code /locks/report}. */
    public static WatchOptions path(String path) {
        return new WatchOptions().with("path", path);
    }

    /** Delivers only these event types. */
    public WatchOptions types(String... types) {
        return with("types", List.of(types));
    }

    /** Starts with a snapshot, and delivers another one after each reset. */
    public WatchOptions initial() {
        return with("initial", true);
    }

    /** Starts after this revision (default: the current one). */
    public WatchOptions since(long revision) {
        return with("since", revision);
    }

    /** Starts after this time. */
    public WatchOptions since(Instant time) {
        return with("since_time", time);
    }
}
