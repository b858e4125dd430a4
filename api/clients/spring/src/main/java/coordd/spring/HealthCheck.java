package coordd.spring;

import coordd.Api;
import coordd.Client;
import coordd.CoorddException;
import coordd.Option;
import java.time.Duration;
import java.util.Optional;

/** The check behind the health indicator of each version of Spring Boot. */
record HealthCheck(Client client, Option timeout) {
    HealthCheck(Client client, Duration timeout) {
        this(client, Option.timeout(timeout));
    }

    Optional<CoorddException> failure() {
        try { // This read needs a quorum and valid credentials, but no permission.
            Calls.await(client.callAsync(Api.authMe(), timeout));
            return Optional.empty();
        } catch (CoorddException e) {
            return Optional.of(e);
        }
    }
}
