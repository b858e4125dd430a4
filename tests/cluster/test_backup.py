"""Backups of a cluster in use, new clusters from them, and the survivor of a lost majority."""

import shutil
import subprocess
import threading

import pytest

from tests.released.life import LOOKS, WAITS, Life
from tests.support.backups import back_up, coordd, put
from tests.support.cluster import STEADY, Cluster
from tests.support.node import BROKEN, binary, read_answer, until
from tests.support.releases import changed


def alone(directory):
    """A cluster of one whose n1 has no data yet."""
    directory.mkdir()
    return Cluster(directory, 1)


def restored(directory, file):
    cluster = alone(directory)
    coordd("restore", file, "--data-dir", cluster["n1"].data, "--name", "n1")
    return cluster


def grows(cluster):
    """Two more nodes enter, and then anybody may go."""
    for name in ("n2", "n3"):
        cluster.join(name)
        until(lambda name=name: (cluster.member(name, "n1") or {}).get("role") in ("leader", "follower"), f"{name} votes")
    cluster.wait_ready()
    cluster.stop("n1")
    cluster.wait_leader(but="n1")


class Writer(threading.Thread):
    """Writes keys of its own, one after the other, and remembers what was acknowledged."""

    def __init__(self, node, number):
        super().__init__(daemon=True)
        self.node, self.number, self.acknowledged, self.ending = node, number, [], False
        self.start()

    def run(self):
        with self.node.client() as client:
            while not self.ending:
                put(client, f"load/{self.number}/{len(self.acknowledged)}", f"{self.number}")
                self.acknowledged.append(f"load/{self.number}/{len(self.acknowledged)}")


def take(node, lock):
    status, _, grant = node.request("POST", f"/v1/locks/{lock}/acquire?ttl=5m&owner=me")
    assert status == 201, grant
    return grant["token"]


def test_a_backup_under_load_holds_all_that_was_acknowledged(cluster, tmp_path):
    held = take(cluster["n1"], "fence")
    writers = [Writer(cluster[name], number) for number, name in enumerate(cluster.nodes)]
    known = {}
    for name in cluster.nodes:
        until(lambda: all(len(writer.acknowledged) > 50 * (len(known) + 1) for writer in writers), "they write")
        known[name] = [key for writer in writers for key in writer.acknowledged]
        back_up(cluster, name, tmp_path / f"{name}.coordd")
    for writer in writers:
        writer.ending = True
        writer.join()
    assert cluster["n1"].request("POST", f"/v1/locks/fence/release?token={held}")[0] == 200
    later = take(cluster["n2"], "fence")  # unknown to all backups
    revision = cluster["n1"].request("GET", "/v1/kv/load/0/0")[1]["Coord-Revision"]
    for name, keys in known.items():
        with restored(tmp_path / f"of-{name}", tmp_path / f"{name}.coordd") as again:
            found = again["n1"].request("GET", "/v1/kv?prefix=load/&limit=1000&keys_only=true")
            assert found[0] == 200
            with again["n1"].client() as client:
                assert all(client.request("GET", f"/v1/kv/{key}")[0] == 200 for key in keys)
            assert again["n1"].request("GET", f"/v1/locks/fence/check?token={held}")[0] == 200
            assert again["n1"].request("POST", f"/v1/locks/fence/release?token={held}")[0] == 200
            assert take(again["n1"], "fence") > later
            assert again["n1"].request("PUT", "/v1/kv/x", "1", {"Coord-Fence": f"fence:{later}"})[0] == 412
            gone = again["n1"].request("GET", f"/v1/watch?since={revision}")
            assert gone[0] == 410 and gone[2]["code"] == "revision_gone", gone
            assert again.wait_view()["cluster_id"] != cluster.wait_view()["cluster_id"]


def same(life, then, node):
    """But for reads at old revisions: the history begins anew."""
    now = Life(node, life.facts)
    for path in then:
        answer = node.request("GET", path.format(**life.facts), headers={"Accept": "application/json"})
        if "at=" in path:
            assert answer[0] == 410, answer
        else:
            assert answer[0] == 200 and not changed(then[path], answer[2], path)
    return now


@pytest.mark.campaign
def test_a_restored_cluster_is_as_the_old_one_and_grows(cluster, tmp_path):
    life = Life(cluster["n2"], {})
    life.begin()
    waiting = life.wait(WAITS)
    back_up(cluster, "n3", tmp_path / "file")
    then = life.looks(LOOKS)
    with restored(tmp_path / "again", tmp_path / "file") as again:
        now = same(life, then, again["n1"])
        now.goes_on()
        grows(again)
        assert again["n3"].request("GET", "/v1/kv/k")[2] in (2, "2")
        back_up(again, "n2", tmp_path / "file")
        with restored(tmp_path / "once more", tmp_path / "file") as third:
            assert take(third["n1"], "new") > take(again["n2"], "new")
    for client in waiting:
        client.close()


def new_holder(cluster, known):
    """Somebody takes the lock in a cluster that goes on from an older state: who had it before is fenced."""
    status, _, grant = cluster["n1"].request("POST", "/v1/locks/job/acquire?ttl=5m&owner=me")
    task = cluster["n1"].request("POST", "/v1/queues/q/tasks", {"payload": "x"})[2]
    assert status == 201 and all(grant["token"] > old[0] and int(task["id"]) > old[2] for old in known)
    for token, lease, _ in known:
        assert cluster["n1"].request("PUT", "/v1/kv/x", "1", {"Coord-Fence": f"job:{token}"})[0] == 412
        assert cluster["n1"].request("POST", f"/v1/locks/job/renew?token={token}")[0] == 409
        assert cluster["n1"].request("POST", f"/v1/leases/{lease}/renew")[0] in (404, 410)
    known.append((grant["token"], grant["lease"], int(task["id"])))


def test_nothing_is_given_twice_whatever_is_restored_and_recovered(tmp_path):
    known = []
    with alone(tmp_path / "old") as old:
        old["n1"].request("PUT", "/v1/kv/x", "1")
        back_up(old, "n1", tmp_path / "monday")
        new_holder(old, known)
        back_up(old, "n1", tmp_path / "tuesday")
        assert old["n1"].request("POST", f"/v1/locks/job/release?token={known[-1][0]}")[0] == 200
        back_up(old, "n1", tmp_path / "wednesday")
        old.kill9("n1")
        coordd("recover", "--data-dir", old["n1"].data)
        old.restart("n1")
        new_holder(old, known)
    for number, file in enumerate(["monday", "monday", "wednesday", "monday"]):
        with restored(tmp_path / f"new{number}", tmp_path / file) as again:
            new_holder(again, known)


def polls(node, path, since):
    """Whoever saw an object at that revision asks for changes, in each way, and is shown the present one."""
    answers = [node.request("GET", f"{path}?since={since}&wait=5m"),  # The client would time out if this request waited.
               node.request("GET", f"{path}?since={since}&consistency=stale"),
               node.request("GET", path, headers={"If-None-Match": f'"{since}"'})]
    assert [answer[0] for answer in answers] == [200] * 3, answers
    return answers[0]


def test_a_poll_does_not_trust_the_revision_of_an_unconfirmed_write(tmp_path):
    with Cluster(tmp_path, 2, *STEADY) as cluster:
        cluster.make_leader("n1")
        node = cluster["n1"]
        confirmed = put(node, "confirmed", "1")
        cluster.pause("n2")
        with node.client() as client:
            client.send("PUT", "/v1/kv/k", "unconfirmed")
            assert read_answer(client.connection)[0] == 504
        cluster.stop("n1")
        cluster.kill9("n2")
        coordd("recover", "--data-dir", node.data)
        cluster.restart("n1")
        revision = node.request("GET", "/v1/kv/k")[1]["ETag"].strip('"')
        assert node.request("GET", "/v1/kv/k", headers={"If-None-Match": f'"{revision}"'})[0] == 200
        later = put(node, "later", "1")
        for wait in ("0s", "100ms"):
            assert node.request("GET", f"/v1/kv/k?since={revision}&wait={wait}")[::2] == (200, "unconfirmed")
            assert node.request("GET", f"/v1/kv/k?since={later}&wait={wait}")[0] == 304
            assert node.request("GET", f"/v1/kv/confirmed?since={confirmed}&wait={wait}")[0] == 304


def test_who_follows_an_object_is_told_what_a_restore_took_back(cluster, tmp_path):
    first = put(cluster["n1"], "k", "old")
    token = take(cluster["n1"], "boss")
    back_up(cluster, "n2", tmp_path / "file")
    assert cluster["n1"].request("POST", f"/v1/locks/boss/release?token={token}")[0] == 200
    take(cluster["n3"], "boss")
    seen = {"/v1/kv/k": put(cluster["n1"], "k", "new")}
    seen["/v1/locks/boss"] = int(cluster["n1"].request("GET", "/v1/locks/boss")[1]["Coord-Revision"])
    for number in range(2):
        with restored(tmp_path / f"again{number}", tmp_path / "file") as again:
            node = again["n1"]
            assert polls(node, "/v1/kv/k", seen["/v1/kv/k"])[2] == "old"
            lock = polls(node, "/v1/locks/boss", seen["/v1/locks/boss"])
            assert lock[2]["holders"][0]["token"] == token
            now = lock[1]["Coord-Revision"]
            for path, since in (("/v1/kv/k", first), ("/v1/locks/boss", now)):
                assert node.request("GET", f"{path}?since={since}&wait=100ms")[0] == 304
            assert node.request("GET", f"/v1/kv/k?min_revision={seen['/v1/kv/k']}")[2] == "old"
            assert node.request("PUT", "/v1/kv/k", "x", {"If-Match": f'"{seen["/v1/kv/k"]}"'})[0] == 412
            for result, holds in (("greater", True), ("less", False)):
                condition = {"op": "kv.compare", "key": "k", "revision": seen["/v1/kv/k"], "result": result}
                assert node.request("POST", "/v1/txn", {"if": [condition]})[2]["succeeded"] is holds
            seen["/v1/kv/k"] = put(node, "k", "newer")  # of a future that the next restore takes back


def test_the_survivor_of_a_lost_majority_goes_on(cluster):
    life = Life(cluster["n2"], {})
    life.begin()
    last = take(cluster["n3"], "last")
    then = life.looks(LOOKS)
    until(lambda: cluster.member("n1")["lag"] == 0, "n1 has all")
    cluster.kill9("n1", "n2", "n3")
    shutil.rmtree(cluster["n2"].data)
    old = cluster.view
    said = coordd("recover", "--data-dir", cluster["n1"].data)
    assert f"join = {cluster.address('n1')}" in said
    cluster.launch("n1")
    cluster.wait_ready("n1")
    assert [member["peer"] for member in old("n1")["members"]] == [cluster.address("n1")]
    same(life, then, cluster["n1"]).goes_on()
    assert take(cluster["n1"], "next") > last
    cluster.launch("n3")  # its disk was not lost after all: it is a stranger
    until(lambda: "another cluster" in cluster["n3"].log_text() or "another cluster" in cluster["n1"].log_text(),
          "they know that they do not belong together")
    until(lambda: cluster.ask("n3", "GET", "/readyz")[0] == 503, "it serves nobody")
    assert len(cluster.view("n1")["members"]) == 1
    cluster.kill9("n3")
    shutil.rmtree(cluster["n3"].data)
    grows(cluster)


def test_a_node_that_dies_while_it_gives_a_backup_gives_none(cluster, tmp_path):
    with cluster["n1"].client() as client:
        for number in range(24):
            put(client, f"large/{number}", "x" * 1000000)
    file = tmp_path / "file"
    file.write_text("an older one")
    command = [binary(), "backup", str(file), "--endpoints", f"http://127.0.0.1:{cluster.ports['n2']}"]
    with subprocess.Popen([binary(), "backup", "-", *command[3:]], stdout=subprocess.PIPE, stderr=subprocess.PIPE) as slow:
        until(lambda: "wrote a backup" in cluster["n2"].log_text(), "it has begun, and nobody reads")
        cluster.kill9("n2")
        assert b"coordd backup: " in slow.communicate(timeout=60)[1] and slow.returncode == 3
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 3 and "is the node running there?" in done.stderr
    assert file.read_text() == "an older one"
    others = ",".join(f"http://127.0.0.1:{cluster.ports[name]}/" for name in ("n2", "n3"))
    coordd("backup", "--endpoints", others, file)  # n2 is dead: n3 gives it
    assert file.stat().st_size > 24000000
    try:
        cluster["n3"].request("GET", "/readyz")
    except BROKEN:
        raise AssertionError(cluster.logs()) from None
    cluster.restart("n2")
