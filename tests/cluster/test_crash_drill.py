"""Follows "All nodes crash" in recovery.md with its own commands, while clients write. Only the values of step 2 are replaced."""

import itertools
import re
import shlex
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event
from typing import Any

import pytest

from tests.cluster.machines import Machines, examples
from tests.support.crashes import faulty, parse, records
from tests.support.node import TOP, binary, until

MEMBERS = 1, 2, 3
HEADINGS = {"systemd": "Recover with systemd", "compose": "Recover with Docker Compose", "kubernetes": "Recover on Kubernetes"}
ADD = "/v1/counters/c/add?ttl=1s"


class Drill:
    def __init__(self, machines: Machines, pool: ThreadPoolExecutor) -> None:
        self.machines, self.pool = machines, pool
        self.acknowledged: list[str] = []
        self.finished = Event()
        self.grant: dict[str, Any] = {}
        self.held_until = 0.0
        (machines.directory / "deploy").mkdir()
        (machines.directory / "deploy/kubernetes").symlink_to(TOP / "deploy/kubernetes")
        machines.run(f". {shlex.quote(str(Path(__file__).with_name('crash_drill.sh')))}")
        peers = ",".join(f"n{number}=10.0.0.{number}:7401" for number in MEMBERS)
        for number in MEMBERS:
            machines.run(f"printf '%s\\n' 'name = n{number}' 'listen = 10.0.0.{number}:7400' 'initial-cluster = {peers}' "
                         f"'peer-listen = 10.0.0.{number}:7401' 'accept-access-gap = http' "
                         f">machines/10.0.0.{number}/etc/coordd.conf")

    def install(self, number: int, fault: str | None) -> None:
        program = self.machines.machine(number) / "program"
        program.unlink()
        program.write_text(f'#!/bin/sh\nTEST_FAULT={fault} exec {shlex.quote(faulty() if fault else binary())} "$@"\n')
        program.chmod(0o755)

    def restart_crashed(self) -> None:
        self.machines.run("on_all 'if flock -n log true; then start_service; fi'")

    def count_running(self) -> int:
        return len(self.machines.run("on_all 'flock -n log true || echo running'").split("running\n")) - 1

    def request(self, number: int, method: str, path: str) -> Any:
        """Retries until the node serves the request or reports that it is suspended."""
        def attempt() -> Any:
            status, _, body = self.machines.request(number, method, path)
            return [body] if status and (status < 500 or "operation_suspended" in str(body)) else None

        return until(attempt, path, pause_s=0.05)[0]

    def write(self, number: int) -> None:
        for count in itertools.count():
            if self.machines.request(number, "PUT", f"/v1/kv/w{number}-{count}", "x")[0] in (200, 201):
                self.acknowledged.append(f"w{number}-{count}")
            if self.finished.wait(0.02):
                return

    def begin(self, *faults: str | None) -> None:
        for number, fault in zip(MEMBERS, faults, strict=True):
            self.install(number, fault)
        self.restart_crashed()
        self.request(1, "POST", "/v1/cluster/init")
        self.held_until = time.monotonic() + 600
        self.grant = self.request(1, "POST", "/v1/locks/held/acquire?ttl=10m&owner=drill&on_conflict=takeover")
        for number in MEMBERS:
            self.request(number, "GET", "/readyz")
            self.pool.submit(self.write, number)
        until(lambda: len(self.acknowledged) > 20, "the clients write")

    def lose_quorum(self) -> None:
        until(lambda: self.count_running() < 2, "a majority has crashed", pause_s=0.1)

    def evidence(self) -> list[dict[str, str]]:
        return parse((self.machines.directory / "evidence").read_text())

    def choose(self, chosen: int | None = None) -> str:
        """Does what step 2 asks of the reader, and returns the index."""
        chosen = chosen or int(max(self.evidence(), key=lambda line: int(line["applied"]))["member"][1])
        crash = next(line for line in self.evidence() if "operation" in line)
        suspend = crash["operation"] + (f",{crash['primitive']}.*" if "primitive" in crash else "")
        others = " ".join(str(number) for number in MEMBERS if number != chosen)
        self.machines.run(f"chosen={chosen} others='{others}' index={crash['crashed_at']} suspend='{suspend}'")
        return crash["crashed_at"]

    def verify(self) -> None:
        self.finished.set()
        self.pool.shutdown()
        for number in MEMBERS:
            (holder,) = self.request(number, "GET", "/v1/locks/held")["holders"]
            assert holder["token"] == self.grant["token"] and time.monotonic() + holder["expires_in_ms"] / 1000 >= self.held_until
        for key, number in zip(self.acknowledged, itertools.cycle(MEMBERS)):
            assert self.request(number, "GET", f"/v1/kv/{key}") == "x", key
        assert self.request(1, "POST", f"/v1/locks/held/renew?token={self.grant['token']}")["token"] == self.grant["token"]
        token = self.request(1, "POST", "/v1/locks/next/acquire?ttl=1m&owner=drill&on_conflict=takeover")["token"]
        assert token > self.grant["token"] + len(self.acknowledged)
        assert self.count_running() == 3
        print(len(self.acknowledged), "acknowledged writes")


@pytest.fixture
def drill(tmp_path: Path) -> Iterator[Drill]:
    with ThreadPoolExecutor(4) as pool, Machines(tmp_path, 3) as machines:
        running = Drill(machines, pool)
        yield running
        running.finished.set()
        print(*(log.read_text()[-3000:] for log in tmp_path.glob("machines/*/log")), sep="\n")


def steps(deployment: str) -> dict[int, str]:
    blocks = [example.match["script"] for example in examples("recovery.md", HEADINGS[deployment])]
    return dict(zip(range(1, 6), blocks if len(blocks) > 1 else re.split(r"# Step \d\n", blocks[0])[1:], strict=True))


@pytest.mark.parametrize("fault, deployment", [
    ("assert:counter.add", "systemd"), ("segfault:timer/counter", "compose"), ("loop:counter.add", "kubernetes"),
    *(pytest.param(fault, "systemd", marks=pytest.mark.campaign)
      for fault in ("segfault:counter.add", "assert:timer/counter", "loop:timer/counter"))])
def test_a_faulty_entry_is_discarded_and_nothing_else(drill: Drill, fault: str, deployment: str) -> None:
    step, run = steps(deployment), drill.machines.run
    drill.begin(fault, fault, fault)
    drill.pool.submit(drill.request, 1, "POST", ADD)  # This client retries until the end.
    drill.lose_quorum()
    drill.restart_crashed()
    drill.lose_quorum()
    run(step[1])
    index = drill.choose()
    if deployment == "kubernetes":
        run("chosen=$((chosen % 3))")
    assert f"entry {index} cannot be applied" in run("! " + step[3])
    report = run(step[4])
    assert f"up to revision {int(index) - 1}," in report
    assert "no acknowledged write was lost" in report and "Counters" not in report
    run(step[5])
    for number in MEMBERS:
        assert drill.request(number, "POST", ADD)["code"] == "operation_suspended"
    drill.verify()


def test_the_page_can_be_followed_twice(drill: Drill) -> None:
    step, run = steps("systemd"), drill.machines.run
    drill.begin(None, None, None)
    for operations in "counter.add", "counter.add,counter.get":
        run(step[1])
        chosen = max(drill.evidence(), key=lambda line: int(line["applied"]))["member"][1]
        run(f"chosen={chosen} others='{'1 2 3'.replace(chosen, '')}' suspend={operations}")
        if "counter.get" in operations:  # A member without evidence may have acknowledged more.
            missing = next(line["member"] for line in drill.evidence() if line["member"][1] != chosen)
            partial = f"< <(grep -v '\"{missing}\"' evidence) --accept-loss {missing}"
            assert "Counters" in run(step[3].replace("<evidence", partial))
        else:
            run(step[3])
        run(step[5])
        for number in MEMBERS:
            drill.request(number, "GET", "/readyz")
    assert drill.request(1, "GET", "/v1/counters/c")["code"] == "operation_suspended"
    drill.verify()


@pytest.mark.parametrize("kind", ["segfault", *(pytest.param(kind, marks=pytest.mark.campaign) for kind in ("assert", "loop"))])
def test_restarts_are_enough_for_a_faulty_read(drill: Drill, kind: str) -> None:
    def all_reject() -> bool:
        drill.restart_crashed()
        responses = [str(drill.machines.request(number, "GET", "/v1/counters/c")[2]) for number in MEMBERS]
        return all("operation_suspended" in response for response in responses)

    drill.begin(*[f"{kind}:counter.get"] * 3)
    until(all_reject, "all nodes have suspended the read", pause_s=0.1)
    crashes = [record for file in drill.machines.directory.glob("machines/*/lib/data/.crashes")
               for record in records(file.parent)]
    assert {record["during"] for record in crashes} == {"read"}
    drill.verify()


@pytest.mark.parametrize("remedy", ["recovery", pytest.param("upgrade", marks=pytest.mark.campaign)])
def test_a_write_that_only_a_fixed_leader_has_applied_is_kept(drill: Drill, remedy: str) -> None:
    step, run = steps("systemd"), drill.machines.run
    drill.begin(None, "assert:counter.add", "assert:counter.add")
    until(lambda: drill.request(1, "POST", "/v1/cluster/transfer?to=n1").get("leader") == "n1", "n1 leads", pause_s=0.1)
    assert drill.request(1, "POST", "/v1/counters/c/add?by=7")["value"] == 7
    drill.lose_quorum()
    if remedy == "upgrade":
        drill.install(2, None)
        drill.install(3, None)
        drill.restart_crashed()
    else:
        run(step[1])
        drill.choose(2)  # This is the wrong member.
        assert "cannot be applied" in run("! ssh root@10.0.0.2 coordd recover --data-dir /var/lib/coordd/data")
        for override in "", " --accept-loss n1":
            assert "n1 has applied entry" in run("! " + step[4].strip() + override)
        withheld = run("! " + step[4].replace("<evidence", "< <(tail -2 evidence) --accept-loss n3"))
        assert "--accept-loss n1;" in withheld and "would be lost" in withheld
        drill.choose()
        assert "Recovered" in run(step[3])
        run(step[5])
    assert drill.request(3, "GET", "/v1/counters/c")["value"] == 7
    drill.verify()
