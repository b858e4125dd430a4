package coordd;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/** Joint renewals: one batch renews grants of every kind. This class does no I/O. */
final class JointRenewals {
    static final Route ROUTE = new Route("a batch of renewals", "POST", "/v1/batch", false, "", false, 0);

    private static final int ITEMS_MAX = 64; // A node gives no larger batch the priority of a renewal.
    private static final int LEASES_MAX = 32; // More leases are cheaper to renew as a list of IDs.
    private static final long REJECTION_PAUSE = 60 * Clock.SECOND; // A proxy may block only the path of batches.

    private volatile boolean offered;
    private volatile long pausedUntil;

    /** Records the response to any renewal. */
    void observe(Response response) {
        if (response.status >= 500 || response.fromNode && response.status < 300) {
            offered = response.offersJointRenewals;
        }
    }

    /** Records that a node or a proxy has rejected a batch as a whole. */
    void rejected() {
        pausedUntil = Clock.now() + REJECTION_PAUSE;
    }

    /** Distributes the grants over batches, the most urgent first. It leaves out those that are renewed in other ways. */
    List<List<Tenure>> pack(List<Tenure> candidates) {
        if (!offered || Clock.now() < pausedUntil) {
            return List.of();
        }
        List<Tenure> chosen = new ArrayList<>(candidates);
        chosen.removeIf(tenure -> tenure.alone || tenure.names.size() > ITEMS_MAX);
        long leases = chosen.stream().filter(tenure -> tenure.ownsLease).count();
        if (leases == chosen.size() || leases > LEASES_MAX) {
            chosen.removeIf(tenure -> tenure.ownsLease);
        }
        chosen.sort(Comparator.comparingLong(tenure -> tenure.stopAt));
        List<List<Tenure>> batches = new ArrayList<>();
        int items = 0;
        for (Tenure tenure : chosen) {
            if (batches.isEmpty() || items + tenure.names.size() > ITEMS_MAX) {
                batches.add(new ArrayList<>());
                items = 0;
            }
            batches.get(batches.size() - 1).add(tenure);
            items += tenure.names.size();
        }
        return batches;
    }

    /** Converts the outcome of a batch. Its new body is the list of responses, which is empty after a rejection. */
    static Outcome interpret(Outcome whole, Response response) {
        boolean received = whole.status() > Outcome.NO_RESPONSE || whole == Outcome.NOT_JSON;
        if (!received || !(response.fromNode ? response.status < 500 : response.isProxyRejection())) {
            return whole;
        }
        Json responses = whole.body().get("responses");
        List<Json> parts = responses.elements();
        if (whole.status() != 200 || parts.isEmpty() || !parts.stream().allMatch(JointRenewals::isWellFormed)) {
            return Outcome.of(200, Json.NULL, 0);
        }
        boolean unserved = parts.stream().allMatch(part -> part.number("status") >= 500);
        return unserved ? Outcome.ofPart(parts.get(0)) : Outcome.of(200, responses, 0);
    }

    private static boolean isWellFormed(Json part) {
        long status = part.number("status");
        return status >= 400 || status == 200 && part.get("body").get("expires_in_ms").tree instanceof Long;
    }
}
