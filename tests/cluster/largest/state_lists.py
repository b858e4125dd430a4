"""Cases that give the remaining lists a full page of the largest objects."""

from tests.cluster.largest.cases import case, too_many_for_memory
from tests.cluster.largest.enlarge import encode
from tests.cluster.largest.state_leases import name
from tests.reference.examples import stored

# The operation that creates the objects of each list. Its recorded example supplies the arguments.
SMALL = {"election.list": "election.campaign", "guard.list": "guard.put", "queue.list": "queue.put", "group.list": "group.put",
         "once.list": "once.begin", "counter.list": "counter.set", "latch.list": "latch.set", "barrier.list": "barrier.enter",
         "limit.list": "limit.take", "breaker.list": "breaker.put", "commit.list": "commit.begin"}


def create(trial, operation, count, **more):
    """Creates objects that differ in their first parameter, which is their name. Returns the name of the last one."""
    example = stored()[operation]
    large = trial.largest(operation, **example.get("parameters", {}) | example.get("request", {})) | more
    field = next(iter(trial.specification.fields(operation)))
    count = min(count, too_many_for_memory(len(encode(large))))
    unique = [field, "audience"] if operation == "issuer.put" else [field]
    trial.fill(operation, (large | {each: name(i, len(large[each])) for each in unique} for i in range(count)))
    return name(count - 1, len(large[field]))


def full_page(trial, listing, operation, **more):
    count = trial.bound(listing, "limit")
    last = create(trial, operation, count, **more)
    trial.read(listing, limit=count)
    return last


@case(" ".join(SMALL) + " journal.list summary.get node.metrics")
def full_pages(trial):
    participants = [name(i) for i in range(trial.bound("commit.begin", "participants"))]
    for listing, operation in SMALL.items():
        full_page(trial, listing, operation, **{"participants": participants} if operation == "commit.begin" else {})
    trial.read("journal.list", limit=trial.bound("journal.list", "limit"))
    trial.read("summary.get")
    trial.read("node.metrics")


@case("policy.list policy.get policy.put")
def large_policies(trial):
    last = full_page(trial, "policy.list", "policy.put")
    trial.repeated(trial.request("policy.put", name=last, rules=trial.read("policy.get", name=last)["rules"]))


@case("quota.list usage.get")
def many_quotas(trial):
    count, paths = trial.bound("quota.list", "limit"), range(trial.bound("quota.put", "paths"))
    trial.fill("quota.put", ({"name": name(i), "paths": [f"/kv/{i}/{k}/".ljust(255, "x") for k in paths], "max_bytes": 2**40}
                             for i in range(count // 4)))
    trial.fill("kv.put", ({"key": f"{i}/{k}/".ljust(251, "x") + "/" * 3845, "value": ""} for i in range(count) for k in range(3)))
    trial.read("quota.list", limit=count)
    trial.read("usage.get", path="/kv/", limit=trial.bound("usage.get", "limit"))


@case("token.list")
def many_tokens(trial):
    policies, count = [name(i) for i in range(trial.bound("token.create", "policies"))], trial.bound("token.list", "limit")
    trial.fill("policy.put", ({"name": policy} for policy in policies))
    trial.each(lambda number: trial.call("token.create", name=name(number), policies=policies), range(count))
    trial.read("token.list", limit=count)


@case("issuer.list issuer.get")
def large_issuers(trial):
    trial.call("policy.put", **trial.largest("policy.put", name="deployers", rules=[{"path": "/kv/a", "may": ["use"]}]))
    trial.read("issuer.get", name=full_page(trial, "issuer.list", "issuer.put"))


@case("znode.import_begin znode.import_add znode.import_finish znode.import_abort znode.status znode.get znode.list znode.delete "
      "znode.sessions znode.end_session")
def imported_znodes(trial):
    def alone(operation, **arguments):
        return trial.alone(trial.request(operation, **arguments)).json()

    def add(paths, data=""):
        acl = [{"permissions": 31, "scheme": "world", "id": "anyone"}]
        return trial.request("znode.import_add", id=begun, znodes=[{"path": path, "data": data, "acl": acl} for path in paths])

    many = ["/a"] + [f"/a/{i:0180}" for i in range(1, trial.bound("znode.import_add", "znodes"))]
    begun = alone("znode.import_begin")["id"]
    trial.repeated(add(many))
    assert not alone("znode.import_abort")["more"]
    begun = alone("znode.import_begin")["id"]
    trial.succeed(add(many))
    trial.repeated(add(["/a"], "x" * 2**20), "largest data")
    for batch in range(4):
        trial.succeed(add(f"/{batch}{i:04094}" for i in range(250)))
    alone("znode.import_finish", id=begun)
    trial.read("znode.status")
    trial.read("znode.get", name="a")
    trial.read("znode.list", limit=trial.bound("znode.list", "limit"))
    trial.read("znode.sessions", limit=trial.bound("znode.sessions", "limit"))
    alone("znode.end_session", session="L1")
    alone("znode.delete", name="a", recursive=True)
