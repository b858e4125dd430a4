package coordd;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * A client of a coordd cluster. It renews grants, retries safely and fails over between nodes. Create one, share it between
 * threads, and close it before the program exits.
 *
 * <p>Interrupting a blocking call, or cancelling the future of its asynchronous form, leaves nothing held. An interrupted write
 * that may have been executed has an {@link UnknownOutcomeException} as the cause of its InterruptedException.
 */
public final class Client implements AutoCloseable {
    final Map<ThreadLock.Key, ThreadLock.Hold> threadHolds = new ConcurrentHashMap<>();
    final Jobs jobs;
    final Producer producer;

    private final Transport transport;
    private final Keeper keeper;
    private final Keys keys;
    private final List<Middleware> middleware;

    Client(Transport transport, List<Middleware> middleware) {
        this.transport = transport;
        this.middleware = middleware;
        jobs = transport.jobs;
        keeper = new Keeper(transport);
        keys = new Keys(transport);
        producer = new Producer(transport, middleware);
    }

    /** Returns a client that is configured by the environment variables. It does not connect yet. */
    public static Client create() {
        return builder().build();
    }

    /** Returns a builder whose defaults are the environment variables. */
    public static ClientBuilder builder() {
        return new ClientBuilder();
    }

    /** Waits for an exclusive lock, and renews it until it is closed. */
    public HeldLock lock(String name) throws InterruptedException {
        return lock(name, LockOptions.exclusive());
    }

    /** Acquires a lock, and renews it until it is closed. It throws {@link HeldException} if its wait ends first. */
    public HeldLock lock(String name, LockOptions options) throws InterruptedException {
        return jobs.block(lockJob(Kind.LOCK, name, options.with("name", name)));
    }

    /** Acquires all of the locks or none. */
    public HeldLock lock(List<String> names, LockOptions options) throws InterruptedException {
        return jobs.block(lockJob(Kind.LOCK_SET, String.join(", ", names), options.with("names", names)));
    }

    /** The asynchronous form of {@link #lock(String)}. */
    public CompletableFuture<HeldLock> lockAsync(String name) {
        return lockAsync(name, LockOptions.exclusive());
    }

    /** The asynchronous form of {@link #lock(String, LockOptions)}. */
    public CompletableFuture<HeldLock> lockAsync(String name, LockOptions options) {
        return jobs.start(lockJob(Kind.LOCK, name, options.with("name", name)));
    }

    /** The asynchronous form of {@link #lock(List, LockOptions)}. */
    public CompletableFuture<HeldLock> lockAsync(List<String> names, LockOptions options) {
        return jobs.start(lockJob(Kind.LOCK_SET, String.join(", ", names), options.with("names", names)));
    }

    /** Like {@link #lock(String, LockOptions)}, but the retries also end after the limit. */
    HeldLock lockWithin(long limit, String name, LockOptions options) throws InterruptedException {
        Map<String, Object> arguments = options.with("name", name).withDefaults("owner", Identity.PROCESS);
        return jobs.block(new Acquisition(keeper, Kind.LOCK, name, arguments).within(limit).map(HeldLock::new));
    }

    private Job<HeldLock> lockJob(Kind kind, String name, LockOptions options) {
        return new Acquisition(keeper, kind, name, options.withDefaults("owner", Identity.PROCESS)).map(HeldLock::new);
    }

    /** Creates a lease for several locks and keys, which stay for the TTL if this process dies. */
    public Session session(Duration ttl) throws InterruptedException {
        return session(ttl, Identity.PROCESS);
    }

    /** Creates a session with the name that other clients see. */
    public Session session(Duration ttl, String owner) throws InterruptedException {
        return jobs.block(sessionJob(ttl, owner));
    }

    /** The asynchronous form of {@link #session(Duration)}. */
    public CompletableFuture<Session> sessionAsync(Duration ttl) {
        return sessionAsync(ttl, Identity.PROCESS);
    }

    /** The asynchronous form of {@link #session(Duration, String)}. */
    public CompletableFuture<Session> sessionAsync(Duration ttl, String owner) {
        return jobs.start(sessionJob(ttl, owner));
    }

    private Job<Session> sessionJob(Duration ttl, String owner) {
        return new Acquisition(keeper, Kind.SESSION, "session", Map.of("ttl", ttl, "owner", owner)).map(Session::new);
    }

    /** Waits for one leadership term, and renews it until it is closed. */
    public Term campaign(String name, LeadOptions options) throws InterruptedException {
        return jobs.block(new Candidate(keeper, name, options).campaign());
    }

    /** The asynchronous form of {@link #campaign}. */
    public CompletableFuture<Term> campaignAsync(String name, LeadOptions options) {
        return jobs.start(new Candidate(keeper, name, options).campaign());
    }

    /**
     * Runs the work in each leadership term. Its thread is interrupted when the term may be lost, and when the candidate is
     * stopped. After a stop, the term is renewed until the work returns.
     *
     * <p>The candidate campaigns again after a lost term, when the work returns after a request to yield, and while the cluster
     * is unreachable. Otherwise it resigns and ends with the work.
     */
    @SuppressWarnings("overloads")
    public Running lead(String name, LeadOptions options, Callback<Term> work) {
        Candidate candidate = new Candidate(keeper, name, options);
        return new Running(transport, "the candidate of " + name, stop -> candidate.lead(stop, work));
    }

    /**
     * Like {@link #lead(String, LeadOptions, Callback)}. If the work returns a future, the term lasts until that has completed.
     * Stopping the candidate then asks the work to yield, and a loss cancels the future.
     */
    @SuppressWarnings("overloads")
    public Running lead(String name, LeadOptions options, GrantFunction<Term> work) {
        return lead(name, options, (Callback<Term>) work);
    }

    /** Like {@link #lead(String, LeadOptions, GrantFunction)}, for work that always returns a future. */
    public Running leadAsync(String name, LeadOptions options, LeaderFunction work) {
        return lead(name, options, work::apply);
    }

    /**
     * Runs the work in this thread unless it is already done, and returns whether it ran. While another host runs it, this
     * method waits, and takes over if that run fails. The thread is interrupted when the grant may be lost. The work counts as
     * done when it returns without an interruption.
     *
     * @throws Exception what the work has thrown, or an InterruptedException
     */
    @SuppressWarnings("overloads")
    public boolean once(String name, OnceOptions options, Callback<Grant> work) throws Exception {
        return new Once(keeper, name, options, work).run();
    }

    /**
     * Like {@link #once(String, OnceOptions, Callback)}. If the work returns a future, this method waits for its completion.
     * An interruption then asks the work to yield, and a loss cancels the future.
     *
     * @throws Exception what the work has thrown, or an InterruptedException
     */
    @SuppressWarnings("overloads")
    public boolean once(String name, OnceOptions options, GrantFunction<Grant> work) throws Exception {
        return once(name, options, (Callback<Grant>) work);
    }

    /** The asynchronous form of {@link #once(String, OnceOptions, GrantFunction)}. Cancelling it asks the work to yield. */
    public CompletableFuture<Boolean> onceAsync(String name, OnceOptions options, Function<Grant, CompletionStage<?>> work) {
        return new Once(keeper, name, options, (GrantFunction<Grant>) work::apply).start();
    }

    /** Joins a group, and sends heartbeats until the member is closed. */
    public Member join(String group, String id, MemberOptions options) throws InterruptedException {
        return jobs.block(new Member(keeper, group, id, options)::start);
    }

    /** The asynchronous form of {@link #join}. */
    public CompletableFuture<Member> joinAsync(String group, String id, MemberOptions options) {
        return jobs.start(new Member(keeper, group, id, options)::start);
    }

    /** Returns a watched list of the members that should receive traffic. Create it once, and share it. */
    public Discovery discover(String group) throws InterruptedException {
        return discover(group, DiscoverOptions.all());
    }

    /** Like {@link #discover(String)}, for the members that have a tag or a version. */
    public Discovery discover(String group, DiscoverOptions options) throws InterruptedException {
        return jobs.block(new Discovery(transport, group, options)::start);
    }

    /** The asynchronous form of {@link #discover(String)}. */
    public CompletableFuture<Discovery> discoverAsync(String group) {
        return discoverAsync(group, DiscoverOptions.all());
    }

    /** The asynchronous form of {@link #discover(String, DiscoverOptions)}. */
    public CompletableFuture<Discovery> discoverAsync(String group, DiscoverOptions options) {
        return jobs.start(new Discovery(transport, group, options)::start);
    }

    /**
     * Delivers each revision in order, without gaps or repeats, and reconnects by itself. An exception ends the watch.
     * Closing the watch interrupts the callback.
     *
     * <p>Without {@code since} or {@code initial}, this method waits until a node has fixed the starting revision, so the watch
     * sees every later write. If each node fails or the thread is interrupted, the first delivery is a reset.
     */
    public Running watch(WatchOptions options, Callback<Changes> apply) {
        return new Watch(transport, options, apply).start();
    }

    /** Reads a key. */
    public Optional<Entry> get(String key, Option... options) throws InterruptedException {
        return jobs.block(keys.get(key, options));
    }

    /** The asynchronous form of {@link #get}. */
    public CompletableFuture<Optional<Entry>> getAsync(String key, Option... options) {
        return jobs.start(keys.get(key, options));
    }

    /** Returns all keys with the prefix, in order and as of one revision. */
    public List<Entry> entries(String prefix, Option... options) throws InterruptedException {
        return jobs.block(keys.entries(prefix, options));
    }

    /** The asynchronous form of {@link #entries}. */
    public CompletableFuture<List<Entry>> entriesAsync(String prefix, Option... options) {
        return jobs.start(keys.entries(prefix, options));
    }

    /** Sets a key, and returns its new revision. */
    public long put(String key, String value, Option... options) throws InterruptedException {
        return jobs.block(keys.put(Map.of("key", key, "value", value), options));
    }

    /** Sets a key to a binary value, and returns its new revision. */
    public long put(String key, byte[] value, Option... options) throws InterruptedException {
        return jobs.block(keys.put(Map.of("key", key, "value", value), options));
    }

    /** The asynchronous form of {@link #put(String, String, Option...)}. */
    public CompletableFuture<Long> putAsync(String key, String value, Option... options) {
        return jobs.start(keys.put(Map.of("key", key, "value", value), options));
    }

    /** The asynchronous form of {@link #put(String, byte[], Option...)}. */
    public CompletableFuture<Long> putAsync(String key, byte[] value, Option... options) {
        return jobs.start(keys.put(Map.of("key", key, "value", value), options));
    }

    /** Removes a key, and returns whether it existed. */
    public boolean delete(String key, Option... options) throws InterruptedException {
        return jobs.block(keys.delete(key, options));
    }

    /** The asynchronous form of {@link #delete}. */
    public CompletableFuture<Boolean> deleteAsync(String key, Option... options) {
        return jobs.start(keys.delete(key, options));
    }

    /** Adds a task whose payload {@link Json#of} can convert, and returns its ID. */
    public String enqueue(String queue, Object payload, Option... options) throws InterruptedException {
        return jobs.block(producer.enqueue(queue, payload, options)).id();
    }

    /** The asynchronous form of {@link #enqueue}. Up to 64 pending calls for one task group keep their order. */
    public CompletableFuture<String> enqueueAsync(String queue, Object payload, Option... options) {
        return jobs.start(producer.enqueueInOrder(queue, payload, options).map(Enqueued::id));
    }

    /**
     * Adds one task for each payload, and returns their IDs in order. It sends atomic batches of up to 1,000 tasks and 1 MB.
     * It halves a batch that is too large for a proxy. With {@link Option#idempotencyKey}, the whole call is safe to repeat.
     *
     * @throws PartialEnqueueException if a batch other than the first one fails
     */
    public List<String> enqueueMany(String queue, List<?> payloads, Option... options) throws InterruptedException {
        return jobs.block(producer.enqueueMany(queue, payloads, options));
    }

    /** The asynchronous form of {@link #enqueueMany}. */
    public CompletableFuture<List<String>> enqueueManyAsync(String queue, List<?> payloads, Option... options) {
        return jobs.start(producer.enqueueMany(queue, payloads, options));
    }

    /** Creates or replaces schedules in few requests. If one fails, this throws its error after it has stored the others. */
    public List<Api.Schedule> scheduleMany(List<NamedTask.Scheduled> schedules) throws InterruptedException {
        return jobs.blockAll(scheduleJobs(schedules));
    }

    /** The asynchronous form of {@link #scheduleMany}. */
    public CompletableFuture<List<Api.Schedule>> scheduleManyAsync(List<NamedTask.Scheduled> schedules) {
        return jobs.startAll(scheduleJobs(schedules));
    }

    /** The jobs share batches when they run concurrently. */
    private List<Job<Api.Schedule>> scheduleJobs(List<NamedTask.Scheduled> schedules) {
        Map<String, Job<Api.Schedule>> calls = new LinkedHashMap<>();
        for (NamedTask.Scheduled each : schedules) {
            if (calls.put(each.name, scheduleJob(each)) != null) {
                throw new IllegalArgumentException("the schedule " + Json.of(each.name) + " is declared twice");
            }
        }
        return List.copyOf(calls.values());
    }

    private Job<Api.Schedule> scheduleJob(NamedTask.Scheduled schedule) {
        Job<Api.Schedule> job = callJob(schedule.operation, schedule.options);
        return stop -> {
            try {
                return job.run(stop);
            } catch (RefusedException e) {
                throw new RefusedException(e.status(), e.body(), " in the schedule " + Json.of(schedule.name));
            }
        };
    }

    /** Waits until a task has finished, and returns its result or throws {@link TaskFailedException}. */
    public <R> R result(String queue, String id, Class<R> type) throws InterruptedException {
        return jobs.block(producer.result(queue, id, type));
    }

    /** The asynchronous form of {@link #result}. */
    public <R> CompletableFuture<R> resultAsync(String queue, String id, Class<R> type) {
        return jobs.start(producer.result(queue, id, type));
    }

    /**
     * Runs the handler for each task of the queue. When the worker is stopped, it asks its handlers to yield and waits for the
     * grace period. It then interrupts the remaining handlers, and releases the tasks of those that return.
     */
    public <T> Running work(String queue, Class<T> type, WorkOptions options, TaskHandler<T, ?> handler) {
        return startWorker(List.of(queue), options, task -> handler.handle(new Task<>(task.claim(), task.payload().as(type))));
    }

    /** Runs one worker for named tasks. Their queues take turns and share the concurrency. It stops like {@link #work}. */
    public Running serve(WorkOptions options, NamedTask.Handler... handlers) {
        List<String> queues = Stream.of(handlers).map(NamedTask.Handler::queue).distinct().toList();
        return startWorker(queues, options, NamedTask.dispatcher(handlers));
    }

    private Running startWorker(List<String> queues, WorkOptions options, TaskHandler<Json, ?> handler) {
        TaskErrors errors = new TaskErrors();
        return new Running(transport, "the worker of " + String.join(", ", queues), errors,
                stop -> new Worker(keeper, stop, queues, options, errors, task -> handle(0, task, handler)).run());
    }

    private Object handle(int layer, Task<Json> task, TaskHandler<Json, ?> handler) throws Exception {
        if (layer < middleware.size()) {
            return middleware.get(layer).handle(task, () -> handle(layer + 1, task, handler));
        }
        return Deferred.await(handler.handle(task), task.claim());
    }

    /**
     * Executes any operation of {@link Api}, including a transaction. It does not renew what it acquires.
     * The result is null if the response has no content, as after a long poll without a change.
     */
    public <R> R call(Operation<R> operation, Option... options) throws InterruptedException {
        return jobs.block(callJob(operation, options));
    }

    /** The asynchronous form of {@link #call}. */
    public <R> CompletableFuture<R> callAsync(Operation<R> operation, Option... options) {
        return jobs.start(callJob(operation, options));
    }

    private <R> Job<R> callJob(Operation<R> operation, Option... options) {
        return new Call(transport, operation.arguments(), options).job(operation.operationName())
                .map(json -> json.isNull() ? null : Reply.convert(json, operation.resultType()));
    }

    /** Renews all grants now, so that a test need not wait for their signals. */
    public void renewAll() throws InterruptedException {
        jobs.block(this::renewEach);
    }

    /** The asynchronous form of {@link #renewAll}. */
    public CompletableFuture<Void> renewAllAsync() {
        return jobs.start(this::renewEach);
    }

    private Void renewEach(Signal stop) {
        keeper.all().forEach(tenure -> keeper.renew(stop, tenure, transport.timeout));
        return null;
    }

    /**
     * Ends running calls, signals the loss of all grants, gives pending releases 5 seconds, and closes the connections.
     * It does not release grants, because their work may still be running.
     */
    @Override
    public void close() {
        jobs.closed.fire();
        keeper.close();
        jobs.drain();
        transport.closeIdle();
    }
}
