package coordd;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import coordd.testing.CoorddExtension;
import coordd.testing.TestNode;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

@ExtendWith(CoorddExtension.class)
@Timeout(60)
class DeadlineTest {
    @Test
    void aTimedTryLockDoesNotWaitForTheTimeoutOfTheClient() throws Exception {
        try (ServerSocket silent = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"));
                Client client = Client.builder().endpoints("http://127.0.0.1:" + silent.getLocalPort())
                        .timeout(Duration.ofHours(1)).build()) {
            ThreadLock lock = new ThreadLock(client, "silent", LockOptions.exclusive());
            assertTrue(assertThrows(CoorddException.class, () -> lock.tryLock(1, TimeUnit.MILLISECONDS)).isUnreachable());
            assertThrows(IllegalMonitorStateException.class, lock::held);
        }
    }

    @Test
    void theGrantOutlivesItsAttempt(TestNode node) throws Exception {
        Client client = node.connect(Client.builder());
        ThreadLock lock = new ThreadLock(client, "timed", LockOptions.exclusive().ttl(Duration.ofHours(1)));
        for (long hours : new long[] {1, Long.MAX_VALUE}) {
            assertTrue(lock.tryLock(hours, TimeUnit.HOURS));
            client.renewAll();
            lock.unlock();
        }
    }
}
