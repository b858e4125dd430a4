import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.apache.bookkeeper.client.BookKeeper;
import org.apache.bookkeeper.client.BookKeeperAdmin;
import org.apache.bookkeeper.client.LedgerHandle;
import org.apache.bookkeeper.conf.ClientConfiguration;
import org.apache.bookkeeper.conf.ServerConfiguration;
import org.apache.bookkeeper.server.EmbeddedServer;
import org.apache.bookkeeper.server.conf.BookieConfiguration;
import org.apache.pulsar.metadata.api.MetadataStoreConfig;
import org.apache.pulsar.metadata.api.NotificationType;
import org.apache.pulsar.metadata.api.coordination.LeaderElectionState;
import org.apache.pulsar.metadata.api.extended.MetadataStoreExtended;
import org.apache.pulsar.metadata.coordination.impl.CoordinationServiceImpl;

/** Pulsar's metadata store without a broker, and a BookKeeper bookie. */
final class Pulsar extends Scenario {
    private static final int TOPICS = 3000;
    private static final int LOCKS = 200;

    @Override
    void failover() throws Exception {
        var writer = MetadataStoreExtended.create("zk:" + hosts, MetadataStoreConfig.builder().build());
        var reader = MetadataStoreExtended.create("zk:" + hosts, MetadataStoreConfig.builder().build());
        Set<String> created = ConcurrentHashMap.newKeySet();
        reader.registerListener(event -> {
            if (event.getType() == NotificationType.Created && event.getPath().startsWith("/topics/t")) {
                created.add(event.getPath());
            }
        });
        writer.put("/topics/first", new byte[0], Optional.of(-1L)).get();
        var first = new CoordinationServiceImpl(writer);
        var second = new CoordinationServiceImpl(reader);
        all(LOCKS, i -> first.getLockManager(String.class).acquireLock("/bundles/b" + i, "first"));
        long counter = first.getNextCounterValue("/counter").get();
        first.getLeaderElection(String.class, "/leader", state -> { }).elect("first").get();
        var election = second.getLeaderElection(String.class, "/leader", state -> { });
        election.elect("second").get();
        BookKeeper ledgers = startBookKeeper();

        request("kill each leader");
        await("both stores respond", () -> writer.get("/leader").get().isPresent() && reader.get("/leader").get().isPresent());
        check("all locks are held", reader.getChildren("/bundles").get().size() == LOCKS);
        check("the counter increases", second.getNextCounterValue("/counter").get() > counter);
        all(TOPICS, i -> writer.put("/topics/t" + i, new byte[100], Optional.of(-1L)));
        await("all notifications have arrived", () -> created.size() == TOPICS);
        check("all values are readable",
                all(TOPICS + 100, i -> reader.get("/topics/t" + i)).stream().filter(Optional::isPresent).count() == TOPICS);
        check("the second candidate follows", election.getState() == LeaderElectionState.Following);
        writer.close();
        await("the second candidate leads", () -> election.getState() == LeaderElectionState.Leading);
        for (int i = 0; i < 5; i++) {
            LedgerHandle ledger = ledgers.createLedger(1, 1, BookKeeper.DigestType.CRC32, new byte[0]);
            long entry = ledger.addEntry(new byte[10]);
            check("a recovered ledger has its entry",
                    ledgers.openLedger(ledger.getId(), BookKeeper.DigestType.CRC32, new byte[0]).getLastAddConfirmed() == entry);
            ledgers.deleteLedger(ledger.getId());
        }
    }

    private BookKeeper startBookKeeper() throws Exception {
        String uri = "zk+hierarchical://" + hosts.replace(',', ';') + "/ledgers";
        ServerConfiguration bookie = new ServerConfiguration().setAllowLoopback(true).setAdvertisedAddress("127.0.0.1")
                .setListeningInterface("lo").setBookiePort(port(0)).setJournalDirName(path("journal"))
                .setLedgerDirNames(new String[] {path("ledgers")}).setMetadataServiceUri(uri);
        BookKeeperAdmin.initNewCluster(bookie);
        EmbeddedServer.builder(new BookieConfiguration(bookie)).build().getLifecycleComponentStack().start();
        return new BookKeeper(new ClientConfiguration().setAddEntryTimeout(120).setReadEntryTimeout(120)
                .setMetadataServiceUri(uri));
    }

    private static <T> List<T> all(int count, IntFunction<CompletableFuture<T>> start) {
        return IntStream.range(0, count).mapToObj(start).toList().stream().map(CompletableFuture::join).toList();
    }
}
