package coordd;

import java.util.HashMap;
import java.util.Map;

/** Sends the asynchronous enqueues of each task group one after another, in the order of their calls. */
final class GroupOrder {
    /** A line takes one round trip for each call, so further calls bypass it and are batched. */
    private static final int LENGTH_MAX = 64;

    private final Transport transport;
    private final Map<Object, Line> lines = new HashMap<>();

    private static final class Line {
        /** The end of the latest call, or null. */
        Signal last;
        int length;
        /** A call has ended without a decision, so the calls that wait for it must not overtake it. */
        volatile boolean broken;
    }

    GroupOrder(Transport transport) {
        this.transport = transport;
    }

    /** The caller must start the job that this method returns, because later calls wait for it. */
    synchronized <T> Job<T> append(Object group, Job<T> job) {
        Line line = lines.compute(group, (key, current) -> current == null || current.broken ? new Line() : current);
        if (line.length >= LENGTH_MAX) {
            return job;
        }
        line.length++;
        Signal previous = line.last;
        Signal ended = new Signal();
        line.last = ended;
        ended.listen(() -> leave(group, line));
        return stop -> {
            if (previous == null || previous.fired()) {
                return run(stop, line, job, ended);
            } else if (!stop.cancelled()) {
                throw new Job.Postponed(previous, Clock.NEVER);
            }
            previous.listen(() -> transport.threads.execute(ended::fire)); // A direct call could overflow the stack.
            throw transport.jobs.cancellation();
        };
    }

    private static <T> T run(Signal stop, Line line, Job<T> job, Signal ended) {
        try {
            if (line.broken) {
                throw new UnavailableException("the task was not sent, because an earlier enqueue into its group has failed");
            }
            return job.run(stop);
        } catch (UnavailableException | UnknownOutcomeException e) {
            line.broken |= e instanceof UnknownOutcomeException || !stop.cancelled();
            throw e;
        } finally {
            ended.fire();
        }
    }

    private synchronized void leave(Object group, Line line) {
        if (--line.length == 0) {
            lines.remove(group, line);
        }
    }
}
