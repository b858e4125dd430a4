package coordd;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** The state and the deadlines behind a {@link Grant}. Once a tenure is shared, changes need the monitor of the keeper. */
final class Tenure {
    static final String RELEASED = "it was released";
    static final String TIMED_OUT = "the task's timeout is about to end";
    static final String DEADLINE_NEAR = "the task's deadline is about to pass";
    private static final String GRACE_ENDING = "the task was cancelled, and its grace period is about to end";

    /** The code is that of the response with which a node reported the loss, or empty. */
    record Loss(String reason, String code) {}

    final Keeper keeper;
    final Kind kind;
    final String name;
    final List<String> names;
    final String lease;
    final Pin pin;
    /** The arguments of the request that acquired it. For a task, these are its queue and ID. */
    final Map<String, Object> arguments;
    final Signal ended = new Signal();
    final Signal yielded = new Signal();

    volatile long token;
    volatile Json data;
    volatile Loss loss;
    volatile long ttl;
    volatile long interval;
    volatile long expiresAt;
    /** What a member reports with its heartbeats, or null. */
    volatile Vitals vitals;
    /** An upgrade or downgrade that may have replaced the token. */
    volatile Request doubtfulChange;
    /** At-most-once work has started, so the release must not reopen it. */
    volatile boolean unrepeatable;
    /** The release of this membership reports a failure. */
    volatile boolean crashed;
    /** Its work may still be running, because its future was cancelled. */
    volatile boolean unfinished;
    /** The session whose lease a lock uses, or null. */
    Session session;
    /** Nothing else keeps the lease alive, so its renewal proves that the grant exists. */
    boolean ownsLease;
    boolean renewing;
    /** Its item in a joint renewal has failed, so it joins none until it has been renewed. */
    boolean alone;
    String lastError;
    long renewedAt;
    long renewAt;
    long stopAt;
    /** An end that no renewal postpones. */
    long limit = Clock.NEVER;
    String limitReason;

    Tenure(Keeper keeper, Kind kind, String name, Map<String, Object> arguments, Reply reply, Pin pin) {
        this.keeper = keeper;
        this.pin = pin;
        this.kind = kind;
        this.name = name;
        this.arguments = arguments;
        data = reply.body();
        names = kind == Kind.LOCK_SET
                ? data.get("locks").elements().stream().map(each -> each.text("name")).toList() : List.of(name);
        lease = data.text("lease");
        token = data.number("token");
        ownsLease = kind == Kind.LOCK || kind == Kind.TERM;
        countFrom(reply);
    }

    void countFrom(Reply reply) {
        Json terms = reply.body();
        countFrom(reply.sentAt(), terms.number("expires_in_ms") * Clock.MILLISECOND);
        if (terms.number("heartbeat_in_ms") > 0) {
            interval = Math.min(interval, terms.number("heartbeat_in_ms") * Clock.MILLISECOND);
            renewAt = renewedAt + (vitals == null ? interval : vitals.interval(interval, ttl));
        }
        if (!terms.get("max_hold_left_ms").isNull()) { // Clocks may differ by 1%.
            limit = renewedAt + terms.number("max_hold_left_ms") * Clock.MILLISECOND / 100 * 99 - ttl / 4;
            limitReason = "its maxHold is about to end";
        }
        if (terms.number("ends_in_ms") > 0) {
            limitClaim(renewedAt, terms.number("ends_in_ms") * Clock.MILLISECOND, terms.flag("cancel_requested"));
        }
        Json requests = terms.get("yield"); // In a batch of renewals, this is a list.
        if (!requests.isNull() && !List.of().equals(requests.tree) || terms.flag("cancel_requested") || terms.flag("draining")) {
            yielded.fire();
        }
    }

    void countFrom(long sent, long lifetime) {
        ttl = Math.max(ttl, lifetime);
        interval = lifetime / 3;
        renewedAt = sent;
        renewAt = sent + interval;
        stopAt = sent + lifetime * 3 / 4;
        expiresAt = sent + lifetime;
    }

    /** Returns how long the claim of a task can last at most. A cluster of 0.10.0 reports only the timeout. */
    long timeLimit() {
        long milliseconds = data.number(data.number("ends_in_ms") > 0 ? "ends_in_ms" : "timeout_ms");
        return milliseconds > 0 ? milliseconds * Clock.MILLISECOND : Clock.NEVER;
    }

    /** Makes the stop signal fire shortly before the node ends the claim, which is no sooner than left after start. */
    void limitClaim(long start, long left, boolean cancelled) {
        long signal = start + left / 100 * 99 - Math.min(cancelled ? left : timeLimit(), ttl) / 10; // Clocks may differ by 1%.
        if (!cancelled || signal < limit) {
            boolean byDeadline = !data.get("deadline").isNull() && timeLimit() != data.number("timeout_ms") * Clock.MILLISECOND;
            limit = signal;
            limitReason = cancelled ? GRACE_ENDING : byDeadline ? DEADLINE_NEAR : TIMED_OUT;
        }
    }

    boolean isLostBecause(String reason) {
        return loss != null && loss.reason.equals(reason);
    }

    boolean isValid() {
        synchronized (keeper) {
            return isValidAt(Clock.now());
        }
    }

    boolean isValidAt(long at) {
        if (loss == null && at >= limit) {
            lose(limitReason, "");
        } else if (loss == null && at >= stopAt) {
            String cause = Objects.requireNonNullElse(lastError, "no node responded");
            if (!renewing && lastError == null || at - stopAt > ttl / 10) {
                cause = "the process was paused for at least " + (at - stopAt) / Clock.MILLISECOND + " ms";
            }
            long elapsed = (at - renewedAt) / Clock.MILLISECOND;
            lose("not renewed for " + elapsed + " ms of a " + ttl / Clock.MILLISECOND + " ms TTL: " + cause, "");
        }
        return loss == null;
    }

    /** Fires the stop signal and ends the renewals. Only the first loss counts. */
    void lose(String reason, String code) {
        synchronized (keeper) {
            if (loss == null) {
                loss = new Loss(reason, code);
                keeper.forget(this);
                ended.fire();
            }
        }
    }

    /** Returns whether the grant was valid until now. */
    boolean finish() {
        synchronized (keeper) {
            boolean valid = isValid();
            lose(RELEASED, "");
            return valid;
        }
    }

    /** Each call creates an exception, because try-with-resources cannot suppress an exception with itself. */
    LostException lost() {
        return new LostException(name, loss.reason);
    }

    /** Returns the arguments that identify the grant in a request, followed by the given ones. */
    Map<String, Object> identity(Map<String, ?> more) {
        Map<String, Object> identity = new LinkedHashMap<>(switch (kind) {
            case SESSION -> Map.of("id", lease);
            case TASK -> Map.of("queue", arguments.get("queue"), "id", arguments.get("id"), "token", token);
            case MEMBER -> Map.of("group", arguments.get("group"), "id", arguments.get("id"), "token", token);
            default -> Map.of("name", name, "token", token);
        });
        identity.putAll(more);
        return identity;
    }

    /** Returns how long a node may take to respond to a renewal before a further node is asked. */
    long renewalLimit() {
        return Math.min(Math.max(ttl / 6, 50 * Clock.MILLISECOND), Transport.RESPONSE_LIMIT);
    }

    /** A renewal in the background has no patience for failures, but waits for slow nodes while the grant is valid. */
    Reply sendRenewal(Signal stop, String lock, long patience) {
        Request request = Request.repeatable(kind.renew, renewalArguments(lock), Request.Priority.RENEWING).pinned(pin);
        request.wanted = () -> patience == 0 && isValid();
        return keeper.transport.send(stop, request, patience, renewalLimit());
    }

    /** Returns the renewals of all names as items of a batch, or throws if a stalled member must not be renewed. */
    List<Map<String, Object>> renewalItems() {
        return names.stream().map(lock -> {
            Map<String, Object> item = new LinkedHashMap<>(renewalArguments(lock));
            item.put("op", kind.renew);
            return item;
        }).toList();
    }

    private Map<String, Object> renewalArguments(String lock) {
        return switch (kind) {
            case ONCE -> Map.of("id", lease);
            case LOCK_SET -> identity(Map.of("name", lock));
            default -> identity(vitals == null ? Map.of() : vitals.heartbeat(ttl));
        };
    }

    Reply renewBeforeUse(Signal stop) {
        return sendRenewal(stop, names.get(0), keeper.transport.timeout);
    }

    /** Renews a new grant that may be as old as the wait for it. Returns false if the grant has already ended. */
    boolean confirm(Signal stop) {
        try {
            for (long due = renewAt; Clock.now() >= due; due = stopAt) {
                countFrom(renewBeforeUse(stop));
            }
            return true;
        } catch (RefusedException e) {
            if (e.endsGrant()) {
                return false;
            }
            throw e;
        }
    }
}
