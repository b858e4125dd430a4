package coordd;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.math.BigInteger;
import java.time.DayOfWeek;
import java.time.Duration;
import java.time.LocalDate;
import java.time.OffsetDateTime;
import java.util.ArrayList;
import java.util.Deque;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class FormatsTest {
    private enum Color { RED }

    private record Inner(int count) {}

    private record Outer(@JsonName("big_id") BigInteger id, long max, double share, List<Inner> items, Map<Integer, Color> colors,
            Set<UUID> ids, Optional<LocalDate> day, OffsetDateTime at, Duration pause, Bytes raw, Json any) {}

    @Test
    void sortedAndEnumCollectionsAreDecoded() {
        record All(SortedSet<Long> a, SortedMap<String, Long> b, EnumSet<DayOfWeek> c,
                EnumMap<DayOfWeek, Long> d, Deque<Long> e) {}
        Json json = Json.parse("""
                {"a": [1, 2], "b": {"x": 1}, "c": ["MONDAY"], "d": {"MONDAY": 1}, "e": [2, 1]}""");
        assertEquals(json, Json.of(json.as(All.class)));
        assertThrows(IllegalArgumentException.class, () -> Json.parse("{\"a\": [null]}").as(All.class));
    }

    @Test
    void valuesSurviveARoundTrip() {
        Outer value = new Outer(BigInteger.TEN.pow(30), Long.MAX_VALUE, 0.1, List.of(new Inner(-1)), Map.of(1, Color.RED),
                Set.of(new UUID(1, 2)), Optional.of(LocalDate.of(2026, 1, 2)), OffsetDateTime.parse("2026-01-02T03:04+01:00"),
                Duration.ofMillis(1500), Bytes.of(new byte[] {-1, 0}), Json.of("\"\\\n\0ä😀\ud800"));
        String text = Json.of(value).toString();
        assertEquals(value, Json.parse(Bytes.of(text).toString()).as(Outer.class));
        assertTrue(text.startsWith("{\"big_id\":1" + "0".repeat(30) + ",") && text.contains("03:04:00+01:00"), text);
        assertEquals("[1e99999999999,-0.10]", Json.parse(" [ 1e99999999999 , -0.10 ]\r\n").toString());
        assertEquals("{\"a\":3,\"b\":2,\"q\":1}", Json.of(Map.of("q", 1, "b", 2, "a", 3)).toString());
    }

    @Test
    void invalidValuesAreRejected() {
        for (String text : List.of("", "[1,]", "[,1]", "[1 2]", "{\"a\":1,}", "{a:1}", "01", "1.", "-", "tru", "\"a", "\"\\x\"",
                "\"\\u12", "\"\n\"", "1 1", "[".repeat(100_000))) {
            assertThrows(IllegalArgumentException.class, () -> Json.parse(text), text);
        }
        for (String count : List.of("1.5", "3000000000", "\"1\"", "true", "[]", "{}", "1e999999999")) {
            Json value = Json.parse("{\"count\":" + count + "}");
            assertTrue(assertThrows(IllegalArgumentException.class, () -> value.as(Inner.class))
                    .getMessage().startsWith("count: "));
        }
        List<Object> cycle = new ArrayList<>();
        cycle.add(cycle);
        for (Object value : List.of(Double.NaN, new Object(), cycle, Map.of(List.of(), 1))) {
            assertThrows(IllegalArgumentException.class, () -> Json.of(value));
        }
        assertThrows(IllegalArgumentException.class, () -> Bytes.of("\ud800"));
    }

    private static Response response(String text) throws IOException {
        return new Response(new ByteArrayInputStream(text.replace("|", "\r\n").getBytes(UTF_8)));
    }

    @Test
    void aResponseIsCompleteOrFails() throws IOException {
        for (String text : List.of("HTTP/1.1 100 Continue||HTTP/1.1 200 OK|CONTENT-LENGTH: 3||abc",
                "HTTP/1.1 200 OK|Transfer-Encoding: chunked||1;x=y|a|2|bc|0|Trailer: 1||")) {
            assertEquals("abc", response(text + "next").readBody());
            for (int length = 0; length < text.length(); length++) {
                String part = text.substring(0, length);
                assertThrows(IOException.class, () -> response(part).readBody(), part);
            }
        }
        assertEquals("abc", response("HTTP/1.1 200 OK||abc").readBody());
        assertFalse(response("HTTP/1.1 200 OK||abc").reusable);
        assertEquals("", response("HTTP/1.1 304 Not Modified|Content-Length: 3||").readBody());
        assertThrows(IOException.class, () -> response("HTTP/1.1 200 OK|Content-Length: -1||"));
    }

    @Test
    void theResponseAfterKeepalivesIsCompleteOrFails() throws IOException {
        String head = "HTTP/1.1 200 OK|Coord-Keepalive-Ms: 3000||\n\n";
        String inner = "HTTP/1.1 423 Locked|Coord-Node: n1|Content-Length: 3||abc";
        Response real = response(head + inner).unwrap();
        assertEquals(List.of(423, "abc", false), List.of(real.status, real.readBody(), real.reusable));
        for (int length = 0; length < inner.length(); length++) {
            String part = inner.substring(0, length);
            assertThrows(IOException.class, () -> response(head + part).unwrap(), part);
        }
        for (String malformed : List.of(inner + "d", "HTTP/1.1 200 OK||abc", "HTTP/1.1 200 OK|Transfer-Encoding: chunked||")) {
            assertThrows(IOException.class, () -> response(head + malformed).unwrap(), malformed);
        }
    }

    @Test
    void endpointsAreParsed() {
        Map.of("coordd_1:7400/", "coordd_1 7400 ", "http://[::1]/a/b/", "::1 80 /a/b").forEach((address, expected) -> {
            Host host = new Host(address, null);
            assertEquals(expected, host.name + " " + host.port + " " + host.prefix);
        });
        for (String address : List.of("", "unix:", "a:70000", "http://a/?b", "http://a/b c", "http://me:secret@a")) {
            ClientBuilder builder = Client.builder().endpoints(address);
            assertFalse(assertThrows(IllegalArgumentException.class, builder::build).getMessage().contains("secret"));
        }
    }

    @Test
    void theClockCountsASuspendButNotAChangeOfTheDate() {
        AtomicLong wall = new AtomicLong();
        AtomicLong boot = new AtomicLong();
        Clock linux = new Clock(() -> 0, wall::get, boot::get);
        Clock other = new Clock(() -> 0, wall::get, () -> -1);
        wall.set(boot.addAndGet(Clock.SECOND));
        assertEquals(List.of(Clock.SECOND, Clock.SECOND), List.of(linux.read(), other.read()));
        wall.addAndGet(-9 * Clock.SECOND);
        assertEquals(List.of(Clock.SECOND, Clock.SECOND), List.of(linux.read(), other.read()));
        wall.addAndGet(Clock.SECOND);
        assertEquals(List.of(Clock.SECOND, 2 * Clock.SECOND), List.of(linux.read(), other.read()));
    }
}
