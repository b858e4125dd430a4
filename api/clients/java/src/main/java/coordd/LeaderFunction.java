package coordd;

/**
 * The work of a leader that has a result, such as a future. It extends {@link Callback} so that the compiler prefers it for a
 * lambda that fits both. A Callback would discard the future, and the term would end before the work.
 */
@FunctionalInterface
public interface LeaderFunction extends Callback<Term> {
    /** Does the work, or starts it and returns its Future or CompletionStage. Any other result is ignored. */
    Object apply(Term term) throws Exception;

    @Override
    default void accept(Term term) throws Exception {
        Deferred.await(apply(term), term);
    }
}
