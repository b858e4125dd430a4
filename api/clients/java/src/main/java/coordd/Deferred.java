package coordd;

import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;

/** Makes a grant last until the work that a function has returned as a future is done. */
final class Deferred {
    private Deferred() {}

    /**
     * Returns the value of a future, and any other result as it is. Only a loss cancels the future, because a cancelled future
     * no longer shows when its work ends. Any other interruption becomes a request to yield.
     */
    static Object await(Object result, Grant grant) throws Exception {
        if (!((result instanceof CompletionStage<?> stage ? stage.toCompletableFuture() : result) instanceof Future<?> work)) {
            return result;
        }
        grant.onLoss().thenRun(() -> work.cancel(true));
        while (true) {
            try {
                return work.get();
            } catch (InterruptedException e) {
                grant.yielded.fire();
            } catch (CancellationException e) {
                grant.tenure().unfinished = grant.lost.fired();
                grant.check();
                throw e;
            } catch (ExecutionException e) {
                throw e.getCause() instanceof Exception cause ? cause : e;
            }
        }
    }
}
