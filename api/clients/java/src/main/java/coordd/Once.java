package coordd;

import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** One attempt to run work that only one host may do. */
final class Once {
    private final Keeper keeper;
    private final Acquisition acquisition;
    private final Callback<Grant> work;
    private final Signal cancelled = new Signal();

    Once(Keeper keeper, String name, OnceOptions options, Callback<Grant> work) {
        this.keeper = keeper;
        this.work = work;
        acquisition = new Acquisition(keeper, Kind.ONCE, name, options.with("name", name).arguments());
    }

    CompletableFuture<Boolean> start() {
        CompletableFuture<Boolean> ran = new CompletableFuture<>();
        ran.whenComplete((result, error) -> cancelled.fire());
        keeper.transport.threads.forCaller().execute(() -> {
            Interrupter onCancel = new Interrupter(cancelled, keeper.transport.threads);
            try {
                boolean result = run();
                onCancel.disarm();
                ran.complete(result);
            } catch (Exception | Error e) {
                onCancel.disarm();
                ran.completeExceptionally(e);
            }
        });
        return ran;
    }

    boolean run() throws Exception {
        Grant grant;
        try {
            grant = new Grant(keeper.jobs.block(acquisition));
        } catch (RefusedException e) {
            if (e.hasCode("already_done")) {
                return false;
            }
            throw e;
        }
        try (grant) {
            perform(grant);
            complete(grant);
        }
        return true;
    }

    private void perform(Grant grant) throws Exception {
        grant.interruptOnLoss();
        try {
            check(grant);
            grant.tenure().unrepeatable = grant.tenure().arguments.containsKey("at_most_once");
            work.accept(grant);
            check(grant);
        } catch (InterruptedException e) {
            grant.check();
            throw e;
        }
    }

    private void check(Grant grant) throws InterruptedException {
        grant.check();
        if (Thread.interrupted() || cancelled.fired()) {
            throw new InterruptedException();
        }
    }

    /** Replaces the release even if it fails, because a release would invite another host to repeat finished work. */
    private void complete(Grant grant) {
        Request request = Request.of("once.complete", grant.tenure().identity(Map.of())).as(Request.Priority.FINISHING);
        grant.markClosed();
        keeper.jobs.begin();
        try {
            if (!grant.finish() || Release.insist(keeper.jobs.aborted, grant.tenure(), request).isNull()) {
                throw grant.tenure().lost();
            }
        } catch (RefusedException e) {
            throw e.hasCode("stale_token", Pin.OTHER_CLUSTER) ? new LostException(grant.name(), e.getMessage()) : e;
        } finally {
            keeper.jobs.end();
        }
    }
}
