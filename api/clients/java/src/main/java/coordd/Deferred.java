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
     * no longer shows when its work ends. Any other interruption becomes a request to yield, and is restored at the end.
     */
    static Object await(Object result, Grant grant) throws Exception {
        if (!((result instanceof CompletionStage<?> stage ? stage.toCompletableFuture() : result) instanceof Future<?> work)) {
            return result;
        }
        grant.onLoss().thenRun(() -> work.cancel(true));
        boolean interrupted = false;
        try {
            while (true) {
                try {
                    return work.get();
                } catch (InterruptedException e) {
                    interrupted = true;
                    grant.yielded.fire();
                }
            }
        } catch (CancellationException e) {
            grant.tenure().unfinished = grant.lost.fired();
            grant.check();
            throw e;
        } catch (ExecutionException e) {
            throw e.getCause() instanceof Exception cause ? cause : e;
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }
}
