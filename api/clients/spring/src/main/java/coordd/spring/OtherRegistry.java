package coordd.spring;

import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.cloud.client.serviceregistry.Registration;
import org.springframework.cloud.client.serviceregistry.ServiceRegistry;
import org.springframework.context.ApplicationContext;

/** Detects an application that registers elsewhere, such as in Eureka, and may have the starter only for its locks. */
final class OtherRegistry {
    private OtherRegistry() {}

    static boolean takesPrecedence(ApplicationContext context) {
        return !context.getEnvironment().getProperty("coordd.discovery.enabled", Boolean.class, false)
                && count(context, ServiceRegistry.class) > count(context, CoorddServiceRegistry.class)
                && count(context, Registration.class) > count(context, OwnRegistration.class);
    }

    private static int count(ListableBeanFactory beans, Class<?> type) {
        return beans.getBeanNamesForType(type, true, false).length;
    }
}
