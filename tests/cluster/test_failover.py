"""Leaders die, freeze, leave and hand over; what was acknowledged stays, and the service goes on."""

import http.client
import threading
import time

import pytest

from tests.cluster.conftest import PACE, Load, acquire, hold, holds, refused
from tests.support.cluster import Cluster
from tests.support.node import until


def test_a_waiting_acquire_survives_the_leaders_death(cluster):
    """Its place in the queue is state: it is granted in its turn, whoever leads then."""
    leader = cluster.wait_leader()
    first, second = cluster.followers()
    _, _, held = acquire(cluster, first, "a", ttl="10m")
    clients = []
    for number, node in enumerate([first, second, first, second]):
        client = cluster[node].client()
        client.send("POST", f"/v1/locks/a/acquire?ttl=10m&wait=10m&owner=w{number}")
        until(lambda: cluster[first].request("GET", "/v1/locks/a")[2]["waiter_count"] == number + 1, "it waits")
        clients.append(client)
    cluster.kill9(leader)
    cluster.wait_leader(but=leader)
    cluster.wait_ready()
    lock = cluster[second].request("GET", "/v1/locks/a")[2]
    assert [w["owner"] for w in lock["waiters"]] == ["w0", "w1", "w2", "w3"]
    token = held["token"]
    for client in clients:
        assert cluster[first].request("POST", f"/v1/locks/a/release?token={token}")[0] == 200
        response = client.connection.getresponse()
        body = response.read()
        assert response.status == 201, body
        assert int(response.getheader("Coord-Token")) > token
        token = int(response.getheader("Coord-Token"))
        client.close()


def test_a_new_leader_counts_the_silence_of_its_predecessor_from_the_failure(cluster):
    leader = cluster.wait_leader()
    killed = time.monotonic()
    cluster.kill9(leader)
    silent_ms = cluster.member(leader, cluster.wait_leader(but=leader))["silent_ms"]
    assert silent_ms <= (time.monotonic() - killed) * 1000 + 1


def test_waiters_of_a_restarted_node_leave_the_queue(cluster):
    """Their clients are gone with it; those behind them are served."""
    leader, follower, _ = cluster.roles()
    _, _, held = acquire(cluster, leader, "a", ttl="10m")
    gone, kept = cluster[follower].client(), cluster[leader].client()
    gone.send("POST", "/v1/locks/a/acquire?ttl=10m&wait=10m&owner=gone")
    until(lambda: cluster[leader].request("GET", "/v1/locks/a")[2]["waiter_count"] == 1, "it waits")
    kept.send("POST", "/v1/locks/a/acquire?ttl=10m&wait=10m&owner=kept")
    until(lambda: cluster[leader].request("GET", "/v1/locks/a")[2]["waiter_count"] == 2, "both wait")
    cluster.kill9(follower)
    cluster.restart(follower)
    until(lambda: [w["owner"] for w in cluster[leader].request("GET", "/v1/locks/a")[2]["waiters"]] == ["kept"], "one has left", pause_s=0.05)
    assert cluster[leader].request("POST", f"/v1/locks/a/release?token={held['token']}")[0] == 200
    response = kept.connection.getresponse()
    body = response.read()
    assert response.status == 201, body
    gone.close()
    kept.close()


@pytest.mark.campaign
@pytest.mark.timing
def test_leases_outlive_the_leader(quick):
    """Renewed by turns at whoever runs, through four deaths of the leader: never ended. Not renewed any more: it ends."""
    cluster = quick
    _, _, grant = acquire(cluster, "n1", "a", ttl="8s")
    sent = time.monotonic()
    for _ in range(4):
        leader = cluster.wait_leader()
        cluster.kill9(leader)
        cluster.wait_leader(but=leader)

        def renewed():
            nonlocal sent
            for name in cluster.running():
                sent = time.monotonic()
                status, _, answer = cluster.ask(name, "POST", f"/v1/locks/a/renew?token={grant['token']}", timeout_s=4)
                assert status in (0, 200, 503, 504), answer
                if status == 200:
                    return True
            return False

        until(renewed, "renewed")
        cluster.restart(leader)
        until(renewed, "renewed")
    name = cluster.running()[0]
    until(lambda: cluster[name].request("GET", f"/v1/locks/a/check?token={grant['token']}")[0] == 412, "it ends")
    assert time.monotonic() - sent > 7.9


def test_graceful_stop_hands_over(cluster):
    """Without an election by timeout."""
    with Load(cluster, seed=4) as load:
        load.goes_on(5)
        handed_over = 0

        def stop_the_leader():
            nonlocal handed_over
            leader = cluster.wait_leader()
            other = cluster.followers()[0]
            begun = time.monotonic()
            stopping = threading.Thread(target=cluster.stop, args=(leader,))
            stopping.start()
            until(lambda: cluster.standing(other)[0] not in (None, leader), "another one leads", pause_s=0.001)
            status, _, grant = acquire(cluster, other, "next", ttl="500ms", wait="50s")
            assert status == 201, grant
            print(f"graceful stop: next grant after {time.monotonic() - begun:.3f} s")
            stopping.join()
            handed_over += "why=handed_over" in cluster[cluster.wait_leader()].log_text()
            cluster.restart(leader)
            load.goes_on(5)
            return handed_over == 3

        until(stop_the_leader, "three have handed over", 120)


def test_transfer(cluster):
    with Load(cluster, seed=5) as load:
        load.goes_on(5)
        for to in (None, "n1", "n2", "n3", "n1"):
            leader, term = cluster.wait_leader(), max(cluster.standing(n)[1] for n in cluster.running())
            begun = time.monotonic()
            body = {"to": to} if to else None
            status, _, answer = cluster[cluster.running()[0]].request("POST", "/v1/cluster/transfer", body)
            assert status == 200, answer
            if to == leader:
                continue
            new = cluster.wait_leader(but=leader)
            status, _, grant = acquire(cluster, new, "next", ttl="500ms", wait="50s")
            print(f"transfer: next grant after {time.monotonic() - begun:.3f} s")
            assert status == 201, grant
            assert to in (None, new) and cluster.standing(new)[1] > term
            load.goes_on(5)


@pytest.mark.timing
def test_each_change_of_leader_says_why(calm):
    def says(node, *words):
        until(lambda: any(all(word in line for word in words) for line in calm[node].log_text().splitlines()), f"{node}: {words}")

    def counts(node, name, reason):
        line = f'coordd_{name}{{reason="{reason}"}} 1\n'
        until(lambda: line in calm[node].request("GET", "/metrics")[2], f"{node}: {line}")

    def journal(node):
        events = calm[node].request("GET", "/v1/events?kind=leader")[2]["events"]
        return {(event["path"].rpartition("/")[2], event["reason"]) for event in events}

    first = calm.wait_leader()
    second, third = calm.followers()
    assert calm[first].request("POST", f"/v1/cluster/transfer?to={second}")[0] == 200
    says(first, 'fact="stepped down"', "why=asked")
    says(second, 'fact="starting an election"', "why=handed_over", f"leader={first}")
    counts(first, "leaderships_ended_total", "asked")
    counts(second, "elections_total", "handed_over")
    until(lambda: (second, "handed_over") in journal(third), "the new leader's journal entry can survive its death")
    calm.wait_ready()
    calm.kill9(second)
    new = calm.wait_leader(but=second)
    says(new, 'fact="starting an election"', "why=leader_gone", f"leader={second}", "silent_for_ms=")
    calm.wait_ready(new)  # A leader that has not yet committed an entry in its term does not report that it steps down.
    calm.kill9(third if new == first else first)
    says(new, 'fact="stepped down"', "why=no_quorum")
    calm.launch(*[name for name in calm.nodes if name != new])
    calm.wait_ready()
    last = calm.wait_leader()
    calm.stop(last)
    says(last, 'fact="stepped down"', "why=stopping")
    other = calm.wait_leader(but=last)
    reasons = {(first, "asked"), (second, "handed_over"), (new, "leader_gone"), (new, "no_quorum"), (last, "stopping")}
    until(lambda: journal(other) >= reasons, "the journal says why")


def test_a_dead_leader_is_not_waited_for(tmp_path):
    """Where silence would have to last for minutes: its connections end with the process, and its port refuses."""
    with Cluster(tmp_path, 3, "--election-timeout-ms", "100000") as cluster:
        leader = cluster.wait_leader()
        token = hold(cluster, leader, "a")
        cluster.kill9(leader)
        new = cluster.wait_leader(but=leader)
        assert holds(cluster, new, "a", token)
        assert "why=leader_gone" in cluster[new].log_text()
        cluster.kill9(*cluster.running())  # who stops would wait for the others as long


@pytest.mark.timing
def test_a_frozen_leader_expires_nobody(calm):
    """L1: frozen for three times the TTL while its clients renew at the new leader; thawed, it ends nothing, and answers no
    stale read."""
    cluster = calm
    leader = cluster.wait_leader()
    others = cluster.followers()
    ttl_s = 3.0
    grants = {}
    stop, errors, renewals = threading.Event(), [], [0]

    def renew():
        """Each lease in its turn, at either of the others that answers."""
        try:
            while not stop.wait(0.05):
                for name, token in list(grants.items()):
                    for other in list(others):
                        status, _, answer = cluster.ask(other, "POST", f"/v1/locks/{name}/renew?token={token}", timeout_s=0.7)
                        assert status in (0, 200, 503, 504), (name, answer)
                        renewals[0] += status == 200
                        if status == 200:
                            break
        except BaseException as error:
            errors.append(error)

    thread = threading.Thread(target=renew)
    thread.start()
    try:
        for i in range(6):
            status, _, grant = acquire(cluster, leader, f"l{i}", ttl=f"{int(ttl_s * 1000)}ms")
            assert status == 201
            grants[f"l{i}"] = grant["token"]
        until(lambda: renewals[0] > 12 or errors, "they are renewed")
        old = cluster.wait_leader()
        others[:] = [n for n in cluster.nodes if n != old]
        cluster.pause(old)
        reader = cluster[old].client()
        frozen = time.monotonic()
        new = cluster.wait_leader(but=old)
        _, _, fresh = acquire(cluster, new, "fresh", ttl="500ms", wait="50s")
        reader.send("GET", "/v1/locks/fresh")  # waits for the thaw
        until(lambda: time.monotonic() - frozen > 3 * ttl_s, "the freeze itself")
        cluster[new].request("POST", f"/v1/locks/fresh/release?token={fresh['token']}")
        _, _, fresh = acquire(cluster, new, "fresh", ttl="10m", wait="50s")
        before = renewals[0]
        cluster.resume(old)
        try:
            response = reader.connection.getresponse()
            body = response.read()
        except http.client.RemoteDisconnected:  # frozen for longer than an idle connection lives
            response = None
        if response and response.status == 200:
            assert f'"token":{fresh["token"]}'.encode() in body, body
        elif response:
            assert response.status == 503, body
        reader.close()
        cluster.wait_ready()
        until(lambda: renewals[0] > before + 40 or errors, "renewals go on")
        for name, token in grants.items():
            assert cluster[cluster.wait_leader()].request("GET", f"/v1/locks/{name}/check?token={token}")[0] == 200
        cluster[new].request("POST", f"/v1/locks/fresh/release?token={fresh['token']}")
    finally:
        stop.set()
        thread.join()
        for name in list(cluster.paused):
            cluster.resume(name)
    assert not errors, errors


def test_loss_of_quorum(quick):
    """503 that names who is missing; stale reads go on and tell their age; then it recovers by itself."""
    cluster = quick
    leader, left, other = cluster.roles()
    _, _, grant = acquire(cluster, leader, "kept", ttl="10m")
    dead = [leader, other]
    until(lambda: cluster[left].request("GET", "/v1/locks/kept?consistency=stale")[2]["holders"], "it has come here")
    cluster.kill9(*dead)
    until(lambda: cluster.ask(left, "GET", "/readyz")[0] == 503, "it is not ready any more")

    def no_quorum():
        status, headers, answer = refused(cluster, left)
        assert status in (503, 504), answer
        return (headers, answer) if status == 503 else None

    headers, answer = until(no_quorum, "503")
    assert answer["retryable"] and int(headers["Retry-After"]) >= 1
    assert all(name in answer["detail"] for name in dead), answer
    begun = time.monotonic()
    status, _, answer = cluster.ask(left, "GET", "/v1/locks/kept", timeout_s=60)
    assert status == 503, answer
    ages = []
    for _ in range(2):
        status, headers, lock = cluster[left].request("GET", "/v1/locks/kept?consistency=stale")
        assert status == 200 and [h["token"] for h in lock["holders"]] == [grant["token"]]
        ages.append(int(headers["Coord-Age-Ms"]))
        until(lambda: time.monotonic() - begun > 1.5, "some time")
    assert ages[1] > ages[0] and ages[1] >= 1000
    assert not cluster.can_stop(left)
    cluster.restart(dead[0])
    for name in cluster.running():
        assert cluster[name].request("GET", f"/v1/locks/kept/check?token={grant['token']}")[0] == 200
    cluster.restart(dead[1])
    assert acquire(cluster, dead[1], "a", ttl="10s")[0] == 201


@pytest.mark.parametrize("count", [3, pytest.param(5, marks=pytest.mark.campaign)])
def test_can_stop_tells_the_truth(tmp_path, count):
    with Cluster(tmp_path, count, *PACE) as cluster:
        spare = (count - 1) // 2
        for _ in range(spare):
            cluster.wait_leader()
            until(lambda: all(cluster.can_stop(name) for name in cluster.running()), "anyone may go")
            cluster.kill9(cluster.followers()[0])
            until(lambda: all(not cluster.member(name)["healthy"] for name in cluster.nodes if name not in cluster.running()), "it is missed")
        left = cluster.running()
        for name in left:
            status, _, answer = cluster[left[0]].request("GET", f"/v1/cluster/can-stop?node={name}")
            assert status == 200 and answer["node"] == name and not answer["can_stop"] and answer["reason"], answer
