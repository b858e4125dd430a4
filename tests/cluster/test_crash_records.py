"""What one node records when it crashes, and what `coordd recover` concludes from that."""

import base64
import contextlib
import json
import os
import signal
import subprocess
import tarfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.crashes import faulty, functions, logged_record, parse, records
from tests.support.node import BROKEN, Node, binary, until

PRODUCT = binary()
CAUSES = {"assert": "invariant broken at", "segfault": "SIGSEGV", "overflow": "SIGSEGV", "loop": "endless loop"}
ADD = "/v1/counters/private-name/add"


@pytest.fixture
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Node]:
    monkeypatch.setenv("TEST_COORDD", faulty())
    created = Node(tmp_path)
    yield created
    created.kill9()


def ended(node: Node) -> int:
    assert node.process
    return int(node.process.wait(120))


def crash(node: Node, fault: str, *request: Any) -> None:
    node.environment["TEST_FAULT"] = fault
    node.start()
    with contextlib.suppress(*BROKEN):
        node.request(*(request or ("POST", ADD)))
    assert ended(node)


def recover(node: Node, *options: str, code: int = 1, evidence: str = "") -> str:
    done = subprocess.run([binary(), "recover", "--data-dir", node.data, *options], env=os.environ | node.environment,
                          input=evidence, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == code, done
    return done.stdout + done.stderr


def inspect(node: Node) -> dict[str, str]:
    return parse(recover(node, "--inspect", code=0))[0]


@pytest.mark.parametrize("kind", CAUSES)
def test_a_record_names_the_request_without_its_data(node: Node, kind: str) -> None:
    token = node.directory / "token"
    token.write_text("private-token-0123456789-0123456789")
    token.chmod(0o600)
    node.flags += ["--admin-token-file", str(token)]
    crash(node, f"{kind}:kv.put", "PUT", "/v1/kv/private-key", "private-value", {"Authorization": f"Bearer {token.read_text()}"})
    (record,) = records(node.data)
    assert record["cause"].startswith(CAUSES[kind]) and record["caller"].startswith("admin at 127.0.0.1")
    assert {"during": "entry", "operation": "kv.put", "thread": "node", "commit": "faulty"}.items() <= record.items()
    assert any(name.startswith("injected_") for name in functions(faulty(), record))
    assert {name for name in record if logged_record(node).get(name) != record[name]} == {"time_ms", "format", "sum"}
    assert "private-" not in str(record)


@pytest.mark.parametrize("kind", ["overflow", "loop"])
@pytest.mark.parametrize("thread", ["api", "node", "writer", "coordd_faulty"])
def test_every_thread_leaves_a_record(node: Node, kind: str, thread: str) -> None:
    node.environment["TEST_FAULT"] = f"{kind}:thread/{thread}"
    node.flags += ["--log-format", "json"]
    node.start()
    (node.directory / "fault").touch()
    with contextlib.suppress(*BROKEN):
        node.request("POST", ADD)
    assert ended(node)
    (record,) = records(node.data)
    (line,) = [json.loads(line) for line in node.log_text().splitlines() if '"fact":"crashed"' in line]
    assert line["cause"] == record["cause"] == CAUSES[kind] and line["stack"] and "operation" not in record
    assert record["thread"] == {"writer": "flusher"}.get(thread, thread)


@pytest.mark.skipif(os.geteuid() != 0, reason="a PID namespace needs root")
@pytest.mark.parametrize("kind", ["assert", "segfault"])
def test_the_first_process_of_a_container_dumps_its_core(node: Node, kind: str) -> None:
    """unshare ends in the same way as its child, so only the child may write a core."""
    launcher: Any = "prlimit --core=0: unshare --pid --kill-child prlimit --core=1000000:".split()
    node.launcher = launcher
    crash(node, f"{kind}:counter.add")
    assert ended(node) == -signal.SIGSEGV and records(node.data)[0]["cause"].startswith(CAUSES[kind])
    if Path("/proc/sys/kernel/core_pattern").read_text().startswith("core"):
        assert list(node.directory.glob("core*"))


def test_the_doctor_reports_the_record_once_the_node_serves(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    crash(node, "segfault:counter.add", "POST", "/v1/txn", {"then": [{"op": "counter.add", "name": "c"}]})
    (record,) = records(node.data)
    monkeypatch.setenv("TEST_COORDD", PRODUCT)  # It ignores TEST_FAULT.
    node.start()
    until(lambda: 'code="member_crashed",severity="info"} 1' in node.metrics(), "the alert", pause_s=0.1)
    doctor = [PRODUCT, "doctor", "--endpoints", f"http://127.0.0.1:{node.port}", "--bundle", str(node.directory / "bundle")]
    printed = " ".join(subprocess.run(doctor, capture_output=True, text=True, check=False).stdout.split())
    with tarfile.open(node.directory / "bundle") as bundle:
        events = bundle.extractfile("coordd-bundle/1/events-member.json")
        assert events
        for text in printed, events.read().decode():
            assert f"entry {record['index']}; operation txn with counter.add; caller anonymous at 127.0.0.1" in text
            assert f"(faulty); stack {record['stack']}" in text
    assert node.stop() == 0
    assert str(node.start().request("GET", "/v1/events?kind=member")[2]).count("SIGSEGV") == 1
    assert b"TEST_FAULT" not in Path(PRODUCT).read_bytes()


def test_a_crash_loop_and_a_torn_record_do_not_displace_earlier_records(node: Node) -> None:
    node.start().signal(signal.SIGSEGV)
    ended(node)
    with open(node.data / ".crashes", "ab") as file:
        file.write(b'time_ms=1 cause="\xff')
    crash(node, "assert:counter.add")
    first = records(node.data)
    for _ in range(6):
        assert ended(node.launch()) == -signal.SIGABRT
    assert records(node.data)[:2] == first and len(records(node.data)) == 5


def test_an_entry_that_is_only_slow_gets_more_time_after_a_restart(node: Node) -> None:
    crash(node, "slow:counter.add")
    assert node.start().request("GET", "/v1/counters/private-name")[2]["value"] == 1


@pytest.mark.campaign
def test_a_loop_is_stopped_at_the_real_limit(node: Node) -> None:
    node.environment["TEST_REAL_TIME"] = "1"
    crash(node, "loop:counter.add")
    assert logged_record(node)["loop_s"] == "30"


def test_only_the_entry_at_which_this_version_failed_can_be_discarded(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    crash(node, "segfault:counter.add")
    index = int(inspect(node)["crashed_at"])
    assert "first run coordd recover" in recover(node, f"--before={index}")
    assert f"--before {index}" in recover(node)
    for other in index - 1, index + 1:
        assert "first run coordd recover" in recover(node, f"--before={other}")
    with monkeypatch.context() as upgraded:
        upgraded.setenv("TEST_COORDD", PRODUCT)
        assert "first run coordd recover" in recover(node, f"--before={index}")
    line = recover(node, "--inspect", code=0)
    assert "line 2 " in recover(node, f"--before={index}", "--evidence=-", evidence=line + line.replace("applied=", "applied=1"))
    assert "cannot read" in recover(node, f"--before={index}", "--evidence", str(node.directory / "absent"))
    saved = node.data / f".discarded-{index}.jsonl"
    saved.mkdir()
    assert "cannot write" in recover(node, f"--before={index}")
    saved.rmdir()
    recover(node, f"--before={index}", code=0)
    entry = json.loads(saved.read_text().splitlines()[0])
    assert (entry["index"], entry["operation"]) == (index, "counter.add")
    assert b"private-name" in base64.b64decode(entry["payload_base64"])
    assert "before a recovery" in recover(node, "--evidence=-", evidence=line)
    assert not node.start().request("GET", "/v1/counters/private-name")[2].get("value")


@pytest.mark.parametrize("crashes_first", [False, True])
def test_a_process_that_responded_and_was_killed_casts_doubt(node: Node, crashes_first: bool) -> None:
    """The member's crash record looks harmless, but another of its processes has completed the entry."""
    if crashes_first:
        crash(node, "assert:counter.add")
    node.environment["TEST_FAULT"] = "hang:thread/writer"
    (node.directory / "fault").touch()
    assert node.start().request("POST", ADD)[0] == 200
    node.kill9()
    node.environment["TEST_FAULT"] = "assert:counter.add"
    assert ended(node.launch())
    before = f"--before={inspect(node)['crashed_at']}"
    recover(node)
    assert "--accept-loss n1" in recover(node, before)
    assert "would be lost" in recover(node, before, "--accept-loss", "n1", code=0)


def test_a_loop_that_is_killed_early_leaves_evidence(node: Node) -> None:
    node.environment |= {"TEST_FAULT": "loop:counter.add", "TEST_REAL_TIME": "1"}
    mark = node.data / ".applied"
    with node.start().client() as client:
        client.send("POST", ADD)
        until(lambda: mark.exists() and mark.read_text(), "the mark is stored", pause_s=0.05)
    node.kill9()
    evidence = inspect(node)
    assert int(evidence["possibly_applied"]) == int(evidence["crashed_at"]) - 1


def test_an_older_version_that_responded_and_was_killed_casts_doubt(node: Node) -> None:
    """Versions before 0.9 keep the mark of the applied entries, and write a newline into LOCK."""
    crash(node, "assert:counter.add")
    node.environment["TEST_FAULT"] = "oom:counter.add"
    assert ended(node.launch()) == -signal.SIGKILL
    index = int(inspect(node)["crashed_at"])
    state = {file: file.read_bytes() for file in [*node.data.glob("state-*/*"), node.data / ".applied"]}
    del node.environment["TEST_FAULT"]
    assert node.start().request("POST", ADD)[2]["value"] == 2
    node.kill9()
    with open(node.data / "LOCK", "r+b") as lock:
        lock.seek(10)
        lock.write(b"\n")
    for file, contents in state.items():  # The kill must come before a commit of the state.
        file.write_bytes(contents)
    node.environment["TEST_FAULT"] = "assert:counter.add"
    recover(node)
    assert "--accept-loss n1" in recover(node, f"--before={index}")
    assert ended(node.launch())
    assert "--accept-loss n1" in recover(node, f"--before={index}")


def test_an_entry_that_exhausts_the_memory_can_be_discarded(node: Node) -> None:
    crash(node, "oom:counter.add")
    assert ended(node.launch()) == -signal.SIGKILL
    record, evidence = logged_record(node), inspect(node)
    assert "out of memory" in record["cause"] and "injected_fault" in functions(faulty(), record)
    assert (evidence["crashed_at"], evidence["operation"]) == (record["index"], "counter.add")
    recover(node, code=-signal.SIGKILL)
    recover(node, "--before", record["index"], code=0)
    node.start()
    until(lambda: "out of memory" in str(node.request("GET", "/v1/events?kind=member")[2]), "the report", pause_s=0.1)


def test_a_large_entry_that_completes_leaves_no_record(node: Node) -> None:
    node.environment["TEST_FAULT"] = "large:counter.add"
    revision = node.start().request("POST", ADD)[2]["revision"]
    assert node.request("GET", "/v1/counters")[0] == 200
    node.kill9()
    assert int(inspect(node)["possibly_applied"]) >= revision and not (node.data / ".crashes").exists()


@pytest.mark.parametrize("options", ["--before", "--before 0", "--before 7x", "--before -1", "--before " + "9" * 20,
                                     "--evidence", "--accept-loss=", "--inspect --before 7"])
def test_usage_errors(node: Node, options: str) -> None:
    assert "coordd recover: --" in recover(node, *options.split(), code=2)
