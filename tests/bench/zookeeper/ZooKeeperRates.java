import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntConsumer;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryOneTime;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooKeeper;

/** The arguments are servers. For each input line WORK CLIENTS DEPTH SECONDS, it prints the operations per second. */
final class ZooKeeperRates {
    private static final byte[] VALUE = new byte[100];

    private final String path;
    private final CuratorFramework curator;
    private final ZooKeeper client;

    private ZooKeeperRates(String server, int number) throws Exception {
        curator = CuratorFrameworkFactory.builder().connectString(server).ensembleTracker(false)
                .retryPolicy(new RetryOneTime(100)).build();
        curator.start();
        path = curator.create().forPath("/client-" + number, VALUE);
        client = curator.getZookeeperClient().getZooKeeper();
    }

    public static void main(String[] servers) throws Exception {
        List<ZooKeeperRates> clients = new ArrayList<>();
        for (Scanner input = new Scanner(System.in); input.hasNext();) {
            String work = input.next();
            int count = input.nextInt();
            while (clients.size() < count) {
                clients.add(new ZooKeeperRates(servers[clients.size() % servers.length], clients.size()));
            }
            System.out.println(rate(clients.subList(0, count), work, input.nextInt(), Double.parseDouble(input.next())));
        }
    }

    private static double rate(List<ZooKeeperRates> clients, String work, int depth, double seconds) throws Exception {
        long start = System.nanoTime();
        long end = start + (long) (seconds * 1e9);
        ExecutorService pool = Executors.newFixedThreadPool(clients.size());
        List<Future<Long>> counts = pool.invokeAll(clients.stream()
                .<Callable<Long>>map(each -> () -> depth == 1 ? each.blocking(work, end) : each.pipelined(work, depth, end))
                .toList());
        pool.shutdown();
        long done = 0;
        for (Future<Long> count : counts) {
            done += count.get();
        }
        return done * 1e9 / (System.nanoTime() - start);
    }

    private long blocking(String work, long end) throws Exception {
        InterProcessMutex mutex = new InterProcessMutex(curator, work.equals("contend") ? "/client-0" : path);
        long done = 0;
        for (; done == 0 || System.nanoTime() < end; done++) {
            switch (work) {
                case "write" -> client.setData(path, VALUE, -1);
                case "read" -> client.getData(path, false, null);
                default -> {
                    mutex.acquire();
                    mutex.release();
                }
            }
        }
        return done;
    }

    private long pipelined(String work, int depth, long end) throws Exception {
        Semaphore window = new Semaphore(depth);
        AtomicInteger error = new AtomicInteger();
        IntConsumer replied = code -> {
            error.compareAndSet(0, code);
            window.release();
        };
        long sent = 0;
        for (; sent == 0 || System.nanoTime() < end; sent++) {
            window.acquire();
            if (work.equals("write") || work.equals("alternate") && sent % 2 == 0) {
                client.setData(path, VALUE, -1, (code, name, context, stat) -> replied.accept(code), null);
            } else {
                client.getData(path, false, (code, name, context, data, stat) -> replied.accept(code), null);
            }
        }
        window.acquire(depth);
        if (error.get() != 0) {
            throw KeeperException.create(KeeperException.Code.get(error.get()));
        }
        return sent;
    }
}
