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
    Outcome read(Signal stop, Node node, Request request) throws Exception {
        Signal ended = Signal.childOf(stop);
        try {
            return stream(ended, node, request);
        } finally {
            ended.fire();
        }
    }

    private Outcome stream(Signal ended, Node node, Request request) throws Exception {
        request.accept = "application/x-ndjson";
        Runnable cancelTimeout = transport.threads.after(Transport.RESPONSE_LIMIT, ended::fire);
        Response response;
        try {
            Connection connection = new Connection(node.host);
            ended.listen(connection::close);
            connection.connectOnce(node, ended);
            response = connection.send(request.encode(node.host, 0, transport.countWait(ended)));
            if (response.status != 200 || !response.fromNode) {
                return Outcome.read(response, request.route);
            }
        } catch (IOException e) {
            return ended.fired() ? Outcome.failed("timed out", false) : Outcome.failed(e, false);
        } finally {
            cancelTimeout.run();
        }
        request.pin.learn(response.cluster);
        readLines(ended, response);
        return ENDED;
    }

    private void readLines(Signal ended, Response response) throws Exception {
        ByteArrayOutputStream line = new ByteArrayOutputStream();
        for (byte[] piece = nextPiece(ended, response); piece != null; piece = nextPiece(ended, response)) {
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
    private byte[] nextPiece(Signal ended, Response response) {
        Runnable cancelTimeout = transport.threads.after(silenceLimit, ended::fire);
        try {
            return response.nextPiece();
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
