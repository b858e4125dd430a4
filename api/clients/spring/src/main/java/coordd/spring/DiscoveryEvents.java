package coordd.spring;

import java.util.UUID;
import org.springframework.cloud.client.discovery.event.HeartbeatEvent;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.SmartLifecycle;

/** Publishes a HeartbeatEvent after the services have changed, upon which Spring Cloud Gateway rebuilds its routes. */
final class DiscoveryEvents implements SmartLifecycle {
    /** A burst of changes causes few events. */
    private static final long PAUSE_MS = 250;
    /** A lookup that overlaps a change can cache the old list after the event, so the last event of a burst is repeated. */
    private static final long REPEAT_MS = 1000;

    private final ServiceChanges changes;
    private final ApplicationEventPublisher publisher;
    private volatile Thread thread;

    DiscoveryEvents(ServiceChanges changes, ApplicationEventPublisher publisher) {
        this.changes = changes;
        this.publisher = publisher;
    }

    @Override
    public synchronized void start() {
        if (thread == null) {
            thread = new Thread(this::run, "coordd-discovery-events");
            thread.setDaemon(true);
            thread.start();
        }
    }

    @Override
    public synchronized void stop() {
        Thread stopping = thread;
        thread = null;
        if (stopping != null) {
            stopping.interrupt();
        }
    }

    @Override
    public boolean isRunning() {
        return thread != null;
    }

    private void run() {
        try {
            boolean changed = false;
            while (thread == Thread.currentThread()) {
                changed = changes.await(changed ? REPEAT_MS : Long.MAX_VALUE);
                publish();
                Thread.sleep(PAUSE_MS);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void publish() {
        try { // Listeners ignore an event whose value equals the previous one, which may come from another registry.
            publisher.publishEvent(new HeartbeatEvent(this, UUID.randomUUID()));
        } catch (RuntimeException e) {
            System.getLogger("coordd").log(System.Logger.Level.WARNING, "a listener of HeartbeatEvent failed", e);
        }
    }
}
