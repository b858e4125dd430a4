package coordd.testing;

import coordd.Client;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;

/**
 * A JUnit 5 extension that supplies parameters of the types {@link TestNode} and {@link Client}. Each test gets an empty node.
 * If a BeforeAll method or the constructor has such a parameter, the whole class shares that node.
 */
public final class CoorddExtension implements ParameterResolver {
    private final Instant time;
    private final String[] flags;

    private record Resource(TestNode node) implements ExtensionContext.Store.CloseableResource, AutoCloseable {
        @Override
        public void close() {
            node.close();
        }
    }

    /** Creates the extension for {@code @ExtendWith}. */
    public CoorddExtension() {
        this(new String[0]);
    }

    /** Creates the extension for {@code @RegisterExtension}. The flags are those of {@code coordd serve}. */
    public CoorddExtension(String... flags) {
        this(flags, null);
    }

    private CoorddExtension(String[] flags, Instant time) {
        this.flags = flags.clone();
        this.time = time;
    }

    /** Creates an extension for {@code @RegisterExtension} that starts the clock of each node at the given time. */
    public static CoorddExtension startingAt(Instant time, String... flags) {
        return new CoorddExtension(flags, time);
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return List.of(TestNode.class, Client.class).contains(parameter.getParameter().getType());
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        ExtensionContext.Store store = context.getStore(ExtensionContext.Namespace.create(this));
        TestNode node = store.getOrComputeIfAbsent(Resource.class, key -> start(), Resource.class).node;
        return parameter.getParameter().getType() == Client.class ? node.client() : node;
    }

    private Resource start() {
        try {
            return new Resource(TestNode.startAt(time, flags));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted while the node was starting", e);
        }
    }
}
