package coordd.spring;

import coordd.Api;
import coordd.Client;
import coordd.LostException;
import coordd.Member;
import coordd.MemberOptions;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.serviceregistry.Registration;
import org.springframework.cloud.client.serviceregistry.ServiceRegistry;
import org.springframework.util.Assert;

/** Registers service instances as group members. The status OUT_OF_SERVICE is a drain. */
public class CoorddServiceRegistry implements ServiceRegistry<Registration> {
    private record Key(String group, String id) {
        Key(Registration registration) {
            this(registration.getServiceId(), Objects.toString(registration.getInstanceId(), address(registration)));
        }
    }

    private final Client client;
    private final CoorddProperties.Instance settings;
    private final Map<Key, RegisteredInstance> members = new ConcurrentHashMap<>();

    /** Each member gets the TTL and the tags of these settings. */
    public CoorddServiceRegistry(Client client, CoorddProperties.Instance settings) {
        this.client = client;
        this.settings = settings;
    }

    static String address(ServiceInstance instance) {
        String host = instance.getHost();
        return (host.contains(":") && !host.startsWith("[") ? "[" + host + "]" : host) + ":" + instance.getPort();
    }

    @Override
    public synchronized void register(Registration registration) {
        Key key = new Key(registration);
        RegisteredInstance instance = new RegisteredInstance(client, key.group, key.id);
        MemberOptions options = options(registration).health(() -> instance.health(true));
        deregister(registration);
        keep(key, instance, Calls.await(client.joinAsync(key.group, key.id, options)));
    }

    /** This form is interruptible, so that a shutdown does not wait for a registration during an outage. */
    synchronized void register(Registration registration, BooleanSupplier ready) throws InterruptedException {
        Key key = new Key(registration);
        RegisteredInstance instance = new RegisteredInstance(client, key.group, key.id);
        MemberOptions options = options(registration).health(() -> instance.health(ready.getAsBoolean()));
        deregister(registration);
        keep(key, instance, client.join(key.group, key.id, options));
    }

    private void keep(Key key, RegisteredInstance instance, Member member) {
        instance.joined(member);
        members.put(key, instance);
        member.onLoss().thenAccept(CoorddServiceRegistry::warn);
    }

    private MemberOptions options(Registration registration) {
        Map<String, String> metadata = new HashMap<>(Objects.requireNonNullElse(registration.getMetadata(), Map.of()));
        metadata.put("secure", Boolean.toString(registration.isSecure()));
        MemberOptions options = MemberOptions.defaults().address(address(registration)).meta(metadata)
                .zone(metadata.getOrDefault("zone", "")).version(metadata.getOrDefault("version", ""))
                .tags(settings.tags().toArray(String[]::new));
        if (metadata.containsKey("weight")) {
            Assert.isTrue(metadata.get("weight").matches("\\d{1,9}"), "the metadata entry weight must be a whole number");
            options = options.weight(Integer.parseInt(metadata.get("weight")));
        }
        return settings.ttl() == null ? options : options.ttl(settings.ttl());
    }

    @Override
    public void deregister(Registration registration) {
        leave(new Key(registration));
    }

    @Override
    public void close() {
        members.keySet().forEach(this::leave);
    }

    private synchronized void leave(Key key) {
        try {
            Optional.ofNullable(members.remove(key)).ifPresent(RegisteredInstance::leave);
        } catch (LostException e) {
            warn(e);
        }
    }

    private static void warn(LostException loss) {
        System.getLogger("coordd").log(System.Logger.Level.WARNING, "a service registration has ended: {0}", loss.getMessage());
    }

    @Override
    public void setStatus(Registration registration, String status) {
        boolean up = "UP".equalsIgnoreCase(status);
        Assert.isTrue(up || "OUT_OF_SERVICE".equalsIgnoreCase(status), "the status must be UP or OUT_OF_SERVICE");
        RegisteredInstance instance = members.get(new Key(registration));
        Assert.state(instance != null, "the instance is not registered");
        Calls.await(instance.setStatus(up));
    }

    @Override
    @SuppressWarnings("unchecked")
    public <T> T getStatus(Registration registration) {
        Key key = new Key(registration);
        if (!members.containsKey(key)) {
            return (T) "DOWN";
        }
        Api.GroupMember member = Calls.await(client.callAsync(Api.groupGetMember(key.group, key.id)));
        if (member.state().equals("draining")) {
            return (T) "OUT_OF_SERVICE";
        }
        return (T) (member.eligible() ? "UP" : "DOWN");
    }
}
