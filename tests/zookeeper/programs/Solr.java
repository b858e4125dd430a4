import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Properties;
import java.util.StringJoiner;
import java.util.concurrent.TimeUnit;
import org.apache.solr.common.cloud.Replica;
import org.apache.solr.common.cloud.SolrZkClient;
import org.apache.solr.common.cloud.ZkStateReader;
import org.apache.solr.embedded.JettyConfig;
import org.apache.solr.embedded.JettySolrRunner;

/** Two replicated collections, one for each of Solr's ways to store the states of replicas. */
final class Solr extends Scenario {
    private static final List<String> COLLECTIONS = List.of("plain", "states");
    private static final int BATCH = 100;
    private static final String CONFIGURATION = """
            <config><luceneMatchVersion>LATEST</luceneMatchVersion>
            <updateHandler class='solr.DirectUpdateHandler2'><updateLog/></updateHandler>
            <requestHandler name='/select' class='solr.SearchHandler'/></config>""";
    private static final String SCHEMA = """
            <schema name='s' version='1.7'><uniqueKey>id</uniqueKey>
            <fieldType name='string' class='solr.StrField'/><fieldType name='long' class='solr.LongPointField'/>
            <field name='id' type='string'/><field name='_version_' type='long'/></schema>""";

    private SolrZkClient client;
    private ZkStateReader state;

    @Override
    void server(int number) throws Exception {
        Path home = Files.createDirectories(Path.of(path("solr" + number)));
        Files.writeString(home.resolve("solr.xml"), """
                <solr><solrcloud><str name='host'>127.0.0.1</str><int name='hostPort'>%d</int>
                <str name='hostContext'>solr</str><str name='zkHost'>%s</str></solrcloud></solr>"""
                .formatted(port(number), hosts));
        System.setProperty("zkHost", hosts);
        System.setProperty("solr.install.dir", path(""));
        JettyConfig jetty = JettyConfig.builder().setPort(port(number)).stopAtShutdown(true).build();
        new JettySolrRunner(home.toString(), new Properties(), jetty).start();
    }

    @Override
    void failover() throws Exception {
        Process[] servers = {startServer(0), startServer(1)};
        connect(servers.length);
        createCollections();
        addBatch(0, 0);
        String status = http(0, "/solr/admin/zookeeper/status", null);
        check("the status page is green: " + status, status.contains("\"green\""));
        request("kill each leader");
        addBatch(0, 1);
        addField(0);
        int killed = state.getLeaderRetry("plain", "shard1").getNodeName().contains(":" + port(0)) ? 0 : 1;
        servers[killed].destroyForcibly().waitFor();
        awaitLiveNodes(1);
        addBatch(1 - killed, 2);
        startServer(killed);
        awaitLiveNodes(2);
        awaitBatches(killed, 3);
    }

    @Override
    void stage(int number) throws Exception {
        Process server = startServer(0);
        connect(1);
        if (number == 0) {
            createCollections();
        }
        awaitBatches(0, number);
        addField(number);
        addBatch(0, number);
        http(0, "/solr/admin/collections?action=CREATEALIAS&collections=plain&name=alias" + number, null);
        awaitBatches(0, number + 1);
        for (int i = 0; i <= number; i++) {
            String fields = http(0, "/solr/alias" + i + "/schema/fields", null);
            check("the alias and the field of stage " + i + " exist", fields.contains("field" + i));
        }
        state.close();
        client.close();
        server.destroy();
        server.waitFor();
    }

    private void connect(int servers) throws Exception {
        client = new SolrZkClient.Builder().withUrl(hosts).withTimeout(30, TimeUnit.SECONDS)
                .withConnTimeOut(5, TimeUnit.MINUTES).build();
        awaitLiveNodes(servers);
        for (int i = 0; i < servers; i++) {
            int server = i;
            await("the server is healthy", () -> http(server, "/solr/admin/info/health", null).contains("OK"));
        }
        state = new ZkStateReader(client);
        state.createClusterStateWatchersAndUpdate();
    }

    private void awaitLiveNodes(int count) throws InterruptedException {
        await(count + " live nodes", () -> client.getChildren("/live_nodes", null, true).size() == count);
    }

    private void createCollections() throws Exception {
        client.makePath("/configs/test/solrconfig.xml", CONFIGURATION.getBytes(), true);
        client.makePath("/configs/test/managed-schema.xml", SCHEMA.getBytes(), true);
        for (String name : COLLECTIONS) {
            http(0, "/solr/admin/collections?action=CREATE&numShards=1&replicationFactor=2&collection.configName=test&name="
                    + name + "&perReplicaState=" + name.equals("states"), null);
        }
    }

    private static void addField(int number) throws IOException {
        http(0, "/solr/plain/schema", "{\"add-field\":{\"name\":\"field" + number + "\",\"type\":\"string\"}}");
    }

    private static void addBatch(int server, int batch) throws InterruptedException {
        StringJoiner documents = new StringJoiner(",", "[", "]");
        for (int i = 0; i < BATCH; i++) {
            documents.add("{\"id\":\"" + batch + "-" + i + "\"}");
        }
        for (String name : COLLECTIONS) {
            await(name + " accepts batch " + batch,
                    () -> http(server, "/solr/" + name + "/update?commit=true", documents.toString()).contains("\"status\":0"));
        }
    }

    private void awaitBatches(int server, int count) throws InterruptedException {
        for (String name : COLLECTIONS) {
            await("all replicas are active", () -> state.getCollectionLive(name).getSlice("shard1").getReplicas().stream()
                    .allMatch(replica -> replica.getState() == Replica.State.ACTIVE));
            String query = "/solr/" + name + "/select?q=*:*&rows=0&distrib=false";
            await(name + " has " + count + " batches",
                    () -> http(server, query, null).contains("\"numFound\":" + count * BATCH + ","));
        }
    }
}
