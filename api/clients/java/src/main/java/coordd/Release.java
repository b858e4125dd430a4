package coordd;

import java.time.Duration;
import java.util.Map;

/** Sends the release of one grant. An interruption does not abandon it. */
final class Release {
    private Release() {}

    /** Returns an exception if the response proves that the grant had ended before the release, and otherwise null. */
    static LostException send(Signal stop, Tenure tenure) {
        if (tenure.unfinished) { // The next grant must wait for the work.
            return null;
        }
        Request request = request(tenure);
        boolean confirmed = false;
        try {
            Json response = insist(stop, tenure, request);
            confirmed = true;
            boolean partial = tenure.kind == Kind.LOCK_SET && response.get("names").elements().size() < tenure.names.size();
            return partial && !request.doubtful() ? new LostException(tenure.name, "one of the locks was no longer held") : null;
        } catch (CoorddException e) {
            confirmed = e.endsGrant();
            if (!confirmed) {
                String sequel = tenure.session == null ? ", which expires by itself" : "; its session keeps trying";
                Log.warn("could not release " + tenure.name + sequel, e);
            }
            return provesLoss(e, request) ? new LostException(tenure.name, e.getMessage()) : null;
        } finally {
            cleanUp(tenure, confirmed ? null : request);
        }
    }

    private static boolean provesLoss(CoorddException failure, Request release) {
        return failure.endsGrant() && !release.doubtful() || failure.hasCode(Pin.OTHER_CLUSTER);
    }

    static Request request(Tenure tenure) {
        if (tenure.unrepeatable) {
            return Request.repeatable("lease.revoke", Map.of("id", tenure.lease), Request.Priority.FINISHING);
        }
        boolean isSet = tenure.kind == Kind.LOCK_SET;
        Map<String, ?> more = tenure.crashed ? Map.of("failed", true) : Map.of();
        if (tenure.isLostBecause(Tenure.DEADLINE_NEAR)) { // The delay keeps the task from starting again before the deadline.
            more = Map.of("delay", Duration.ofNanos(tenure.timeLimit()));
        }
        Map<String, Object> arguments = isSet ? Map.of("lease", tenure.lease, "token", tenure.token) : tenure.identity(more);
        return Request.repeatable(tenure.kind.release, arguments, Request.Priority.FINISHING);
    }

    /** Releases what an interrupted request was granted. A truncated response may lack the token, and that grant expires. */
    static void undo(Keeper keeper, Kind kind, String name, Request interrupted) {
        Json granted = keeper.transport.repeat(interrupted);
        if (!granted.get(kind == Kind.SESSION ? "lease" : "token").isNull()) {
            Reply reply = new Reply(granted, Clock.now());
            send(keeper.jobs.aborted, new Tenure(keeper, kind, name, interrupted.arguments, reply, interrupted.pin));
        }
    }

    private static void cleanUp(Tenure tenure, Request unconfirmed) {
        Request change = tenure.doubtfulChange;
        if (tenure.session != null) {
            tenure.session.cleanUp(tenure.name, unconfirmed, change);
        } else if (change != null) {
            tenure.keeper.jobs.later(() -> undo(tenure.keeper, tenure.kind, tenure.name, change));
        }
    }

    static Json insist(Signal stop, Tenure tenure, Request request) {
        Transport transport = tenure.keeper.transport;
        long limit = Math.min(Math.max(tenure.ttl / 6, Clock.SECOND / 2), Transport.RESPONSE_LIMIT);
        long end = Math.min(tenure.expiresAt, Clock.now() + transport.timeout);
        if (Clock.now() - tenure.expiresAt > Math.max(tenure.ttl, limit) && tenure.session == null) {
            return Json.NULL;
        }
        boolean interrupted = Thread.interrupted();
        try {
            while (true) {
                try {
                    return transport.send(stop, request.pinned(tenure.pin), Math.max(end - Clock.now(), 0), limit).body();
                } catch (CoorddException e) {
                    if (!e.isUnreachable() || !Thread.interrupted()) {
                        throw e;
                    }
                    interrupted = true;
                }
            }
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }
}
