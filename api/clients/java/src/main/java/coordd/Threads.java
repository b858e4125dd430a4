package coordd;

import java.util.TreeSet;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/** The daemon threads and the timer of one client. They are never shared with the application, and end when they are idle. */
final class Threads implements Executor {
    private final AtomicInteger created = new AtomicInteger();
    private final Executor pool =
            new ThreadPoolExecutor(0, Integer.MAX_VALUE, 10, TimeUnit.SECONDS, new SynchronousQueue<>(), this::newThread);
    private final TreeSet<Alarm> alarms = new TreeSet<>();
    private long sequence;
    private long wakeAt;
    private boolean timerRuns;

    private record Alarm(long at, long number, Runnable action) implements Comparable<Alarm> {
        @Override
        public int compareTo(Alarm other) {
            return at == other.at ? Long.compare(number, other.number) : Long.compare(at, other.at);
        }
    }

    private Thread newThread(Runnable body) {
        Thread thread = new Thread(null, body, "coordd-" + created.incrementAndGet(), 0, false);
        thread.setDaemon(true);
        thread.setPriority(Thread.NORM_PRIORITY);
        thread.setContextClassLoader(Threads.class.getClassLoader());
        return thread;
    }

    @Override
    public void execute(Runnable action) {
        pool.execute(action);
    }

    /** Returns the executor for the application's code, which gets the context class loader that the calling thread has now. */
    Executor forCaller() {
        ClassLoader loader = Thread.currentThread().getContextClassLoader();
        return action -> pool.execute(() -> {
            Thread.currentThread().setContextClassLoader(loader);
            try {
                action.run();
            } finally {
                Thread.currentThread().setContextClassLoader(Threads.class.getClassLoader());
            }
        });
    }

    /**
     * Runs an action that does not block, and returns the means to cancel it. Unlike a ScheduledExecutorService, this timer
     * follows {@link Clock}, and its thread does not wake up for the timeout of each request.
     */
    synchronized Runnable after(long delay, Runnable action) {
        Alarm alarm = new Alarm(Clock.now() + delay, sequence++, action);
        if (!timerRuns) {
            execute(this::runTimer);
            timerRuns = true;
        } else if (alarm.at < wakeAt) {
            notifyAll();
        }
        alarms.add(alarm);
        return () -> cancel(alarm);
    }

    private synchronized void cancel(Alarm alarm) {
        alarms.remove(alarm);
    }

    private void runTimer() {
        while (true) {
            try {
                Alarm alarm = nextAlarm();
                if (alarm == null) {
                    return;
                }
                alarm.action.run();
            } catch (InterruptedException | RuntimeException | Error e) { // The stop signals depend on this thread.
                Log.warn("a timer failed", e);
            }
        }
    }

    private synchronized Alarm nextAlarm() throws InterruptedException {
        while (!alarms.isEmpty()) {
            long at = Clock.now();
            if (alarms.first().at <= at) {
                return alarms.pollFirst();
            }
            wakeAt = Math.min(alarms.first().at, at + Clock.SECOND); // A wait does not advance during a suspend.
            TimeUnit.NANOSECONDS.timedWait(this, wakeAt - at);
        }
        timerRuns = false;
        return null;
    }
}
