import java.util.Locale;
import java.util.Scanner;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;

/** The driver of ZooKeeper's Java library; see README.md. */
public final class ZooKeeperDriver {
    private ZooKeeperDriver() {}

    private static void print(WatchedEvent event) {
        if (event.getPath() == null) {
            System.out.println("state " + event.getState().name().replace("Sync", "").toLowerCase(Locale.ROOT));
        } else {
            System.out.println("event " + event.getType().getIntValue() + " " + event.getPath());
        }
    }

    public static void main(String[] arguments) throws Exception {
        ZooKeeper client = new ZooKeeper(arguments[0], Integer.parseInt(arguments[1]), ZooKeeperDriver::print);
        Scanner input = new Scanner(System.in);
        while (input.hasNext()) {
            String command = input.next();
            String path = input.next();
            String reply = "ok";
            switch (command) {
                case "create" -> reply = client.create(path, null, ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL_SEQUENTIAL);
                case "delete" -> client.delete(path, -1);
                default -> client.getData(path, true, null);
            }
            System.out.println("reply " + reply);
        }
        client.close();
    }
}
