package coordd;

import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Ties requests to the cluster that served the first of them, because a different cluster repeats its tokens, IDs and
 * revisions.
 */
final class Pin {
    static final String OTHER_CLUSTER = "other_cluster";

    private volatile String cluster = "";

    /** Returns the pin of a request that combines others. If they differ, every cluster rejects it. */
    static Pin joint(Stream<Pin> parts) {
        Pin joint = new Pin();
        joint.cluster = parts.map(Pin::cluster).filter(each -> !each.isEmpty()).distinct().collect(Collectors.joining(","));
        return joint;
    }

    String cluster() {
        return cluster;
    }

    synchronized void learn(String responding) {
        if (cluster.isEmpty()) {
            cluster = responding;
        }
    }
}
