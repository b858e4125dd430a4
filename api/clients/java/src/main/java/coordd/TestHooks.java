package coordd;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.WeakHashMap;

/** Gives the package {@code coordd.testing} access to the grants of this process. It is not an API for applications. */
public final class TestHooks {
    /** The keepers of the clients that have had a grant from a sandbox. */
    static final Set<Keeper> SANDBOX_KEEPERS = Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));

    private TestHooks() {}

    /** Releases the grant at the node, without notifying its holder. A member counts as failed. */
    public static void end(Grant grant) throws InterruptedException {
        Tenure tenure = grant.tenure();
        if (!tenure.isValid()) {
            throw new IllegalStateException(tenure.name + " is not held: " + tenure.loss.reason());
        }
        tenure.crashed = tenure.kind == Kind.MEMBER;
        tenure.keeper.jobs.block(stop -> tenure.keeper.transport.send(stop, Release.request(tenure).pinned(tenure.pin)));
    }

    /** Renews all grants of a sandbox now, which signals those that have ended. */
    public static void signalEnded(String cluster) throws InterruptedException {
        for (Tenure tenure : grantsOf(cluster)) {
            try {
                tenure.keeper.jobs.block(stop -> {
                    tenure.keeper.renew(stop, tenure, tenure.keeper.transport.timeout);
                    return null;
                });
            } catch (CoorddException e) {
                if (tenure.isValid()) { // Otherwise, its client has just been closed.
                    throw e;
                }
            }
        }
    }

    /** Signals the holders that would have given up during an outage of this length. */
    public static void signalOutlasted(String cluster, Duration outage) {
        for (Tenure tenure : grantsOf(cluster)) {
            if (Clock.nanos(outage) >= tenure.ttl * 3 / 4) {
                tenure.lose("not renewed during an outage of " + outage.toMillis() + " ms", "");
            }
        }
    }

    private static List<Tenure> grantsOf(String cluster) {
        return List.of(SANDBOX_KEEPERS.toArray(new Keeper[0])).stream().flatMap(keeper -> keeper.all().stream())
                .filter(tenure -> tenure.pin.cluster().equals(cluster)).toList();
    }
}
