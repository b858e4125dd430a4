"""Cables that are cut in one direction or both, slow, dripping, noisy, half open; and who talks to the peer port
without being asked."""

import math
import os
import socket
import threading
import time

import pytest

from tests.cluster.conftest import PACE, SLOW, Load, acquire, refused
from tests.support.cluster import STEADY, Cluster
from tests.support.node import until


@pytest.fixture
def cluster(request, spares):
    yield from spares.provide(request, lambda directory: Cluster(directory, 3, *PACE, proxied=True))


@pytest.fixture
def steady(request, spares):
    yield from spares.provide(request, lambda directory: Cluster(directory, 3, *STEADY, proxied=True))


@pytest.fixture
def calm(tmp_path):
    with Cluster(tmp_path, 3, proxied=True) as running:
        yield running


def split_off(cluster, name):
    cluster.proxy.split([name], [other for other in cluster.nodes if other != name])


@pytest.mark.timing
def test_a_split_off_leader_refuses_renewals(cluster):
    """L2: with its clients on its side of the cut. Renewals are refused within a third of the TTL, and whoever got the
    lock on the other side waited for the promise to pass."""
    leader = cluster.wait_leader()
    ttl_s = 3.0
    _, _, grant = acquire(cluster, leader, "a", ttl="3s", owner="old")
    confirmed = time.monotonic()
    assert cluster[leader].request("POST", f"/v1/locks/a/renew?token={grant['token']}")[0] == 200
    split_off(cluster, leader)
    cut = time.monotonic()
    others = [name for name in cluster.nodes if name != leader]
    got = []
    waiting = threading.Thread(target=lambda: got.append((acquire(cluster, others[0], "a", wait="30s", ttl="10m", owner="new"), time.monotonic())))
    waiting.start()
    quickest = math.inf
    while time.monotonic() - cut < 2 * ttl_s:
        sent = time.monotonic()
        status, _, answer = cluster.ask(leader, "POST", f"/v1/locks/a/renew?token={grant['token']}", timeout_s=10)
        took = time.monotonic() - sent
        if status == 200:
            confirmed = sent
            assert sent - cut < 1, "renewed without a quorum"  # answers of the others may have come before the cut
        else:
            assert status in (503, 504), answer
            quickest = min(quickest, took)
    print(f"refused within {quickest:.3f} s")
    assert quickest < ttl_s / 3 + (3 if SLOW else 1.5)  # the others, too, where the machine has time
    waiting.join()
    (status, _, new), at = got[0]
    assert status == 201 and new["token"] > grant["token"]
    assert at > confirmed + ttl_s, "before the promised end"
    assert cluster.leader(others) in others
    assert cluster.ask(leader, "GET", "/v1/locks/a", timeout_s=60)[0] == 503  # linearizable: not from here
    status, headers, lock = cluster[leader].request("GET", "/v1/locks/a?consistency=stale")
    assert status == 200 and lock["holders"][0]["owner"] == "old" and int(headers["Coord-Age-Ms"]) > 1000
    cluster.proxy.heal()
    cluster.wait_ready()
    assert cluster[leader].request("GET", "/v1/locks/a")[2]["holders"][0]["owner"] == "new"
    assert cluster[leader].request("POST", f"/v1/locks/a/renew?token={grant['token']}")[0] == 409


def test_a_split_off_node_comes_back_quietly(cluster):
    """With PreVote, a node that was isolated neither raises its term nor deposes the leader when it returns."""
    for attempt in range(3):  # A busy machine can cause an unrelated election, but a missing PreVote fails every attempt.
        leader, follower, _ = cluster.roles()
        split_off(cluster, follower)
        until(lambda: cluster.ask(follower, "GET", "/readyz")[0] == 503, "it knows that it is alone")
        time.sleep(4 if SLOW else 2)  # four election timeouts
        _, _, grant = acquire(cluster, leader, f"meanwhile{attempt}", ttl="10m")
        before = cluster.standing(leader)
        cluster.proxy.heal()
        cluster.wait_ready(follower)
        assert cluster[follower].request("GET", f"/v1/locks/meanwhile{attempt}/check?token={grant['token']}")[0] == 200
        after = cluster.standing(follower)
        if after == before:
            break
    assert after == before


@pytest.mark.campaign
@pytest.mark.timing
def test_cut_between_two_of_three(calm):
    """Both reach the third: there is a leader, and any node that reaches it serves. The term does not climb."""
    leader = calm.wait_leader()
    other = calm.followers()[0]
    with Load(calm, seed=12) as load:
        load.goes_on()
        calm.proxy.both(leader, other, hold=True)
        load.goes_on(30)
        begun, term = time.monotonic(), max(calm.standing(n)[1] for n in calm.nodes)
        until(lambda: time.monotonic() - begun > 3, "three election timeouts")
        assert max(calm.standing(n)[1] for n in calm.nodes) <= term + 1
        calm.proxy.heal()
        calm.wait_ready()


ON_ITS_WAY_S = 0.2


def reads_that_are_older_than_they_say(calm):
    """What was acknowledged before (now - age) is in what a stale read shows, also on a node that is cut off or was frozen. Not
    looked at is the moment in which it hears again: the age counts from the last message that came, and does not know how long
    that was on its way. On a busy machine the proxy takes its time, too; the faults last four times as long."""
    leader, reader = calm.wait_leader(), calm.followers()[0]
    written, seen, again, ending, errors = [], [], [], threading.Event(), []

    def write():
        try:
            with calm[leader].client() as client:
                while not ending.is_set():
                    _, _, grant = client.request("POST", "/v1/locks/a/acquire?ttl=10s")
                    client.request("POST", f"/v1/locks/a/release?token={grant['token']}")
                    written.append((time.monotonic(), grant["token"]))
                    ending.wait(0.003)
        except BaseException as error:
            errors.append(error)

    def read():
        try:
            with calm[reader].client() as client:
                while not ending.is_set():
                    sent = time.monotonic()
                    status, headers, lock = client.request("GET", "/v1/locks/a?consistency=stale")
                    if status == 200:
                        seen.append((sent, int(headers["Coord-Age-Ms"]), lock["revision"], time.monotonic()))
        except BaseException as error:
            errors.append(error)

    threads = [threading.Thread(target=write), threading.Thread(target=read)]
    until(lambda: acquire(calm, leader, "a", ttl="500ms")[0] == 201, "the lock is there")
    until(lambda: calm[reader].request("GET", "/v1/locks/a?consistency=stale")[2].get("revision"), "it has come here")
    until(lambda: not calm[leader].request("GET", "/v1/locks/a")[2]["holders"], "it is free")
    for thread in threads:
        thread.start()

    def while_(seconds):
        begun = time.monotonic()
        until(lambda: time.monotonic() - begun > seconds or errors, "the fault itself")

    for _ in range(3):
        while_(0.3)
        split_off(calm, reader)
        while_(0.8)  # shorter than what ends a link: what was held comes late, all at once
        healing = time.monotonic()
        calm.proxy.heal()
        again.append((healing, time.monotonic()))
        while_(0.5)
        calm.pause(reader)
        while_(0.8)
        waking = time.monotonic()
        calm.resume(reader)
        again.append((waking, time.monotonic()))
    while_(0.3)
    ending.set()
    for thread in threads:
        thread.join()
    assert not errors, errors
    assert max(age for _, age, _, _ in seen) > 300 and len(seen) > 20 and len(written) > 20

    def hears(at):
        """When a read first showed what was written after that: before, messages that were held may still come."""
        fresh = next((token for when, token in written if when > at + 0.01), math.inf)
        return next((done for _, _, revision, done in seen if done > at and revision > fresh), math.inf)

    moments = [(begun, hears(at)) for begun, at in again]
    looked_at = [read for read in seen if not any(at < read[3] and read[0] < end for at, end in moments)]
    assert max(age for _, age, _, _ in looked_at) > 300 and len(looked_at) > 20
    place, newest, wrong = 0, 0, []
    for sent, age, revision, done in sorted(looked_at, key=lambda entry: entry[0] - entry[1] / 1000):
        while place < len(written) and written[place][0] < sent - age / 1000 - ON_ITS_WAY_S:
            newest = written[place][1]
            place += 1
        if revision < newest:
            late = next(sent - at for at, token in written if token > revision)
            wrong.append(f"{age} ms old, it says, and {late * 1000:.0f} ms it is")
    return wrong


@pytest.mark.campaign
@pytest.mark.timing
def test_stale_reads_tell_no_lower_age(calm):
    """Again where a few are: messages of a machine that stood still are on their way for longer."""
    wrong = []
    for _ in range(3):
        wrong = reads_that_are_older_than_they_say(calm)
        if not wrong:
            break
    assert not wrong, (len(wrong), wrong[:5])


def memory_kb(node):
    with open(f"/proc/{node.pid}/status", encoding="ascii") as lines:
        return next(int(line.split()[1]) for line in lines if line.startswith("VmRSS"))


def facts(cluster):
    """What strangers must not change."""
    def with_leader():  # A follower learns of a new leader a moment after the election.
        view = cluster.view()
        return view if view and view["leader"] else None

    view = until(with_leader, "a view that names the leader", pause_s=0.01)
    return view["cluster_id"], view["leader"], view["term"], [(m["name"], m["id"], m["role"]) for m in view["members"]]


def pour(port, data, close=True):
    """Sends bytes to a peer port; returns what it says before it closes."""
    with socket.create_connection(("127.0.0.1", port), timeout=5) as raw:
        said = b""
        try:
            raw.sendall(data)
            if close:
                raw.shutdown(socket.SHUT_WR)
            while more := raw.recv(65536):
                said += more
        except OSError:
            pass
        return said


def strangers(recorded):
    """name -> bytes for a peer port, made of what members really said to each other."""
    yield "nothing", b""
    yield "http", b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n" * 50
    yield "tls", bytes.fromhex("16030100c8010000c40303") + os.urandom(190)
    yield "zeros", bytes(100000)
    yield "ones", b"\xff" * 100000
    for size in (1, 7, 100, 100000):
        yield f"{size} random bytes", os.urandom(size)
    for place in range(0, 24, 4):
        yield f"a huge number at {place}", recorded[:place] + b"\xff\xff\xff\x7f" + recorded[place + 4:]
    for size in (1, 10, 40, len(recorded) // 2):
        yield f"the first {size} bytes", recorded[:size]
    yield "a replay", recorded
    yield "a replay, twice", recorded * 2
    for i in range(20):
        noisy = bytearray(recorded)
        noisy[i * 37 % len(noisy)] ^= 1 << i % 8
        yield f"a replay with bit {i} flipped", bytes(noisy)


def test_strangers_change_nothing(steady):
    leader, follower = steady.wait_leader(), steady.followers()[0]
    _, _, grant = acquire(steady, leader, "a", ttl="1h")
    # Connections between them begin anew, and go on for a while: their first bytes are what a stranger might have heard.
    steady.proxy.kill(leader, follower)
    until(lambda: min(len(steady.proxy.head(*pair)) for pair in ((leader, follower), (follower, leader))) > 2000, "they talk")
    recorded = [steady.proxy.head(follower, leader), steady.proxy.head(leader, follower)]
    before = facts(steady)
    memory = {name: memory_kb(node) for name, node in steady.nodes.items()}
    for name in (leader, follower):
        for talk in recorded:
            for what, data in strangers(talk):
                said = pour(steady.peer_ports[name], data)
                assert len(said) <= 248 + 128, f"{what}: more than a greeting, a proof, a refusal: {said}"
                assert steady[name].process.poll() is None, f"{name} ended: {what}\n{steady[name].log_text()[-3000:]}"
    idle = []
    for _ in range(200):  # many that say nothing, or half a frame
        raw = socket.create_connection(("127.0.0.1", steady.peer_ports[leader]), timeout=5)
        raw.sendall(recorded[0][:5])
        idle.append(raw)
    for _ in range(20):
        status, _, answer = acquire(steady, follower, "b", ttl="10m")
        assert status == 201, answer
        assert steady[leader].request("POST", f"/v1/locks/b/release?token={answer['token']}")[0] == 200
    assert facts(steady) == before
    for name, node in steady.nodes.items():
        assert steady[name].request("GET", f"/v1/locks/a/check?token={grant['token']}")[0] == 200
        assert memory_kb(node) < memory[name] + (200000 if SLOW else 40000)
    for raw in idle:
        raw.close()
    until(lambda: all(m["healthy"] for m in steady.wait_view()["members"]), "all are well")


def test_a_wrong_secret_is_refused_and_told(steady, tmp_path):
    cluster = steady
    before = facts(cluster)
    wrong = tmp_path / "wrong"
    wrong.write_text("not the secret of the cluster\n")
    wrong.chmod(0o600)
    victim = cluster.followers()[0]
    cluster.kill9(victim)
    flags = cluster[victim].flags
    place = flags.index("--cluster-secret-file") + 1
    flags[place] = str(wrong)
    flags[flags.index("--election-timeout-ms") + 1] = "500"
    cluster.launch(victim)
    others = [name for name in cluster.nodes if name != victim]
    until(lambda: "secret" in cluster[victim].log_text() or any("secret" in cluster[n].log_text() for n in others), "the secret is named")
    begun = time.monotonic()
    until(lambda: time.monotonic() - begun > 1, "two election timeouts")
    assert cluster.ask(victim, "GET", "/readyz", timeout_s=60)[0] == 503
    assert refused(cluster, victim)[0] == 503
    cluster.kill9(victim)
    assert facts(cluster)[:3] == before[:3]
    flags[place] = str(cluster.secret)
    cluster.restart(victim)
    assert facts(cluster) == before


def test_another_cluster_is_refused_and_told(steady, tmp_path):
    """A node of one cluster is started with the addresses of another: the same secret, the wrong cluster."""
    ours = steady
    with Cluster(tmp_path, 1) as other:
        victim = "n1"  # as the node of the other cluster is called: another name would be refused at the start
        ours.kill9(victim)
        ours.wait_leader()
        before = facts(ours)
        stranger = ours.make(victim, "--initial-cluster", ",".join(f"{n}={ours.address(n)}" for n in ours.founders), data=other["n1"].data)
        other.stop("n1")
        ours.launch(victim)
        until(lambda: "another cluster" in stranger.log_text(), "it is told that it belongs elsewhere")
        stranger.kill9()
        assert facts(ours)[:3] == before[:3]
        ours.make(victim)
        ours.restart(victim)
        assert facts(ours) == before
