package coordd.spring;

import coordd.Client;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBooleanProperty;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.loadbalancer.cache.LoadBalancerCacheManager;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Fallback;
import org.springframework.core.Ordered;
import reactor.core.publisher.Flux;

/** Supplies service discovery and registration if Spring Cloud is on the class path. */
@AutoConfiguration(after = CoorddAutoConfiguration.class, beforeName = {
    "org.springframework.cloud.client.CommonsClientAutoConfiguration",
    "org.springframework.cloud.client.ReactiveCommonsClientAutoConfiguration",
    "org.springframework.cloud.client.serviceregistry.ServiceRegistryAutoConfiguration"})
@ConditionalOnClass(DiscoveryClient.class)
@ConditionalOnBooleanProperty(
        name = {"coordd.enabled", "coordd.discovery.enabled", "spring.cloud.discovery.enabled"}, matchIfMissing = true)
public class CoorddDiscoveryAutoConfiguration {
    @Bean
    @ConditionalOnMissingBean
    CoorddDiscoveryClient coorddDiscoveryClient(Client client, CoorddProperties properties, ApplicationContext context) {
        int order = OtherRegistry.takesPrecedence(context) ? Ordered.LOWEST_PRECEDENCE : DiscoveryClient.DEFAULT_ORDER;
        return new CoorddDiscoveryClient(client, properties.healthTimeout(), order);
    }

    @Bean
    @ConditionalOnMissingBean
    @Fallback
    CoorddServiceRegistry coorddServiceRegistry(Client client, CoorddProperties properties) {
        return new CoorddServiceRegistry(client, properties.instance());
    }

    @Bean
    DiscoveryEvents coorddDiscoveryEvents(CoorddDiscoveryClient discovery, ApplicationContext context) {
        return new DiscoveryEvents(discovery.changes(), context);
    }

    private static boolean failsFast(ApplicationContext context) {
        return context.getEnvironment().getProperty("coordd.discovery.fail-fast", Boolean.class, true);
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(LoadBalancerCacheManager.class)
    static class ForLoadBalancer {
        @Bean
        LoadBalancerEviction coorddLoadBalancerEviction(ApplicationContext context) {
            return new LoadBalancerEviction(context);
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnProperty("spring.application.name")
    @ConditionalOnBooleanProperty(name = "spring.cloud.service-registry.auto-registration.enabled", matchIfMissing = true)
    static class ForRegistration {
        @Bean
        @Fallback
        OwnRegistration coorddRegistration(ApplicationContext context, CoorddServiceRegistry registry, CoorddProperties all) {
            return new OwnRegistration(context, registry, all.instance(), failsFast(context));
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(Flux.class)
    @ConditionalOnBooleanProperty(name = "spring.cloud.discovery.reactive.enabled", matchIfMissing = true)
    static class ForReactor {
        @Bean
        ReactiveDiscovery coorddReactiveDiscoveryClient(CoorddDiscoveryClient blocking, ApplicationContext context) {
            return new ReactiveDiscovery(blocking, failsFast(context));
        }
    }
}
