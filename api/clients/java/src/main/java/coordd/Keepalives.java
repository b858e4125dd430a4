package coordd;

/**
 * What a client knows about the keepalives of one node. This class has no clock or I/O.
 * tests/clients/retry_vectors.txt checks the same decision in all libraries and the command line.
 */
final class Keepalives {
    /** A node sends the head of a wait after this time. */
    static final long FIRST_INTERVAL = 3 * Clock.SECOND;
    /** The silence of a wait means nothing, so its node must be probed. */
    static final long PROBE = -1;

    private static final long GRACE_MAX = 3 * Clock.SECOND;
    private static final long MUTED_FOR = 600 * Clock.SECOND;
    /** A firewall has probably not forgotten a connection that has been idle for less than this time. */
    private static final long RECENT = Clock.SECOND;

    private volatile boolean echoes;
    private volatile long mutedUntil = -Clock.NEVER;

    /** A proxy that drops Coord-Echo probably also drops the request for keepalives. */
    void responded(boolean echoed) {
        echoes = echoed;
    }

    /** Records that a silent wait was closed. If a new connection has not even delivered the head, a proxy may buffer it. */
    void silent(boolean hadHead, boolean newConnection, long time) {
        if (!hadHead && newConnection) {
            mutedUntil = time + MUTED_FOR;
        }
    }

    boolean expected(long time) {
        return echoes && time >= mutedUntil;
    }

    /** Returns whether a wait may take a connection that has been idle for that long. */
    boolean reuses(long idle, long time) {
        return idle < RECENT || expected(time);
    }

    /** Returns how long a wait may receive nothing, or {@link #PROBE}. The interval is 0 before the wait's head. */
    long allows(long interval, long limit, long slack, long time) {
        if (interval == 0 && !expected(time)) {
            return PROBE;
        }
        return (interval == 0 ? FIRST_INTERVAL : interval) + Math.min(limit, GRACE_MAX) + slack;
    }
}
