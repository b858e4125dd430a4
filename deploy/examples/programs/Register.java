import coordd.Client;
import coordd.Member;
import coordd.MemberOptions;
import java.net.InetAddress;

public class Register {
    public static void main(String[] args) throws Exception {
        String host = InetAddress.getLocalHost().getHostName();
        Member me = Client.create().join("web", host, MemberOptions.defaults().address("10.0.0.1:8080"));
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            try (me) {
                me.drain(); // Stop the server after this call.
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }));
        me.awaitEnd();
    }
}
