"""Cases with many or large tasks and schedules, and the work that the cluster starts for them."""

import time

from tests.cluster.largest.cases import CROWD, HOUR, case, too_many_for_memory
from tests.cluster.largest.enlarge import text
from tests.cluster.largest.specification import BODY_MAX, json_max, limit
from tests.cluster.largest.state_leases import name
from tests.cluster.largest.trial import BURST

PAYLOAD_MAX, RESULT_MAX = json_max("queue", "payload"), json_max("queue", "result")
PAYLOAD, BATCH = text(PAYLOAD_MAX), limit("QUEUE_MANY_MAX")
QUEUE, DEAD = name(1), name(2)


def enqueue_large(trial, count, **more):
    return trial.each(lambda _: trial.call("queue.enqueue", queue=QUEUE, payload=PAYLOAD, **more)["id"], range(count))


def enqueue_small(trial, count, **more):
    return [task["id"] for first in range(0, count, BATCH)
            for task in trial.call("queue.enqueue", queue=QUEUE, body=[more] * min(BATCH, count - first))["tasks"]]


def claim(trial, count, **more):
    """Claims tasks, and returns the ID and the token of each."""
    claims = []
    while len(claims) < count:
        tasks = trial.call("queue.claim", queue=QUEUE, max=min(trial.bound("queue.claim", "max"), count - len(claims)),
                           **more)["tasks"]
        assert tasks, f"only {len(claims)} of {count} tasks could be claimed"
        claims += [{"id": task["id"], "token": task["token"]} for task in tasks]
    return claims


def await_tasks(trial, queue, state, count):
    trial.until("queue.get", lambda found: found[state] == count, queue=queue)


def page_through(trial, operation, **arguments):
    cursor = {}
    while (page := trial.call(operation, limit=BATCH, **arguments, **cursor))["more"]:
        cursor = {"cursor": page["cursor"]}


def with_dead_letters(trial):
    trial.call("queue.put", queue=DEAD)
    trial.call("queue.put", queue=QUEUE, max_attempts=1, dead_letter=DEAD, lease=HOUR)


@case("queue.list_tasks queue.get_task lease.expiry queue.redrive queue.purge queue.delete")
def dead_worker(trial):
    count = too_many_for_memory(PAYLOAD_MAX)
    with_dead_letters(trial)
    tasks = enqueue_large(trial, count)
    trial.read("queue.list_tasks", queue=QUEUE, payload=True, limit=trial.bound("queue.list_tasks", "limit"))
    trial.read("queue.get_task", queue=QUEUE, id=tasks[0])
    with trial.living_leases(1) as (lease,):
        claim(trial, count, lease=lease)
    with trial.step("lease.expiry", "large tasks become dead letters"):
        await_tasks(trial, DEAD, "ready", count)
    with trial.step("queue.purge", "alone"):
        page_through(trial, "queue.purge", queue=QUEUE, state="dead")
    with trial.step("queue.redrive", "without the original tasks"):
        page_through(trial, "queue.redrive", queue=DEAD)
        await_tasks(trial, QUEUE, "ready", count)
    trial.write("queue.delete", queue=QUEUE, force=True)


@case("task.deadline queue.purge task.retention")
def missed_deadlines(trial):
    count = too_many_for_memory(PAYLOAD_MAX)
    with_dead_letters(trial)
    # A deadline counts from the enqueue. A first, smaller run shows how far ahead a common deadline must be.
    began = time.monotonic()
    for task in enqueue_large(trial, count // 10 + 1):
        trial.call("queue.cancel", queue=QUEUE, id=task)
    due = time.monotonic() + 12 * (time.monotonic() - began)
    trial.each(lambda _: trial.call("queue.enqueue", queue=QUEUE, payload=PAYLOAD,
                                    deadline=f"{max(1, int(1000 * (due - time.monotonic())))}ms"), range(count))
    with trial.step("task.deadline", "large tasks become dead letters"):
        await_tasks(trial, DEAD, "ready", count)
    trial.at_the_limit(lambda n: trial.request("txn", "queue.purge", then=[{"op": "queue.purge", "queue": DEAD, "limit": n}]),
                       BATCH, "in a transaction")
    with trial.step("task.retention", "large tasks"):
        trial.call("queue.patch", queue=QUEUE, retain_dead="1s")
        await_tasks(trial, QUEUE, "dead", 0)


@case("queue.fail")
def failed_parent(trial):
    count = too_many_for_memory(PAYLOAD_MAX)
    with_dead_letters(trial)
    parent, = enqueue_large(trial, 1)
    enqueue_large(trial, count, after=[parent])
    trial.call("queue.patch", queue=QUEUE, retain_cancelled=0)
    with trial.step("queue.fail", "with large dependents"):
        trial.call("queue.fail", queue=QUEUE, **claim(trial, 1)[0], error="x" * trial.bound("queue.fail", "error"))
        await_tasks(trial, QUEUE, "blocked", 0)


@case("queue.enqueue queue.claim queue.fail")
def bursts_of_large_tasks(trial):
    """Claims and failures are small requests that move large payloads."""
    count = too_many_for_memory(PAYLOAD_MAX)
    with_dead_letters(trial)
    trial.repeated(trial.request("queue.enqueue", queue=QUEUE, payload=PAYLOAD))
    enqueue_large(trial, max(0, count - trial.call("queue.get", queue=QUEUE)["ready"]))
    lease = trial.call("lease.create", ttl=HOUR)["lease"]
    trial.burst([trial.request("queue.claim", queue=QUEUE, max=trial.bound("queue.claim", "max"), lease=lease)] * BURST)
    trial.call("lease.revoke", id=lease)
    await_tasks(trial, QUEUE, "claimed", 0)
    trial.burst([trial.request("queue.fail", queue=QUEUE, **each) for each in claim(trial, count)], "into dead letters, burst")


@case("queue.next queue.enqueue queue.enqueue_many queue.claim queue.get_task queue.list_tasks queue.complete")
def dependencies(trial):
    parents, most = trial.bound("queue.enqueue", "after"), trial.bound("queue.next", "done")
    trial.call("queue.put", queue=QUEUE, lease=HOUR)
    ids = enqueue_small(trial, parents)
    claims = claim(trial, parents)
    child = trial.write("queue.enqueue", "with the most dependencies", queue=QUEUE, after=ids, payload=PAYLOAD)["id"]
    batch = [{"after": ids}] * (limit("AFTER_TOGETHER_MAX") // parents)
    trial.repeated(trial.request("queue.enqueue", "queue.enqueue_many", queue=DEAD, body=batch), "with the most dependencies")
    trial.fill("queue.complete", ({"queue": QUEUE, "result": text(RESULT_MAX)} | each for each in claims[1:]))
    trial.write("queue.complete", "the last dependency", queue=QUEUE, **claims[0], result=text(RESULT_MAX))
    trial.read("queue.get_task", queue=QUEUE, id=child)
    trial.read("queue.list_tasks", "with results", queue=QUEUE, state="done", payload=True, limit=BATCH)
    assert len(trial.write("queue.claim", "with the largest inputs", queue=QUEUE)["tasks"][0]["inputs"]) == parents
    trial.burst([trial.request("queue.claim", queue=DEAD, max=most, ttl=HOUR)] * BURST, "with the largest inputs, burst")

    enqueue_small(trial, 3 * most)
    claims, error = claim(trial, 2 * most), "x" * (BODY_MAX // most // 2)
    result = text(BODY_MAX // most - len(error) - 150)
    finished = trial.write("queue.next", queue=QUEUE, done=[each | {"result": result} for each in claims[:most]],
                           failed=[each | {"error": error, "permanent": True} for each in claims[most:]], claim={"max": most})
    assert [each["state"] for each in finished["finished"]] == ["done"] * most + ["dead"] * most


@case("queue.cancel queue.complete")
def many_dependents(trial):
    trial.call("queue.put", queue=QUEUE, lease=HOUR)
    for operation in ("queue.cancel", "queue.complete"):
        parent = {"id": enqueue_small(trial, 1)[0]}
        if operation == "queue.complete":
            parent, = claim(trial, 1)
        enqueue_small(trial, 5 * CROWD, after=[parent["id"]])
        with trial.step(operation, "with many dependents"):
            trial.call(operation, queue=QUEUE, **parent)
            await_tasks(trial, QUEUE, "blocked", 0)


@case("queue.claim queue.enqueue_many queue.list_workers queue.get lease.expiry queue.redrive queue.purge")
def many_workers(trial):
    count, size = limit("QUEUE_WAITERS_MAX"), trial.bound("queue.claim", "worker")
    with_dead_letters(trial)
    with trial.step("queue.claim", "the most waiting claims"):
        workers = trial.park_in_batches([trial.request("queue.claim", queue=QUEUE, worker=name(i, size), wait="10m")
                                         for i in range(count)], lambda: trial.call("queue.get", queue=QUEUE)["waiting_claims"])
    with trial.step("queue.enqueue_many", "to the most waiting claims"):
        enqueue_small(trial, len(workers), payload=text(BODY_MAX // BATCH - 20))
        trial.collect(workers)
    trial.read("queue.list_workers", queue=QUEUE, limit=trial.bound("queue.list_workers", "limit"))
    trial.read("queue.get", queue=QUEUE, minutes=True)
    count = limit("QUEUE_LEASE_TASKS_MAX")
    enqueue_small(trial, count, payload=text(BODY_MAX // BATCH - 20))
    with trial.living_leases(1) as (lease,):
        claim(trial, count, lease=lease)
    with trial.step("lease.expiry", "the most tasks become dead letters"):
        await_tasks(trial, DEAD, "ready", count)
    trial.repeated(trial.request("queue.redrive", queue=DEAD, limit=BATCH))
    trial.repeated(trial.request("queue.purge", queue=QUEUE, limit=BATCH))


@case("queue.claim_any queue.enqueue_many queue.delete queue.next")
def workers_of_many_queues(trial):
    queues = [name(i + 1) for i in range(trial.bound("queue.claim_any", "queues"))]
    with_dead_letters(trial)
    with trial.step("queue.claim_any", "many claims wait in the most queues"):
        workers = trial.park_in_batches([trial.request("queue.claim_any", queues=queues, wait="10m")] * BATCH,
                                        lambda: trial.call("queue.get", queue=QUEUE)["waiting_claims"])
    trial.write("queue.delete", "with claims on the most queues", queue=queues[-1])
    with trial.step("queue.enqueue_many", "to claims on the most queues"):
        enqueue_small(trial, len(workers))
        trial.collect(workers)
    trial.repeated(trial.request("queue.next", queue=QUEUE, claim={"queues": queues}), "from the most queues")


@case("queue.list_tasks queue.get_task lease.expiry queue.delete")
def long_errors(trial):
    attempts, error = limit("QUEUE_ATTEMPTS_KEPT"), "x" * trial.bound("queue.fail", "error")
    with_dead_letters(trial)
    trial.call("queue.patch", queue=QUEUE, max_attempts=attempts + 1, max_losses=1, backoff=0)
    ids = enqueue_small(trial, BATCH)
    for _ in range(attempts):
        trial.fill("queue.fail", [{"queue": QUEUE, "error": error} | each for each in claim(trial, BATCH)])
    trial.read("queue.get_task", "with long errors", queue=QUEUE, id=ids[0])
    trial.read("queue.list_tasks", "with long errors", queue=QUEUE, by_error=True, limit=BATCH)
    with trial.living_leases(1) as (lease,):
        claim(trial, BATCH, lease=lease)
    with trial.step("lease.expiry", "tasks with long errors become dead letters"):
        await_tasks(trial, DEAD, "ready", BATCH)
    trial.write("queue.delete", "with long errors", queue=DEAD, force=True)


@case("queue.list_groups queue.cancel_many")
def task_groups(trial):
    listed = trial.bound("queue.list_groups", "limit")
    groups = [name(number, trial.bound("queue.enqueue", "group")) for number in range(listed)]
    for first in range(0, listed, BATCH):
        trial.call("queue.enqueue", queue=QUEUE, body=[{"group": group} for group in groups[first:first + BATCH]])
    trial.read("queue.list_groups", queue=QUEUE, limit=listed)
    enqueue_large(trial, too_many_for_memory(PAYLOAD_MAX), group="large")
    enqueue_small(trial, 100 * BATCH, group="many")
    for group in "large", "many":
        with trial.step("queue.cancel_many", f"{group} tasks"):
            page_through(trial, "queue.cancel_many", queue=QUEUE, group=group)
        assert trial.call("queue.get_group", queue=QUEUE, group=group)["length"] == 0


@case("schedule.list schedule.firing")
def simultaneous_schedules(trial):
    size = json_max("schedule", "payload")
    count = min(limit("SCHEDULES_MAX"), too_many_for_memory(size))
    trial.call("queue.put", queue=QUEUE)

    def create(numbers, start):
        trial.fill("schedule.put", ({"schedule": name(i), "queue": QUEUE, "payload": text(size), "every": "1d", "start": start}
                                    for i in numbers))

    # A first, smaller run shows how far ahead the common start must be.
    began, few = time.time(), count // 10
    create(range(few), int(1000 * (began + 86400)))
    trial.read("schedule.list", limit=trial.bound("schedule.list", "limit"))
    began = time.time()
    create(range(few), int(1000 * (began + 86400)))
    create(range(count), int(1000 * (time.time() + 1 + 13 * (time.time() - began))))
    with trial.step("schedule.firing", "all at the same time"):
        await_tasks(trial, QUEUE, "ready", count)
