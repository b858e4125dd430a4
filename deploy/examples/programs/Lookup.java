import coordd.Client;
import coordd.Discovery;

public class Lookup {
    public static void main(String[] args) throws InterruptedException {
        try (Client client = Client.create(); Discovery web = client.discover("web")) {
            web.pick().ifPresent(member -> System.out.println(member.address()));
        }
    }
}
