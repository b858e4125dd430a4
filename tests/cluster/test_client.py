"""The command line while nodes die: a leader that changes is no error, and a place in the queue outlives its node."""

import os
import re
import subprocess

from tests.support.node import binary, until


def start(cluster, names, *arguments, out=subprocess.PIPE):
    environment = {k: v for k, v in os.environ.items() if not k.startswith("COORD")}
    environment["COORDD_ENDPOINTS"] = ",".join(f"http://127.0.0.1:{cluster.ports[name]}" for name in names)
    return subprocess.Popen([binary(), *arguments], env=environment, stdin=subprocess.PIPE, stdout=out, stderr=subprocess.PIPE,
                            text=True)


def test_the_leader_dies(cluster, tmp_path):
    leader = cluster.wait_leader()
    names = [leader, *cluster.followers()]

    def lock():
        return cluster.ask(names[1], "GET", "/v1/locks/job")[2] or {"waiter_count": None}

    seen = tmp_path / "seen"
    with open(seen, "w", encoding="utf-8") as out:
        watch = start(cluster, names, "watch", "/locks/", "--since", "1", "--json", "--types", "acquired,released",
                      "--events", "6", out=out)
    held = start(cluster, names, "lock", "job", "--owner", "holder", "--", "cat")
    until(lambda: lock().get("used"), "it is held")
    first = start(cluster, names, "lock", "job", "--owner", "first", "--", "true")
    until(lambda: lock()["waiter_count"] == 1, "one waits at the leader")
    cluster.kill9(leader)
    cluster.wait_leader(but=leader)
    second = start(cluster, names, "lock", "job", "--owner", "second", "--", "true")
    until(lambda: lock()["waiter_count"] == 2, "two wait")
    assert held.communicate("still there", timeout=60) == ("still there", "") and held.returncode == 0
    for process in (first, second):
        out, said = process.communicate(timeout=60)
        assert (process.returncode, out) == (0, "")
        assert re.fullmatch("(coordd lock: waiting for the lock job, which is held by (holder|first)\n)?", said)
    ends = sorted(lock()["history"], key=lambda end: end["token"])
    assert [(end["owner"], end["reason"]) for end in ends] == [(name, "released") for name in ("holder", "first", "second")]
    assert watch.wait(60) == 0 and seen.read_text().count("\n") == 6
