"""The cases that every client library must pass and that do not depend on how fast the machine is."""

import contextlib
import socket
import threading
import time

import pytest

from tests.clients.driver import LANGUAGES, LIMIT_S, LONG, Driver, eventually, missing_tools, together
from tests.clients.relay import HANG, LOSE, PASS, WITHHOLD, Tunnel, first, response, stream, success
from tests.support.admin import admin_token_flags
from tests.support.authority import Authority
from tests.support.cluster import free_ports
from tests.support.node import Node


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_language_takes_part(drivers, language):
    if reason := missing_tools(language):
        pytest.skip(f"the conformance suite runs without the {language} library: {reason}")
    assert any(driver.name.startswith(language) for driver in drivers)


def test_a_lock_costs_two_requests_on_one_connection(everyone):
    @everyone
    def _(t):
        relay = t.relay()
        c, tokens = t.client([relay.url]), []
        for _ in range(3):
            held = c.hold(name=t.name, ttl=LONG, owner="me")
            assert [(holder["token"], holder["owner"]) for holder in t.holders()] == [(held.token, "me")]
            held.tell("check").result()
            held.finish().result()
            assert not t.holders()
            held.tell("check").error("lost")
            tokens.append(held.token)
        assert tokens == sorted(set(tokens))
        assert len(relay.requests) == 6 and len(relay.connections) <= 2, relay.requests


def test_lock_modes(everyone):
    def shared(t):
        one, two = (t.c.hold(name=t.name, ttl=LONG, mode="shared") for _ in range(2))
        one.tell("upgrade", wait=0).error("held")
        upgrade = one.tell("upgrade", wait=100)
        two.finish().result()
        assert upgrade.result() > two.token
        t.c.send("lock", name=t.name, mode="shared", wait=0).error("held")
        one.tell("downgrade").result()
        t.c.hold(name=t.name, ttl=LONG, mode="shared", wait=0).finish().result()
        one.finish().result()
        assert not t.holders()

    def semaphore(t):
        options = {"name": t.name, "ttl": LONG, "mode": "semaphore", "limit": 3, "wait": 0}
        two = t.c.hold(permits=2, **options)
        t.c.send("lock", permits=2, **options).error("held")
        two.tell("downgrade", permits=1).result()
        t.c.hold(permits=2, **options).finish().result()
        two.finish().result()

    def several(t):
        both = t.c.hold(names=[t.name + "a", t.name + "b"], ttl=LONG)
        assert t.holders("a") and t.holders("b")
        free = t.c.hold(names=[t.name + "b", t.name + "c"], any=True, ttl=LONG)
        assert free.granted["names"] == [t.name + "c"]
        both.finish().result()
        free.finish().result()
        assert not (t.holders("a") or t.holders("b") or t.holders("c"))

    everyone(shared, semaphore, several)


def test_the_five_errors(everyone):
    def held(t):
        t.api("POST", "locks/{}/acquire?owner=other&ttl=10m")
        for wait in (0, 0.05):
            assert t.c.send("lock", name=t.name, wait=wait).error("held")["holder"]["owner"] == "other"

    def lost(t):
        held = t.c.hold(name=t.name, ttl=LONG)
        t.api("POST", "locks/{}/break")
        held.finish().error("lost")

    def refused(t):
        t.c.send("lock", name=t.name, ttl=0.001).error("refused")
        t.api("PUT", "queues/{}?max_len=1")
        t.c.do("enqueue", queue=t.name, payload=1)
        t.c.send("enqueue", queue=t.name, payload=2).error("refused", "queue_full")

    def unavailable(t):
        t.client([t.closed_port()], timeout=0.5).send("put", key=t.name, value="x").error("unavailable")
        relay = t.relay(lambda _: response(503, "no_leader", True, "Coord-Node: n1\r\nRetry-After: 1000\r\n"))
        t.client([t.closed_port(), relay.url]).send("put", key=t.name, value="x").error("unavailable")

    def unknown(t):
        relay, call = t.relay(lambda _: LOSE), {"operation": "counter.add", "arguments": {"name": t.name}}
        key = t.client([relay.url, t.closed_port()], timeout=2).send("call", **call).error("unknown")["idempotency_key"]
        assert {request.headers["idempotency-key"] for request in eventually(lambda: relay.requests, "a request")} == {key}
        assert t.c.do("call", idempotency_key=key, **call)["value"] == 1

    def rejected_after_a_lost_response(status, code):
        def case(t):
            relay = t.relay(lambda _: LOSE if len(relay.requests) == 1 else response(status, code))
            c = t.client([relay.url])
            c.send("put", key=t.name, value="x").error("unknown")
            c.send("put", key=t.name, value="y").error("refused", code)
            assert t.c.do("get", key=t.name)["value"] == "x"
        return case

    everyone(held, lost, refused, unavailable, unknown, rejected_after_a_lost_response(403, "forbidden"),
             rejected_after_a_lost_response(507, "storage_full"))


def test_a_lost_response_causes_no_second_effect(everyone):
    def lock(t):
        relay = t.relay(lambda _: LOSE)
        held = t.client([t.closed_port(), relay.url, *t.urls]).hold(name=t.name, ttl=LONG, mode="shared", wait=100)
        assert relay.requests[0].executed and [holder["token"] for holder in t.holders()] == [held.token]
        held.finish().result()

    def release(t):
        t.client([t.relay(first(LOSE, "/release")).url]).hold(name=t.name, ttl=LONG).finish().result()
        assert not t.holders()

    def task(t):
        id = t.client([t.relay(lambda _: LOSE).url, *t.urls]).do("enqueue", queue=t.name, payload={"do": "complete"})
        assert [each["id"] for each in t.api("GET", "queues/{}/tasks")["tasks"]] == [id]
        worker = t.client([t.relay(first(LOSE)).url]).send("work", queue=t.name, ttl=LONG)
        eventually(lambda: t.task(id)["state"] == "done", "the task is done")
        worker.tell("stop")
        worker.result()
        assert t.task(id)["attempts"] == 1 and len(worker.seen("task")) == 1

    def claim_whose_response_was_not_stored(t):
        replay = b"HTTP/1.1 200 OK\r\nCoord-Node: n1\r\nIdempotency-Replayed: true\r\nContent-Length: 2\r\n\r\n{}"
        id = t.c.do("enqueue", queue=t.name, payload={"do": "complete"})
        worker = t.client([t.relay(first(replay)).url]).send("work", queue=t.name, ttl=LONG)
        eventually(lambda: worker.seen("error") or t.task(id)["state"] == "done", "the task is done")
        worker.tell("stop")
        worker.result()

    def truncated_response_is_no_result(t):
        body = b'{"response_truncated":true}'
        replay = b"HTTP/1.1 200 OK\r\nCoord-Node: n1\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)
        for command, arguments in ("call", {"operation": "txn", "arguments": {}}), ("lock", {"name": t.name}):
            end = t.client([t.relay(first(replay)).url]).send(command, **arguments).end()
            assert end.get("kind") == "other" and "response_truncated" in end["message"], end

    everyone(lock, release, task, claim_whose_response_was_not_stored, truncated_response_is_no_result)


def test_a_truncated_grant_is_released_only_if_it_has_its_token(everyone):
    def acquire(t, kept_fields, **options):
        """The node grants the first request, whose response is lost. Every retry gets a truncated response."""
        def rule(request):
            if "/acquire" not in request.target:
                return PASS
            if len(relay.requests) == 1:
                return LOSE
            holder = t.holders()[0]
            return success({field: holder[field] for field in kept_fields} | {"response_truncated": True})

        relay = t.relay(rule)
        c = t.client([relay.url])
        assert "response_truncated" in c.send("lock", ttl=LONG, **options).error("other")["message"]
        eventually(lambda: len(relay.matching("/acquire")) > 2, "the library undoes the request")
        return c, relay

    def at_level_5(t):
        acquire(t, ("token", "lease", "expires_in_ms"), names=[t.name, t.name + "b"])
        eventually(lambda: not t.holders() and not t.holders("b"), "the locks are free")

    def below_level_5(t):
        c, relay = acquire(t, (), name=t.name)
        c.do("close")  # This waits for the cleanup.
        assert not relay.matching("/release")

    everyone(at_level_5, below_level_5)


def test_a_truncated_response_does_not_fail_a_write_that_returns_nothing(everyone):
    @everyone
    def _(t):
        relay = t.relay(first(success({"response_truncated": True}), "/proclaim"))
        term = t.client([relay.url]).hold("lead", name=t.name, candidate="me", ttl=LONG)
        term.tell("proclaim", value="large").result()
        assert relay.matching("/proclaim")
        term.cancel()


def test_a_response_without_coord_node_is_not_from_a_node(everyone):
    @everyone
    def _(t):
        relays = [t.relay(lambda _, status=status: response(status, "key_not_found", headers="")) for status in (200, 404, 502)]
        t.c.do("put", key=t.name, value="x")
        assert t.client([*(relay.url for relay in relays), *t.urls]).do("get", key=t.name)["value"] == "x"
        assert all(relay.requests for relay in relays)


def test_429_is_retried_after_the_given_time_with_the_same_key(everyone):
    @everyone
    def _(t):
        relay = t.relay(first(response(429, "too_many_requests", True, "Coord-Node: n1\r\nRetry-After: 1\r\n")))
        t.client([relay.url]).do("put", key=t.name, value="x")
        one, two = relay.requests[:2]
        assert two.at - one.at >= 0.99 and one.headers["idempotency-key"] == two.headers["idempotency-key"]


def test_a_cancelled_acquire_leaves_nothing_held(everyone):
    def cancel(t, relay, condition):
        c = t.client([relay.url])
        lock = c.send("lock", name=t.name, ttl=LONG, wait=100)
        eventually(condition, "the acquire has reached the step")
        lock.cancel()
        return c

    def before_it_arrives(t):
        relay = t.relay(first(HANG))
        cancel(t, relay, lambda: relay.requests).do("close")
        eventually(lambda: not t.holders(), "the lock is free")

    def while_it_waits(t):
        token = t.api("POST", "locks/{}/acquire?ttl=10m")["token"]
        cancel(t, t.relay(), lambda: t.api("GET", "locks/{}")["waiters"])
        eventually(lambda: not t.api("GET", "locks/{}")["waiters"], "it has left the queue")
        t.api("POST", f"locks/{{}}/release?token={token}")
        eventually(lambda: not t.holders(), "the lock is free")

    def after_the_grant(t):
        relay = t.relay(first(WITHHOLD))
        cancel(t, relay, lambda: relay.requests and relay.requests[0].executed)
        eventually(lambda: not t.holders(), "the lock is free")

    def while_it_is_held(t):
        held = t.c.hold(name=t.name, ttl=LONG)
        held.tell("cancel").result()
        held.finish().end()
        eventually(lambda: not t.holders(), "the lock is free")

    def during_the_release(t):
        relay = t.relay(first(HANG, "/release"))
        held = t.client([relay.url]).hold(name=t.name, ttl=LONG).finish()
        eventually(lambda: relay.matching("/release"), "the release has been sent")
        held.tell("cancel").result()
        relay.disconnect()
        eventually(lambda: not t.holders(), "the lock is free")

    everyone(before_it_arrives, while_it_waits, after_the_grant, while_it_is_held, during_the_release)


def test_a_waiter_leaves_a_node_that_hangs(everyone):
    @everyone
    def _(t):
        start = time.monotonic()
        held = t.client([t.relay(lambda _: HANG).url, *t.urls]).hold(name=t.name, ttl=LONG, wait=500)
        assert held.granted["at"] - start < 100
        held.finish().result()


def test_keys_transactions_and_fences_with_awkward_names(everyone):
    @everyone
    def _(t):
        t.name += "/50% ä:日本?#&+"
        held = t.c.hold(name=t.name, ttl=LONG)
        assert t.holders() and t.c.do("get", key=t.name) is None
        revision = t.c.do("put", key=t.name, value="grüß\n", fence=held.id)
        assert t.c.do("get", key=t.name) == {"value": "grüß\n", "revision": revision}
        listed = t.c.do("call", operation="kv.list", arguments={"prefix": t.name})
        assert [each["key"] for each in listed["keys"]] == [t.name]
        t.c.send("put", key=t.name, value="x", if_match=revision - 1).error("refused", "precondition_failed")
        txn = {"if": [{"op": "kv.compare", "key": t.name, "revision": revision}],
               "then": [{"op": "kv.put", "key": t.name, "value": "second"}], "else": [{"op": "kv.get", "key": t.name}]}
        assert t.c.do("txn", fence=held.id, **txn)["succeeded"]
        assert t.c.do("txn", **txn)["results"][0]["result"]["value"] == "second"
        t.api("POST", "locks/{}/break")
        t.c.send("put", key=t.name, value="late", fence=held.id).error("lost")
        held.next("lost")
        held.error("lost")
        assert t.c.do("get", key=t.name)["value"] == "second"
        assert [t.c.do("delete", key=t.name) for _ in range(2)] == [True, False]


def test_listing_keys(everyone):
    @everyone
    def _(t):
        keys = [f"{t.name}/{key}" for key in ("a", "b/1", "b/2")]
        t.api("POST", "txn", {"then": [{"op": "kv.put", "key": key, "value": "x"} for key in keys]})
        assert t.c.do("entries", prefix=t.name + "/") == keys
        assert t.c.do("entries", prefix=t.name + "/", reverse=True) == keys[::-1]
        level = t.c.do("call", operation="kv.list", arguments={"prefix": t.name + "/", "separator": "/"})
        assert ([each["key"] for each in level["keys"]], level["prefixes"]) == (keys[:1], [{"prefix": t.name + "/b/"}])


def test_an_election(everyone):
    @everyone
    def _(t):
        one = t.c.hold("lead", name=t.name, candidate="one", value="a", ttl=LONG)
        two = t.c.send("lead", name=t.name, candidate="two", ttl=LONG)
        one.tell("proclaim", value="b").result()
        t.c.do("put", key=t.name, value="x", fence=one.id)
        leader = t.api("GET", "elections/{}")["leader"]
        assert (leader["candidate"], leader["value"]) == ("one", "b") and not two.seen("granted")
        one.finish().result()
        assert two.next("granted")["token"] > one.token
        two.cancel()
        eventually(lambda: not t.api("GET", "elections/{}")["leader"], "the leader has resigned")


def test_a_candidate_that_asks_the_leader_to_yield_waits_for_it(everyone):
    @everyone
    def _(t):
        token = t.api("POST", "elections/{}/campaign?candidate=backup&ttl=10m")["token"]
        preferred = t.c.send("lead", name=t.name, candidate="preferred", ttl=LONG, priority=1, ask_to_yield=True)
        eventually(lambda: t.api("GET", "elections/{}")["candidates"], "the candidate waits")
        assert t.api("POST", f"elections/{{}}/renew?token={token}")["outranked_by"] == "preferred"
        assert not preferred.seen("granted")
        t.api("POST", f"elections/{{}}/resign?token={token}")
        assert preferred.next("granted")["token"] > token
        preferred.finish().result()


def test_each_end_of_an_attempt(everyone):
    @everyone
    def _(t):
        t.api("PUT", "queues/{}?backoff=10m")
        ends = [({"do": "complete", "result": [1]}, {"state": "done", "result": [1]}),
                ({"do": "fail", "message": "ä\n" * 2000}, {"state": "scheduled", "failures": 1}),
                ({"do": "retry", "after": 3600}, {"state": "scheduled", "failures": 1}),
                ({"do": "release", "delay": 3600}, {"state": "scheduled", "failures": 0, "releases": 1}),
                ({"do": "permanent", "message": "no"}, {"state": "dead"}),
                ({"do": "complete", "size": 70000}, {"state": "dead"}),
                ({"do": "fail", "message": "later", "progress": {"row": 7}}, {"state": "scheduled", "progress": {"row": 7}})]
        ids = [t.c.do("enqueue", queue=t.name, payload=payload) for payload, _ in ends]
        worker = t.c.send("work", queue=t.name, concurrency=3, ttl=LONG)
        for id, (payload, expected) in zip(ids, ends):
            eventually(lambda: expected.items() <= t.task(id).items(), f"{payload['do']} leads to {expected}")
        assert t.task(ids[2])["not_before"] > t.task(ids[1])["not_before"]
        worker.tell("stop")
        worker.result()


def test_a_report_that_the_node_rejects_affects_only_its_task(everyone):
    @everyone
    def _(t):
        payloads = [{"do": "complete", "depth": 40}, {"do": "retry", "after": 10 ** 9}, {"do": "complete"}]
        deep, _, good = (t.api("POST", "queues/{}/tasks", {"payload": payload})["id"] for payload in payloads)
        worker = t.c.send("work", queue=t.name, concurrency=3, ttl=LONG)
        eventually(lambda: worker.seen("error") or [t.task(id)["state"] for id in (deep, good)] == ["dead", "done"], "both ends")
        worker.tell("stop")
        worker.result()
        assert "cannot be stored" in t.task(deep)["error"]


def test_a_worker_stops_without_costing_an_attempt(everyone):
    def start(t, grace):
        ids = [t.c.do("enqueue", queue=t.name, payload={"do": "hold"}) for _ in range(3)]
        worker = t.c.send("work", queue=t.name, concurrency=2, ttl=LONG, grace=grace)
        assert {worker.next("task")["task"] for _ in range(2)} == set(ids[:2])
        worker.tell("stop").result()
        return ids, worker

    def within_the_grace_period(t):
        ids, worker = start(t, 100)
        worker.next("yield")
        worker.finish().result()
        assert [(t.task(id)["state"], t.task(id)["attempts"]) for id in ids] == [("done", 1), ("done", 1), ("ready", 0)]

    def after_the_grace_period(t):
        ids, worker = start(t, 0.05)
        worker.result()
        assert worker.seen("lost")
        assert [(task["state"], task["failures"], task["losses"]) for task in map(t.task, ids)] == [("ready", 0, 0)] * 3

    def while_a_claim_is_in_flight(t):
        id, relay = t.c.do("enqueue", queue=t.name, payload={"do": "hold"}), t.relay(first(WITHHOLD))
        worker = t.client([relay.url]).send("work", queue=t.name, ttl=LONG, grace=0)
        eventually(lambda: relay.requests and relay.requests[0].executed, "the task is claimed")
        worker.tell("stop")
        worker.result()
        eventually(lambda: t.task(id)["state"] == "ready", "the task is back")
        assert t.task(id)["failures"] == t.task(id)["losses"] == 0

    everyone(within_the_grace_period, after_the_grace_period, while_a_claim_is_in_flight)


def keys_of(batch):
    return [event["path"].rpartition("/")[2] for event in batch["events"]]


def test_watches(everyone):
    def put(t, *keys):
        puts = [{"op": "kv.put", "key": f"{t.name}/{key}", "value": "x"} for key in keys]
        return t.api("POST", "txn", {"then": puts})["revision"]

    def moves_to_another_node(t):
        put(t, "a", "b")
        relay = t.relay()
        watch = t.client([relay.url, t.urls[1]]).send("watch", prefix=f"/kv/{t.name}/", initial=True)
        snapshot = watch.next("batch")
        assert snapshot["reset"] and keys_of(snapshot) == ["a", "b"]
        revisions = [put(t, "c", "d")]
        batches = [watch.next("batch")]
        relay.rule = lambda _: response(503, "shutting_down", True)
        relay.disconnect()
        revisions += [put(t, "e"), put(t, "f", "g")]
        batches += [watch.next("batch"), watch.next("batch")]
        assert [(each["revision"], keys_of(each), each["reset"]) for each in batches] == list(
            zip(revisions, [["c", "d"], ["e"], ["f", "g"]], [False] * 3))
        watch.cancel()

    def drops_an_incomplete_revision(t):
        since, revision = put(t, "a"), put(t, "b", "c")
        relay = t.relay(first(stream({"revision": revision, "more": True, "type": "put", "path": f"/kv/{t.name}/b", "data": {}},
                                     {"revision": since, "more": False, "type": "end"})))
        watch = t.client([relay.url]).send("watch", prefix=f"/kv/{t.name}/", since=since)
        assert keys_of(watch.next("batch")) == ["b", "c"]
        watch.cancel()

    def starts_at_a_time_and_resumes_at_its_revision(t):
        since, _ = put(t, "a"), put(t, "b")
        relay = t.relay(first(stream(*({"revision": since, "more": False, "type": kind} for kind in ("bookmark", "end")))))
        watch = t.client([relay.url]).send("watch", prefix=f"/kv/{t.name}/", since_time="2020-01-01T00:00:00Z", initial=True)
        batch = watch.next("batch")
        assert keys_of(batch) == ["b"] and not batch["reset"]
        assert len(relay.matching("since_time=2020-01-01T00")) == 1 and not relay.matching("initial")
        watch.cancel()

    def reset(fault, initial):
        def case(t):
            since = put(t, "a")
            relay = t.relay(first(fault))
            watch = t.client([relay.url]).send("watch", prefix=f"/kv/{t.name}/", since=since, initial=initial)
            batch = watch.next("batch")
            assert batch["reset"] and keys_of(batch) == (["a"] if initial else [])
            put(t, "b")
            batch = watch.next("batch")
            assert not batch["reset"] and keys_of(batch) == ["b"]
            watch.cancel()
        return case

    def is_rejected(t):
        t.c.send("watch", prefix="/v1/locks/").error("refused")

    faults = response(410, "revision_gone"), stream({"revision": 1, "more": False, "type": "reset"})
    everyone(moves_to_another_node, drops_an_incomplete_revision, starts_at_a_time_and_resumes_at_its_revision, is_rejected,
             *(reset(fault, initial) for fault in faults for initial in (False, True)))


@pytest.mark.campaign
def test_a_watch_leaves_a_silent_node(everyone):
    @everyone
    def _(t):
        since = t.c.do("put", key=t.name, value="a")
        t.c.do("put", key=t.name, value="b")
        relay = t.relay(lambda _: stream({"revision": since, "more": False, "type": "bookmark"}))
        watch = t.client([relay.url, *t.urls]).send("watch", path=f"/kv/{t.name}", since=since)
        assert watch.next("batch")["revision"] > since
        watch.cancel()


class Resource:
    """Accepts only rising tokens, and only one user at a time."""

    def __init__(self):
        self.user, self.token = threading.Lock(), 0

    @contextlib.contextmanager
    def used_with(self, token):
        assert self.user.acquire(blocking=False), "two clients hold the lock"
        assert token > self.token, "a stale token"
        self.token = token
        yield
        self.user.release()


def test_all_drivers_contend_for_one_lock(cases):
    resource, rounds, contenders = Resource(), 5, cases() + cases()
    contenders[0].api("PUT", "kv/contended/count", "0")
    contenders[0].api("PUT", "guards/contended/?lock=contended")

    def contend(t, number):
        flaky = t.relay(lambda _: LOSE if len(flaky.requests) % 4 == 0 else PASS, f"n{number % 3 + 1}")
        c = t.client([flaky.url])
        for _ in range(rounds):
            held = c.hold(name="contended", ttl=LONG)
            with resource.used_with(held.token):
                count = int(c.do("get", key="contended/count")["value"])
                c.do("put", key="contended/count", value=str(count + 1), fence=held.id)
            held.finish().result()

    together(*(lambda t=t, number=number: contend(t, number) for number, t in enumerate(contenders)))
    assert contenders[0].c.do("get", key="contended/count")["value"] == str(rounds * len(contenders))


def test_tls_tokens_and_variables(everyone, tmp_path):
    authority, stranger = Authority(tmp_path, "ca"), Authority(tmp_path, "stranger")
    server, (cert, key) = authority.certificate("n1", names="IP:127.0.0.1"), authority.certificate("alice")
    successor = authority.certificate("bob")
    admin, (plain, secure) = "an-admin-token-that-is-long-enough-0123456789", free_ports(2)
    as_admin = {"Authorization": f"Bearer {admin}"}
    url, me = f"https://127.0.0.1:{secure}", {"operation": "auth.me", "arguments": {}}
    node = Node(tmp_path / "node", "--listen", f"http://127.0.0.1:{plain},127.0.0.1:{secure},unix:{tmp_path}/socket",
                "--tls-cert", str(server[0]), "--tls-key", str(server[1]), "--tls-client-ca", str(authority.ca),
                *admin_token_flags(tmp_path, admin))
    certificate = {"COORDD_CERT": str(cert), "COORDD_KEY": str(key)}

    def identity(client):
        return str(client.do("call", **me))

    def create_token(name):
        return node.request("POST", f"/v1/auth/tokens?name={name}&policies=all", None, as_admin)[2]["token"]

    def arguments(t):
        assert "alice" in identity(t.client([url], ca=authority.ca, cert=cert, key=key))
        assert "first" in identity(t.client([url.removeprefix("https://")], ca=authority.ca, token=tokens[0]))
        assert "first" in identity(t.client([f"unix:{tmp_path}/socket"], token=tokens[0]))
        t.client([url], ca=stranger.ca, timeout=1).send("put", key="k", value="v").error("unavailable")
        t.client([url], ca=authority.ca, token="wrong").send("put", key="k", value="v").error("refused", "unauthenticated")
        t.client([url], ca=authority.ca, token="two\r\nlines: x").created.error("invalid")
        t.client(["ftp://127.0.0.1:1"]).created.error("invalid")

    def rotation(t):
        file = tmp_path / t.name
        file.write_text(f"\ufeff{tokens[0]} \r\n")
        c = t.client([url], ca=authority.ca, token_file=file)
        assert "first" in identity(c)
        file.unlink()
        assert "first" in identity(c)
        file.write_text(tokens[1] + "\n")
        assert "second" in identity(c)

    def renewed_certificate(t):
        files = tmp_path / f"{t.name}.crt", tmp_path / f"{t.name}.key"
        for file, source in zip(files, (cert, key)):
            file.write_bytes(source.read_bytes())
        with Tunnel(secure) as tunnel:
            c = t.client([tunnel.url.replace("http", "https")], ca=authority.ca, cert=files[0], key=files[1])
            assert "alice" in identity(c)
            for file, source in zip(files, successor):
                file.write_bytes(source.read_bytes())
            tunnel.disconnect()
            assert "bob" in identity(c)

    def variables(t):
        (directory := tmp_path / t.name).mkdir()
        (directory / "token").write_text(tokens[1])
        for expected, more in [("alice", certificate),
                               ("first", {"COORDD_ACCESS_TOKEN": tokens[0]}),
                               ("second", {"COORDD_TOKEN_FILE": str(directory / "token"), "COORDD_ACCESS_TOKEN": tokens[0]})]:
            with Driver(t.driver.name, t.driver.command, directory, COORDD_ENDPOINTS=f"{t.closed_port()}, {url}",
                        COORDD_CA=str(authority.ca), **more) as driver:
                assert expected in identity(driver.client())
                assert "first" in identity(driver.client(token=tokens[0]))

    def the_former_variable(t):
        def driver_with(**more):
            return Driver(t.driver.name, t.driver.command, directory, COORDD_ENDPOINTS=url, COORDD_CA=str(authority.ca),
                          COORDD_TOKEN=tokens[1], **more)

        (directory := tmp_path / t.name).mkdir()
        (file := directory / "token").write_text(tokens[0])
        with driver_with() as driver:
            # Without TLS, a client certificate is not a credential.
            for rejected in driver.client(), driver.client([url, f"http://127.0.0.1:{plain}"], cert=cert, key=key):
                message = rejected.created.error("invalid")["message"]
                assert "COORDD_ACCESS_TOKEN" in message and tokens[1] not in message, message
            assert "alice" in identity(driver.client(cert=cert, key=key))
            assert "first" in identity(driver.client(token=tokens[0])) and "first" in identity(driver.client(token_file=file))
        for expected, more in [("alice", certificate), ("first", {"COORDD_ACCESS_TOKEN": tokens[0]}),
                               ("first", {"COORDD_TOKEN_FILE": str(file)})]:
            with driver_with(**more) as driver:
                assert expected in identity(driver.client())

    with node:
        node.port = plain
        node.request("PUT", "/v1/auth/policies/all", {"rules": [{"path": "*", "may": ["read", "use"]}]}, as_admin)
        tokens = [create_token("first"), create_token("second")]
        everyone(arguments, rotation, renewed_certificate, variables, the_former_variable)


def test_an_endpoint_without_a_scheme_follows_the_tls_settings(everyone, tmp_path):
    authority, token = Authority(tmp_path, "ca"), "an-access-token-0123456789"
    cert, key = authority.certificate("alice")
    addresses = iter([f"127.0.1.{number}" for number in range(2, 255)])

    def first_bytes(t, other_uses_tls=False, variables=None, **options):
        """Returns what the client sends to an endpoint without a scheme."""
        (directory := tmp_path / t.name).mkdir()
        driver = t.stack.enter_context(Driver(t.name, t.driver.command, directory, **variables)) if variables else t.driver
        others = [t.closed_port().replace("http", "https")] if other_uses_tls else []
        # Another client may still retry a port that is reused here, so each listener has a separate address.
        with socket.create_server((next(addresses), 0)) as listener:
            listener.settimeout(LIMIT_S)
            client = driver.client(["{}:{}".format(*listener.getsockname()), *others], token=token, timeout=5, **options)
            client.send("get", key="k")
            with listener.accept()[0] as connection:
                received = connection.recv(2, socket.MSG_WAITALL)
            client.send("close").end()
            return received

    def expect(start, **settings):
        def check(t):
            assert first_bytes(t, **settings) == start, (t.name, settings)
        return check

    handshake = b"\x16\x03"
    everyone(expect(b"GE"), expect(handshake, ca=authority.ca), expect(handshake, cert=cert, key=key),
             expect(handshake, other_uses_tls=True),
             expect(handshake, variables={"COORDD_CA": str(authority.ca)}))


def test_a_client_with_tls_files_sends_no_token_in_plain_text(everyone, tmp_path):
    """The address 0.0.0.0 leads to this machine, but does not count as loopback. Creating a client does not connect."""
    authority, token = Authority(tmp_path, "ca"), "an-access-token-0123456789"
    (cert, key), file = authority.certificate("alice"), tmp_path / "token"
    file.write_text(token)

    def rejected(client, url):
        message = client.created.error("invalid")["message"]
        assert f"{url} without TLS" in message and token not in message, message

    def arguments(t):
        port = t.closed_port().rpartition(":")[2]
        for url in (f"http://{host}:{port}" for host in ("127.0.0.1.localhost", "localhost.localhost", "[::]", "0.0.0.0")):
            rejected(t.client([f"https://127.0.0.1:{port}", url], ca=authority.ca, token=token), url)
        rejected(t.client([url], cert=cert, key=key, token_file=file), url)
        t.client([url], token=token).created.result()
        t.client([url], ca=authority.ca).created.result()
        safe = [f"{host}:{port}" for host in ("http://LocalHost", "http://127.9.9.9", "http://[::1]", "0.0.0.0")]
        t.client([*safe, f"unix:{tmp_path}/socket"], ca=authority.ca, token=token).created.result()

    def variables(t):
        url = t.closed_port().replace("127.0.0.1", "0.0.0.0")
        with Driver(t.name, t.driver.command, tmp_path, COORDD_ENDPOINTS=url, COORDD_CA=str(authority.ca),
                    COORDD_ACCESS_TOKEN=token) as driver:
            rejected(driver.client(), url)
            driver.client(t.urls).hold(name=t.name, ttl=LONG).finish().result()

    everyone(arguments, variables)


def test_an_unhealthy_member_joins_as_unhealthy(everyone):
    @everyone
    def _(t):
        t.c.hold("member", group=t.name, member="m", ttl=LONG, health="fail")
        assert t.api("GET", "groups/{}/members/m")["health"] == "fail"


def test_an_unhealthy_member_rejoins_as_unhealthy(everyone):
    @everyone
    def _(t):
        t.api("PUT", "groups/{}?fall=10")
        t.c.hold("member", group=t.name, member="m", ttl=2, health="fail")
        token = t.api("GET", "groups/{}/members/m")["token"]
        t.api("DELETE", "groups/{}/members/m?force=true")
        eventually(lambda: t.api("GET", "groups/{}/members/m")["token"] != token, "the member has joined again")
        assert t.api("GET", "groups/{}/members/m")["health"] == "fail"
