package coordd;

import java.time.Instant;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * One attempt to run a task. The handler's thread is interrupted when the claim may be lost.
 *
 * @param <T> the payload
 */
public final class Task<T> {
    private final Grant grant;
    private final T payload;

    Task(Grant grant, T payload) {
        this.grant = grant;
        this.payload = payload;
    }

    /** Returns the payload, or the arguments of a named task. */
    public T payload() {
        return payload;
    }

    /** Returns the ID, which is unique within the queue. */
    public String id() {
        return grant.data().text("id");
    }

    /** Returns the name of the queue. */
    public String queue() {
        return (String) grant.tenure().arguments.get("queue");
    }

    /** Returns the number of this attempt, starting at 1. */
    public long attempt() {
        return grant.data().number("attempt");
    }

    /** Returns the time for which a schedule created the task. It is empty for manual runs and for other tasks. */
    public Optional<Instant> nominal() {
        return Optional.ofNullable(details().nominal()).map(Instant::parse);
    }

    /** Returns the headers with which the task was enqueued. */
    public Map<String, String> headers() {
        return Objects.requireNonNullElse(details().headers(), Map.of());
    }

    /** Returns everything that the node sent, such as the progress of an earlier attempt and the inputs. */
    public Api.ClaimedTask details() {
        return grant.data().as(Api.ClaimedTask.class);
    }

    /** Returns the claim, which has the fencing token, the check and the signals. The worker closes it. */
    public Grant claim() {
        return grant;
    }

    /** Stores a checkpoint, which the next attempt finds in its {@link #details}. */
    public void progress(Object value) throws InterruptedException {
        grant.keeper.jobs.block(grant.store("queue.progress", "progress", value));
    }

    /** The asynchronous form of {@link #progress}. */
    public CompletableFuture<Void> progressAsync(Object value) {
        return grant.keeper.jobs.start(grant.store("queue.progress", "progress", value));
    }
}
