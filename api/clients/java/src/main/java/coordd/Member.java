package coordd;

import java.time.Duration;
import java.util.Map;
import java.util.Set;

/**
 * A place in a group. After a membership has expired, the member is invalid until the library has joined again, possibly with
 * a new token. It is lost only when another process takes its ID. A drain asks it to yield, and closing it leaves the group.
 */
public final class Member extends Grant {
    private static final Set<String> EXPIRED = Set.of("member_gone", "member_unknown", "group_not_found");
    private static final Duration DRAIN_WAIT = Duration.ofSeconds(2);
    private static final long DRAIN_LIMIT = 5 * Clock.SECOND;

    private final String name;
    private final MemberOptions options;
    private final Vitals vitals;
    private volatile boolean crashed;
    private volatile boolean draining;

    Member(Keeper keeper, String group, String id, MemberOptions options) {
        super(keeper);
        this.name = group + "/" + id;
        this.options = options.with("group", group).with("id", id);
        vitals = new Vitals(name, options, keeper.transport.threads.forCaller());
    }

    Member start(Signal stop) {
        follow(options.joinsLater ? absent() : join(stop, options, vitals.health(), keeper.transport.timeout));
        if (options.load != null || options.health != null) {
            sample();
        }
        return this;
    }

    /** Returns a membership with the token 0 that has already ended, so that the member joins in the background. */
    private Tenure absent() {
        if (!options.rejoin) {
            throw new IllegalArgumentException("joinLater cannot be combined with noRejoin");
        }
        Reply expired = new Reply(Json.of(Map.of()), Clock.now() - Clock.SECOND);
        Tenure absent = new Tenure(keeper, Kind.MEMBER, name, options.arguments(), expired, new Pin());
        absent.interval = Clock.SECOND;
        absent.lose("it has not joined yet", "member_unknown");
        return absent;
    }

    /** Like {@link #drain(Duration)} with a wait of 2 seconds. */
    public void drain() throws InterruptedException {
        drain(DRAIN_WAIT);
    }

    /**
     * Stops new traffic before a shutdown, and gives callers this time to notice. Keep accepting requests until it returns.
     * The member never joins again. If the cluster is unreachable, this logs a warning.
     */
    public void drain(Duration wait) throws InterruptedException {
        long pause = Clock.nanos(wait);
        draining = true;
        sendDrain();
        if (!keeper.jobs.closed.sleep(pause) && Thread.interrupted()) {
            throw new InterruptedException();
        }
        yielded.fire();
    }

    private void sendDrain() {
        Tenure current = tenure();
        if (!draining || current.token == 0) {
            return;
        }
        Request request = Request.repeatable("group.drain", current.identity(Map.of()), Request.Priority.FINISHING);
        try {
            long patience = Math.min(DRAIN_LIMIT, keeper.transport.timeout);
            keeper.transport.send(keeper.jobs.closed, request.pinned(current.pin), patience);
        } catch (CoorddException e) {
            if (!e.endsGrant()) {
                Log.warn("could not drain " + name, e);
            }
        }
    }

    /** Closes the member and records a failure. Call it when the service crashes, because {@link #close} cannot tell. */
    public void fail() {
        crashed = true;
        close();
    }

    private void follow(Tenure next) {
        synchronized (keeper) {
            if (ended.fired()) {
                new Grant(next).closeAsync();
                return;
            }
            next.vitals = vitals;
            adopt(next);
            next.ended.listen(() -> {
                boolean replaced = next.loss.code().equals("member_fenced");
                if (!options.rejoin || replaced || next.loss.reason().equals(Tenure.RELEASED) || keeper.jobs.closed.fired()) {
                    end();
                } else if (!draining) {
                    keeper.transport.threads.execute(() -> recover(next));
                }
            });
        }
    }

    @Override
    boolean finish() {
        synchronized (keeper) {
            tenure().crashed = crashed;
            boolean valid = super.finish();
            ended.fire();
            return valid;
        }
    }

    @Override
    void release(boolean valid) {
        try {
            super.release(valid);
        } catch (LostException e) {
            if (lost.fired() || !options.rejoin) {
                throw e;
            }
        }
    }

    /** Joins with the current health, so that an unhealthy member is not eligible even briefly. */
    private Tenure join(Signal stop, MemberOptions settings, String health, long patience) {
        MemberOptions full = health == null || health.equals("pass") ? settings : settings.with("initial_health", health);
        Acquisition acquisition = new Acquisition(keeper, Kind.MEMBER, name, full.arguments());
        acquisition.patience = patience;
        return acquisition.run(stop);
    }

    private void recover(Tenure previous) {
        if (previous.token != 0) {
            Log.warn("joining again", previous.lost());
        }
        Signal stop = Signal.childOf(ended, keeper.jobs.closed);
        while (!stop.cancelled() && stop.await(vitals.refresh(), Clock.NEVER)) { // A stalled member stays out of the group.
            try {
                follow(rejoin(stop, previous));
                stop.fire();
                sendDrain();
                return;
            } catch (CoorddException | IllegalArgumentException e) {
                if (isFinal(e, previous)) {
                    previous.loss = new Tenure.Loss(e.getMessage(), "member_fenced");
                    break;
                } else if (stop.sleep(Clock.SECOND)) {
                    Log.warn(name + " could not join again and keeps trying", e);
                }
            }
        }
        if (!ended.fired()) {
            end();
        }
    }

    private static boolean isFinal(RuntimeException failure, Tenure previous) {
        return !(failure instanceof CoorddException error)
                || previous.token == 0 && !error.isUnreachable() || error.hasCode("member_fenced", "member_alive");
    }

    /** If the node still has the previous membership, it continues with the same token. */
    private Tenure rejoin(Signal stop, Tenure previous) {
        try {
            if (!EXPIRED.contains(previous.loss.code())) {
                Reply reply = previous.renewBeforeUse(stop);
                Json identity = Json.of(Map.of("token", previous.token, "lease", previous.lease));
                Tenure next = new Tenure(keeper, Kind.MEMBER, name, previous.arguments, new Reply(identity, 0), previous.pin);
                next.data = reply.body();
                next.countFrom(reply);
                keeper.keep(next);
                return next;
            }
        } catch (RefusedException e) {
            if (!e.hasStatus(404, 410) && !e.hasCode(Pin.OTHER_CLUSTER)) {
                throw e;
            }
        }
        // With a takeover, two processes that use the same ID would keep displacing each other.
        MemberOptions settings = previous.token == 0 ? options : options.rejectIfAlive().with("resume", true);
        return join(stop, settings, vitals.lastHealth, Transport.KEY_RETENTION);
    }

    /** Runs apart from the heartbeats, so that a slow function does not delay them. */
    private void sample() {
        if (!ended.fired()) {
            vitals.refresh().listen(() -> {
                Signal due = Signal.childOf(ended);
                due.listen(keeper.transport.threads.after(tenure().interval / 2, due::fire));
                due.listen(this::sample);
            });
        }
    }
}
