"""Dead, held, replaced and scheduled tasks that the last release has stored keep their promises after an upgrade."""

from pathlib import Path
from typing import Any

from tests.support.node import Node, until
from tests.support.releases import LAST_RELEASE, SHIPPED_LEVEL, needs_released, run


@needs_released
def test_tasks_in_flight_survive_the_upgrade(tmp_path: Path) -> None:
    def call(method: str, path: str, body: Any = None) -> Any:
        status, _, response = node.request(method, "/v1/" + path, body)
        assert status < 300, response
        return response

    def enqueue(queue: str, **options: Any) -> str:
        return str(call("POST", f"queues/{queue}/tasks", {"payload": 1, **options})["id"])

    def claim(queue: str) -> Any:
        task, = call("POST", f"queues/{queue}/claim?wait=50s&ttl=1h")["tasks"]
        return task

    def end(task: Any, how: str, **options: Any) -> str:
        call("POST", f"queues/{task['queue']}/tasks/{task['id']}/{how}", {"token": task["token"], **options})
        return str(task["id"])

    def die(queue: str) -> str:
        return end(claim(queue), "fail", permanent=True)

    def state(queue: str, id: str) -> str:
        return str(call("GET", f"queues/{queue}/tasks/{id}")["state"])

    node = Node(tmp_path)
    with run(LAST_RELEASE, node.start):
        call("PUT", "queues/orphaned", {"dead_letter": "letters"})
        for queue, options in ("plain", {}), ("keyed", {"key": "k"}), ("orphaned", {}):
            enqueue(queue, **options)
            die(queue)
        call("POST", "queues/orphaned/purge")

        enqueue("publish", after=[enqueue("build")])
        end(claim("build"), "complete")
        die("publish")
        assert call("POST", "queues/build/purge")["purged"] == 1

        steps = [enqueue("held", key="k")]
        steps.append(enqueue("held", key="k", after=steps, on_dep_fail="hold"))
        die("held")

        ordered = [enqueue("ordered", group="g") for _ in range(3)]
        die("ordered")

        enqueue("replaced", key="k")
        task = claim("replaced")
        end(task, "progress", progress=500)
        end(task, "fail", retry_after="1h")
        enqueue("replaced", key="k", duplicate="replace", payload=2)

        call("PUT", "schedules/s", {"queue": "runs", "every": "100d"})
        call("POST", "schedules/s/run")
        dead_run = die("runs")
        call("POST", "schedules/s/run")
        running = claim("runs")

        node.stop()
        node.start()
        until(lambda: call("GET", "cluster")["level"] == SHIPPED_LEVEL, "the level rises")

        assert call("POST", "queues/plain/redrive")["redriven"] == 1
        for queue, reason in ("keyed", "unknown_history"), ("letters", "unknown_history"), ("publish", "dependency_deleted"):
            assert [kept["reason"] for kept in call("POST", f"queues/{queue}/redrive")["kept_tasks"]] == [reason]
            assert call("POST", f"queues/{queue}/redrive?force=true")["redriven"] == 1

        for queue, ids in ("held", steps), ("ordered", ordered):
            call("POST", f"queues/{queue}/redrive")
            assert [end(claim(queue), "complete") for _ in ids] == ids

        enqueue("replaced", key="k", duplicate="replace", payload=3)
        task = claim("replaced")
        assert (task["payload"], task["progress"], task["attempts"]) == (3, None, 1)

        call("POST", "queues/runs/redrive")
        assert state("runs", dead_run) == "blocked"
        end(running, "complete")
        assert claim("runs")["id"] == dead_run
