import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryForever;

/** Holds Curator's mutex. As Curator advises, it works only while it is connected. The argument lists the nodes. */
final class CuratorMutex extends InterProcessMutex {
    private static volatile boolean connected;

    private CuratorMutex(CuratorFramework client) {
        super(client, "/" + System.getenv("CONTEST"));
    }

    public static void main(String[] arguments) {
        int ttl = 1000 * Integer.parseInt(System.getenv("TTL"));
        CuratorFramework client = CuratorFrameworkFactory.newClient(arguments[0], ttl, ttl, new RetryForever(100));
        client.getConnectionStateListenable().addListener((ignored, state) -> {
            connected = state.isConnected();
            if (state == ConnectionState.LOST) {
                System.exit(1);
            }
        });
        client.start();
        try {
            new CuratorMutex(client).work(client);
        } catch (Exception failure) {
            failure.printStackTrace();
        }
        System.exit(1);
    }

    private void work(CuratorFramework client) throws Exception {
        acquire();
        String step = System.getenv("PROGRAM") + " " + client.checkExists().forPath(getLockPath()).getCzxid() + "\n";
        while (true) {
            if (connected) {
                Files.writeString(Path.of(System.getenv("STEPS")), step, StandardOpenOption.APPEND);
            }
            Thread.sleep(250);
        }
    }
}
