"""The clients that must not suffer. Each kind runs as a separate process, so that the test's own load cannot delay it.

    python3 -m tests.cluster.largest.bystanders KIND JSON

The process writes one line of JSON for each line that it reads, and exits at the end of its input.
"""

import http.client
import json
import os
import socket
import sys
import threading
import time
from pathlib import Path

TTL_S = 3
RENEWAL_PAUSE_S, SAMPLE_PAUSE_S, REOPEN_PAUSE_S = 0.02, 0.01, 0.5


def spawn(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def cpu_s(pid):
    """Returns the processor time of all threads of a process. The expression is the clock ID of clock_getcpuclockid(3)."""
    try:
        return time.clock_gettime(~pid << 3 | 2)
    except OSError:
        return 0.0


def heap_bytes(pid):
    try:
        return int(Path(f"/proc/{pid}/status").read_text().partition("RssAnon:")[2].split()[0]) * 1024
    except (OSError, IndexError):
        return 0


class Holders:
    """Holds one lock through each node, and samples the memory of the nodes."""

    def __init__(self, nodes):
        self.pids, self.changed = [node["pid"] for node in nodes], threading.Condition()
        self.renewed = {node["port"]: 0.0 for node in nodes}  # when the latest successful renewal was sent
        self.figures = self.no_figures()
        for port in self.renewed:
            spawn(self.hold, port)
        spawn(self.sample)

    def no_figures(self):
        heap = max(map(heap_bytes, self.pids))
        return {"heap_before": heap, "heap": heap, "stall": 0.0, "cpu_stall": 0.0, "term": 0, "lost": ""}

    def note(self, **figures):
        with self.changed:
            self.figures |= {name: max(value, self.figures[name]) for name, value in figures.items()}

    def sample(self):
        while True:
            self.note(heap=max(map(heap_bytes, self.pids)))
            time.sleep(SAMPLE_PAUSE_S)

    def post(self, connection, path):
        try:
            connection.request("POST", path, b"")
            response = connection.getresponse()
            self.note(term=int(response.getheader("Coord-Term") or 0))
            return response.status, json.loads(response.read())
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            return 503, {"code": repr(error)}

    def hold(self, port):
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        while True:
            name, sent = f"/v1/locks/bystander-{port}-{time.monotonic_ns()}", time.monotonic()
            status, grant = self.post(connection, f"{name}/acquire?ttl={TTL_S}s")
            if status == 201:
                self.note(lost=self.renew(connection, f"{name}/renew?token={grant['token']}", sent))
            time.sleep(RENEWAL_PAUSE_S)

    def renew(self, connection, path, valid_from):
        """Renews until the lock is lost, and returns the reason. A stall lasts from the first attempt to the success."""
        while True:
            began, cpu_before, status, failure = time.monotonic(), list(map(cpu_s, self.pids)), 503, None
            while status >= 500 or status == 429:
                sent = time.monotonic()
                status, response = self.post(connection, path)
                now, failure = time.monotonic(), response.get("code", failure)
                self.note(stall=now - began, cpu_stall=max(cpu_s(pid) - cpu for pid, cpu in zip(self.pids, cpu_before)))
                if now - valid_from >= TTL_S:
                    return f"no renewal succeeded for {now - valid_from:.1f} s (last error: {failure})"
                time.sleep(0 if status == 200 else RENEWAL_PAUSE_S)
            if status != 200:
                return f"a renewal failed with {failure}"
            with self.changed:
                valid_from = self.renewed[connection.port] = sent
                self.changed.notify_all()
            time.sleep(RENEWAL_PAUSE_S)

    def report(self):
        """Waits for a new renewal through every node, and returns the figures since the previous report."""
        asked = time.monotonic()
        with self.changed:
            if not self.changed.wait_for(lambda: min(self.renewed.values()) > asked, 5 * TTL_S):
                self.note(lost=f"no renewal succeeded for {5 * TTL_S} s")
            figures, self.figures = self.figures, self.no_figures()
        return figures


class Watchers:
    """Keeps watches of everything and long polls of every list open on each node, and reopens those that end."""

    def __init__(self, nodes, lists):
        self.received = {"watch": 0, "etcd watch": 0, "long poll": 0}
        all_keys = json.dumps({"create_request": {"key": "AA==", "range_end": "AA==", "prev_kv": True}})
        self.unread = []
        for node in nodes:
            spawn(self.watch, "watch", node["port"], "GET /v1/watch", "")
            spawn(self.watch, "etcd watch", node["etcd_port"], "POST /v3/watch", all_keys)
            self.unread += [self.open(node["port"], "GET /v1/watch", ""),
                            self.open(node["etcd_port"], "POST /v3/watch", all_keys)]
            for path in lists:
                spawn(self.poll, node["port"], path)

    def open(self, port, line, body):
        connection = socket.create_connection(("127.0.0.1", port))
        head = f"{line} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n"
        connection.sendall((head + body).encode())
        return connection

    def watch(self, kind, *request):
        buffer = bytearray(1 << 20)
        while True:
            try:
                with self.open(*request) as connection:
                    accepted = connection.recv(12, socket.MSG_WAITALL).endswith(b"200")
                    while size := connection.recv_into(buffer):
                        self.received[kind] += size * accepted
                        if buffer.find(b'"canceled":true', 0, min(size, 1000)) >= 0:
                            break
            except OSError:
                pass
            time.sleep(REOPEN_PAUSE_S)

    def poll(self, port, path):
        connection, query = http.client.HTTPConnection("127.0.0.1", port), ""
        while True:
            try:
                connection.request("GET", f"{path}?limit=1{query}")
                response = connection.getresponse()
                size = len(response.read())
                if response.status == 200:
                    self.received["long poll"] += size
                    query = f"&wait=1m&since={response.getheader('Coord-Revision')}"
            except (OSError, http.client.HTTPException):
                connection.close()
            time.sleep(REOPEN_PAUSE_S)

    def report(self):
        return self.received


def main():
    bystander = {"holders": Holders, "watchers": Watchers}[sys.argv[1]](**json.loads(sys.argv[2]))
    for _ in sys.stdin:
        print(json.dumps(bystander.report()), flush=True)
    os._exit(0)


if __name__ == "__main__":
    main()
