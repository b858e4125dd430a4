package coordd.spring;

import coordd.CoorddException;
import java.net.URI;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.springframework.boot.availability.AvailabilityChangeEvent;
import org.springframework.boot.availability.ReadinessState;
import org.springframework.cloud.client.discovery.event.InstancePreRegisteredEvent;
import org.springframework.cloud.client.discovery.event.InstanceRegisteredEvent;
import org.springframework.cloud.client.serviceregistry.AutoServiceRegistration;
import org.springframework.cloud.client.serviceregistry.Registration;
import org.springframework.context.ApplicationContext;
import org.springframework.context.event.ContextClosedEvent;
import org.springframework.context.event.EventListener;
import org.springframework.core.env.Environment;

/** Registers this application when it first becomes ready, and removes it before its web server stops. */
final class OwnRegistration implements Registration, AutoServiceRegistration {
    private static final System.Logger LOG = System.getLogger("coordd");
    private static final long RETRY_MS = 5000;

    private final ApplicationContext context;
    private final Environment environment;
    private final CoorddServiceRegistry registry;
    private final CoorddProperties.Instance settings;
    private final boolean failFast;
    private final Map<String, String> metadata;
    private final AtomicBoolean started = new AtomicBoolean();
    private volatile boolean ready;
    private volatile boolean closed;
    private volatile Thread background;

    OwnRegistration(ApplicationContext context, CoorddServiceRegistry registry, CoorddProperties.Instance settings,
            boolean failFast) {
        this.context = context;
        this.environment = context.getEnvironment();
        this.registry = registry;
        this.settings = settings;
        this.failFast = failFast;
        this.metadata = new HashMap<>(settings.metadata());
    }

    @EventListener
    void onReadiness(AvailabilityChangeEvent<ReadinessState> event) throws InterruptedException {
        if (event.getSource() instanceof ApplicationContext source && source != context) {
            return; // Child contexts also publish their events here.
        }
        ready = event.getState() == ReadinessState.ACCEPTING_TRAFFIC;
        if (!ready || getPort() <= 0 || started.getAndSet(true)) {
            return;
        }
        if (OtherRegistry.takesPrecedence(context)) {
            LOG.log(System.Logger.Level.WARNING, "not registering in coordd, because the application has another service "
                    + "registry; set coordd.discovery.enabled to true to use both, or to false to use only the other");
            return;
        }
        context.publishEvent(new InstancePreRegisteredEvent(this, this));
        if (failFast) {
            registry.register(this, () -> ready);
            context.publishEvent(new InstanceRegisteredEvent<>(this, settings));
        } else {
            background = new Thread(this::registerInBackground, "coordd-registration");
            background.setDaemon(true);
            background.start();
        }
    }

    private void registerInBackground() {
        try {
            while (!closed && !tryToRegister()) {
                Thread.sleep(RETRY_MS);
            }
            if (!closed) {
                context.publishEvent(new InstanceRegisteredEvent<>(this, settings));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (RuntimeException e) {
            LOG.log(System.Logger.Level.ERROR, "service registration failed", e);
        }
    }

    private boolean tryToRegister() throws InterruptedException {
        try {
            registry.register(this, () -> ready);
            return true;
        } catch (CoorddException e) {
            LOG.log(System.Logger.Level.WARNING, "service registration failed and will be retried: {0}", e.getMessage());
            return false;
        }
    }

    @EventListener
    void onClose(ContextClosedEvent event) {
        if (event.getApplicationContext() == context && started.getAndSet(true)) {
            closed = true;
            if (background != null) {
                background.interrupt();
            }
            registry.deregister(this);
        }
    }

    @Override
    public String getServiceId() {
        return environment.getRequiredProperty("spring.application.name");
    }

    @Override
    public String getInstanceId() {
        return Objects.requireNonNullElse(settings.id(), CoorddServiceRegistry.address(this));
    }

    @Override
    public String getHost() {
        if (settings.host() != null) {
            return settings.host();
        }
        String bound = environment.getProperty("server.address", "");
        boolean wildcard = bound.matches("[0.:\\[\\]]*");
        return wildcard ? environment.getRequiredProperty("spring.cloud.client.ip-address") : bound;
    }

    @Override
    public int getPort() {
        return Objects.requireNonNullElse(settings.port(), environment.getProperty("local.server.port", Integer.class, 0));
    }

    @Override
    public boolean isSecure() {
        boolean hasKey = Stream.of("bundle", "key-store", "certificate")
                .anyMatch(name -> environment.containsProperty("server.ssl." + name));
        boolean servesTls = environment.getProperty("server.ssl.enabled", Boolean.class, hasKey);
        return Objects.requireNonNullElse(settings.secure(), servesTls);
    }

    @Override
    public URI getUri() {
        return URI.create((isSecure() ? "https://" : "http://") + CoorddServiceRegistry.address(this));
    }

    @Override
    public Map<String, String> getMetadata() {
        return metadata;
    }
}
