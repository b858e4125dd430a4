import static java.nio.charset.StandardCharsets.UTF_8;

import coordd.Client;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.LongAdder;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.api.ACLProvider;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.data.ACL;
import org.apache.zookeeper.data.Id;

/** Drives coordd with its Java library, or ZooKeeper with Curator. README.md describes the arguments and the input. */
final class Rates {
    private static final byte[] VALUE = "0123456789".repeat(10).getBytes(UTF_8);

    private interface Work {
        void run(String name) throws Exception;
    }

    private static final class CreatorOnly implements ACLProvider {
        private static final int ALL_PERMISSIONS = 31;

        @Override
        public List<ACL> getDefaultAcl() {
            return new ArrayList<>(List.of(new ACL(ALL_PERMISSIONS, new Id("auth", ""))));
        }

        @Override
        public List<ACL> getAclForPath(String path) {
            return getDefaultAcl();
        }
    }

    private Rates() {}

    public static void main(String[] arguments) throws Exception {
        List<Map<String, Work>> clients = new ArrayList<>();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            int count = Integer.parseInt(words[2]);
            while (clients.size() < count) {
                clients.add(arguments[0].equals("Coordd") ? coordd(arguments[1], arguments[2], arguments[3])
                        : curator(arguments[1], arguments[2], arguments[3]));
            }
            List<Work> work = clients.stream().limit(count).map(client -> client.get(words[0])).toList();
            System.out.println(rate(work, Integer.parseInt(words[1]), Double.parseDouble(words[3])));
        }
    }

    private static Map<String, Work> coordd(String address, String ca, String secret) {
        Client client = Client.builder().endpoints("https://" + address).ca(Path.of(ca)).token(secret).build();
        return Map.of("lock", name -> client.lock(name).close(), "write", name -> client.put(name, VALUE),
                "read", name -> client.get(name).orElseThrow());
    }

    private static Map<String, Work> curator(String address, String ca, String secret) throws InterruptedException {
        System.setProperty("zookeeper.clientCnxnSocket", "org.apache.zookeeper.ClientCnxnSocketNetty");
        System.setProperty("zookeeper.client.secure", "true");
        System.setProperty("zookeeper.ssl.trustStore.location", ca);
        CuratorFramework client = CuratorFrameworkFactory.builder().connectString(address).ensembleTracker(false)
                .authorization("digest", ("bench:" + secret).getBytes(UTF_8)).aclProvider(new CreatorOnly())
                .retryPolicy(new RetryNTimes(3, 100)).build();
        client.start();
        client.blockUntilConnected();
        Work lock = name -> {
            InterProcessMutex mutex = new InterProcessMutex(client, "/locks/" + name);
            mutex.acquire();
            mutex.release();
        };
        Work write = name -> {
            try {
                client.setData().forPath("/" + name, VALUE);
            } catch (KeeperException.NoNodeException missing) {
                client.create().forPath("/" + name, VALUE);
            }
        };
        Work read = name -> {
            client.sync().forPath("/" + name); // This does not block, but the server handles the read after it.
            client.getData().forPath("/" + name);
        };
        return Map.of("lock", lock, "write", write, "read", read, "unsynced", name -> client.getData().forPath("/" + name));
    }

    private static double rate(List<Work> clients, int callers, double seconds) throws Exception {
        LongAdder done = new LongAdder();
        long start = System.nanoTime();
        List<Callable<Void>> loops = new ArrayList<>();
        for (int i = 0; i < callers; i++) {
            Work work = clients.get(i % clients.size());
            String name = "bench-" + i;
            loops.add(() -> {
                do {
                    work.run(name);
                    done.increment();
                } while (System.nanoTime() - start < seconds * 1e9);
                return null;
            });
        }
        ExecutorService pool = Executors.newFixedThreadPool(callers);
        List<Future<Void>> results = pool.invokeAll(loops);
        pool.shutdown();
        for (Future<Void> result : results) {
            result.get();
        }
        return done.sum() * 1e9 / (System.nanoTime() - start);
    }
}
