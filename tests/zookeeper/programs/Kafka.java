import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Two brokers under a chroot, with replicated topics. */
final class Kafka extends Scenario {
    private static final int PARTITIONS = 20;
    private static final Map<String, Object> CLIENT = Map.of(
            "bootstrap.servers", "127.0.0.1:" + port(0) + ",127.0.0.1:" + port(1), "group.id", "readers",
            "auto.offset.reset", "earliest", "enable.auto.commit", false, "enable.metrics.push", false,
            "request.timeout.ms", 100_000, "default.api.timeout.ms", 300_000, "max.block.ms", 300_000);

    private Admin admin;

    @Override
    void server(int number) throws Exception {
        Path settings = Files.writeString(Path.of(number + ".properties"), """
                broker.id=%d
                zookeeper.connect=%s/kafka
                log.dirs=%s
                listeners=PLAINTEXT://127.0.0.1:%d
                auto.create.topics.enable=false
                offsets.topic.replication.factor=2
                offsets.topic.num.partitions=2
                log.cleaner.enable=false
                log.index.size.max.bytes=4096
                """.formatted(number, hosts, path("broker" + number), port(number)));
        kafka.Kafka.main(new String[] {settings.toString()});
    }

    @Override
    void failover() throws Exception {
        Process[] brokers = startBrokers();
        createTopic(0);
        produce(0, 0);
        request("kill each leader");
        createTopic(1);
        produce(1, 0);
        int killed = controller();
        brokers[killed].destroyForcibly().waitFor();
        await("the other broker is the controller", () -> controller() == 1 - killed);
        awaitReplicas(0, 1);
        produce(0, 1);
        startServer(killed);
        awaitReplicas(0, 2);
        consume(2, 3);
    }

    @Override
    void stage(int number) throws Exception {
        Process[] brokers = startBrokers();
        createTopic(number);
        for (int topic = 0; topic <= number; topic++) {
            awaitReplicas(topic, 2);
            produce(topic, number);
        }
        consume(number + 1, IntStream.rangeClosed(1, number + 1).sum());
        admin.close();
        for (Process broker : brokers) {
            broker.destroy();
            broker.waitFor();
        }
    }

    private Process[] startBrokers() throws Exception {
        Process[] brokers = {startServer(0), startServer(1)};
        admin = Admin.create(CLIENT);
        await("two brokers", () -> admin.describeCluster().nodes().get().size() == 2);
        return brokers;
    }

    private int controller() throws Exception {
        return admin.describeCluster().controller().get().id();
    }

    private static String name(int topic) {
        return "topic" + topic;
    }

    private void createTopic(int topic) throws Exception {
        admin.createTopics(List.of(new NewTopic(name(topic), PARTITIONS, (short) 2))).all().get();
        awaitReplicas(topic, 2);
    }

    private void awaitReplicas(int topic, int count) throws InterruptedException {
        await(count + " replicas are in sync", () -> admin.describeTopics(List.of(name(topic))).allTopicNames().get()
                .get(name(topic)).partitions().stream().allMatch(each -> each.isr().size() == count && each.leader() != null));
    }

    private static void produce(int topic, int batch) throws Exception {
        try (var producer = new KafkaProducer<>(CLIENT, new StringSerializer(), new StringSerializer())) {
            for (int partition = 0; partition < PARTITIONS; partition++) {
                producer.send(new ProducerRecord<>(name(topic), partition, "", topic + " " + partition + " " + batch)).get();
            }
        }
    }

    private static void consume(int topics, int batches) throws InterruptedException {
        Set<String> seen = new HashSet<>();
        try (var consumer = new KafkaConsumer<>(CLIENT, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(IntStream.range(0, topics).mapToObj(Kafka::name).toList());
            await("all " + batches * PARTITIONS + " messages are readable", () -> {
                consumer.poll(Duration.ofSeconds(2)).forEach(message -> seen.add(message.value()));
                return seen.size() == batches * PARTITIONS;
            });
        }
    }
}
