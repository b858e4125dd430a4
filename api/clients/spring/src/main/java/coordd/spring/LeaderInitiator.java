package coordd.spring;

import coordd.Client;
import java.util.UUID;
import org.springframework.core.task.SimpleAsyncTaskExecutor;
import org.springframework.integration.leader.DefaultCandidate;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;

/** Spring's initiator, with a heartbeat that suits the TTL, and a stop that waits for the lock's release. */
final class LeaderInitiator extends LockRegistryLeaderInitiator {
    private static final long STOP_LIMIT_MS = 10_000;

    private final LeaderLock leaderLock;
    private volatile SimpleAsyncTaskExecutor executor;

    LeaderInitiator(Client client, CoorddProperties properties) {
        this(new LeaderLock(new CoorddLocks(client, properties.lockPrefix(), properties.lockTtl())
                .lockOf(properties.leaderRole()), properties.leaderRole()), properties);
    }

    private LeaderInitiator(LeaderLock leaderLock, CoorddProperties properties) {
        super(role -> leaderLock, new DefaultCandidate(UUID.randomUUID().toString(), properties.leaderRole()));
        this.leaderLock = leaderLock;
        // The library reports a loss a quarter of the TTL before the lock can expire, so the event is published in time.
        long heartbeat = Math.min(properties.lockTtl().toMillis() / 8, 2000);
        setHeartBeatMillis(heartbeat);
        setBusyWaitMillis(heartbeat / 2);
    }

    @Override
    public synchronized void start() {
        if (!isRunning()) {
            executor = new SimpleAsyncTaskExecutor("coordd-leader-");
            executor.setTaskTerminationTimeout(STOP_LIMIT_MS);
            executor.setTaskDecorator(selector -> () -> {
                try {
                    selector.run();
                } finally {
                    leaderLock.releaseIfUnlocked();
                }
            });
            setTaskExecutor(executor);
            super.start();
        }
    }

    /** Without the wait, the JVM could exit first, and the next leader would have to wait for the TTL. */
    @Override
    public void stop() {
        SimpleAsyncTaskExecutor stopping = executor;
        super.stop();
        if (stopping != null) {
            stopping.close();
        }
    }
}
