"""The commands that wrap another command are good supervisors: they handle signals, wait for a node, and say what happened."""

import os
import shutil
import signal
import subprocess
import time
from pathlib import Path

import pytest

from tests.clients.relay import PASS, Relay, response
from tests.support.client import alive, ended, holders, keeper_of, lines, pids, state_and_parent
from tests.support.node import binary, until
from tests.support.wrappers import UNTIL_GO, enqueue, get

SLEEP = ["--", "sh", "-c", "echo $$ >>pids; exec sleep 1000"]


def member(node):
    return get(node, "/v1/groups/web/members/a")


def has_pending_signals(pid):
    return "ShdPnd:\t0000000000000000" not in Path(f"/proc/{pid}/status").read_text(encoding="utf-8")


def test_every_wrapper_waits_for_a_node_and_passes_the_fencing_token(node, client):
    enqueue(node)
    node.kill9()
    script = ["--", "sh", "-c", '[ "$COORD_FENCING_TOKEN" -gt 0 ] && [ "$COORD_TOKEN" = "$COORD_FENCING_TOKEN" ] && echo ok >&2']
    commands = ["lock job --wait 10m", "elect job", "once job", "work jobs --tasks 1", "member web a"]
    wrappers = [client(*command.split(), *script) for command in commands]
    for wrapper in wrappers:
        assert "retrying" in wrapper.stderr.readline()
    assert ended(client("member", "web", "a", "--wait", "10ms", "--", "true"))[0] == 125
    node.start()
    for wrapper in wrappers:
        assert wrapper.stderr.readline() == "ok\n" and ended(wrapper)[0] == 0


def test_other_signals_reach_the_command_and_do_not_end_a_waiting_wrapper(node, client, tmp_path):
    numbers = [signal.SIGUSR1, signal.SIGUSR2, signal.SIGWINCH, signal.SIGPWR, signal.SIGRTMIN + 3]
    token = node.request("POST", "/v1/locks/job/acquire?ttl=1h")[2]["token"]
    traps = "".join(f"trap 'echo {int(number)} >>seen' {int(number)}; " for number in numbers)
    wrapper = client("lock", "job", "--", "bash", "-c", traps + UNTIL_GO)
    until(lambda: get(node, "/v1/locks/job")["waiter_count"], "the wrapper waits")
    for number in numbers:
        wrapper.send_signal(number)
    until(lambda: not has_pending_signals(wrapper.pid), "the wrapper has read the signals")
    node.request("POST", f"/v1/locks/job/release?token={token}")
    pids(tmp_path, 1)
    for number in numbers:
        wrapper.send_signal(number)
    until(lambda: sorted(map(int, lines(tmp_path / "seen"))) == sorted(numbers), "the command has received each signal once")
    (tmp_path / "go").touch()
    assert ended(wrapper)[0] == 0


@pytest.mark.campaign
def test_the_lock_is_released_promptly_after_sigterm(client, tmp_path):
    """On one processor, the command often exits between two steps of the supervisor, which must not then sleep for a second."""
    processor = {min(os.sched_getaffinity(0))}
    slow = 0
    for count in range(1, 21):
        wrapper = client("lock", "job", *SLEEP, preexec_fn=lambda: os.sched_setaffinity(0, processor))
        pids(tmp_path, count)
        time.sleep(0.1)
        start = time.monotonic()
        wrapper.terminate()
        assert ended(wrapper)[0] == 128 + signal.SIGTERM
        slow += time.monotonic() - start > 0.95
    assert slow < 2


def test_a_hangup_reaches_the_command_of_a_session_leader(client, tmp_path):
    master, slave = os.openpty()
    wrapper = client("lock", "job", *SLEEP, stdin=slave, start_new_session=True,
                     preexec_fn=lambda: os.close(os.open(os.ttyname(0), os.O_RDWR)))
    pids(tmp_path, 1)
    os.close(slave)
    os.close(master)
    assert ended(wrapper)[0] == 128 + signal.SIGHUP


def test_an_idle_worker_as_process_1_reaps_orphans_and_exits_at_sigterm(node, client, tmp_path):
    unshare = ["-rpf", "--mount-proc", "--kill-child"]
    if not shutil.which("unshare") or subprocess.run(["unshare", *unshare, "true"], check=False).returncode:
        pytest.skip("cannot create a PID namespace")
    task = enqueue(node)
    outer = client(*unshare, binary(), "work", "jobs", "--", "sh", "-c", f"({UNTIL_GO}) >/dev/null &", program="unshare")
    until(lambda: get(node, task)["state"] == "done", "the task is done")
    worker = keeper_of(outer)

    def children():
        return [entry for entry in Path("/proc").iterdir() if entry.name.isdigit() and state_and_parent(entry.name)[1] == worker]

    until(lambda: len(children()) == 1, "only the orphan is left")
    (tmp_path / "go").touch()
    until(lambda: not children(), "the orphan has been reaped")
    os.kill(worker, signal.SIGTERM)
    assert ended(outer)[0] == 128 + signal.SIGTERM


@pytest.mark.timing
def test_the_cause_of_a_loss_is_printed(node, client, tmp_path):
    task = enqueue(node)
    commands = ["lock job", "elect job", "work jobs --tasks 1", "member web a"]
    wrappers = [client(*command.split(), "--ttl", "3s", *SLEEP) for command in commands]
    pids(tmp_path, len(commands))
    node.request("POST", "/v1/locks/job/break?reason=maintenance")
    node.request("DELETE", "/v1/leases/" + get(node, "/v1/elections/job")["leader"]["lease"])
    node.request("DELETE", task)
    node.request("PUT", "/v1/groups/web/members/a")
    for wrapper, cause in zip(wrappers, ["maintenance", "lease was revoked", "cancelled", "the same ID"]):
        assert cause in ended(wrapper)[2]


def test_a_failed_task_keeps_the_end_of_its_output(node, client):
    task = enqueue(node, max_attempts=1)
    script = r"seq 50000; printf 'caf\303\251 \351\033\0\nrow 17 is damaged\n'; exit 3"
    assert "row 17 is damaged" in ended(client("work", "jobs", "--tasks", 1, "--", "sh", "-c", script))[2]
    error = get(node, task)["error"]
    assert error.startswith("exit status 3; output: ...") and error.endswith("50000\ncaf\u00e9 ???\nrow 17 is damaged")
    assert "\n47500\n" in error


@pytest.mark.parametrize("order, expected", [("fair", "a,1 b a,1 b"), ("strict", "a,1 a,1 b b")])
def test_a_worker_serves_several_queues(node, client, tmp_path, order, expected):
    for queue in ("b", "a,1"):
        node.request("POST", f"/v1/queues/{queue}/tasks", [{}, {}])
    worker = client("work", "late", "a,1", "b", "--order", order, "--tasks", 5, "--",
                    "sh", "-c", f"echo $COORD_QUEUE >>{tmp_path}/served")
    until(lambda: get(node, "/v1/queues/b")["waiting_claims"] == 1, "the worker is idle")
    node.request("POST", "/v1/queues/late/tasks", {})
    assert ended(worker)[0] == 0
    assert (tmp_path / "served").read_text().split() == [*expected.split(), "late"]
    assert [get(node, f"/v1/queues/{queue}")["done"] for queue in ("late", "a,1", "b")] == [1, 2, 2]


@pytest.mark.parametrize("grace, status, state", [("1h", 0, "done"), ("1h", 3, "dead"), ("10ms", None, "ready")])
def test_a_grace_period_lets_the_running_task_finish(node, client, tmp_path, grace, status, state):
    """SIGUSR1 takes the same way as SIGTERM, so its arrival shows that SIGTERM has been handled."""
    first, second = enqueue(node, max_attempts=1), enqueue(node)
    worker = client("work", "jobs", "--grace", grace, "--", "sh", "-c", f"trap 'exit {status}' USR1; {UNTIL_GO}")
    pids(tmp_path, 1)
    worker.send_signal(signal.SIGTERM)
    if status is not None:
        until(lambda: not has_pending_signals(worker.pid), "the worker has read the signal")
        worker.send_signal(signal.SIGUSR1)
    assert ended(worker)[0] == -signal.SIGTERM
    assert (get(node, first)["state"], get(node, second)["attempts"]) == (state, 0)


@pytest.mark.timing
def test_a_paused_worker_does_not_start_a_task_that_has_timed_out(node, client, tmp_path):
    node.request("PUT", "/v1/queues/jobs")
    worker = client("work", "jobs", "--ttl", "1h", "--tasks", 1, "--", "sh", "-c", "cat >>ran")
    until(lambda: get(node, "/v1/queues/jobs")["waiting_claims"], "the worker waits")
    worker.send_signal(signal.SIGSTOP)
    task = enqueue(node, timeout="500ms", max_losses=1)
    until(lambda: get(node, task)["state"] == "dead", "the task has timed out")
    worker.send_signal(signal.SIGCONT)
    enqueue(node, payload=2)
    assert ended(worker)[0] == 0 and lines(tmp_path / "ran") == ["2"]


@pytest.mark.timing
def test_a_timeout_counts_from_the_claim_and_not_from_a_late_response(node, client, tmp_path):
    node.request("PUT", "/v1/queues/jobs")
    worker = client("work", "jobs", "--ttl", "1h", "--tasks", 1, *SLEEP)
    until(lambda: get(node, "/v1/queues/jobs")["waiting_claims"], "the worker waits")
    worker.send_signal(signal.SIGSTOP)
    task = enqueue(node, timeout="2s", max_losses=1)
    time.sleep(0.9)
    worker.send_signal(signal.SIGCONT)
    running = pids(tmp_path, 1)[0]
    until(lambda: get(node, task)["state"] == "dead", "the task has timed out")
    assert not alive(running) and ended(worker)[0] == 0


def test_a_member_drains_at_sigterm_but_not_at_sighup(node, client, tmp_path):
    wrapper = client("member", "web", "a", "--ttl", "5m", "--", "sh", "-c", f"trap 'echo x >>seen' HUP TERM; {UNTIL_GO}")
    pids(tmp_path, 1)
    wrapper.send_signal(signal.SIGHUP)
    until(lambda: lines(tmp_path / "seen"), "the command has received SIGHUP")
    assert member(node)["state"] == "alive"
    wrapper.send_signal(signal.SIGTERM)
    until(lambda: member(node)["state"] == "draining", "the member drains")
    node.request("PUT", "/v1/groups/web/members/b?ttl=5m")
    assert {get(node, "/v1/groups/web/pick?policy=round_robin")["id"] for _ in range(4)} == {"b"}
    (tmp_path / "go").touch()
    assert ended(wrapper)[0] == 0 and member(node)["state"] == "left"


def test_a_member_with_no_drain_leaves_at_sigterm_and_does_not_rejoin(node, client, tmp_path):
    script = f"trap 'echo x >>seen' TERM; {UNTIL_GO}"
    wrappers = [client("member", "web", name, "--ttl", "5m", "--no-drain", "--", "sh", "-c", script) for name in "ab"]
    commands = pids(tmp_path, 2)
    node.request("PUT", "/v1/groups/web/members/b?ttl=5m")
    for wrapper in wrappers:
        wrapper.terminate()
    until(lambda: member(node)["state"] == "left", "the member has left")
    until(lambda: len(lines(tmp_path / "seen")) == 2, "both commands have received SIGTERM")
    assert all(map(alive, commands)) and get(node, "/v1/groups/web/pick")["id"] == "b"
    (tmp_path / "go").touch()
    assert ended(wrappers[0]) == (0, "", "") and ended(wrappers[1])[0] == 0
    assert (member(node)["state"], get(node, "/v1/groups/web/members/b")["state"]) == ("left", "alive")


def test_a_member_is_unhealthy_until_its_check_has_passed(node, client, tmp_path):
    """With this TTL, the check does not run during the test. The first heartbeat, which has the load, precedes the command."""
    node.request("PUT", "/v1/groups/web?fall=3")
    client("member", "web", "a", "--ttl", "5m", "--check", "true", "--load", "0.35", *SLEEP)
    assert until(lambda: member(node).get("health"), "the member has joined") == "fail"
    pids(tmp_path, 1)
    assert (member(node)["health"], member(node)["load"]) == ("fail", 0.35)
    for option in ("--load=-1", "--load=1.2.3", "--load=", "--check= "):
        code, _, said = ended(client("member", "web", "b", option, "--", "true"))
        assert code == 125 and option.split("=")[0] in said


def test_a_member_with_a_failing_check_joins_and_rejoins_as_unhealthy(node, client):
    """No heartbeat reports a health, so only the joins can make the member unhealthy."""
    def without_health(request):
        token = int(request.target.partition("token=")[2].partition("&")[0] or 0)
        if "/heartbeat" not in request.target:
            return PASS
        return response(503, "no_leader", True) if member(node)["token"] == token and is_up() else response(410, "member_gone")

    def is_up():
        return member(node).get("state") in ("alive", "recovered")

    node.request("PUT", "/v1/groups/web?fall=10")
    with Relay(node.port, without_health) as relay:
        client("member", "web", "a", "--ttl", "3s", "--check", "false", "--endpoints", relay.url, *SLEEP)
        until(is_up, "the member has joined")
        first = member(node)
        assert first["health"] == "fail"
        node.request("POST", "/v1/groups/web/members/a/fail")
        until(lambda: member(node)["token"] != first["token"], "the member has rejoined")
        assert member(node)["health"] == "fail"


@pytest.mark.parametrize("wrapper, kind", [("lock", "locks"), ("elect", "elections")])
def test_a_loss_that_is_noticed_after_the_command_keeps_its_exit_status(node, client, tmp_path, wrapper, kind):
    process = client(wrapper, "z", "--ttl", "5m", "--", "sh", "-c", UNTIL_GO + "; exit 7")
    pids(tmp_path, 1)
    node.request("POST", f"/v1/{kind}/z/break?reason=drill")
    (tmp_path / "go").touch()
    code, _, said = ended(process)
    assert code == 7 and "z before the command exited" in said and "it was taken away (drill)" in said
    assert "stop" not in said.lower()


@pytest.mark.timing
def test_a_hanging_check_is_killed_and_reported(node, client, tmp_path):
    """The passing check leaves a background process, and the hanging one starts a new process group."""
    node.request("PUT", "/v1/groups/web?fall=1&rise=1")
    check = "sleep 300 2>&- & echo $! >>strays; [ ! -e hang ] || { timeout 300 sleep 300 2>&- & echo $! >>checks; wait; }"
    wrapper = client("member", "web", "a", "--ttl", "1s", "--check", f"[ -e go ] || exit 1; {check}", *SLEEP)
    pids(tmp_path, 1)
    assert member(node)["health"] == "fail"
    (tmp_path / "go").touch()
    until(lambda: member(node)["health"] == "pass", "the check passes")
    until(lambda: not alive(int(lines(tmp_path / "strays")[0])), "the background process has been killed")
    (tmp_path / "hang").touch()
    until(lambda: member(node)["health"] == "fail" and lines(tmp_path / "checks"), "a heartbeat reports the hanging check")
    until(lambda: not alive(int(lines(tmp_path / "checks")[0])), "the check has been killed")
    wrapper.terminate()
    assert "did not finish within" in ended(wrapper)[2]


@pytest.mark.timing
def test_the_command_is_stopped_before_max_hold_ends_the_grant(node, client, tmp_path):
    """The commands ignore SIGTERM. If the cluster had ended a grant first, the history would show `max_hold`."""
    def released_in_time():
        script = ["--", "sh", "-c", "trap '' TERM; echo >>ran; exec sleep 1000"]
        wrappers = [client(command, "job", "--max-hold", "1500ms", "--ttl", ttl, *script)
                    for command, ttl in (("lock", "1h"), ("elect", "1s"))]
        results = [ended(wrapper) for wrapper in wrappers]
        assert [code for code, _, _ in results] == [120, 120], results
        reasons = [get(node, f"/v1/{kind}/job")["history"][0]["reason"] for kind in ("locks", "elections")]
        return reasons == ["released", "resigned"] and all("--max-hold" in said for _, _, said in results)

    until(released_in_time, "both wrappers release their grants in time")
    assert len(lines(tmp_path / "ran")) >= 2


def test_max_hold_is_enforced_by_the_cluster_too(node, client, tmp_path):
    client("lock", "job", "--max-hold", "1h", *SLEEP)
    pids(tmp_path, 1)
    assert 3_000_000 < holders(node)[0]["max_hold_left_ms"] <= 3_700_000


def test_once_says_why_it_skips_and_when_the_period_ends(node, client):
    command = ["once", "job", "--owner", "ann", "--period", "3650d", "--", "echo", "ran"]
    assert ended(client(*command)) == (0, "ran\n", "")
    code, out, said = ended(client(*command))
    assert (code, out) == (0, "") and "ann already completed it at 20" in said and "run again at 20" in said
    assert get(node, "/v1/once/job")["period_ms"] == 3650 * 86_400_000
