package coordd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import coordd.testing.CoorddExtension;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Logger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

@ExtendWith(CoorddExtension.class)
class WarningsTest {
    private static final long HOUR = 3600 * Clock.SECOND;

    private final Logger logger = Logger.getLogger("coordd");
    private final List<String> logged = new CopyOnWriteArrayList<>();

    @BeforeEach
    void captureTheLog() {
        logger.setFilter(entry -> !logged.add(entry.getMessage()));
    }

    @AfterEach
    void restoreTheLog() {
        logger.setFilter(null);
    }

    private List<String> loggedFor(String operation) {
        return logged.stream().filter(line -> line.startsWith(operation + ": ")).toList();
    }

    @Test
    void aWarningIsLoggedOnceAndStaysInTheResult(Client client) throws InterruptedException {
        long revision = client.call(Api.queuePut("saved")).revision();
        for (int i = 0; i < 2; i++) {
            Json result = client.call(
                    Operation.of("queue.put", Map.of("queue", "saved", "config", Map.of(), "revision", revision)));
            assertEquals(List.of("queue.put: " + result.text("warning")), loggedFor("queue.put"));
        }
    }

    @Test
    void theItemsOfABatchAreLoggedWithTheirOperations() {
        Request request = new Request(JointRenewals.ROUTE,
                Map.of("requests", List.of(Map.of("op", "lock.renew"), Map.of("op", "queue.extend"))));
        new Warnings().report(request, null, Json.parse("[{\"body\": {}}, {\"body\": {\"warning\": \"w\"}}]"), Runnable::run);
        assertEquals(List.of(), loggedFor("lock.renew"));
        assertEquals(List.of("queue.extend: w"), loggedFor("queue.extend"));
    }

    @Test
    @Timeout(120)
    void aWarningOfOneAmongManyConcurrentCallsIsLogged(Client client) throws InterruptedException {
        IntStream.range(0, 100)
                .mapToObj(i -> client.callAsync(i % 10 == 9 ? Api.kvPut("k") : Api.kvPut("k").value("v")))
                .toList().forEach(CompletableFuture::join);
        while (loggedFor("kv.put").isEmpty()) {
            Thread.sleep(10);
        }
    }

    @Test
    void theHeaderIsLoggedWithoutControlCharacters() throws IOException {
        byte[] head = "HTTP/1.1 204 X\r\nCoord-Warning: Not\u001bWise\r\n\r\n".getBytes(StandardCharsets.UTF_8);
        Response response = new Response(new ByteArrayInputStream(head));
        new Warnings().report(Request.of("kv.get", Map.of()), response, Json.NULL, Runnable::run);
        assertEquals(List.of("kv.get: Not Wise"), loggedFor("kv.get"));
    }

    @Test
    void warningsCannotFloodTheLog() {
        Warnings warnings = new Warnings();
        assertTrue(warnings.admits("5 was read as 5 ms", 0));
        assertFalse(warnings.admits("60 was read as 60 ms", HOUR - 1));
        for (int length = 1; length <= 100; length++) {
            assertEquals(length < 100, warnings.admits("x".repeat(length), HOUR - 1));
        }
        assertTrue(warnings.admits("5 was read as 5 ms", HOUR));
        assertFalse(warnings.admits("new", HOUR));
    }
}
