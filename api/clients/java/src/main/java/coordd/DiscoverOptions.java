package coordd;

/** The immutable selection of the members that a {@link Discovery} follows. */
public final class DiscoverOptions extends Arguments<DiscoverOptions> {
    boolean skipsLoad;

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

    /** Saves reading the whole list every 30 s. The fields that heartbeats report are then not kept up to date. */
    public DiscoverOptions skipLoad() {
        DiscoverOptions changed = copy();
        changed.skipsLoad = true;
        return changed;
    }
}
