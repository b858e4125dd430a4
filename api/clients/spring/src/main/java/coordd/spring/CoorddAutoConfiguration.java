package coordd.spring;

import coordd.Client;
import net.javacrumbs.shedlock.core.LockProvider;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBooleanProperty;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.health.autoconfigure.contributor.ConditionalOnEnabledHealthIndicator;
import org.springframework.boot.health.contributor.Health;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.integration.support.locks.DistributedLock;
import org.springframework.integration.support.locks.LockRegistry;

/** Supplies the client, and the health indicator and locks of each framework that is on the class path. */
@AutoConfiguration
@ConditionalOnBooleanProperty(name = "coordd.enabled", matchIfMissing = true)
@EnableConfigurationProperties(CoorddProperties.class)
@Import(Boot3Configuration.class)
public class CoorddAutoConfiguration {
    @Bean
    @ConditionalOnMissingBean
    Client coorddClient(CoorddProperties properties) {
        return properties.builder().build();
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(HealthIndicator.class)
    static class ForActuator4 {
        @Bean(HealthCheck.BEAN)
        @ConditionalOnEnabledHealthIndicator(HealthCheck.NAME)
        @ConditionalOnMissingBean(name = HealthCheck.BEAN)
        HealthIndicator boot4Health(Client client, CoorddProperties properties) {
            return () -> HealthCheck.run(client, properties, Health::up, Health::down).build();
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(LockProvider.class)
    static class ForShedLock {
        @Bean
        @ConditionalOnMissingBean(LockProvider.class)
        CoorddLockProvider coorddLockProvider(Client client, CoorddProperties properties) {
            return new CoorddLockProvider(client, properties.lockPrefix());
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(DistributedLock.class)
    static class ForIntegration {
        @Bean
        @ConditionalOnMissingBean(LockRegistry.class)
        CoorddLockRegistry coorddLockRegistry(Client client, CoorddProperties properties) {
            return new CoorddLockRegistry(client, properties.lockPrefix(), properties.lockTtl());
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(LockRegistry.class)
    static class ForLeadership {
        @Bean
        @ConditionalOnProperty("coordd.leader-role")
        LeaderInitiator coorddLeaderInitiator(Client client, CoorddProperties properties) {
            return new LeaderInitiator(client, properties);
        }
    }
}
