"""A worker keeps its supervisor and its connections, and claims the next task in the request that reports the last one."""

import contextlib
import itertools
import json
import os
import signal
import subprocess
import threading
from pathlib import Path
from typing import Any, Callable, Iterator

import pytest

from tests.clients.relay import LOSE, PASS, WITHHOLD, Relay, Request, first, response, success
from tests.support.client import FAMILY, STUBBORN, alive, ended, keeper_of, lines, pids
from tests.support.node import Node, until
from tests.support.wrappers import enqueue, get

Worker = subprocess.Popen[str]
Start = Callable[..., Worker]
# Each payload is a script. A pipe's program gets only those that print the result or fail.
SHELL = ["--", "sh", "-c", 'eval "$(cat)"']
both_kinds = pytest.mark.parametrize("pipe", [False, True], ids=["command", "pipe"])


@pytest.fixture
def relay(node: Node) -> Iterator[Relay]:
    with Relay(node.port, records_probes=False) as running:
        yield running


@pytest.fixture
def work(client: Start, relay: Relay) -> Start:
    def start(*options: str, pipe: bool = False, **more: Any) -> Worker:
        ttl = [] if any(option.startswith("--ttl") for option in options) else ["--ttl=1h"]
        return client("work", "jobs", *options, *ttl, "--endpoints", relay.url, *["--pipe"] if pipe else SHELL,
                      stdin=subprocess.PIPE, **more)
    return start


def serve(worker: Worker, count: int) -> None:
    """Answers that many tasks if the worker has a pipe."""
    assert worker.stdin and worker.stdout
    for _ in range(count if "--pipe" in str(worker.args) else 0):
        word, _, rest = json.loads(worker.stdout.readline())["payload"].partition(" ")
        print("done" if word == "echo" else "fail", rest, file=worker.stdin, flush=True)


def add(node: Node, *scripts: str, **fields: Any) -> list[str]:
    return [enqueue(node, payload=script, **fields) for script in scripts]


def fields_of(node: Node, task: str, *names: str) -> list[Any]:
    found = get(node, task)
    return [found[name] for name in names]


def await_state(node: Node, task: str, state: str) -> None:
    until(lambda: get(node, task)["state"] == state, f"{task} is {state}")


@both_kinds
@pytest.mark.parametrize("queues", [["jobs"], ["jobs", "more"]], ids=["one", "several"])
def test_a_task_takes_one_request_and_no_connection(node: Node, relay: Relay, work: Start, pipe: bool,
                                                    queues: list[str]) -> None:
    """The limits allow for a few retries on a slow machine."""
    count = 40
    for queue in queues:
        tasks = [{"payload": f"echo {n}" if n % 5 else "exit 3", "max_attempts": 1} | ({"timeout": "1d"} if n % 2 else {})
                 for n in range(count // len(queues))]
        assert node.request("POST", f"/v1/queues/{queue}/tasks", tasks)[0] == 201
    extra = f"/v1/queues/{queues[-1]}/tasks/" + node.request("POST", f"/v1/queues/{queues[-1]}/tasks", {})[2]["id"]
    worker = work(*queues[1:], "--order=strict", f"--tasks={count}", pipe=pipe)
    serve(worker, count)
    assert worker.wait(120) == 0
    assert len(relay.connections) <= 10 and len(relay.requests) <= count + 12
    assert fields_of(node, extra, "state", "attempts", "releases") == ["ready", 0, 0], "the last report claims nothing"
    for queue in queues:
        path = f"/v1/queues/{queue}/tasks"
        ids = sorted(int(task["id"]) for task in get(node, path)["tasks"])[:count // len(queues)]
        assert [fields_of(node, f"{path}/{id}", "state", "result") for id in ids] == [
            ["done", str(n)] if n % 5 else ["dead", None] for n in range(len(ids))]


def test_a_later_command_gets_only_its_own_task_and_the_callers_descriptors(node: Node, work: Start, tmp_path: Path) -> None:
    script = 'ls /proc/$$/fd >>descriptors; echo "$COORD_TASK $COORD_FENCING_TOKEN"; cat "$COORD_TASK_FILE"'
    tasks = add(node, script + " # " + "x" * 5000, script, script)
    with open(os.devnull, "rb") as passed:
        assert ended(work("--tasks=3", pass_fds=[passed.fileno()]))[0] == 0
        seen = lines(tmp_path / "descriptors")
        assert seen == seen[:len(seen) // 3] * 3 and str(passed.fileno()) in seen
    for task in tasks:
        variables, text = get(node, task)["result"].split("\n", 1)
        assert variables == "{id} {token}".format(**json.loads(text)) and task.endswith("/" + variables.split()[0])


@pytest.mark.parametrize("status, code", [(507, "storage_full"), (403, "forbidden"), (503, "operation_suspended")])
def test_a_report_is_repeated_alone_if_the_claim_is_rejected(node: Node, relay: Relay, work: Start, status: int,
                                                             code: str) -> None:
    tasks = add(node, "echo a", "echo b")
    relay.rule = lambda request: response(status, code, status == 503) if "/next" in request.target else PASS
    assert ended(work("--tasks=2")) == (0, "", "")
    assert relay.matching("/next") and [fields_of(node, task, "result", "attempts") for task in tasks] == [["a", 1], ["b", 1]]


def test_a_rejected_result_is_explained_and_the_next_task_runs(node: Node, work: Start) -> None:
    lost, following = add(node, '"$COORDD" call queue.release jobs $COORD_TASK token=$COORD_FENCING_TOKEN delay=1h', "echo b")
    code, _, said = ended(work("--tasks=2"))
    assert code == 0 and "cannot complete task" in said
    assert get(node, lost)["state"] == "scheduled" and fields_of(node, following, "result", "attempts") == ["b", 1]


@pytest.mark.parametrize("script, state", [("echo a", "done"), ("exit 3", "dead")])
@pytest.mark.parametrize("earlier", [0, 1], ids=["new", "reused"])
@pytest.mark.parametrize("rejects", [False, True], ids=["replayed", "rejected"])
def test_a_lost_response_loses_no_task(node: Node, relay: Relay, work: Start, script: str, state: str, earlier: int,
                                       rejects: bool) -> None:
    """On a reused connection, libcurl repeats the request by itself. A rejection of that retry proves nothing."""
    def lose(request: Request) -> Any:
        if "/next" not in request.target or not reports(request):
            return PASS
        if request is next(filter(reports, relay.matching("/next"))):
            return LOSE
        return response(507, "storage_full") if rejects and not relay.matching(reported) else PASS

    def reports(request: Request) -> bool:
        return f'"id":"{reported.rpartition("/")[2]}"'.encode() in request.body

    *_, reported, following = add(node, *["true"] * earlier, script, "echo b", max_attempts=1)
    relay.rule = lose
    code, _, said = ended(work(f"--tasks={earlier + 2}"))
    assert code == 0 and "cannot" not in said and get(node, reported)["state"] == state
    assert fields_of(node, following, "result", "losses") == ["b", 0]
    assert len({request.headers["idempotency-key"] for request in filter(reports, relay.matching("/next"))}) == 1


def test_the_task_of_a_truncated_response_does_not_stay_claimed(node: Node, relay: Relay, work: Start) -> None:
    def truncate(request: Request) -> Any:
        if "/next" not in request.target:
            return PASS
        node.request("POST", request.target, request.body)
        return success({"response_truncated": True})

    tasks = add(node, "echo a", "echo b")
    relay.rule = truncate
    assert ended(work("--tasks=2"))[0] == 0 and [get(node, task)["result"] for task in tasks] == ["a", "b"]


@pytest.mark.parametrize("way, pipe", [*itertools.product(["SIGTERM", "SIGKILL", "group"], [False, True]), ("SIGSTOP", True)])
def test_a_task_that_is_claimed_during_a_signal_returns_unharmed(node: Node, relay: Relay, work: Start, pipe: bool,
                                                                 way: str) -> None:
    signalled = threading.Event()
    relay.rule = lambda request: ("/next" not in request.target or signalled.wait(120)) and PASS
    reported, following = add(node, "echo a", "echo b", max_attempts=1, max_losses=1)
    worker = work("--tasks=2", pipe=pipe, start_new_session=True)
    serve(worker, 1)
    until(lambda: relay.matching("/next"), "the report is in flight")
    keeper, number = keeper_of(worker), getattr(signal, way, signal.SIGTERM)
    (os.killpg if way == "group" else os.kill)(worker.pid, number)
    if way in ("SIGKILL", "SIGSTOP"):
        os.waitid(os.P_PID, worker.pid, os.WEXITED | os.WSTOPPED | os.WNOWAIT)
    signalled.set()
    await_state(node, reported, "done")
    if way == "SIGSTOP":
        await_state(node, following, "ready")
        worker.send_signal(signal.SIGCONT)
        serve(worker, 1)
    assert worker.wait(120) == (0 if way == "SIGSTOP" else -number)
    until(lambda: not alive(keeper), "the supervisor has exited")
    assert fields_of(node, following, "state", "failures", "losses") == ["done" if way == "SIGSTOP" else "ready", 0, 0]


def test_a_program_that_ends_after_its_answer_costs_the_next_task_nothing(node: Node, relay: Relay, work: Start) -> None:
    closed = threading.Event()
    relay.rule = lambda request: ("/next" not in request.target or closed.wait(120)) and PASS
    reported, following = add(node, "echo a", "echo b", max_attempts=1, max_losses=1)
    worker = work(pipe=True)
    serve(worker, 1)
    assert worker.stdin
    worker.stdin.close()
    worker.stdin = None
    closed.set()
    assert ended(worker)[:2] == (0, "")
    await_state(node, following, "ready")
    assert get(node, reported)["state"] == "done"


@both_kinds
def test_the_claim_of_a_killed_supervisor_does_not_last(node: Node, relay: Relay, work: Start, pipe: bool) -> None:
    relay.rule = lambda request: WITHHOLD if "/next" in request.target else PASS
    tasks = add(node, "echo a", "echo b")
    worker = work("--tasks=2", pipe=pipe)
    serve(worker, 1)
    await_state(node, tasks[1], "claimed")
    os.kill(keeper_of(worker), signal.SIGKILL)
    serve(worker, 1)
    assert worker.wait(120) == 0 and [get(node, task)["result"] for task in tasks] == ["a", "b"]


def idle_worker(node: Node, work: Start, *options: str, pipe: bool = False) -> tuple[Worker, int]:
    """Returns a worker that has finished one task, and its supervisor."""
    task, = add(node, "echo a")
    worker = work(*options, pipe=pipe)
    serve(worker, 1)
    await_state(node, task, "done")
    until(lambda: get(node, "/v1/queues/jobs")["waiting_claims"], "the worker waits")
    return worker, keeper_of(worker)


@both_kinds
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_an_idle_worker_ends_with_its_supervisor(node: Node, work: Start, pipe: bool, number: int) -> None:
    worker, keeper = idle_worker(node, work, pipe=pipe)
    worker.send_signal(number)
    assert worker.wait(120) == -number
    until(lambda: not alive(keeper) and not get(node, "/v1/queues/jobs")["waiting_claims"], "nothing of the worker is left")


@both_kinds
def test_an_idle_supervisor_is_kept_and_is_replaced_if_it_dies(node: Node, work: Start, pipe: bool) -> None:
    worker, keeper = idle_worker(node, work, pipe=pipe)
    for kills in False, True:
        if kills:
            until(lambda: get(node, "/v1/queues/jobs")["waiting_claims"], "the worker waits")
            os.kill(keeper, signal.SIGKILL)
            until(lambda: not Path(f"/proc/{keeper}").exists(), "the supervisor has been reaped")
        task, = add(node, "echo b", max_losses=1)
        serve(worker, 1)
        await_state(node, task, "done")
        assert (keeper_of(worker) != keeper) == kills and get(node, task)["attempts"] == 1


def test_an_idle_worker_survives_closed_connections_and_a_rotated_token(node: Node, relay: Relay, work: Start,
                                                                        tmp_path: Path) -> None:
    token = tmp_path / "token"
    token.write_text("a" * 32)
    relay.dropped_headers = ("Authorization",)
    worker, keeper = idle_worker(node, work, "--tasks=2", f"--token-file={token}")
    (tmp_path / "rotated").write_text("b" * 32)
    (tmp_path / "rotated").rename(token)
    relay.disconnect()
    task, = add(node, "echo $PPID")
    assert ended(worker)[0] == 0 and get(node, task)["result"] == str(keeper)
    assert relay.matching(task + "/complete")[-1].headers["authorization"] == "Bearer " + "b" * 32


def test_no_command_starts_after_a_signal_to_the_idle_supervisor(node: Node, work: Start, tmp_path: Path) -> None:
    worker, keeper = idle_worker(node, work)
    os.kill(keeper, signal.SIGTERM)
    task, = add(node, "touch ran", max_attempts=1)
    assert worker.wait(120) == -signal.SIGTERM
    assert get(node, task)["state"] == "ready" and not (tmp_path / "ran").exists()


@pytest.mark.parametrize("victim", ["worker", "supervisor"])
def test_a_later_command_is_stopped_if_either_process_is_killed(node: Node, work: Start, tmp_path: Path, victim: str) -> None:
    task = add(node, "true", FAMILY)[1]
    worker = work("--tasks=2")
    running = pids(tmp_path)
    os.kill(worker.pid if victim == "worker" else keeper_of(worker), signal.SIGKILL)
    await_state(node, task, "ready")
    assert not any(map(alive, running))


@pytest.mark.timing
@pytest.mark.parametrize("victim", ["worker", "supervisor"])
def test_a_later_command_is_stopped_in_time_if_either_process_is_paused(node: Node, relay: Relay, work: Start, tmp_path: Path,
                                                                        victim: str) -> None:
    task = add(node, "true", STUBBORN)[1]
    worker = work("--tasks=2", "--ttl=3s")
    running = pids(tmp_path)
    paused = worker.pid if victim == "worker" else keeper_of(worker)
    os.kill(paused, signal.SIGSTOP)
    try:
        relay.kill()
        until(lambda: get(node, task)["state"] != "claimed", "the claim has expired")
        assert not any(map(alive, running))
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.kill(paused, signal.SIGKILL)


@pytest.mark.timing
def test_a_task_from_a_delayed_response_is_stopped_before_its_timeout(node: Node, relay: Relay, work: Start,
                                                                      tmp_path: Path) -> None:
    relay.rule = first(0.6, "/next")
    add(node, "true")
    task, = add(node, STUBBORN, timeout="3s", max_losses=1)
    work("--tasks=2")
    running = pids(tmp_path)
    await_state(node, task, "dead")
    assert not any(map(alive, running))


@pytest.mark.timing
def test_quick_tasks_keep_the_lease_and_the_connections(node: Node, relay: Relay, work: Start) -> None:
    worker = work("--ttl=6s", pipe=True)
    add(node, "echo a")
    while sum(request.renews for request in relay.requests) < 2:
        add(node, "echo a")
        serve(worker, 1)
    assert len(relay.matching("/v1/leases?")) == 1 and len(relay.connections) <= 10


def test_a_worker_continues_after_a_later_task_is_cancelled(node: Node, relay: Relay, work: Start, tmp_path: Path) -> None:
    relay.added_headers = b"Coord-Sandbox: true\r\n"  # makes the renewals frequent
    _, cancelled, *following = add(node, "true", FAMILY, "echo a", "echo b")
    worker = work("--tasks=4")
    running = pids(tmp_path)
    assert node.request("DELETE", cancelled)[0] < 300
    assert ended(worker)[0] == 0 and not any(map(alive, running))
    assert get(node, cancelled)["state"] == "cancelled" and [get(node, task)["result"] for task in following] == ["a", "b"]
