package billing;

import coordd.Api;
import coordd.Client;
import coordd.Option;
import coordd.RefusedException;
import coordd.spring.CoorddLockProvider;
import coordd.spring.CoorddLocks;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockExtender;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.availability.AvailabilityChangeEvent;
import org.springframework.boot.availability.ReadinessState;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.discovery.ReactiveDiscoveryClient;
import org.springframework.cloud.client.discovery.composite.CompositeDiscoveryClient;
import org.springframework.cloud.client.loadbalancer.LoadBalancerClient;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.event.EventListener;
import org.springframework.integration.leader.event.OnGrantedEvent;
import org.springframework.integration.leader.event.OnRevokedEvent;
import org.springframework.integration.support.locks.DistributedLock; // Boot 4
import org.springframework.integration.support.locks.LockRegistry;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;

/** An application that uses every integration. The test drives it over HTTP, with assertions enabled. */
@Configuration(proxyBeanMethods = false)
@EnableAutoConfiguration
@EnableScheduling
@EnableSchedulerLock(defaultLockAtMostFor = "10m")
@RestController
public class Full {
    private static final Duration HOUR = Duration.ofHours(1);

    @Autowired private ApplicationContext context;
    @Autowired private Client client;
    @Autowired private CoorddLockProvider provider;
    @Autowired private CoorddLocks registry;
    @Autowired private LockRegistry<DistributedLock> locks;

    public static void main(String[] arguments) {
        SpringApplication.run(Full.class, arguments);
    }

    @Scheduled(fixedDelay = 500)
    @SchedulerLock(name = "daily report", lockAtMostFor = "25h", lockAtLeastFor = "1h")
    public void report() throws InterruptedException {
        assert hoursLeft("daily report") >= 24;
        LockExtender.extendActiveLock(HOUR.multipliedBy(50), HOUR.multipliedBy(2));
        assert hoursLeft("daily report") >= 49;
        client.put("report", "done", Option.fence(provider.fence("daily report")));
        System.out.println("report " + provider.token("daily report"));
    }

    @EventListener
    public void granted(OnGrantedEvent event) {
        System.out.println("granted " + registry.held(event.getRole()).token());
    }

    @EventListener
    public void revoked(OnRevokedEvent event) {
        registry.held(event.getRole()); // This throws if the lock has already been released.
        System.out.println("revoked " + event.getRole());
    }

    @GetMapping("/shedlock")
    public void shedLock() throws InterruptedException {
        assert lock("daily report", HOUR).isEmpty();
        SimpleLock broken = lock("job", HOUR).orElseThrow();
        long token = provider.token("job");
        client.call(Api.lockBreak("billing/job").assumeDead(true));
        SimpleLock next = CompletableFuture.supplyAsync(() -> lock("job", HOUR)).join().orElseThrow();
        assert provider.token("job") == token;
        assert broken.extend(HOUR, HOUR).isEmpty();
        Thread.currentThread().interrupt();
        next.unlock();
        assert Thread.interrupted();
        try {
            throw new AssertionError(lock("job", Duration.ofDays(400)));
        } catch (RefusedException e) {
            lock("job", Duration.ofMillis(1)).orElseThrow().unlock();
        }
    }

    /** Runs a job whose request has taken longer than its minimum hold. */
    @GetMapping("/late")
    public void late() {
        provider.lock(new LockConfiguration(Instant.now().minus(HOUR), "late", HOUR.plus(HOUR), HOUR)).orElseThrow().unlock();
    }

    @GetMapping("/through/{port}/{job}")
    public String through(@PathVariable("port") int port, @PathVariable("job") String job) {
        try (Client delayed = Client.builder().endpoints("http://127.0.0.1:" + port).build()) {
            LockConfiguration lock = new LockConfiguration(Instant.now(), job, HOUR, Duration.ofMillis(100));
            return new CoorddLockProvider(delayed, "").lock(lock).isPresent() ? "runs" : "skips";
        }
    }

    @GetMapping("/registries")
    public List<String> registries() {
        return context.getBean(CompositeDiscoveryClient.class).getDiscoveryClients().stream()
                .map(DiscoveryClient::description).toList();
    }

    @GetMapping("/registry")
    public void lockRegistry() throws InterruptedException {
        locks.obtain(8).lock(HOUR.multipliedBy(2)); // Boot 4
        assert hoursLeft("8") >= 1; // Boot 4
        locks.obtain(7).lock();
        locks.executeLocked(7, () -> registry.renewLock(7, HOUR.multipliedBy(5)));
        assert hoursLeft("7") >= 4;
        assert !CompletableFuture.supplyAsync(() -> locks.obtain(7).tryLock()).join();
        locks.obtain(7).unlock();
        assert client.call(Api.lockGet("billing/7")).holders().isEmpty();
    }

    @GetMapping("/renew")
    public void renew() throws InterruptedException {
        client.renewAll();
    }

    @GetMapping("/refuse")
    public void refuse() {
        AvailabilityChangeEvent.publish(context, ReadinessState.REFUSING_TRAFFIC);
    }

    @GetMapping("/accept")
    public void accept() {
        AvailabilityChangeEvent.publish(context, ReadinessState.ACCEPTING_TRAFFIC);
    }

    @GetMapping("/services")
    public List<String> services() {
        return context.getBean(ReactiveDiscoveryClient.class).getServices().collectList().block();
    }

    @GetMapping("/services/{name}")
    public List<ServiceInstance> instances(@PathVariable("name") String name) {
        return context.getBean(DiscoveryClient.class).getInstances(name);
    }

    @GetMapping("/choose/{name}")
    public ServiceInstance choose(@PathVariable("name") String name) {
        return context.getBean(LoadBalancerClient.class).choose(name);
    }

    private Optional<SimpleLock> lock(String name, Duration atMost) {
        return provider.lock(new LockConfiguration(Instant.now(), name, atMost, Duration.ZERO));
    }

    private long hoursLeft(String name) throws InterruptedException {
        return client.call(Api.lockGet("billing/" + name)).holders().get(0).expiresIn().toHours();
    }
}
