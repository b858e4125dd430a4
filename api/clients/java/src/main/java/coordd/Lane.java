package coordd;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.StringJoiner;

/**
 * Combines the first attempts of concurrent calls into batches. Each call keeps its idempotency key, and retries singly.
 * The calls of a lane are of one kind and have similar time limits, so that none waits behind a much more patient one.
 */
final class Lane {
    /** This many concurrent calls are sent singly. */
    static final int DIRECT_CALLS = 4;

    private static final int CONCURRENT_BATCHES = 4;
    private static final int BATCH_CALLS = 100;
    private static final int BATCH_CHARS = 256 << 10;
    private static final int ITEM_CHARS = 16 << 10; // A larger call gains nothing from a batch.
    /** How long calls are sent singly after a node or a proxy has rejected a batch. */
    private static final long PAUSE = 10 * Clock.SECOND;
    private static final Route ROUTE = new Route("batch", "POST", "/v1/batch", false, "requests", false, 0);
    private static final Set<String> BATCHES_ALREADY =
            Set.of("queue.claim", ClaimPlan.CLAIM_ANY, "queue.next", "queue.enqueue_many", "batch");

    private final Transport transport;
    private final Deque<Item> queue = new ArrayDeque<>();
    private int direct;
    private int batches;
    private long pausedUntil;

    /** The attempt of one call. Its other fields may be read after {@code done} has fired. */
    static final class Item {
        final Signal done = new Signal();
        final String text;
        final long limit;
        Node node;
        long sent;
        /** It is null if the call was not executed and must be sent singly. */
        Outcome outcome;

        Item(String text, long limit) {
            this.text = text;
            this.limit = limit;
        }
    }

    Lane(Transport transport) {
        this.transport = transport;
    }

    /** Accepts first attempts that do not wait, at a write or at a plain read of one object. */
    static boolean accepts(Request request) {
        Route route = request.route;
        boolean plainRead = request.arguments.size() == 1 && route.name().endsWith(".get") && route.path().endsWith("}");
        return (route.keyed() || plainRead) && request.wait == 0 && request.priority != Request.Priority.RENEWING
                && !request.doubtful() && !BATCHES_ALREADY.contains(route.name());
    }

    /** Returns whether the call should be sent singly. The caller must then call {@link #leaveDirectly}. */
    synchronized boolean enterDirectly() {
        boolean entered = batches == 0 && direct < DIRECT_CALLS || Clock.now() < pausedUntil;
        direct += entered ? 1 : 0;
        return entered;
    }

    synchronized void leaveDirectly() {
        direct--;
    }

    /** Returns null if the call was cancelled or must be sent singly. */
    Item attempt(Signal stop, Request request, long limit) {
        Item item = new Item(encode(request), limit);
        if (item.text == null || item.text.length() > ITEM_CHARS) {
            return null;
        }
        add(item);
        if (stop.await(item.done, Clock.NEVER)) {
            return item.outcome == null ? null : item;
        }
        if (!withdraw(item)) {
            request.doubtfulWaits.add(0L);
            request.abandonedBatch = item.done;
        }
        return null;
    }

    private static String encode(Request request) {
        Map<String, Object> given = request.arguments;
        if (given.containsKey("op") || given.containsKey("idempotency_key") || given.containsKey("fence")
                || request.fence != null && request.fence.contains("%")) {
            return null;
        }
        if (!request.route.rawBody().isEmpty() && given.containsValue(null)) {
            return null; // A query cannot express null, so a retry would fail.
        }
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("op", request.route.name());
        fields.put("idempotency_key", request.key);
        fields.put("fence", request.fence);
        fields.values().removeIf(Objects::isNull);
        given.forEach((name, value) -> fields.put(name, Codec.encode(value, 0)));
        return new Json(fields).toString();
    }

    private synchronized void add(Item item) {
        if (batches == 0 || batches < CONCURRENT_BATCHES && (queue.size() + 1) % BATCH_CALLS == 0) {
            transport.threads.execute(this::sendAll);
            batches++;
        }
        queue.add(item);
    }

    private synchronized boolean withdraw(Item item) {
        return queue.remove(item);
    }

    /** If the queue is empty, this gives up the caller's place among the batches in flight. */
    private synchronized List<Item> take() {
        List<Item> items = new ArrayList<>();
        for (int size = 0; !queue.isEmpty() && items.size() < BATCH_CALLS && size < BATCH_CHARS; items.add(queue.remove())) {
            size += queue.element().text.length();
        }
        batches -= items.isEmpty() ? 1 : 0;
        return items;
    }

    private void sendAll() {
        for (List<Item> items = take(); !items.isEmpty(); items = take()) {
            if (!send(items)) {
                synchronized (this) { // The queued calls must not wait for one failing batch after another.
                    items.addAll(queue);
                    queue.clear();
                }
            }
            items.forEach(item -> item.done.fire());
        }
    }

    /** Makes one attempt and stores the outcomes. Returns whether the node has served any of the calls. */
    private boolean send(List<Item> items) {
        Node node = transport.current();
        long sent = Clock.now();
        Outcome whole = exchange(node, items);
        if (whole.refused() || Outcome.NOT_FORWARDED.contains(whole.status())) {
            synchronized (this) {
                pausedUntil = Clock.now() + PAUSE;
            }
            return false;
        }
        List<Json> parts = whole.body().get("responses").elements();
        if (whole.setback() == null && parts.size() != items.size()) {
            whole = Outcome.failed("the response does not match the batch", true);
        }
        if (whole.setback() != null) {
            transport.failOver(node, whole, 1);
        }
        boolean served = false;
        for (int i = 0; i < items.size(); i++) {
            Item item = items.get(i);
            item.node = node;
            item.sent = sent;
            item.outcome = whole.setback() == null ? outcomeOf(parts.get(i)) : whole;
            served |= item.outcome == null || item.outcome.setback() == null;
        }
        return served;
    }

    private Outcome exchange(Node node, List<Item> items) {
        StringJoiner body = new StringJoiner(",", "{\"requests\":[", "]}");
        long limit = Clock.NEVER;
        for (Item item : items) {
            body.add(item.text);
            limit = Math.min(limit, item.limit);
        }
        try {
            return node.exchange(transport.jobs.aborted, new Request(ROUTE, Map.of("requests", body.toString())), 0, 0, limit);
        } catch (RuntimeException | Error e) { // The callers would otherwise wait forever.
            return Outcome.failed(e.toString(), true);
        }
    }

    /** After 400, the call is sent singly, because a single request accepts more forms of arguments. */
    private static Outcome outcomeOf(Json part) {
        int status = (int) part.number("status");
        if (status < 200) {
            return Outcome.failed("a response in the batch has no status", true);
        }
        return status == 400 ? null : Outcome.of(status, part.get("body"), part.number("retry_after") * Clock.SECOND);
    }
}
