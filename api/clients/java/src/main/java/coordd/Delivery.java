package coordd;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** Sends one request of a worker, and holds what it has claimed. */
final class Delivery {
    final Request request;
    /** It is empty unless the claim is valid. */
    List<Tenure> tasks = List.of();
    String lease = "";
    CoorddException error;

    private final Keeper keeper;
    /** When the time limits of the tasks began at the earliest. */
    private long claimed = Clock.now();

    Delivery(Keeper keeper, Request request) {
        this.keeper = keeper;
        this.request = request.as(Request.Priority.FINISHING);
    }

    void fetch(Signal stop) {
        try {
            accept(stop, keeper.transport.send(stop, request));
        } catch (CoorddException e) {
            // After 410, the claim of an attempt whose response was lost has ended. The next claim creates a deleted queue again.
            error = e.hasStatus(410) || e.hasCode("queue_not_found") ? null : e;
        } catch (RuntimeException | Error e) {
            error = new CoorddException(e.toString(), e);
        }
    }

    private void accept(Signal stop, Reply reply) {
        lease = reply.body().text("lease"); // A truncated replay has no tasks, so the worker undoes its claim.
        Object requested = request.arguments.get("queue");
        Object queue = Objects.requireNonNullElse(reply.body().get("queue").tree, String.valueOf(requested));
        for (Json each : reply.body().get("finished").elements()) {
            if (each.text("code").equals("claim_lost")) {
                Log.warn("the result of " + requested + "/" + each.text("id") + " was discarded, because its claim had ended");
            }
        }
        List<Tenure> received = new ArrayList<>();
        for (Json task : reply.body().get("tasks").elements()) {
            Map<String, Object> identity = Map.of("queue", queue, "id", task.text("id"));
            Reply terms = new Reply(task, reply.sentAt());
            received.add(new Tenure(keeper, Kind.TASK, queue + "/" + task.text("id"), identity, terms, request.pin));
        }
        if (received.isEmpty() || !findClaimTime(stop, received)) {
            return;
        }
        received.forEach(task -> task.limitClaim(claimed, task.timeLimit(), false));
        Tenure first = received.get(0); // All tasks of a claim share one lease.
        if (first.confirm(stop)) {
            received.forEach(task -> task.countFrom(first.renewedAt, first.expiresAt - first.renewedAt));
            tasks = received;
        }
    }

    /** The request may have waited, and its response may have been delayed. Returns false if the claim must be undone. */
    private boolean findClaimTime(Signal stop, List<Tenure> received) {
        long arrival = Clock.now();
        Tenure shortest = Collections.min(received, Comparator.comparingLong(Tenure::timeLimit));
        if (arrival - claimed <= shortest.timeLimit() / 20) {
            return true;
        }
        Reply reply;
        try {
            reply = shortest.renewBeforeUse(stop);
        } catch (RefusedException e) {
            return false;
        }
        Json terms = reply.body();
        if (terms.flag("cancel_requested")) { // The time left may be that of the grace period.
            return false;
        }
        received.get(0).countFrom(reply.sentAt(), terms.number("expires_in_ms") * Clock.MILLISECOND);
        long left = terms.number(terms.number("ends_in_ms") > 0 ? "ends_in_ms" : "timeout_left_ms") * Clock.MILLISECOND;
        if (left == 0) {
            throw new CoorddException("the cluster is too old for this library, because it does not report timeout_left_ms; "
                    + "upgrade it to 0.10.0 or later");
        }
        claimed = Math.max(claimed, Math.min(reply.sentAt() + left - shortest.timeLimit(), arrival));
        return true;
    }

    /** Ends the lease of the claim, which returns its tasks to their places in the queue. */
    void undo() {
        String id = lease.isEmpty() ? keeper.transport.repeat(request).text("lease") : lease;
        if (!id.isEmpty()) {
            keeper.transport.repeat(new Request(Route.of("lease.revoke"), Map.of("id", id)).pinned(request.pin));
        }
    }
}
