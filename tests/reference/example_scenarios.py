"""The requests from which the examples are recorded. `show` records a call, and `call` only prepares the state."""

from tests.support.cluster import free_ports

TTL = "10m"  # Long enough that nothing expires on a slow machine.


def leases(api):
    lease = api.show("lease.create", ttl=TTL, owner="worker-1")["lease"]
    api.call("lock.acquire", name="reports", lease=lease)
    api.show("lease.renew", id=lease)
    api.show("lease.renew_many", ids=[lease])
    api.show("lease.get", id=lease)
    api.show("lease.list")
    api.show("lease.revoke", id=lease)


def locks(api):
    token = api.show("lock.acquire", name="deploy", ttl=TTL, owner="worker-1")["token"]
    api.show("lock.renew", name="deploy", token=token)
    api.show("lock.extend", name="deploy", token=token, ttl="2h")
    api.show("lock.check", name="deploy", token=token)
    api.show("lock.get", name="deploy")
    api.show("lock.list", prefix="dep")
    api.show("lock.yield", name="deploy", owner="worker-2", reason="urgent fix")
    with api.waiting("lock.acquire", name="deploy", ttl=TTL, owner="worker-2", wait=TTL):
        api.until("lock.get", lambda lock: lock["waiters"], name="deploy")
        api.show("summary.get")
        api.show("lock.transfer", name="deploy", token=token, to="worker-2")
    api.show("lock.break", name="deploy", reason="the host is down", assume_dead=True)
    api.show("lock.release", name="deploy", token=api.call("lock.acquire", name="deploy", ttl=TTL)["token"])
    grant = api.show("lock.acquire_many", names=["account-1", "account-2"], ttl=TTL, owner="worker-1")
    api.show("lock.release_many", lease=grant["lease"], token=grant["token"])


def elections(api):
    token = api.show("election.campaign", name="scheduler", candidate="host-1", value="10.0.0.1:8080", ttl=TTL)["token"]
    api.show("election.renew", name="scheduler", token=token)
    api.show("election.check", name="scheduler", token=token)
    api.show("election.get", name="scheduler")
    api.show("election.leader", name="scheduler")
    api.show("election.list")
    api.show("election.observe", name="scheduler")
    api.show("election.proclaim", name="scheduler", token=token, value="10.0.0.1:9090")
    api.show("election.yield", name="scheduler", reason="maintenance")
    with api.waiting("election.campaign", name="scheduler", candidate="host-2", ttl=TTL, wait=TTL):
        api.until("election.get", lambda election: election["candidates"], name="scheduler")
        api.show("election.transfer", name="scheduler", token=token, to="host-2")
    api.show("election.break", name="scheduler", reason="the host is down", assume_dead=True)
    token = api.call("election.campaign", name="scheduler", candidate="host-1", ttl=TTL)["token"]
    api.show("election.resign", name="scheduler", token=token)


def keys(api):
    before = api.show("kv.put", key="config/mode", value="active")["revision"] - 1
    api.show("kv.get", key="config/mode", headers={"Accept": "application/json"})
    api.show("kv.list", prefix="config/")
    api.show("watch", prefix="/kv/config/", since=before)
    api.show("wait", until=["lock:nightly:free"], wait="30s")
    compare = {"op": "kv.compare", "key": "config/mode", "value": "active"}
    api.show("txn", **{"if": [compare], "then": [{"op": "kv.put", "key": "config/owner", "value": "team-a"}]})
    api.show("txn", as_operation="kv.compare", **{"if": [compare]})
    token = api.call("once.begin", name="export", ttl=TTL)["token"]
    api.show("txn", as_operation="fence.check", **{"if": [{"op": "fence.check", "name": "once/export", "token": token}]})
    api.show("txn", as_operation="kv.range", then=[{"op": "kv.range", "prefix": "config/", "order": "revision", "limit": 1}])
    api.show("usage.get", path="/kv/config/")
    api.show("quota.put", name="team-a", paths=["/kv/team-a/*", "/queues/team-a-*"], max_bytes=1000000000)
    api.show("quota.get", name="team-a")
    api.show("quota.list")
    api.show("quota.delete", name="team-a")
    api.show("node.batch", requests=[{"op": "kv.put", "key": "config/region", "value": "eu"}])
    api.show("kv.delete", key="config/owner")
    api.show("kv.delete_prefix", prefix="config/")
    api.show("guard.put", prefix="billing/", lock="billing")
    api.show("guard.get", prefix="billing/")
    api.show("guard.list")
    api.show("guard.delete", prefix="billing/")


def claimed(api, queue):
    """Enqueues and claims a task, and returns the arguments that identify the claim."""
    api.call("queue.enqueue", queue=queue, payload={"to": "bob@example.com"})
    task = api.call("queue.claim", queue=queue, worker="worker-1")["tasks"][0]
    return {"queue": queue, "id": task["id"], "token": task["token"]}


def queues(api):
    api.show("queue.put", queue="mail", lease=TTL, max_attempts=3)
    api.show("queue.patch", queue="mail", backoff="1h", backoff_max="2h", backoff_jitter=0)
    api.show("queue.get", queue="mail")
    api.show("queue.list")
    api.show("queue.enqueue", queue="mail", payload={"to": "ann@example.com"})
    api.show("queue.list_tasks", queue="mail")
    task = api.show("queue.claim", queue="mail", worker="worker-1")["tasks"][0]
    claim = {"queue": "mail", "id": task["id"], "token": task["token"]}
    api.show("queue.extend", **claim)
    api.show("queue.progress", **claim, progress={"percent": 50})
    api.show("queue.list_workers", queue="mail")
    api.show("queue.complete", **claim, result={"sent": True})
    api.show("queue.get_task", queue="mail", id=task["id"])
    claim = claimed(api, "mail")
    api.call("queue.enqueue", queue="mail", payload={"to": "eve@example.com"})
    api.show("queue.next", queue="mail", done=[{"id": claim["id"], "token": claim["token"]}], claim={"worker": "worker-1"})
    api.call("queue.enqueue", queue="mail", payload={"to": "joe@example.com"})
    api.show("queue.claim_any", queues=["alerts", "mail"], worker="worker-1")
    api.show("queue.fail", **claimed(api, "mail"), error="no such mailbox", permanent=True)
    claim = claimed(api, "mail")
    api.show("queue.release", **claim)
    api.show("queue.cancel", queue="mail", id=claim["id"], reason="no longer needed")
    api.show("queue.redrive", queue="mail")
    api.call("queue.enqueue", queue="hooks", payload={"event": "paid"}, group="acme")
    api.show("queue.patch_group", queue="hooks", group="acme", paused=True)
    api.show("queue.get_group", queue="hooks", group="acme")
    api.show("queue.list_groups", queue="hooks")
    api.show("queue.cancel_many", queue="hooks", group="acme", reason="account closed")
    api.call("queue.delete", queue="hooks")
    tasks = [{"payload": {"to": "ann@example.com"}}, {"payload": {"to": "bob@example.com"}}]
    api.show("queue.enqueue", as_operation="queue.enqueue_many", queue="mail", body=tasks)
    for operation in ("queue.pause", "queue.resume", "queue.drain", "queue.purge"):
        api.show(operation, queue="mail")
    api.show("queue.delete", queue="mail", force=True)


def schedules(api):
    api.show("schedule.put", schedule="report", queue="reports", cron="0 6 1 1 *", time_zone="UTC", payload={"kind": "annual"})
    api.show("schedule.patch", schedule="report", priority=5)
    api.show("schedule.list")
    for operation in ("schedule.get", "schedule.pause", "schedule.resume", "schedule.run", "schedule.delete"):
        api.show(operation, schedule="report")


def groups(api):
    api.show("group.put", group="web", ttl=TTL)
    api.show("group.patch", group="web", max_members=100)
    token = api.show("group.join", group="web", id="web-1", address="10.0.0.1:8080", zone="eu-1")["token"]
    member = {"group": "web", "id": "web-1"}
    api.show("group.heartbeat", **member, token=token, load=12)
    api.show("group.heartbeats", members=[member | {"token": token}])
    api.show("group.get_member", **member)
    api.show("group.list")
    api.show("group.http_sd_all", prefix="web")
    api.show("group.discover", groups="web")
    for operation in ("group.get", "group.members", "group.history", "group.pick", "group.nginx", "group.http_sd"):
        api.show(operation, group="web")
    api.show("group.wait", group="web", count=1, wait="30s")
    api.show("group.owners", group="web", key="user-17")
    api.show("group.report", group="web", reporter="proxy-1", results=[{"id": "web-1", "ok": 20}])
    number = api.show("group.broadcast", group="web", name="reload", payload={"version": 2}, timeout=TTL)["number"]
    api.show("group.broadcasts", group="web", member="web-1")
    api.show("group.broadcast_ack", group="web", number=number, member="web-1", token=token, response="reloaded")
    api.show("group.broadcast_get", group="web", number=number)
    api.show("group.force", group="web")
    api.show("group.drain", **member, token=token)
    api.show("group.leave", **member, token=token)
    api.show("group.fail", **member, token=api.call("group.join", **member)["token"])
    api.show("group.delete", group="web")


def shards(api):
    api.call("group.put", group="cache", ttl=TTL, shards=2, leader=True, rebalance="0s")
    first = api.call("group.join", group="cache", id="cache-1")["token"]
    api.until("group.shards", lambda found: all(shard["owner"] for shard in found["shards"]), group="cache")
    api.show("group.shards", group="cache")
    leader_token = api.call("group.get", group="cache")["leader_token"]
    api.call("group.join", group="cache", id="cache-2")
    api.call("group.drain", group="cache", id="cache-1", token=first)
    shard = api.until("group.shards", lambda found: found["shards"][0]["next"], group="cache")["shards"][0]
    api.show("group.shard_ack", group="cache", number=0, token=shard["token"])
    api.show("group.leader_ack", group="cache", token=leader_token)


def once(api):
    token = api.show("once.begin", name="invoice-17", ttl=TTL, owner="worker-1")["token"]
    api.show("once.complete", name="invoice-17", token=token, result={"charged": 4200})
    api.show("once.get", name="invoice-17")
    api.show("once.list")
    api.show("once.forget", name="invoice-17")
    api.show("once.fail", name="invoice-17", token=api.call("once.begin", name="invoice-17", ttl=TTL)["token"])


def counting(api):
    api.show("counter.set", name="seats", value=100)
    api.show("counter.add", name="seats", by=-2, min=0)
    api.show("latch.set", name="uploads", count=3)
    api.show("latch.down", name="uploads")
    token = api.show("barrier.enter", name="step-1", id="worker-1", parties=1, ttl=TTL)["token"]
    api.show("limit.take", name="exports", rate=10, per="1d")
    for kind, name in (("counter", "seats"), ("latch", "uploads"), ("barrier", "step-1"), ("limit", "exports")):
        api.show(f"{kind}.get", name=name)
        api.show(f"{kind}.list")
    api.show("limit.reset", name="exports")
    api.show("counter.delete", name="seats")
    api.show("latch.delete", name="uploads")
    api.show("barrier.leave", name="step-1", id="worker-1", token=token)


def decisions(api):
    api.show("breaker.put", name="payments", percent=50, requests=20, window=TTL)
    api.show("breaker.patch", name="payments", open_for="1m")
    api.show("breaker.ask", name="payments")
    api.show("breaker.report", name="payments", ok=9, failed=1)
    api.show("breaker.get", name="payments")
    api.show("breaker.list")
    api.show("commit.begin", name="order-17", participants=["billing", "stock"], timeout=TTL)
    api.show("commit.vote", name="order-17", participant="billing", vote="yes")
    api.call("commit.vote", name="order-17", participant="stock", vote="yes")
    api.show("commit.get", name="order-17")
    api.show("commit.list")
    api.show("commit.done", name="order-17", participant="billing")


def access(api):
    api.show("policy.put", name="deployers", rules=[{"path": "/locks/deploy/*", "may": ["use"]}])
    api.show("token.create", name="ci", policies=["deployers"])
    api.show("token.rotate", name="ci", grace="1h")
    key = {"kty": "OKP", "crv": "Ed25519", "x": "A" * 43}
    api.show("issuer.put", name="login", issuer="https://login.example.com", audience="coordd", keys=[key],
             bindings=[{"claims": {"team": "platform"}, "policies": ["deployers"]}])
    for kind, name in (("issuer", "login"), ("token", "ci"), ("policy", "deployers")):
        api.show(f"{kind}.get", name=name)
        api.show(f"{kind}.list")
        api.show(f"{kind}.delete", name=name)
    api.show("auth.me")
    api.show("auth.end")


def znodes(api):
    api.call("znode.import_begin")
    api.show("znode.import_abort")
    begun = api.show("znode.import_begin")["id"]
    api.show("znode.import_add", id=begun, znodes=[
        {"path": "/solr", "data": "ready", "acl": [{"permissions": 31, "scheme": "world", "id": "anyone"}],
         "czxid": 4294967298, "mzxid": 4294967310, "pzxid": 4294967298, "version": 1}])
    api.show("znode.import_finish", id=begun, zxid=4294967400)
    api.show("znode.status")
    api.show("znode.get", name="solr")
    api.show("znode.list", prefix="so", shallow=True)
    api.show("znode.delete", name="solr", recursive=True)
    api.show("znode.sessions")
    api.show("znode.end_session", session="Led7cbcd82900000")


def status(api):
    api.call("lock.acquire", name="deploy", ttl=TTL)
    api.call("lock.break", name="deploy", reason="the host is down", assume_dead=True)
    api.show("journal.list", limit=1)
    api.show("history.put", keep="1h")
    api.show("history.get")
    for operation in ("node.health", "node.ready", "node.live", "node.version", "node.metrics", "node.stats", "node.clients",
                      "node.slow_requests", "node.capacity", "backup.get"):
        api.show(operation)
    api.show("backup.report", failed=True, detail="the upload timed out")


def holds(api):
    """These come last, because a closed stream adds a log entry at an unpredictable moment."""
    api.show("lock.hold", name="migration", owner="worker-1")
    api.show("election.hold", name="indexer", candidate="host-1")


def membership(api, cluster):
    """`api` is connected to n1 of a cluster of three nodes."""
    cluster.make_leader("n1")
    api.show("cluster.init")
    api.until("cluster.can_stop", lambda found: found.get("can_stop"), node="n2")
    api.show("cluster.can_stop", node="n2")
    api.show("cluster.get")
    api.show("cluster.promote", name="n2")
    api.show("cluster.add", name="n4", id="5f3a9c1e7b2d4086", peer=f"127.0.0.1:{free_ports(1)[0]}")
    api.show("cluster.remove", name="n4")
    api.show("cluster.transfer", to="n2")


ON_ONE_NODE = (leases, locks, elections, keys, queues, schedules, groups, shards, once, counting, decisions, access,
               znodes, status, holds)
