"""Delivers webhooks with an order, a rate and a pause for each customer. See README.md."""

import contextlib
import http.client
import json
import signal
import sys
import threading
import uuid
from urllib.parse import urlsplit

import coordd

QUEUE = "webhooks"
DEADLINE_S = 3 * 86400


def setup(client: coordd.Client) -> None:
    """The deadline ends the retries, so the events behind a dead endpoint do not each use up a retry budget in turn."""
    client.call("queue.put", {"queue": QUEUE, "max_attempts": 1000, "group_rate": 600, "rate_per": 60})


def send(client: coordd.Client, customer: str, url: str, event: str) -> None:
    payload = {"id": str(uuid.uuid4()), "customer": customer, "url": url, "event": json.loads(event)}
    client.enqueue(QUEUE, payload, group=customer, deadline=DEADLINE_S)


def post(url: str, event_id: str, body: bytes) -> http.client.HTTPResponse:
    """Unlike urllib, this follows no redirect, which would turn the POST into a GET."""
    parts = urlsplit(url)
    if parts.scheme not in ("http", "https") or not parts.hostname:
        raise coordd.Permanent(f"not an HTTP URL: {url}")
    connect = http.client.HTTPSConnection if parts.scheme == "https" else http.client.HTTPConnection
    with contextlib.closing(connect(parts.hostname, parts.port, timeout=30)) as connection:
        target = parts._replace(scheme="", netloc="", fragment="").geturl() or "/"
        connection.request("POST", target, body, {"Content-Type": "application/json", "Webhook-Id": event_id})
        response: http.client.HTTPResponse = connection.getresponse()
    return response


def work(client: coordd.Client) -> None:
    def deliver(task: coordd.Task) -> None:
        task.check()
        response = post(task.payload["url"], task.payload["id"], json.dumps(task.payload["event"]).encode())
        if response.status == 410:
            client.call("queue.patch_group", {"queue": QUEUE, "group": task.payload["customer"], "paused": True})
        if response.status >= 300:  # The task stays first in its group.
            wait = response.getheader("Retry-After", "")
            raise coordd.Retry(f"HTTP {response.status}", after=min(int(wait), 3600) if wait.isdecimal() else None)

    stop = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
    client.work(QUEUE, deliver, concurrency=16, stop=stop)


def main() -> None:
    with coordd.Client() as client:
        match sys.argv[1:]:
            case ["setup"]:
                setup(client)
            case ["send", customer, url, event] if customer:
                send(client, customer, url, event)
            case ["work"]:
                work(client)
            case _:
                sys.exit("usage: webhooks.py setup | send CUSTOMER URL JSON | work")


if __name__ == "__main__":
    main()
