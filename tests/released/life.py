"""Something of everything that a node keeps, how it looks, and how it goes on: of data that outlive a version.

register.py calls `make`, which writes openapi.json.xz, data.tar.xz and life.json with the program of a release.
"""

import base64
import json
import lzma
import os
import re
import signal
import subprocess
import tempfile
import time
from pathlib import Path

from tests.support.cluster import free_ports
from tests.support.node import Client, until
from tests.zookeeper import wire
from tests.zookeeper.servers import ZooKeeperNode

LOOKS = ["/v1/locks/a", "/v1/locks/shared", "/v1/locks/s", "/v1/elections/e", "/v1/queues/q", "/v1/queues/q/tasks",
         "/v1/schedules/n", "/v1/groups/g", "/v1/groups/g/members", "/v1/groups/g/shards", "/v1/groups/g/history",
         "/v1/kv?prefix=k", "/v1/kv/k?at={first}", "/v1/guards"]
LOOKS_OF_LEVEL_3 = ["/v1/kv/gone?at={gone}", "/v1/groups/g/broadcasts", "/v1/queues/done/tasks", "/v1/schedules/day",
                    "/v1/queues/paused", "/v1/once/ours", "/v1/once/done", "/v1/counters/c", "/v1/latches/l", "/v1/barriers/b",
                    "/v1/limits/r", "/v1/breakers/open", "/v1/breakers/closed", "/v1/commits/c", "/v1/auth/policies",
                    "/v1/auth/tokens", "/v1/events?kind=action"]
LOOKS_OF_LEVEL_6 = ["/v1/kv?prefix=team/", "/v1/quotas", "/v1/usage?path=/kv/team/", "/v1/queues/team/tasks"]
WAITS = ["locks/a/acquire?lease={lease}&owner=waiter0", "locks/a/acquire?ttl=5m&owner=waiter1"]
WAITS_OF_LEVEL_3 = ["once/ours/begin?owner=next", "elections/e/campaign?candidate=c2&lease={lease}&priority=9&value=7",
                    "locks/acquire?names=a,free", "queues/none/claim?worker=w", "barriers/two/enter?id=w1&parties=2"]
ALL = {"rules": [{"path": "*", "may": ["read", "use", "manage", "operate"]}]}
ETCD_USER = {"name": "ann", "password": "a password"}
DIGEST = "ann:another password"
RESIDENT_LEASES, DORMANT_LEASES, WEEK_MS = 10_000, 1000, 7 * 24 * 3600 * 1000
ZNODES = "/app", "/app/owner", "/app/job-0000000001", "/private"


class NodeWithAllPorts(ZooKeeperNode):
    def __init__(self, directory, **options):
        self.etcd_port, = free_ports(1)
        # The policy `anonymous` allows everything, although etcd has a user and a znode has an ACL.
        super().__init__(directory, "--etcd-listen", f"127.0.0.1:{self.etcd_port}", "--accept-access-gap", "http,etcd", **options)

    def etcd(self, path, body, token=None, status=200):
        """Calls the JSON gateway, because the quick tier has no gRPC library."""
        with Client(self.etcd_port) as client:
            actual, _, response = client.request("POST", f"/v3/{path}", body, token and {"Authorization": token})
        assert actual == status, (path, response)
        return response


def etcd_key(name):
    return {"key": base64.b64encode(name.encode()).decode()}


def znodes_of(client):
    client.call(wire.auth(DIGEST))
    return {path: [data.decode(), list(stat)] for path in ZNODES for data, stat in [client.call(wire.get_data(path))]}


class Life:
    """What it was given lies in `facts`, as JSON."""

    def __init__(self, node, facts):
        self.node, self.facts = node, facts

    def do(self, method, path, body=None, headers=None):
        status, self.headers, answer = self.node.request(method, path, body, headers)
        assert status < 300, (method, path, answer)
        return answer

    def begin(self):
        facts = self.facts
        facts["lease"] = self.do("POST", "/v1/leases?ttl=5m&owner=me")["lease"]
        facts["lock"] = self.do("POST", "/v1/locks/a/acquire?ttl=5m&owner=holder")["token"]
        self.do("POST", f"/v1/locks/shared/acquire?lease={facts['lease']}&mode=shared")
        self.do("POST", "/v1/locks/s/acquire?ttl=5m&limit=3&permits=2&mode=semaphore")
        facts["term"] = self.do("POST", "/v1/elections/e/campaign?candidate=c1&ttl=5m")["token"]
        self.do("PUT", "/v1/queues/q", {"max_attempts": 1})
        first = self.do("POST", "/v1/queues/q/tasks", {"payload": 1})["id"]
        options = [{"delay": "1h"}, {"after": [first]}, {}, {"group": "g"}, {"group": "g"}, {"key": "k"}]
        rest = self.do("POST", "/v1/queues/q/tasks", [{"payload": number, **each} for number, each in enumerate(options, 2)])
        facts["tasks"] = [first, *(task["id"] for task in rest["tasks"])]
        facts["claim"] = self.do("POST", "/v1/queues/q/claim?worker=w&ttl=5m&max=2")["token"]
        self.do("PUT", "/v1/schedules/n", {"cron": "0 3 * * *", "queue": "q", "payload": "r"})
        self.do("PUT", "/v1/groups/g", {"shards": 4, "leader": True})
        facts["members"] = {id: self.do("PUT", f"/v1/groups/g/members/{id}?address=10.0.0.1:80&ttl=5m")["token"]
                            for id in ("m1", "m2")}
        facts["first"] = self.do("PUT", "/v1/kv/k", "1")["revision"]
        facts["once"] = self.do("PUT", "/v1/kv/k", "2", {"Idempotency-Key": "once"})["revision"]
        self.do("PUT", "/v1/guards/db/?lock=a")

    def begin_of_level_3(self, admin):
        """Access control is on by now, and whoever has no token may do everything."""
        facts = self.facts
        self.do("PUT", "/v1/auth/policies/anonymous", ALL, {"Authorization": f"Bearer {admin}"})
        self.do("PUT", "/v1/auth/policies/ci", {"rules": [{"path": "/locks/ci-*", "may": ["use"]}]})
        facts["token"] = self.do("POST", "/v1/auth/tokens?name=t&policies=ci&ttl=1d")["token"]
        as_t = {"Authorization": f"Bearer {facts['token']}"}
        facts["theirs"] = self.do("POST", "/v1/locks/ci-1/acquire?ttl=5m", headers=as_t)["token"]
        self.do("POST", "/v1/locks/s/break", headers={"Coord-Reason": "its host is gone"})
        self.do("PUT", "/v1/guards/led/?election=e")
        self.do("PUT", "/v1/kv/long?ttl=30d", '{"a": 1.50}')
        facts["gone"] = self.do("PUT", "/v1/kv/gone", "1")["revision"]
        self.do("DELETE", "/v1/kv/gone")
        for name in "xy":
            self.do("PUT", f"/v1/kv/{name}?lease={facts['lease']}", "1")
        number = self.do("POST", "/v1/groups/g/broadcast", {"name": "reload", "timeout": "1h"})["number"]
        self.do("POST", f"/v1/groups/g/broadcasts/{number}/ack", {"member": "m1", "token": facts["members"]["m1"], "response": 1})
        self.do("PUT", "/v1/queues/done?retain_done=1d")
        task = self.do("POST", "/v1/queues/done/tasks", {})["id"]
        claim = self.do("POST", "/v1/queues/done/claim?worker=w")["token"]
        self.do("POST", f"/v1/queues/done/tasks/{task}/complete?token={claim}&result=fine")
        self.do("PUT", "/v1/queues/paused", {"paused": True, "draining": True, "timeout": "1h"})
        self.do("PUT", "/v1/schedules/day", {"cron": "30 2 L * *", "time_zone": "Europe/Berlin", "jitter": "1m", "queue": "q"})
        facts["ours"] = self.do("POST", "/v1/once/ours/begin?ttl=5m&owner=me")["token"]
        done = self.do("POST", "/v1/once/done/begin?window=1d")["token"]
        self.do("POST", "/v1/once/done/complete", {"token": done, "result": {"rows": 7}})
        self.do("POST", "/v1/counters/c/add?by=-5")
        self.do("PUT", "/v1/latches/l?count=2")
        self.do("POST", "/v1/latches/l/down")
        facts["round"] = self.do("POST", "/v1/barriers/b/enter?id=w&parties=1&ttl=5m")["token"]
        self.do("POST", "/v1/limits/r/take?rate=1&per=1d&burst=10&cost=8")
        self.do("PUT", "/v1/breakers/open?open_for=1d")
        self.do("PUT", "/v1/breakers/open?open_for=1d&turn=open")
        self.do("PUT", "/v1/breakers/closed?window=1d&requests=10")
        self.do("POST", "/v1/breakers/closed/report?ok=1&failed=3")
        self.do("POST", "/v1/commits/c", {"participants": ["bank", "shop"], "timeout": "1h", "meta": {"sum": 100}})
        self.do("POST", "/v1/commits/c/vote?participant=bank&vote=yes")

    def begin_of_level_6(self):
        """Keys that share their first 511 bytes, and values that are packed, give the state format 4."""
        self.do("PUT", "/v1/quotas/team", {"paths": ["/kv/team/", "/queues/team"], "max_bytes": 10_000})
        for end in "ab":
            self.do("PUT", f"/v1/kv/team/{'x' * 520}{end}", end * 1100)
        self.do("POST", "/v1/queues/team/tasks", {"payload": 1, "headers": {"trace": "t"}})

    def begin_of_level_7(self):
        """Task groups that take turns, and a quota on other objects."""
        self.do("PUT", "/v1/quotas/objects", {"paths": ["/counters/*"], "max_bytes": 10_000})
        self.do("PUT", "/v1/queues/turns", {"group_concurrency": 0})
        for group in "aab":
            self.do("POST", "/v1/queues/turns/tasks", {"payload": 1, "group": group})
        self.facts["turns"] = "aba"

    def begin_of_level_8(self, admin):
        """Znodes with a session and an ACL, and a user of the etcd API with a role."""
        client = self.node.session()
        client.call(wire.create("/app", b"settings"))
        client.call(wire.create("/app/owner", b"me", wire.Mode.EPHEMERAL))
        client.call(wire.create("/app/job-", b"first", wire.Mode.SEQUENTIAL))
        client.call(wire.create("/private", b"secret", acl=[(wire.ALL, "digest", wire.digest_id(DIGEST))]))
        self.facts["znodes"] = znodes_of(client)
        self.facts["session"] = [client.session_id, client.password.hex()]
        client.disconnect()
        self.node.etcd("auth/role/add", {"name": "app"}, admin)
        self.node.etcd("auth/role/grant", {"name": "app", "perm": {"permType": "READWRITE", **etcd_key("hers")}}, admin)
        self.node.etcd("auth/user/add", ETCD_USER, admin)
        self.node.etcd("auth/user/grant", {"user": "ann", "role": "app"}, admin)

    def begin_of_level_10(self):
        """More idle leases than a leader keeps in memory, so that the last ones become dormant."""
        for first in range(0, RESIDENT_LEASES + DORMANT_LEASES, 1000):
            puts = [{"op": "kv.put", "key": f"idle/{i}", "value": "", "ttl": WEEK_MS} for i in range(first, first + 1000)]
            self.do("POST", "/v1/txn", {"then": puts})
        self.facts["dormant"] = self.do("POST", f"/v1/leases?ttl={WEEK_MS}")["lease"]
        self.do("PUT", f"/v1/kv/dormant?lease={self.facts['dormant']}", "1")
        until(lambda: self.resident_leases() <= RESIDENT_LEASES + 10, "the idle leases are dormant")

    def resident_leases(self):
        return next(each["used"] for each in self.do("GET", "/v1/capacity")["resources"] if each["name"] == "leases")

    def leases(self):
        found, cursor = [], ""
        while cursor is not None:
            page = self.do("GET", f"/v1/leases?limit=1000{cursor and '&cursor='}{cursor}")
            found, cursor = found + page["leases"], page["cursor"]
        return found

    def crash(self):
        """Like a kill, this leaves the last entries only in the log. It also leaves a crash record."""
        self.facts["crashed_in"] = self.do("GET", "/version")["version"]
        self.node.process.send_signal(signal.SIGSEGV)
        assert self.node.wait_exit()

    def wait(self, asked):
        """For what others have; the clients that do."""
        waiting = [self.node.client() for _ in asked]
        for number, (client, path) in enumerate(zip(waiting, asked), 1):
            client.send("POST", f"/v1/{path.format(**self.facts)}&wait=5m")
            until(lambda count=number: f"\ncoordd_waiters {count}\n" in self.do("GET", "/metrics"), "it waits")
        return waiting

    def looks(self, paths):
        return {path: self.do("GET", path.format(**self.facts), headers={"Accept": "application/json"}) for path in paths}

    def metrics(self):
        """Their names, and those of their labels."""
        lines = re.findall(r"^(coordd_\w+)(?:\{(.*)\})? ", self.do("GET", "/metrics"), re.M)
        return sorted({" ".join([name, *re.findall(r'(\w+)="', labels)]) for name, labels in lines})

    def goes_on(self):
        """Every token and lease of before still does what it did."""
        facts = self.facts
        assert self.do("PUT", "/v1/kv/k", "2", {"Idempotency-Key": "once"})["revision"] == facts["once"]
        assert self.headers["Idempotency-Replayed"] == "true"
        assert self.node.request("PUT", "/v1/kv/db/x", "1")[0] == 428
        self.do("PUT", "/v1/kv/db/x", "1", {"Coord-Fence": f"a:{facts['lock']}"})
        self.do("POST", f"/v1/locks/a/renew?token={facts['lock']}")
        with self.node.client() as client:  # who waited on a lease of its own asks again; the other one is gone
            client.send("POST", f"/v1/locks/a/acquire?lease={facts['lease']}&wait=5m&owner=again")
            until(lambda: self.do("GET", "/v1/locks/a")["waiter_count"] == 1, "nobody else waits", 60)
            self.do("POST", f"/v1/locks/a/release?token={facts['lock']}")
            assert client.connection.getresponse().status == 201
        self.do("POST", f"/v1/elections/e/proclaim?token={facts['term']}&value=v")
        ids = dict(enumerate(facts.get("tasks", "1234567"), 1))  # Before 0.11, a cluster's task IDs began with 1.
        self.do("POST", f"/v1/queues/q/tasks/{ids[1]}/complete?token={facts['claim']}")
        assert self.do("POST", f"/v1/queues/q/tasks/{ids[4]}/fail?token={facts['claim']}")["state"] == "dead"
        claimed = self.do("POST", "/v1/queues/q/claim?worker=w&ttl=5m&max=9")["tasks"]
        assert [task["id"] for task in claimed] == [ids[5], ids[7], ids[3]]
        for id, token in facts["members"].items():
            self.do("POST", f"/v1/groups/g/members/{id}/heartbeat?token={token}")
        if "token" in facts:
            self.level_3_goes_on()
        if "/v1/quotas" in facts.get("looks", {}):
            assert self.node.request("PUT", "/v1/kv/team/large", "x" * 8000)[0] == 507
        for group in facts.get("turns", ""):
            assert self.do("POST", "/v1/queues/turns/claim")["tasks"][0]["group"] == group
        if "znodes" in facts:
            self.level_8_goes_on()
        if "dormant" in facts:
            self.level_10_goes_on()
        if "crashed_in" in facts:
            problems = self.do("GET", "/v1/cluster")["problems"]
            (detail,) = [each["detail"] for each in problems if each["code"] == "member_crashed"]
            assert "SIGSEGV" in detail and facts["crashed_in"] in detail

    def level_10_goes_on(self):
        idle = [each for each in self.leases() if each["ttl_ms"] == WEEK_MS]
        assert len(idle) == RESIDENT_LEASES + DORMANT_LEASES + 1
        assert min(each["expires_in_ms"] for each in idle) > WEEK_MS - 600_000
        assert self.do("POST", f"/v1/leases/{self.facts['dormant']}/renew")["expires_in_ms"] == WEEK_MS
        self.do("DELETE", f"/v1/leases/{self.facts['dormant']}")
        assert self.node.request("GET", "/v1/kv/dormant")[0] == 404

    def level_8_goes_on(self):
        session_id, password = self.facts["session"]
        with self.node.session(session_id=session_id, password=bytes.fromhex(password)) as client:
            assert client.reply(wire.get_data("/private")).error == wire.Error.NO_AUTH
            assert znodes_of(client) == self.facts["znodes"]
            assert client.call(wire.create("/app/job-", mode=wire.Mode.SEQUENTIAL)) == "/app/job-0000000002"
            client.call(wire.CLOSE)
        with self.node.session() as client:
            assert client.reply(wire.get_data("/app/owner")).error == wire.Error.NO_NODE
        token = self.node.etcd("auth/authenticate", ETCD_USER)["token"]
        self.node.etcd("kv/put", etcd_key("hers"), token)
        self.node.etcd("kv/put", etcd_key("others"), token, status=403)

    def level_3_goes_on(self):
        facts = self.facts
        as_t = {"Authorization": f"Bearer {facts['token']}"}
        assert self.do("GET", "/v1/auth/me", headers=as_t)["identity"] == "t"
        assert self.node.request("GET", "/v1/queues", headers=as_t)[0] == 403
        release = f"/v1/locks/ci-1/release?token={facts['theirs']}"
        assert self.node.request("POST", release)[0] == 403  # it is not its own
        self.do("POST", release, headers=as_t)
        assert self.node.request("PUT", "/v1/kv/led/x", "1")[0] == 428
        self.do("PUT", "/v1/kv/led/x", "1", {"Coord-Fence": f"election/e:{facts['term']}"})
        assert self.node.request("POST", "/v1/queues/paused/tasks", {})[2]["code"] == "queue_draining"
        self.do("POST", f"/v1/once/ours/fail?token={facts['ours']}")
        assert self.do("POST", "/v1/once/ours/begin?wait=1m")["token"] > facts["ours"]
        assert self.node.request("POST", "/v1/once/done/begin")[2]["result"] == {"rows": 7}
        assert self.do("POST", "/v1/counters/c/add?by=7")["value"] == 2
        assert self.do("POST", "/v1/latches/l/down")["open"]
        self.do("POST", f"/v1/barriers/b/leave?id=w&token={facts['round']}")
        assert self.node.request("POST", "/v1/limits/r/take?rate=1&per=1d&burst=10&cost=3")[0] == 429
        assert self.node.request("POST", "/v1/breakers/open/ask")[0] == 503
        assert self.do("POST", "/v1/breakers/closed/report?failed=6")["state"] == "open"
        assert self.do("POST", "/v1/commits/c/vote?participant=shop&vote=yes")["state"] == "committed"
        until(lambda: self.node.request("GET", "/v1/kv/lost")[0] == 200, "what is done when the lease expires")


def flags(binary):
    """Of each command."""
    def helps(*command):
        return subprocess.run([binary, *command, "--help"], stdout=subprocess.PIPE, text=True, check=True).stdout

    commands = re.findall(r"^  (\w+)", helps(), re.M)
    return {command: sorted(set(re.findall(r"--[a-z][a-z-]*", helps(command)))) for command in commands}


def make(binary, place):
    os.environ["TEST_COORDD"] = str(Path(binary).resolve())
    place.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as directory:
        node = NodeWithAllPorts(directory).start()
        life = Life(node, {"flags": flags(binary)})
        document = node.request("GET", "/v1/openapi.json")[2]
        life.begin()
        life.begin_of_level_6()
        life.begin_of_level_7()
        life.begin_of_level_10()
        node.stop()  # so that this lies in the state, and what follows in the log
        admin = Path(directory, "admin")
        admin.write_text("x" * 40)
        node.flags += ["--admin-token-file", str(admin)]
        node.start()
        life.begin_of_level_3(admin.read_text())
        life.begin_of_level_8(admin.read_text())
        waiting = life.wait(WAITS + WAITS_OF_LEVEL_3)
        leases = [f"/v1/leases/{each['lease']}" for each in life.leases() if each["ttl_ms"] != WEEK_MS]
        life.facts["looks"] = life.looks(LOOKS + LOOKS_OF_LEVEL_3 + LOOKS_OF_LEVEL_6 + leases)
        life.facts["metrics"] = life.metrics()
        life.do("POST", "/v1/leases", {"ttl": "1s", "on_expire": [{"op": "kv.put", "key": "lost", "value": 1}]})
        life.crash()
        life.facts["time"] = int(time.time()) + 1
        for client in waiting:
            client.close()
        subprocess.run(["tar", "-cJSf", place.resolve() / "data.tar.xz", "--exclude=ballast", "--exclude=spare", "data"],
                       cwd=directory, check=True)
    (place / "openapi.json.xz").write_bytes(lzma.compress(json.dumps(document).encode()))
    (place / "life.json").write_text(json.dumps(life.facts, indent=1) + "\n")
