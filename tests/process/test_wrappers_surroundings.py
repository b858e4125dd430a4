"""What a worker's command can read, and how wrappers survive a deleted queue, an outage and one name for all nodes."""

import contextlib
import http.server
import signal
import sys
import threading

import pytest

from tests.support.client import alive, ended, pids
from tests.support.fake_servers import Scripted, from_node, need_namespaces
from tests.support.node import binary, until
from tests.support.wrappers import UNTIL_GO, enqueue, get


def test_the_task_file_has_the_whole_claim(node, client):
    """The file is read by a grandchild that inherits no descriptors."""
    first = enqueue(node, payload=2**70 + 1)
    second = enqueue(node, after=[first.rpartition("/")[2]], headers={"tenant": "a"})
    script = "import os, subprocess; subprocess.run(['cat', os.environ['COORD_TASK_FILE']])"
    assert ended(client("work", "jobs", "--tasks", 2, "--json", "--", sys.executable, "-Sc", script)) == (0, "", "")
    task = get(node, second)["result"]
    assert (task["headers"], task["attempt"], task["inputs"][0]["result"]["payload"]) == ({"tenant": "a"}, 1, 2**70 + 1)


def test_a_worker_outlives_its_queue(node, client):
    worker = client("work", "jobs", "--tasks", 1, "--", "true")
    until(lambda: get(node, "/v1/queues/jobs").get("waiting_claims"), "the worker waits")
    assert node.request("DELETE", "/v1/queues/jobs")[0] < 300
    task = enqueue(node)
    assert ended(worker)[0] == 0 and get(node, task)["state"] == "done"


def test_a_worker_stops_during_an_outage(node, client, tmp_path):
    task = enqueue(node)
    worker = client("work", "jobs", "--ttl", "10m", "--", "sh", "-c", UNTIL_GO)
    pids(tmp_path, 1)
    node.kill9()
    (tmp_path / "go").touch()
    until(lambda: not alive(pids(tmp_path, 1)[0]), "the command has finished")
    worker.terminate()
    assert worker.wait(60) == -signal.SIGTERM
    node.start()
    until(lambda: get(node, task).get("state") == "done", "the supervisor has reported the task")


def test_a_second_signal_stops_a_busy_worker_during_an_outage(node, client, tmp_path):
    enqueue(node)
    worker = client("work", "jobs", "--ttl", "10m", "--grace", "1h", "--", "sh", "-c", UNTIL_GO)
    pids(tmp_path, 1)
    node.kill9()
    worker.terminate()
    assert "waiting up to" in worker.stderr.readline()
    worker.terminate()
    assert worker.wait(60) == -signal.SIGTERM
    node.start()


class KeepsConnections(Scripted):
    protocol_version = "HTTP/1.1"

    def forward(self, body):
        self.headers.replace_header("Host", "localhost")
        return super().forward(body)


@pytest.mark.parametrize("frozen", [True, False])
def test_each_address_of_a_name_is_a_node(node, client, tmp_path, frozen):
    """The address that the wrapper uses first stops serving when the command has started."""
    need_namespaces("-rm")
    used, thawed, port = [], threading.Event(), 0

    def respond(address):
        used.append(address)
        if address != used[0] or not (tmp_path / "started").exists():
            return None
        thawed.wait(None if frozen else 0)
        return from_node(503, {"code": "no_leader", "retryable": True})

    with contextlib.ExitStack() as stack:
        for address in "127.0.0.2", "127.0.0.3":
            server = stack.enter_context(http.server.ThreadingHTTPServer((address, port), KeepsConnections))
            server.node, server.seen, server.respond, port = node, [], lambda _, at=address: respond(at), server.server_port
            threading.Thread(target=server.serve_forever, args=(0.01,)).start()
            stack.callback(server.shutdown)
        stack.callback(thawed.set)
        (tmp_path / "hosts").write_text("127.0.0.2 nodes.test\n127.0.0.3 nodes.test\n")
        wrapper = client("-rm", "sh", "-c", 'mount --bind hosts /etc/hosts && exec "$@"', "sh", binary(), "lock", "job",
                         "--ttl", "12s", "--endpoints", f"nodes.test:{port}", "--", "touch", "started", program="unshare")
        assert ended(wrapper) == (0, "", "")
    assert get(node, "/v1/locks/job")["history"][0]["reason"] == "released"
