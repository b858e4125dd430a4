"""A case with a large member group."""

from tests.cluster.largest.cases import HOUR, case
from tests.cluster.largest.enlarge import encode, text
from tests.cluster.largest.specification import BODY_MAX, json_max, limit
from tests.cluster.largest.state_leases import name
from tests.cluster.largest.trial import BURST

GROUP = "g"  # A short name leaves room for the most heartbeats in one request.
DELETED_MEMBERS_MAX = 1000  # A group with more live members cannot be deleted.


def join(trial, count, id_size, **more):
    large = trial.largest("group.join", group=GROUP, id="a", **more) | {"group": GROUP}
    return [{"group": GROUP, "id": member["id"], "token": member["token"]}
            for member in trial.fill("group.join", (large | {"id": name(i, id_size)} for i in range(count)))]


@case("group.heartbeats group.report group.get group.list group.members group.history group.nginx group.http_sd group.wait "
      "group.pick group.owners group.broadcast group.broadcast_ack group.broadcast_get group.broadcasts group.delete")
def large_group(trial):
    trial.call("group.put", group=GROUP, ttl=HOUR, eject=50)
    members = join(trial, limit("GROUP_RECIPIENTS_MAX"), 100)
    beats = members[:trial.bound("group.heartbeats", "members")]
    assert len(trial.repeated(trial.request("group.heartbeats", members=beats)).json()["ok"]) == len(beats)
    beats = [member | {"metrics": text(json_max("group", "metrics"))} for member in members]
    trial.repeated(trial.request("group.heartbeats", members=beats[:BODY_MAX // (len(encode(beats[-1])) + 2)]), "with metrics")
    results = [{"id": member["id"], "failed": 1000} for member in members[:trial.bound("group.report", "results")]]
    trial.repeated(trial.request("group.report", group=GROUP, reporter=name(0), results=results))
    for operation in ("group.get", "group.nginx", "group.http_sd"):
        trial.read(operation, group=GROUP)
    trial.read("group.list", limit=trial.bound("group.list", "limit"))
    trial.read("group.wait", group=GROUP, count=len(members), state="eligible", wait=0)
    for operation in ("group.members", "group.history"):
        trial.read(operation, group=GROUP, limit=trial.bound(operation, "limit"))
    trial.read("group.members", "without a match", group=GROUP, tag="none")
    trial.read("group.pick", group=GROUP, policy="least_loaded", n=trial.bound("group.pick", "n"))
    trial.read("group.owners", group=GROUP, key="a", n=trial.bound("group.owners", "n"))

    broadcast = trial.largest("group.broadcast", group=GROUP, name="a", timeout=HOUR) | {"group": GROUP}
    number = trial.write("group.broadcast", **broadcast)["number"]
    acks = [{"group": GROUP, "number": number, "member": member["id"], "token": member["token"],
             "response": text(json_max("group", "response"))} for member in members]
    trial.burst([trial.request("group.broadcast_ack", **ack) for ack in acks[:BURST]])
    trial.fill("group.broadcast_ack", acks[:-1])
    trial.write("group.broadcast_ack", "the last one", **acks[-1])
    trial.read("group.broadcast_get", group=GROUP, number=number)
    trial.burst([trial.request("group.broadcast", **broadcast)] * limit("GROUP_BROADCASTS_KEPT"),
                also=lambda response: response.status in (409, 429))
    trial.read("group.broadcasts", group=GROUP, member=members[0]["id"])
    trial.fill("group.leave", members[DELETED_MEMBERS_MAX:])
    trial.write("group.delete", group=GROUP, force=True)


@case("group.patch group.shards group.join group.leave member.failure")
def sharded_group(trial):
    size, shards = trial.bound("group.join", "id"), trial.bound("group.put", "shards")
    trial.call("group.put", group=GROUP, ttl=HOUR, guard=0, leader=True)
    members = join(trial, limit("GROUP_SHARD_MEMBERS_MAX"), size)
    with trial.step("group.patch", "the most shards"):
        trial.call("group.patch", group=GROUP, shards=shards, move_limit=shards, rebalance=0)
        trial.until("group.shards", lambda found: all(shard["owner"] for shard in found["shards"]), group=GROUP)
    trial.read("group.shards", group=GROUP)
    trial.burst([trial.request("group.leave", **member) for member in members[:BURST]], "with shards, burst")
    trial.burst([trial.request("group.join", group=GROUP, id=member["id"]) for member in members[:BURST]], "with shards, burst")
    with trial.step("member.failure", "all members with shards"):
        join(trial, len(members), size, ttl="2s")
        trial.until("group.get", lambda found: found["failed"] == len(members), group=GROUP)
