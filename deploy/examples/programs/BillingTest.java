import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import coordd.AttemptException;
import coordd.Client;
import coordd.HeldLock;
import coordd.LostException;
import coordd.NamedTask;
import coordd.Option;
import coordd.Task;
import coordd.testing.CoorddExtension;
import coordd.testing.GrantKind;
import coordd.testing.TestNode;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

@ExtendWith(CoorddExtension.class)
class BillingTest {
    static final NamedTask<String, String> REPORT = NamedTask.of("report", String.class, String.class).inQueue("reports");

    static String sendReport(Task<String> task) {
        if (task.attempt() <= 3) {
            throw AttemptException.retry("the database is busy", Duration.ofSeconds(30));
        }
        return "sent";
    }

    @Test
    void theNightlyJobIsRetried(TestNode node, Client client) throws InterruptedException {
        REPORT.schedule(client, "nightly", "sales", Option.cron("0 3 * * *", "UTC"));
        node.advance(Duration.ofDays(1));
        for (int attempt = 1; attempt <= 4; attempt++) {
            node.drain(REPORT.handler(BillingTest::sendReport));
            node.advance(Duration.ofMinutes(1)); // This skips the backoff.
        }
        assertEquals("sent", REPORT.result(client, "1"));
    }

    @Test
    void aLostLock(TestNode node, Client client) throws InterruptedException {
        HeldLock held = client.lock("billing");
        node.lose(GrantKind.LOCK, "billing");
        assertThrows(LostException.class, held::check);
    }
}
