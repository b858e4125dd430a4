package coordd.spring;

import coordd.Client;
import org.springframework.boot.actuate.autoconfigure.health.ConditionalOnEnabledHealthIndicator;
import org.springframework.boot.actuate.health.Health;
import org.springframework.boot.actuate.health.HealthIndicator;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingClass;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.integration.support.locks.LockRegistry;

/** Supplies the beans whose interfaces differ in Spring Boot 3. */
@Configuration(proxyBeanMethods = false)
class Boot3Configuration {
    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(HealthIndicator.class)
    static class ForActuator {
        @Bean
        @ConditionalOnEnabledHealthIndicator("coordd")
        @ConditionalOnMissingBean(name = "coorddHealthIndicator")
        HealthIndicator coorddHealthIndicator(Client client, CoorddProperties properties) {
            HealthCheck check = new HealthCheck(client, properties.healthTimeout());
            return () -> check.failure().map(Health::down).orElseGet(Health::up).build();
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(LockRegistry.class)
    @ConditionalOnMissingClass("org.springframework.integration.support.locks.DistributedLock")
    static class ForIntegration {
        @Bean
        @ConditionalOnMissingBean(LockRegistry.class)
        Boot3LockRegistry coorddLockRegistry(Client client, CoorddProperties properties) {
            return new Boot3LockRegistry(client, properties.lockPrefix(), properties.lockTtl());
        }
    }
}
