package coordd;

/** The immutable selection of the members that a {@link Discovery} follows. */
public final class DiscoverOptions extends Arguments<DiscoverOptions> {
    boolean readsLater;

    private DiscoverOptions() {}

    /** Selects all members. */
    public static DiscoverOptions all() {
        return new DiscoverOptions();
    }

    /** Selects only the members that have this tag. */
    public DiscoverOptions tag(String tag) {
        return with("tag", tag);
    }

    /** Selects only the members that have exactly this version. */
    public DiscoverOptions version(String version) {
        return with("version", version);
    }

    /** Starts with an empty list instead of failing if the cluster does not respond within 2 seconds. */
    public DiscoverOptions readLater() {
        DiscoverOptions changed = copy();
        changed.readsLater = true;
        return changed;
    }
}
