import coordd.Client;
import coordd.HeldException;
import coordd.HeldLock;
import coordd.LockOptions;
import coordd.Option;
import java.time.Duration;

public class Job {
    public static void main(String[] args) throws InterruptedException {
        LockOptions options = LockOptions.exclusive().maxWait(Duration.ZERO);
        try (Client client = Client.create(); HeldLock held = client.lock("billing", options)) {
            for (String step : new String[] {"collect", "charge", "notify"}) {
                held.check(); // Throws LostException if the lock may have ended.
                client.put("billing/step", step, Option.fence(held));
                System.out.println(step);
            }
        } catch (HeldException e) {
            System.out.println("another host is running the job");
        }
    }
}
