package coordd;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The end of an attempt, as an item of "done" or "failed" in a queue.next request. */
final class Report {
    private static final int RESULT_BYTES = 65536;
    private static final int ERROR_BYTES = 16384;
    private static final int SHORT_ERROR_BYTES = 1024; // This applies to an error whose report a proxy has rejected.
    private static final int CAUSES = 16;

    final Tenure tenure;
    final boolean done;
    final int size;
    final Map<String, Object> item;
    /** A node has rejected a batch with this report, so it is sent by itself to find the one at fault. */
    boolean alone;

    private Report(Tenure tenure, boolean done, int size, Map<String, ?> fields) {
        this.tenure = tenure;
        this.done = done;
        this.size = size;
        item = tenure.identity(fields);
        item.remove("queue");
    }

    boolean maySendWith(Report other) {
        return !alone && !other.alone && tenure.pin.cluster().equals(other.tenure.pin.cluster());
    }

    static Report success(Tenure tenure, Object result) {
        try {
            Json encoded = Json.of(result);
            int size = length(encoded.toString());
            return size <= RESULT_BYTES ? new Report(tenure, true, size, Map.of("result", encoded))
                    : unstorable(tenure, "it has " + size + " bytes, and the limit is " + RESULT_BYTES);
        } catch (RuntimeException e) {
            return unstorable(tenure, printable(e).toString());
        }
    }

    static Report unstorable(Tenure tenure, String cause) {
        return failure(tenure, AttemptException.permanent("the handler's result cannot be stored: " + cause));
    }

    static Report failure(Tenure tenure, Throwable failure) {
        AttemptException choice = AttemptException.within(failure);
        String text = choice == null ? trace(failure) : String.valueOf(choice.getMessage());
        String error = cut(text.replaceAll("[\\p{C}\\p{Zl}\\p{Zp}&&[^\n\t]]", " "), ERROR_BYTES);
        Report report = new Report(tenure, false, 2 * length(error), Map.of("error", error));
        if (choice == null) {
            Log.warn("the task " + tenure.name + " failed", failure);
        } else if (choice.delay == null) {
            Log.warn("the task " + tenure.name + " failed permanently: " + text);
            report.item.put("permanent", true);
        } else {
            report.item.put("retry_after", choice.delay);
        }
        return report;
    }

    /** Returns a substitute if the methods that describe an application's exception fail themselves. */
    static Throwable printable(Throwable failure) {
        try {
            trace(failure);
            return failure;
        } catch (RuntimeException | Error e) {
            Throwable substitute = new RuntimeException("a " + failure.getClass().getName() + " that cannot be printed");
            substitute.setStackTrace(failure.getStackTrace());
            return substitute;
        }
    }

    /** Gives the error the form that every cluster accepts, and returns whether that has changed it. */
    boolean shorten() {
        String shorter = cut(Log.oneLine((String) item.get("error")), SHORT_ERROR_BYTES);
        return !shorter.equals(item.put("error", shorter));
    }

    /** If the stack trace is too long, each cause gets an equal share for its message and its innermost frames. */
    private static String trace(Throwable failure) {
        StringWriter whole = new StringWriter();
        failure.printStackTrace(new PrintWriter(whole));
        if (length(whole.toString()) <= ERROR_BYTES) {
            return whole.toString().stripTrailing();
        }
        List<Throwable> causes = Stream.iterate(failure, Objects::nonNull, Throwable::getCause).limit(CAUSES).toList();
        int share = ERROR_BYTES / causes.size();
        StringBuilder text = new StringBuilder();
        for (Throwable cause : causes) {
            String frames = Stream.of(cause.getStackTrace()).map(frame -> "\n\tat " + frame).collect(Collectors.joining());
            String summary = (text.isEmpty() ? "" : "\nCaused by: ") + cause;
            text.append(cut(cut(summary, Math.max(share / 2, share - length(frames))) + frames, share));
        }
        return text.toString();
    }

    private static int length(String text) {
        return text.getBytes(UTF_8).length;
    }

    private static String cut(String text, int limit) {
        byte[] bytes = text.getBytes(UTF_8);
        return new String(bytes, 0, Math.min(bytes.length, limit), UTF_8).replace("\ufffd", "");
    }
}
