package coordd.spring;

import coordd.Client;
import coordd.ClientBuilder;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.util.Assert;
import org.springframework.util.StringUtils;

/** The properties {@code coordd.*}. A connection setting that is null keeps the default of {@link ClientBuilder}. */
@ConfigurationProperties("coordd")
public record CoorddProperties(
        List<String> endpoints,
        String accessToken,
        String tokenFile,
        String ca,
        String cert,
        String key,
        Duration timeout,
        @DefaultValue("3s") Duration healthTimeout,
        @DefaultValue("") String lockPrefix,
        @DefaultValue("15s") Duration lockTtl,
        String leaderRole,
        @DefaultValue Instance instance,
        Boolean spread) {
    static final Duration MIN_TTL = Duration.ofMillis(500);
    /** A longer TTL needs {@code lock.extend}. */
    static final Duration MAX_TTL = Duration.ofDays(1);

    /** How this process appears to the callers of its service. */
    public record Instance(String id, String host, Integer port, Boolean secure, Duration ttl,
            @DefaultValue List<String> tags, @DefaultValue Map<String, String> metadata) {}

    /** Rejects at startup what would otherwise fail only in a background thread. */
    public CoorddProperties {
        Assert.isTrue(lockTtl.compareTo(MIN_TTL) >= 0 && lockTtl.compareTo(MAX_TTL) <= 0,
                "coordd.lock-ttl must be from 500ms to 1d");
        Assert.isTrue(leaderRole == null || !leaderRole.isBlank(), "coordd.leader-role must not be empty");
        Assert.isTrue(StringUtils.hasText(cert) == StringUtils.hasText(key), "set both coordd.cert and coordd.key, or neither");
    }

    /** Returns a builder with these settings, for an application that defines its own client bean. */
    public ClientBuilder builder() {
        ClientBuilder builder = Client.builder();
        text(StringUtils.collectionToCommaDelimitedString(endpoints)).ifPresent(urls -> builder.endpoints(urls));
        text(accessToken).ifPresent(builder::token);
        text(tokenFile).ifPresent(file -> builder.tokenFile(Path.of(file)));
        text(ca).ifPresent(file -> builder.ca(Path.of(file)));
        text(cert).ifPresent(file -> builder.certificate(Path.of(file), Path.of(key)));
        Optional.ofNullable(timeout).ifPresent(builder::timeout);
        Optional.ofNullable(spread).ifPresent(builder::spread);
        return builder;
    }

    private static Optional<String> text(String value) {
        return Optional.ofNullable(value).filter(StringUtils::hasText);
    }

    /** Omits the access token. */
    @Override
    public String toString() {
        return "CoorddProperties" + endpoints;
    }
}
