"""The fields that the reference lists for an error code are those that a node fills."""

from collections import defaultdict

from tests.reference.error_fields import FILLED, fields_of
from tests.reference.examples import Recorder
from tests.support.node import Node, until

BUSY = {"no_leader", "no_quorum", "overloaded", "starting", "node_unavailable", "outcome_unknown"}
STANDARD = {"code", "type", "title", "status", "detail", "retryable"}
# The scenarios do not reach the size limits, a crash, a trimmed history, a lock delay or an old feature level.
NOT_PROVOKED = {"too_many_waiters", "lease_full", "too_many_keys", "group_full", "barrier_broken", "revision_gone",
                "limit_mismatch"}
NOT_FILLED = {"delayed_ms", "next_grant_in_ms", "oldest"}


def locks(api, fail):
    mine, other = (api.call("lease.create", ttl="10m")["lease"] for _ in range(2))
    old = api.call("lock.acquire", name="a", lease=mine)["token"]
    api.call("lock.release", name="a", token=old)
    fail("lock.break", name="a")
    token = api.call("lock.acquire", name="a", lease=mine)["token"]
    fail("lock.renew", name="a", token=old)
    fail("lock.check", name="a", token=old)
    fail("lock.transfer", name="a", token=token, to="absent")
    fail("lock.acquire", name="a", mode="semaphore", limit=2)
    fail("lock.acquire_many", names=["a", "c"], lease=mine)
    api.call("lock.acquire", name="b", lease=other)
    with api.waiting("lock.acquire", name="a", lease=other, wait="5m"):
        api.until("lock.get", lambda lock: lock["waiters"], name="a")
        fail("lock.acquire", name="a", lease=other)
        fail("lock.acquire", name="b", lease=mine, wait="5m")
        api.call("lock.release", name="a", token=token)


def elections(api, fail):
    old = api.call("election.campaign", name="e", candidate="a", ttl="10m")["token"]
    api.call("election.resign", name="e", token=old)
    fail("election.break", name="e")
    token = api.call("election.campaign", name="e", candidate="a", ttl="10m")["token"]
    fail("election.renew", name="e", token=old)
    fail("election.check", name="e", token=old)
    fail("election.transfer", name="e", token=token, to="absent")
    other = {"name": "e", "candidate": "b", "lease": api.call("lease.create", ttl="10m")["lease"]}
    with api.waiting("election.campaign", **other, wait="5m"):
        api.until("election.get", lambda election: election["candidates"], name="e")
        fail("election.campaign", **other)
        api.call("election.resign", name="e", token=token)


def keys(api, fail):
    fail("kv.get", key="k")
    api.call("txn", then=[{"op": "kv.put", "key": "k", "value": "v", "ttl": "10m"}])
    fail("kv.delete", key="k", if_match=1)
    fail("kv.get", key="k", at=10**15)
    for kind in ("lock", "election"):
        api.call("guard.put", prefix=kind, **{kind: "a"})
        fail("kv.put", key=kind, value="v")
    fail("txn", then=[{"op": "kv.put", "key": "lock", "value": "v"}])


def queues(api, fail):
    api.call("queue.put", queue="q", max_len=1)
    task = {"queue": "q", "id": api.call("queue.enqueue", queue="q", key="k")["id"]}
    fail("queue.enqueue", queue="q", payload=1)
    fail("queue.enqueue", queue="q", key="k", duplicate="reject")
    fail("queue.enqueue", queue="q", after=["999"])
    token = api.call("queue.claim", queue="q", worker="w", ttl="10m")["tasks"][0]["token"]
    fail("queue.complete", queue="q", id="999", token=1)
    fail("queue.complete", **task, token=1)
    fail("queue.cancel", **task, token=1)
    api.call("queue.complete", **task, token=token)
    fail("queue.cancel", **task)
    api.call("queue.drain", queue="q")
    fail("queue.enqueue", queue="q", payload=1)


def groups(api, fail):
    member = {"group": "g", "id": "m"}
    fail("group.heartbeat", **member, token=1)
    api.call("group.put", group="g", shards=1)
    fail("group.pick", group="g")
    fail("group.heartbeat", **member, token=1)
    api.call("group.join", group="g", id="first", ttl="10m")
    api.until("group.shards", lambda page: any(shard["owner"] for shard in page["shards"]), group="g")
    number = api.call("group.broadcast", group="g", name="news")["number"]
    token = api.call("group.join", **member, ttl="10m")["token"]
    fail("group.join", **member, on_conflict="reject")
    fail("group.heartbeat", **member, token=1)
    fail("group.delete", group="g")
    for each in (number, number + 1):
        fail("group.broadcast_ack", group="g", member="m", token=token, number=each)
    for shard in (0, 1):
        fail("group.shard_ack", group="g", token=1, number=shard)
    api.call("group.leave", **member, token=token)
    fail("group.heartbeat", **member, token=token)


def other_primitives(api, fail):
    token = api.call("once.begin", name="o", ttl="10m")["token"]
    fail("once.begin", name="o")
    fail("once.complete", name="o", token=1)
    api.call("once.complete", name="o", token=token)
    fail("once.begin", name="o")
    fail("counter.add", name="c", by=2, max=1)
    lease = api.call("lease.create", ttl="10m")["lease"]
    fail("barrier.enter", name="b", id="a", parties=2, lease=lease, wait=0)
    api.call("limit.take", name="l", rate=1, per="1h")
    fail("limit.take", name="l", rate=1, per="1h")
    api.call("breaker.put", name="b", turn="open", open_for="10m")
    fail("breaker.ask", name="b")
    api.call("commit.begin", name="c", participants=["a", "b"], timeout="10m")
    fail("commit.begin", name="c", participants=["c"])
    fail("commit.vote", name="c", participant="c", vote="yes")
    api.call("commit.vote", name="c", participant="a", vote="yes")
    fail("commit.vote", name="c", participant="a", vote="no")
    fail("commit.done", name="c", participant="a")


def test_each_error_fills_the_listed_fields(tmp_path):
    filled = defaultdict(set)

    def fail(operation, /, **arguments):
        def attempt():
            response = api.exchange(operation, api.request(operation, dict(arguments)))["response"]
            return response if response.get("code") not in BUSY else None

        error = until(attempt, f"{operation} gets a definite response", pause_s=0.05)
        tag = operation.partition(".")[0]
        assert tag in fields_of(error.get("code")), (operation, error)
        filled[tag, error["code"]] |= {name for name, value in error.items() if value not in (None, "", [])} - STANDARD

    with Node(tmp_path) as node:
        api = Recorder(node, {})
        for scenario in (locks, elections, keys, queues, groups, other_primitives):
            scenario(api, fail)
    listed = {(tag, code): set(fields.split()) - NOT_FILLED
              for tag, codes, fields in FILLED for code in set(codes.split()) - NOT_PROVOKED}
    assert {error: filled[error] for error, fields in listed.items()
            if not filled[error] or fields and fields != filled[error]} == {}
