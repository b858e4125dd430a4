package coordd;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executor;

/** Logs the warnings in responses, without letting them flood the log. */
final class Warnings {
    static final Warnings PROCESS = new Warnings();

    private static final int TEXTS_MAX = 100;
    private static final long REPEAT_AFTER = 3600 * Clock.SECOND;

    private final Map<String, Long> loggedAt = new HashMap<>();

    /** Reports the warning of a response, or those of its items if the request is a batch of renewals. */
    void report(Request request, Response response, Json body, Executor logger) {
        String text = body.text("warning");
        report(request.route.name(), text.isEmpty() && response != null ? response.warning : text, logger);
        if (request.arguments.get("requests") instanceof List<?> items) {
            List<Json> parts = body.elements();
            for (int i = 0; i < Math.min(parts.size(), items.size()); i++) {
                String warning = parts.get(i).get("body").text("warning");
                if (!warning.isEmpty()) {
                    report(Json.of(items.get(i)).text("op"), warning, logger);
                }
            }
        }
    }

    void report(String operation, String text, Executor logger) {
        if (!text.isEmpty() && admits(text, Clock.now())) {
            logger.execute(() -> Log.warn(operation + ": " + text));
        }
    }

    /** Warnings quote the values and positions of arguments, so those that differ only in their numbers count as one. */
    synchronized boolean admits(String text, long time) {
        loggedAt.values().removeIf(at -> time - at >= REPEAT_AFTER);
        return loggedAt.size() < TEXTS_MAX && loggedAt.putIfAbsent(text.replaceAll("\\d+", "0"), time) == null;
    }
}
