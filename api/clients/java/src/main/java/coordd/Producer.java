package coordd;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** The jobs that enqueue tasks and wait for their results. */
final class Producer {
    static final int BATCH_BYTES = 1_000_000;

    private static final int BATCH_ITEMS = 1000;
    private static final int BATCH_DEPENDENCIES = 10_000;
    /** Ordered enqueues take one round trip each, so further ones of a group bypass them and are batched. */
    private static final int ORDERED_CALLS = 64;

    private final Transport transport;
    private final List<Middleware> middleware;
    private final GroupOrder groups;
    private final GroupOrder debounced;
    /** Each wait for a result needs a connection, so further callers poll. */
    private final Gate resultWaits = new Gate(32);

    Producer(Transport transport, List<Middleware> middleware) {
        this.transport = transport;
        this.middleware = middleware;
        groups = new GroupOrder(transport, "group", ORDERED_CALLS);
        debounced = new GroupOrder(transport, "key", Integer.MAX_VALUE);
    }

    private Map<String, Object> describe(Call call, String queue, Object payload) {
        Map<String, String> headers = call.copyHeaders();
        Json encoded = Json.of(payload);
        for (Middleware each : middleware) {
            encoded = each.enqueue(queue, encoded, headers);
        }
        Map<String, Object> task = new LinkedHashMap<>(call.arguments);
        task.put("payload", encoded);
        if (call.named && call.debounces()) {
            task.put("named", true); // The node then compares the names.
        }
        task.compute("headers", (name, given) -> headers.isEmpty() ? null : headers);
        return task;
    }

    Job<Enqueued> enqueue(String queue, Object payload, Option... options) {
        Call call = new Call(transport, Map.of("queue", queue), options);
        Map<String, Object> task = describe(call, queue, payload);
        KeyGuard guard = new KeyGuard(transport, call, queue, (Json) task.get("payload"));
        Job<Reply> request = call.job("queue.enqueue", task);
        return stop -> {
            guard.beforeSending(stop);
            return guard.afterSending(stop, Enqueued.of(call, request.run(stop).complete()));
        };
    }

    Job<Enqueued> enqueueInOrder(String queue, Object payload, Option... options) {
        Job<Enqueued> job = enqueue(queue, payload, options);
        Call call = new Call(transport, Map.of(), options);
        GroupOrder order = call.debounces() ? debounced : groups;
        Object name = call.arguments.getOrDefault(order.argument, "");
        return name.equals("") ? job : order.append(List.of(queue, name), job);
    }

    Job<List<String>> enqueueMany(String queue, List<?> payloads, Option... options) {
        Call call = new Call(transport, Map.of(), options);
        List<Json> tasks = payloads.stream().map(payload -> Json.of(Request.convertAll(describe(call, queue, payload)))).toList();
        String key = call.key;
        return stop -> {
            List<String> ids = new ArrayList<>();
            try {
                while (ids.size() < tasks.size()) {
                    call.key = key == null || ids.isEmpty() ? key : key + "#" + ids.size();
                    KeyGuard guard = new KeyGuard(transport, call, queue, tasks.get(ids.size()).get("payload"));
                    guard.beforeSending(stop);
                    send(stop, call, guard, queue, nextBatch(tasks.subList(ids.size(), tasks.size())), ids);
                }
            } catch (CoorddException e) {
                throw ids.isEmpty() ? e : new PartialEnqueueException(ids, e);
            }
            return ids;
        };
    }

    /** Encodes as many of the tasks as fit into one request. */
    private static List<String> nextBatch(List<Json> tasks) {
        List<String> items = new ArrayList<>();
        int size = 0;
        int dependencies = 0;
        for (Json task : tasks) {
            String item = task.toString();
            size += item.getBytes(UTF_8).length;
            dependencies += task.get("after").elements().size();
            if (!items.isEmpty() && (size > BATCH_BYTES || dependencies > BATCH_DEPENDENCIES || items.size() == BATCH_ITEMS)) {
                break;
            }
            items.add(item);
        }
        return items;
    }

    /** Halves a request that is too large, and adds the IDs of the enqueued tasks to the list. */
    private static void send(Signal stop, Call call, KeyGuard guard, String queue, List<String> items, List<String> ids) {
        try {
            String body = "[" + String.join(",", items) + "]";
            Reply reply = call.job("queue.enqueue_many", Map.of("queue", queue, "tasks", body)).run(stop);
            List<Json> tasks = reply.complete().get("tasks").elements();
            if (tasks.size() != items.size()) {
                throw new CoorddException(
                        "the node reported " + tasks.size() + " of the " + items.size() + " tasks that were sent");
            }
            guard.afterSending(stop, Enqueued.of(call, tasks.get(0)));
            tasks.forEach(task -> ids.add(task.text("id")));
        } catch (RefusedException e) {
            if (!e.hasCode("body_too_large") || items.size() == 1) {
                throw e;
            }
            String key = call.key;
            call.key = key == null ? null : key + "-a";
            send(stop, call, guard, queue, items.subList(0, items.size() / 2), ids);
            call.key = key == null ? null : key + "-b";
            send(stop, call, guard, queue, items.subList(items.size() / 2, items.size()), ids);
        }
    }

    Job<Boolean> cancel(String queue, String id, Option... options) {
        Job<Json> request = new Call(transport, Map.of("queue", queue, "id", id), options).job("queue.cancel");
        return stop -> {
            try {
                request.run(stop);
                return true;
            } catch (RefusedException e) {
                if (!e.hasCode("task_over")) {
                    throw e;
                }
                return false;
            }
        };
    }

    <R> Job<R> result(String queue, String id, Class<R> type) {
        long start = Clock.now();
        Pin pin = new Pin();
        Signal hasRead = new Signal();
        return stop -> {
            boolean first = !hasRead.fired(); // The first read does not wait, so that it learns the cluster.
            boolean waits = !first && resultWaits.tryEnter();
            Json task = poll(stop, Api.queueGetTask(queue, id), waits, pin);
            hasRead.fire();
            String state = task.text("state");
            if (task.flag("result_truncated")) {
                throw new CoorddException("task " + queue + "/" + id
                        + " is done, but its result is truncated; queue.get_task returns the stored part");
            } else if (state.equals("done")) {
                return Reply.convert(task.get("result"), type);
            } else if (List.of("dead", "cancelled", "expired").contains(state)) {
                throw new TaskFailedException(queue + "/" + id, state, Stream.of("cancel_reason", "error", "dead_reason")
                        .map(task::text).filter(reason -> !reason.isEmpty()).findFirst().orElse("no reason was given"));
            }
            long pause = Math.min(Clock.now() - start + 20 * Clock.MILLISECOND, 2 * Clock.SECOND);
            throw new Job.Postponed(new Signal(), waits || first ? 0 : Clock.between(pause / 2, pause));
        };
    }

    private Json poll(Signal stop, Api.QueueGetTaskArgs read, boolean waits, Pin pin) {
        try {
            Step step = waits ? read.maxWait(Transport.POLL_WAIT) : read;
            return transport.send(stop, Request.of(step.operationName(), step.arguments()).pinned(pin)).body();
        } catch (RefusedException e) {
            if (e.hasCode("task_not_found") && !e.getMessage().contains("retain_max")) {
                throw new RefusedException(e.status(), e.body(),
                        "; the queue's retain_done and retain_max limit how long a finished task is kept");
            }
            throw e;
        } finally {
            if (waits) {
                resultWaits.leave();
            }
        }
    }
}
