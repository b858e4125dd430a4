"""Requests to task queues."""


def enqueue(client, q, **task):
    status, _, made = client.request("POST", f"{q}/tasks", task)
    assert status == 201, made
    return made["id"]


def claim(client, q, query="worker=w"):
    status, _, answer = client.request("POST", f"{q}/claim?{query}")
    assert status == 200, answer
    return answer["tasks"]


def take(client, q, **task):
    """A task of its own, claimed: its path, and the token as a query."""
    made = enqueue(client, q, **task)
    (claimed,) = claim(client, q)
    assert claimed["id"] == made
    return f"{q}/tasks/{made}", f"token={claimed['token']}"


def see(client, q, made, query=""):
    status, _, task = client.request("GET", f"{q}/tasks/{made}{query}")
    assert status == 200, task
    return task
