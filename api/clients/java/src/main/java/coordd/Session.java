package coordd;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

/** One renewed lease. Its locks and keys end when it is closed or lost. */
public final class Session extends Grant {
    /**
     * A node treats one lease as one holder, and would grant it the same lock twice. A name is therefore reserved here from
     * before its acquire until the node has confirmed its release. Its signal fires then.
     */
    private final Map<String, Signal> reserved = new ConcurrentHashMap<>();

    Session(Tenure tenure) {
        super(tenure);
    }

    /** Sets a key that is deleted when the session ends, and returns its new revision. */
    public long put(String key, String value, Option... options) throws InterruptedException {
        return keeper.jobs.block(putJob(key, value, options));
    }

    /** Sets a key of the session to a binary value. */
    public long put(String key, byte[] value, Option... options) throws InterruptedException {
        return keeper.jobs.block(putJob(key, value, options));
    }

    /** The asynchronous form of {@link #put(String, String, Option...)}. */
    public CompletableFuture<Long> putAsync(String key, String value, Option... options) {
        return keeper.jobs.start(putJob(key, value, options));
    }

    /** The asynchronous form of {@link #put(String, byte[], Option...)}. */
    public CompletableFuture<Long> putAsync(String key, byte[] value, Option... options) {
        return keeper.jobs.start(putJob(key, value, options));
    }

    /** Acquires a lock that has the session's TTL. A second lock of the same name waits for the first, whatever their modes. */
    public HeldLock lock(String name, LockOptions options) throws InterruptedException {
        return keeper.jobs.block(lockJob(name, options));
    }

    /** The asynchronous form of {@link #lock}. */
    public CompletableFuture<HeldLock> lockAsync(String name, LockOptions options) {
        return keeper.jobs.start(lockJob(name, options));
    }

    private Job<Long> putJob(String key, Object value, Option... options) {
        Call call = new Call(keeper.transport, Map.of("key", key, "value", value, "lease", lease()), options);
        return using(call.pinned(tenure().pin).job("kv.put").map(json -> json.number("revision")));
    }

    private String owner() {
        return (String) tenure().arguments.get("owner");
    }

    private Job<HeldLock> lockJob(String name, LockOptions options) {
        if (options.arguments().containsKey("ttl")) {
            throw new IllegalArgumentException("a lock of a session has the session's TTL");
        }
        Map<String, Object> arguments = options.with("name", name).with("lease", lease()).withDefaults("owner", owner());
        arguments.remove("ttl");
        Acquisition acquisition = new Acquisition(keeper, Kind.LOCK, name, arguments);
        return caller -> {
            Signal stop = Signal.childOf(caller, ended);
            try {
                if (acquisition.session == null) {
                    reserve(stop, name, acquisition.end);
                    acquisition.session = this;
                }
                return new HeldLock(acquisition.run(stop));
            } catch (CoorddException e) {
                check();
                throw e instanceof RefusedException refusal ? loseIfEnded(refusal) : e;
            } finally {
                stop.fire();
            }
        };
    }

    private void reserve(Signal stop, String name, long end) {
        if (!isValid() || stop.cancelled()) {
            throw keeper.jobs.cancellation();
        }
        Signal mine = Signal.childOf(ended);
        Signal freed = reserved.putIfAbsent(name, mine);
        if (freed != null) {
            mine.fire();
            String detail = "this session already holds the lock \"" + name + "\" or waits for it";
            Json problem = Json.of(Map.of("code", "lock_held", "detail", detail, "holder", Map.of("owner", owner())));
            throw Clock.now() < end ? new Job.Postponed(freed, end - Clock.now()) : new HeldException(problem);
        }
    }

    /** Frees a name after it has repeated an unconfirmed release and undone a doubtful acquire. Either may be null. */
    void cleanUp(String name, Request release, Request acquire) {
        if (release == null && acquire == null) {
            reserved.remove(name).fire();
            return;
        }
        keeper.jobs.later(() -> {
            if (release != null) {
                insist(release);
            }
            long token = acquire == null ? 0 : insist(acquire).number("token");
            if (token != 0) {
                insist(new Request(Route.of(Kind.LOCK.release), Map.of("name", name, "token", token)));
            }
            reserved.remove(name).fire();
        });
    }

    /** Retries for as long as the session lives, because its locks do not expire. If that fails, it gives up the session. */
    private Json insist(Request request) {
        request.wait = 0;
        request.pin = tenure().pin;
        try {
            return keeper.transport.sendAcquire(ended, request.as(Request.Priority.FINISHING), Clock.NEVER).complete();
        } catch (CoorddException e) {
            if (!e.endsGrant() && !(e instanceof HeldException) && !e.hasCode("idempotency_key_reused")) {
                tenure().lose("one of its locks cannot be released: " + e.getMessage(), "");
            }
            return Json.NULL;
        }
    }
}
