"""A node with damaged files repairs itself from the other members, and never helps to lose a write."""

import os
import re
import shutil
import signal
import struct
import subprocess
from pathlib import Path

import pytest

from tests.cluster.conftest import PACE, hold, holds, works
from tests.support.cluster import Cluster
from tests.support.mounts import fill, mounted
from tests.support.node import Node, binary, until


def segment(data):
    return max(data.glob("log/*.log"))


def overwrite(path, at, data):
    with open(path, "r+b") as file:
        file.seek(at)
        file.write(data)


def frame_starts(data):
    """Returns the offsets of all frames, and then the end of the last one."""
    log, starts = segment(data).read_bytes(), [4096]
    while size := struct.unpack_from("<I", log, starts[-1])[0]:
        starts.append(starts[-1] + size)
    return starts


def zero_tail(data):
    """Zeroes two frames, because the node may have been killed before it could acknowledge the last one."""
    *_, start, _, end = frame_starts(data)
    overwrite(segment(data), start, bytes(end - start))


def damage(cluster, name, how=zero_tail):
    cluster.kill9(name)
    how(cluster[name].data)
    cluster.launch(name)


def delete_state(data):
    for path in data.glob("state-*"):
        shutil.rmtree(path)


def wait_log(node, text):
    until(lambda: text in node.log_text() or node.process.poll() is not None, text, pause_s=0.02)
    assert text in node.log_text()


def wait_refusal(cluster, name, text):
    until(lambda: text in str(cluster.ask(name, "GET", "/v1/locks/a")[2]), text, pause_s=0.02)


def test_a_node_repairs_itself_three_times_a_day(quick):
    node, token = quick["n1"], hold(quick, "n1", "a")
    for how in zero_tail, delete_state, lambda data: shutil.rmtree(data / "log"):
        old_id = quick.member("n1")["id"]
        damage(quick, "n1", how)
        wait_log(node, "repair finished")
        member = quick.member("n1")
        assert member["role"] != "learner" and member["id"] != old_id and holds(quick, "n1", "a", token)
        until(lambda: "repaired" in str(node.request("GET", "/v1/events?kind=disk")[2]), "the event")
        until(lambda: "n1 repaired its damaged data" in str(quick.view("n2")), "the diagnosis names the node")
    assert list(node.data.glob("quarantine/state-*/data.mdb"))
    damage(quick, "n1", delete_state)
    assert node.wait_exit() == 1 and "already repaired 3 times" in node.log_text()


def test_damage_found_while_running_needs_no_supervisor(quick):
    node = quick["n2"]
    name = Path(f"/proc/{node.pid}/comm").read_text()
    own_id = struct.pack("<Q", int(quick.member("n2")["id"], 16))
    known = re.compile(re.escape(own_id) + rb"(?!\x00{8})")  # The number of an incarnation follows the node's ID.
    until(lambda: all(known.search((quick[n].data / "runs").read_bytes()) for n in ("n1", "n3")), "its start is known")
    damage(quick, "n2", lambda data: os.remove(data / "runs"))
    wait_log(node, "repair finished")
    assert "runs is damaged" in node.log_text() and Path(f"/proc/{node.pid}/comm").read_text() == name
    works(quick)


def test_a_repair_changes_nothing_without_a_quorum(quick):
    quick.make_leader("n1")
    quick.kill9("n3")
    token = hold(quick, "n1", "a")
    quick.kill9("n1")
    damage(quick, "n2")
    before = segment(quick["n2"].data).read_bytes()
    quick.launch("n3")
    wait_refusal(quick, "n2", "once the other members form a quorum")
    wait_refusal(quick, "n3", "no_leader")
    assert segment(quick["n2"].data).read_bytes() == before
    quick.kill9("n2")
    recover = subprocess.run([binary(), "recover", "--data-dir", quick["n2"].data], capture_output=True, text=True)
    assert recover.returncode == 1 and "recover another node" in recover.stderr
    quick.launch("n1", "n2")
    wait_log(quick["n2"], "repair finished")
    assert holds(quick, "n2", "a", token)


@pytest.mark.parametrize("lose", [os.remove, lambda path: os.truncate(path, 0), lambda path: overwrite(path, 0, bytes(40))],
                         ids=["deleted", "emptied", "zeroed"])
def test_a_flush_mark_that_is_lost_with_the_end_of_the_log(quick, lose):
    node = quick["n2"]
    quick.make_leader("n1")
    quick.kill9("n3")
    token = hold(quick, "n1", "a")
    quick.kill9("n1")
    damage(quick, "n2", lambda data: (zero_tail(data), lose(data / "log/flushed")))
    wait_log(node, "the data directory")
    assert "opened the data directory" not in node.log_text()
    wait_log(node, "flushed is missing or damaged")
    quick.launch("n3", "n1")
    wait_log(node, "repair finished")
    assert holds(quick, "n2", "a", token)


def test_a_log_that_never_had_a_flush_mark_is_not_damaged(quick):
    token = hold(quick, "n1", "a")
    works(quick)
    quick.kill9(*quick.nodes)
    # n1 looks like version 0.5. n2 has the file of a different ID, as it does directly after a repair.
    (quick["n1"].data / "members").rename(quick["n2"].data / "members")
    for name in "n1", "n2":
        os.remove(quick[name].data / "log/flushed")
    assert holds(quick.start(), "n2", "a", token)


def test_the_only_voter_starts_without_its_flush_mark(tmp_path):
    cluster = Cluster(tmp_path, 0)
    cluster.make("n1")
    with cluster:
        token = hold(cluster, "n1", "a")
        damage(cluster, "n1", lambda data: os.remove(data / "log/flushed"))
        cluster.wait_ready("n1")
        assert holds(cluster, "n1", "a", token)


def test_all_nodes_recover_from_garbage_at_the_end_of_their_logs(quick):
    token = hold(quick, "n1", "a")
    quick.kill9(*quick.nodes)
    for node in quick.nodes.values():
        overwrite(segment(node.data), frame_starts(node.data)[-1], b"half of a sector" * 16)
    quick.start()
    assert all("may have been acknowledged" in node.log_text() for node in quick.nodes.values())
    works(quick)
    quick.kill9(quick.wait_leader())
    assert holds(quick, quick.wait_leader(), "a", token)


def test_repair_can_be_turned_off_and_leaves_a_removed_member_out(quick):
    node = quick["n3"]
    node.environment["COORDD_REPAIR"] = "false"
    damage(quick, "n3", delete_state)
    assert node.wait_exit() == 1 and "--repair=false" in node.log_text()
    until(lambda: quick.ask("n1", "DELETE", "/v1/cluster/members/n3")[0] in (200, 404), "n3 is removed")
    del node.environment["COORDD_REPAIR"]
    quick.launch("n3")
    wait_refusal(quick, "n3", "no longer a member")
    hold(quick, "n1", "a")
    assert quick.member("n3", "n1") is None and not (node.data / "quarantine").exists()


def test_a_node_without_cluster_flags_finds_its_cluster(tmp_path):
    cluster = Cluster(tmp_path, 0, *PACE)
    cluster.make("n1")
    with cluster:
        token = hold(cluster, "n1", "a")
        for name in "n2", "n3":
            cluster.join(name, "n1").wait_ready(name)
            until(lambda: cluster.member(name)["role"] != "learner", "it votes")
        works(cluster)
        damage(cluster, "n1", lambda data: (shutil.rmtree(data / "log"), delete_state(data)))
        wait_log(cluster["n1"], "repair finished")
        assert holds(cluster, "n1", "a", token)


def test_a_single_node_is_never_repaired(tmp_path):
    cluster = Cluster(tmp_path, 0)
    node = cluster.make("n1")
    with cluster:
        hold(cluster, "n1", "a")
        damage(cluster, "n1")
        assert node.wait_exit() == 1 and "later records had been flushed" in node.log_text()
        assert not {"damaged", "quarantine"} & set(os.listdir(node.data))


def test_a_lock_file_that_cannot_be_opened_is_not_damage(quick):
    token = hold(quick, "n1", "a")
    quick.kill9(*quick.nodes)
    for node in quick.nodes.values():
        lock = next(node.data.glob("state-*/lock.mdb"))
        lock.unlink()
        lock.mkdir()  # Wrong permissions would not stop root.
        wait_log(node.launch(), "cannot be opened")
        assert not (node.data / "damaged").exists() and node.wait_exit() == 1
        lock.rmdir()
    assert holds(quick.start(), "n1", "a", token)


def test_a_hole_in_a_free_page_on_a_full_tmpfs_is_not_damage(tmp_path):
    with mounted(tmp_path / "disk", "64m") as disk:
        with Node(tmp_path, data=disk / "data") as node:
            assert node.request("PUT", "/v1/kv/a", b"value")[0] < 300
        state, size = next(node.data.glob("state-*/data.mdb")), os.sysconf("SC_PAGESIZE")
        # The root of the older transaction is a free page.
        metas = [struct.unpack_from("<Q8xQ", state.read_bytes(), page * size + 128) for page in (0, 1)]
        root, _ = min(metas, key=lambda meta: meta[1])
        subprocess.run(["fallocate", "--punch-hole", "-o", str(root * size), "-l", str(size), state], check=True)
        fill(disk)
        with Node(tmp_path, data=disk / "data") as node:
            assert node.request("GET", "/v1/kv/a")[0] == 200


def test_failed_repairs_count_toward_the_limit(quick):
    node = quick["n3"]
    works(quick)
    quick.kill9("n3")
    delete_state(node.data)
    (node.data / ".node-id/obstacle").mkdir(parents=True)
    for reason in ["cannot store this node's ID"] * 3 + ["3 times in 24 hours"]:
        assert node.launch().wait_exit() == 1 and reason in node.log_text()


def test_damage_found_during_a_shutdown_does_not_cancel_it(quick):
    node = quick["n3"]
    state = next(node.data.glob("state-*/data.mdb"))
    hold(quick, "n3", "committed-lock")
    until(lambda: b"committed-lock" in state.read_bytes(), "the pause between two commits begins")
    works(quick)
    overwrite(state, 8, b"\xff\xff")  # The last commit reads this meta page.
    node.signal(signal.SIGTERM)
    until(lambda: node.process.poll() is not None or "repair finished" in node.log_text(), "it exits", pause_s=0.02)
    assert node.process.poll() == 0


def test_a_directory_that_is_deleted_under_a_node_does_not_become_a_new_cluster(tmp_path):
    cluster = Cluster(tmp_path, 0)
    node = cluster.make("n1")
    with cluster:
        hold(cluster, "n1", "a")
        node.data.rename(tmp_path / "gone")
        assert node.wait_exit() == 1 and "deleted" in node.log_text()
        node.launch()  # as a supervisor would
        until(lambda: node.process.poll() is not None or "fact=ready" in node.log_text(), "it starts or exits", pause_s=0.02)
        assert node.process.poll() == 1 and "deleted" in node.log_text()
