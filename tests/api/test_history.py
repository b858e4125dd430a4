"""The settings of the history, and reads and watches that outlast it."""

import re

from tests.support.node import until
from tests.support.short_history import shorten_history

HISTORY, MIB = "/v1/cluster/history", 1024 * 1024


def fill(node):
    with node.client() as client:
        for _ in range(68):
            assert client.request("PUT", "/v1/kv/filler", b"x" * MIB)[0] < 300


def put(node, key):
    return node.request("PUT", f"/v1/kv/{key}", "v")[2]["revision"]


def is_short(node):
    return re.search(r"^coordd_history_short (\d)$", node.request("GET", "/metrics")[2], re.M)[1] == "1"


def test_settings(own_node):
    node = own_node()
    assert node.request("PUT", HISTORY + "?max_bytes=1000")[2]["field"] == "max_bytes"
    assert node.request("PUT", HISTORY, {"keep": "1h"})[2]["keep_ms"] == 3_600_000
    assert node.request("PUT", HISTORY, node.request("GET", HISTORY)[2])[2]["keep_ms"] == 3_600_000
    assert node.request("PUT", HISTORY)[0] == 400
    reset = node.request("PUT", HISTORY, {})[2]
    assert (reset["keep_ms"], reset["max_bytes"]) == (900_000, 4096 * MIB) and node.request("PUT", HISTORY)[0] == 200


def test_a_revision_lasts_until_the_size_is_exceeded_and_a_quiet_poll_lasts_longer(own_node):
    node = own_node()
    first = put(node, "conf/a")
    fill(node)
    assert node.request("GET", f"/v1/kv/conf/a?at={first}")[0] == 200 and not is_short(node)
    node.request("PUT", f"{HISTORY}?max_bytes={64 * MIB}")
    until(lambda: node.request("GET", HISTORY)[2]["oldest_revision"] > first and is_short(node), "the history is short")
    assert node.request("GET", f"/v1/kv/conf/a?at={first}")[0] == 410
    assert node.request("GET", f"/v1/kv?prefix=conf/&since={first}")[0] == 304
    assert node.request("GET", f"/v1/kv?prefix=conf/&since={first - 1}")[0] == 200
    assert node.request("GET", f"/v1/watch?prefix=/kv/conf/&since={first - 1}")[0] == 410
    changed = put(node, "conf/b")
    with node.client() as client:
        client.send("GET", f"/v1/watch?prefix=/kv/conf/&since={first}")
        stream = client.connection.getresponse()
        assert stream.status == 200 and f'"revision":{changed}'.encode() in next(line for line in stream if b'"put"' in line)


def test_a_paged_list_keeps_its_revision(own_node):
    node = shorten_history(own_node())
    for key in "ab":
        put(node, f"list/{key}")
    page = node.request("GET", "/v1/kv?prefix=list/&limit=1")[2]
    until(lambda: node.request("GET", "/v1/kv?prefix=none")[2]["revision"] > page["revision"], "the pin is applied")
    node.request("DELETE", "/v1/kv/list/b")
    fill(node)
    rest = node.request("GET", f"/v1/kv?prefix=list/&at={page['revision']}&cursor={page['cursor']}")[2]
    assert [item["key"] for item in rest["keys"]] == ["list/b"]
