package coordd;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Delivers whole revisions in order, and resumes at any node. */
final class Watch {
    private static final Route ROUTE = new Route("watch", "GET", "/v1/watch", false, "", false, 0);
    private static final long SILENCE_LIMIT = 15 * Clock.SECOND; // A node sends a bookmark every 5 s.
    private static final Outcome ENDED = Outcome.failed("the stream ended", false);

    private final Transport transport;
    private final Map<String, Object> arguments;
    private final Callback<Changes> apply;
    private final List<Changes.Event> events = new ArrayList<>();
    private final Signal positioned = new Signal();
    /** It fires when each node has failed, so that an outage does not block the caller. */
    private final Signal unreachable = new Signal();
    /** The caller stopped waiting for the starting revision, so the watch may miss its writes. */
    private volatile boolean late;
    private boolean reset;
    private int failures;

    Watch(Transport transport, WatchOptions options, Callback<Changes> apply) {
        this.transport = transport;
        this.apply = apply;
        arguments = options.arguments();
        reset = arguments.containsKey("initial") && !hasPosition();
    }

    Running start() {
        boolean startsNow = !reset && !hasPosition();
        Running running = new Running(transport, "the watch " + arguments, this::run);
        late = startsNow && !unreachable.await(positioned, transport.timeout);
        return running;
    }

    private boolean hasPosition() {
        return arguments.containsKey("since") || arguments.containsKey("since_time");
    }

    private void startOver() {
        arguments.keySet().removeAll(Set.of("since", "since_time"));
        reset = true;
    }

    private void run(Signal stop) throws Exception {
        Interrupter onStop = new Interrupter(stop, transport.threads);
        try {
            follow(stop);
        } catch (InterruptedException e) {
            if (!stop.fired()) {
                throw e;
            }
        } finally {
            positioned.fire();
            onStop.disarm();
        }
    }

    private void follow(Signal stop) throws Exception {
        while (!stop.cancelled()) {
            Node node = transport.current();
            long opened = Clock.now();
            Signal ended = Signal.childOf(stop);
            Outcome outcome;
            try {
                outcome = stream(ended, node);
            } finally {
                ended.fire();
            }
            if (outcome.refusedWith("revision_gone") && hasPosition()) {
                startOver();
            } else if (outcome.refused()) {
                throw outcome.refusal();
            } else if (!stop.cancelled()) {
                if (++failures == 3 * transport.nodes().size()) {
                    Log.warn("a watch cannot reach any node and keeps trying: " + node.host.address + ": " + outcome.setback());
                }
                if (failures >= transport.nodes().size()) {
                    unreachable.fire();
                }
                stop.sleep(transport.failOver(node, outcome, failures) + Transport.stagger(Clock.now() - opened, Clock.NEVER));
            }
        }
    }

    private Outcome stream(Signal ended, Node node) throws Exception {
        Request request = new Request(ROUTE, arguments);
        request.accept = "application/x-ndjson";
        if (hasPosition()) {
            request.arguments.remove("initial");
        }
        Runnable cancelTimeout = transport.threads.after(Transport.RESPONSE_LIMIT, ended::fire);
        Response response;
        try {
            Connection connection = new Connection(node.host);
            ended.listen(connection::close);
            connection.connectOnce(node, ended);
            response = connection.send(request.encode(node.host, 0, transport.countWait(ended)));
            if (response.status != 200 || !response.fromNode) {
                return Outcome.read(response, ROUTE);
            }
        } catch (IOException e) {
            return ended.fired() ? Outcome.failed("timed out", false) : Outcome.failed(e, false);
        } finally {
            cancelTimeout.run();
        }
        readLines(ended, response);
        return ENDED;
    }

    private void readLines(Signal ended, Response response) throws Exception {
        events.clear(); // This stream repeats an incomplete revision.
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
        Runnable cancelTimeout = transport.threads.after(SILENCE_LIMIT, ended::fire);
        try {
            return response.nextPiece();
        } catch (IOException e) {
            return null;
        } finally {
            cancelTimeout.run();
        }
    }

    /** Returns whether the stream continues. */
    private boolean accept(String text) throws Exception {
        Json line;
        try {
            line = Json.parse(text);
        } catch (IllegalArgumentException e) {
            return text.isBlank();
        }
        failures = 0;
        String type = line.text("type");
        long revision = line.number("revision");
        if (!line.get("path").isNull()) {
            events.add(new Changes.Event(type, line.get("path").as(Bytes.class).toString(), revision, line.get("data")));
            if (!line.flag("more")) {
                deliver(revision);
            }
            return true;
        } else if (type.equals("bookmark")) {
            deliver(revision);
        } else if (type.equals("reset")) {
            startOver();
        }
        return !type.equals("reset") && !type.equals("end");
    }

    private void deliver(long revision) throws Exception {
        arguments.remove("since_time");
        arguments.put("since", Math.max(revision, (Long) arguments.getOrDefault("since", 0L)));
        reset |= late && !positioned.fired();
        positioned.fire();
        if (reset || !events.isEmpty()) {
            apply.accept(new Changes(revision, List.copyOf(events), reset));
        }
        events.clear();
        reset = false;
    }
}
