"""coordd sandbox: reset, advance, outage and reservations, and what keeps it apart from real nodes."""

import concurrent.futures
import contextlib
import select
import subprocess
import threading
import time
from datetime import datetime, timedelta, timezone

import pytest

from tests.support.node import Node, binary, read_answer, until
from tests.support.sandbox import Sandbox
from tests.support.stream import Ended, Stream


@pytest.fixture
def box(tmp_path):
    with Sandbox(tmp_path) as sandbox:
        yield sandbox


def when(text):
    return datetime.fromisoformat(text)


def holders(box, name):
    status, _, lock = box.request("GET", f"/v1/locks/{name}")
    return [holder["owner"] for holder in lock["holders"]] if status == 200 else []


def tasks(box, queue):
    return box.ok("GET", f"/v1/queues/{queue}/tasks?limit=1000")["tasks"]


@contextlib.contextmanager
def wrapper(box, *arguments):
    """Runs a command under a grant, and yields when the command has started."""
    command = [binary(), *arguments, "--endpoints", f"http://127.0.0.1:{box.port}", "--", "sh", "-c", "echo up; read line"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout.readline() == "up\n"
            yield process
        finally:
            process.kill()


# --- apart from real nodes ---

@pytest.mark.parametrize("action", ["reset", "advance?by=1s", "outage?for=1s", "reserve?owner=a&for=1s"])
def test_serve_has_none_of_its_operations(node, action):
    status, headers, problem = node.request("POST", f"/v1/sandbox/{action}")
    assert (status, problem["code"], headers["Coord-Sandbox"]) == (404, "route_not_found", None)


@pytest.mark.parametrize("flag", ["--data-dir", "--config", "--join", "--initial-cluster", "--peer-listen", "--advertise-peer",
                                  "--observer", "--cluster-secret-file", "--second-cluster-secret-file", "--peer-cert"])
def test_it_rejects_the_flags_for_real_data_and_clusters(run, flag):
    for arguments in [flag, "x"], [f"{flag}=x"]:
        code, message = run("sandbox", "--listen", "127.0.0.1:0", *arguments)
        assert code == 2 and f"does not accept {flag};" in message


def test_it_ignores_the_variables_of_a_real_node_and_leaves_no_data(node, tmp_path):
    node.request("PUT", "/v1/kv/real", "data")
    assert node.stop() == 0
    before = {file: file.read_bytes() for file in node.data.rglob("*") if file.is_file()}
    variables = {"COORDD_DATA_DIR": str(node.data), "COORDD_JOIN": "127.0.0.1:1", "COORDD_SANDBOX_URL": "x"}
    (tmp_path / "box").mkdir()
    with Sandbox(tmp_path / "box", environment=variables) as box:
        assert box.code("GET", "/v1/kv/real") == (404, "key_not_found")
        box.control("reset")
        assert len(list(box.temporary.iterdir())) == 1
    assert not list(box.temporary.iterdir())
    assert before == {file: file.read_bytes() for file in node.data.rglob("*") if file.is_file()}


def test_serve_ignores_the_variable_of_the_fixtures(tmp_path):
    with Node(tmp_path, environment={"COORDD_SANDBOX_URL": "http://127.0.0.1:1"}) as node:
        assert node.request("GET", "/readyz")[0] == 200


def test_it_names_a_temporary_directory_that_it_cannot_use(run, tmp_path):
    code, message = run("sandbox", "--listen", "127.0.0.1:0", environment={"TMPDIR": str(tmp_path / "missing")})
    assert code == 1 and "set TMPDIR" in message


def test_it_is_reached_by_any_name_but_not_from_other_sites(box):
    status, headers, _ = box.request("POST", "/v1/sandbox/reset", None, {"Host": "coordd:7400"})
    assert (status, headers["Coord-Sandbox"]) == (200, "true")
    assert box.code("POST", "/v1/sandbox/reset", {"Origin": "https://example.com"}) == (403, "cross_site")
    assert not [path for path in box.ok("GET", "/v1/openapi.json")["paths"] if "sandbox" in path]


def test_it_accepts_no_member(box):
    status, _, problem = box.request("POST", "/v1/cluster/members", {"name": "n2", "id": "1" * 16, "peer": "127.0.0.1:1"})
    assert (status, problem["code"]) == (422, "change_refused") and "sandbox" in problem["detail"]


@pytest.mark.parametrize("action", ["advance", "advance?by=-1s", "advance?by=soon", "advance?by=36501d", "advance?by=1s&for=1s",
                                    "outage", "reserve?for=1s", "reset?owner=a%0Ab", "reset?owner=" + "a" * 256])
def test_bad_arguments_change_nothing(box, action):
    box.ok("PUT", "/v1/kv/a", "1")
    assert box.code("POST", f"/v1/sandbox/{action}") == (400, "bad_field")
    assert box.ok("GET", "/v1/kv/a") == "1"


def test_the_skipped_time_is_bounded(box):
    box.control("advance?by=36500d")
    assert box.code("POST", "/v1/sandbox/advance?by=1s") == (422, "senseless")
    box.control("reset")
    box.control("advance?by=1s")


# --- reset ---

def test_reset_gives_an_empty_cluster_at_the_real_time(box):
    for _ in range(50):  # A token also counts the node's own entries, of which a slow start has more.
        box.ok("PUT", "/v1/kv/a", "1")
    _, headers, old = box.request("POST", "/v1/locks/a/acquire?ttl=1h")
    box.control("advance?by=10m")
    box.control("outage?for=1h")
    with box.client() as client:
        assert client.request("GET", "/readyz")[0] == 503
        before = datetime.now(timezone.utc) - timedelta(seconds=1)
        assert before < when(box.control("reset")["time"]) <= datetime.now(timezone.utc)
        assert client.request("GET", "/v1/kv/a")[0] == 404
    assert box.ok("POST", "/v1/locks/a/acquire?ttl=1h")["token"] < old["token"]
    pinned = {"Coord-Cluster": headers["Coord-Cluster"]}
    assert box.code("POST", f"/v1/locks/a/release?token={old['token']}", pinned) == (409, "other_cluster")


@pytest.mark.parametrize("action", ["reset", "outage?for=1h"])
def test_waits_and_streams_end(box, action):
    box.ok("POST", "/v1/locks/a/acquire?ttl=1h")
    with box.client() as waiter, Stream(box.port, "/v1/watch?prefix=/kv/") as stream:
        assert stream.head()[0] == 200
        waiter.send("POST", "/v1/locks/a/acquire?ttl=1h&wait=10m")
        until(lambda: box.ok("GET", "/v1/locks/a")["waiters"], "the client waits")
        box.control(action)
        assert read_answer(waiter.connection)[0] == 503
        with pytest.raises(Ended):
            while True:
                stream.any()


def test_no_request_for_the_old_cluster_reaches_the_new_one(tmp_path):
    def write(cluster):
        with box.client() as client:
            while client.request("PUT", "/v1/kv/old", "1", {"Coord-Cluster": cluster})[0] != 409:
                client.request("GET", "/metrics")

    with Sandbox(tmp_path, "--api-threads", "2") as box, concurrent.futures.ThreadPoolExecutor() as pool:
        for _ in range(10):
            writers = [pool.submit(write, box.request("GET", "/readyz")[1]["Coord-Cluster"]) for _ in range(4)]
            until(lambda: box.request("GET", "/v1/kv/old")[0] == 200, "a write has arrived")
            box.control("reset")
            for writer in writers:
                writer.result()
            assert box.code("GET", "/v1/kv/old") == (404, "key_not_found")


def test_access_control_stays_on_after_a_reset(tmp_path):
    (tmp_path / "token").write_text("a" * 40)
    admin = {"Authorization": "Bearer " + "a" * 40}
    with Sandbox(tmp_path, "--admin-token-file", str(tmp_path / "token")) as box:
        for action in "advance?by=1h", "reset", "outage?for=1h", "outage?for=0", "reset":
            box.control(action)
            if action != "outage?for=1h":
                assert box.code("GET", "/v1/kv/a") == (401, "unauthenticated")
                assert box.code("GET", "/v1/kv/a", admin) == (404, "key_not_found")


# --- advance ---

def test_a_schedule_fires_for_each_night_at_its_time(box):
    box.ok("PUT", "/v1/schedules/nightly", {"cron": "0 2 * * *", "queue": "jobs", "overlap": "allow"})
    first = when(box.ok("GET", "/v1/schedules/nightly")["next"])
    box.control("advance?by=3d")
    delays = [when(task["enqueued_at"]) - first - timedelta(days=night) for night, task in enumerate(tasks(box, "jobs"))]
    assert len(delays) == 3 and all(timedelta() <= delay < timedelta(minutes=1) for delay in delays)


def test_delays_and_backoffs_end_exactly_when_they_are_due(box):
    box.ok("PUT", "/v1/queues/jobs", {"max_attempts": 4, "backoff": "1h", "backoff_factor": 1, "backoff_jitter": 0,
                                      "backoff_max": "1h"})
    box.ok("POST", "/v1/queues/jobs/tasks", {"payload": 1, "delay": "1h"})
    for attempt in range(1, 5):
        box.control("advance?by=55m")
        assert not box.ok("POST", "/v1/queues/jobs/claim")["tasks"]
        box.control("advance?by=5m")
        task, = box.ok("POST", "/v1/queues/jobs/claim")["tasks"]
        assert task["attempt"] == attempt
        box.ok("POST", f"/v1/queues/jobs/tasks/{task['id']}/fail?token={task['token']}")
    assert [task["state"] for task in tasks(box, "jobs")] == ["dead"]


def test_a_backlog_of_due_tasks_is_ready_when_advance_returns(box):
    for _ in range(5):
        box.ok("POST", "/v1/queues/jobs/tasks", [{"payload": 1, "delay": "1h"}] * 1000)
    box.control("advance?by=1h")
    assert box.ok("GET", "/v1/queues/jobs")["ready"] == 5000


def test_abandoned_grants_of_every_kind_age_and_expire(box):
    box.ok("POST", "/v1/queues/jobs/tasks", {"payload": 1})
    box.ok("POST", "/v1/queues/jobs/claim?ttl=1h")
    box.ok("POST", "/v1/locks/a/acquire?ttl=1h&owner=gone")
    box.ok("POST", "/v1/elections/a/campaign?ttl=1h&candidate=gone")
    box.ok("PUT", "/v1/groups/a/members/gone?ttl=1h")
    box.ok("PUT", "/v1/kv/a?ttl=30d", "1")

    def states():
        return (holders(box, "a"), box.request("GET", "/v1/elections/a/leader")[0], tasks(box, "jobs")[0]["state"] == "claimed",
                box.ok("GET", "/v1/groups/a/members/gone")["state"])

    box.control("advance?by=30m")
    assert states() == (["gone"], 200, True, "alive")
    assert box.ok("GET", "/v1/locks/a")["holders"][0]["expires_in_ms"] <= 30 * 60_000
    box.control("advance?by=30m")
    assert states() == ([], 404, False, "failed")
    assert box.ok("GET", "/v1/kv/a") == "1"
    box.control("advance?by=719h")
    assert box.code("GET", "/v1/kv/a") == (404, "key_not_found")


def test_a_silent_member_becomes_suspect(box):
    box.ok("PUT", "/v1/groups/a/members/gone?ttl=60s")
    box.control("advance?by=41s")
    assert box.ok("GET", "/v1/groups/a/members/gone")["state"] in ("suspect", "failed")


def test_one_renewal_restarts_the_ttl_but_does_not_keep_the_grant(box):
    token = box.ok("POST", "/v1/locks/a/acquire?ttl=1h&owner=a")["token"]
    box.control("advance?by=40m")
    box.ok("POST", f"/v1/locks/a/renew?token={token}")
    box.control("advance?by=40m")
    assert holders(box, "a") == ["a"]
    box.control("advance?by=40m")
    assert holders(box, "a") == []


def test_an_expiry_happens_at_its_time_and_starts_later_timers(box):
    enqueue = {"op": "queue.enqueue", "queue": "jobs", "payload": 1, "delay": "1h"}
    box.ok("POST", "/v1/leases", {"ttl": "1h", "on_expire": [enqueue]})
    end = when(box.control("advance?by=5h")["time"])
    task, = tasks(box, "jobs")
    assert task["state"] == "ready" and abs(end - when(task["enqueued_at"]) - timedelta(hours=4)) < timedelta(minutes=5)


def test_a_hold_stream_keeps_its_lock_until_max_hold(box):
    with Stream(box.port, "/v1/locks/a/hold?owner=a&max_hold=2h", method="POST") as stream:
        stream.event()
        box.control("advance?by=1h")
        assert holders(box, "a") == ["a"]
        box.control("advance?by=1h")
        assert holders(box, "a") == []


@pytest.mark.timing
@pytest.mark.parametrize("arguments", [["lock", "a"], ["elect", "a"], ["once", "a"], ["member", "a", "m"]],
                         ids=lambda each: each[0])
def test_a_command_keeps_its_grant(box, arguments):
    with wrapper(box, *arguments, "--ttl", "60s") as process:
        leases = {lease["lease"] for lease in box.ok("GET", "/v1/leases")["leases"]}
        for _ in range(3):
            box.control("advance?by=1h")
        assert leases and leases == {lease["lease"] for lease in box.ok("GET", "/v1/leases")["leases"]}
        process.communicate("\n", timeout=60)
        assert process.returncode == 0


@pytest.mark.timing
def test_any_client_that_renews_regularly_keeps_its_grant_until_it_stops(box):
    token = box.ok("POST", "/v1/locks/a/acquire?ttl=30s&owner=a")["token"]
    stop, renewed = threading.Event(), threading.Event()

    def renew():
        while not stop.wait(1.3):
            box.ok("POST", f"/v1/locks/a/renew?token={token}")
            renewed.set()

    with concurrent.futures.ThreadPoolExecutor() as pool:
        renewing = pool.submit(renew)
        assert renewed.wait(60)
        box.control("advance?by=1d")
        stop.set()
        renewing.result()
    assert holders(box, "a") == ["a"]
    box.control("advance?by=1m")
    assert holders(box, "a") == []


@pytest.mark.timing
def test_a_holder_that_has_stalled_before_the_advance_keeps_its_grant(box):
    token = box.ok("POST", "/v1/locks/a/acquire?ttl=60s&owner=a")["token"]
    until(lambda: box.ok("GET", "/v1/locks/a")["holders"][0]["expires_in_ms"] < 58_500, "a long silence", pause_s=0.05)
    with box.client() as client:
        client.send("POST", "/v1/sandbox/advance?by=1h")
        assert not select.select([client.connection.sock], [], [], 0.2)[0]
        box.ok("POST", f"/v1/locks/a/renew?token={token}")
        assert read_answer(client.connection)[0] == 200
    assert holders(box, "a") == ["a"]


@pytest.mark.timing
def test_a_worker_can_finish_a_task_before_the_clock_reaches_its_timeout(box):
    box.ok("POST", "/v1/queues/jobs/tasks", {"payload": 1, "delay": "1h", "timeout": "5m"})
    command = [binary(), "work", "jobs", "--tasks", "1", "--endpoints", f"http://127.0.0.1:{box.port}", "--", "sleep", "0.3"]
    with subprocess.Popen(command) as worker:
        try:
            until(lambda: "\ncoordd_waiters 1\n" in box.ok("GET", "/metrics"), "the worker waits", limit_s=20, pause_s=0.05)
            box.control("advance?by=70m")
            assert [(task["state"], task["attempts"]) for task in tasks(box, "jobs")] == [("done", 1)]
        finally:
            worker.kill()


def test_it_does_not_guess_whether_a_rarely_renewed_lease_is_abandoned(tmp_path):
    with Sandbox(tmp_path, "--etcd-listen", "127.0.0.1:0") as box:
        lease = box.ok("POST", "/v1/leases?ttl=1h")["lease"]
        box.control("advance?by=1m")
        status, _, problem = box.request("POST", "/v1/sandbox/advance?by=1d")
        assert (status, problem["code"]) == (412, "precondition_failed") and lease in problem["detail"]
        box.ok("DELETE", f"/v1/leases/{lease}")
        box.ok("PUT", f"/v1/kv/a?lease={box.ok('POST', '/v1/leases?ttl=4s')['lease']}", "1")
        box.control("advance?by=1d")
        assert box.code("GET", "/v1/kv/a") == (404, "key_not_found")


def test_health_checks_do_not_follow_the_frequent_renewals(box, tmp_path):
    def renewals():
        return float(box.ok("GET", "/metrics").partition("\ncoordd_renewals_total ")[2].split()[0])

    began = time.monotonic()
    with wrapper(box, "lock", "a", "--ttl", "60s", "--check", f"echo >>{tmp_path}/checks"):
        until(lambda: renewals() >= 10, "ten renewals", pause_s=0.05)
    checks = (tmp_path / "checks").stat().st_size if (tmp_path / "checks").exists() else 0
    assert checks <= 1 + (time.monotonic() - began) / 20


def test_a_client_can_abandon_an_endless_advance(box):
    box.control("reset?owner=a")
    box.ok("PUT", "/v1/schedules/often", {"every": "1s", "queue": "jobs"})
    with box.client() as client:
        client.send("POST", "/v1/sandbox/advance?by=36500d&owner=a")
        until(lambda: when(box.control("reserve?owner=a&for=1h")["time"]) > datetime.now(timezone.utc) + timedelta(minutes=1),
              "the time runs")
    box.control("reset?owner=a")


# --- outages ---

def test_an_outage_rejects_requests_and_keeps_the_data(box):
    _, headers, grant = box.request("POST", "/v1/locks/a/acquire?ttl=10m&owner=a")
    box.ok("POST", "/v1/queues/jobs/tasks", {"payload": 1, "delay": "30m"})
    box.control("outage?for=1h")
    for request in ("PUT", "/v1/kv/a"), ("GET", "/v1/locks/a"), ("GET", "/v1/watch?prefix=/"), ("GET", "/readyz"):
        assert box.code(*request) == (503, "no_leader")
    assert box.request("GET", "/livez")[0] == 200
    box.control("advance?by=55m")
    assert box.code("GET", "/v1/locks/a") == (503, "no_leader")
    box.control("advance?by=6m")
    assert tasks(box, "jobs")[0]["state"] == "ready"
    renewal = box.request("POST", f"/v1/locks/a/renew?token={grant['token']}", None, {"Coord-Cluster": headers["Coord-Cluster"]})
    assert renewal[0] == 200


def test_an_outage_ends_by_itself_or_on_request(box):
    box.control("outage?for=50ms")
    until(lambda: box.request("PUT", "/v1/kv/a", "1")[0] < 300, "the outage has ended")
    box.control("outage?for=1h")
    box.control("outage?for=0")
    assert box.ok("GET", "/v1/kv/a") == "1"
    box.control("outage?for=1h")  # The fixture checks that it also stops cleanly now.


# --- sharing ---

def test_a_reservation_keeps_other_runs_out(box):
    box.control("reset?owner=a")
    box.control("reserve?owner=a&for=1h")
    box.ok("PUT", "/v1/kv/a", "1")
    for action in "reset?", "advance?by=1d&", "outage?for=1h&":
        for owner in "", "b":
            status, _, problem = box.request("POST", f"/v1/sandbox/{action}owner={owner}")
            assert (status, problem["code"], problem["detail"]) == (409, "sandbox_in_use", "the sandbox is reserved by a")
    box.control("advance?by=1d&owner=a")
    assert box.code("POST", "/v1/sandbox/reset?owner=b") == (409, "sandbox_in_use")
    assert box.ok("GET", "/v1/kv/a") == "1"


def test_a_displaced_run_notices_it(box):
    box.control("reset?owner=a")
    box.control("reserve?owner=a&for=0")
    box.control("reserve?owner=a&for=0")
    box.control("reset?owner=b")
    box.control("reserve?owner=b&for=0")
    for action in "reserve?for=1s", "advance?by=1s", "outage?for=1s":
        assert box.code("POST", f"/v1/sandbox/{action}&owner=a") == (409, "sandbox_in_use")


def test_only_one_of_several_concurrent_resets_wins(box):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        statuses = pool.map(lambda owner: box.request("POST", f"/v1/sandbox/reset?owner={owner}")[0], range(8))
        assert sorted(statuses) == [200] + [409] * 7
