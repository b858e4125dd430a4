import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;

/** A consumer finds a provider, and then the provider's replacement. */
final class Dubbo extends Scenario {
    public interface Numbered {
        int number();
    }

    public record Provider(int number) implements Numbered {}

    private DubboBootstrap application(String name) {
        ApplicationConfig application = new ApplicationConfig(name);
        application.setQosEnable(false);
        return DubboBootstrap.getInstance().application(application)
                .registry(new RegistryConfig("zookeeper://" + hosts.replaceFirst(",", "?backup=")));
    }

    @Override
    void server(int number) {
        ServiceConfig<Numbered> service = new ServiceConfig<>();
        service.setInterface(Numbered.class);
        service.setRef(new Provider(number));
        application("provider").protocol(new ProtocolConfig("dubbo", port(number))).service(service).start().await();
    }

    @Override
    void failover() throws Exception {
        Process first = startServer(0);
        ReferenceConfig<Numbered> reference = new ReferenceConfig<>();
        reference.setInterface(Numbered.class);
        reference.setCheck(false);
        application("consumer").reference(reference).start();
        await("the first provider responds", () -> reference.get().number() == 0);
        request("kill each leader");
        first.destroyForcibly().waitFor();
        startServer(1);
        await("its replacement responds", () -> reference.get().number() == 1);
    }
}
