package coordd.spring;

import coordd.Api;
import coordd.Client;
import coordd.CoorddException;
import coordd.Option;
import java.util.function.Function;
import java.util.function.Supplier;

/** The check behind the health indicators. Boot 3 and Boot 4 have health classes with the same names in different packages. */
final class HealthCheck {
    static final String NAME = "coordd";
    static final String BEAN = "coorddHealthIndicator";

    private HealthCheck() {}

    static <T> T run(Client client, CoorddProperties properties, Supplier<T> up, Function<CoorddException, T> down) {
        try { // This read needs a quorum and valid credentials, but no permission.
            Calls.await(client.callAsync(Api.authMe(), Option.timeout(properties.healthTimeout())));
            return up.get();
        } catch (CoorddException e) {
            return down.apply(e);
        }
    }
}
