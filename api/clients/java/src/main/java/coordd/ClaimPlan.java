package coordd;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Chooses the claims of a worker. If one claim cannot wait at all queues, it claims from them in rotation. */
final class ClaimPlan {
    static final String CLAIM_ANY = "queue.claim_any";

    private static final int CLAIM_ANY_QUEUES = 100; // A node accepts no more in one claim.
    private static final Duration ROTATION_ROUND = Duration.ofSeconds(5); // Each queue gets a fifth of it at most.
    /** After this time, a worker checks whether a proxy still rejects the claim over several queues. */
    private static final long ROTATION_PERIOD = 60 * Clock.SECOND;
    /** While other queues have tasks, an empty one is skipped for this time multiplied by the number of queues. */
    private static final long SKIP_TIME = 50 * Clock.MILLISECOND;

    final List<String> queues;

    private final Map<Object, Long> skipUntil = new HashMap<>();
    /** The cluster has accepted a claim over several queues. */
    private boolean supported;
    private long rotateUntil = Clock.now();
    private int turn;
    private long emptyClaims;

    ClaimPlan(List<String> queues) {
        this.queues = queues;
    }

    /** Returns whether a report can carry the next claim. */
    boolean withReports() {
        return queues.size() == 1 || supported;
    }

    WorkOptions fromAll(WorkOptions claim) {
        return queues.size() == 1 ? claim : claim.with("queues", queues);
    }

    Request next(WorkOptions claim, Duration pollWait) {
        Duration wait = pollWait;
        if (queues.size() > 1) {
            if (queues.size() <= CLAIM_ANY_QUEUES && Clock.now() >= rotateUntil) {
                return Request.of(CLAIM_ANY, fromAll(claim).with("wait", wait).arguments());
            }
            wait = emptyClaims < queues.size() ? Duration.ZERO : ROTATION_ROUND.dividedBy(Math.max(queues.size(), 5));
        }
        for (int left = queues.size(); left > 0 && skips(queues.get(turn)); left--) {
            turn = (turn + 1) % queues.size();
        }
        String queue = queues.get(turn);
        turn = (turn + 1) % queues.size();
        return Request.of("queue.claim", claim.with("queue", queue).with("wait", wait).arguments());
    }

    private boolean skips(String queue) {
        return emptyClaims == 0 && Clock.now() < skipUntil.getOrDefault(queue, Long.MIN_VALUE);
    }

    /** Returns the error of a claim, or null if it has none or the rotation avoids it. */
    CoorddException observe(Delivery claim) {
        emptyClaims = claim.lease.isEmpty() ? emptyClaims + 1 : 0;
        skipUntil.put(claim.request.arguments.get("queue"), Clock.now() + (emptyClaims == 0 ? 0 : SKIP_TIME * queues.size()));
        if (claim.request.route.name().equals(CLAIM_ANY)) {
            supported = claim.error == null;
            if (claim.error instanceof RefusedException refused && Outcome.NOT_FORWARDED.contains(refused.status())) {
                rotateUntil = Clock.now() + ROTATION_PERIOD;
                emptyClaims = 0;
                return null;
            }
        }
        return claim.error;
    }
}
