"""The command line as a client: what runs under a lock is stopped in time, whoever dies, freezes or is cut off."""

import http.server
import json
import os
import pty
import select
import signal
import subprocess
import threading
import time
from pathlib import Path

import pytest

from tests.support.client import FAMILY, STUBBORN, alive, ended, holders, keeper_of, lines, pids
from tests.support.fake_servers import Lossy
from tests.support.node import binary, until


def test_exit_codes(node, client):
    for command, code, said in [
            (["sh", "-c", "exit 7"], 7, ""), (["sh", "-c", "kill -TERM $$"], 143, ""),
            (["./none"], 127, "No such file"), (["/"], 126, "Permission denied")]:
        process = client("lock", "a/b c", "--", *command)
        assert ended(process)[0] == code and said in ended(process)[2]
    assert [end["reason"] for end in node.request("GET", "/v1/locks/a%2Fb%20c")[2]["history"]] == ["released"] * 4
    node.request("POST", "/v1/locks/job/acquire?ttl=1h&owner=ann")
    code, _, said = ended(client("lock", "job", "--wait", "10ms", "--", "true"))
    assert code == 124 and "held by ann" in said
    assert ended(client("lock", "job", "--mode", "odd", "--", "true"))[0] == 125
    assert "ttl must be" in ended(client("lock", "job", "--ttl", "1ms", "--", "true"))[2]
    code, _, said = ended(client("lock", "job", "--wait", "0s", "--endpoints", "http://127.0.0.1:1", "--", "true"))
    assert code == 125 and "is the node running there?" in said
    assert node.request("GET", "/v1/locks/job")[2]["waiter_count"] == 0


@pytest.mark.parametrize("who", ["all of that name", "the keeper"])
def test_killed(node, client, tmp_path, who):
    """With a lease of an hour: nothing here waits for its end."""
    process = client("lock", "job", "--ttl", "1h", "--", "sh", "-c", FAMILY)
    running = pids(tmp_path)
    if who == "the keeper":
        os.kill(keeper_of(process), signal.SIGKILL)
        assert ended(process)[0] == 120
    else:
        def is_named_coordd(pid):
            return any("coordd" in Path(f"/proc/{pid}/{name}").read_text() for name in ("comm", "cmdline"))

        keeper = keeper_of(process)
        until(lambda: not is_named_coordd(keeper), "the keeper has changed its name, which it does after it starts the command")
        assert is_named_coordd(process.pid)
        process.kill()
        assert process.wait(60) == -signal.SIGKILL
    until(lambda: not any(alive(pid) for pid in running), "all of it has ended")
    until(lambda: not holders(node), "the lock is given back")


def test_somebody_of_the_same_name(node, client):
    """It may be the client itself before a crash. What is to be done then is said in the words of the command line."""
    for command, who, take in (("lock", "owner", "locks/job/acquire"), ("elect", "candidate", "elections/job/campaign")):
        node.request("POST", f"/v1/{take}?{who}=me&ttl=1h")
        own = [command, "job", f"--{who}", "me", "--wait", "10ms"]
        code, _, said = ended(client(*own, "--", "true"))
        assert code == 124 and "--on-conflict takeover" in said
        assert ended(client(*own, "--on-conflict", "takeover", "--", "true"))[0] == 0


def test_answers_are_lost(node, client):
    """All is done once nevertheless."""
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Lossy)
    server.node, server.seen = node, set()
    threading.Thread(target=server.serve_forever).start()
    lossy = ["--endpoints", f"http://127.0.0.1:{server.server_port}"]
    try:
        node.request("POST", "/v1/queues/jobs/tasks", [{"payload": 1}, {"payload": 2}])
        for command in (["lock", "job"], ["elect", "job"], ["once", "job"], ["work", "jobs", "--tasks", "1"]):
            assert ended(client(*command, *lossy, "--", "true"))[::2] == (0, "")
        assert ended(client("put", "k", "v", *lossy))[0] == 0
        assert ended(client("call", "counter.add", "n", *lossy, "--field", "value")) == (0, "1\n", "")
    finally:
        server.shutdown()
        server.server_close()
    for kind in ("locks", "elections"):
        past = node.request("GET", f"/v1/{kind}/job")[2]["history"]
        assert [end["reason"] for end in past] == [{"locks": "released", "elections": "resigned"}[kind]]
    assert sorted((task["state"], task["attempts"]) for task in node.request("GET", "/v1/queues/jobs/tasks")[2]["tasks"]) == [
        ("done", 1), ("ready", 0)]
    assert node.request("GET", "/v1/kv/k")[1]["Coord-Version"] == "1"
    assert not node.request("GET", "/v1/leases")[2]["leases"]


def test_once(node, client, tmp_path):
    """Of many one runs it, the next one if that fails, and nobody any more once it is done."""
    hosts = [client("once", "job", "--", "sh", "-c", "echo ran >>ran; [ $(wc -l <ran) -gt 1 ]") for _ in range(4)]
    results = sorted((code, "skipping" in said) for code, _, said in map(ended, hosts))
    assert results == [(0, False), (0, True), (0, True), (1, False)]
    assert len(lines(tmp_path / "ran")) == 2 and node.request("GET", "/v1/once/job")[2]["state"] == "done"
    assert ended(client("once", "pay", "--at-most-once", "--", "sh", "-c", "exit 7"))[0] == 7
    code, out, said = ended(client("once", "pay", "--", "echo", "again"))
    assert (code, out) == (125, "") and "at-most-once" in said and node.request("GET", "/v1/once/pay")[2]["state"] == "lost"
    assert ended(client("once", "odd", "--at-most-once", "--", "./no-such-command"))[0] == 127
    assert ended(client("once", "odd", "--at-most-once", "--", "true"))[0] == 0
    assert ended(client("once", "odd", "--", "echo", "again"))[:2] == (0, "")
    node.request("POST", "/v1/once/long/begin?ttl=1h&owner=ann")
    code, _, said = ended(client("once", "long", "--wait", "10ms", "--", "true"))
    assert code == 124 and "work is in progress" in said
    assert not [lease for lease in node.request("GET", "/v1/leases")[2]["leases"] if lease["owner"] != "ann"]


@pytest.mark.parametrize("frozen", ["nobody", "the visible one", "the keeper"])
@pytest.mark.timing
def test_a_stalled_renewal(node, client, tmp_path, frozen):
    """The node takes requests and answers none. One of the two processes is enough to stop the command in time."""
    def stopped_in_time():
        """False: the machine gave them no time for that."""
        process = client("lock", "job", "--ttl", "2s", "--", "sh", "-c", STUBBORN)
        running = pids(tmp_path)
        node.signal(signal.SIGSTOP)
        start = time.monotonic()
        if frozen != "nobody":
            os.kill(process.pid if frozen == "the visible one" else keeper_of(process), signal.SIGSTOP)
        until(lambda: not any(alive(pid) for pid in running), "all of it has ended")
        took_s = time.monotonic() - start
        process.send_signal(signal.SIGCONT)
        node.signal(signal.SIGCONT)
        code, _, said = ended(process)
        assert code == 120 and "lost the lock job and stopped the command" in said
        (tmp_path / "pids").unlink()
        return took_s < 2

    until(stopped_in_time, "it ends before the lease")


@pytest.mark.timing
def test_broken_by_an_operator(node, client, tmp_path):
    script = "trap 'echo TERM; exit 0' TERM; echo $$ >pids; while :; do sleep 0.1; done"
    process = client("lock", "job", "--ttl", "2s", "--", "sh", "-c", script)
    pids(tmp_path, 1)
    node.request("POST", "/v1/locks/job/break?reason=test")
    assert ended(process)[:2] == (120, "TERM\n")


@pytest.mark.timing
def test_signals(node, client, tmp_path):
    """They go to the command; what it leaves behind when it ends of one is stopped before the lock is free."""
    process = client("lock", "job", "--", "sh", "-c", "trap 'exit 5' USR1; echo $$ >>pids; while :; do sleep 0.1; done")
    pids(tmp_path, 1)
    process.send_signal(signal.SIGUSR1)
    assert ended(process)[0] == 5
    (tmp_path / "pids").unlink()
    process = client("lock", "job", "--ttl", "2s", "--", "sh", "-c", STUBBORN)
    running = pids(tmp_path)
    process.send_signal(signal.SIGTERM)
    until(lambda: not holders(node), "the lock is free")
    assert not any(alive(pid) for pid in running) and ended(process)[0] == 143
    waiting = node.request("POST", "/v1/locks/job/acquire?ttl=1h")[0] == 201 and client("lock", "job", "--", "true")
    until(lambda: node.request("GET", "/v1/locks/job")[2]["waiter_count"] == 1, "it waits")
    waiting.send_signal(signal.SIGINT)
    assert ended(waiting)[0] == -signal.SIGINT
    assert node.request("GET", "/v1/locks/job")[2]["waiter_count"] == 0
    assert not node.request("GET", "/v1/leases?prefix=")[2]["leases"][1:]


@pytest.mark.timing
def test_a_terminal(node, client, tmp_path):
    """A job of a shell like any other: it reads, Ctrl-Z stops it while the lock stays, and Ctrl-C ends it and who called it."""
    (tmp_path / "coordd").symlink_to(binary())
    master, slave = pty.openpty()
    shell = subprocess.Popen(["bash", "--norc", "--noprofile", "-i"], cwd=tmp_path, stdin=slave, stdout=slave, stderr=slave,
                             env={"PATH": f"{tmp_path}:{os.environ['PATH']}", "PS1": "READY> ", "TERM": "dumb",
                                  "COORDD_ENDPOINTS": f"http://127.0.0.1:{node.port}"},
                             start_new_session=True, preexec_fn=lambda: os.close(os.open(os.ttyname(0), os.O_RDWR)))
    seen = [""]

    def answer(typed, expected, again=""):
        """What is typed while the shell and the job change places may be lost, so there is something to type again."""
        os.write(master, typed.encode())

        def there():
            while expected not in seen[0] and select.select([master], [], [], 0.5)[0]:
                seen[0] += os.read(master, 4096).decode()
            if expected in seen[0]:
                seen[0] = seen[0].split(expected, 1)[1]
                return True
            os.write(master, again.encode())
            return False

        until(there, f"{expected!r} in {seen}")

    def renewed():
        """More than at the last look: its lease began anew."""
        left = holders(node)[0]["expires_in_ms"]
        before, renewed.left = renewed.left, left
        return left > before

    answer("", "READY> ")
    answer("coordd lock job --ttl 1s -- sh -c 'echo be''gun; cat'\n", "begun")
    answer("\x1a", "Stopped")
    answer("", "READY> ")
    renewed.left = 10000
    until(renewed, "the lock is renewed while the job is stopped")
    answer("fg\n", "coordd lock")
    answer("x\n", "x\r\nx", again="x\n")
    answer("\x03", "READY> ")
    answer("echo status $?\n", "status 130")
    assert not holders(node)
    (tmp_path / "job").write_text("echo begun; exec sleep 100")
    answer("bash -c 'coordd lock job -- sh job; echo went on'\n", "begun")
    answer("\x03", "READY> ")
    assert "went on" not in seen[0]
    os.write(master, b"exit\n")
    shell.wait(60)
    os.close(master)
    os.close(slave)


def test_work(node, client, tmp_path):
    payloads = ["text", {"a": [1, None]}, "fail", "long", "latin"]
    tasks = [{"payload": payload, "max_attempts": 1} for payload in payloads]
    status, _, answer = node.request("POST", "/v1/queues/jobs/tasks", tasks)
    assert status == 201
    script = """in=$(cat)
        case $in in fail) exit 3;; long) head -c 70000 /dev/zero | tr '\\0' x;; latin) printf 'caf\\351';;
        *) echo "did $in $COORD_TASK";; esac"""
    code, _, said = ended(client("work", "jobs", "--tasks", 5, "--", "sh", "-c", script))
    assert code == 0 and "exit status 3" in said
    first = int(answer["tasks"][0]["id"])
    found = [node.request("GET", f"/v1/queues/jobs/tasks/{first + i}")[2] for i in range(5)]
    assert [task["state"] for task in found] == ["done", "done", "dead", "done", "done"]
    assert [task["result"] for task in found][:2] == [f"did text {first}", f'did {{"a":[1,null]}} {first + 1}']
    assert [task["result"] for task in found][3:] == ["x" * 65534, "caf\ufffd"]
    assert found[2]["history"][-1]["error"] == "exit status 3"


@pytest.mark.timing
def test_work_is_interrupted(node, client, tmp_path):
    """A worker releases its task on SIGTERM, stops a cancelled task, and exits when no task is left."""
    node.request("POST", "/v1/queues/jobs/tasks", {"payload": {"n": 1}})
    sleeper = ["--", "sh", "-c", "echo $$ >>pids; exec sleep 1000"]
    worker = client("work", "jobs", "--ttl", "1s", "--grace", "0s", "--json", *sleeper)
    pids(tmp_path, 1)
    worker.send_signal(signal.SIGTERM)
    assert ended(worker)[0] == -signal.SIGTERM
    task = node.request("GET", "/v1/queues/jobs/tasks?state=ready")[2]["tasks"][0]
    assert (task["releases"], task["failures"], task["losses"]) == (1, 0, 0)
    worker = client("work", "jobs", "--ttl", "1s", "--wait", "10ms", "--json", *sleeper)
    pids(tmp_path, 2)
    node.request("DELETE", f"/v1/queues/jobs/tasks/{task['id']}")
    assert ended(worker)[0] == 0
    assert node.request("GET", f"/v1/queues/jobs/tasks/{task['id']}")[2]["state"] == "cancelled"


def test_work_keeps_numbers(node, client):
    """Of a payload and of a result, also those that no program holds in a number."""
    odd = '{"id":123456789012345678901234567890,"price":19.90,"most":1e400,"nul":"a\\u0000b"}'
    task = node.request("POST", "/v1/queues/odd/tasks", f'{{"payload":{odd.replace(",", ", ")}}}')[2]["id"]
    assert ended(client("work", "odd", "--tasks", 1, "--json", "--", "cat"))[0] == 0
    with node.client() as raw:
        raw.send("GET", f"/v1/queues/odd/tasks/{task}")
        assert f'"result":{odd}' in raw.connection.getresponse().read().decode()


@pytest.mark.timing
def test_member(node, client, tmp_path):
    process = client("member", "web", "n1", "--ttl", "1s", "--address", "10.0.0.1:80", "--", "sh", "-c",
                     "echo $$ >pids; exec sleep 1000")
    pids(tmp_path, 1)

    def member():
        return node.request("GET", "/v1/groups/web/members/n1")[2]

    token = member()["token"]
    node.request("POST", "/v1/groups/web/members/n1/fail")
    until(lambda: member()["token"] > token and member()["state"] != "failed", "it has joined again")
    assert node.request("PUT", "/v1/groups/web/members/n1")[0] < 300
    code, _, said = ended(process)
    assert code == 120 and member()["state"] != "left", said


def test_watch_goes_on_after_a_restart(node, client, tmp_path):
    process = client("watch", "/kv/", "--json", "--initial", stdout=open(tmp_path / "seen", "w", encoding="utf-8"))

    def put(number):
        assert node.request("PUT", f"/v1/kv/k{number}", str(number))[0] < 300

    put(0)
    until(lambda: lines(tmp_path / "seen"), "it has begun")
    for number in range(1, 4):
        put(number)
    node.kill9()
    node.start()
    put(4)
    until(lambda: len(lines(tmp_path / "seen")) >= 5, "all are there")
    process.terminate()
    assert [json.loads(line)["path"] for line in lines(tmp_path / "seen")] == [f"/kv/k{n}" for n in range(5)]


def test_looking(node, client):
    node.request("POST", "/v1/locks/deploy/acquire?ttl=1h&owner=ann%C3%A9%C2%9B31m")
    node.request("POST", "/v1/locks/free/acquire?ttl=1h&owner=bob")
    node.request("POST", "/v1/locks/free/break?reason=x")
    out = ended(client("locks"))[1].splitlines()
    assert len(out) == 2 and out[1].split()[:4] == ["deploy", "exclusive", "ann\u00e9\\x9b31m", "1"]
    assert json.loads(ended(client("locks", "dep", "--json"))[1])["holders"][0]["token"]
    assert ended(client("put", "k", "v 1"))[:2] == (0, "") and ended(client("get", "k"))[:2] == (0, "v 1")
    assert ended(client("put", "k", "2", "--if-none-match"))[0] == 1 and ended(client("get", "none"))[0] == 1
    assert ended(client("put", "k", "3", "--fence", "deploy:1"))[0] == 1
    assert ended(client("delete", "k"))[0] == 0 and len(ended(client("list"))[1].splitlines()) == 1
    assert ended(client("health", "--endpoints", f"http://127.0.0.1:{node.port}")) == (0, "", "")
    assert "deploy" in ended(client("top"))[1]
    node.signal(signal.SIGSTOP)
    assert ended(client("get", "k", "--endpoints", "http://127.0.0.1:1"))[0] == 3
    node.signal(signal.SIGCONT)


@pytest.mark.parametrize("content", [b"", b"\r\n ", b"\xef\xbb\xbf\n"])
def test_call_rejects_an_empty_body(node, client, tmp_path, content):
    """A command that failed before it leaves such a file. With no arguments, queue.purge would remove every task."""
    assert node.request("POST", "/v1/queues/mail/tasks", {"payload": 1})[0] == 201
    (tmp_path / "empty").write_bytes(content)
    for source, named in (("@empty", "empty is empty"), ("@-", "standard input is empty")):
        with open(tmp_path / "empty", "rb") as empty:
            code, out, error = ended(client("call", "queue.purge", "mail", source, stdin=empty))
        assert (code, out) == (2, "") and named in error, error
    assert len(node.request("GET", "/v1/queues/mail/tasks")[2]["tasks"]) == 1
    assert ended(client("call", "kv.put", "k", "@empty"))[0] == 0, "the value of a key may be empty"
    assert node.request("GET", "/v1/kv?prefix=k")[2]["keys"][0]["size"] == len(content)


def test_call(node, client, tmp_path):
    """Any operation: texts stay texts, whatever stands in them, and what is refused differs from what is wrong."""
    def call(*arguments, **options):
        return ended(client("call", *arguments, **options))

    (tmp_path / "tasks").write_text('[{"payload":1},{"payload":{"n":12345678901234567890}}]')
    with open(tmp_path / "tasks", encoding="utf-8") as tasks:
        assert len(call("queue.enqueue", "a/b &", "@-", stdin=tasks)[1].splitlines()) == 2
    first, second = sorted(int(task["id"]) for task in node.request("GET", "/v1/queues/a%2Fb%20%26/tasks")[2]["tasks"])
    assert call("queue.enqueue", "a/b &", "payload=5", "key=@x&=\u00e9", f"after={first},{second}", "on_dep_fail=run")[0] == 0
    assert call("queue.enqueue", "a/b &", "payload=" + "x" * 50000)[0] == 0
    payloads = [task["payload"] for task in node.request("GET", "/v1/queues/a%2Fb%20%26/tasks?payload=true")[2]["tasks"]]
    assert sorted(map(str, payloads)) == ["1", "5", "x" * 50000, "{'n': 12345678901234567890}"] and "5" in payloads
    assert [line.split()[:4] for line in call("queue.list_tasks", "a/b &", "key=@x&=\u00e9")[1].splitlines()] == [
        ["TASK", "STATE", "GROUP", "KEY"], [str(second + 1), "blocked", "-", "@x&=\u00e9"]]
    assert call("counter.add", "--", "by=5", "by=-3")[1].splitlines()[:2] == ["name      by=5", "value     -3"]
    assert call("--", "counter.get", "by=5")[1].splitlines()[0] == "name      by=5"
    for arguments, said in [(("counter.add", "by=5"), "a name is missing"), (("counter.add", "n", "by=x"), "by must be"),
                            (("counter.add", "n", "by:=x"), "not valid JSON"), (("counter.add", "n", "@none"), "No such file"),
                            (("counter.add", "n", "--field", "valeu"), "has no field valeu"),
                            (("counter.ad",), "counter.add NAME")]:
        code, out, error = call(*arguments)
        assert (code, out) == (2, "") and said in error
    assert node.request("GET", "/v1/counters/n")[2]["value"] == 0
    long = "\u00e9\"" * 8000  # a URL takes 16 KiB, and proxies write it down
    done = call("queue.enqueue", "long", "key=k", f"payload={long}", "max_attempts:=3", "after=", "--field", "id")
    task = node.request("GET", f"/v1/queues/long/tasks/{done[1].strip()}")[2]
    assert (task["payload"], task["key"], task["max_attempts"]) == (long, "k", 3)
    assert call("kv.put", "long", f"value={long}", "ttl=1h")[0] == 0 and call("kv.get", "long")[1] == long
    assert call("kv.put", "long", "if_exists:=true")[0] == 2 and call("kv.put", "long", "value=x", "@-")[0] == 2
    assert call("breaker.put", "pay", "turn=open", "--json")[0] == 0
    code, printed, said = call("breaker.ask", "pay", "--field", "token")
    assert (code, printed) == (1, "") and said.startswith("coordd call breaker.ask: circuit breaker is open; do not call")
    assert call("limit.take", "mail", "rate=1", "per=1h")[0] == 0 and call("limit.take", "mail", "rate=1", "per=1h")[0] == 1
    hold = client("call", "lock.hold", "job", "--field", "type")
    assert hold.stdout.readline() == "held\n"
    assert call("lock.break", "job", "reason=x")[0] == 0
    assert ended(hold)[0] == 1
    assert [call("lock.get", "job", "--field", f"history{at}.reason")[1] for at in ("", ".0")] == ["\n", "broken\n"]
    waits = client("call", "latch.get", "ready", "wait=5m", "--field", "open")
    assert call("latch.set", "ready", "count=0")[0] == 0 and ended(waits) == (0, "true\n", "")
