package coordd;

/**
 * The pauses before a retry. Each takes a random {@code draw} from 0 to 1. This class has no clock or I/O.
 * tests/clients/retry_vectors.txt checks the same pauses in all libraries and the command line.
 */
final class Pauses {
    private Pauses() {}

    private static long between(long low, long high, double draw) {
        return low + Math.round((high - low) * draw);
    }

    /** The pause is short until every node has been tried, and then grows to at most one second. */
    static long backoff(int failures, int nodes, double draw) {
        long longest = Math.min(10 * Clock.MILLISECOND << 2 * Math.min(failures / nodes, 4), Clock.SECOND);
        return between(longest / 2, longest, draw);
    }

    /**
     * Returns an additional pause for a wait or stream that was established when it failed. All clients of a node lose theirs
     * together, and the pause lets their renewals reach the next node first.
     */
    static long stagger(long lasted, long left, double draw) {
        long pause = between(100 * Clock.MILLISECOND, 500 * Clock.MILLISECOND, draw);
        return lasted < Clock.SECOND ? 0 : Math.max(0, Math.min(pause, left / 4));
    }

    /**
     * Returns the pause of an established wait after duplicate_in_flight.
     * If a proxy drops Coord-Attempt, all waiters of a dead node repeat their requests until its session has ended.
     * Each attempt is a write.
     */
    static long search(int nodes, long left, double draw) {
        return Math.min(between(3 * Clock.SECOND, 6 * Clock.SECOND, draw) / Math.max(nodes, 3), left / 4);
    }
}
