"""Wall clocks that are wrong, jump under a leader, and go back."""

import os
import threading
import time
from datetime import datetime

import pytest

from tests.support.clocks import DAY, SHIM, lead, needs_clock_shim, off_s, state, with_clocks, with_one_ahead
from tests.support.cluster import Cluster
from tests.support.node import Node, until

pytestmark = needs_clock_shim

KEY = {"Idempotency-Key": "pay-1"}


def set_clock(ahead, seconds):
    """Replaces the file in one step: the shim would take a file that is being rewritten for an offset of zero."""
    new = ahead.with_suffix(".new")
    new.write_text(str(seconds))
    new.replace(ahead)


def difference(node):
    text = node.request("GET", "/metrics")[2]
    return float(next(line for line in text.splitlines() if line.startswith("coordd_clock_difference_seconds ")).split()[1])


def test_a_wrong_clock_is_told_and_does_not_lead(tmp_path):
    cluster, ahead = with_one_ahead(tmp_path, 7200)
    with cluster:
        for node in cluster.nodes.values():
            until(lambda: "of the other members\" node=n3 ahead_ms=7" in node.log_text(), "it says so")
        until(lambda: 7190 < difference(cluster["n3"]) < 7210 and abs(difference(cluster["n1"])) < 1, "and by how much")
        until(lambda: 7190000 < (cluster.member("n3")["clock_ahead_ms"] or 0) < 7210000, "the cluster shows it")
        assert cluster.member("n1")["clock_ahead_ms"] is None and cluster.member("n3")["clock_behind_ms"] is None

        def hands_over():
            """On a busy machine n3 may lose an election before it acts, and then it gets another turn."""
            lead(cluster, "n3")
            until(lambda: cluster.leader() in ("n1", "n2"), "another one leads")
            return "the clock is wrong: transferring leadership" in cluster["n3"].log_text()

        until(hands_over, "n3 transfers its leadership")
        ahead.write_text("0")
        for node in cluster.nodes.values():
            until(lambda: "right again\" node=n3" in node.log_text() and abs(difference(node)) < 1, "all is well")


def test_one_wrong_clock_moves_nobody(tmp_path):
    """It is two days ahead and leads for a moment: what is for tomorrow stays where it is."""
    cluster, _ = with_one_ahead(tmp_path, 2 * DAY)
    with cluster:
        until(lambda: "node=n3 ahead_ms" in cluster["n3"].log_text(), "it knows")
        made = cluster["n1"].request("POST", "/v1/queues/q/tasks", {"payload": 1, "delay": "24h"})[2]["id"]
        tomorrow = int((time.time() + DAY) * 1000)
        at = cluster["n1"].request("POST", "/v1/queues/q/tasks", {"payload": 1, "not_before": tomorrow})[2]["id"]
        lead(cluster, "n3")
        for node in cluster.nodes.values():
            assert abs(off_s(node)) < 60
            assert state(node, made) == state(node, at) == "scheduled"


def test_clocks_that_are_set_are_followed_at_once_and_spans_are_not(tmp_path):
    cluster, ahead = with_clocks(tmp_path, ["n1", "n2", "n3"], 0)
    with cluster:
        node = cluster["n1"]
        soon = int((time.time() + DAY - 60) * 1000)
        span = node.request("POST", "/v1/queues/q/tasks", {"payload": 1, "delay": "1h"})[2]["id"]
        day = node.request("POST", "/v1/queues/q/tasks", {"payload": 1, "not_before": soon})[2]["id"]
        later = node.request("POST", "/v1/queues/q/tasks", {"payload": 1, "not_before": soon + 7200000})[2]["id"]
        first = node.request("POST", "/v1/queues/pay/tasks", {"payload": "ada 10"}, headers=KEY)[2]
        noon = time.gmtime(time.time() + DAY / 2)
        daily = {"queue": "s", "cron": f"{noon.tm_min} {noon.tm_hour} * * *"}
        assert node.request("PUT", "/v1/schedules/daily", daily)[0] == 201
        assert node.request("PUT", "/v1/schedules/hourly", {"queue": "s", "every": "1h"})[0] == 201
        for seconds in (DAY, -DAY):
            set_clock(ahead, seconds)
            until(lambda: abs(off_s(node) - seconds) < 5, "times of day follow", pause_s=0.02)
            until(lambda: state(node, day) == "ready", "what is for that day begins")
            assert state(node, span) == state(node, later) == "scheduled"
            assert node.request("POST", "/v1/queues/pay/tasks", {"payload": "ada 10"}, headers=KEY)[2] == first
        until(lambda: node.request("GET", "/v1/schedules/daily")[2]["counts"]["fired"] == 1, "what was missed ran once")
        assert node.request("GET", "/v1/schedules/hourly")[2]["counts"]["fired"] == 0
        cluster.kill9(cluster.wait_leader())
        until(lambda: abs(off_s(cluster[cluster.wait_leader()]) + DAY) < 5, "the next leader has the same time")


def test_a_clock_that_goes_back_over_a_change_of_summer_time(tmp_path):
    """2:30 comes twice in Berlin, and once more when the clock is set back: the schedule fires once."""
    ahead = tmp_path / "ahead"

    def show(text):
        set_clock(ahead, int(datetime.fromisoformat(text + "+00:00").timestamp() - time.time()))

    show("2026-10-25T00:10:00")
    with Node(tmp_path / "data", environment={"SHIM_AHEAD": str(ahead)}, preload=SHIM) as node:
        schedule = {"queue": "q", "cron": "30 2 * * *", "time_zone": "Europe/Berlin", "overlap": "allow"}
        assert node.request("PUT", "/v1/schedules/s", schedule)[0] == 201

        def look():
            return node.request("GET", "/v1/schedules/s")[2]

        show("2026-10-25T00:29:58")
        until(lambda: look()["counts"]["fired"] == 1, "it fires")
        for again in ("2026-10-25T01:29:58", "2026-10-25T00:29:58"):
            show(again)
            half_past = datetime.fromisoformat(again + "+00:00").timestamp() + 2
            until(lambda: 2 < off_s(node) + time.time() - half_past < 600, "the node's clock is just past 2:30", pause_s=0.05)
            assert look()["counts"]["fired"] == 1 and look()["next"] == "2026-10-26T01:30:00.000Z"
        show("2026-10-26T01:29:58")
        until(lambda: look()["counts"]["fired"] == 2, "it fires the next day")


def test_a_leader_whose_clock_is_ahead_remembers_what_the_one_before_did(tmp_path):
    """An Idempotency-Key is kept for 10 minutes: 11 more on the clock of the next leader are not that long."""
    cluster, _ = with_one_ahead(tmp_path, 660)
    with cluster:
        lead(cluster, "n1")
        status, _, first = cluster["n1"].request("POST", "/v1/queues/pay/tasks", {"payload": "ada 10"}, headers=KEY)
        assert status == 201
        lead(cluster, "n3")
        for name in cluster.nodes:
            assert cluster[name].request("PUT", f"/v1/kv/{name}", b"x")[0] == 201  # by then its time has come
            status, headers, again = cluster[name].request("POST", "/v1/queues/pay/tasks", {"payload": "ada 10"}, headers=KEY)
            assert status == 201 and headers["Idempotency-Replayed"] == "true" and again == first


@pytest.mark.parametrize("step_ms", [900, -900])
def test_a_small_clock_correction_does_not_end_an_attempt_before_the_deadline_of_its_worker(tmp_path, step_ms):
    ahead = tmp_path / "ahead"
    set_clock(ahead, 1000)
    with Node(tmp_path / "data", environment={"SHIM_AHEAD_MS": str(ahead)}, preload=SHIM) as node:
        assert node.request("POST", "/v1/queues/q/tasks?timeout=2s", {"payload": 1})[0] == 201
        deadlines = [time.monotonic() + 0.99 * 2]
        [task] = node.request("POST", "/v1/queues/q/claim?worker=w")[2]["tasks"]
        set_clock(ahead, 1000 + step_ms)

        def has_ended():
            sent = time.monotonic()
            status, _, extended = node.request("POST", f"/v1/queues/q/tasks/{task['id']}/extend?token={task['token']}")
            if status == 200:
                deadlines.append(sent + 0.99 * extended["timeout_left_ms"] / 1000)
            return status == 410

        until(has_ended, "the attempt ends", pause_s=0.02)
        assert time.monotonic() >= max(deadlines)


def claim_task(node, timeout):
    """Returns a function that extends the claim on a node and returns timeout_left_ms."""
    assert node.request("POST", f"/v1/queues/q/tasks?timeout={timeout}", {"payload": 1})[0] == 201
    [task] = node.request("POST", "/v1/queues/q/claim?worker=w&ttl=5m")[2]["tasks"]
    return lambda at: at.request("POST", f"/v1/queues/q/tasks/{task['id']}/extend?token={task['token']}")[2]["timeout_left_ms"]


def test_a_small_clock_correction_does_not_reduce_the_reported_timeout(tmp_path):
    ahead = tmp_path / "ahead"
    set_clock(ahead, 0)
    with Node(tmp_path / "data", environment={"SHIM_AHEAD_MS": str(ahead)}, preload=SHIM) as node:
        assert node.request("PUT", "/v1/kv/k", b"x")[0] == 201
        set_clock(ahead, 900)
        began = time.monotonic()
        left_ms = claim_task(node, "60s")(node)
        assert left_ms >= 60_000 - 1010 * (time.monotonic() - began) - 5


def with_offsets(directory, **offsets_ms):
    """Returns three nodes that are not started. The file `slow` delays their flushes."""
    cluster = Cluster(directory, 3)
    founders = ",".join(f"{name}={cluster.address(name)}" for name in cluster.founders)
    for name in cluster.founders:
        set_clock(directory / f"{name}-ahead", offsets_ms.get(name, 0))
        environment = {"SHIM_AHEAD_MS": str(directory / f"{name}-ahead"), "SHIM_SLOW": str(directory / "slow")}
        cluster.make(name, "--initial-cluster", founders, environment=environment, preload=SHIM)
    return cluster


def test_followers_report_the_same_timeout_as_the_leader(tmp_path):
    """Their clocks differ from the leader's, and the claim reaches them late."""
    with with_offsets(tmp_path) as cluster:
        leader = cluster[cluster.wait_leader()]
        followers = [name for name, node in cluster.nodes.items() if node is not leader]
        for name, offset_ms in zip(followers, (-800, 800)):
            set_clock(tmp_path / f"{name}-ahead", offset_ms)
        (tmp_path / "slow").write_text("100")
        left_ms = claim_task(leader, "60s")
        (tmp_path / "slow").unlink()
        reports = [left_ms(node) for name in 2 * followers for node in (leader, cluster[name])] + [left_ms(leader)]
        assert all(later <= earlier + 20 for earlier, later in zip(reports, reports[1:])), reports


@pytest.mark.campaign
def test_a_leader_whose_clock_is_slightly_ahead_does_not_shorten_a_timeout(tmp_path):
    with with_offsets(tmp_path) as cluster:
        lead(cluster, "n1")
        set_clock(tmp_path / "n1-ahead", -800)
        until(lambda: off_s(cluster["n1"]) < -0.79, "the entry time follows the leader's clock", pause_s=0.2)
        left_ms = claim_task(cluster["n1"], "60s")
        began, before_ms = time.monotonic(), left_ms(cluster["n1"])
        left_ms(cluster["n2"])  # The renewal of its session would also show n2 the leader's time.
        lead(cluster, "n2")
        assert left_ms(cluster["n2"]) >= before_ms - 1010 * (time.monotonic() - began) - 200


def test_a_backup_goes_on_though_the_clock_is_set_back(tmp_path):
    ahead, ended = tmp_path / "ahead", threading.Event()
    ahead.write_text("3600")
    with Node(tmp_path / "data", environment={"SHIM_AHEAD": str(ahead)}, preload=SHIM) as node:
        for number in range(24):  # MB: more than sockets hold
            assert node.request("PUT", f"/v1/kv/large/{number}", os.urandom(1000000))[0] == 201

        def write():  # then it leaves in pieces, with rests between
            while not ended.is_set():
                node.request("PUT", "/v1/kv/other", b"1")

        writer = threading.Thread(target=write)
        writer.start()
        try:
            with node.client(timeout_s=20) as client:
                client.send("GET", "/v1/snapshot")
                response = client.connection.getresponse()
                size = len(response.read(100000))
                ahead.write_text("0")
                assert size + len(response.read()) == int(response.headers["Content-Length"])
        finally:
            ended.set()
            writer.join()
