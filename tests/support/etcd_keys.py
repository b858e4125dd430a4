"""Reads and writes keys through the etcd API."""


ADMIN = "an-admin-token-for-tests"


def put(key, value=b"", **fields):
    return {"request_put": {"key": key, "value": value, **fields}}


def read(**fields):
    return {"request_range": fields}


def put_all(client, pairs):
    for start in range(0, len(pairs), 128):
        client.call("Txn", success=[put(key, value) for key, value in pairs[start:start + 128]])


def keys_of(response):
    return [kv.key for kv in response.kvs]


def successful_calls(node):
    """Returns the number of parts of ranges that the node has read."""
    lines = node.metrics().splitlines()
    series = 'coordd_requests_total{operation="kv.range",code="ok"'
    return sum(int(line.split()[-1]) for line in lines if line.startswith(series))
