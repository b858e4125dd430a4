package coordd;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/** Claims tasks, runs their handlers and reports the results. Its state belongs to one thread, to which others post events. */
final class Worker {
    private static final int BATCH_ITEMS = 256;
    private static final long HUNG_LIMIT = 5 * Clock.SECOND;
    /** How long handlers have to react to their interruption before their tasks are released. */
    private static final long SIGNAL_GRACE = Clock.SECOND;
    /** How long after the grace period a stopping worker still reports and releases tasks. */
    private static final long REPORT_GRACE = 3 * Clock.SECOND;
    private static final long IDLE_PAUSE_MAX = 250 * Clock.MILLISECOND;

    private final Keeper keeper;
    private final Threads threads;
    private final WorkOptions options;
    private final TaskHandler<Json, ?> handler;
    private final List<Source> sources;
    private final BlockingQueue<Runnable> events = new LinkedBlockingQueue<>();
    private final Set<Tenure> running = new HashSet<>();
    private final Signal stopping;
    /** It fires when a stopping worker gives up its reports and releases. */
    private final Signal abandoned;
    /** The source that gets the next free slots. */
    private int turn;
    /** The slots for which a claim is in flight. */
    private int reserved;
    private int releasing;
    private CoorddException error;

    /** One queue of the worker. */
    private static final class Source {
        final String queue;
        final Deque<Report> reports = new ArrayDeque<>();
        boolean polling;
        boolean reporting;
        /** The latest claim has found no task, and the queue has shown none since. */
        boolean empty;
        int emptyClaims;

        Source(String queue) {
            this.queue = queue;
        }
    }

    Worker(Keeper keeper, Signal stopping, List<String> queues, WorkOptions options, TaskHandler<Json, ?> handler) {
        this.keeper = keeper;
        this.stopping = stopping;
        this.options = options;
        this.handler = handler;
        threads = keeper.transport.threads;
        sources = queues.stream().map(Source::new).toList();
        abandoned = Signal.childOf(keeper.jobs.aborted);
    }

    void run() throws InterruptedException {
        Runnable wake = () -> events.add(() -> {});
        stopping.listen(wake);
        abandoned.listen(keeper.jobs.closed.listen(wake));
        try {
            serveWhile(() -> !stopping.fired(), Clock.NEVER);
            shutDown();
        } finally {
            abandoned.fire();
        }
        if (error != null) {
            throw error;
        }
    }

    private void shutDown() throws InterruptedException {
        abandoned.listen(threads.after(options.grace + REPORT_GRACE, abandoned::fire));
        running.forEach(task -> task.yielded.fire());
        serveWhile(() -> !running.isEmpty() && !keeper.jobs.closed.fired(), options.grace);
        running.forEach(task -> task.lose("the worker is stopping", ""));
        serveWhile(() -> !running.isEmpty(), SIGNAL_GRACE);
        for (Tenure task : running) {
            Log.warn("the handler of " + task.name + " ignores its interruption; releasing its task");
            release(() -> Release.send(abandoned, task));
        }
        running.clear();
        serveWhile(() -> releasing > 0 || sources.stream().anyMatch(source -> source.polling || source.reporting), Clock.NEVER);
    }

    private void serveWhile(BooleanSupplier condition, long limit) throws InterruptedException {
        long end = Clock.now() + limit;
        for (dispatch(); condition.getAsBoolean() && Clock.now() < end; dispatch()) {
            for (Runnable event = events.poll(end - Clock.now(), TimeUnit.NANOSECONDS); event != null; event = events.poll()) {
                event.run();
            }
        }
    }

    private void inBackground(Runnable action, Runnable afterwards) {
        threads.execute(() -> {
            try {
                action.run();
            } finally {
                events.add(afterwards);
            }
        });
    }

    /** With a single queue, a report carries a claim that does not wait, and a claim that waits runs concurrently. */
    private void dispatch() {
        for (Source source : sources) {
            if (!source.reporting && !source.reports.isEmpty()) {
                report(source);
            }
        }
        Source first = sources.get(0);
        if (sources.size() > 1) {
            pollInTurn();
        } else if (!first.reporting && !first.polling && freeSlots() > 0) {
            poll(first, Transport.POLL_WAIT);
        }
    }

    /** These claims do not wait, because an idle queue would then keep slots from a busy one. */
    private void pollInTurn() {
        for (Source source : sources) {
            if (source.empty && !source.polling && !stopping.fired()) {
                // A rate limit can hold back tasks that are ready, so the pause grows with each claim that gets nothing.
                long pause = Clock.MILLISECOND << source.emptyClaims;
                source.polling = true;
                source.empty = false;
                inBackground(() -> awaitBacklog(source.queue, pause), () -> source.polling = false);
            }
        }
        for (int i = 0; i < sources.size() && freeSlots() > 0; i++) {
            Source source = sources.get(turn);
            turn = (turn + 1) % sources.size();
            if (!source.polling) {
                source.empty = true;
                source.emptyClaims = Math.min(source.emptyClaims + 1, 8);
                poll(source, Duration.ZERO);
            }
        }
    }

    /** Returns when a claim is worth trying. That includes errors, because a worker may be allowed to claim but not to read. */
    private void awaitBacklog(String name, long firstPause) {
        Map<String, Object> arguments = Map.of("queue", name);
        for (long pause = firstPause; stopping.sleep(pause); pause = Math.min(2 * pause, IDLE_PAUSE_MAX)) {
            long revision = 0;
            try {
                Json queue = keeper.transport.send(stopping, Request.of("queue.get", arguments)).body();
                if (queue.isNull() || queue.number("ready") > 0 && !queue.flag("paused")) {
                    return;
                }
                revision = queue.number("revision");
            } catch (CoorddException e) {
                if (!e.hasCode("queue_not_found")) {
                    return;
                }
            }
            arguments = Map.of("queue", name, "since", revision, "wait", Transport.POLL_WAIT);
        }
    }

    private int freeSlots() {
        return stopping.fired() ? 0 : Math.min(options.concurrency - running.size() - reserved - releasing, BATCH_ITEMS);
    }

    private void poll(Source source, Duration wait) {
        int slots = freeSlots();
        Map<String, Object> arguments = options.arguments();
        arguments.putAll(Map.of("queue", source.queue, "max", slots, "wait", wait));
        if (slots > 0) {
            source.polling = true;
            exchange(stopping, source, Request.of("queue.claim", arguments), slots, failure -> {
                source.polling = false;
                stopIfRejected(failure);
            });
        }
    }

    private void report(Source source) {
        List<Report> batch = new ArrayList<>(List.of(source.reports.remove()));
        boolean alone = batch.get(0).alone;
        int size = batch.get(0).size;
        while (!alone && !source.reports.isEmpty() && !source.reports.peek().alone && batch.size() < BATCH_ITEMS
                && size < Producer.BATCH_BYTES) {
            size += source.reports.peek().size;
            batch.add(source.reports.remove());
        }
        Map<String, Object> arguments = new LinkedHashMap<>(batch.stream().collect(Collectors.groupingBy(
                report -> report.done ? "done" : "failed", Collectors.mapping(report -> report.item, Collectors.toList()))));
        arguments.put("queue", source.queue);
        int slots = alone || sources.size() > 1 ? 0 : freeSlots();
        if (slots > 0) {
            arguments.put("claim", options.with("max", slots));
        }
        source.reporting = true;
        exchange(abandoned, source, Request.of("queue.next", arguments), slots, failure -> {
            source.reporting = false;
            if (failure != null) {
                batch.forEach(report -> reportAgain(source, report, failure));
            }
        });
    }

    /** A report that the node rejects affects only its own task. */
    private void reportAgain(Source source, Report report, CoorddException failure) {
        boolean invalid = failure.hasStatus(400, 413, 422);
        if (!invalid) {
            stopIfRejected(failure);
        }
        if (invalid ? !report.alone : !stopping.fired() && Clock.now() < report.tenure.expiresAt) {
            report.alone |= invalid;
            source.reports.add(report);
        } else if (invalid && report.done) {
            source.reports.add(Report.unstorable(report.tenure, failure.getMessage()));
        } else {
            Log.warn("could not report the task " + report.tenure.name + ", whose claim expires", failure);
        }
    }

    private void stopIfRejected(CoorddException failure) {
        if (failure != null && !failure.isUnreachable() && error == null) {
            error = failure;
            stopping.fire();
        }
    }

    /** Sends a request that may claim tasks, starts their handlers, and then passes the error or null to {@code done}. */
    private void exchange(Signal stop, Source source, Request request, int slots, Consumer<CoorddException> done) {
        Delivery delivery = new Delivery(keeper, source.queue, request);
        reserved += slots;
        inBackground(() -> {
            delivery.fetch(stop);
            if (delivery.error != null && delivery.error.isUnreachable() && stopping.sleep(IDLE_PAUSE_MAX)) {
                Log.warn("a worker of " + source.queue + " cannot reach the cluster and keeps trying", delivery.error);
            }
        }, () -> {
            reserved -= slots;
            if (!delivery.tasks.isEmpty() && !stopping.fired()) {
                source.empty = false;
                source.emptyClaims = 0;
                delivery.tasks.forEach(task -> start(source, task));
            } else if (!delivery.lease.isEmpty() || slots > 0 && delivery.error != null && request.doubtful()) {
                undo(delivery);
            }
            done.accept(delivery.error);
        });
    }

    /** A stopping worker briefly waits for the undo, because repeating a claim can take another task. */
    private void undo(Delivery delivery) {
        Signal undone = new Signal();
        keeper.jobs.later(() -> {
            delivery.undo();
            undone.fire();
        });
        if (stopping.fired()) {
            release(() -> abandoned.await(undone, REPORT_GRACE));
        }
    }

    /** The task occupies its slot until it is back in the queue. */
    private void release(Runnable send) {
        releasing++;
        inBackground(send, () -> releasing--);
    }

    private void start(Source source, Tenure task) {
        Grant claim = new Grant(task);
        claim.lost.listen(() -> threads.after(HUNG_LIMIT, () -> events.add(() -> checkHung(task))));
        running.add(task);
        threads.forCaller().execute(() -> {
            keeper.keep(task);
            Runnable sequel = attempt(source, claim);
            events.add(() -> {
                if (running.remove(task)) { // Otherwise the worker has given up on this handler.
                    sequel.run();
                }
            });
        });
    }

    /** Runs the handler, and returns what the worker's thread has to do afterwards. */
    private Runnable attempt(Source source, Grant claim) {
        Tenure task = claim.tenure();
        Object result = null;
        Throwable failure = null;
        try {
            Running.HANDLING.set(stopping);
            claim.interruptOnLoss();
            claim.check();
            result = handler.handle(new Task<>(claim, task.data.get("payload")));
        } catch (Exception | Error e) {
            failure = e;
        }
        Running.HANDLING.remove();
        boolean closedByHandler = !claim.markClosed();
        Thread.interrupted();
        if (!task.finish()) { // The handler may have skipped part of its work, so its result does not count.
            failure = task.lost();
            if (!task.loss.reason().equals(Delivery.TIMED_OUT)) {
                Log.warn("the outcome of a task is discarded", failure);
                boolean gone = closedByHandler || !task.loss.code().isEmpty();
                return gone ? () -> {} : () -> release(() -> Release.send(abandoned, task));
            }
        }
        AttemptException choice = AttemptException.within(failure);
        if (choice != null && choice.releases) {
            return () -> release(() -> putBack(task, choice.delay));
        }
        Report report = failure == null ? Report.success(task, result) : Report.failure(task, failure);
        return () -> source.reports.add(report);
    }

    private void putBack(Tenure task, Duration delay) {
        Request request = Request.of(task.kind.release, task.identity(delay.isZero() ? Map.of() : Map.of("delay", delay)));
        try {
            keeper.transport.send(abandoned, request.as(Request.Priority.FINISHING));
        } catch (CoorddException e) {
            Log.warn("could not release the task " + task.name + ", whose claim expires by itself", e);
        }
    }

    private void checkHung(Tenure task) {
        if (running.contains(task)) {
            String problem = "the handler of " + task.name + " ignores its stop signal";
            Log.warn(problem + " (onHung: " + options.onHung + ")");
            if (options.onHung != WorkOptions.OnHung.WAIT) {
                running.remove(task);
            }
            if (options.onHung == WorkOptions.OnHung.STOP) {
                stopIfRejected(new CoorddException("the worker has stopped, because " + problem));
            }
        }
    }
}
