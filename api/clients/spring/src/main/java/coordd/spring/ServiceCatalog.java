package coordd.spring;

import coordd.Api;
import coordd.Changes;
import coordd.Client;
import coordd.CoorddException;
import coordd.Option;
import coordd.Running;
import coordd.WatchOptions;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** Lists the names of the services. From the first list on, it reports each service that appears or is deleted. */
final class ServiceCatalog {
    private static final String PREFIX = "/groups/";

    private final Client client;
    private final Option timeout;
    private final ServiceChanges changes;
    private Running watch;
    private boolean closed;

    ServiceCatalog(Client client, Option timeout, ServiceChanges changes) {
        this.client = client;
        this.timeout = timeout;
        this.changes = changes;
    }

    List<String> list() {
        List<String> names = new ArrayList<>();
        long revision = Long.MAX_VALUE;
        try {
            for (Api.GroupListArgs query = Api.groupList(); query != null;) {
                Api.Groups page = Calls.await(client.callAsync(query, timeout));
                page.groups().forEach(group -> names.add(group.group()));
                revision = Math.min(revision, page.revision());
                query = page.cursor() == null ? null : query.cursor(page.cursor());
            }
        } catch (CoorddException e) {
            changes.reportLater();
            throw e;
        }
        watchFrom(revision, names);
        return names;
    }

    synchronized void close() {
        closed = true;
        if (watch != null) {
            watch.closeAsync();
        }
    }

    private synchronized void watchFrom(long revision, List<String> names) {
        if (watch == null && !closed) {
            Set<String> known = new HashSet<>(names);
            WatchOptions selection = WatchOptions.prefix(PREFIX).types("joined", "set", "removed").since(revision);
            watch = client.watch(selection, delivery -> apply(delivery, known));
            watch.onEnd().whenComplete((result, failure) -> watchEnded());
        }
    }

    /** A rejected access token ends the watch, for example. The next list starts another one. */
    private synchronized void watchEnded() {
        watch = null;
        if (!closed) {
            changes.reportLater();
        }
    }

    private void apply(Changes delivery, Set<String> known) {
        if (delivery.reset()) {
            known.clear();
            changes.report();
        }
        for (Changes.Event event : delivery.events()) {
            String group = event.type().equals("joined") ? event.data().get("group").as(String.class)
                    : event.path().substring(PREFIX.length());
            if (event.type().equals("removed")) {
                known.remove(group);
                changes.report();
            } else if (known.add(group)) {
                changes.report();
            }
        }
    }
}
