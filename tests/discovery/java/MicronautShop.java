// A Micronaut application that takes its settings from Consul's keys and registers itself. Prints what it sees.
import io.micronaut.context.ApplicationContext;
import io.micronaut.discovery.DiscoveryClient;
import io.micronaut.runtime.Micronaut;
import java.util.Map;
import reactor.core.publisher.Mono;

public class MicronautShop {
    public static void main(String[] arguments) throws InterruptedException {
        Map.of("micronaut.application.name", "shop", "micronaut.server.host", arguments[1],
               "micronaut.server.port", "8000", "micronaut.config-client.enabled", "true",
               "micronaut.bootstrap.context", "true", "consul.client.defaultZone", arguments[0],
               "consul.client.discovery.passing", "true").forEach(System::setProperty);
        ApplicationContext context = Micronaut.build(new String[0]).deduceEnvironment(false).banner(false).start();
        System.out.println(context.getProperty("colour", String.class).orElseThrow());
        for (DiscoveryClient client = context.getBean(DiscoveryClient.class);; Thread.sleep(100)) {
            var instances = Mono.from(client.getInstances("web")).block();
            System.out.println(String.join(" ", instances.stream().map(instance -> instance.getHost()).toList()));
        }
    }
}
