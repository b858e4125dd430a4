"""Every client library combines concurrent calls into batches, and each call keeps its own outcome."""

import itertools
import json
import threading

import pytest

from tests.clients.driver import LANGUAGES, LIMIT_S, LONG, eventually
from tests.clients.relay import HANG, LOSE, PASS, first, response, success
from tests.support.node import Node

DIRECT_CALLS = 4


@pytest.fixture(scope="module")
def drivers(drivers):
    batching = [each for each in drivers if getattr(LANGUAGES[each.name.partition("-")[0]], "BATCHES", False)]
    return batching or pytest.skip("none of these libraries sends batches")


class Busy:
    """A client with so many unanswered calls of one kind that its further calls join batches. `rule` decides their fate."""

    def __init__(self, t, rule=lambda _: PASS, do="put", **options):
        def plugged(request):
            return HANG if "plug" in request.target else rule(request) if request.target == "/v1/batch" else PASS

        self.relay = t.relay(plugged)
        self.c = t.client([self.relay.url], **options)
        t.stack.callback(setattr, self.relay, "rule", lambda _: response(400, "bad_request"))
        for number in range(DIRECT_CALLS):
            name = f"{t.name}-plug{number}"
            self.c.send(do, **{"name": name, "wait": 0} if do == "lock" else {"key": name, "value": ""})
            eventually(lambda: self.relay.matching(name), "the call is sent singly")

    def items(self):
        return [item for request in self.relay.matching("/v1/batch") for item in json.loads(request.body)["requests"]]

    def add(self, name, **options):
        return self.c.send("call", operation="counter.add", arguments={"name": name}, **options)


def gate(t):
    """Returns an event, and a rule that delays requests until that event is set."""
    opened = threading.Event()
    t.stack.callback(opened.set)
    return opened, lambda _: PASS if opened.wait(LIMIT_S) else HANG


def item_error(status, code):
    problem = {"status": status, "code": code, "detail": code, "retryable": status != 400}
    return success({"responses": [{"status": status, "body": problem} | ({"retry_after": 1} if status == 429 else {})]})


def test_a_burst_shares_requests_and_a_single_caller_does_not(everyone):
    @everyone
    def _(t):
        relay = t.relay(lambda _: 0.3)
        c = t.client([relay.url])
        assert c.do("burst", queue=t.name, count=300) == t.api("GET", "queues/{}")["ready"] == 300
        assert any(b"separable" in request.body for request in relay.matching("/v1/batch")), t.name
        eventually(lambda: c.do("put", key=t.name, value="") and relay.matching("/kv/"), "a single call is sent singly")


def test_each_call_has_its_own_outcome(everyone):
    @everyone
    def _(t):
        busy, key, value = Busy(t), f'{t.name}/"ü\\ %2F', '"},\n\\ ✓'
        held, broken = (busy.c.hold(name=t.name + suffix, ttl=LONG, wait=0) for suffix in ("", "-broken"))
        t.api("POST", "locks/{}-broken/break")
        written = busy.c.send("put", key=key, value=value, fence=held.id)
        fenced = busy.c.send("put", key=t.name, value="", fence=broken.id)
        conditional = busy.c.send("put", key=t.name, value="", if_match=1)
        invalid = busy.c.send("call", operation="counter.add", arguments={"name": t.name, "op": "counter.delete"})
        large = busy.c.send("put", key=t.name + "-large", value="x" * 100_000)
        assert {"revision": written.result(), "value": value} == t.c.do("get", key=key)
        fenced.error("lost")
        conditional.error("refused", "precondition_failed")
        invalid.error("refused")
        assert large.result() and busy.relay.matching("-large") and t.c.do("get", key=t.name) is None
        assert any(item["op"] == "kv.put" for item in busy.items())


def test_a_null_condition_has_the_same_effect_in_a_batch(everyone):
    @everyone
    def _(t):
        arguments = {"key": t.name, "value": "v", "if_match": None}
        single, batched = (c.send("call", operation="kv.put", arguments=arguments).end() for c in (t.c, Busy(t).c))
        assert single.get("kind") == batched.get("kind"), t.name


@pytest.mark.parametrize("fault", [
    LOSE, response(404, "not_found", headers=""), response(403, "forbidden", headers=""), response(502, "gateway", headers=""),
    success({"responses": []}), item_error(504, "outcome_unknown"), item_error(400, "bad_request"),
], ids=["lost", "proxy without the path", "strict proxy", "failing proxy", "malformed", "unknown", "not for batches"])
def test_a_call_is_repeated_singly_with_its_key(everyone, fault):
    @everyone
    def _(t):
        busy = Busy(t, lambda _: fault)
        assert busy.add(t.name).result()["value"] == t.api("GET", "counters/{}")["value"] == 1
        assert busy.relay.matching("/counters/")[0].headers["idempotency-key"] == busy.items()[0]["idempotency_key"]
        assert busy.c.do("put", key=t.name, value="ü") and t.api("GET", "kv?prefix={}")["keys"][0]["version"] == 1
        assert busy.c.do("enqueue", queue=t.name, payload={"ü": [1.5, "<"]}) and t.api("GET", "queues/{}")["ready"] == 1


class Combined:
    """Concurrent enqueues, of which at least two have shared an array. `rule(busy)` decides the fate of its batch."""

    def __init__(self, t, rule, max_len=1000):
        self.t, self.rounds = t, itertools.count()
        self.busy = Busy(t, lambda request: rule(self.busy) if b"separable" in request.body else 0.2)
        eventually(lambda: self.enqueue(max_len), "two calls are combined")

    def enqueue(self, max_len):
        self.queue = f"{self.t.name}-{next(self.rounds)}"
        self.t.api("PUT", f"queues/{self.queue}", {"max_len": max_len})
        calls = [self.busy.c.send("enqueue", queue=self.queue, payload=[number, '"},ü']) for number in range(12)]
        self.ends = [call.end() for call in calls]
        self.arrays = [item for item in self.busy.items() if item.get("separable")]
        return self.arrays

    def check(self, count=12):
        ids = {number: end["result"] for number, end in enumerate(self.ends) if "result" in end}
        assert len(ids) == self.t.api("GET", f"queues/{self.queue}")["ready"] == count, (self.queue, self.ends)
        for number, task in ids.items():
            assert self.t.api("GET", f"queues/{self.queue}/tasks/{task}")["payload"] == [number, '"},ü']


@pytest.mark.parametrize("fault", [PASS, LOSE, item_error(504, "outcome_unknown"), item_error(400, "bad_request"),
                                   success({"responses": [{"status": 201, "body": {}}]})],
                         ids=["served", "lost", "late", "invalid task", "malformed"])
def test_each_combined_enqueue_gets_its_own_task_once(everyone, fault):
    @everyone
    def _(t):
        combined = Combined(t, lambda _: fault)
        t.api("POST", "batch", {"requests": combined.arrays})  # A frozen node could execute them as late as this.
        combined.check()


def test_a_rejected_array_fails_only_the_calls_at_fault(everyone):
    @everyone
    def _(t):
        combined = Combined(t, lambda _: PASS, max_len=11)
        combined.check(11)
        assert [end["code"] for end in combined.ends if "result" not in end] == ["queue_full"]


def test_another_client_can_repeat_a_combined_enqueue(everyone):
    def lose_and_lock_out(busy):
        busy.relay.rule = lambda _: response(401, "unauthenticated")
        return LOSE

    @everyone
    def _(t):
        combined = Combined(t, lose_and_lock_out)
        assert any(end.get("kind") == "unknown" for end in combined.ends)
        for number, end in enumerate(combined.ends):
            if "result" not in end:
                key = {"idempotency_key": end["idempotency_key"]} if end["kind"] == "unknown" else {}
                arguments = {"queue": combined.queue, "payload": [number, '"},ü']}
                end["result"] = t.c.do("call", operation="queue.enqueue", arguments=arguments, **key)["id"]
        combined.check()


def test_a_cancelled_enqueue_does_not_affect_its_array(everyone):
    @everyone
    def _(t):
        def cancel_the_first_task(request):
            arrays = [item for item in json.loads(request.body)["requests"] if item.get("separable")]
            if not arrays or cancelled:
                return 0.2
            cancelled.append(arrays[0]["tasks"][0]["payload"])
            eventually(lambda: len(calls) > cancelled[0], "the call is known")
            calls[cancelled[0]].tell("cancel").result()
            return LOSE

        def enqueue():
            for _ in range(12):
                calls.append(busy.c.send("enqueue", queue=t.name, payload=len(calls)))
            return all(call.end() for call in calls) and cancelled

        busy, calls, cancelled = Busy(t, cancel_the_first_task), [], []
        eventually(enqueue, "two calls are combined")
        for number, call in enumerate(calls):
            assert number in cancelled or t.api("GET", f"queues/{{}}/tasks/{call.result()}")["payload"] == number
        assert t.api("GET", "queues/{}")["ready"] in (len(calls) - 1, len(calls))


def test_a_lock_from_a_lost_batch_is_recovered(everyone):
    @everyone
    def _(t):
        busy = Busy(t, lambda _: LOSE, "lock")
        held = busy.c.hold(name=t.name, ttl=LONG, wait=0)
        assert busy.items() and t.holders()[0]["token"] == held.token and not t.api("GET", "locks/{}")["history"]


def test_a_call_obeys_its_own_retry_after(everyone):
    @everyone
    def _(t):
        busy = Busy(t, lambda _: item_error(429, "too_many_requests"))
        busy.add(t.name).result()
        assert busy.relay.matching("/counters/")[0].at - busy.relay.matching("/v1/batch")[0].at > 0.9


def test_an_unknown_outcome_has_the_key_of_its_call(everyone):
    @everyone
    def _(t):
        def lose_and_lock_out(_):
            busy.relay.rule = lambda _: response(401, "unauthenticated")
            return LOSE

        busy = Busy(t, lose_and_lock_out)
        key = busy.add(t.name).error("unknown")["idempotency_key"]
        assert t.c.do("call", operation="counter.add", arguments={"name": t.name}, idempotency_key=key)["value"] == 1


def test_a_cancelled_lock_is_undone_and_its_neighbors_continue(everyone):
    @everyone
    def _(t):
        opened, rule = gate(t)
        busy = Busy(t, rule, "lock")
        in_flight = busy.c.send("lock", name=t.name, ttl=LONG, wait=0)
        eventually(busy.items, "the batch is in flight")
        queued, neighbor = (busy.c.send("lock", name=t.name + suffix, ttl=LONG, wait=0) for suffix in ("-queued", "-neighbor"))
        in_flight.finish().cancel()  # If the batch has timed out, these calls already hold their locks.
        queued.finish().cancel()
        opened.set()
        assert neighbor.next("granted")["token"] == t.holders("-neighbor")[0]["token"]
        eventually(lambda: t.api("GET", "locks/{}")["history"] and not t.holders() + t.holders("-queued"), "nothing stays held")


def test_crowded_lock_calls_keep_the_order_of_the_waiters(everyone):
    @everyone
    def _(t):
        waiters = [t.c.hold(name=t.name, ttl=LONG, mode="shared")]
        for mode in ["exclusive", "shared"] * DIRECT_CALLS:
            waiters.append(t.c.send("lock", name=t.name, ttl=LONG, mode=mode))
            eventually(lambda: len(t.api("GET", "locks/{}")["waiters"]) == len(waiters) - 1, "the call waits at the node")
        for holder, successor in zip(waiters, waiters[1:]):
            holder.finish().result()
            successor.next("granted")


@pytest.mark.parametrize("arrival", ["before the wait", "after the release"])
def test_a_late_try_of_a_crowded_lock_call_leaves_nothing_held(everyone, arrival):
    """A frozen node can execute the try after another node has reported that the lock is held."""
    @everyone
    def _(t):
        def deliver():
            late = relay.matching("-late")[0]
            t.cluster["n1"].request(late.method, late.target, late.body, {"Idempotency-Key": late.headers["idempotency-key"]})

        def rule(request):
            if "-late/acquire" in request.target and b'"wait"' in request.body and not holder.seen("done"):
                holder.finish().result()
                if arrival == "before the wait":
                    deliver()
            return freeze(request)

        t.c.hold(name=t.name, ttl=LONG)
        holder, freeze = t.c.hold(name=t.name + "-late", ttl=LONG), first(response(504, "outcome_unknown"), "-late")
        relay = t.relay(rule)
        c = t.client([relay.url])
        for _ in range(DIRECT_CALLS):
            c.send("lock", name=t.name, ttl=LONG)
        eventually(lambda: len(t.api("GET", "locks/{}")["waiters"]) == DIRECT_CALLS, "the calls wait")
        c.hold(name=t.name + "-late", ttl=LONG).finish().result()
        deliver()
        assert not t.holders("-late"), t.name


def test_closing_a_client_in_an_outage_ends_crowded_lock_calls(everyone):
    @everyone
    def _(t):
        relay = t.relay(lambda _: response(503, "no_leader", retryable=True))
        c, waiters = t.client([relay.url], timeout=LONG), []
        for number in range(2 * DIRECT_CALLS + 2):
            waiters.append(c.send("lock", name=f"{t.name}-{number}", ttl=LONG))
            eventually(lambda: relay.matching(f"{t.name}-{number}"), "the call is being retried")
        c.do("close")
        for waiter in waiters:
            waiter.error("unavailable")


def test_calls_that_are_being_retried_count_as_in_flight(everyone):
    @everyone
    def _(t):
        busy = Busy(t)
        busy.relay.disconnect()
        eventually(lambda: len(busy.relay.matching("plug")) >= 2 * DIRECT_CALLS, "the calls are retried")
        assert busy.add(t.name).result() and busy.items(), t.name


@pytest.mark.timing
def test_nodes_that_do_not_serve_batches(everyone):
    def a_frozen_node_is_left(t):
        c = t.client([t.relay(lambda _: HANG).url, *t.urls], timeout=9)
        assert c.do("burst", queue=t.name, count=300) == t.api("GET", "queues/{}")["ready"] == 300

    def queued_calls_end_with_their_timeout(t):
        relay = t.relay(lambda _: HANG)
        end = t.client([relay.url], timeout=2).send("burst", queue=t.name, count=100).end()
        assert end["kind"] in ("unknown", "unavailable") and end["at"] - relay.requests[0].at < 8, end

    def a_strict_proxy_is_not_asked_for_each_call(t):
        busy = Busy(t, lambda _: response(404, "not_found", headers=""))
        assert [busy.add(t.name).result()["value"] for _ in range(3)] == [1, 2, 3] and len(busy.items()) == 1

    everyone(a_frozen_node_is_left, queued_calls_end_with_their_timeout, a_strict_proxy_is_not_asked_for_each_call)


def test_a_batch_keeps_a_grant_out_of_another_cluster(everyone, tmp_path):
    with Node(tmp_path) as other:
        @everyone
        def _(t):
            busy = Busy(t)
            held = busy.c.hold(name=t.name, ttl=LONG, wait=0)
            assert busy.items() or t.driver.name == "python-blocking", t.name  # That driver acquires in a separate lane.
            busy.relay.port = other.port
            busy.relay.disconnect()
            assert busy.add(t.name).result()["value"] == 1
            assert "different cluster" in busy.c.send("put", key=t.name, value="", fence=held.id).error("lost")["message"]
            assert busy.relay.matching("/v1/batch")[-1].headers["coord-cluster"], t.name
