package coordd;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class CrowdTest {
    private final Crowd crowd = new Crowd();

    private long windowAfter(long second, int status, String reported) throws IOException {
        String head = "HTTP/1.1 " + status + " X\r\nCoord-Node: n1\r\nCoord-Reconnect-Ms: " + reported + "\r\n\r\n";
        crowd.observe(new Response(new ByteArrayInputStream(head.getBytes(UTF_8))), second * Clock.SECOND);
        return crowd.window / Clock.MILLISECOND;
    }

    @Test
    void theWindowShrinksOnlyAfterAMinuteAndNotDuringAnOutage() throws IOException {
        assertEquals(0, windowAfter(0, 200, "-5"));
        assertEquals(9000, windowAfter(0, 503, "9000"));
        assertEquals(9000, windowAfter(59, 200, "500"));
        assertEquals(9000, windowAfter(61, 504, ""));
        assertEquals(0, windowAfter(61, 200, ""));
        assertEquals(60_000, windowAfter(62, 200, "999999"));
    }

    @Test
    void claimsAreLongUntilAProxyInterruptsOne() throws IOException {
        assertEquals(30, crowd.claimWait(3).toSeconds());
        windowAfter(0, 200, "500");
        crowd.claimInterrupted(180 * Clock.SECOND, 20 * Clock.SECOND);
        crowd.claimInterrupted(30 * Clock.SECOND, 36 * Clock.SECOND);
        assertTrue(crowd.claimWait(3).toSeconds() >= 120);
        crowd.claimInterrupted(180 * Clock.SECOND, 60 * Clock.SECOND);
        assertEquals(30, crowd.claimWait(3).toSeconds());
    }
}
