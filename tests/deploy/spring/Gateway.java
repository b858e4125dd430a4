package billing;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.cloud.client.discovery.event.HeartbeatEvent;
import org.springframework.context.event.EventListener;

/** A Spring Cloud Gateway that takes all its routes from the discovery locator. */
@EnableAutoConfiguration
public class Gateway {
    public static void main(String[] arguments) {
        SpringApplication.run(Gateway.class, arguments);
    }

    @EventListener
    public void heartbeat(HeartbeatEvent event) {
        System.out.println("heartbeat " + event.getValue());
    }
}
