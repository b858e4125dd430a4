import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.apache.flink.api.common.JobID;
import org.apache.flink.client.program.rest.RestClusterClient;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.runtime.entrypoint.ClusterEntrypoint;
import org.apache.flink.runtime.entrypoint.StandaloneSessionClusterEntrypoint;
import org.apache.flink.runtime.taskexecutor.TaskExecutorResourceUtils;
import org.apache.flink.runtime.taskexecutor.TaskManagerRunner;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Two JobManagers, a TaskManager, and a job with checkpoints. */
final class Flink extends Scenario {
    private static final int TASK_MANAGER = 2;

    private JobID job;

    private Configuration configuration(int number) {
        Map<String, String> settings = new HashMap<>(Map.of(
                "high-availability.type", "zookeeper", "high-availability.zookeeper.quorum", hosts,
                "high-availability.storageDir", "file://" + path("ha"),
                "high-availability.jobmanager.port", String.valueOf(port(10 + number)),
                "execution.checkpointing.dir", "file://" + path("checkpoints"), "rest.port", String.valueOf(port(number))));
        List.of("jobmanager.rpc.address", "rest.address", "taskmanager.host").forEach(key -> settings.put(key, "127.0.0.1"));
        List.of("pekko.ask.timeout", "pekko.lookup.timeout", "pekko.tcp.timeout", "pekko.startup-timeout")
                .forEach(key -> settings.put(key, "120s"));
        return Configuration.fromMap(settings);
    }

    @Override
    void server(int number) {
        Configuration settings = configuration(number);
        if (number == TASK_MANAGER) {
            TaskManagerRunner.runTaskManagerProcessSecurely(TaskExecutorResourceUtils.adjustForLocalExecution(settings));
        } else {
            ClusterEntrypoint.runClusterEntrypoint(new StandaloneSessionClusterEntrypoint(settings));
        }
    }

    @Override
    void failover() throws Exception {
        // Flink restarts its jobs after any lost connection, so it must not be a client of the first node.
        hosts = hosts.split(",", 2)[1];
        Process first = startServer(0);
        startServer(TASK_MANAGER);
        await("the TaskManager has registered", () -> http(0, "/overview", null).contains("\"taskmanagers\":1"));
        var environment = new StreamExecutionEnvironment(configuration(0)).setParallelism(1).enableCheckpointing(1000);
        environment.fromSequence(0, 1 << 30).filter(number -> {
            Thread.sleep(50);
            return false;
        }).print();
        job = new RestClusterClient<>(configuration(0), "test").submitJob(environment.getStreamGraph().getJobGraph()).get();
        await("the job takes checkpoints", () -> checkpoints(0, "completed") >= 3);
        request("kill the first node as leader");
        int before = checkpoints(0, "completed");
        await("the job continues", () -> checkpoints(0, "completed") >= before + 3);
        check("the job has not restarted", checkpoints(0, "restored") == 0);
        request("kill each leader");
        awaitRestored(0);
        startServer(1);
        first.destroyForcibly().waitFor();
        awaitRestored(1);
    }

    private void awaitRestored(int server) throws InterruptedException {
        await("JobManager " + server + " has restored the job",
                () -> checkpoints(server, "restored") >= 1 && checkpoints(server, "completed") >= 3);
    }

    private int checkpoints(int server, String kind) throws IOException {
        String counts = http(server, "/jobs/" + job + "/checkpoints", null);
        return Integer.parseInt(Pattern.compile(kind + "\":(\\d+)").matcher(counts).results().findFirst().orElseThrow().group(1));
    }
}
