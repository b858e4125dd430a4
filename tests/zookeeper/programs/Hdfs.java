import java.io.File;
import java.io.IOException;
import org.apache.commons.io.FileUtils;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hdfs.HdfsConfiguration;
import org.apache.hadoop.hdfs.server.namenode.NameNode;
import org.apache.hadoop.hdfs.server.namenode.ha.ConfiguredFailoverProxyProvider;
import org.apache.hadoop.hdfs.tools.DFSZKFailoverController;
import org.apache.hadoop.hdfs.tools.NNHAServiceTarget;
import org.apache.zookeeper.server.auth.DigestAuthenticationProvider;

/** Two NameNodes, each with its failover controller, whose znodes have a digest ACL. */
final class Hdfs extends Scenario {
    private Configuration configuration(int number) throws Exception {
        Configuration settings = new HdfsConfiguration();
        settings.set("ha.zookeeper.quorum", hosts);
        settings.set("ha.zookeeper.auth", "digest:hdfs:test");
        settings.set("ha.zookeeper.acl", "digest:" + DigestAuthenticationProvider.generateDigest("hdfs:test") + ":rwcda");
        settings.set("fs.defaultFS", "hdfs://files");
        settings.set("hadoop.tmp.dir", path("tmp"));
        settings.set("dfs.nameservices", "files");
        settings.set("dfs.nameservice.id", "files");
        settings.set("dfs.ha.namenodes.files", "n0,n1");
        settings.set("dfs.ha.namenode.id", "n" + number);
        settings.set("dfs.namenode.name.dir", "file://" + path("name" + number));
        settings.set("dfs.namenode.shared.edits.dir", "file://" + path("shared"));
        settings.set("dfs.ha.automatic-failover.enabled", "true");
        settings.set("dfs.ha.fencing.methods", "shell(true)");
        settings.set("dfs.client.failover.proxy.provider.files", ConfiguredFailoverProxyProvider.class.getName());
        for (int i = 0; i < 2; i++) {
            settings.set("dfs.namenode.rpc-address.files.n" + i, "127.0.0.1:" + port(i));
            settings.set("dfs.namenode.http-address.files.n" + i, "127.0.0.1:" + port(10 + i));
            settings.setInt("dfs.ha.zkfc.port.files.n" + i, port(20 + i));
        }
        return settings;
    }

    @Override
    void server(int number) throws Exception {
        NameNode.createNameNode(new String[0], configuration(number));
        System.exit(DFSZKFailoverController.create(configuration(number)).run(new String[0]));
    }

    @Override
    void failover() throws Exception {
        // The NameNode needs these folders on its class path, and its jar lacks them.
        FileUtils.forceMkdir(new File("webapps/hdfs"));
        FileUtils.forceMkdir(new File("webapps/static"));
        NameNode.format(configuration(0));
        FileUtils.copyDirectory(new File("name0"), new File("name1"));
        Configuration settings = configuration(0);
        check("formatZK succeeds", DFSZKFailoverController.create(settings).run(new String[] {"-formatZK", "-force"}) == 0);
        Process[] servers = {startServer(0), startServer(1)};
        await("one NameNode is active", () -> isActive(settings, 0) != isActive(settings, 1));
        FileSystem files = FileSystem.get(settings);
        files.mkdirs(new Path("/before"));
        int active = isActive(settings, 0) ? 0 : 1;
        request("kill each leader");
        check("the same NameNode is active", isActive(settings, active) && !isActive(settings, 1 - active));
        servers[active].destroyForcibly().waitFor();
        await("the other NameNode is active", () -> isActive(settings, 1 - active));
        check("it reads and writes", files.exists(new Path("/before")) && files.mkdirs(new Path("/after")));
    }

    private static boolean isActive(Configuration settings, int number) throws IOException {
        var nameNode = new NNHAServiceTarget(settings, "files", "n" + number).getProxy(settings, 60_000);
        return nameNode.getServiceStatus().getState().toString().equals("active");
    }
}
