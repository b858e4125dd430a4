import coordd.AttemptException;
import coordd.Client;
import coordd.Running;
import coordd.WorkOptions;

public class Worker {
    record Mail(String to) {}

    public static void main(String[] args) throws InterruptedException {
        Running worker = Client.create().work("mail", Mail.class, WorkOptions.concurrency(8), task -> {
            if (!task.payload().to().contains("@")) throw AttemptException.permanent("invalid address");
            return "sent to " + task.payload().to();
        });
        Runtime.getRuntime().addShutdownHook(new Thread(worker::close));
        worker.await();
    }
}
