package coordd;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;

/** The arguments of a call after its options have been applied. */
final class Call {
    final Map<String, Object> arguments;
    String key;
    String fence;
    Grant grant;
    long timeout;
    /** The call enqueues a named task. */
    boolean named;

    private final Transport transport;
    private Pin pin;

    Call(Transport transport, Map<String, ?> arguments, Option... options) {
        this.transport = transport;
        this.arguments = new LinkedHashMap<>(arguments);
        timeout = transport.timeout;
        for (Option option : options) {
            option.change.accept(this);
        }
    }

    Call pinned(Pin more) {
        pin = pin == null ? more : Pin.joint(Stream.of(pin, more));
        return this;
    }

    boolean replaces() {
        return "replace".equals(arguments.get("duplicate"));
    }

    boolean debounces() {
        return arguments.containsKey("debounce");
    }

    Map<String, String> copyHeaders() {
        if (!(arguments.getOrDefault("headers", Map.of()) instanceof Map<?, ?> given)) {
            throw new IllegalArgumentException("headers must be a map of strings");
        }
        Map<String, String> headers = new LinkedHashMap<>();
        given.forEach((name, value) -> headers.put(name.toString(), value.toString()));
        return headers;
    }

    Job<Json> job(String operation) {
        return job(operation, arguments).map(Reply::complete);
    }

    Job<Reply> job(String operation, Map<String, ?> values) {
        Request request = Request.of(operation, values);
        if ((key != null || fence != null) && !request.route.keyed()) {
            throw new IllegalArgumentException(operation + " accepts neither an idempotency key nor a fence");
        }
        if (key != null) { // A caller who repeats the request with its own key must find the same arguments under that key.
            request.key = key;
            request.callersKey = true;
            request.canShortenWait = false;
        }
        request.fence = fence;
        request.pin = Objects.requireNonNullElse(pin, request.pin);
        return stop -> {
            if (grant != null) {
                grant.check();
            }
            try {
                return transport.send(stop, request, timeout);
            } catch (RefusedException e) {
                throw grant != null && e.hasCode("fenced", Pin.OTHER_CLUSTER) ? grant.lose(e) : e;
            }
        };
    }
}
