"""The wrappers with --pipe. The test is the program at the other end."""

import contextlib
import json
import os
import signal
import socket
import subprocess

import pytest

from tests.clients.relay import Relay
from tests.support.client import keeper_of
from tests.support.node import preloading, readable, until
from tests.support.wrappers import get

HOLDERS = {"lock job": "/v1/locks/job", "elect job": "/v1/elections/job", "member web a": "/v1/groups/web/members/a"}
RIVALS = {"lock job": "/v1/locks/job/acquire?ttl=1h", "elect job": "/v1/elections/job/campaign?ttl=1h&candidate=rival",
          "once job": "/v1/once/job/begin?ttl=1h"}

# A library that stops the wrapper just before it reads from the program.
PAUSE_AT_READ = """#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>
ssize_t read(int file, void *data, size_t size)
{
    static int reads;
    if (file == 0 && !reads++) raise(SIGSTOP);
    return syscall(SYS_read, file, data, size);
}
"""


class Pipe:
    def __init__(self, client, command, **options):
        self.process = client(*command.split(), "--pipe", stdin=subprocess.PIPE, text=False, bufsize=0, **options)

    def read(self):
        return self.process.stdout.readline().decode()

    def send(self, line):
        data = memoryview(line.encode() + b"\n")
        while data:
            data = data[self.process.stdin.write(data):]

    def ask(self):
        self.send("")
        return int(self.read())

    def task(self):
        return json.loads(self.read())

    def until_stop(self):
        until(lambda: not self.ask(), "the program is told to stop", pause_s=0.05)

    def close(self):
        """Returns the exit code and the messages."""
        self.process.stdin.close()
        self.process.stdin = None
        return self.end()

    def end(self):
        return self.process.wait(120), self.process.stderr.read().decode()


@pytest.fixture
def pipe(client):
    return lambda command, **options: Pipe(client, command, **options)


def post(node, path, body=None):
    status, _, answer = node.request("POST", path, body)
    assert status < 300, answer
    return answer


def enqueue(node, payload=None, queue="jobs", **options):
    return post(node, f"/v1/queues/{queue}/tasks", {"payload": payload, **options})["id"]


def task(node, id, state):
    return until(lambda: (found := get(node, f"/v1/queues/jobs/tasks/{id}"))["state"] == state and found, f"{id} is {state}")


def is_free(node, command):
    return node.request("POST", RIVALS[command])[0] == 201


@pytest.mark.parametrize("command", HOLDERS)
def test_a_holder_reads_its_token_and_its_time_and_ends_by_closing(node, pipe, command):
    holder = pipe(command + " --ttl 1m")
    token = int(holder.read())
    assert f'"token": {token},' in json.dumps(get(node, HOLDERS[command]))
    assert 30000 < holder.ask() <= 60000
    holder.send("\r")
    assert int(holder.read())
    assert holder.close() == (0, "")
    if command in RIVALS:
        assert is_free(node, command)
    else:
        assert not [each for each in get(node, "/v1/groups/web/members")["members"] if each["state"] == "alive"]


def test_a_command_and_a_pipe_exclude_each_other(run):
    code, message = run("lock", "job", "--endpoints", "127.0.0.1:1", "--pipe", "--", "true")
    assert code == 125 and "--pipe takes the place of a command" in message


@pytest.mark.parametrize("command, environment", [
    ("lock job --token-file -", {}), ("work jobs", {"COORDD_TOKEN_FILE": "/dev/stdin"}), ("member web a --cert -", {})])
def test_credentials_cannot_come_through_the_pipe(pipe, command, environment):
    code, message = pipe(command, environment=environment).close()
    assert code == 125 and "--pipe needs standard input" in message


@pytest.mark.parametrize("command", RIVALS)
def test_a_wrapper_without_a_grant_writes_no_line(node, pipe, command):
    assert is_free(node, command)
    waiter = pipe(command + " --wait 0s")
    assert (waiter.read(), waiter.end()[0]) == ("", 124)


@pytest.mark.parametrize("command, path, field, code", [
    ("lock job", "/v1/locks/job", "waiters", 125), ("elect job", "/v1/elections/job", "candidates", 125),
    ("work jobs", "/v1/queues/jobs", "waiting_claims", 0)])
def test_a_waiting_wrapper_notices_a_closed_pipe(node, pipe, command, path, field, code):
    assert is_free(node, "lock job") and is_free(node, "elect job") and node.request("PUT", "/v1/queues/jobs", {})[0] < 300
    waiter = pipe(command + " --ttl 1h")
    until(lambda: get(node, path)[field], "the wrapper waits")
    assert waiter.close()[0] == code
    until(lambda: not get(node, path)[field], "the wrapper has left")


@pytest.mark.parametrize("command", HOLDERS)
def test_sigterm_asks_for_a_stop_and_keeps_the_grant_until_then(node, pipe, command):
    holder = pipe(command + " --ttl 1h")
    holder.read()
    holder.process.terminate()
    assert holder.read() == "0\n", "the stop is announced without a question"
    assert holder.ask() == 0 and not (command in RIVALS and is_free(node, command))
    assert holder.close()[0] == 0 and (command not in RIVALS or is_free(node, command))


def test_a_yield_waits_for_the_program_beyond_the_usual_grace_period(node, pipe):
    leader = pipe("elect job --ttl 6s")
    leader.read()
    campaign = "/v1/elections/job/campaign?candidate=b&priority=9&ask_to_yield=true&wait="
    assert node.request("POST", campaign + "16s")[0] == 423
    assert leader.ask() == 0
    code, message = leader.close()
    assert code == 120 and "yielded" in message and node.request("POST", campaign + "0s")[0] == 201


def test_a_broken_lock_is_reported(node, pipe):
    holder = pipe("lock job --ttl 6s")
    holder.read()
    post(node, "/v1/locks/job/break")
    assert holder.read() == "0\n" and holder.end()[0] == 120


@pytest.mark.parametrize("command", RIVALS)
@pytest.mark.parametrize("victim", ["wrapper", "keeper"])
def test_a_grant_outlasts_the_reported_time_when_a_wrapper_dies(node, pipe, command, victim):
    holder = pipe(command + " --ttl 1h")
    assert int(holder.read()) and holder.ask() > 60000
    os.kill(holder.process.pid if victim == "wrapper" else keeper_of(holder.process), signal.SIGKILL)
    assert holder.process.stdout.read() in (b"", b"0\n")
    holder.end()  # Both processes have exited once their standard error has ended.
    assert not is_free(node, command)


@pytest.mark.parametrize("option", ["--grace 10ms", "--max-hold 1s"])
def test_a_program_that_does_not_stop_is_not_released(node, pipe, option):
    holder = pipe("lock job --ttl 1h " + option)
    holder.read()
    if "grace" in option:
        holder.process.terminate()
    code, message = holder.end()
    assert code == 120 and "left to expire" in message and holder.read() == "0\n"
    assert "max-hold" in option or not is_free(node, "lock job")


def test_a_failing_health_check_stops_a_holder(node, pipe):
    holder = pipe("lock job --ttl 2s --check false")
    holder.read()
    holder.until_stop()
    assert holder.close()[0] == 120


@pytest.mark.parametrize("line, code, runs_again", [("done", 0, False), ("fail no disk", 1, True), (None, 1, True)])
def test_once_is_done_only_if_the_program_says_so(node, pipe, line, code, runs_again):
    run = pipe("once job --ttl 1h")
    assert int(run.read()) and run.ask()
    if line:
        run.send(line)
    assert run.close()[0] == code
    assert bool(pipe("once job").read()) == runs_again


def test_a_worker_completes_and_fails_tasks(node, pipe):
    assert node.request("PUT", "/v1/queues/jobs", {"backoff": "1h", "backoff_max": "1h"})[0] < 300
    worker = pipe("work jobs other --ttl 1h")
    for line, state, field, value in [
            ("done a b\r", "done", "result", "a b"), ("done", "done", "result", None),
            ("done " + "x" * 200000, "done", "result", "x" * 65534), ("fail no disk", "scheduled", "error", "no disk"),
            ("permanent bad address", "dead", "error", "bad address")]:
        id = enqueue(node, "two\nlines")
        claimed = worker.task()
        assert (claimed["id"], claimed["queue"], claimed["payload"]) == (id, "jobs", "two\nlines") and worker.ask() > 0
        worker.send(line)
        assert task(node, id, state)[field] == value
    assert worker.close()[0] == 0


def test_a_worker_exchanges_any_json(node, pipe):
    value = {"text": "two\nlines", "number": 2 ** 70}
    id, worker = enqueue(node, value | {"large": "x" * 200_000}), pipe("work jobs --json --tasks 1")
    assert worker.task()["payload"] == value | {"large": "x" * 200_000}
    worker.send("done " + json.dumps(value))
    assert worker.end()[0] == 0 and task(node, id, "done")["result"] == value


def test_a_worker_learns_of_a_cancellation(node, pipe):
    first, second, worker = enqueue(node), enqueue(node), pipe("work jobs --ttl 6s")
    assert worker.task()["id"] == first
    assert node.request("DELETE", f"/v1/queues/jobs/tasks/{first}")[0] < 300
    worker.until_stop()
    worker.send("fail stopped")
    assert worker.task()["id"] == second and task(node, first, "cancelled")


def test_a_late_answer_is_not_taken_for_the_next_task(node, pipe):
    first, second, worker = enqueue(node, timeout="2s", max_attempts=1), enqueue(node), pipe("work jobs --ttl 1h")
    assert worker.task()["id"] == first
    task(node, first, "dead")
    assert task(node, second, "ready") and worker.ask() == 0
    worker.send("done late")
    assert worker.task()["id"] == second
    worker.send("done in time")
    assert task(node, second, "done")["result"] == "in time"
    message = worker.close()[1]
    assert "the task's timeout was about to expire" in message and "--max-hold" not in message


@pytest.mark.parametrize("lines", ["ok", "Done", "done two\nlines", "\x1b[2J" + "x" * 100000], ids=lambda text: repr(text[:12]))
def test_a_malformed_line_costs_no_attempt(node, pipe, lines):
    id, worker = enqueue(node, max_attempts=1), pipe("work jobs --ttl 1h")
    worker.task()
    worker.send(lines)
    assert worker.read() == ""
    code, message = worker.close()
    assert code == 125 and "the program sent the line" in message and "\x1b" not in message and len(message) < 1000
    assert task(node, id, "ready") and pipe("work jobs").task()["id"] == id


def test_a_malformed_line_does_not_release_a_lock_in_use(node, pipe):
    holder = pipe("lock job --ttl 1h")
    holder.read()
    holder.send("done")
    assert holder.read() == "" and not is_free(node, "lock job")
    assert holder.close()[0] == 125 and is_free(node, "lock job")


@pytest.mark.parametrize("reads, state", [(True, "dead"), (False, "ready")])
def test_the_end_of_a_program_costs_an_attempt_only_if_it_had_read_the_task(node, pipe, reads, state):
    id, worker = enqueue(node, max_attempts=1), pipe("work jobs --ttl 1h")
    until(lambda: readable(worker.process.stdout), "the task has been written")
    if reads:
        worker.task()
        worker.process.stdin.write(b"done trunc")
    assert worker.close()[0] == 0 and task(node, id, state)


@pytest.mark.parametrize("grace, line, state", [("0s", "fail stopped", "ready"), ("1h", "done", "done")])
def test_sigterm_ends_a_worker_after_its_task(node, pipe, grace, line, state):
    id, worker = enqueue(node, max_attempts=1), pipe("work jobs --ttl 1h --grace " + grace)
    worker.task()
    worker.process.terminate()
    if grace == "0s":
        worker.until_stop()
    worker.send(line)
    assert worker.end()[0] == -signal.SIGTERM and task(node, id, state)


@pytest.mark.parametrize("line, state", [("fail stopped", "ready"), ("done", "done"), ("permanent no", "dead")])
def test_a_second_signal_asks_the_program_to_stop_and_its_answer_is_believed(node, pipe, line, state):
    id, worker = enqueue(node, max_attempts=1), pipe("work jobs --ttl 1h --grace 1h")
    worker.task()
    worker.process.terminate()
    assert b"waiting up to" in worker.process.stderr.readline() and worker.ask()
    worker.process.terminate()
    worker.until_stop()
    worker.send(line)
    assert worker.end()[0] == -signal.SIGTERM and task(node, id, state)


@pytest.mark.campaign
def test_a_program_keeps_its_task_until_it_answers(node, pipe):
    """A command would be killed 10 seconds after the grace period. Three renewals take longer."""
    with Relay(node.port) as relay:
        id, worker = enqueue(node), pipe(f"work jobs --ttl 18s --grace 10ms --endpoints {relay.url}")
        worker.task()
        worker.process.terminate()
        until(lambda: len(relay.matching("/extend")) >= 3, "three renewals", pause_s=0.1)
        worker.send("done")
        assert worker.end()[0] == -signal.SIGTERM and task(node, id, "done")


def test_once_believes_done_after_a_signal(node, pipe):
    run = pipe("once job --ttl 1h")
    assert int(run.read())
    run.process.terminate()
    assert run.read() == "0\n"
    run.send("done")
    assert run.close() == (0, "") and get(node, "/v1/once/job")["state"] == "done"


def test_a_reply_allows_for_a_pause_of_the_wrapper_before_it_read_the_question(node, pipe, tmp_path):
    library = tmp_path / "pause.so"
    subprocess.run(["cc", "-shared", "-o", library, "-xc", "-"], input=PAUSE_AT_READ, text=True, check=True)
    holder = pipe("lock job --ttl 6s", environment=preloading(library) | {"ASAN_OPTIONS": "verify_asan_link_order=0"})
    assert int(holder.read())
    holder.process.stdin.write(b"\r")  # The wrapper begins to read, and the question arrives during its pause.
    os.waitid(os.P_PID, holder.process.pid, os.WSTOPPED)
    keeper = keeper_of(holder.process)
    os.kill(keeper, signal.SIGSTOP)
    try:
        until(lambda: is_free(node, "lock job"), "a rival has the lock", pause_s=0.1)
        holder.send("")
        holder.process.send_signal(signal.SIGCONT)
        assert holder.read() == "0\n"
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.kill(keeper, signal.SIGCONT)


def test_done_counts_after_a_cancellation(node, pipe):
    id, worker = enqueue(node), pipe("work jobs --tasks 1")
    worker.task()
    assert node.request("DELETE", f"/v1/queues/jobs/tasks/{id}")[0] < 300
    worker.until_stop()
    worker.send("done sent")
    assert worker.end()[0] == 0 and get(node, f"/v1/queues/jobs/tasks/{id}")["result"] == "sent"


@pytest.mark.campaign
@pytest.mark.parametrize("command", ["work jobs --tasks 1", "once job"])
def test_done_counts_after_an_outage_while_the_grant_lasts(node, pipe, command):
    id, program = enqueue(node), pipe(command + " --ttl 30s")
    assert program.read() and program.ask()
    node.signal(signal.SIGSTOP)
    try:
        program.until_stop()
        program.send("done")
    finally:
        node.signal(signal.SIGCONT)
    assert program.end()[0] == 0
    assert get(node, "/v1/once/job" if "once" in command else f"/v1/queues/jobs/tasks/{id}")["state"] == "done"


def test_a_worker_keeps_its_grace_period_if_all_processes_get_sigterm(node, pipe):
    id, worker = enqueue(node), pipe("work jobs --ttl 6s --grace 1h", start_new_session=True)
    worker.task()
    os.killpg(worker.process.pid, signal.SIGTERM)
    lefts = [worker.ask()]
    until(lambda: lefts.append(worker.ask()) or not lefts[-1] or lefts[-1] > lefts[-2] + 500, "a renewal", pause_s=0.05)
    assert all(lefts)
    worker.send("done")
    assert worker.end()[0] == -signal.SIGTERM and task(node, id, "done")


def test_one_socket_serves_as_both_directions(node, client):
    first, second = enqueue(node), enqueue(node, max_attempts=1)
    ours, theirs = socket.socketpair()
    with theirs:
        worker = client("work", "jobs", "--ttl", "1h", "--pipe", stdin=theirs, stdout=theirs)
    with ours, ours.makefile() as lines:
        assert json.loads(lines.readline())["id"] == first
        ours.sendall(b"done\n")
        assert json.loads(lines.readline())["id"] == second
        ours.sendall(b"ok\n")
        assert lines.readline() == ""
    assert worker.wait(120) == 125 and task(node, first, "done")
    assert get(node, f"/v1/queues/jobs/tasks/{second}")["state"] == "ready"
