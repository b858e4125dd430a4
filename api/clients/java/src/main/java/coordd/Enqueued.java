package coordd;

/**
 * The outcome of {@link NamedTask#submit}.
 *
 * @param id the ID of the new task, or of the task that holds its key
 * @param deduplicated whether a task with the same key existed
 * @param replaced whether the call has replaced that task, instead of being dropped
 */
public record Enqueued(String id, boolean deduplicated, boolean replaced) {
    static Enqueued of(Call call, Json response) {
        boolean deduplicated = response.flag("deduplicated");
        boolean replaced = response.get("replaced").isNull() // A cluster of 0.10.0 does not report a replacement.
                ? call.replaces() && !response.text("state").equals("claimed") : response.flag("replaced");
        return new Enqueued(response.text("id"), deduplicated, deduplicated && replaced);
    }
}
