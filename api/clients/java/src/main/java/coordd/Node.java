package coordd;

import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.concurrent.CompletableFuture;

/** One address of a host, and the idle connections to it. */
final class Node extends NodeState {
    static final long PROBE_INTERVAL = 3 * Clock.SECOND;

    /** Renewals or bookmarks that arrive every 5 s make probes unnecessary. */
    private static final long QUIET_LIMIT = 5500 * Clock.MILLISECOND;
    private static final long QUIET_PROBE_LIMIT = 3500 * Clock.MILLISECOND;

    final Host host;
    final Pool ordinary = new Pool(this);
    /** Only renewals and probes use these connections. */
    final Pool reserved = new Pool(this);
    volatile InetAddress ip;
    /** When a response or a part of a stream last arrived. */
    volatile long lastResponse = -Clock.NEVER;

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
        Pool pool = request.priority == Request.Priority.RENEWING ? reserved : ordinary;
        long slack = Math.max(0, Math.min(host.transport.crowd.slack(), exchange.slackMax));
        Signal ended = Signal.childOf(stop);
        boolean sent = false;
        try {
            byte[] encoded = request.encode(exchange, askedWait, wait > 0 && host.transport.countWait(ended));
            ended.listen(host.transport.threads.after(wait + limit + slack, ended::fire));
            if (wait > PROBE_INTERVAL) {
                probeWhenQuiet(ended, Clock.now(), limit);
            }
            Connection connection = pool.connect(ended, ordinary);
            Runnable keepOpen = ended.listen(connection::close);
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
            if (ended.fired() || !response.reusable) {
                connection.close();
            } else {
                pool.keep(connection);
            }
            return outcome;
        } catch (IOException e) {
            boolean timedOut = ended.fired() && !(e instanceof UnknownHostException);
            return timedOut ? Outcome.failed("timed out", sent) : Outcome.failed(e, sent);
        } finally {
            ended.fire();
        }
    }

    private void probeWhenQuiet(Signal ended, long sent, long limit) {
        boolean hurried = limit < Transport.RESPONSE_LIMIT;
        long quiet = (hurried ? PROBE_INTERVAL : QUIET_LIMIT) + host.transport.crowd.slack();
        long delay = Math.max(sent, lastResponse) + quiet - Clock.now();
        Runnable again = () -> probeWhenQuiet(ended, sent, limit);
        if (delay > 0) {
            ended.listen(host.transport.threads.after(delay, again));
        } else if (!ended.fired()) {
            responds(hurried ? limit : QUIET_PROBE_LIMIT).thenAccept(alive -> {
                if (alive) {
                    again.run();
                } else {
                    ended.fire();
                }
            });
        }
    }

    /** All requests that wait at this node share one probe. */
    private synchronized CompletableFuture<Boolean> responds(long limit) {
        if (probe == null || probe.isDone()) {
            probe = CompletableFuture.supplyAsync(() -> probeForWaits(limit), host.transport.threads);
        }
        return probe;
    }

    private boolean probeForWaits(long limit) {
        Exchange exchange = new Exchange(this, Purpose.WAIT);
        exchange(new Signal(), exchange, Request.probe(Request.Priority.RENEWING), 0, 0, limit);
        if (exchange.nodeResponded()) {
            host.transport.router.report(exchange, false);
        }
        return lastResponse >= exchange.sent;
    }

    void closeIdle() {
        ordinary.closeIdle();
        reserved.closeIdle();
    }
}
