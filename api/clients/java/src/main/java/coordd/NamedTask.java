package coordd;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;

/**
 * Declares a task for its producers and workers, which may be written in different languages. It is immutable.
 *
 * @param <A> the arguments, usually a record
 * @param <R> the result
 */
public final class NamedTask<A, R> {
    private final String name;
    private final String queue;
    private final Class<A> argumentType;
    private final Class<R> resultType;
    private final Option[] defaults;

    /** A named task with the function that runs it, for {@link Client#serve}. */
    public static final class Handler {
        private final NamedTask<?, ?> task;
        private final TaskHandler<Json, ?> function;

        private Handler(NamedTask<?, ?> task, TaskHandler<Json, ?> function) {
            this.task = task;
            this.function = function;
        }

        /** Returns the queue from which the handler takes its tasks. */
        public String queue() {
            return task.queue;
        }
    }

    /** A schedule of a named task, for {@link Client#scheduleMany}. */
    public static final class Scheduled {
        final String name;
        final Operation<Api.Schedule> operation;
        final Option[] options;

        private Scheduled(String name, Operation<Api.Schedule> operation, Option... options) {
            this.name = name;
            this.operation = operation;
            this.options = options;
        }
    }

    private NamedTask(String name, String queue, Class<A> argumentType, Class<R> resultType, Option... defaults) {
        if (name.isEmpty() || queue.isEmpty()) {
            throw new IllegalArgumentException("the name and the queue of a task must not be empty");
        }
        this.name = name;
        this.queue = queue;
        this.argumentType = argumentType;
        this.resultType = resultType;
        this.defaults = defaults.clone();
    }

    /** Declares a task in the queue {@code default}. The options apply to each task, before those of the call. */
    public static <A, R> NamedTask<A, R> of(String name, Class<A> argumentType, Class<R> resultType, Option... options) {
        return new NamedTask<>(name, "default", argumentType, resultType, options);
    }

    /** Returns the same task in a different queue. */
    public NamedTask<A, R> inQueue(String newQueue) {
        return new NamedTask<>(name, newQueue, argumentType, resultType, defaults);
    }

    /** Adds one task and returns its ID. */
    public String enqueue(Client client, A arguments, Option... options) throws InterruptedException {
        return client.enqueue(queue, payload(arguments), with(options));
    }

    /** The asynchronous form of {@link #enqueue}. */
    public CompletableFuture<String> enqueueAsync(Client client, A arguments, Option... options) {
        return client.enqueueAsync(queue, payload(arguments), with(options));
    }

    /** Like {@link #enqueue}, but it also reports whether the task was deduplicated. */
    public Enqueued submit(Client client, A arguments, Option... options) throws InterruptedException {
        return client.jobs.block(client.producer.enqueue(queue, payload(arguments), with(options)));
    }

    /** The asynchronous form of {@link #submit}. */
    public CompletableFuture<Enqueued> submitAsync(Client client, A arguments, Option... options) {
        return client.jobs.start(client.producer.enqueueInOrder(queue, payload(arguments), with(options)));
    }

    /** Adds one task for each element, like {@link Client#enqueueMany}. */
    public List<String> enqueueMany(Client client, List<A> arguments, Option... options) throws InterruptedException {
        return client.enqueueMany(queue, arguments.stream().map(this::payload).toList(), with(options));
    }

    /** The asynchronous form of {@link #enqueueMany}. */
    public CompletableFuture<List<String>> enqueueManyAsync(Client client, List<A> arguments, Option... options) {
        return client.enqueueManyAsync(queue, arguments.stream().map(this::payload).toList(), with(options));
    }

    /** Waits for a task, like {@link Client#result}. */
    public R result(Client client, String id) throws InterruptedException {
        return client.result(queue, id, resultType);
    }

    /** The asynchronous form of {@link #result}. */
    public CompletableFuture<R> resultAsync(Client client, String id) {
        return client.resultAsync(queue, id, resultType);
    }

    /** Reads a task, which includes its state and progress. */
    public Api.Task status(Client client, String id) throws InterruptedException {
        return client.call(Api.queueGetTask(queue, id));
    }

    /** The asynchronous form of {@link #status}. */
    public CompletableFuture<Api.Task> statusAsync(Client client, String id) {
        return client.callAsync(Api.queueGetTask(queue, id));
    }

    /** Cancels a task, or asks its worker to stop. Returns false if the task has already finished. */
    public boolean cancel(Client client, String id, Option... options) throws InterruptedException {
        return client.jobs.block(client.producer.cancel(queue, id, options));
    }

    /** The asynchronous form of {@link #cancel}. */
    public CompletableFuture<Boolean> cancelAsync(Client client, String id, Option... options) {
        return client.jobs.start(client.producer.cancel(queue, id, options));
    }

    /**
     * Creates or replaces a schedule that enqueues this task. The options must include {@link Option#every} or
     * {@link Option#cron}. Repeating the call does not move the next run, so every instance can call it when it starts.
     */
    public Api.Schedule schedule(Client client, String schedule, A arguments, Option... options) throws InterruptedException {
        return client.call(schedulePut(schedule, arguments), with(options));
    }

    /** The asynchronous form of {@link #schedule}. */
    public CompletableFuture<Api.Schedule> scheduleAsync(Client client, String schedule, A arguments, Option... options) {
        return client.callAsync(schedulePut(schedule, arguments), with(options));
    }

    /** Takes the arguments of {@link #schedule}, and returns them for {@link Client#scheduleMany}. */
    public Scheduled scheduled(String schedule, A arguments, Option... options) {
        return new Scheduled(schedule, schedulePut(schedule, arguments), with(options));
    }

    private Operation<Api.Schedule> schedulePut(String schedule, A arguments) {
        return Api.schedulePut(schedule, queue).payload(payload(arguments));
    }

    /** Binds the function that runs this task. It finds the arguments in {@link Task#payload}. */
    public Handler handler(TaskHandler<A, R> function) {
        return new Handler(this, task -> function.handle(new Task<>(task.claim(), decode(task.payload().get("args")))));
    }

    @SuppressWarnings("unchecked") // Class.cast rejects the classes of primitive types.
    private A decode(Json arguments) {
        try {
            if (arguments.isNull() && argumentType.isRecord() && Stream.of(argumentType.getRecordComponents())
                    .anyMatch(component -> component.getType().isPrimitive())) {
                throw new IllegalArgumentException("args is missing or null");
            }
            return (A) Codec.STRICT.decode(arguments.tree, argumentType);
        } catch (IllegalArgumentException e) {
            throw new CoorddException("the arguments of \"" + name + "\" cannot be decoded: " + e.getMessage());
        }
    }

    private Object payload(A arguments) {
        record Payload(String task, Object args) {}

        return new Payload(name, arguments);
    }

    private Option[] with(Option... options) {
        return Stream.of(defaults, options, new Option[] {Option.NAMED}).flatMap(Stream::of).toArray(Option[]::new);
    }

    /** A task that this worker cannot decode is retried, because another worker may understand it. */
    static TaskHandler<Json, Object> dispatcher(Handler... handlers) {
        Map<String, Handler> byName = new HashMap<>();
        for (Handler handler : handlers) {
            if (byName.put(handler.task.name, handler) != null) {
                throw new IllegalArgumentException("the task \"" + handler.task.name + "\" has two handlers");
            }
        }
        if (byName.isEmpty()) {
            throw new IllegalArgumentException("a worker needs at least one handler");
        }
        return task -> {
            String name = task.payload().text("task");
            if (name.isEmpty()) {
                throw new CoorddException("the payload is not a named task of the form {\"task\": NAME, \"args\": ARGUMENTS}");
            } else if (!byName.containsKey(name)) {
                throw new CoorddException("unknown task \"" + name + '"');
            }
            return byName.get(name).function.handle(task);
        };
    }
}
