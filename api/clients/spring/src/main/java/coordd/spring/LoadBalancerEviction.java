package coordd.spring;

import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.cache.Cache;
import org.springframework.cloud.client.discovery.event.HeartbeatEvent;
import org.springframework.cloud.loadbalancer.cache.LoadBalancerCacheManager;
import org.springframework.cloud.loadbalancer.core.CachingServiceInstanceListSupplier;
import org.springframework.context.ApplicationListener;
import org.springframework.core.Ordered;
import org.springframework.core.annotation.Order;

/** Clears the cache of Spring Cloud LoadBalancer after a change, before other listeners can choose a stopped instance. */
@Order(Ordered.HIGHEST_PRECEDENCE)
record LoadBalancerEviction(ListableBeanFactory beans) implements ApplicationListener<HeartbeatEvent> {
    @Override
    public void onApplicationEvent(HeartbeatEvent event) {
        if (event.getSource() instanceof DiscoveryEvents) {
            // Spring Cloud excludes its cache managers from injection.
            for (LoadBalancerCacheManager manager : beans.getBeansOfType(LoadBalancerCacheManager.class).values()) {
                Cache cache = manager.getCache(CachingServiceInstanceListSupplier.SERVICE_INSTANCE_CACHE_NAME);
                if (cache != null) {
                    cache.clear();
                }
            }
        }
    }
}
