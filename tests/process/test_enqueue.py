"""coordd enqueue, and the tasks that it leaves in the queue."""

import json
import re
import signal
from pathlib import Path
from subprocess import DEVNULL, PIPE

import pytest

from tests.clients.relay import LOSE, PASS, Relay, first, response
from tests.support.client import ended
from tests.support.node import until


@pytest.fixture
def enqueue(client, tmp_path):
    def run(content, *arguments, **options):
        (tmp_path / "input").write_bytes(content)
        with (tmp_path / "input").open("rb") as file:
            return ended(client("enqueue", "q", *arguments, stdin=file, **options))
    return run


def tasks(client):
    return [json.loads(line) for line in ended(client("tasks", "q", "--json"))[1].splitlines()]


def id_lines(listed):
    return "".join(f"{task['id']}\n" for task in listed)


def ready(node):
    return node.request("GET", "/v1/queues/q")[2].get("ready")


def send_line(process):
    process.stdin.write("a\n")
    process.stdin.flush()


@pytest.mark.parametrize("text", ['{ "a": 1.0 }', "null", '"é"\\ & %41\r\n\n'])
def test_a_worker_receives_the_same_text(client, enqueue, tmp_path, text):
    printed = [enqueue(text.encode()), enqueue(b"", text)]
    assert printed == [(0, id_lines([task]), "") for task in tasks(client)]
    assert ended(client("work", "q", "--tasks", 2, "--", "sh", "-c", "cat >>got"))[0] == 0
    assert (tmp_path / "got").read_bytes() == text.encode() * 2


def test_options_reach_the_task(client, enqueue):
    options = "--json", "--priority", 2, "--delay", "1h", "--group", "g"
    assert enqueue(b"[1]", *options, "--dedup-key", "k") == enqueue(b"[2]", "--dedup-key", "k")
    assert enqueue(b"%d" % 10**30, *options, "--lines")[0] == 0
    assert enqueue(b"a", "--fence", "job:1")[0] == 1
    assert [(task["payload"], task["priority"], task["state"], task["group"]) for task in tasks(client)] == [
        ([1], 2, "scheduled", "g"), (10**30, 2, "scheduled", "g")]


def test_bad_input_adds_nothing(node, enqueue):
    for content, arguments, message in [
            (b"", "", "is empty"), (b"\xff", "", "not UTF-8"), (b"a\0", "", "not UTF-8"), (b"a" * 2**21, "", "the limit"),
            (b'"' * 600000, "", "as a JSON string"), (b'1,"priority":0', "--json", "not valid JSON"),
            (b"a", "--key k", "--dedup-key"), (b"a", "--dedup-key=", "is empty"), (b"a", "--priority 256", "--priority must"),
            (b"a", "--wait soon", "not a duration"), (b"a", "--lines file", "remove PAYLOAD"),
            (b"a", "--lines --wait 1s", "combined"), (b"a", "--lines --dedup-key k", "combined")]:
        code, out, error = enqueue(content, *arguments.split())
        assert (code, out) == (2, "") and message in error, arguments
    assert ready(node) is None


def task_id(node):
    return node.request("GET", "/v1/queues/q/tasks")[2]["tasks"][0]["id"]


@pytest.mark.parametrize(("options", "script", "expected"), [
    ([], "echo got $(cat)", (0, "got 7\n", "")), ([], "true", (0, "", "")), (["--json"], "cat", (0, '"7"\n', "")),
    ([], "exit 3", (1, "", "coordd enqueue: task {} is dead: exit status 3\n"))])
def test_wait_prints_the_result(node, client, options, script, expected):
    node.request("PUT", "/v1/queues/q?max_attempts=1")
    client("work", "q", "--tasks", 1, "--", "sh", "-c", script)
    code, out, error = ended(client("enqueue", "q", 7, "--wait", "1h", *options))
    assert (code, out, error) == (*expected[:2], expected[2].format(task_id(node)))


@pytest.mark.parametrize("wait", ["0s", "50ms"])
def test_an_expired_wait_names_the_task(node, enqueue, wait):
    code, out, error = enqueue(b"a", "--wait", wait)
    assert (code, out, ready(node)) == (124, "", 1) and f"task {task_id(node)}," in error


def test_wait_survives_a_restart(node, client):
    waiting = client("enqueue", "q", "a", "--wait", "1h")
    until(lambda: ready(node), "the task is added")
    node.stop()
    node.start()
    client("work", "q", "--tasks", 1, "--", "cat")
    assert ended(waiting)[:2] == (0, "a\n")


def test_lines_keep_their_order(client, enqueue):
    lines = [*map(str, range(2100)), "", "a" * 250000, "b" * (2**20 - 2), "c" * 900000, "last"]
    code, out, _ = enqueue("\r\n".join(lines).encode(), "--lines")
    assert code == 0 and [(task["id"], task["payload"]) for task in tasks(client)] == list(zip(out.split(), lines, strict=True))
    table = ended(client("tasks", "q"))[1].splitlines()
    assert len(table) == len(lines) + 1 and max(map(len, table)) < 145


@pytest.mark.parametrize("bad", [b"\xff", b"a" * 2**21], ids=["binary", "long"])
def test_lines_stop_at_a_bad_line(node, enqueue, bad):
    code, out, error = enqueue(b"a\n" * 1005 + bad + b"\nb\n", "--lines")
    assert (code, len(out.split()), ready(node)) == (2, 1005, 1005)
    assert "line 1006 is" in error and "added 1005 tasks; resume at line 1006" in error


@pytest.mark.parametrize(("encoding", "end"), [("utf-8-sig", "\r\n"), ("utf-16", "\r\n"), ("utf-8", "\r")])
def test_lines_as_windows_and_spreadsheets_save_them(client, enqueue, encoding, end):
    texts = enqueue(f"ann{end}zoë{end}".encode(encoding), "--lines")
    values = enqueue(f'[1]{end} {end}"é"{end}{end}'.encode(encoding), "--lines", "--json")
    added = tasks(client)
    assert (texts, values) == ((0, id_lines(added[:2]), ""), (0, id_lines(added[2:]), ""))
    assert [task["payload"] for task in added] == ["ann", "zoë", [1], "é"]


def test_a_blank_line_of_text_becomes_a_task_with_a_warning(enqueue):
    code, out, error = enqueue(b"a\r\n\r\n", "--lines")
    assert (code, len(out.split())) == (0, 2) and "blank lines became tasks, first at line 2" in error


def test_the_line_to_resume_at_counts_blank_lines(enqueue):
    code, _, error = enqueue(b"1\n\n2\n{\n", "--lines", "--json")
    assert code == 2 and "line 4 is not valid JSON" in error and "added 2 tasks; resume at line 4" in error


def test_a_json_file_can_be_utf16_but_a_value_stays_as_it_is(node, client, enqueue, tmp_path):
    content = '{\r\n"payload": "é"}\r\n'.encode("utf-16")
    assert enqueue(content, "--json")[0] == 0
    assert ended(client("call", "queue.enqueue", "q", "@input"))[0] == 0
    assert [task["payload"] for task in tasks(client)] == [{"payload": "é"}, "é"]
    assert ended(client("call", "kv.put", "k", "@input"))[0] == 0
    with (tmp_path / "output").open("wb") as output:
        assert ended(client("get", "k", stdout=output))[0] == 0
    assert (tmp_path / "output").read_bytes() == content


@pytest.mark.parametrize(("content", "cause"), [
    ('{"payload": 1}'.encode("utf-16-le"), "without a byte order mark"), ('{"payload": 1}'.encode("utf-32"), "UTF-32"),
    ('{"payload": 1}'.encode("utf-16") + b"\n", "ends within a UTF-16")], ids=["unmarked", "utf-32", "truncated"])
def test_a_json_file_that_cannot_be_decoded_adds_nothing(node, client, enqueue, content: bytes, cause: str) -> None:
    for code, out, error in enqueue(content, "--json"), ended(client("call", "queue.enqueue", "q", "@input")):
        assert (code, out) == (2, "") and cause in error
    assert ready(node) is None


def test_lines_fill_a_short_queue(node, enqueue):
    node.request("PUT", "/v1/queues/q?max_len=37")
    code, _, error = enqueue(b"a\n" * 2000, "--lines")
    assert (code, ready(node)) == (1, 37) and "is full" in error and "added 37 tasks;" in error


def test_lines_stop_if_the_ids_cannot_be_written(node, enqueue):
    with Path("/dev/full").open("wb") as full:
        code, _, error = enqueue(b"a\n" * 2000, "--lines", stdout=full)
    assert (code, ready(node)) == (1, 1000) and "added 1000 tasks;" in error


def test_a_signal_reports_the_count(client):
    process = client("enqueue", "q", "--lines", stdin=PIPE)
    send_line(process)
    assert process.stdout.readline().strip().isdigit()
    process.terminate()
    assert ended(process) == (-signal.SIGTERM, "", "coordd enqueue: added 1 task; resume at line 2\n")


def test_an_outage_reports_the_uncertain_lines(node, client):
    process = client("enqueue", "q", "--lines", stdin=PIPE)
    send_line(process)
    assert process.stdout.readline().strip().isdigit()
    node.kill9()
    send_line(process)
    code, _, error = ended(process)
    assert code == 3 and "added 1 task; the next 1 may also have been added" in error


def test_a_lost_response_doubles_no_line(node, enqueue):
    with Relay(node.port, first(LOSE, "/tasks")) as relay:
        code, out, error = enqueue(b"a\n" * 2500, "--lines", "--endpoints", relay.url)
    assert (code, len(set(out.split())), ready(node)) == (0, 2500, 2500), error


@pytest.mark.parametrize(("batches", "status", "code"), [(0, 401, "unauthenticated"), (1, 403, "forbidden")])
def test_a_rejected_retry_leaves_its_lines_uncertain(node, enqueue, batches, status, code):
    actions = [PASS] * batches + [LOSE, response(status, code)]
    with Relay(node.port, lambda request: actions.pop(0) if actions and "/tasks" in request.target else PASS) as relay:
        error = enqueue(b"a\n" * (1000 * batches + 10), "--lines", "--endpoints", relay.url)[2]
    assert ready(node) == 1000 * batches + 10 and "the next 10 may also have been added" in error


@pytest.mark.campaign
def test_a_million_lines_need_no_more_memory(node, client):
    process = client("enqueue", "q", "--lines", stdin=PIPE, stdout=DEVNULL, environment={"ASAN_OPTIONS": "quarantine_size_mb=0"})

    def peak_kib(lines, total):
        process.stdin.write("a payload of some length\n" * lines)
        process.stdin.flush()
        until(lambda: ready(node) == total, "all lines are added")
        return int(re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{process.pid}/status").read_text(encoding="utf-8"))[0])

    early, late = peak_kib(50000, 50000), peak_kib(950000, 1000000)
    print(f"peak memory: {early} KiB, then {late} KiB")
    assert late - early < 4096 and ended(process)[0] == 0
