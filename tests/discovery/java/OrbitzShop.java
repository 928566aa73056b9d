// Orbitz's client reads the nodes and a key, registers a service, and follows another. Prints what it sees.
import com.orbitz.consul.Consul;
import com.orbitz.consul.cache.ServiceHealthCache;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

public class OrbitzShop {
    public static void main(String[] arguments) throws Exception {
        Consul consul = Consul.builder().withUrl("http://" + arguments[0]).withReadTimeoutMillis(60000).build();
        var nodes = consul.catalogClient().getNodes().getResponse();
        System.out.println(String.join(" ", nodes.stream().map(node -> node.getNode()).toList()));
        System.out.println(consul.keyValueClient().getValueAsString("config/shop/colour").orElseThrow());
        consul.agentClient().register(8000, 1800L, "shop", "shop", List.of(), Map.of());
        consul.agentClient().pass("shop");
        ServiceHealthCache cache = ServiceHealthCache.newCache(consul.healthClient(), "web");
        cache.start();
        cache.awaitInitialized(2, TimeUnit.MINUTES);
        for (;; Thread.sleep(100)) {
            var instances = cache.getMap().values();
            System.out.println(String.join(" ", instances.stream().map(row -> row.getService().getAddress()).toList()));
        }
    }
}
