"""Brings a cluster into a certain state, or checks that it has reached one."""

import os
import threading
import time

from tests.cluster.conftest import holds
from tests.support.node import until
from tests.support.watch_clients import first_index


def subjects(view, code):
    return [each["member"] or each["object"] for each in (view or {}).get("problems", []) if each["code"] == code]


DIGEST_ENTRIES = 1024
DIFFERS = "/data.mdb is damaged: the state of this node differs"


def write_past_a_digest(cluster, name):
    """Writes at that node until the next digest is due everywhere."""
    def last():
        return int(cluster[name].request("PUT", "/v1/kv/last", "x")[1]["Coord-Revision"])

    end = (last() // DIGEST_ENTRIES + 1) * DIGEST_ENTRIES
    reached = []

    def write():
        with cluster[name].client() as client:
            while not reached:
                _, headers, _ = client.request("PUT", "/v1/kv/k", "x")
                if int(headers["Coord-Revision"]) > end:
                    reached.append(True)

    threads = [threading.Thread(target=write) for _ in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def agreed(cluster):
    """Every running node tells the same cluster, leader and members; returns it."""
    cluster.wait_ready()

    def same():
        views = [cluster.view(name) for name in cluster.running()]
        if not all(views):
            return None
        facts = [(v["cluster_id"], v["leader"], sorted((m["name"], m["id"], m["peer"]) for m in v["members"])) for v in views]
        return views[0] if all(f == facts[0] for f in facts) and all(m["healthy"] for m in views[0]["members"]) else None

    return until(same, "all tell the same, and are well")


REMOVED = "this node was removed from the cluster"
VOTERS = ("leader", "follower")


def remove(cluster, name, at):
    """Perhaps not at once: it waits for the change before it, and for voters whose answers are late. An answer may be lost."""
    def removed():
        status, _, answer = cluster.ask(at, "DELETE", f"/v1/cluster/members/{name}", timeout_s=30.0)
        assert status in (0, 200, 404, 409, 503, 504), answer
        return status in (200, 404) or (status == 503 and answer["detail"] == REMOVED)

    until(removed, f"{name} is removed", pause_s=0.1)


def write_much(cluster, nodes, megabytes, prefix):
    """Writes one megabyte of long-lived locks and the rest as large keys. Returns the token of each lock by name.

    With more than one megabyte, it returns only when the leader has trimmed the first of these writes from its log.
    """
    tokens, errors = {}, []
    meta = "m" * 4000

    def work(number):
        try:
            with cluster[nodes[number % len(nodes)]].client() as client:
                for i in range(256 // 4):
                    for attempt in range(100):  # the leader may change
                        name = f"{prefix}-{number}-{i}-{attempt}"
                        status, _, grant = client.request("POST", f"/v1/locks/{name}/acquire", {"ttl": "2h", "meta": meta})
                        if status not in (503, 504):
                            break
                    assert status == 201, grant
                    tokens[name] = grant["token"]
        except BaseException as error:
            errors.append(error)

    threads = [threading.Thread(target=work, args=(number,)) for number in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert not errors, errors
    written, first = 1, min(tokens.values())
    while written < megabytes or (megabytes > 1 and first_index(cluster, cluster.wait_leader()) <= first):
        assert written < 500, "the log is never trimmed"
        for part in range(4):
            status, _, answer = cluster[nodes[0]].request("PUT", f"/v1/kv/{prefix}/{written % megabytes}/{part}",
                                                          os.urandom(262144))
            assert status in (200, 201), answer
        written += 1
        time.sleep(0.25 if written >= megabytes else 0)
    return tokens


def has_all(cluster, name, tokens):
    with cluster[name].client() as client:
        for lock, token in tokens.items():
            status, _, answer = client.request("GET", f"/v1/locks/{lock}/check?token={token}")
            assert status == 200 or (status == 503 and holds(cluster, name, lock, token)), (name, lock, answer)
