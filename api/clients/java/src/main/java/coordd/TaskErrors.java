package coordd;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;

/** The first unexpected errors of a worker's tasks. A worker may start before the test fixture that needs them sees it. */
final class TaskErrors {
    private static final int KEPT = 100;

    private final Map<String, Throwable> byTask = new LinkedHashMap<>();

    /** The failure is null if the attempt has succeeded. */
    synchronized void observe(String task, Throwable failure) {
        if (failure == null) {
            byTask.remove(task);
        } else if (byTask.size() < KEPT) {
            byTask.putIfAbsent(task, failure);
        }
    }

    synchronized Optional<Throwable> first() {
        return byTask.values().stream().findFirst();
    }
}
