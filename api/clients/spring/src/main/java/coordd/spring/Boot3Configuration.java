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
    static class ForActuator3 {
        @Bean(HealthCheck.BEAN)
        @ConditionalOnEnabledHealthIndicator(HealthCheck.NAME)
        @ConditionalOnMissingBean(name = HealthCheck.BEAN)
        HealthIndicator boot3Health(Client client, CoorddProperties properties) {
            return () -> HealthCheck.run(client, properties, Health::up, Health::down).build();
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
