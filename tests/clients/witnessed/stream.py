"""Holds a lock with a hold stream, by the rules of api/guide/reference/lock.md. The arguments are the nodes' addresses.

When its node shuts down, it takes all the time to stop that the last keepalive has promised."""

import contextlib
import http.client
import itertools
import json
import math
import os
import queue
import sys
import threading
import time
from typing import Any

STEP_S, WAIT_S = 0.25, 3
ENDS = {"released", "broken", "transferred", "expired", "client_gone", "max_hold", "lost", "end", "closed"}


def read_events(response: http.client.HTTPResponse, events: "queue.Queue[tuple[float, Any]]") -> None:
    with contextlib.suppress(OSError, http.client.HTTPException):
        for line in response:
            if line.startswith(b"data:"):
                events.put((time.monotonic(), json.loads(line[5:])))
    events.put((time.monotonic(), {"type": "closed"}))


def work(response: http.client.HTTPResponse, written: float) -> None:
    events: queue.Queue[tuple[float, Any]] = queue.Queue()
    threading.Thread(target=read_events, args=(response, events), daemon=True).start()
    token, previous_ms, deadline, ending = 0, 0, math.inf, False
    while True:
        while not ending and (deadline == math.inf or not events.empty()):
            arrived, event = events.get()
            if event["type"] == "held":
                token = event["data"]["token"]
            elif event["type"] == "keepalive" and arrived < deadline:
                written = min(arrived, written + 1.001 * (event["elapsed_ms"] - previous_ms) / 1000)
                previous_ms, deadline = event["elapsed_ms"], written + event["expires_in_ms"] / 1000
            elif event["type"] == "end" and deadline < math.inf:
                ending = True
            elif event["type"] in ENDS or event["type"] == "keepalive":
                return
        if time.monotonic() + 1 > deadline:  # A step may take a second on a busy machine.
            return
        with open(os.environ["STEPS"], "a") as steps:
            steps.write(f"{os.environ['PROGRAM']} {token}\n")
        time.sleep(STEP_S)


def main() -> None:
    for host in itertools.cycle(sys.argv[1:]):
        connection, sent = http.client.HTTPConnection(host, timeout=WAIT_S + 2), time.monotonic()
        with contextlib.suppress(OSError, http.client.HTTPException):
            connection.request("POST", f"/v1/locks/{os.environ['CONTEST']}/hold?wait={WAIT_S}s")
            if (response := connection.getresponse()).status == 200:
                work(response, sent)
                os._exit(0)  # This closes the stream, although a thread is reading it.
        connection.close()
        time.sleep(0.1)


if __name__ == "__main__":
    main()
