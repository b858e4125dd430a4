package coordd.testing;

import coordd.Api;
import coordd.Client;
import coordd.Json;
import coordd.Operation;
import coordd.Option;
import coordd.RefusedException;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** The kinds of grants that {@link TestNode#lose(GrantKind, String)} can end. */
public enum GrantKind {
    /** A lock. All of its holders lose it. */
    LOCK,
    /** The current leadership term of an election. */
    ELECTION,
    /** The claim of a task, whose name is QUEUE/ID. */
    TASK,
    /** A membership, whose name is GROUP/ID. */
    MEMBER,
    /** A run of {@code once}. */
    ONCE,
    /** A session, whose name is its owner. */
    SESSION;

    void end(Client client, String name) throws InterruptedException {
        String problem = "the " + name().toLowerCase(Locale.ROOT) + " \"" + name + "\" is not held";
        try {
            if (!endIfHeld(client, name)) {
                throw new IllegalStateException(problem);
            }
        } catch (RefusedException e) {
            throw List.of(404, 409, 410).contains(e.status()) ? new IllegalStateException(problem + ": " + e.getMessage(), e) : e;
        }
    }

    private boolean endIfHeld(Client client, String name) throws InterruptedException {
        int slash = name.lastIndexOf('/');
        String parent = name.substring(0, Math.max(slash, 0));
        String id = name.substring(slash + 1);
        if ((this == TASK || this == MEMBER) && (parent.isEmpty() || id.isEmpty())) {
            throw new IllegalArgumentException(
                    "the name of a task is QUEUE/ID, and that of a member is GROUP/ID, but this name is " + name);
        }
        return switch (this) {
            case LOCK -> breakLock(client, name);
            case ELECTION -> {
                takeAway(client, "election.break", Map.of("name", name, "reason", "test"));
                yield true;
            }
            case MEMBER -> {
                client.call(Api.groupFail(parent, id));
                yield true;
            }
            case TASK -> {
                Long token = client.call(Api.queueGetTask(parent, id)).token();
                if (token != null) {
                    client.call(Api.queueRelease(parent, id, token));
                }
                yield token != null;
            }
            case ONCE -> {
                String lease = client.call(Api.onceGet(name)).lease();
                yield revoke(client, lease == null ? List.of() : List.of(lease));
            }
            case SESSION -> revoke(client, client.call(Api.leaseList().prefix(name).limit(1000)).leases().stream()
                    .filter(each -> name.equals(each.owner()) && "named".equals(each.kind())).map(Api.LeaseView::lease).toList());
        };
    }

    static boolean breakLock(Client client, String name) throws InterruptedException {
        return takeAway(client, "lock.break", Map.of("name", name, "reason", "test")).get("ended").as(long.class) > 0;
    }

    /** Also ends the wait for the former holder, which only a node that is not a sandbox begins. */
    private static Json takeAway(Client client, String name, Map<String, ?> arguments) throws InterruptedException {
        Operation<Json> operation = Operation.of(name, arguments);
        Json result = Json.of(client.call(operation));
        if (!result.get("next_grant_in_ms").isNull()) {
            client.call(operation, Option.argument("assume_dead", true));
        }
        return result;
    }

    private static boolean revoke(Client client, List<String> leases) throws InterruptedException {
        for (String lease : leases) {
            takeAway(client, "lease.revoke", Map.of("id", lease));
        }
        return !leases.isEmpty();
    }
}
