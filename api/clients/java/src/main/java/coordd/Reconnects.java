package coordd;

/** Counts the streams in a row that have failed or ended within a second. */
final class Reconnects {
    private int unsteady;

    /** Returns how long to wait before the next stream. It grows to a few seconds. */
    long pause(Transport transport, boolean served, long lasted) {
        unsteady = served && lasted >= Clock.SECOND ? 1 : unsteady + 1;
        return transport.backoff(unsteady) * Math.min(1 + unsteady / 8, 4) + Transport.stagger(lasted, Clock.NEVER);
    }
}
