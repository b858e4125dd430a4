package coordd;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import coordd.testing.CoorddExtension;
import coordd.testing.TestNode;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.reflect.Constructor;
import java.lang.reflect.Method;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

@ExtendWith(CoorddExtension.class)
@Timeout(120)
class ClientTest {
    private static final Duration LONG = Duration.ofMinutes(10);
    private static final LockOptions LOCK = LockOptions.exclusive().ttl(LONG);

    private static TestNode node;
    private static Client client;

    @BeforeAll
    static void shareOneNode(TestNode started) {
        node = started;
        client = node.connect(Client.builder().timeout(LONG));
    }

    private static void until(Callable<Boolean> condition) throws Exception {
        while (!condition.call()) {
            Thread.sleep(10);
        }
    }

    private static Api.LockView view(String name) throws InterruptedException {
        return client.call(Api.lockGet(name));
    }

    @Test
    void anInterruptedThreadAcquiresNothingButStillReleases() throws Exception {
        HeldLock held = client.lock("interrupted", LOCK);
        Thread.currentThread().interrupt();
        held.close();
        assertThrows(InterruptedException.class, () -> client.lock("interrupted", LOCK));
        assertFalse(Thread.interrupted());
        assertEquals(List.of(), view("interrupted").holders());
        held.close();
    }

    @Test
    void aThreadLockIsReentrantForItsThreadOnly() throws Exception {
        ThreadLock lock = new ThreadLock(client, "reentrant", LOCK);
        Thread.currentThread().interrupt();
        lock.lock();
        assertThrows(InterruptedException.class, lock::lockInterruptibly);
        assertTrue(new ThreadLock(client, "reentrant", LOCK).tryLock());
        lock.unlock();
        CompletableFuture.runAsync(() -> {
            assertFalse(lock.tryLock());
            assertThrows(IllegalMonitorStateException.class, lock::unlock);
        }).get();
        lock.unlock();
        assertEquals(List.of(), view("reentrant").holders());
        assertThrows(IllegalArgumentException.class, () -> new ThreadLock(client, "reentrant", LockOptions.shared()));
    }

    @Test
    void aLostThreadLockCannotBeExtendedOrReentered() throws Exception {
        ThreadLock lock = new ThreadLock(client, "extended", LOCK);
        lock.lock();
        lock.held().extend(Duration.ofDays(366));
        assertTrue(lock.held().tenure().expiresAt > Clock.now() + Duration.ofDays(365).toNanos());
        client.call(Api.lockBreak("extended"));
        assertThrows(LostException.class, () -> lock.held().extend(LONG));
        assertThrows(LostException.class, lock::tryLock);
        assertThrows(LostException.class, lock::unlock);
        assertTrue(lock.tryLock());
        lock.unlock();
    }

    @Test
    void theInterruptionOfALossEndsWithTheLock() throws Exception {
        HeldLock held = client.lock("lost", LOCK);
        client.call(Api.lockBreak("lost"));
        LostException lost = assertThrows(LostException.class, () -> {
            try (held) {
                held.interruptOnLoss();
                client.renewAllAsync();
                while (!Thread.currentThread().isInterrupted()) {
                    LockSupport.park();
                }
                held.check();
            }
        });
        assertFalse(Thread.interrupted());
        assertEquals(lost.getMessage(), held.onLoss().get().getMessage());
    }

    private static void loseAndAwaitInterruption(HeldLock held) throws InterruptedException {
        client.call(Api.lockBreak(held.name()));
        client.renewAll();
        held.interruptOnLoss();
        while (!Thread.currentThread().isInterrupted()) {
            LockSupport.park();
        }
    }

    @Test
    void closingALostLockKeepsTheInterruptionOfAnotherLoss() throws Exception {
        for (int i = 0; i < 20; i++) {
            HeldLock outer = client.lock("outer", LOCK);
            HeldLock inner = client.lock("inner", LOCK);
            client.call(Api.lockBreak("outer"));
            loseAndAwaitInterruption(inner);
            outer.interruptOnLoss();
            client.getAsync("outer").join();
            assertThrows(LostException.class, inner::close);
            assertTrue(Thread.currentThread().isInterrupted());
            assertThrows(LostException.class, outer::close);
            assertFalse(Thread.interrupted());
        }
    }

    @Test
    void closingALostLockKeepsTheInterruptionOfAStoppedLeader() throws Exception {
        CompletableFuture<Running> self = new CompletableFuture<>();
        self.complete(client.lead("nested", LeadOptions.defaults().ttl(LONG), term -> {
            HeldLock held = client.lock("nested", LOCK);
            loseAndAwaitInterruption(held);
            self.join().closeAsync();
            client.getAsync("nested").join();
            assertThrows(LostException.class, held::close);
            term.awaitEnd();
        }));
        self.get().await();
    }

    @Test
    void closingAWatchInterruptsItsCallback() throws Exception {
        CountDownLatch entered = new CountDownLatch(1);
        Running watch = client.watch(WatchOptions.prefix("/kv/none").initial(), changes -> {
            entered.countDown();
            new CountDownLatch(1).await();
        });
        entered.await();
        watch.closeAsync().get();
    }

    @Test
    void aHandlerMayCloseItsWorker() throws Exception {
        CompletableFuture<Running> self = new CompletableFuture<>();
        self.complete(client.work("last", int.class, WorkOptions.concurrency(1).ttl(LONG).grace(LONG), task -> {
            self.get().close();
            return task.payload();
        }));
        assertEquals(7, client.result("last", client.enqueue("last", 7), int.class));
        self.get().await();
    }

    @Test
    void aFutureThatIsCancelledAtAnyMomentLeavesNothingHeld() throws Exception {
        Random random = new Random(1);
        try (Session session = client.session(LONG)) {
            for (int i = 0; i < 200; i++) {
                String name = "raced/" + i;
                CompletableFuture<HeldLock> future =
                        i % 2 == 0 ? client.lockAsync(name, LOCK) : session.lockAsync(name, LockOptions.exclusive());
                LockSupport.parkNanos(random.nextInt(2_000_000));
                if (!future.cancel(true)) {
                    future.get().close();
                }
            }
            for (int i = 0; i < 200; i++) {
                session.lock("raced/" + i, LockOptions.exclusive()).close();
            }
        }
    }

    @Test
    void anUpgradeThatIsCancelledAtAnyMomentLeavesNothingHeld() throws Exception {
        Random random = new Random(2);
        try (Session session = client.session(LONG)) {
            for (int i = 0; i < 60; i++) {
                LockOptions shared = LockOptions.shared();
                HeldLock held = i % 2 == 0 ? client.lock("upgraded", shared.ttl(LONG)) : session.lock("upgraded", shared);
                CompletableFuture<Long> upgrade = held.upgradeAsync(LONG);
                LockSupport.parkNanos(random.nextInt(2_000_000));
                upgrade.cancel(true);
                held.closeAsync();
                client.lock("upgraded", LOCK).close();
            }
        }
    }

    @Test
    void manyWaitingFuturesNeedFewThreadsAndDoNotBlockOtherCalls() throws Exception {
        String id = client.enqueue("awaited", 7);
        List<CompletableFuture<Integer>> results =
                Stream.generate(() -> client.resultAsync("awaited", id, int.class)).limit(1500).toList();
        client.putAsync("awaited", "").get();
        assertTrue(ManagementFactory.getThreadMXBean().getThreadCount() < 1000);
        node.drain(client.work("awaited", int.class, WorkOptions.concurrency(1).ttl(LONG), Task::payload), "awaited");
        for (Future<Integer> result : results) {
            assertEquals(7, result.get());
        }
    }

    @Test
    void callbacksMayWaitForOtherCalls() throws Exception {
        HeldLock gate = client.lock("callbacks", LOCK);
        CountDownLatch entered = new CountDownLatch(300);
        CompletableFuture<Void> proceed = new CompletableFuture<>();
        CompletableFuture<?>[] all = new CompletableFuture<?>[300];
        Arrays.setAll(all, i -> client.lockAsync("callbacks", LockOptions.shared().ttl(LONG)).thenAccept(held -> {
            entered.countDown();
            proceed.join();
            held.closeAsync().join();
        }));
        gate.closeAsync().get();
        entered.await();
        client.getAsync("callbacks").get();
        proceed.complete(null);
        CompletableFuture.allOf(all).get();
    }

    @Test
    void aClosedClientEndsItsCallsAndLoops() throws Exception {
        Client other = node.connect(Client.builder());
        HeldLock held = other.lock("closed", LOCK);
        Member member = other.joinAsync("closed", "m", MemberOptions.defaults().ttl(LONG)).get();
        Future<HeldLock> waiter = other.lockAsync("closed");
        Running watch = other.watch(WatchOptions.prefix("/kv/"), changes -> {});
        until(() -> !view("closed").waiters().isEmpty());
        other.close();
        watch.await();
        member.onLoss().get();
        assertInstanceOf(UnavailableException.class, assertThrows(ExecutionException.class, waiter::get).getCause());
        assertThrows(UnavailableException.class, () -> other.get("closed"));
        assertEquals(1, view("closed").holders().size());
        assertThrows(LostException.class, held::close);
        until(() -> view("closed").holders().isEmpty());
    }

    @Test
    void theErrorOfACallbackEndsItsLoop() throws Exception {
        IOException failure = new IOException("on purpose");
        Running watch = client.watch(WatchOptions.prefix("/kv/none").initial(), changes -> {
            throw failure;
        });
        Running candidate = client.lead("failing", LeadOptions.defaults().ttl(LONG), term -> {
            throw new AssertionError("on purpose");
        });
        assertEquals(failure, assertThrows(CoorddException.class, watch::await).getCause());
        assertThrows(AssertionError.class, candidate::await);
        assertNull(client.call(Api.electionGet("failing")).leader());
    }

    @Test
    void aLeaderMayBeACallOfAVoidMethod() throws Exception {
        client.lead("void", LeadOptions.defaults().ttl(LONG), term -> { term.check(); }).await();
        client.lead("void", LeadOptions.defaults().ttl(LONG), (Term term) -> term.check()).await();
        client.lead("void", LeadOptions.defaults().ttl(LONG), Term::check).await();
    }

    @Test
    void aCancelledFutureIsNotReportedAsStopped() throws Exception {
        CompletableFuture<Term> elected = new CompletableFuture<>();
        CompletableFuture<Void> work = new CompletableFuture<>();
        Client other = Client.builder().endpoints(node.url()).build();
        Running candidate = other.leadAsync("unfinished", LeadOptions.defaults().ttl(LONG), term -> {
            elected.complete(term);
            return work;
        });
        Term term = elected.get();
        candidate.closeAsync();
        client.call(Operation.of("election.break", Map.of("name", "unfinished", "assume_dead", false)));
        assertThrows(LostException.class, () -> term.proclaim("late"));
        candidate.await();
        other.close(); // This waits for the release, if there is one.
        assertTrue(work.isCancelled());
        assertThrows(HeldException.class, () -> client.campaign("unfinished", LeadOptions.defaults().noWait()));
    }

    @Test
    void aStopAsksTheFutureOfALeaderToYieldAndOnlyALossCancelsIt() throws Exception {
        CompletableFuture<Term> elected = new CompletableFuture<>();
        CompletableFuture<Void> work = new CompletableFuture<>();
        Running candidate = client.leadAsync("deferred", LeadOptions.defaults().ttl(LONG), term -> {
            elected.complete(term);
            return work;
        });
        Term term = elected.get();
        Future<Void> closed = candidate.closeAsync();
        term.onYield().get();
        client.put("deferred", "checkpoint", Option.fence(term));
        assertFalse(work.isDone());
        client.call(Operation.of("election.resign", Map.of("name", "deferred", "token", term.token())));
        client.renewAll();
        closed.get();
        assertTrue(work.isCancelled());
    }

    @Test
    void aHandlerMayThrowAnErrorOrReturnAFuture() throws Exception {
        NamedTask<String, Object> job = NamedTask.of("job", String.class, Object.class, Option.argument("max_attempts", 1));
        Thread caller = Thread.currentThread();
        Client traced = node.connect(Client.builder().middleware(new Middleware() {
            @Override
            public Json enqueue(String queue, Json payload, Map<String, String> headers) {
                headers.put("same-thread", String.valueOf(Thread.currentThread() == caller));
                return payload;
            }
        }));
        List<String> ids = job.enqueueManyAsync(traced, List.of("error", "future")).get();
        assertThrows(AssertionError.class, () -> node.drain(job.handler(task -> {
            assertEquals("future", task.payload());
            return task.progressAsync(1).thenApply(stored -> task.headers());
        })));
        assertEquals("dead", assertThrows(TaskFailedException.class, () -> job.result(client, ids.get(0))).state());
        assertEquals(Map.of("same-thread", "true"), job.resultAsync(client, ids.get(1)).get());
    }

    @Test
    void aPartialEnqueueReportsItsTasksAndCanBeRepeated() throws Exception {
        client.call(Api.queuePut("partial").maxLen(1000));
        Callable<List<String>> enqueue =
                () -> client.enqueueMany("partial", Collections.nCopies(1001, 1), Option.idempotencyKey("p"));
        List<String> ids = assertThrows(PartialEnqueueException.class, enqueue::call).ids();
        client.call(Api.queuePut("partial").maxLen(5000));
        assertEquals(ids, enqueue.call().subList(0, 1000));
        assertEquals(1001, client.call(Api.queueGet("partial")).ready());
    }

    @Test
    void largeBinaryValuesAndLongListsArriveWhole() throws Exception {
        byte[] value = new byte[1_500_000];
        new Random(3).nextBytes(value);
        BlockingQueue<Changes> seen = new LinkedBlockingQueue<>();
        Running watch = client.watch(WatchOptions.path("/kv/large").since(client.put("large", "")), seen::add);
        long revision = client.put("large", value);
        assertArrayEquals(value, client.get("large").orElseThrow().value().toByteArray());
        assertNull(client.call(Api.kvGet("large").since(revision).maxWait(Duration.ofMillis(1))));
        client.delete("large");
        assertEquals(Optional.of(Bytes.of(value)), seen.take().events().get(0).value());
        assertEquals(Optional.empty(), seen.take().events().get(0).value());
        watch.close();
        assertThrows(RefusedException.class, () -> client.put("large", new byte[8_000_000]));
        List<String> keys = IntStream.range(1000, 2100).mapToObj(i -> "many/" + i).toList();
        keys.stream().map(key -> client.putAsync(key, new byte[] {-1})).toList().forEach(CompletableFuture::join);
        assertEquals(keys, client.entries("many/").stream().map(Entry::key).toList());
    }

    @Test
    void theExampleResponseOfEachOperationFitsItsRecord() throws Exception {
        assertEquals(LONG, client.call(Api.lockAcquire("typed").ttl(LONG)).expiresIn());
        Json examples = Json.parse(Files.readString(Path.of(System.getenv("TEST_EXAMPLES"))));
        int decoded = 0;
        for (Class<?> type : Api.class.getClasses()) {
            if (Operation.class.isAssignableFrom(type)) {
                Constructor<?> constructor = type.getDeclaredConstructor();
                constructor.setAccessible(true);
                Operation<?> operation = (Operation<?>) constructor.newInstance();
                decoded += examples.get(operation.operationName()).get("response").as(operation.resultType()) == null ? 0 : 1;
            }
        }
        assertTrue(decoded > 100, decoded + " examples");
    }

    @Test
    void eachBlockingCallHasAnAsynchronousForm() throws Exception {
        for (Class<?> type : List.of(Client.class, HeldLock.class, Term.class, Session.class, Task.class, NamedTask.class)) {
            for (Method method : type.getMethods()) {
                if (method.getDeclaringClass() == type
                        && List.of(method.getExceptionTypes()).contains(InterruptedException.class)) {
                    Method twin = type.getMethod(method.getName() + "Async", method.getParameterTypes());
                    assertEquals(CompletableFuture.class, twin.getReturnType());
                }
            }
        }
    }

    @Test
    void callbacksGetTheClassLoaderOfTheirCaller() throws Exception {
        ClassLoader original = Thread.currentThread().getContextClassLoader();
        ClassLoader application = new ClassLoader(original) {};
        Map<String, ClassLoader> seen = new ConcurrentHashMap<>();
        Function<String, String> note = name -> {
            seen.put(name, Thread.currentThread().getContextClassLoader());
            return name;
        };
        HeldLock held = client.lockAsync("loader", LOCK).get();
        Thread.currentThread().setContextClassLoader(application);
        held.onLoss().thenRun(() -> note.apply("loss"));
        client.lockAsync("loader", LOCK).thenAccept(HeldLock::close).thenRun(() -> note.apply("future"));
        List<AutoCloseable> started = List.of(
                client.work("loader", int.class, WorkOptions.concurrency(1), task -> note.apply("task")),
                client.lead("loader", LeadOptions.defaults(), term -> note.apply("term")),
                client.watch(WatchOptions.path("/kv/loader").initial(), changes -> note.apply("watch")),
                client.join("loader", "m", MemberOptions.defaults().load(() -> note.apply("load").length())));
        Thread.currentThread().setContextClassLoader(original);
        client.enqueue("loader", 1);
        node.loseLock("loader");
        until(() -> seen.size() == 6);
        seen.forEach((name, loader) -> assertEquals(application, loader, name));
        for (AutoCloseable each : started) {
            each.close();
        }
        until(() -> Thread.getAllStackTraces().keySet().stream().noneMatch(each -> each.getContextClassLoader() == application));
    }

    @Test
    void aWatchSeesTheNextWriteOrReportsAReset() throws Exception {
        for (int i = 0; i < 40; i++) {
            boolean interrupted = i % 4 == 0;
            CompletableFuture<Changes> first = new CompletableFuture<>();
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
            Running watch = client.watch(WatchOptions.path("/kv/next"), first::complete);
            assertEquals(interrupted, Thread.interrupted());
            long revision = client.put("next", "a");
            client.put("next", "b");
            assertTrue(first.get().reset() ? interrupted : first.get().revision() == revision);
            watch.close();
        }
    }

    @Test
    @Timeout(20)
    void aWatchDoesNotWaitForTheEndOfAnOutage() throws Exception {
        try (Socket unused = new Socket()) {
            unused.bind(new InetSocketAddress("127.0.0.1", 0));
            try (Client alone = Client.builder().endpoints("http://127.0.0.1:" + unused.getLocalPort()).timeout(LONG).build()) {
                alone.watch(WatchOptions.path("/kv/a"), changes -> {}).close();
            }
        }
    }

    @Test
    void aDrainIgnoresExpectedErrorsAndALongTraceKeepsItsCause() throws Exception {
        client.call(Api.queuePut("errors").maxAttempts(2).backoff(Duration.ZERO));
        NamedTask<String, Long> job = NamedTask.of("job", String.class, Long.class).inQueue("errors");
        NamedTask.Handler handler = job.handler(task -> switch (task.payload()) {
            case "permanent" -> throw AttemptException.permanent("on purpose");
            case "flaky" -> 1 / (task.attempt() - 1);
            default -> throw new IOException("ä".repeat(20_000), new IllegalStateException("root"));
        });
        job.enqueueMany(client, List.of("permanent", "flaky"));
        node.drain(handler);
        String id = job.enqueue(client, "long");
        assertInstanceOf(IOException.class, assertThrows(AssertionError.class, () -> node.drain(handler)).getCause());
        assertTrue(client.call(Api.queueGetTask("errors", id)).error().contains("IllegalStateException: root\n\tat "));
        job.enqueue(client, "long");
        node.allowTaskErrors(true);
        node.drain(handler);
        node.allowTaskErrors(false);
    }

    @Test
    void cancelledEnqueuesKeepTheOrderOfTheirGroup() throws Exception {
        List<CompletableFuture<String>> calls =
                IntStream.range(0, 60).mapToObj(i -> client.enqueueAsync("ordered", i, Option.argument("group", "g"))).toList();
        calls.subList(40, 50).forEach(call -> call.cancel(true));
        List<Long> ids = calls.stream().map(call -> call.exceptionally(error -> "").join()).filter(id -> !id.isEmpty())
                .map(Long::valueOf).toList();
        assertEquals(ids.stream().sorted().toList(), ids);
        assertTrue(ids.size() >= 40);
    }

    @Test
    void aCancelledOnceLastsUntilItsFutureEndsAndIsThenRepeated() throws Exception {
        OnceOptions options = OnceOptions.defaults().ttl(LONG).owner("first");
        CompletableFuture<Grant> started = new CompletableFuture<>();
        CompletableFuture<Void> work = new CompletableFuture<>();
        Future<Boolean> ran = client.onceAsync("cancelled", options, grant -> {
            started.complete(grant);
            return work;
        });
        Future<Void> yielded = started.get().onYield();
        ran.cancel(true);
        yielded.get();
        assertEquals("first", assertThrows(HeldException.class,
                () -> client.once("cancelled", options.maxWait(Duration.ZERO), Grant::check)).holder());
        work.complete(null);
        assertTrue(client.once("cancelled", options, Grant::check));
        assertFalse(client.onceAsync("cancelled", options, grant -> work).get());
    }

    @Test
    void onceWaitsForTheFutureThatItsFunctionReturns() throws Exception {
        OnceOptions options = OnceOptions.defaults().ttl(LONG);
        assertThrows(IOException.class,
                () -> client.once("future", options, run -> CompletableFuture.failedStage(new IOException())));
        Thread caller = Thread.currentThread();
        assertThrows(InterruptedException.class, () -> client.once("future", options, run -> {
            CompletableFuture.runAsync(caller::interrupt);
            return run.onYield();
        }));
        FutureTask<String> work = new FutureTask<>(() -> client.call(Api.onceGet("future")).state());
        assertTrue(client.once("future", options, run -> {
            CompletableFuture.runAsync(work);
            return work;
        }));
        assertEquals("running", work.get());
        assertFalse(client.once("future", options, Grant::token));
    }

    @Test
    void theTestNodeReportsMistakes() {
        assertTrue(assertThrows(IOException.class, () -> TestNode.start("--no-such-flag")).getMessage().contains("no-such-flag"));
        assertThrows(RefusedException.class, () -> node.loseLock("free"));
    }
}
