package coordd;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.function.Predicate;

/** Idle connections to one node, and the handshakes that continue although their requests have ended. */
final class Pool {
    private static final int IDLE_CONNECTIONS = 64;

    private final Node node;
    private final Deque<Connection> idle = new ArrayDeque<>();
    private final Deque<Dial> orphans = new ArrayDeque<>();

    /** A connection that another thread establishes. */
    private static final class Dial {
        final Connection connection;
        final Signal done = new Signal();
        volatile IOException error;

        Dial(Connection connection) {
            this.connection = connection;
        }
    }

    Pool(Node node) {
        this.node = node;
    }

    /**
     * Returns an established connection, and closes the latest idle one if that is not {@code trusted}.
     * If the process has no free descriptor, it takes an idle connection from {@code fallback}.
     */
    Connection connect(Signal stop, Pool fallback, Predicate<Connection> trusted) throws IOException {
        Dial orphan;
        synchronized (this) {
            Connection usable = poll();
            if (usable != null && trusted.test(usable)) {
                return usable;
            } else if (usable != null) {
                usable.close();
            }
            orphan = orphans.poll();
        }
        if (orphan != null) {
            return await(stop, orphan);
        }
        Connection connection;
        try {
            connection = new Connection(node.host);
        } catch (IOException e) {
            if (fallback == this) {
                throw e;
            }
            return fallback.connect(stop, fallback, trusted);
        }
        if (node.host.transport.crowd.window == 0) {
            return establish(stop, connection);
        }
        Dial dial = new Dial(connection);
        node.host.transport.threads.execute(() -> run(dial));
        return await(stop, dial);
    }

    /** Returns null if no idle connection is usable. */
    private Connection poll() {
        while (!idle.isEmpty() && !idle.getLast().isUsable()) {
            idle.removeLast().close();
        }
        return idle.pollLast();
    }

    /** If this fails, the connection is closed when the signal fires. */
    private Connection establish(Signal stop, Connection connection) throws IOException {
        Runnable keepOpen = stop.listen(connection::close);
        connection.connect(node, stop);
        keepOpen.run();
        return connection;
    }

    private void run(Dial dial) {
        Transport transport = node.host.transport;
        Signal ended = Signal.childOf(transport.jobs.aborted);
        ended.listen(transport.threads.after(Transport.RESPONSE_LIMIT + transport.crowd.window, ended::fire));
        try {
            establish(ended, dial.connection);
        } catch (IOException e) {
            dial.error = ended.fired() ? new IOException("timed out", e) : e;
        } catch (RuntimeException | Error e) {
            dial.error = new IOException(e);
        }
        ended.fire();
        synchronized (this) {
            if (orphans.remove(dial) && dial.error == null) {
                keep(dial.connection);
            }
            dial.done.fire();
        }
    }

    private Connection await(Signal stop, Dial dial) throws IOException {
        stop.await(dial.done, Clock.NEVER);
        synchronized (this) {
            if (!dial.done.fired()) {
                orphans.add(dial);
                throw new InterruptedIOException("the request ended before its connection was established");
            }
        }
        if (dial.error != null) {
            throw dial.error;
        }
        return dial.connection;
    }

    /** Adds an idle connection, or closes it if the pool has no use for it. */
    synchronized void keep(Connection connection) {
        if (!node.host.transport.jobs.closed.fired() && node.host.nodes.contains(node) && idle.size() < IDLE_CONNECTIONS) {
            idle.add(connection);
        } else {
            connection.close();
        }
    }

    synchronized boolean hasUsable() {
        Connection usable = poll();
        return usable != null && idle.add(usable);
    }

    synchronized boolean hasFresh() {
        return !idle.isEmpty() && idle.getLast().isFresh();
    }

    void closeIdle() {
        closeIdleSince(Clock.NEVER);
    }

    synchronized void closeIdleSince(long time) {
        idle.removeIf(connection -> {
            boolean old = connection.idleSince() <= time;
            if (old) {
                connection.close();
            }
            return old;
        });
    }
}
