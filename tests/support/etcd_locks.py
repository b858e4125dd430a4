"""Contends for locks through the etcd API."""

from tests.etcd.client import prefix_range
from tests.support.node import until


def key_of(name, lease):
    return b"%s/%x" % (name, lease)


def contenders(client, name):
    return [kv.key for kv in client.call("Range", **prefix_range(name + b"/"), sort_target="CREATE", sort_order="ASCEND").kvs]


def start(client, method, **fields):
    """Starts a Lock or Campaign as a stream, so that the test can hang up. Returns when its key has been put."""
    key = key_of(fields["name"], fields["lease"])
    before = client.get(key)
    stream = client.stream(method, fields)
    if hasattr(stream, "finish"):
        stream.finish()
    until(lambda: client.get(key) != before, "the contender has put its key")
    return stream
