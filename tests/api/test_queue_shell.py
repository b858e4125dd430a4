"""Queues for those who have sh and curl: plain text, headers, the lines of the guide."""

import http.server
import itertools
import re
import subprocess
import threading
from pathlib import Path

import pytest

numbers = itertools.count(1)
PLAIN = {"Accept": "text/plain"}


@pytest.fixture
def q():
    return f"/v1/queues/s{next(numbers)}"


def plain(client, method, path, body=None):
    status, headers, text = client.request(method, path, body, PLAIN)
    assert status < 300 and headers["Content-Type"] == "text/plain; charset=utf-8", (status, text)
    return headers, text


def test_a_claim_is_a_line_a_task(client, q):
    client.request("POST", f"{q}/tasks", [{"payload": "data/a b.txt"}, {"payload": {"n": [1, "x y"]}}, {"payload": "two\nlines"}, {}])
    headers, text = plain(client, "POST", f"{q}/claim?worker=w&max=9")
    lines = [line.split(" ", 2) for line in text.split("\n")]
    assert lines.pop() == [""] and [line[2] for line in lines] == ["data/a b.txt", '{"n":[1,"x y"]}', '"two\\nlines"', "-"]
    assert headers["Coord-Id"] == lines[0][0] and headers["Coord-Token"] == lines[0][1] and headers["Coord-Lease"]
    headers, text = plain(client, "POST", f"{q}/claim?worker=w")
    assert text == "" and headers["Content-Length"] == "0" and "Coord-Id" not in headers and "Coord-Token" not in headers


def test_a_payload_is_plain_however_it_was_written(client, q):
    client.request("POST", f"{q}/tasks", b'[{"payload": "caf\\u00e9\\/a"}, {"payload": {"n": [1, 2.50]}}]')
    _, text = plain(client, "POST", f"{q}/claim?max=9")
    assert [line.split(" ", 2)[2] for line in text.splitlines()] == ["caf\u00e9/a", '{"n":[1,2.50]}']


def test_an_enqueue_is_an_id(client, q):
    headers, text = plain(client, "POST", f"{q}/tasks?payload=1")
    assert re.fullmatch(r"\d+\n", text) and headers["Coord-Id"] == text.strip()
    _, text = plain(client, "POST", f"{q}/tasks", [{}, {}, {}])
    assert re.fullmatch(r"(\d+\n){3}", text)


def test_a_task_is_its_state_and_result(client, q):
    made = plain(client, "POST", f"{q}/tasks", {})[1].strip()
    assert plain(client, "GET", f"{q}/tasks/{made}")[1] == "ready -\n"
    _, token, _ = plain(client, "POST", f"{q}/claim")[1].split()
    assert re.fullmatch(r"\d+ false\n", plain(client, "POST", f"{q}/tasks/{made}/extend?token={token}")[1])
    assert plain(client, "POST", f"{q}/tasks/{made}/complete?token={token}&result=all+well")[1] == "done\n"
    assert plain(client, "GET", f"{q}/tasks/{made}?wait=10m")[1] == "done all well\n"
    assert plain(client, "GET", f"{q}/tasks?state=done")[1] == f"{made} done\n"
    assert plain(client, "GET", q)[1] == "0 0 0 0 1 0\n", "scheduled blocked ready claimed done dead"


def test_next_in_lines(client, q):
    client.request("POST", f"{q}/tasks", [{"payload": n} for n in range(2)])
    _, text = plain(client, "POST", f"{q}/claim")
    made, token, _ = text.split()
    _, text = plain(client, "POST", f"{q}/next", {"done": [{"id": made, "token": int(token)}], "claim": {"max": 5}})
    assert text.endswith(" 1\n") and text.count("\n") == 1


def test_what_has_no_line(client, q):
    status, _, problem = client.request("GET", "/v1/queues", headers=PLAIN)
    assert (status, problem["code"]) == (406, "not_acceptable")
    status, headers, problem = client.request("POST", f"{q}/tasks/1/complete?token=1", headers=PLAIN)
    assert (status, problem["code"]) == (404, "task_not_found") and headers["Content-Type"] == "application/problem+json"


class TooLate(http.server.BaseHTTPRequestHandler):
    """A node that was not reached until the first claim was over."""

    def do_POST(self):
        key = self.headers["Idempotency-Key"]
        self.server.keys.append(key)
        self.send_response(410 if key == self.server.keys[0] else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


def test_the_worker_of_the_guide_asks_anew_when_its_claim_is_over(tmp_path):
    page = (Path(__file__).resolve().parents[2] / "deploy/examples/shell-worker/README.md").read_text()
    worker = tmp_path / "worker.sh"
    worker.write_text(re.search(r"(?ms)^cat >worker.sh <<'END'\n(.*?)^END$", page)[1])
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), TooLate) as server:
        server.keys = []
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        try:
            subprocess.run(["sh", worker, f"http://127.0.0.1:{server.server_port}", "1"], check=True, timeout=60)
        finally:
            server.shutdown()
            thread.join()
    assert len(server.keys) == 2
