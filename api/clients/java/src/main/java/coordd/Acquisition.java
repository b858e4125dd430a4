package coordd;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;

/** Obtains a grant and starts to renew it. If that fails, it undoes what may have been granted. */
final class Acquisition implements Job<Tenure> {
    static final long LONGEST_WAIT = 600 * Clock.SECOND; // A node accepts no longer wait in one request.

    private static final int LOCK_WAITS = 512;
    private static final long POLL_SPACING = 5 * Clock.MILLISECOND;
    /** This begins the detail of an error that names the obstacle. */
    private static final String PREEMPT_FAILED = "preempt did not end the term";

    /** Each wait for a lock needs a connection, so their number is limited. The other callers poll. */
    static final class Waits {
        private final Gate slots = new Gate(LOCK_WAITS);
        private final AtomicInteger callers = new AtomicInteger();
    }

    final long end;
    long patience;
    /** The session that has reserved the name of the lock, or null. */
    Session session;

    private final Keeper keeper;
    private final Kind kind;
    private final String name;
    private final Map<String, Object> arguments;
    private final Signal admitted = new Signal();
    /** The entry in the queue for a slot to wait in, or null. */
    private Runnable admit;
    /** The latest request, unless a node has rejected it. */
    private Request request;
    private Tenure tenure;

    Acquisition(Keeper keeper, Kind kind, String name, Map<String, Object> arguments) {
        this.keeper = keeper;
        this.kind = kind;
        this.name = name;
        this.arguments = new LinkedHashMap<>(arguments);
        end = Clock.now() + (this.arguments.remove("wait") instanceof Duration wait ? Clock.nanos(wait) : 0);
        patience = keeper.transport.timeout;
    }

    static Request request(Kind kind, Map<String, Object> arguments, long wait) {
        Request request = Request.of(kind.acquire, arguments);
        request.wait = Math.min(wait, LONGEST_WAIT);
        request.canShortenWait = wait > 0;
        return request;
    }

    /** Returns this job with a limit on its total time, including waits, retries and silent nodes. */
    Job<Tenure> within(long limit) {
        if (limit >= Clock.NEVER) {
            return this;
        }
        long deadline = Clock.now() + limit;
        patience = Math.min(patience, limit); // This also leaves a silent node sooner.
        return stop -> {
            Signal limited = Signal.childOf(stop);
            limited.listen(keeper.transport.threads.after(deadline - Clock.now(), limited::fire));
            try {
                return run(limited);
            } catch (UnavailableException e) {
                boolean late = limited.fired() && !stop.fired();
                throw late ? new UnavailableException("no node decided the request for " + name + " in time") : e;
            } finally {
                limited.fire();
            }
        };
    }

    @Override
    public Tenure run(Signal stop) {
        try {
            if (kind == Kind.LOCK || kind == Kind.LOCK_SET) {
                obtainLock(stop);
            } else {
                obtain(stop, end);
            }
            if (stop.cancelled()) {
                throw keeper.jobs.cancellation();
            }
            keeper.keep(tenure);
            return tenure;
        } catch (CoorddException | IllegalArgumentException e) {
            undo();
            throw stop.cancelled() ? keeper.jobs.cancellation() : e;
        }
    }

    private void obtainLock(Signal stop) {
        Waits waits = keeper.lockWaits;
        if (admit == null) {
            admit = admitted::fire;
            waits.callers.incrementAndGet();
            waits.slots.enter(admit);
        }
        boolean postponed = false;
        try {
            postponed = !obtainOrPoll(stop, waits);
        } finally {
            if (!postponed) {
                waits.callers.decrementAndGet();
                if (!waits.slots.withdraw(admit)) {
                    waits.slots.leave();
                }
            }
        }
        if (postponed) {
            throw new Postponed(admitted, Math.min(end - Clock.now(), waits.callers.get() * POLL_SPACING));
        }
    }

    /** Returns false if the lock is held and this caller has no slot to wait in. */
    private boolean obtainOrPoll(Signal stop, Waits waits) {
        if (!admitted.fired() || waits.callers.get() > Lane.DIRECT_CALLS) { // Only a request without a wait can join a batch.
            try {
                obtain(stop, 0);
                return true;
            } catch (HeldException e) {
                if (Clock.now() >= end) {
                    throw e;
                }
            }
        }
        if (admitted.fired()) {
            obtain(stop, end);
        }
        return tenure != null;
    }

    private void obtain(Signal stop, long until) {
        do {
            long left = Math.max(until - Clock.now(), 0);
            tenure = null;
            request = request(kind, arguments, left).pinned(sessionPin());
            try {
                Reply reply = keeper.transport.sendAcquire(stop, request, patience);
                reply.complete();
                tenure = new Tenure(keeper, kind, name, arguments, reply, request.pin);
                tenure.session = session;
                tenure.ownsLease &= session == null;
            } catch (RefusedException e) {
                // This code means that an attempt whose response was lost had been granted, and that the grant has ended.
                boolean expired = e.hasCode("lease_over") && request.doubtful();
                request = null;
                if (!expired && !(e instanceof HeldException && left > LONGEST_WAIT)) {
                    throw e;
                }
                String detail = e.body().text("detail");
                if (detail.startsWith(PREEMPT_FAILED)) {
                    Warnings.PROCESS.report(kind.acquire, name + ": " + detail, keeper.transport.threads);
                }
            }
        } while (tenure == null || !tenure.confirm(stop));
    }

    private Pin sessionPin() {
        return session == null ? new Pin() : session.tenure().pin;
    }

    private void undo() {
        Request doubtful = tenure == null && request != null && request.doubtful() ? request : null;
        if (session != null) {
            session.cleanUp(name, tenure == null ? null : Release.request(tenure), doubtful);
        } else if (tenure != null) {
            tenure.countFrom(Clock.now(), tenure.ttl); // After a long wait, the grant is younger than its request.
            keeper.jobs.later(() -> Release.send(keeper.jobs.aborted, tenure));
        } else if (doubtful != null) {
            keeper.jobs.later(() -> Release.undo(keeper, kind, name, doubtful));
        }
    }
}
