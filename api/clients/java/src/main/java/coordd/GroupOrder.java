package coordd;

import java.util.HashMap;
import java.util.Map;

/** Sends the asynchronous enqueues of each task group or debounced key one after another, in the order of their calls. */
final class GroupOrder {
    /** The argument that the calls of a line share. */
    final String argument;

    /** Further calls bypass a line of this length. */
    private final int lengthMax;
    private final Transport transport;
    private final Map<Object, Line> lines = new HashMap<>();

    private static final class Line {
        /** The end of the latest call, or null. */
        Signal last;
        int length;
        /** A call has ended without a decision, so the calls that wait for it must not overtake it. */
        volatile boolean broken;
    }

    GroupOrder(Transport transport, String argument, int lengthMax) {
        this.argument = argument;
        this.lengthMax = lengthMax;
        this.transport = transport;
    }

    /** The caller must start the job that this method returns, because later calls wait for it. */
    synchronized <T> Job<T> append(Object group, Job<T> job) {
        Line line = lines.compute(group, (key, current) -> current == null || current.broken ? new Line() : current);
        if (line.length >= lengthMax) {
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

    private <T> T run(Signal stop, Line line, Job<T> job, Signal ended) {
        try {
            if (line.broken) {
                throw new UnavailableException(
                        "the task was not sent, because an earlier enqueue with its " + argument + " has failed");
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
