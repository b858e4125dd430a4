package coordd;

import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.CompletableFuture;

/** One address of a host, and the idle connections to it. */
final class Node extends NodeState {
    static final long PROBE_INTERVAL = 3 * Clock.SECOND;

    private static final int IDLE_CONNECTIONS = 64;

    final Host host;
    volatile InetAddress ip;

    private final Deque<Connection> idle = new ArrayDeque<>();
    /** Only renewals and probes use these connections. */
    private final Deque<Connection> reserved = new ArrayDeque<>();
    private volatile long lastResponse = -Clock.NEVER;
    private CompletableFuture<Boolean> probe;

    Node(Host host, InetAddress ip) {
        this.host = host;
        this.ip = ip;
    }

    String label() {
        return host.nodes.size() > 1 ? host.address + " (" + ip.getHostAddress() + ")" : host.address;
    }

    /** Sends a request once. The node may keep it waiting for {@code wait}, and must respond within {@code limit} after that. */
    Outcome exchange(Signal stop, Exchange exchange, Request request, long askedWait, long wait, long limit) {
        Deque<Connection> pool = request.priority == Request.Priority.RENEWING ? reserved : idle;
        Signal ended = Signal.childOf(stop);
        boolean sent = false;
        try {
            byte[] encoded = request.encode(exchange, askedWait, wait > 0 && host.transport.countWait(ended));
            ended.listen(host.transport.threads.after(wait + limit, ended::fire));
            if (wait > PROBE_INTERVAL) {
                probeUntil(ended, limit);
            }
            Connection connection = take(pool);
            Runnable keepOpen = ended.listen(connection::close);
            connection.connectOnce(this, ended);
            sent = true;
            Response response = connection.send(encoded);
            exchange.response = response;
            Outcome outcome = Outcome.read(response, request.route);
            if (outcome.setback() == null && !outcome.refused()) {
                request.pin.learn(response.cluster);
            }
            if (response.fromSandbox) {
                host.transport.sandbox = true;
            }
            lastResponse = Clock.now();
            keepOpen.run();
            if (ended.fired() || !response.reusable || !offer(pool, connection)) {
                connection.close();
            }
            return outcome;
        } catch (IOException e) {
            boolean timedOut = ended.fired() && !(e instanceof UnknownHostException);
            return timedOut ? Outcome.failed("timed out", sent) : Outcome.failed(e, sent);
        } finally {
            ended.fire();
        }
    }

    private void probeUntil(Signal ended, long limit) {
        ended.listen(host.transport.threads.after(PROBE_INTERVAL, () -> responds(limit).thenAccept(alive -> {
            if (alive) {
                probeUntil(ended, limit);
            } else {
                ended.fire();
            }
        })));
    }

    /** All requests that wait at this node share one probe. */
    private synchronized CompletableFuture<Boolean> responds(long limit) {
        if (Clock.now() - lastResponse < PROBE_INTERVAL) {
            return CompletableFuture.completedFuture(true);
        }
        if (probe == null || probe.isDone()) {
            probe = CompletableFuture.supplyAsync(() -> probeForWaits(limit), host.transport.threads);
        }
        return probe;
    }

    private boolean probeForWaits(long limit) {
        Exchange exchange = new Exchange(this, Purpose.WAIT);
        Outcome outcome = exchange(new Signal(), exchange, Request.probe(Request.Priority.RENEWING), 0, 0, limit);
        if (exchange.response != null && exchange.response.fromNode) {
            host.transport.router.report(exchange, false);
        }
        return outcome.status() > Outcome.NO_RESPONSE;
    }

    private Connection take(Deque<Connection> pool) throws IOException {
        for (Connection each = poll(pool); each != null; each = poll(pool)) {
            if (each.isUsable()) {
                return each;
            }
            each.close();
        }
        try {
            return new Connection(host);
        } catch (IOException e) {
            if (pool == idle) {
                throw e;
            }
            return take(idle); // The process has no free descriptor, but an ordinary connection may be idle.
        }
    }

    private synchronized Connection poll(Deque<Connection> pool) {
        return pool.pollLast();
    }

    private synchronized boolean offer(Deque<Connection> pool, Connection connection) {
        boolean inUse = !host.transport.jobs.closed.fired() && host.nodes.contains(this);
        return inUse && pool.size() < IDLE_CONNECTIONS && pool.add(connection);
    }

    synchronized boolean hasFreshReserve() {
        return !reserved.isEmpty() && reserved.getLast().isFresh();
    }

    void closeIdle() {
        closeOrdinary();
        closeReserved();
    }

    synchronized void closeOrdinary() {
        idle.forEach(Connection::close);
        idle.clear();
    }

    synchronized void closeReserved() {
        reserved.forEach(Connection::close);
        reserved.clear();
    }
}
