package coordd;

import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.BooleanSupplier;

/** Hedges a renewal: while one attempt is slow, it stays in flight and a further node is asked. */
final class Hedge {
    /** Each attempt may take this many intervals. */
    private static final int ATTEMPT_INTERVALS = 3;

    record Result(Exchange exchange, Outcome outcome) {}

    private final Transport transport;
    private final Signal stop;
    private final Request request;
    private final long interval;
    private final List<Exchange> inFlight = new ArrayList<>();
    private final Queue<Result> results = new ConcurrentLinkedQueue<>();
    private volatile Signal arrived = new Signal();
    private Exchange latest;
    private long nextAt;

    Hedge(Transport transport, Signal stop, Request request, long interval) {
        this.transport = transport;
        this.stop = stop;
        this.request = request;
        this.interval = interval;
    }

    static long retryPause(long interval) {
        return Clock.between(interval / 10, interval * 3 / 10);
    }

    /** Returns the first attempt that decides. Returns a setback when all attempts have failed, or no further one is wanted. */
    Result run(BooleanSupplier wanted) {
        Exchange first = transport.router.begin(Purpose.RENEWAL);
        try {
            start(first);
            while (true) {
                Result result = awaitResult();
                if (result != null) {
                    if (ends(result, first)) {
                        return result;
                    }
                } else if (!stop.cancelled() && wanted.getAsBoolean()) {
                    startFurther(first);
                } else {
                    if (!stop.cancelled()) {
                        transport.router.leave(first);
                    }
                    return new Result(first, Outcome.failed("timed out", true));
                }
            }
        } finally {
            inFlight.forEach(each -> each.obsolete = true);
        }
    }

    /** Returns null when the next attempt is due, or the caller has cancelled. */
    private Result awaitResult() {
        for (arrived = new Signal(); results.isEmpty() && stop.await(arrived, nextAt - Clock.now());) {
            arrived = new Signal();
        }
        return results.poll();
    }

    private boolean ends(Result result, Exchange first) {
        inFlight.remove(result.exchange);
        if (result.outcome.setback() == null) {
            if (inFlight.contains(first) && first.node != result.exchange.node) {
                transport.router.overtook(result.exchange.node, first.node);
            }
            return true;
        } else if (inFlight.isEmpty()) {
            return true;
        }
        transport.failOver(result.exchange, result.outcome, 1);
        nextAt = result.exchange == latest ? Clock.now() + retryPause(interval) : nextAt;
        return false;
    }

    private void startFurther(Exchange first) {
        Exchange further = transport.router.beginHedge(first, latest, inFlight.stream().map(each -> each.node).toList());
        if (further == null) {
            nextAt = Clock.now() + interval;
        } else {
            // A firewall may have forgotten all idle connections, so only the spare connection gets a chance.
            if (latest != first || further.node == first.node) {
                further.trustedSince = first.sent;
            }
            start(further);
        }
    }

    private void start(Exchange exchange) {
        latest = exchange;
        nextAt = exchange.sent + interval;
        inFlight.add(exchange);
        transport.threads.execute(() -> {
            results.add(new Result(exchange, send(exchange)));
            arrived.fire();
        });
    }

    private Outcome send(Exchange exchange) {
        try {
            Outcome outcome = transport.router.send(stop, exchange, request, 0, 0, ATTEMPT_INTERVALS * interval);
            if (exchange.response != null) {
                transport.joint.observe(exchange.response);
            }
            return request.route == JointRenewals.ROUTE ? JointRenewals.interpret(outcome, exchange.response) : outcome;
        } catch (RuntimeException | Error e) {
            return Outcome.failed(e.toString(), true);
        }
    }
}
