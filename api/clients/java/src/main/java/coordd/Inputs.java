package coordd;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Fetches the results of dependencies that did not fit into a claim. */
final class Inputs {
    private Inputs() {}

    /** Completes the data of the claim, or throws. */
    static void fetch(Keeper keeper, Tenure task) throws InterruptedException {
        List<Json> inputs = task.data.get("inputs").elements();
        if (inputs.stream().anyMatch(input -> input.flag("result_omitted"))) {
            List<Json> whole = keeper.jobs.blockAll(inputs.stream().map(input -> complete(keeper, task, input)).toList());
            task.data = with(task.data, Map.of("inputs", whole));
        }
    }

    private static Job<Json> complete(Keeper keeper, Tenure task, Json input) {
        return !input.flag("result_omitted") ? stop -> input : stop -> {
            Request read = Request.of("queue.get_task", Map.of("queue", input.text("queue"), "id", input.text("id")));
            try {
                Json dependency = keeper.transport.send(stop, read.pinned(task.pin)).body();
                return with(input, Map.of("result", dependency.get("result"), "result_omitted", false,
                        "result_truncated", dependency.flag("result_truncated")));
            } catch (CoorddException e) {
                throw new CoorddException("cannot fetch the result of the dependency " + input.text("queue") + "/"
                        + input.text("id") + ": " + e.getMessage(), e);
            }
        };
    }

    private static Json with(Json object, Map<String, Object> changes) {
        Map<Object, Object> fields = new LinkedHashMap<>((Map<?, ?>) object.tree);
        changes.forEach((name, value) -> fields.put(name, Json.of(value).tree));
        return new Json(fields);
    }
}
