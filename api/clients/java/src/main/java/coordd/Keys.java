package coordd;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The jobs that read and write keys. */
record Keys(Transport transport) {
    Job<Optional<Entry>> get(String key, Option... options) {
        return unlessMissing("kv.get", key, options).map(json -> json.isNull() ? Optional.empty() : Optional.of(Entry.of(json)));
    }

    Job<Boolean> delete(String key, Option... options) {
        return unlessMissing("kv.delete", key, options).map(json -> json.flag("deleted"));
    }

    Job<Long> put(Map<String, ?> arguments, Option... options) {
        return new Call(transport, arguments, options).job("kv.put").map(json -> json.number("revision"));
    }

    Job<List<Entry>> entries(String prefix, Option... options) {
        Call call = withoutWait(Map.of("prefix", prefix, "limit", 1000), options).pinned(new Pin());
        return stop -> {
            List<Entry> entries = new ArrayList<>();
            while (true) {
                Json page = call.job("kv.list").run(stop);
                page.get("keys").elements().forEach(each -> entries.add(Entry.of(each)));
                if (!page.flag("more")) {
                    return entries;
                }
                call.arguments.put("cursor", page.get("cursor").as(Bytes.class));
                if (!call.arguments.containsKey("at_time")) {
                    call.arguments.putIfAbsent("at", page.number("revision"));
                }
            }
        };
    }

    /** A long poll that ends without a change would look like a missing key. */
    private Call withoutWait(Map<String, ?> arguments, Option... options) {
        Call call = new Call(transport, arguments, options);
        if (call.arguments.containsKey("since") || call.arguments.containsKey("since_time")) {
            throw new IllegalArgumentException("to wait for a change, use watch or call");
        }
        return call;
    }

    private Job<Json> unlessMissing(String operation, String key, Option... options) {
        Job<Json> job = withoutWait(Map.of("key", key), options).job(operation);
        return stop -> {
            try {
                return job.run(stop);
            } catch (RefusedException e) {
                if (e.hasCode("key_not_found")) {
                    return Json.NULL;
                }
                throw e;
            }
        };
    }
}
