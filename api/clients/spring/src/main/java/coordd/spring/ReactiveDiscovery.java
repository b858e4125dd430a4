package coordd.spring;

import coordd.UnavailableException;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.ReactiveDiscoveryClient;
import reactor.core.publisher.Flux;
import reactor.core.scheduler.Schedulers;

/** Serves WebClient and Spring Cloud Gateway from the same watched lists, without blocking an event loop. */
record ReactiveDiscovery(CoorddDiscoveryClient blocking, boolean failFast) implements ReactiveDiscoveryClient {
    @Override
    public int getOrder() {
        return blocking.getOrder();
    }

    @Override
    public String description() {
        return blocking.description();
    }

    @Override
    public Flux<ServiceInstance> getInstances(String service) {
        return Flux.defer(() -> Flux.fromIterable(blocking.getInstances(service))).subscribeOn(Schedulers.boundedElastic());
    }

    /** An error in the first list stops a starting gateway. After a later error, the gateway keeps its routes. */
    @Override
    public Flux<String> getServices() {
        return Flux.defer(() -> Flux.fromIterable(blocking.getServices())).subscribeOn(Schedulers.boundedElastic())
                .onErrorComplete(error -> error instanceof UnavailableException && !failFast && !blocking.hasListed());
    }
}
