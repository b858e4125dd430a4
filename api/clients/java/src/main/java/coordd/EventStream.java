package coordd;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.IOException;

/** Reads the events of one stream from one node. */
final class EventStream {
    private static final Outcome ENDED = Outcome.failed("the stream ended", false);

    private final Transport transport;
    private final long silenceLimit;
    private final Handler handler;

    interface Handler {
        /** Returns whether the stream continues. */
        boolean accept(Json event) throws Exception;
    }

    EventStream(Transport transport, long silenceLimit, Handler handler) {
        this.silenceLimit = silenceLimit;
        this.transport = transport;
        this.handler = handler;
    }

    /** Returns why the stream has ended or could not be opened. */
    Outcome read(Signal stop, Exchange exchange, Request request) throws Exception {
        Signal ended = Signal.childOf(stop);
        try {
            return stream(stop, ended, exchange, request);
        } finally {
            ended.fire();
        }
    }

    private Outcome stream(Signal stop, Signal ended, Exchange exchange, Request request) throws Exception {
        request.accept = "application/x-ndjson";
        transport.router.prepare(exchange, request, ended);
        Outcome failure = open(ended, exchange, request);
        if (!stop.cancelled()) {
            transport.router.report(exchange, false);
        }
        Warnings.PROCESS.report(request, exchange.response, failure == null ? Json.NULL : failure.body(), transport.threads);
        if (failure != null) {
            return transport.router.misdirected(exchange, failure) ? Router.FOREIGN : failure;
        }
        readLines(ended, exchange, request.pin);
        return ENDED;
    }

    /** Returns null if the stream has begun. */
    private Outcome open(Signal ended, Exchange exchange, Request request) {
        Runnable cancelTimeout = endIfSilent(Transport.RESPONSE_LIMIT, ended, exchange.node);
        Runnable endLookups = exchange.node.host.lookUpWhileSlow(ended);
        try {
            Connection connection = connect(ended, exchange.node);
            Response response = connection.send(exchange, request.encode(exchange, 0, false, transport.countWait(ended)));
            exchange.response = response;
            boolean begun = response.status == 200 && response.fromNode && !response.isTooOld();
            return begun ? null : Outcome.read(response, request.route);
        } catch (IOException e) {
            return ended.fired() ? Outcome.failed("timed out", false) : Outcome.failed(e, false);
        } finally {
            cancelTimeout.run();
            endLookups.run();
        }
    }

    /** Returns the means to cancel the timer. */
    private Runnable endIfSilent(long limit, Signal ended, Node node) {
        long since = Clock.now();
        return transport.threads.after(limit + transport.crowd.slack(), () -> {
            node.closeIdleSince(since);
            ended.fire();
        });
    }

    /** In a crowd, a stream saves a handshake by taking a connection from the pool. */
    private Connection connect(Signal ended, Node node) throws IOException {
        boolean pooled = transport.crowd.window > 0;
        Connection connection = pooled ? node.ordinary.connect(ended, node.ordinary, idle -> true) : new Connection(node.host);
        ended.listen(connection::close);
        if (!pooled) {
            connection.connect(node, ended);
        }
        return connection;
    }

    private void readLines(Signal ended, Exchange exchange, Pin pin) throws Exception {
        Response response = exchange.response;
        ByteArrayOutputStream line = new ByteArrayOutputStream();
        for (byte[] piece = nextPiece(ended, exchange); piece != null; piece = nextPiece(ended, exchange)) {
            exchange.node.lastResponse = Clock.now();
            transport.router.tick();
            if (transport.router.foreign(exchange.node)) {
                return;
            }
            pin.learn(response.cluster);
            int start = 0;
            for (int at = 0; at < piece.length; at++) {
                if (piece[at] == '\n') {
                    line.write(piece, start, at - start);
                    start = at + 1;
                    if (ended.fired() || !accept(line.toString(UTF_8))) {
                        return;
                    }
                    line.reset();
                }
            }
            line.write(piece, start, piece.length - start);
        }
    }

    /** The timer runs only during a read, so a slow consumer does not look like a silent node. */
    private byte[] nextPiece(Signal ended, Exchange exchange) {
        Runnable cancelTimeout = endIfSilent(silenceLimit, ended, exchange.node);
        try {
            return exchange.response.nextPiece();
        } catch (IOException e) {
            return null;
        } finally {
            cancelTimeout.run();
        }
    }

    private boolean accept(String text) throws Exception {
        Json line;
        try {
            line = Json.parse(text);
        } catch (IllegalArgumentException e) {
            return text.isBlank();
        }
        return handler.accept(line);
    }
}
