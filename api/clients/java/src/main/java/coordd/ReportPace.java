package coordd;

/** Decides when a worker sends its reports, and whether their claims wait. Both save log entries. */
final class ReportPace {
    /** How long the claim of a report waits for tasks. */
    static final long WAIT = 20 * Clock.MILLISECOND;

    /** How long a worker waits for the handlers that it has just started. */
    private static final long GATHER = Clock.MILLISECOND;
    /** Fewer tasks probably arrived independently, and the next ones must not wait for their handlers. */
    private static final int BURST_TASKS = 4;

    /** The latest handlers have neither ended nor proved to be slow. */
    private boolean gathering;
    private long gatherUntil;
    /** How many handlers were running before those. */
    private int others;
    /** The previous handlers took longer than {@link #GATHER}. */
    private boolean slow;
    private long busyUntil = Long.MIN_VALUE;

    /** Notes that a claim has added handlers to those that were running. */
    void started(int running, int added) {
        gatherTime(running);
        if (!gathering && added >= BURST_TASKS) {
            gathering = true;
            gatherUntil = Clock.now() + GATHER;
            others = running;
        }
    }

    /** Returns how long the next request may still be delayed, so that the handlers of one claim share it. */
    long gatherTime(int running) {
        long left = gatherUntil - Clock.now();
        if (gathering && (left <= 0 || running <= others)) {
            gathering = false;
            slow = left <= 0;
        }
        return gathering && !slow ? left : 0;
    }

    /** Takes the outcome of a claim that waits. */
    void waited(long sent, boolean found) {
        busyUntil = found && Clock.now() - sent < WAIT ? Clock.now() + WAIT : Long.MIN_VALUE;
    }

    /** Whether tasks keep arriving. Otherwise a report does not wait, because a wait that times out costs an entry. */
    boolean expectsTasks() {
        return Clock.now() < busyUntil;
    }
}
