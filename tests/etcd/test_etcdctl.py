"""An unmodified etcdctl against three nodes. Each command gets all three endpoints, as in production."""

import base64
import json
import re
import shutil
import signal
import subprocess

import pytest

from tests.etcd.servers import environment_without_etcd_settings
from tests.support.node import until

pytestmark = pytest.mark.skipif(not shutil.which("etcdctl"), reason="etcdctl is not installed")


class Background:
    """A command that runs until it is interrupted."""

    def __init__(self, command, output):
        self.output = output
        with open(output, "wb") as file:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file,
                                            env=environment_without_etcd_settings())

    def words(self):
        """Returns the output without the client library's log lines, with single spaces between the words."""
        return " ".join(word for line in self.output.read_text().splitlines() if line[:1] != "{" for word in line.split())

    def wait_for(self, pattern):
        try:
            until(lambda: re.search(pattern, self.words()), f"the output matches {pattern!r}", limit_s=60, pause_s=0.01)
        finally:
            print(self.output.read_text())

    def interrupt(self):
        self.process.send_signal(signal.SIGINT)
        self.process.wait(60)


class Etcdctl:
    def __init__(self, members, directory):
        self.command = ["etcdctl", "--endpoints", ",".join(member.etcd_url for member in members), "--dial-timeout", "60s",
                        "--command-timeout", "60s"]
        self.directory, self.started = directory, []

    def run(self, arguments, stdin=b""):
        return subprocess.run(self.command + arguments.split(), input=stdin, capture_output=True, timeout=120,
                              env=environment_without_etcd_settings())

    def __call__(self, arguments, stdin=b""):
        """Runs a command that must succeed, and returns its output with single spaces between the words."""
        done = self.run(arguments, stdin)
        assert done.returncode == 0, done.stderr.decode()
        return " ".join(done.stdout.decode().split())

    def json(self, arguments, stdin=b""):
        return json.loads(self(arguments + " -w json", stdin))

    def error(self, arguments, stdin=b""):
        done = self.run(arguments, stdin)
        assert done.returncode != 0, done.stdout.decode()
        return done.stderr.decode()

    def put(self, arguments):
        return self.json("put " + arguments)["header"]["revision"]

    def grant(self, ttl):
        return self(f"lease grant {ttl}").split()[1]

    def wait_for_count(self, prefix, count):
        until(lambda: self.json(f"get --prefix {prefix}").get("count", 0) == count, f"{count} keys have the prefix {prefix}")

    def start(self, arguments):
        self.started.append(Background(self.command + arguments.split(), self.directory / f"output{len(self.started)}"))
        return self.started[-1]


@pytest.fixture
def ctl(shared_cluster, tmp_path):
    etcdctl = Etcdctl(shared_cluster.nodes.values(), tmp_path)
    yield etcdctl
    for command in etcdctl.started:
        command.process.kill()
        command.process.wait()


def txn(comparison, success, failure):
    return f"{comparison}\n\n{success}\n\n{failure}\n\n".encode()


def test_health_status_and_members(ctl, shared_cluster):
    urls = {member.etcd_url for member in shared_cluster.nodes.values()}
    until(lambda: all(url in ctl("member list") for url in urls), "all members have announced their URLs")
    assert ctl("member list").count("started") == 3
    assert {each["endpoint"] for each in ctl.json("endpoint health --cluster") if each["health"]} == urls
    statuses = [each["Status"] for each in ctl.json("endpoint status")]
    assert sorted(status["leader"] == status["header"]["member_id"] for status in statuses) == [False, False, True]
    assert ctl("alarm list") == ctl("alarm disarm") == ""


def test_put_get_and_delete(ctl):
    first = ctl.put("k/a 1")
    assert ctl("put k/a 3 --prev-kv") == "OK k/a 1"
    assert ctl("put k/c 1") == ctl("put k/b 2") == "OK"
    kv, = ctl.json("get k/a")["kvs"]
    assert (kv["version"], kv["create_revision"]) == (2, first) and kv["mod_revision"] > first
    assert ctl("get k/none") == ""
    until(lambda: ctl("get k/a --consistency s") == "k/a 3", "a serializable read returns the value")
    assert ctl("get --prefix k/") == "k/a 3 k/b 2 k/c 1"
    assert ctl("get k/a k/c") == "k/a 3 k/b 2"
    assert ctl("get --from-key k/b --limit 1 --keys-only") == "k/b"
    page = ctl.json("get --prefix k/ --limit 1")
    assert (len(page["kvs"]), page["count"], page["more"]) == (1, 3, True)
    assert ctl("get --prefix k/ --keys-only --order DESCEND") == "k/c k/b k/a"
    assert ctl("get --prefix k/ --keys-only --sort-by CREATE --order DESCEND") == "k/b k/c k/a"
    assert ctl(f"get --prefix k/ --rev {first}") == "k/a 1"
    assert "future revision" in ctl.error(f"get k/a --rev {first + 10**9}")
    assert ctl("del k/c --prev-kv") == "1 k/c 1"
    assert [ctl("del --prefix k/") for _ in range(2)] == ["2", "0"]
    ctl("put bytes", b"a\0\xffb")
    assert base64.b64decode(ctl.json("get bytes")["kvs"][0]["value"]) == b"a\0\xffb"


def test_transactions(ctl):
    first = ctl.put("t 1")
    assert ctl("txn", txn('value("t") = "1"', "put t 2\nget t", "del t")) == "SUCCESS OK t 2"
    assert ctl("txn", txn(f'mod("t") = "{first}"', "del t", "get t")) == "FAILURE t 2"
    assert "duplicate key" in ctl.error("txn", txn('create("t") > "0"', "put t 3\nput t 4", "get t"))


def test_watch_and_compaction(ctl, shared_cluster):
    first = ctl.put("w/a 1")
    ctl("put w/a 2")
    watch = ctl.start(f"watch --prefix w/ --rev {first} --prev-kv")
    watch.wait_for("^PUT w/a 1 PUT w/a 1 w/a 2$")
    ctl("del w/a")
    watch.wait_for("w/a 2 DELETE w/a 2 w/a$")
    last = ctl.put("w/b 1")
    assert ctl(f"compaction {last}") == f"compacted revision {last}"
    assert ctl(f"get w/b --rev {last}") == "w/b 1"
    assert "has been compacted" in ctl.error(f"get w/a --rev {first}")
    for member in shared_cluster.nodes.values():
        member.gateway().get(b"w/a")  # A watch starts from its node's state, and this read makes the node catch up.
    ctl.start(f"watch w/a --rev {first}").wait_for("has been compacted")


def test_leases(ctl):
    short, lease = ctl.grant(2), ctl.grant(600)
    assert ctl(f"put l/a 1 --lease {lease}") == ctl("put l/a 2 --ignore-lease") == "OK"
    assert re.search(r"TTL\(600s\).*keys\(\[l/a\]\)", ctl(f"lease timetolive {lease} --keys"))
    assert lease in ctl("lease list")
    assert ctl(f"lease keep-alive --once {lease}") == f"lease {lease} keepalived with TTL(600)"
    assert ctl(f"lease revoke {lease}") == f"lease {lease} revoked"
    assert ctl("get l/a") == ""
    assert "lease not found" in ctl.error(f"put l/a 1 --lease {lease}")
    until(lambda: "already expired" in ctl(f"lease timetolive {short}"), "the short lease expires", pause_s=0.2)


def test_an_election_has_one_leader_at_a_time(ctl):
    observer, ann = ctl.start("elect -l election"), ctl.start("elect election ann")
    ann.wait_for("^election/[0-9a-f]+ ann$")
    observer.wait_for("ann$")
    bob = ctl.start("elect election bob")
    ctl.wait_for_count("election/", 2)
    assert bob.words() == ""
    ann.interrupt()
    bob.wait_for("^election/[0-9a-f]+ bob$")
    observer.wait_for("ann .* bob$")
    bob.interrupt()
    ctl.wait_for_count("election/", 0)


def test_a_lock_a_watch_and_a_lease_survive_the_leader(ctl, shared_cluster):
    """The three streams use only the node that is killed, and they resume when it restarts as a follower."""
    leader = shared_cluster.wait_leader()
    pinned = Etcdctl([shared_cluster[leader]], ctl.directory)
    pinned.started = ctl.started
    assert ctl("lock lock echo ran") == "ran"
    lease = ctl.grant(600)
    first = ctl.put(f"f/a 1 --lease {lease}")
    watch, keeper = pinned.start(f"watch --prefix f/ --rev {first}"), pinned.start(f"lease keep-alive {lease}")
    holder = ctl.start("lock --ttl 600 lock")
    holder.wait_for("^lock/[0-9a-f]+")
    waiter = pinned.start("lock --ttl 600 lock")
    ctl.wait_for_count("lock/", 2)
    watch.wait_for("^PUT f/a 1$")
    keeper.wait_for("keepalived")

    shared_cluster.kill9(leader)
    shared_cluster.wait_leader(but=leader)
    assert ctl("put f/b 2") == "OK"
    assert ctl("get --prefix f/") == "f/a 1 f/b 2"
    assert ctl(f"lease keep-alive --once {lease}") == f"lease {lease} keepalived with TTL(600)"
    shared_cluster.restart(leader)

    watch.wait_for("^PUT f/a 1 PUT f/b 2$")
    assert waiter.words() == "" and keeper.process.poll() is None
    holder.interrupt()
    waiter.wait_for("^lock/[0-9a-f]+")
    ctl(f"lease revoke {lease}")
    watch.wait_for("^PUT f/a 1 PUT f/b 2 DELETE f/a$")
