import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hbase.HBaseConfiguration;
import org.apache.hadoop.hbase.TableName;
import org.apache.hadoop.hbase.client.Admin;
import org.apache.hadoop.hbase.client.ColumnFamilyDescriptorBuilder;
import org.apache.hadoop.hbase.client.Connection;
import org.apache.hadoop.hbase.client.ConnectionFactory;
import org.apache.hadoop.hbase.client.Put;
import org.apache.hadoop.hbase.client.Table;
import org.apache.hadoop.hbase.client.TableDescriptorBuilder;
import org.apache.hadoop.hbase.master.HMaster;
import org.apache.hadoop.hbase.regionserver.HRegionServer;

/** Two processes, each with a master and a region server, on the local file system. */
final class HBase extends Scenario {
    private static final byte[] FAMILY = {'f'};
    private static final int ROWS = 100;

    private Configuration configuration(int number) {
        Configuration settings = HBaseConfiguration.create();
        settings.set("hbase.zookeeper.quorum", hosts);
        settings.set("hbase.rootdir", "file://" + path("root"));
        settings.set("hbase.tmp.dir", path("tmp"));
        settings.set("hbase.cluster.distributed", "true");
        settings.set("hbase.unsafe.stream.capability.enforce", "false");
        settings.set("hbase.wal.provider", "filesystem");
        settings.setInt("hbase.master.port", port(number));
        settings.setInt("hbase.regionserver.port", port(10 + number));
        settings.setInt("hbase.master.info.port", -1);
        settings.setInt("hbase.regionserver.info.port", -1);
        // The default file system buffers the log, which a kill would lose.
        settings.set("fs.file.impl", "org.apache.hadoop.fs.RawLocalFileSystem");
        return settings;
    }

    @Override
    void server(int number) throws Exception {
        new HMaster(configuration(number)).start();
        new HRegionServer(configuration(number)).run();
    }

    @Override
    void failover() throws Exception {
        Process[] servers = {startServer(0), startServer(1)};
        Connection connection = ConnectionFactory.createConnection(configuration(0));
        Admin admin = connection.getAdmin();
        await("two region servers", () -> admin.getRegionServers().size() == 2 && admin.listTableNames().length == 0);
        TableName name = TableName.valueOf("rows");
        admin.createTable(TableDescriptorBuilder.newBuilder(name).setColumnFamily(ColumnFamilyDescriptorBuilder.of(FAMILY))
                .build(), new byte[][] {{'3'}, {'6'}});
        Table table = connection.getTable(name);
        for (int i = 0; i < ROWS; i++) {
            table.put(new Put(String.valueOf(i).getBytes()).addColumn(FAMILY, FAMILY, FAMILY));
        }
        int active = admin.getMaster().getPort() - port(0);
        request("kill each leader");
        admin.flush(name);
        admin.snapshot("snapshot", name);
        check("no server lost its session", admin.getMaster().getPort() == port(active) && admin.getRegionServers().size() == 2);
        servers[active].destroyForcibly().waitFor();
        await("the other master is active", () -> admin.getMaster().getPort() == port(1 - active));
        await("all rows are readable", () -> table.getScanner(FAMILY).next(2 * ROWS).length == ROWS);
    }
}
