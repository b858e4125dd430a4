"""Sends many large requests to the etcd API."""

from tests.etcd import http2 as h2
from tests.etcd.http2 import data_frames, frame, header_frames
from tests.etcd.small_node import MIB

OK = ("OK", "")
LARGEST = 3 * MIB // 2


def start_many(raw, method, count, body=b"", headers=None, end=False):
    """Opens the streams with one write, and returns them when the node has read them."""
    head = header_frames(1, method, headers)[9:]
    streams = [raw.new_stream() for _ in range(count)]
    raw.send(b"".join(frame(h2.HEADERS, h2.END_HEADERS, each, head) + (data_frames(each, body, end) if body else b"")
                      for each in streams))
    raw.ping()
    raw.ping()
    return streams


def serves_large_values(node):
    with node.grpc() as client:
        client.put(b"other", bytes(LARGEST))
        return node.request("PUT", "/v1/kv/other", "x" * MIB)[0] == 200 and len(client.get(b"other").value) == MIB
