import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryForever;

/** Curator's lock and election. After its first line of output, it waits for a line while the test kills nodes. */
final class Recipes {
    private static final int ROUNDS = 20;

    private Recipes() {}

    public static void main(String[] arguments) {
        try {
            run(connect(arguments[0]), connect(arguments[0]));
        } catch (Exception failure) {
            failure.printStackTrace();
        }
        System.exit(0);
    }

    private static CuratorFramework connect(String hosts) {
        CuratorFramework client = CuratorFrameworkFactory.newClient(hosts, new RetryForever(100));
        client.start();
        return client;
    }

    private static void run(CuratorFramework first, CuratorFramework second) throws Exception {
        InterProcessMutex held = new InterProcessMutex(first, "/lock");
        held.acquire();
        first.create().forPath("/counter", new byte[1]);
        LeaderLatch leader = new LeaderLatch(first, "/election", "first");
        leader.start();
        leader.await();
        System.out.println("holding");
        new Scanner(System.in).nextLine();

        System.out.println("stolen: " + new InterProcessMutex(second, "/lock").acquire(1, TimeUnit.MILLISECONDS));
        held.release();
        for (Future<Void> done : Executors.newFixedThreadPool(2).invokeAll(List.of(counting(first), counting(second)))) {
            done.get();
        }
        held.acquire();
        System.out.println("counter: " + first.getData().forPath("/counter")[0]);
        leader.await();
        LeaderLatch candidate = new LeaderLatch(second, "/election", "second");
        candidate.start();
        System.out.println("leader: " + leader.getLeader().getId());
        first.close();
        candidate.await();
        System.out.println("leader: " + candidate.getLeader().getId());
    }

    private static Callable<Void> counting(CuratorFramework client) {
        return () -> {
            InterProcessMutex mutex = new InterProcessMutex(client, "/lock");
            for (int i = 0; i < ROUNDS; i++) {
                mutex.acquire();
                byte[] counter = client.getData().forPath("/counter");
                counter[0]++;
                client.setData().forPath("/counter", counter);
                mutex.release();
            }
            return null;
        };
    }
}
