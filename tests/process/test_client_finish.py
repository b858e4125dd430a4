"""The commands that wrap another command report it when the cluster rejects their last request."""

import http.server
import json
import threading
import time

import pytest

from tests.support.client import ended
from tests.support.node import Client


class Rejecting(http.server.BaseHTTPRequestHandler):
    """Forwards requests to a node, except those for which `server.reject` returns a status."""

    def respond(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status = self.server.reject(f"{self.command} {self.path}")
        data = json.dumps({"detail": "rejected by the test"}).encode()
        if not status:
            with Client(self.server.node.port) as node:
                node.send(self.command, self.path, body, dict(self.headers))
                response = node.connection.getresponse()
                status, data = response.status, response.read()
        self.send_response(status)
        self.send_header("Coord-Node", "n1")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_POST = do_PUT = do_DELETE = respond

    def log_message(self, *_):
        pass


@pytest.fixture
def wrap(node, client):
    """Runs a wrapper around `true` through the proxy, and returns its exit code and standard error."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Rejecting) as server:
        server.node = node
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()

        def start(command, reject):
            server.reject = reject
            return ended(client(*command.split(), "--endpoints", f"http://127.0.0.1:{server.server_port}", "--", "true"))[::2]

        yield start
        server.shutdown()


def test_once_fails_when_its_completion_is_rejected(wrap):
    for status in (302, 403, 409, 500, 507):
        code, said = wrap(f"once job-{status}", lambda request, status=status: "/complete" in request and status)
        assert code == 121 and "may not be recorded as done" in said, status


@pytest.mark.timing
def test_once_retries_its_completion_for_longer_than_the_ttl(node, wrap):
    """The test renews the lease meanwhile, because no lease expires in a cluster without a leader either."""
    attempts = []

    def reject(request):
        if "/complete" not in request:
            return None
        attempts.append(time.monotonic())
        node.request("POST", f"/v1/leases/{node.request('GET', '/v1/leases')[2]['leases'][0]['lease']}/renew")
        return attempts[-1] < attempts[0] + 2.5 and 503

    assert wrap("once job --ttl 2s", reject) == (0, "")
    assert node.request("GET", "/v1/once/job")[2]["state"] == "done"


def test_the_other_wrappers_report_a_rejection_and_keep_the_exit_code(node, wrap):
    node.request("POST", "/v1/queues/jobs/tasks", {"payload": 1})
    for command, last, status in [("lock a", "/release", 500), ("lock b", "/release", 409), ("elect a", "/resign", 500),
                                  ("member web a", "DELETE", 500), ("work jobs --tasks 1", "/complete", 500)]:
        code, said = wrap(command, lambda request, last=last, status=status: last in request and status)
        assert code == 0 and "rejected by the test" in said, command


def test_a_release_without_a_definite_response_is_reported_as_uncertain(node, wrap):
    def release_and_fail(request):
        if "/release" not in request:
            return None
        node.request(*request.split())
        return 500

    code, said = wrap("lock a", release_and_fail)
    assert not node.request("GET", "/v1/locks/a")[2]["holders"]
    assert code == 0 and "the lock a may remain held until its lease expires" in said
