package coordd.spring;

import coordd.Api;
import coordd.Client;
import coordd.Member;
import coordd.Option;
import java.util.concurrent.CompletableFuture;

/**
 * The member of one registration, and the status that Spring has set for it. A drain ends with its membership, so this class
 * repeats it after the member has joined again, for example in a cluster that was replaced.
 */
final class RegisteredInstance {
    private final Client client;
    private final String group;
    private final String id;
    private volatile Member member;
    /** The lease of the membership that was drained. It is empty if that has ended, and null while the status is UP. */
    private String drained;
    /** Requests are sent one after another, so that a repeated drain cannot overtake the status UP. */
    private CompletableFuture<?> latest = CompletableFuture.completedFuture(null);

    RegisteredInstance(Client client, String group, String id) {
        this.client = client;
        this.group = group;
        this.id = id;
    }

    void joined(Member joined) {
        member = joined;
    }

    void leave() {
        member.close();
    }

    synchronized CompletableFuture<?> setStatus(boolean up) {
        latest = latest.exceptionally(failure -> null).thenCompose(previous -> {
            String lease = member.lease();
            return client.callAsync(Api.groupDrain(group, id).token(member.token()).undo(up), Option.sameCluster(member))
                    .thenRun(() -> noteDrained(up ? null : lease));
        });
        return latest;
    }

    private synchronized void noteDrained(String lease) {
        drained = lease;
    }

    /** The library calls this regularly and before each join. The health is "fail" until a lost drain has been repeated. */
    synchronized String health(boolean ready) {
        if (drained != null && !member.isValid()) {
            drained = ""; // A different cluster may issue the same lease ID.
        }
        boolean drainIsLost = drained != null && !drained.equals(member.lease());
        if (drainIsLost && member.isValid() && latest.isDone()) {
            setStatus(false);
        }
        return ready && !drainIsLost ? "pass" : "fail";
    }
}
