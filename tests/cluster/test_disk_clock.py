"""A node whose disk is full, one whose disk hangs, nodes whose clocks jump or run apart."""

import contextlib
import os
import shutil
import time
from pathlib import Path

import pytest

from tests.cluster.conftest import SLOW, Load, acquire
from tests.support.cluster import Cluster
from tests.support.cluster_state import write_much
from tests.support.mounts import fill, founding, mounted
from tests.support.node import until

FAKETIME = next((str(path) for path in Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")), None)


@pytest.fixture
def small_disk(tmp_path):
    with mounted(tmp_path / "disk") as disk:
        yield disk


@pytest.mark.parametrize("whose", [pytest.param("follower", marks=pytest.mark.campaign), "leader"])
def test_a_full_disk_of_one_node_stops_nobody_else(tmp_path, small_disk, whose):
    cluster = Cluster(tmp_path, 3)
    cluster.make("n2", *founding(cluster), data=small_disk / "data")
    with cluster:
        cluster.make_leader("n2" if whose == "leader" else "n1")
        tokens, number = {}, 0

        def grow(nodes, meta="m" * 2000):
            nonlocal number
            number += 1
            status, _, grant = cluster.ask(nodes[number % len(nodes)], "POST", f"/v1/locks/grow{number}/acquire",
                                           body={"ttl": "1h", "meta": meta}, timeout_s=8)
            assert status in (0, 201, 503, 504), grant
            if status == 201:
                tokens[f"grow{number}"] = grant["token"]
            return status

        fill(small_disk)
        # Until it has to say that it is full: what is prepared on its disk is used up first.
        until(lambda: grow(["n1", "n3", "n2"]) and "disk is full" in cluster["n2"].log_text(), "n2 feels it")
        before = len(tokens)
        until(lambda: grow(["n1", "n3"]) == 201 and len(tokens) > before + 100, "the others go on")
        assert cluster["n2"].process.poll() is None, cluster["n2"].log_text()
        os.remove(small_disk / "filler")
        cluster.wait_ready()
        until(lambda: cluster.is_near_leader("n2"), "it catches up")
        until(lambda: grow(["n2"]) == 201, "it takes part")
        for name in cluster.nodes:
            for lock, token in list(tokens.items())[::20]:
                assert cluster[name].request("GET", f"/v1/locks/{lock}/check?token={token}")[0] == 200


@pytest.mark.campaign
@pytest.mark.skipif(SLOW, reason="much to write")
def test_a_member_without_space_for_a_snapshot_does_not_fill_the_disk_of_the_leader(tmp_path, small_disk):
    with mounted(tmp_path / "larger", "400m") as larger_disk:
        cluster = Cluster(tmp_path, 3, "--log-keep-mb", "0")
        cluster.make("n1", *founding(cluster), data=larger_disk / "data")
        cluster.make("n2", *founding(cluster), data=small_disk / "data")
        with cluster:
            cluster.make_leader("n1")
            cluster.kill9("n2")
            until(lambda: not cluster.member("n2", "n1")["healthy"], "no snapshot of the small state is written for n2")
            (small_disk / "filler").write_bytes(bytes(shutil.disk_usage(small_disk).free - 8 * 2**20))
            write_much(cluster, ["n1"], 24, "away")
            cluster.launch("n2")
            until(lambda: "cannot be received" in cluster["n2"].log_text(), "n2 has no space for the snapshot")
            for _ in range(400):  # These writes fail their condition, so they enlarge only the log.
                status, _, answer = cluster["n1"].request("PUT", "/v1/kv/away/1/0?if_none_match=true", "v" * 2**20)
                assert status == 412, answer
            assert "the disk is full" not in cluster["n1"].log_text()
            until(lambda: cluster["n1"].log_text().count("sending a snapshot") > 1, "the leader tries again")


def times_handed_over(cluster):
    return sum(node.log_text().count("transferring leadership") for node in cluster.nodes.values())


@pytest.mark.expects("storage_full")
def test_where_all_disks_are_full_what_frees_room_does_not_wait(tmp_path):
    """Nobody could lead better, so leadership stays where it is: handing it over would hold all requests."""
    cluster = Cluster(tmp_path, 3)
    with contextlib.ExitStack() as disks:
        for name in cluster.founders:
            disk = disks.enter_context(mounted(tmp_path / f"disk-{name}"))
            cluster.make(name, *founding(cluster), data=disk / "data")
        with cluster:
            for number in range(70):
                assert cluster["n1"].request("PUT", f"/v1/kv/some{number}", body=b"x")[0] == 201
            for name in cluster.founders:
                fill(tmp_path / f"disk-{name}")
            until(lambda: all("disk is full" in cluster[name].log_text() for name in cluster.nodes), "all say so")
            handed = 0
            for number in range(70):
                assert cluster["n1"].request("DELETE", f"/v1/kv/some{number}")[0] == 200
                time.sleep(0.05)
                if number == 20:  # by now each knows it of the others; before, one may have seemed better
                    handed = times_handed_over(cluster)
            assert cluster["n1"].request("PUT", "/v1/kv/more", body=b"x")[0] == 507
            assert times_handed_over(cluster) == handed


@pytest.mark.campaign
@pytest.mark.skipif(SLOW or not os.environ.get("TEST_SHIM"), reason="the shim goes with the plain build")
def test_a_hanging_disk_of_the_leader_moves_the_leadership(tmp_path):
    """Followers elect another one; the watchdog ends the process; started anew it is a member like the others."""
    trigger = tmp_path / "hang"
    cluster = Cluster(tmp_path, 3)
    cluster.make("n1", *founding(cluster), environment={"SHIM_HANG": str(trigger)}, preload=os.environ["TEST_SHIM"])
    with cluster:
        if cluster.wait_leader() != "n1":
            assert cluster["n2"].request("POST", "/v1/cluster/transfer", {"to": "n1"})[0] == 200
            until(lambda: cluster.leader() == "n1", "n1 leads")
        with Load(cluster, seed=31) as load:
            load.goes_on()
            trigger.touch()
            cluster.wait_leader(but="n1", among=["n2", "n3"])
            load.goes_on()
            assert cluster["n1"].wait_exit() == 1
            assert "is stuck" in cluster["n1"].log_text()
            trigger.unlink()
            cluster.restart("n1")
            load.goes_on()


@pytest.mark.campaign
@pytest.mark.skipif(SLOW or not os.environ.get("TEST_SHIM"), reason="the shim goes with the plain build")
def test_wall_clocks_jump_under_load(tmp_path):
    cluster = Cluster(tmp_path, 3)
    hour, day = 3600, 86400
    clocks = {}
    for name, ahead in (("n1", 0), ("n2", hour), ("n3", -hour)):
        clocks[name] = tmp_path / f"ahead-{name}"
        clocks[name].write_text(str(ahead))
        cluster.make(name, *founding(cluster), environment={"SHIM_AHEAD": str(clocks[name])}, preload=os.environ["TEST_SHIM"])
    with cluster:
        _, _, kept = acquire(cluster, "n1", "kept", ttl="10m")
        with Load(cluster, seed=32) as load:
            load.goes_on(5)
            for ahead in (hour, -hour, 3 * day, -30 * day, 0):
                clocks[cluster.wait_leader()].write_text(str(ahead))
                load.goes_on(5)
            leader = cluster.wait_leader()
            cluster.kill9(leader)
            load.goes_on(5)
            clocks[leader].write_text(str(-5 * day))
            cluster.restart(leader)
            load.goes_on(5)
        for name in cluster.nodes:
            assert cluster[name].request("GET", f"/v1/locks/kept/check?token={kept['token']}")[0] == 200


@pytest.mark.campaign
@pytest.mark.skipif(SLOW or not FAKETIME, reason="faketime goes with the plain build")
def test_clocks_run_apart_under_load(tmp_path):
    """Half a per cent fast and slow, as leases allow for, every clock of the process."""
    cluster = Cluster(tmp_path, 3)
    for name, rate in (("n1", "+0 x1.005"), ("n2", "+0 x0.995"), ("n3", "+0 x1.0")):
        cluster.make(name, *founding(cluster), environment={"FAKETIME": rate}, preload=FAKETIME)
    with cluster, Load(cluster, seed=33) as load:
        for to in ("n1", "n2", "n3"):
            assert cluster["n1"].request("POST", "/v1/cluster/transfer", {"to": to})[0] == 200
            load.goes_on(30)
