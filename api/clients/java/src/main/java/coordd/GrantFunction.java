package coordd;

/**
 * Work that returns a value. If that is a {@code CompletionStage} or a {@code Future}, the grant lasts until it has completed.
 * Any other value is ignored.
 *
 * <p>This interface extends {@link Callback}, so the compiler prefers it for a lambda that could be either of them.
 * A lambda that only calls a void method therefore needs braces.
 *
 * @param <G> the grant
 */
@FunctionalInterface
public interface GrantFunction<G extends Grant> extends Callback<G> {
    /** Does the work, or starts it and returns its future. */
    Object apply(G grant) throws Exception;

    /** Calls {@link #apply}, and waits for the future that it returns. */
    @Override
    default void accept(G grant) throws Exception {
        Deferred.await(apply(grant), grant);
    }
}
