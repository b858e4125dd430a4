package coordd;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.function.DoubleToLongFunction;
import org.junit.jupiter.api.Test;

class RetryTest {
    private Keepalives node;
    private List<String> words;

    @Test
    void followsTheVectors() throws IOException {
        int number = 0;
        for (String line : Files.readAllLines(Path.of(System.getenv("TEST_VECTORS")).resolveSibling("retry_vectors.txt"))) {
            number++;
            if (!line.isEmpty() && !line.startsWith("#")) {
                words = List.of(line.split(" +"));
                assertDoesNotThrow(this::step, "line " + number + ": " + line);
            }
        }
        assertNotNull(node, "the file has no case");
    }

    private void step() {
        switch (words.get(0)) {
            case "failure" -> expectVerdict(Outcome.failed(new IOException("reset"), flag(1)));
            case "foreign" -> expectVerdict(Outcome.foreign(number(1), "", 0));
            case "problem" ->
                    expectVerdict(Outcome.of(number(1), Json.of(Map.of("code", words.get(2), "retryable", flag(3))), 0));
            case "backoff" -> expectPauses(draw -> Pauses.backoff(number(1), number(2), draw));
            case "stagger" -> expectPauses(draw -> Pauses.stagger(time(1), time(2), draw));
            case "search" -> expectPauses(draw -> Pauses.search(number(1), time(2), draw));
            case "case" -> node = new Keepalives();
            case "response" -> node.responded(flag(1));
            case "silent" -> node.silent(flag(1), flag(2), time(3));
            case "reuses" -> assertEquals(flag(3), node.reuses(time(1), time(2)));
            case "allows" -> assertEquals(words.get(5).equals("probe") ? Keepalives.PROBE : time(5),
                    node.allows(time(1), time(2), time(3), time(4)));
            default -> throw new IllegalArgumentException("unknown step");
        }
    }

    private void expectVerdict(Outcome outcome) {
        String verdict = "retry" + (outcome.doubtful() ? ",doubtful" : "") + (outcome.stays() ? ",stay" : "")
                + (outcome.overloaded() || outcome.stillWaits() ? ",full" : "");
        if (outcome.setback() == null) {
            verdict = outcome.refusal() instanceof HeldException ? "held" : "refused";
        }
        assertEquals(words.get(words.size() - 1), verdict);
    }

    private void expectPauses(DoubleToLongFunction pause) {
        assertEquals(time(3), pause.applyAsLong(0), Clock.MILLISECOND / 2.0);
        assertEquals(time(4), pause.applyAsLong(1), Clock.MILLISECOND / 2.0);
    }

    private int number(int index) {
        return Integer.parseInt(words.get(index));
    }

    private boolean flag(int index) {
        return number(index) == 1;
    }

    private long time(int index) {
        return number(index) * Clock.MILLISECOND;
    }
}
