package coordd;

/** One attempt at one node, as the {@link Router} sees it. */
final class Exchange {
    final Node node;
    final Purpose purpose;
    final long sent = Clock.now();
    /** The Coord-Cluster to send, and whether that is the request's pin instead of the client's cluster. */
    String cluster = "";
    boolean pinned;
    /** How much of the crowd's slack its caller has time for. */
    long slackMax = Clock.NEVER;
    /** It is null until the head of the response has arrived. */
    volatile Response response;
    /** The renewal has ended without this attempt, so its failure moves nothing. */
    volatile boolean obsolete;
    /** The router has closed the attempt, which therefore reveals nothing about the node. */
    volatile boolean abandoned;

    Exchange(Node node, Purpose purpose) {
        this.node = node;
        this.purpose = purpose;
    }

    boolean nodeResponded() {
        return response != null && response.fromNode;
    }
}
