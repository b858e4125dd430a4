import coordd.Client;
import coordd.LeadOptions;
import coordd.Option;
import coordd.Running;

public class Leader {
    public static void main(String[] args) throws InterruptedException {
        Client client = Client.create();
        Running candidate = client.lead("scheduler", LeadOptions.defaults().value("10.0.0.1:8080"), term -> {
            System.out.println("leading with token " + term.token());
            while (true) {
                client.put("scheduler/state", "running", Option.fence(term));
                Thread.sleep(1000); // A lost term or SIGTERM interrupts this thread.
            }
        });
        Runtime.getRuntime().addShutdownHook(new Thread(candidate::close));
        candidate.await();
    }
}
