package coordd;

import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * Keeps a deduplication key from merging named tasks that have different names. A node compares only keys. They are sent
 * unchanged, so that all producers share them, and the library compares the names. The tasks of one call share name and key.
 */
final class KeyGuard {
    private final Transport transport;
    private final Call call;
    private final String queue;
    private final Object key;
    /** It is empty if there is nothing to check. */
    private final String name;

    KeyGuard(Transport transport, Call call, String queue, Json payload) {
        this.transport = transport;
        this.call = call;
        this.queue = queue;
        key = call.arguments.get("key");
        name = call.named && key != null && payload != null ? payload.text("task") : "";
    }

    /** A replacement overwrites the name, so its check comes first. */
    void beforeSending(Signal stop) {
        if (name.isEmpty() || !call.replaces()) {
            return;
        }
        // A task that depends on the holder takes over its key.
        Object after = Objects.requireNonNullElse(call.arguments.get("after"), List.of());
        // No operation looks up a key. This array always fails, since no task has the ID 0, but first reports the key's holder.
        Json tasks = Json.of(List.of(Map.of("key", key, "dedup", "live", "duplicate", "reject", "after", after),
                Map.of("after", List.of("0"))));
        Request lookup = Request.of("queue.enqueue_many", Map.of("queue", queue, "tasks", tasks.toString()));
        try {
            transport.send(stop, lookup, call.timeout);
        } catch (RefusedException e) {
            if (e.hasCode("task_duplicate")) {
                checkHolder(stop, e.body().text("id"));
            }
        } catch (UnknownOutcomeException e) {
            throw new UnavailableException("the holder of the task's key could not be found");
        }
    }

    /** Takes the outcome of the first task of a request, and returns it. */
    Enqueued afterSending(Signal stop, Enqueued first) {
        if (!name.isEmpty() && first.deduplicated() && !first.replaced()) {
            checkHolder(stop, first.id());
        }
        return first;
    }

    private void checkHolder(Signal stop, String id) {
        String other;
        try {
            Request read = Request.of("queue.get_task", Map.of("queue", queue, "id", id));
            other = transport.send(stop, read, call.timeout).body().get("payload").text("task");
        } catch (RefusedException e) {
            Warnings.PROCESS.report("queue.enqueue", "cannot check for " + Json.of(name) + " that the task that holds its key "
                    + "has the same name, because queue.get_task failed with " + e.code(), Runnable::run);
            return;
        }
        if (!other.equals(name)) {
            String detail = "task " + Json.of(name) + " was not enqueued, because its key " + Json.of(key) + " belongs to task "
                    + queue + "/" + id + ", which " + (other.isEmpty() ? "has no name" : "has the name " + Json.of(other))
                    + "; include the task's name in the key";
            throw new RefusedException(409, Json.of(Map.of("status", 409, "code", "task_duplicate", "detail", detail, "id", id)));
        }
    }
}
