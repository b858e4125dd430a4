import coordd.Json;
import coordd.NamedTask;
import coordd.Task;
import java.time.Duration;
import java.time.Instant;
import java.util.List;

/** The named tasks that return their one argument, for the test vectors. */
final class Echoes {
    record OfInteger(long value) {}

    record OfFloat(double value) {}

    record OfBoolean(boolean value) {}

    record OfString(String value) {}

    record OfTime(Instant value) {}

    record OfDuration(Duration value) {}

    record OfBytes(byte[] value) {}

    record OfList(List<Long> value) {}

    record OfOptional(Long value) {}

    private Echoes() {}

    static NamedTask.Handler handler(Json declared) {
        return switch (declared.get("type").as(String.class)) {
            case "integer" -> echo(declared, OfInteger.class);
            case "float" -> echo(declared, OfFloat.class);
            case "boolean" -> echo(declared, OfBoolean.class);
            case "string" -> echo(declared, OfString.class);
            case "time" -> echo(declared, OfTime.class);
            case "duration" -> echo(declared, OfDuration.class);
            case "bytes" -> echo(declared, OfBytes.class);
            case "list" -> echo(declared, OfList.class);
            case "optional" -> echo(declared, OfOptional.class);
            default -> throw new IllegalStateException("unknown type in " + declared);
        };
    }

    private static <T> NamedTask.Handler echo(Json declared, Class<T> type) {
        return NamedTask.of(declared.get("name").as(String.class), type, type)
                .inQueue(declared.get("queue").as(String.class)).handler(Task::payload);
    }
}
