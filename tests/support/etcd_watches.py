"""Watches keys through the etcd API."""


ADMIN = "an-admin-token-for-tests"


def create(**fields):
    return {"create_request": fields}


def watch(client, **fields):
    """Returns a stream with one watch that has been created."""
    stream = client.stream("Watch", create(**fields))
    response = stream.receive()
    assert response.created and not response.canceled, response
    return stream


def events(stream, count):
    received = []
    while len(received) < count:
        response = stream.receive()
        assert response.events, response
        received += response.events
    assert len(received) == count
    return received


def put_together(client, keys, value=b""):
    return client.call("Txn", success=[{"request_put": {"key": key, "value": value}} for key in keys]).header.revision
