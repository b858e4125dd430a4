"""Requests that wait for a change: long polls and waits for conditions, over HTTP."""

import itertools
import signal
import time

import pytest

from tests.support.node import read_answer, until

numbers = itertools.count(1)


@pytest.fixture
def base():
    return f"p{next(numbers)}"


def put(client, key, value="x"):
    status, headers, answer = client.request("PUT", f"/v1/kv/{key}", value)
    assert status in (200, 201), answer
    return int(headers["Coord-Revision"])


def poll(node, path, headers=None):
    client = node.client()
    client.send("GET", path, headers=headers)
    return client


def waiting(client, count):
    text = client.request("GET", "/metrics")[2]
    line = next(line for line in text.splitlines() if line.startswith("coordd_http_requests_waiting "))
    return int(line.split()[1]) >= count


@pytest.mark.parametrize("revision", [999999999, 1 << 50])
def test_a_revision_of_another_cluster_is_no_match(client, base, revision):
    """A client kept its tag while the cluster was founded anew: it would be told for ever that nothing has changed."""
    put(client, base)
    for path in (f"/v1/kv/{base}", "/v1/kv?prefix=" + base, "/v1/locks/" + base):
        assert client.request("GET", path, headers={"If-None-Match": f'"{revision}"'})[0] == 200, path
        assert client.request("GET", f"{path}{'&' if '?' in path else '?'}since={revision}&wait=1m")[0] == 200, path


def test_a_long_poll_ends_with_a_change(client, node, base):
    client.request("POST", f"/v1/locks/{base}/acquire?ttl=10m&owner=one")
    _, headers, view = client.request("GET", f"/v1/locks/{base}")
    for by_tag in (False, True):
        assert headers["ETag"] == f'"{view["revision"]}"'
        seen = {"If-None-Match": headers["ETag"]} if by_tag else None
        waiter = poll(node, f"/v1/locks/{base}?wait=10m" + ("" if by_tag else f"&since={view['revision']}"), seen)
        until(lambda: waiting(client, 1), "it waits")
        put(client, base + "-other")
        token = view["holders"][0]["token"] if view["holders"] else None
        if token:
            client.request("POST", f"/v1/locks/{base}/release?token={token}")
        else:
            client.request("POST", f"/v1/locks/{base}/acquire?ttl=10m&owner=two")
        status, headers, changed = read_answer(waiter.connection)
        assert status == 200 and changed["revision"] > view["revision"] and headers["ETag"] == f'"{changed["revision"]}"'
        view = changed
        waiter.close()


def test_a_long_poll_of_a_lease_tells_its_end(client, node, base):
    """Of one that a client made, and of that of a single grant."""
    grant = client.request("POST", f"/v1/locks/{base}/acquire?ttl=10m")[2]
    made = client.request("POST", "/v1/leases?ttl=10m")[2]["lease"]
    for lease, method, end in (
        (grant["lease"], "POST", f"/v1/locks/{base}/release?token={grant['token']}"),
        (made, "DELETE", f"/v1/leases/{made}"),
    ):
        seen = client.request("GET", f"/v1/leases/{lease}")[1]["Coord-Revision"]
        waiter = poll(node, f"/v1/leases/{lease}?since={seen}&wait=10m")
        until(lambda: waiting(client, 1), "it waits")
        client.request(method, end)
        status, headers, answer = read_answer(waiter.connection)
        assert (status, answer["code"]) == (410, "lease_over")
        waiter.close()
        assert client.request("GET", f"/v1/leases/{lease}?since={headers['Coord-Revision']}&wait=10m")[0] == 410


@pytest.mark.parametrize("consistency", ["", "&consistency=stale"])
def test_a_long_poll_without_a_change(client, base, consistency):
    put(client, base)
    _, headers, _ = client.request("GET", f"/v1/kv/{base}")
    begin = time.monotonic()
    status, again, body = client.request("GET", f"/v1/kv/{base}?wait=300ms{consistency}", headers={"If-None-Match": headers["ETag"]})
    assert time.monotonic() - begin >= 0.3
    assert (status, body, again["ETag"], again["Content-Length"]) == (304, "", headers["ETag"], None)
    assert client.request("GET", f"/v1/kv/{base}?since={headers['Coord-Revision']}{consistency}")[0] == 304
    assert client.request("GET", f"/v1/kv/{base}", headers={"If-None-Match": '"1"'})[0] == 200
    assert client.request("GET", f"/v1/kv/{base}", headers={"If-None-Match": '"other"'})[0] == 200


def test_a_long_poll_that_is_late_is_answered_at_once(client, base):
    first = put(client, base, "a")
    put(client, base, "b")
    status, _, answer = client.request("GET", f"/v1/kv/{base}?since={first}&wait=10m", headers={"Accept": "application/json"})
    assert (status, answer["value"]) == (200, "b")


def test_a_long_poll_of_what_is_not_there(client, node, base):
    revision = put(client, base + "-other")
    waiter = poll(node, f"/v1/kv/{base}?since={revision}&wait=10m")
    until(lambda: waiting(client, 1), "it waits")
    put(client, base, "now")
    assert read_answer(waiter.connection)[0] == 200
    waiter.close()
    client.request("DELETE", f"/v1/kv/{base}")
    assert client.request("GET", f"/v1/kv/{base}?since={revision}&wait=10m")[0] == 404


def test_a_latch_is_waited_for_until_it_changes_or_until_it_is_open(client, node, base):
    path = f"/v1/latches/{base}"
    opened = poll(node, f"{path}?wait=10m")  # nobody has set it yet
    until(lambda: waiting(client, 1), "it waits")
    seen = client.request("PUT", f"{path}?count=2")[1]["Coord-Revision"]
    changed = poll(node, f"{path}?since={seen}&wait=10m")
    until(lambda: waiting(client, 2), "both wait")
    client.request("POST", f"{path}/down")
    assert read_answer(changed.connection)[2]["count"] == 1
    changed.close()
    client.request("POST", f"{path}/down")
    assert read_answer(opened.connection)[2]["open"]
    opened.close()


def test_a_long_poll_tells_that_a_counter_is_gone(client, node, base):
    """It is 0 again, as if it had never been there."""
    client.request("POST", f"/v1/counters/{base}/add")
    tag = client.request("GET", f"/v1/counters/{base}")[1]["ETag"]
    waiter = poll(node, f"/v1/counters/{base}?wait=10m", {"If-None-Match": tag})
    until(lambda: waiting(client, 1), "it waits")
    client.request("DELETE", f"/v1/counters/{base}")
    status, headers, counter = read_answer(waiter.connection)
    assert (status, counter["value"]) == (200, 0)
    waiter.close()
    assert client.request("GET", f"/v1/counters/{base}", headers={"If-None-Match": tag})[0] == 200
    assert client.request("GET", f"/v1/counters/{base}?wait=100ms", headers={"If-None-Match": headers["ETag"]})[0] == 304


@pytest.mark.timing
def test_who_queues_wakes_nobody_and_is_seen_at_the_end(client, node, base):
    client.request("POST", f"/v1/locks/{base}/acquire?ttl=10m")
    seen = client.request("GET", f"/v1/locks/{base}")[2]["revision"]
    watcher, waiter = poll(node, f"/v1/locks/{base}?since={seen}&wait=1s"), node.client()
    until(lambda: waiting(client, 1), "it waits")
    waiter.send("POST", f"/v1/locks/{base}/acquire?wait=10m")
    status, _, lock = read_answer(watcher.connection)
    assert (status, lock["waiter_count"]) == (200, 1)
    watcher.close(), waiter.close()


def test_a_long_poll_of_a_list(client, node, base):
    _, headers, page = client.request("GET", f"/v1/locks?prefix={base}")
    waiter = poll(node, f"/v1/locks?prefix={base}&since={page['revision']}&wait=10m")
    until(lambda: waiting(client, 1), "it waits")
    client.request("POST", f"/v1/locks/x{base}/acquire?ttl=10m")
    client.request("POST", f"/v1/locks/{base}-7/acquire?ttl=10m")
    status, _, page = read_answer(waiter.connection)
    assert status == 200 and [lock["name"] for lock in page["locks"]] == [f"{base}-7"]
    waiter.close()
    status, headers, _ = client.request("GET", f"/v1/locks?prefix={base}&since={page['revision']}&wait=100ms")
    assert status == 304 and int(headers["Coord-Revision"]) >= page["revision"]


def test_tasks_and_terms_of_office_are_long_polls_too(client, node, base):
    """With `since` any change counts; with `wait` alone a task is waited for until it is over."""
    client.request("POST", f"/v1/queues/{base}/tasks?payload=1")
    claim = client.request("POST", f"/v1/queues/{base}/claim?ttl=10m")[2]["tasks"][0]
    term = client.request("POST", f"/v1/elections/{base}/campaign?candidate=a&ttl=10m")[2]["token"]
    task = f"/v1/queues/{base}/tasks/{claim['id']}"
    for path, method, change, told in (
        (task, "POST", f"{task}/progress?token={claim['token']}&progress=half", lambda task: task["progress"] == "half"),
        (f"/v1/queues/{base}/tasks?state=done", "POST", f"{task}/complete?token={claim['token']}", lambda page: page["tasks"]),
        (f"/v1/elections/{base}/check?token={term}", "POST", f"/v1/elections/{base}/resign?token={term}",
         lambda problem: problem["code"] == "fenced"),
    ):
        tag = client.request("GET", path)[1]["ETag"]
        both = f"{path}{'&' if '?' in path else '?'}"
        assert client.request("GET", path, headers={"If-None-Match": tag})[0] == 304
        waiter = poll(node, f"{both}wait=10m&since={tag[1:-1]}")
        until(lambda: waiting(client, 1), "it waits")
        client.request(method, change)
        assert told(read_answer(waiter.connection)[2]), path
        waiter.close()
    assert client.request("GET", f"{task}?wait=10m")[2]["state"] == "done"


def test_a_task_that_was_replaced_has_changed(client, base):
    """Also for a tag that is none of ours, such as a proxy makes: it is no wait for the end of the task."""
    tasks = f"/v1/queues/{base}/tasks"
    task = f"{tasks}/{client.request('POST', f'{tasks}?key=k&payload=old')[2]['id']}"
    tag = client.request("GET", task)[1]["ETag"]
    client.request("POST", f"{tasks}?key=k&payload=new&duplicate=replace")
    for seen in (tag, tag[:-1] + '-gzip"'):
        status, _, shown = client.request("GET", f"{task}?wait=10m", headers={"If-None-Match": seen})
        assert (status, shown["payload"]) == (200, "new"), seen


def test_many_long_polls_on_one_object(client, node, base):
    revision = put(client, base)
    waiters = [poll(node, f"/v1/kv/{base}?since={revision}&wait=10m") for _ in range(400)]
    until(lambda: waiting(client, 400), "all wait")
    put(client, base, "changed")
    for waiter in waiters:
        status, _, value = read_answer(waiter.connection)
        assert (status, value) == (200, "changed")
        waiter.close()


def test_long_polls_whose_clients_go_away(client, node, base):
    revision = put(client, base)
    waiters = [poll(node, f"/v1/kv/{base}?since={revision}&wait=600s") for _ in range(20)]
    until(lambda: waiting(client, 20), "all wait")
    for waiter in waiters:
        waiter.close()
    until(lambda: not waiting(client, 1), "nobody waits")


@pytest.mark.parametrize("query, field", [
    ("wait=1s", "wait"), ("since=1&wait=601s", "wait"), ("since=1&wait=x", "wait"), ("since=1&wait=1s&wait=1s", "wait"),
    ("since=-1", "since"),
])
def test_refusals_of_long_polls(client, base, query, field):
    status, _, problem = client.request("GET", f"/v1/locks/{base}?{query}")
    assert (status, problem["code"], problem["field"]) == (400, "bad_field", field)


def test_since_and_a_tag_exclude_each_other(client, base):
    status, _, problem = client.request("GET", f"/v1/locks/{base}?since=1", headers={"If-None-Match": '"1"'})
    assert (status, problem["field"]) == (400, "since")


def test_what_waits_when_the_node_stops(own_node, base):
    node = own_node()
    with node.client() as client:
        revision = put(client, base)
        waiters = [poll(node, f"/v1/kv/{base}?since={revision}&wait=10m"), poll(node, f"/v1/wait?until=key:{base}:absent")]
        until(lambda: waiting(client, 2), "both wait")
    node.signal(signal.SIGTERM)
    for waiter in waiters:
        status, headers, problem = read_answer(waiter.connection)
        assert (status, problem["code"], headers["Retry-After"]) == (503, "shutting_down", "1")
        waiter.close()
    assert node.wait_exit() == 0


# -- waits for conditions

def test_waits(client, node, base):
    token = client.request("POST", f"/v1/locks/{base}/acquire?ttl=10m")[2]["token"]
    cases = [
        (f"lock:{base}:free", lambda: client.request("POST", f"/v1/locks/{base}/release?token={token}")),
        (f"election:{base}:leader", lambda: client.request("POST", f"/v1/elections/{base}/campaign?ttl=10m&candidate=c")),
        (f"key:{base}:exists", lambda: put(client, base, "1")),
        (f"key:{base}:=a:%3D2", lambda: put(client, base, "a:=2")),
        (f"key:{base}:absent", lambda: client.request("DELETE", f"/v1/kv/{base}")),
    ]
    for condition, act in cases:
        waiter = poll(node, f"/v1/wait?until={condition}&wait=10m")
        until(lambda: waiting(client, 1), "it waits")
        act()
        status, _, answer = read_answer(waiter.connection)
        assert status == 200 and [c["holds"] for c in answer["until"]] == [True], answer
        waiter.close()


def test_waits_for_all_and_for_any(client, node, base):
    both = f"until=key:{base}a:exists,key:{base}b:exists"
    every, one = poll(node, f"/v1/wait?{both}"), poll(node, f"/v1/wait?{both}&any=true")
    until(lambda: waiting(client, 2), "both wait")
    put(client, base + "b")
    status, _, answer = read_answer(one.connection)
    assert status == 200 and [c["holds"] for c in answer["until"]] == [False, True]
    status, _, problem = client.request("GET", f"/v1/wait?{both}&wait=0")
    assert (status, problem["code"]) == (412, "precondition_failed")
    assert [c["holds"] for c in problem["until"]] == [False, True]
    put(client, base + "a")
    status, _, answer = read_answer(every.connection)
    assert status == 200 and [c["holds"] for c in answer["until"]] == [True, True]
    assert [c["condition"] for c in answer["until"]] == [f"key:{base}a:exists", f"key:{base}b:exists"]
    every.close(), one.close()


def test_a_wait_for_a_revision(own_node, base):
    node = own_node()
    with node.client() as client:
        revision = put(client, base)
        assert client.request("GET", f"/v1/wait?until=revision:{revision}")[0] == 200
        waiter = poll(node, f"/v1/wait?until=revision:{revision + 3}")
        until(lambda: waiting(client, 1), "it waits")
        for _ in range(3):
            put(client, base)
        status, _, answer = read_answer(waiter.connection)
        assert status == 200 and answer["revision"] >= revision + 3
        waiter.close()


def test_a_wait_in_vain_is_a_failure(client, base):
    begin = time.monotonic()
    status, headers, problem = client.request("GET", f"/v1/wait?until=key:{base}:exists&wait=250ms")
    assert (status, problem["code"]) == (412, "precondition_failed") and time.monotonic() - begin >= 0.25
    assert problem["until"] == [{"condition": f"key:{base}:exists", "holds": False}] and headers["Coord-Revision"]


def test_a_wait_that_is_over_is_no_condition_that_holds(client, base):
    wait = {"op": "wait", "until": [f"key:{base}:exists"], "wait": 0}
    for there in (False, True):
        assert client.request("POST", "/v1/txn", {"if": [wait], "then": []})[2]["succeeded"] is there
        put(client, base)


@pytest.mark.parametrize("until_, code", [
    ("", "bad_field"), ("lock:x:held", "senseless"), ("nothing", "senseless"), ("queue:x:full", "senseless"),
    ("key::exists", "senseless"), ("revision:x", "senseless"), ("lock:free", "senseless"),
    (",".join(["key:a:exists"] * 17), "bad_field"), ("lock:" + "a" * 256 + ":free", "bad_field"),
])
def test_refusals_of_waits(client, until_, code):
    status, _, problem = client.request("GET", f"/v1/wait?until={until_}")
    assert (status, problem["code"]) == (422 if code == "senseless" else 400, code), problem


def test_a_condition_with_a_comma_goes_into_the_body(client, base):
    put(client, base, "a,b")
    status, _, answer = client.request("GET", "/v1/wait", {"until": [f"key:{base}:=a,b"]})
    assert status == 200, answer


def filtered_poll(node, client, path):
    """Returns a long poll that waits for a change of what `path` shows now."""
    until(lambda: not waiting(client, 1), "the earlier polls have ended")
    revision = client.request("GET", path)[1]["Coord-Revision"]
    polling = poll(node, f"{path}&since={revision}&wait=5m")
    until(lambda: waiting(client, 1), "the poll waits")
    client.request("GET", path)  # The node has parked the poll before it serves this read.
    return polling, revision


def test_a_filtered_list_waits_until_it_differs(node, client, base):
    members = f"/v1/groups/{base}/members"
    client.request("PUT", f"/v1/groups/{base}?ttl=1h")
    client.request("PUT", f"{members}/a?zone=east")
    polling, revision = filtered_poll(node, client, f"{members}?zone=east")
    with polling:
        for name in "bcd":
            client.request("PUT", f"{members}/{name}?zone=west")
        # What that poll has ignored is still a change for other polls.
        assert client.request("GET", f"{members}?since={revision}&wait=1ms")[0] == 200
        client.request("PUT", f"{members}/e?zone=east")
        assert [each["id"] for each in read_answer(polling.connection)[2]["members"]] == ["a", "e"]


@pytest.mark.parametrize("path, field, other, match", [
    ("locks?prefix={0}&owner=me", "locks", "POST locks/{0}a/acquire?ttl=1h&owner=you", "POST locks/{0}b/acquire?ttl=1h&owner=me"),
    ("groups/{0}/members?tag=rare", "members", "PUT groups/{0}/members/a?tags=usual", "PUT groups/{0}/members/b?tags=rare"),
    ("queues/{0}/tasks?key=rare", "tasks", "POST queues/{0}/tasks?key=usual", "POST queues/{0}/tasks?key=rare")])
def test_a_filtered_poll_ignores_what_its_filter_excludes(node, client, base, path, field, other, match):
    client.request("PUT", f"/v1/groups/{base}?ttl=1h")
    client.request("PUT", f"/v1/queues/{base}")
    with filtered_poll(node, client, "/v1/" + path.format(base))[0] as polling:
        for request in other, match:
            method, target = request.format(base).split()
            assert client.request(method, "/v1/" + target)[0] < 300
        assert len(read_answer(polling.connection)[2][field]) == 1


@pytest.mark.parametrize("query", ["keys_only=true&limit=1", "limit=1"])
def test_a_first_page_returns_after_a_change_of_a_later_page(node, client, base, query):
    put(client, f"{base}/a")
    put(client, f"{base}/b")
    with filtered_poll(node, client, f"/v1/kv?prefix={base}/&{query}")[0] as polling:
        put(client, f"{base}/c")
        assert read_answer(polling.connection)[0] == 200


def test_a_member_is_woken_by_each_change_of_its_shards_and_by_no_other(node, client, base):
    group = f"/v1/groups/{base}"

    def shards(member):
        return client.request("GET", f"{group}/shards?member={member}")[2]["shards"]

    def woken(member, *requests):
        polling, revision = filtered_poll(node, client, f"{group}/shards?member={member}")
        with polling:
            for method, path in requests:
                assert client.request(method, group + path)[0] < 300
            answer = read_answer(polling.connection)[2]
        assert client.request("GET", f"{group}/shards?since={revision}&wait=1ms")[0] == 200
        return [(each["state"], each["owner"]) for each in answer["shards"]]

    def acknowledgment(member):
        return "POST", "/shards/{number}/ack?token={token}".format(**shards(member)[0])

    client.request("PUT", f"{group}?ttl=1h&shards=1&rebalance=0s")
    assert woken("a", ("PUT", "/members/a")) == [("owned", "a")]
    assert woken("b", ("PUT", "/members/b"), ("POST", "/members/a/drain")) == [("revoking", "a")]
    assert woken("a", acknowledgment("a")) == []
    assert woken("b", ("PUT", "/members/c"), ("POST", "/members/b/drain")) == [("revoking", "b")]
    assert woken("d", acknowledgment("b"), ("PUT", "/members/d"), ("POST", "/members/c/drain")) == [("revoking", "c")]
    assert woken("d", ("PUT", "/members/e"), ("POST", "/members/d/drain")) == []
