"""A crashed cluster of any release opens whole when all its nodes restart on this version, and so do its backups."""

import contextlib
import re
import shutil
import subprocess
from urllib.request import urlopen

import pytest

from tests.cluster.conftest import PACE, hold, holds
from tests.support.backups import coordd
from tests.support.cluster import STEADY, Cluster, Member
from tests.support.cluster_state import DIFFERS, VOTERS, write_past_a_digest
from tests.support.node import until
from tests.support.releases import (LAST_RELEASE, LEVELS, RELEASES, SHIPPED, SHIPPED_LEVEL, TOO_OLD, level, needs_released,
                                    restart_all, run, swap)
from tests.support.waiting import NO_CLUSTER, waits

pytestmark = needs_released

FLOOR = SHIPPED_LEVEL - 1
FIRST_BACKUP_LEVEL = 2
BOTH_WAYS = f"upgrade to 0.{FLOOR} without max-level first, or restart all nodes on 0.{SHIPPED_LEVEL}"


class Acknowledged:
    """Keys, locks, tasks and claims that a cluster has acknowledged."""

    def __init__(self):
        self.keys, self.locks, self.claims, self.ready = {}, {}, {}, 0

    def add(self, node, count):
        with node.client() as client:
            def do(method, path, body=None):
                status, _, result = client.request(method, f"/v1/{path}", body)
                assert status < 300, result
                return result

            for number in range(len(self.keys), len(self.keys) + count):
                self.keys[f"k{number}"] = do("PUT", f"kv/k{number}", f"value {number}")["revision"]
                self.locks[f"l{number}"] = do("POST", f"locks/l{number}/acquire?ttl=1h")["token"]
                do("POST", "queues/q/tasks", [{"payload": number}] * 2)
                claim = do("POST", "queues/q/claim?worker=w&ttl=1h")
                self.claims[claim["tasks"][0]["id"]] = claim["token"]
                self.ready += 1

    def check_keys(self, node):
        for key, revision in self.keys.items():
            status, _, found = node.request("GET", f"/v1/kv/{key}", None, {"Accept": "application/json"})
            assert (status, found["value"], found["revision"]) == (200, f"value {key[1:]}", revision)

    def check(self, node):
        self.check_keys(node)
        for lock, token in self.locks.items():
            assert node.request("POST", f"/v1/locks/{lock}/renew?token={token}")[0] == 200
        queue = node.request("GET", "/v1/queues/q")[2]
        assert (queue["ready"], queue["claimed"]) == (self.ready, len(self.claims))


def old_cluster(directory, old, flags=PACE):
    cluster = run(RELEASES[old - 1], Cluster(directory, 3, *flags).start)
    until(lambda: all((cluster.wait_view(name).get("level") or 1) == old for name in cluster.nodes), "it has its level")
    return cluster


def state_files(cluster, name):
    """Returns what a crash at this moment would leave of the node's state."""
    cluster.pause(name)
    files = {path: path.read_bytes() for path in cluster[name].data.glob("state*/data.mdb")}
    cluster.resume(name)
    assert files
    return files


def tail_of(node):
    applied, last = re.search(r"opened the data directory.* applied=(\d+) last=(\d+)", node.log_text()).groups()
    return int(last) - int(applied)


def upgrade_one_node_and_go_back(cluster, old, done, backup):
    name = cluster.followers()[0]
    until(lambda: cluster.ask(name, "GET", "/v1/kv/k0")[0] == 200, "it has applied the first key")
    cluster.stop(name)  # This commits the key to its state.
    run(RELEASES[old - 1], lambda: cluster.restart(name))
    done.add(cluster[name], 1)
    cluster.kill9(name)
    cluster.launch(name)
    until(lambda: BOTH_WAYS in cluster[name].log_text(), "the node names both ways forward", pause_s=0.02)
    until(lambda: "restart all nodes" in str(cluster.ask(name, "GET", "/readyz")[2]), "so does its readiness", pause_s=0.05)
    for method, path in ("PUT", "/v1/kv/rejected"), ("GET", "/v1/kv/k0?consistency=stale"):
        status, _, problem = cluster.ask(name, method, path, timeout_s=60)
        assert status == 503 and "restart all nodes" in problem["detail"]
    view = cluster.wait_view(name)
    assert view["level"] == old and all(BOTH_WAYS in each["link"] for each in view["members"] if each["name"] != name)
    with urlopen(f"http://127.0.0.1:{cluster.ports[name]}/v1/snapshot?consistency=stale", timeout=60) as response:
        backup.write_bytes(response.read())
    cluster.stop(name)
    run(RELEASES[old - 1], lambda: cluster.restart(name))


def restored(backup, directory):
    directory.mkdir()
    coordd("restore", backup, "--data-dir", directory / "data")
    return Member(directory)


@pytest.mark.parametrize("old", LEVELS)
def test_all_nodes_restart_after_a_crash(tmp_path, old):
    done, backups = Acknowledged(), []
    with old_cluster(tmp_path, old) as cluster:
        done.add(cluster["n1"], 3)
        early = Acknowledged()
        early.keys = dict(done.keys)
        if old >= FIRST_BACKUP_LEVEL:
            backups.append(tmp_path / "by-the-release")
            subprocess.run([RELEASES[old - 1], "backup", backups[-1], "--endpoints", f"http://127.0.0.1:{cluster.ports['n1']}"],
                           check=True, capture_output=True, timeout=120)
        if old < FLOOR:
            backups.append(tmp_path / "below-the-floor")
            upgrade_one_node_and_go_back(cluster, old, done, backups[-1])

        # Each state is put back to a different moment, as if no commit had followed it. One log also ends earlier.
        leader, second, third = cluster.roles()
        states = {}
        for name, count in (second, 12), (leader, 3), (third, 1):
            states |= state_files(cluster, name)
            done.add(cluster[leader], count)
        cluster.kill9(third)
        done.add(cluster[leader], 2)
        cluster.kill9(leader, second)
        for path, contents in states.items():
            path.write_bytes(contents)

        cluster.start()
        tails = {tail_of(node) for node in cluster.nodes.values()}
        assert len(tails) > 1 and max(tails) >= 4 * 18, tails
        until(lambda: all(level(cluster, name) == SHIPPED_LEVEL for name in cluster.nodes), "the level has risen", pause_s=0.02)
        for node in cluster.nodes.values():
            done.check(node)
        assert hold(cluster, third, "new") > max(done.locks.values())
        for task, token in done.claims.items():
            assert cluster[second].request("POST", f"/v1/queues/q/tasks/{task}/complete?token={token}")[0] == 200
        write_past_a_digest(cluster, leader)
        assert not [name for name, node in cluster.nodes.items() if DIFFERS in node.log_text()]

    for backup in backups:
        with restored(backup, backup.with_suffix(".restored")) as node:
            if backup.name == "by-the-release":
                early.check_keys(node)
            assert node.request("GET", "/v1/kv/k0")[2] == "value 0"


def test_a_quorum_does_not_wait_for_a_member_that_stays_on_the_old_release(tmp_path):
    done = Acknowledged()
    with old_cluster(tmp_path, FLOOR - 1) as cluster:
        done.add(cluster["n1"], 2)
        cluster.kill9("n1", "n2")
        cluster.launch("n1", "n2").wait_ready("n1", "n2")
        done.add(cluster["n1"], 2)
        assert level(cluster, "n1") == FLOOR
        until(lambda: TOO_OLD in cluster["n3"].log_text(), "the old member learns what to do", pause_s=0.02)
        cluster.kill9("n3")
        cluster.restart("n3")
        until(lambda: level(cluster, "n3") == SHIPPED_LEVEL, "the level has risen", pause_s=0.02)
        done.check(cluster["n3"])


def test_a_member_of_the_last_release_keeps_the_level_while_it_leads(tmp_path):
    """An upgrade to the last release was not finished: n3 holds the cluster below the floor."""
    done = Acknowledged()
    with old_cluster(tmp_path, FLOOR - 1, STEADY) as cluster:
        swap(cluster, "n1", LAST_RELEASE)
        done.add(cluster["n2"], 2)
        cluster.make_leader("n1")
        cluster.stop("n2")
        cluster.launch("n2")
        until(lambda: cluster.standing("n2")[0] == "n1", "the new node follows", pause_s=0.02)
        done.add(cluster["n3"], 2)
        assert cluster.ask("n2", "GET", "/v1/kv/k0", timeout_s=60)[0] == 503 and level(cluster, "n2") == FLOOR - 1
        coordd("backup", tmp_path / "backup", "--endpoints", f"http://127.0.0.1:{cluster.ports['n2']}")
        cluster.stop("n3")
        run(LAST_RELEASE, lambda: cluster.restart("n3"))
        cluster.wait_ready("n2")
        done.check(cluster["n2"])
    with restored(tmp_path / "backup", tmp_path / "restored") as node:
        done.check_keys(node)


def test_a_name_of_63_bytes_needs_a_restart_of_all_nodes(tmp_path):
    name = "n" * 63
    with run(LAST_RELEASE, Cluster(tmp_path, 2, *PACE).start) as cluster:
        run(LAST_RELEASE, lambda: cluster.join(name, "n1"))
        until(lambda: (cluster.member(name, at="n1") or {}).get("role") in VOTERS, "it votes", pause_s=0.02)
        token = hold(cluster, "n1", "kept")
        for upgraded in name, "n2":
            cluster.kill9(upgraded)
            run(SHIPPED, lambda upgraded=upgraded: cluster.launch(upgraded))
            until(lambda node=cluster[upgraded]: "replace that member first" in node.log_text(), "it explains", pause_s=0.02)
            cluster.kill9(upgraded)
            run(LAST_RELEASE, lambda upgraded=upgraded: cluster.restart(upgraded))
        restart_all(cluster)
        until(lambda: level(cluster, name) == SHIPPED_LEVEL, "the level has risen", pause_s=0.02)
        assert holds(cluster, name, "kept", token)


def grown_cluster(directory, program, first):
    """The first member has no peer in its settings, so only the others can tell it that its cluster exists."""
    cluster = Cluster(directory, 0, *PACE)
    cluster.make(first)
    run(program, cluster.start)
    for name in "n2", "n3":
        run(program, lambda name=name: cluster.join(name, first))
        until(lambda name=name: (cluster.member(name, at=first) or {}).get("role") in VOTERS, f"{name} votes")
    return cluster


@pytest.mark.parametrize("old, first", [(FLOOR - 1, "n1"), (FLOOR, "n" * 63)], ids=["level", "name"])
def test_a_member_that_is_reinstalled_with_this_version_starts_no_second_cluster(tmp_path, old, first):
    with contextlib.closing(grown_cluster(tmp_path, RELEASES[old - 1], first)) as cluster:
        token = hold(cluster, "n2", "kept")
        cluster.kill9(first)
        shutil.rmtree(cluster[first].data)
        cluster.launch(first)

        def is_rejected():
            status, _, problem = cluster.ask(first, "POST", "/v1/locks/kept/acquire?ttl=1h")
            assert status in (0, 503), problem
            return status and "restart all nodes" in problem["detail"]

        until(is_rejected, "it names the way forward", pause_s=0.02)
        for name in "n2", "n3":
            cluster.stop(name)
        waits(cluster, first, NO_CLUSTER)
        for name in "n2", "n3":
            cluster.launch(name)
        cluster.wait_ready(first)
        assert holds(cluster, first, "kept", token)


def test_a_restored_node_waits_while_an_old_member_runs(tmp_path):
    with contextlib.closing(grown_cluster(tmp_path, RELEASES[FLOOR - 2], "n1")) as cluster:
        coordd("backup", tmp_path / "backup", "--endpoints", f"http://127.0.0.1:{cluster.ports['n2']}")
        cluster.kill9("n1")
        shutil.rmtree(cluster["n1"].data)
        coordd("restore", tmp_path / "backup", "--data-dir", cluster["n1"].data, "--name", "n1")
        cluster.make("n4")
        listed = f"n1={cluster.address('n1')},n4={cluster.address('n4')}"
        for name in "n1", "n4":
            cluster.make(name, "--initial-cluster", listed)
            cluster.launch(name)
        until(lambda: "belongs to another cluster, which is running" in cluster["n1"].log_text(), "it waits", 30, 0.02)
        for name in "n2", "n3":
            cluster.stop(name)
        cluster.wait_ready("n1")
