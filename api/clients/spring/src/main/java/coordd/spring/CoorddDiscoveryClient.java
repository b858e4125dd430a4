package coordd.spring;

import coordd.Api;
import coordd.Client;
import coordd.Discovery;
import coordd.Json;
import coordd.Option;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.springframework.cloud.client.DefaultServiceInstance;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.util.StringUtils;

/** Presents groups as services. It watches a service from its first lookup on, and keeps that list during an outage. */
public class CoorddDiscoveryClient implements DiscoveryClient, AutoCloseable {
    private static final Pattern ADDRESS =
            Pattern.compile("(?:(?<scheme>\\w+)://)?(?<host>[\\w.-]+|\\[[\\p{XDigit}:.]+])(?::(?<port>\\d{1,5}))?/?");

    private final Client client;
    private final int order;
    private final ServiceChanges changes = new ServiceChanges();
    private final ServiceCatalog catalog;
    private final Map<String, CompletableFuture<Discovery>> watched = new ConcurrentHashMap<>();
    private volatile boolean listed;

    /** The timeout applies to {@link #getServices}, which Spring Cloud's health indicator calls. */
    public CoorddDiscoveryClient(Client client, Duration listTimeout) {
        this(client, listTimeout, DEFAULT_ORDER);
    }

    CoorddDiscoveryClient(Client client, Duration listTimeout, int order) {
        this.client = client;
        this.order = order;
        this.catalog = new ServiceCatalog(client, Option.timeout(listTimeout), changes);
    }

    ServiceChanges changes() {
        return changes;
    }

    @Override
    public int getOrder() {
        return order;
    }

    @Override
    public String description() {
        return "coordd";
    }

    /** Returns the members that should receive traffic, if their address has the form [SCHEME://]HOST[:PORT]. */
    @Override
    public List<ServiceInstance> getInstances(String service) {
        return instances(service, Calls.await(watched.compute(service,
                (name, known) -> known == null || known.isCompletedExceptionally() ? watch(name) : known)));
    }

    @Override
    public List<String> getServices() {
        List<String> names = catalog.list();
        listed = true;
        return names;
    }

    boolean hasListed() {
        return listed;
    }

    @Override
    public void close() {
        catalog.close();
        watched.values().forEach(started -> started.thenAccept(Discovery::close));
    }

    private CompletableFuture<Discovery> watch(String service) {
        return client.discoverAsync(service).whenComplete((discovery, failure) -> {
            if (failure == null) {
                follow(service, discovery, List.of());
            } else {
                changes.reportLater();
            }
        });
    }

    /** Reports only the changes that Spring can see, which exclude a member's load. */
    private void follow(String service, Discovery discovery, List<ServiceInstance> before) {
        CompletableFuture<Void> next = discovery.onChange();
        List<ServiceInstance> now = instances(service, discovery);
        if (!now.equals(before)) {
            changes.report();
        }
        next.thenRun(() -> follow(service, discovery, now));
    }

    private static List<ServiceInstance> instances(String service, Discovery discovery) {
        return discovery.members().stream().flatMap(member -> instance(service, member).stream()).toList();
    }

    private static Optional<ServiceInstance> instance(String service, Api.GroupMember member) {
        Matcher address = ADDRESS.matcher(Objects.toString(member.address(), ""));
        if (!address.matches()) {
            return Optional.empty();
        }
        Map<String, String> metadata = metadata(member);
        boolean secure = "https".equals(address.group("scheme")) || "true".equals(metadata.get("secure"));
        int port = Integer.parseInt(Objects.toString(address.group("port"), secure ? "443" : "80"));
        return Optional.of(new DefaultServiceInstance(member.id(), service, address.group("host"), port, secure, metadata));
    }

    private static Map<String, String> metadata(Api.GroupMember member) {
        Map<String, String> metadata = new HashMap<>();
        if (member.meta() != null && member.meta().as(Object.class) instanceof Map<?, ?> fields) {
            fields.forEach((name, value) ->
                    metadata.put(name.toString(), value instanceof String text ? text : Json.of(value).toString()));
        }
        Optional.ofNullable(member.zone()).filter(StringUtils::hasText).ifPresent(zone -> metadata.put("zone", zone));
        Optional.ofNullable(member.version()).filter(StringUtils::hasText).ifPresent(version -> metadata.put("version", version));
        metadata.put("weight", Long.toString(Math.max(member.weight(), 1)));
        return metadata;
    }
}
