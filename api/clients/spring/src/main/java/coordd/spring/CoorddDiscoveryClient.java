package coordd.spring;

import coordd.Api;
import coordd.Client;
import coordd.Discovery;
import coordd.Json;
import coordd.Option;
import java.time.Duration;
import java.util.ArrayList;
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
    private final Option listTimeout;
    private final Map<String, CompletableFuture<Discovery>> watched = new ConcurrentHashMap<>();

    /** The timeout applies to {@link #getServices}, which Spring Cloud's health indicator calls. */
    public CoorddDiscoveryClient(Client client, Duration listTimeout) {
        this.client = client;
        this.listTimeout = Option.timeout(listTimeout);
    }

    @Override
    public String description() {
        return "coordd";
    }

    /** Returns the members that should receive traffic, if their address has the form [SCHEME://]HOST[:PORT]. */
    @Override
    public List<ServiceInstance> getInstances(String service) {
        Discovery discovery = Calls.await(watched.compute(service,
                (name, known) -> known == null || known.isCompletedExceptionally() ? client.discoverAsync(name) : known));
        return discovery.members().stream().flatMap(member -> instance(service, member).stream()).toList();
    }

    @Override
    public List<String> getServices() {
        List<String> names = new ArrayList<>();
        for (Api.GroupListArgs query = Api.groupList(); query != null;) {
            Api.Groups page = Calls.await(client.callAsync(query, listTimeout));
            page.groups().forEach(group -> names.add(group.group()));
            query = page.cursor() == null ? null : query.cursor(page.cursor());
        }
        return names;
    }

    @Override
    public void close() {
        watched.values().forEach(started -> started.thenAccept(Discovery::close));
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
