import org.apache.helix.HelixAdmin;
import org.apache.helix.HelixManager;
import org.apache.helix.HelixManagerFactory;
import org.apache.helix.InstanceType;
import org.apache.helix.examples.LeaderStandbyStateModelFactory;
import org.apache.helix.manager.zk.ZKHelixAdmin;
import org.apache.helix.model.ExternalView;
import org.apache.helix.model.InstanceConfig;
import org.apache.helix.model.LeaderStandbySMD;

/** A controller and two participants. coordd's leaders are killed while the controller assigns the partitions. */
final class Helix extends Scenario {
    private static final String CLUSTER = "cluster";
    private static final String RESOURCE = "resource";
    private static final int PARTITIONS = 128;

    private HelixAdmin admin;

    @Override
    void failover() throws Exception {
        admin = new ZKHelixAdmin.Builder().setZkAddress(hosts).build();
        admin.addCluster(CLUSTER);
        admin.addStateModelDef(CLUSTER, LeaderStandbySMD.name, LeaderStandbySMD.build());
        HelixManager first = join("localhost_0");
        HelixManager second = join("localhost_1");
        HelixManagerFactory.getZKHelixManager(CLUSTER, "controller", InstanceType.CONTROLLER, hosts).connect();
        admin.addResource(CLUSTER, RESOURCE, PARTITIONS, LeaderStandbySMD.name, "SEMI_AUTO");
        admin.rebalance(CLUSTER, RESOURCE, 2);
        request("kill each leader");
        await("every partition has a leader", () -> ledBy(first) > 0 && ledBy(first) + ledBy(second) == PARTITIONS);
        first.disconnect();
        await("the other participant leads them all", () -> ledBy(second) == PARTITIONS);
    }

    private HelixManager join(String name) throws Exception {
        admin.addInstance(CLUSTER, new InstanceConfig(name));
        HelixManager member = HelixManagerFactory.getZKHelixManager(CLUSTER, name, InstanceType.PARTICIPANT, hosts);
        member.getStateMachineEngine().registerStateModelFactory(LeaderStandbySMD.name, new LeaderStandbyStateModelFactory(0));
        member.connect();
        return member;
    }

    private long ledBy(HelixManager member) {
        ExternalView view = admin.getResourceExternalView(CLUSTER, RESOURCE);
        return view.getPartitionSet().stream()
                .filter(partition -> "LEADER".equals(view.getStateMap(partition).get(member.getInstanceName()))).count();
    }
}
