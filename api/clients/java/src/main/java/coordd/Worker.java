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
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/** Claims tasks, runs their handlers and reports the results. Its state belongs to one thread, to which others post events. */
final class Worker {
    private static final int BATCH_ITEMS = 256;
    private static final long HUNG_LIMIT = 5 * Clock.SECOND;
    /** How long handlers have to react to their interruption before the worker gives up on them. */
    private static final long SIGNAL_GRACE = Clock.SECOND;
    /** How long after the grace period a stopping worker still reports and releases tasks. */
    private static final long REPORT_GRACE = 3 * Clock.SECOND;
    private static final String STORAGE_FULL = "storage_full";
    private static final long OUTAGE_PAUSE = 250 * Clock.MILLISECOND;
    private static final String STOPPING = "the worker is stopping";

    private final Keeper keeper;
    private final Threads threads;
    private final WorkOptions options;
    private final TaskHandler<Json, ?> handler;
    private final TaskErrors errors;
    private final ClaimPlan claims;
    /** The unsent reports of each queue. */
    private final Map<Object, Deque<Report>> reports = new LinkedHashMap<>();
    /** The queues for which a report is in flight. */
    private final Set<Object> reporting = new HashSet<>();
    private final BlockingQueue<Runnable> events = new LinkedBlockingQueue<>();
    private final Set<Tenure> running = new HashSet<>();
    /** Those running tasks whose handlers have not returned. The threads of the handlers also change this set. */
    private final Set<Tenure> handling = ConcurrentHashMap.newKeySet();
    private final Signal stopping;
    /** It fires when a stopping worker gives up its reports and releases. */
    private final Signal abandoned;
    private final ReportPace pace = new ReportPace();
    /** A claim is waiting. If it belongs to a report, that does not count in {@link #reporting}. */
    private boolean polling;
    /** The slots for which a claim is in flight. */
    private int reserved;
    private int releasing;
    private CoorddException error;

    Worker(Keeper keeper, Signal stopping, List<String> queues, WorkOptions options, TaskErrors errors,
            TaskHandler<Json, ?> handler) {
        this.keeper = keeper;
        this.stopping = stopping;
        this.options = options;
        this.errors = errors;
        this.handler = handler;
        threads = keeper.transport.threads;
        claims = new ClaimPlan(queues);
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
        running.forEach(task -> task.lose(STOPPING, ""));
        serveWhile(() -> !running.isEmpty(), SIGNAL_GRACE);
        for (Tenure task : List.copyOf(running)) {
            if (giveUp(task)) {
                Log.warn("the handler of " + task.name + " ignores its interruption; its claim expires unless it returns");
            }
        }
        serveWhile(() -> !running.isEmpty() || releasing > 0 || polling || !reporting.isEmpty(), Clock.NEVER);
    }

    /** Frees the slot of a task, unless its handler has just returned. */
    private boolean giveUp(Tenure task) {
        return handling.remove(task) && running.remove(task);
    }

    private void serveWhile(BooleanSupplier condition, long limit) throws InterruptedException {
        long end = Clock.now() + limit;
        for (long pause = dispatch(); condition.getAsBoolean() && Clock.now() < end; pause = dispatch()) {
            pause = Math.min(pause, end - Clock.now());
            for (Runnable event = events.poll(pause, TimeUnit.NANOSECONDS); event != null; event = events.poll()) {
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

    /** A report carries a claim, and only one claim waits at a time. Returns how soon this must be called again. */
    private long dispatch() {
        long left = pace.gatherTime(running.size());
        if (left > 0 && !stopping.fired()) {
            return left;
        }
        reports.forEach((queue, pending) -> {
            if (!pending.isEmpty() && !reporting.contains(queue)) {
                report(queue, pending);
            }
        });
        int slots = freeSlots();
        if (slots > 0 && !polling && (reporting.isEmpty() || !claims.withReports())) {
            Crowd crowd = keeper.transport.crowd;
            Request claim = claims.next(options.with("max", slots), crowd.claimWait(keeper.transport.nodes().size()));
            claim.idleClaim = claim.wait >= Crowd.CLAIM_WAIT;
            awaitTasks(stopping, claim, slots, delivery -> {
                if (!crowd.excusesClaim(claim.wait, delivery.error)) {
                    stopIfRejected(claims.observe(delivery));
                }
            });
        }
        return Clock.NEVER;
    }

    /** {@link #exchange} for the one claim that waits. */
    private void awaitTasks(Signal stop, Request request, int slots, Consumer<Delivery> done) {
        long sent = Clock.now();
        polling = true;
        exchange(stop, request, slots, delivery -> {
            polling = false;
            pace.waited(sent, !delivery.tasks.isEmpty());
            done.accept(delivery);
        });
    }

    private int freeSlots() {
        return stopping.fired() ? 0 : Math.min(options.concurrency - running.size() - reserved - releasing, BATCH_ITEMS);
    }

    private void addReport(Report report) {
        reports.computeIfAbsent(report.tenure.arguments.get("queue"), queue -> new ArrayDeque<>()).add(report);
    }

    private void report(Object queue, Deque<Report> pending) {
        List<Report> batch = new ArrayList<>(List.of(pending.remove()));
        boolean alone = batch.get(0).alone;
        int size = batch.get(0).size;
        while (!pending.isEmpty() && pending.peek().maySendWith(batch.get(0)) && batch.size() < BATCH_ITEMS
                && size < Producer.BATCH_BYTES) {
            size += pending.peek().size;
            batch.add(pending.remove());
        }
        Map<String, Object> arguments = new LinkedHashMap<>(batch.stream().collect(Collectors.groupingBy(
                report -> report.done ? "done" : "failed", Collectors.mapping(report -> report.item, Collectors.toList()))));
        arguments.put("queue", queue);
        int slots = alone || !claims.withReports() ? 0 : freeSlots();
        if (slots > 0) {
            arguments.put("claim", claims.fromAll(options.with("max", slots)));
        }
        Request request = Request.of("queue.next", arguments).pinned(batch.get(0).tenure.pin);
        if (slots > 0 && !polling && pending.isEmpty() && claims.queues.size() == 1 && pace.expectsTasks()) {
            request.briefWait = ReportPace.WAIT;
            awaitTasks(abandoned, request, slots, delivery -> reported(queue, batch, delivery.error));
            return;
        }
        reporting.add(queue);
        exchange(abandoned, request, slots, delivery -> {
            reporting.remove(queue);
            reported(queue, batch, delivery.error);
        });
    }

    private void reported(Object queue, List<Report> batch, CoorddException failure) {
        if (failure != null && failure.hasCode(Pin.OTHER_CLUSTER)) {
            Log.warn("the results of tasks of " + queue + " were discarded", failure);
        } else if (failure != null) {
            batch.forEach(report -> reportAgain(report, failure));
        }
    }

    /** A report that the node rejects affects only its own task, and a rejected claim affects no report. */
    private void reportAgain(Report report, CoorddException failure) {
        boolean invalid = failure.hasStatus(400, 413, 422);
        if (!invalid) {
            stopIfRejected(failure);
        }
        boolean isolates = !report.alone && (invalid || failure.hasCode(STORAGE_FULL));
        if (isolates || !invalid && !stopping.fired() && Clock.now() < report.tenure.expiresAt) {
            report.alone |= isolates;
            addReport(report);
        } else if (invalid && report.done) {
            addReport(Report.unstorable(report.tenure, failure.getMessage()));
        } else if (invalid && report.shorten()) {
            addReport(report);
        } else {
            Log.warn("could not report the task " + report.tenure.name + ", whose claim expires", failure);
        }
    }

    private void stopIfRejected(CoorddException failure) {
        if (failure != null && !failure.isUnreachable() && !failure.hasCode(STORAGE_FULL) && error == null) {
            error = failure;
            stopping.fire();
        }
    }

    /** Sends a request that may claim tasks, starts their handlers, and then calls {@code done}. */
    private void exchange(Signal stop, Request request, int slots, Consumer<Delivery> done) {
        Delivery delivery = new Delivery(keeper, request);
        reserved += slots;
        inBackground(() -> {
            delivery.fetch(stop);
            if (delivery.error != null && delivery.error.isUnreachable() && stopping.sleep(OUTAGE_PAUSE)) {
                Log.warn("a worker of " + claims.queues + " cannot reach the cluster and keeps trying", delivery.error);
            } else if (delivery.error != null && delivery.error.hasCode(STORAGE_FULL)) {
                Warnings.PROCESS.report(request.route.name(),
                        "a worker keeps trying until the cluster has space: " + delivery.error.getMessage(), Runnable::run);
                stopping.sleep(OUTAGE_PAUSE);
            }
        }, () -> {
            reserved -= slots;
            if (!delivery.tasks.isEmpty() && !stopping.fired()) {
                int others = running.size();
                delivery.tasks.forEach(this::start);
                pace.started(others, delivery.tasks.size());
            } else if (!delivery.lease.isEmpty() || slots > 0 && delivery.error != null && request.doubtful()) {
                undo(delivery);
            }
            done.accept(delivery);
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

    private void start(Tenure task) {
        Grant claim = new Grant(task);
        claim.lost.listen(() -> threads.after(HUNG_LIMIT, () -> events.add(() -> checkHung(task))));
        running.add(task);
        handling.add(task);
        threads.forCaller().execute(() -> {
            keeper.keep(task);
            Runnable sequel = attempt(claim);
            if (handling.remove(task)) {
                events.add(() -> {
                    running.remove(task);
                    sequel.run();
                });
            } else if (!task.isLostBecause(Tenure.TIMED_OUT) && !keeper.jobs.closed.fired()) {
                // The worker has given up on this handler. A release after a timeout would keep the attempt from counting.
                keeper.jobs.later(() -> Release.send(keeper.jobs.aborted, task));
            }
        });
    }

    /** Runs the handler, and returns what the worker's thread has to do afterwards. */
    private Runnable attempt(Grant claim) {
        Tenure task = claim.tenure();
        Object result = null;
        Throwable failure = null;
        try {
            Running.HANDLING.set(stopping);
            claim.interruptOnLoss();
            Inputs.fetch(keeper, task);
            claim.check();
            result = handler.handle(new Task<>(claim, task.data.get("payload")));
        } catch (Exception | Error e) {
            failure = Report.printable(e);
        }
        Running.HANDLING.remove();
        boolean closedByHandler = !claim.markClosed();
        Thread.interrupted();
        if (!task.finish()) { // The handler may have skipped part of its work, so its result does not count.
            failure = task.lost();
            if (task.unfinished || !task.isLostBecause(Tenure.TIMED_OUT)) {
                Log.warn("the outcome of a task is discarded", failure);
                // The next task of its group may be waiting for the release.
                return closedByHandler ? () -> {} : () -> release(() -> Release.send(abandoned, task));
            }
        }
        AttemptException choice = AttemptException.within(failure);
        if (choice == null) {
            errors.observe(task.name, failure);
        } else if (choice.releases) {
            return () -> release(() -> putBack(task, choice.delay));
        }
        Report report = failure == null ? Report.success(task, result) : Report.failure(task, failure);
        return () -> addReport(report);
    }

    private void putBack(Tenure task, Duration delay) {
        Request request = Request.of(task.kind.release, task.identity(delay.isZero() ? Map.of() : Map.of("delay", delay)));
        try {
            keeper.transport.send(abandoned, request.as(Request.Priority.FINISHING).pinned(task.pin));
        } catch (CoorddException e) {
            Log.warn("could not release the task " + task.name + ", whose claim expires by itself", e);
        }
    }

    private void checkHung(Tenure task) {
        if (running.contains(task)) {
            String problem = "the handler of " + task.name + " ignores its stop signal";
            Log.warn(problem + " (onHung: " + options.onHung + ")");
            if (options.onHung != WorkOptions.OnHung.WAIT) {
                giveUp(task);
            }
            if (options.onHung == WorkOptions.OnHung.STOP) {
                stopIfRejected(new CoorddException("the worker has stopped, because " + problem));
            }
        }
    }
}
