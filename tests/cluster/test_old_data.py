"""Data directories that were copied: an older copy put in a member's place, and one that is started beside it."""

import shutil
import subprocess

from tests.cluster.conftest import PACE, acquire, refused
from tests.support.cluster import STEADY, Cluster, LongAddresses, free_ports, long_address
from tests.support.cluster_state import VOTERS, remove
from tests.support.node import Node, binary, until

OLD = "its data directory is an older copy of its own data"
TWIN = "another process runs as this node"


def copy_of(cluster, name, where):
    """Of a stopped node, which is started again afterwards."""
    cluster.stop(name)
    shutil.copytree(cluster[name].data, where)
    cluster.restart(name)
    return where


def newest_run(cluster, name):
    """Its number and id, as they lie in the node's directory (storage/incarnation_file.h)."""
    data = (cluster[name].data / "runs").read_bytes()
    return max((data[at:at + 24] for at in (0, 4096)), key=lambda copy: int.from_bytes(copy[:8], "little"))[8:]


def put(cluster, name, value):
    assert cluster[name].request("PUT", "/v1/kv/k", value)[0] in (200, 201)


def test_an_older_copy_of_a_member_does_not_vote(quick, tmp_path):
    cluster = quick
    put(cluster, "n1", "before")
    copy = copy_of(cluster, "n2", tmp_path / "copy")
    cluster.wait_ready()
    until(lambda: newest_run(cluster, "n2") in (cluster["n3"].data / "runs").read_bytes(), "n3 knows of n2's new start")
    cluster.stop("n3")
    put(cluster, "n1", "after")  # n1 and n2 have it, n3 has not
    status, _, grant = acquire(cluster, "n1", "a", ttl="10m", owner="alice")
    assert status == 201, grant
    cluster.kill9("n1", "n2")
    shutil.rmtree(cluster["n2"].data)
    shutil.move(copy, cluster["n2"].data)

    cluster.launch("n2", "n3")  # a quorum, if n2 counted
    assert cluster["n2"].wait_exit() == 1
    log = cluster["n2"].log_text()
    assert OLD in log and "move this data directory away" in log, log
    assert cluster.ask("n3", "GET", "/readyz")[0] in (0, 503)
    assert refused(cluster, "n3")[0] == 503

    cluster.launch("n1")
    cluster.wait_ready("n1", "n3")
    assert cluster["n3"].request("GET", "/v1/kv/k")[2] == "after"
    assert cluster["n3"].request("GET", f"/v1/locks/a/check?token={grant['token']}")[0] == 200
    cluster.launch("n2")  # neither when there is a quorum without it
    assert cluster["n2"].wait_exit() == 1 and OLD in cluster["n2"].log_text()

    remove(cluster, "n2", "n1")
    shutil.rmtree(cluster["n2"].data)
    cluster.join("n2", "n1")
    until(lambda: (cluster.member("n2") or {}).get("role") in VOTERS, "it votes again")


def test_older_copies_of_all_members_are_not_to_be_thrown_away(quick, tmp_path):
    cluster = quick
    put(cluster, "n1", "before")
    copies = {name: copy_of(cluster, name, tmp_path / f"copy-{name}") for name in cluster.nodes}
    cluster.wait_ready()
    until(lambda: all(newest_run(cluster, name) in (cluster["n3"].data / "runs").read_bytes() for name in ("n1", "n2")),
          "n3 knows of the last starts")
    put(cluster, "n1", "after")
    cluster.kill9(*cluster.nodes)
    for name, copy in copies.items():
        shutil.rmtree(cluster[name].data)
        shutil.move(copy, cluster[name].data)

    cluster.launch()  # n3 was copied last: it knows later starts of the others
    for name in ("n1", "n2"):
        assert cluster[name].wait_exit() == 1
        assert OLD in cluster[name].log_text() and "delete nothing and use coordd recover" in cluster[name].log_text()
    until(lambda: cluster.ask("n3", "GET", "/readyz", timeout_s=60)[0] == 503, "it runs, and has no quorum")
    cluster.kill9("n3")
    subprocess.run([binary(), "recover", "--data-dir", str(cluster["n3"].data)], check=True, timeout=120)
    cluster.launch("n3")
    cluster.wait_ready("n3")
    assert cluster["n3"].request("GET", "/v1/kv/k")[2] == "before"


def test_who_was_away_while_the_cluster_shrank_votes(tmp_path):
    with Cluster(tmp_path, 5, *PACE) as cluster:
        cluster.kill9("n1")
        cluster.wait_leader()
        for name in ("n5", "n4"):
            until(lambda name=name: cluster.ask("n2", "DELETE", f"/v1/cluster/members/{name}")[0] in (200, 404), "it is removed")
            cluster.kill9(name)
        cluster.kill9("n3")
        cluster.launch("n1")  # it knows five members, and two of three are there
        until(lambda: cluster.ask("n2", "PUT", "/v1/kv/k", body="x")[0] in (200, 201), "n1 and n2 go on")


def test_a_copy_beside_its_original_is_refused_by_name(cluster, tmp_path):
    copy = copy_of(cluster, "n2", tmp_path / "copy")
    cluster.wait_ready()
    leader, term = cluster.standing("n1")
    port = free_ports(1)[0]
    twin = Node(tmp_path / "twin", "--name", "n2", "--peer-listen", f"127.0.0.1:{port}",
                "--cluster-secret-file", str(cluster.secret), data=copy)
    if isinstance(cluster, LongAddresses):
        twin.flags += ["--advertise-peer", long_address(port)]
    twin.launch()
    for number in range(20):
        put(cluster, "n2", str(number))
    assert twin.wait_exit() == 1
    log = twin.log_text()
    assert TWIN in log and cluster.address("n2")[:60] in log, log
    assert "name=n2" in cluster["n1"].log_text() and "is already running" in cluster["n1"].log_text()
    assert cluster.member("n2")["peer"] == cluster.address("n2")  # it was never taken for one that moved
    assert cluster["n2"].process.poll() is None and cluster.standing("n2") == (leader, term)


def test_a_directory_moves_with_its_node(quick, tmp_path):
    cluster = quick
    cluster.stop("n2")
    shutil.copytree(cluster["n2"].data, tmp_path / "elsewhere")
    shutil.rmtree(cluster["n2"].data)
    cluster["n2"].data = tmp_path / "elsewhere"
    cluster.peer_ports["n2"] = free_ports(1)[0]
    cluster["n2"].flags[cluster["n2"].flags.index("--peer-listen") + 1] = cluster.address("n2")
    cluster["n2"].flags[cluster["n2"].flags.index("--advertise-peer") + 1] = cluster.address("n2")
    cluster.restart("n2")
    cluster.kill9("n3")  # it votes
    cluster.wait_leader()
    until(lambda: cluster.ask("n1", "PUT", "/v1/kv/k", body="x")[0] in (200, 201), "n1 and n2 go on", pause_s=0.01)


def test_an_older_copy_is_found_with_long_addresses(tmp_path):
    with LongAddresses(tmp_path, 3, *PACE) as cluster:
        test_an_older_copy_of_a_member_does_not_vote(cluster, tmp_path)


def test_a_copy_beside_its_original_is_refused_with_long_addresses(tmp_path):
    with LongAddresses(tmp_path, 3, *STEADY) as cluster:
        test_a_copy_beside_its_original_is_refused_by_name(cluster, tmp_path)
