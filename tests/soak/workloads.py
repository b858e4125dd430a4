"""The clients of the soak test, and the checks of their responses.

Each workload is a generator that yields the outcome of each round, which is "ok" if the round made progress.
"""

import collections
import contextlib
import http.client
import importlib
import itertools
import math
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

from tests.support.kubernetes import MAPS, config_map, scale
from tests.support.node import until

GRANT_TTL_S = 15  # The libraries' default.
QUOTA_BYTES = 100_000
GROUP_SIZE = 10
# A fault or a busy machine can cause these. A lost grant is not among them.
OUTCOMES = "ok", "unavailable", "unknown", "held", "storage_full"
Hold = collections.namedtuple("Hold", "token start end count")


class Load:
    """Runs each workload in a thread. `written` has the acknowledged keys with their values, or None for any value."""

    def __init__(self):
        self.threads, self.ending, self.began = ThreadPoolExecutor(64), threading.Event(), time.monotonic()
        self.futures, self.counts, self.written, self.holds = [], {}, {}, []
        self.outage = None  # The start and the end of the time without a majority.

    def log(self, text):
        print(f"{time.monotonic() - self.began:5.0f} s  {text}", flush=True)

    def add(self, name, pause_s, rounds):
        counts = self.counts[name] = collections.Counter()

        def run():
            for outcome in rounds:
                counts[outcome] += 1
                if outcome != "ok":
                    self.log(f"{name}: {outcome}")
                if self.ending.wait(pause_s):
                    return

        self.futures.append(self.threads.submit(run))

    @contextlib.contextmanager
    def without_majority(self):
        self.outage = time.monotonic(), math.inf
        yield
        self.outage = self.outage[0], time.monotonic()
        self.log("the outage has ended")

    def lost(self, what, since):
        """A client has just noticed the loss of something that it had from `since` on. Only the outage excuses that."""
        text = f"{what} was lost between {since - self.began:.1f} s and {time.monotonic() - self.began:.1f} s"
        self.log(text)
        assert self.outage and since <= self.outage[1], f"{text}, while a majority was running"

    def raise_failures(self):
        for future in self.futures:
            if future.done():
                future.result()

    def until(self, condition, what, limit_s=300):
        return until(lambda: self.raise_failures() or condition(), what, limit_s, pause_s=0.2)

    def run_until(self, end):
        self.until(lambda: time.monotonic() >= end, "the time has passed", float("inf"))

    def continues(self):
        for name, before in [(name, counts["ok"]) for name, counts in self.counts.items()]:
            self.until(lambda: self.counts[name]["ok"] > before, f"{name} makes progress")

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        self.ending.set()
        self.threads.shutdown()
        for name, counts in sorted(self.counts.items()):
            print(f"{name:24}", ", ".join(f"{count} {outcome}" for outcome, count in counts.most_common()))
        if kind is None:
            self.raise_failures()


def outcome_of(command, *others):
    """Returns one of OUTCOMES or of `others`."""
    end = command.end()
    outcome = "ok" if end["event"] == "done" else end["code"] if end["kind"] == "refused" else end["kind"]
    assert outcome in OUTCOMES + others, command
    return outcome


def write_keys(client, written):
    """No key is written twice, so a later write cannot hide a lost one."""
    for number in itertools.count():
        key = f"app/keys/{client.driver.name}/{number}"
        if (outcome := outcome_of(client.send("put", key=key, value=str(number)))) == "ok":
            written[key] = str(number)
        yield outcome


def run_tasks(cluster, producer, consumer):
    queue = f"app-{consumer.driver.name}"
    cluster.call("PUT", f"queues/{queue}?retain_max=100")
    worker = consumer.send("work", queue=queue, concurrency=2, ttl=30)

    def done(id):
        assert not worker.seen("done", "error"), worker
        task = cluster.call("GET", f"queues/{queue}/tasks/{id}")
        return task["state"] == "done" and task

    for number in itertools.count(1):
        command = producer.send("enqueue", queue=queue, payload={"do": "complete", "result": number})
        if (outcome := outcome_of(command)) == "ok":
            task = until(lambda: done(command.result()), f"task {command.result()} of {queue} is done", 300, pause_s=0.5)
            assert task["result"] == number, task
        yield outcome


def increment(client, lock, load):
    """The client believed that it held the lock from the arrival of its grant until it was sent a check that succeeded."""
    grant, count = lock.next("granted"), None
    if (outcome := outcome_of(read := client.send("get", key="app/count"), "lost")) == "ok":
        value = int(read.result()["value"]) + 1
        if (outcome := outcome_of(client.send("put", key="app/count", value=str(value), fence=lock.id), "lost")) == "ok":
            count = value
    time.sleep(0.3)  # This is the work, during which the other clients queue up.
    checked, verdict = time.monotonic(), outcome_of(lock.tell("check"), "lost")
    load.holds.append(Hold(grant["token"], grant["at"], checked if verdict == "ok" else grant["at"], count))
    return "lost" if "lost" in (verdict, outcome_of(lock.finish(), "lost")) or lock.seen("lost") else outcome


def contend(client, load):
    while True:
        sent, lock = time.monotonic(), client.send("lock", name="app-lock", ttl=GRANT_TTL_S, wait=30)
        until(lambda: lock.seen("granted", "error"), "the wait for the lock ends", 300, pause_s=0.1)
        grants = lock.seen("granted")
        outcome = increment(client, lock, load) if grants else outcome_of(lock, "lost")
        if outcome == "lost":
            load.lost(f"the lock of {client.driver.name}", grants[0]["at"] if grants else sent)
        yield outcome


class Grants:
    """Each client holds a lock, a leadership term and a membership."""

    def __init__(self, clients):
        self.clients, self.held = clients, []
        self.addresses = {f"127.0.1.{number}" for number in range(len(clients))}

    def take(self):
        for number, client in enumerate(self.clients):
            name = f"app-{client.driver.name}"
            self.held += [client.send("lock", name=name, ttl=GRANT_TTL_S), client.send("lead", name=name, ttl=GRANT_TTL_S),
                          client.send("member", group="app-web", member=name, address=f"127.0.1.{number}:80", ttl=GRANT_TTL_S,
                                      rejoin=False)]
        for grant in self.held:
            grant.next("granted")

    def check(self):
        for grant in self.held:
            assert not grant.seen("lost", "error", "done") and outcome_of(grant.tell("check")) == "ok", grant

    def release(self):
        self.check()
        while self.held:
            assert outcome_of(self.held.pop().finish()) == "ok"


def resolve(dns, grants):
    """Once DNS has listed all members, it must do so for as long as they hold their memberships."""
    listed = None
    while True:
        held = list(grants.held)
        reply = dns.dig("app-web.group", "A")
        complete = set(reply.data()) == grants.addresses
        assert complete or not (held and held == listed == grants.held), reply.text
        if complete and len(held) == 3 * len(grants.clients):
            listed = held
        yield "ok" if complete else "incomplete"


def discover(cluster, clients):
    """Each round replaces the oldest member of a group, and waits until every client's copy has exactly the new members."""
    members = collections.deque()
    copies = [client.hold("discover", group="app-fleet") for client in clients]
    for number in itertools.count():
        members.append(f"m{number}")
        cluster.call("PUT", f"groups/app-fleet/members/{members[-1]}?ttl=1h")
        if len(members) > GROUP_SIZE:
            cluster.call("DELETE", f"groups/app-fleet/members/{members.popleft()}?force=true&assume_dead=true")
        for copy in copies:
            until(lambda: sorted(copy.tell("pick", count=0).result()["members"]) == sorted(members),
                  f"a copy of {copy.driver.name} has {members[-1]}", 300, pause_s=0.2)
        yield "ok"


def use_celery(site):
    """Each round runs a chord over two queues."""
    celery = importlib.import_module("celery")
    site.worker("soak", "-Q", "celery,mail", "-E")
    for number in itertools.count():
        header = [site.task("times", number, 2), site.task("times", number, 3, queue="mail")]
        assert celery.chord(header, site.task("echo"), app=site.app)().get(300) == [2 * number, 3 * number]
        yield "ok"


def overwrite(cluster, prefix, draw):
    """Large values turn over the log and the history, which would grow visibly if they were not trimmed."""
    values = {}
    for number in itertools.cycle(range(50)):
        path = f"kv/{prefix}/{number}"
        intact = path not in values or cluster.call("GET", path) == values[path]
        assert intact, f"{path} lacks its last write"
        values[path] = draw.randbytes(100_000).hex()
        cluster.call("PUT", path, values[path])
        yield "ok"


def stay_at_quota(cluster):
    """Each round writes until the quota is full, and then deletes the oldest key."""
    token, value = cluster.new_token("team", "/kv/team/*"), "x" * 4000
    cluster.call("PUT", "quotas/team", {"paths": ["/kv/team/*"], "max_bytes": QUOTA_BYTES})
    assert cluster.call("GET", "kv/app/count", token=token, allowed="forbidden")["status"] == 403
    keys = collections.deque()
    for number in itertools.count():
        key = f"team/{number:09}"
        response = cluster.call("PUT", f"kv/{key}", value, token, allowed="storage_quota")
        fits = (len(keys) + 1) * len(key + value) <= QUOTA_BYTES
        assert fits == ("code" not in response), (len(keys), response)
        if fits:
            keys.append(key)
        else:
            assert cluster.call("DELETE", f"kv/{keys.popleft()}", token=token)["deleted"]
            yield "ok"


def use_kubernetes(servers, written):
    for number, api in enumerate(itertools.cycle(servers)):
        try:
            if (status := api.request("POST", MAPS, config_map(f"map-{number}"))[0]) == 201:
                written[f"/registry/configmaps/test/map-{number}"] = None
            scale(api, 4 + number % 3)
            yield "ok" if status == 201 else f"status {status}"
        except (OSError, http.client.HTTPException):
            yield "unavailable"


def list_keys(cluster, name, query):
    cursor = ""
    while True:
        page = cluster.call("GET", f"kv?{query}&limit=1000{cursor}", at=name)
        yield from ((row["key"], row["value"]) for row in page["keys"])
        if not page["cursor"]:
            return
        cursor = f"&cursor={quote(page['cursor'])}"


def check_writes(cluster, written, holds):
    for name in cluster.nodes:
        stored = {*list_keys(cluster, name, "prefix=app/"), *list_keys(cluster, name, "prefix=/registry/&keys_only=true")}
        lost = written.items() - stored
        assert not lost, f"{name} lacks {len(lost)} acknowledged writes, such as {min(lost)}"
        assert int(dict(stored)["app/count"]) >= max(hold.count or 0 for hold in holds), f"{name} lacks an increment"


def check_holds(holds):
    assert len({hold.token for hold in holds}) == len(holds), "two grants have the same fencing token"
    for first, second in itertools.pairwise(sorted(holds)):
        assert first.end < second.start, f"the lock had two holders, or its token decreased: {first}, {second}"
    for first, second in itertools.pairwise(sorted(hold for hold in holds if hold.count)):
        assert first.count < second.count, f"an increment was lost: {first}, {second}"
