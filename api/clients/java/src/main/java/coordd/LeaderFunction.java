package coordd;

import java.util.concurrent.CompletionStage;

/** The asynchronous work of a leader, for {@link Client#leadAsync}. */
@FunctionalInterface
public interface LeaderFunction {
    /** Starts the work, and returns a stage that completes when the work has ended. */
    CompletionStage<?> apply(Term term) throws Exception;
}
