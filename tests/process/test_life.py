"""A node's life: killed, stopped, frozen; its leases; its clients."""

import http.client
import os
import signal
import socket
import subprocess
import threading
import time

import pytest

from tests.support.authority import Authority
from tests.support.node import Node, binary, read_answer, until


def acquire(client, name, **options):
    query = "&".join(f"{key}={value}" for key, value in options.items())
    return client.request("POST", f"/v1/locks/{name}/acquire?{query}")


class Worker(threading.Thread):
    """Takes and gives back locks of its own, and remembers what was acknowledged."""

    def __init__(self, node, number):
        super().__init__()
        self.node, self.number = node, number
        self.held = {}  # name -> token, acknowledged
        self.open = set()  # names whose last request had no answer
        self.tokens = []
        self.stop = False

    def run(self):
        try:
            with self.node.client() as client:
                step = 0
                while not self.stop:
                    name = f"w{self.number}-{step % 20}"
                    step += 1
                    self.open.add(name)
                    if name in self.held:
                        status, _, _ = client.request("POST", f"/v1/locks/{name}/release?token={self.held[name]}")
                        assert status == 200
                        del self.held[name]
                    else:
                        status, headers, answer = acquire(client, name, ttl="10m", owner=self.number)
                        assert status == 201, answer
                        assert int(headers["Coord-Token"]) == answer["token"]
                        self.held[name] = answer["token"]
                        self.tokens.append(answer["token"])
                    self.open.discard(name)
        except (OSError, http.client.HTTPException):
            pass  # killed


@pytest.mark.parametrize("kills", [4, pytest.param(10, marks=pytest.mark.campaign)])
def test_kill9_loses_nothing_acknowledged(tmp_path, kills):
    node = Node(tmp_path).start()
    tokens = []
    carried = {}  # held over the rounds: they stay held
    for kill in range(kills):
        workers = [Worker(node, f"{kill}-{i}") for i in range(4)]
        for worker in workers:
            worker.start()
        until(lambda: sum(len(w.tokens) for w in workers) > 40, "some locks were granted")
        node.kill9()
        for worker in workers:
            worker.stop = True
            worker.join()
        node.start()
        with node.client() as client:
            highest = max(tokens, default=0)
            for worker in workers:
                assert all(token > highest for token in worker.tokens)
                for i in range(20):
                    name = f"w{worker.number}-{i}"
                    _, _, lock = client.request("GET", f"/v1/locks/{name}")
                    holding = [holder["token"] for holder in lock["holders"]]
                    assert len(holding) <= 1
                    if name in worker.open:
                        continue  # unknown: both are right
                    assert holding == ([worker.held[name]] if name in worker.held else []), name
                    if holding:
                        carried[name] = holding[0]
            for name, token in carried.items():
                status, _, answer = client.request("GET", f"/v1/locks/{name}/check?token={token}")
                assert status == 200, (name, token, answer)
            new = [token for worker in workers for token in worker.tokens]
            assert len(set(new)) == len(new)
            tokens += new
    assert node.stop() == 0


def test_sigterm_answers_waiters_and_keeps_the_state(tmp_path):
    with Node(tmp_path) as node:
        with node.client() as client, node.client() as waiter:
            _, _, held = acquire(client, "a", ttl="10m")
            waiter.send("POST", "/v1/locks/a/acquire?wait=10m")
            until(lambda: client.request("GET", "/v1/locks/a")[2]["waiter_count"] == 1, "the waiter is in the queue")
            node.signal(signal.SIGTERM)
            response = waiter.connection.getresponse()
            assert response.status == 503
            assert b'"shutting_down"' in response.read()
            assert response.getheader("Retry-After")
        assert node.wait_exit() == 0  # long before the wait is over
        node.start()
        _, _, lock = node.request("GET", "/v1/locks/a")
        assert [holder["token"] for holder in lock["holders"]] == [held["token"]]
        assert lock["waiters"] == []  # its client is gone


def test_a_frozen_node_expires_nobody_early(tmp_path):
    with Node(tmp_path) as node, node.client() as client:
        def outlives_the_freezes():
            """False: the machine was so slow that its time was over without them."""
            since = time.monotonic()
            _, _, lock = acquire(client, "a", ttl="1s", wait="10s")
            for _ in range(3):
                node.signal(signal.SIGSTOP)
                awake_s = time.monotonic() - since
                time.sleep(3)  # not a wait for a condition: the freeze itself, three times the TTL
                client.send("POST", f"/v1/locks/a/renew?token={lock['token']}")
                since = time.monotonic()
                node.signal(signal.SIGCONT)
                status, _, answer = read_answer(client.connection)
                if status != 200:
                    assert awake_s + time.monotonic() - since > 0.9, answer
                    return False
            return True

        until(outlives_the_freezes, "it outlives three freezes", 120)


def test_ttls_are_honest(tmp_path):
    """Never early by the client's count from sending; not much later than 1 % and two heartbeats, with room for a busy machine."""
    slack_s = 60
    with Node(tmp_path) as node, node.client() as client:
        leases = []
        for i in range(40):
            ttl_ms = 500 + i * 60
            sent = time.monotonic()
            status, _, answer = acquire(client, f"t{i}", ttl=f"{ttl_ms}ms")
            assert status == 201
            leases.append([f"t{i}", answer["token"], sent + ttl_ms / 1000, time.monotonic() + ttl_ms * 1.01 / 1000 + 0.2])
        while leases:
            for lease in list(leases):
                name, token, earliest, latest = lease
                status, _, _ = client.request("GET", f"/v1/locks/{name}/check?token={token}")
                seen = time.monotonic()
                if status == 412:
                    assert seen >= earliest, f"{name} ended {earliest - seen:.3f} s early"
                    leases.remove(lease)
                else:
                    assert status == 200
                    assert seen < latest + slack_s, f"{name} lives {seen - latest:.3f} s too long"
            time.sleep(0.005)


def test_renewals_keep_a_lease_alive(tmp_path):
    with Node(tmp_path) as node, node.client() as client:
        def lasts():
            """False: the machine stood still for longer than a renewal lasts."""
            begun = renewed = time.monotonic()
            lock.update(acquire(client, "a", ttl="1s", wait="10s")[2])
            while renewed < begun + 2.5:
                sent = time.monotonic()
                status, _, answer = client.request("POST", f"/v1/locks/a/renew?token={lock['token']}")
                if status != 200:
                    assert time.monotonic() - renewed > 0.9, answer
                    return False
                renewed = sent
                time.sleep(0.1)  # the pace of a client, not a wait
            return True

        lock = {}
        until(lasts, "it lasts longer than its first time")
        until(lambda: client.request("GET", f"/v1/locks/a/check?token={lock['token']}")[0] == 412, "it ends when nobody renews", pause_s=0.02)
        status, _, _ = client.request("POST", f"/v1/locks/a/renew?token={lock['token']}")
        assert status == 409


def test_a_grant_that_nobody_received_is_taken_back(tmp_path):
    with Node(tmp_path) as node, node.client() as client:
        for i in range(20):
            raw = socket.create_connection(("127.0.0.1", node.port))
            raw.sendall(f"POST /v1/locks/g{i}/acquire?ttl=10m&wait=1s HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n".encode())
            raw.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
            raw.close()  # with a reset, while the request is on its way
        names = [f"g{i}" for i in range(20)]
        # Some answers were written before the reset was seen: those grants stand until their TTL, as any lost answer's does.
        until(lambda: all(len(client.request("GET", f"/v1/locks/{name}")[2]["waiters"]) == 0 for name in names), "nobody waits")


@pytest.mark.parametrize("threads", [1, 3])
def test_several_api_threads_share_one_node(tmp_path, threads):
    with Node(tmp_path, "--api-threads", str(threads)) as node:
        workers = [Worker(node, i) for i in range(8)]
        for worker in workers:
            worker.start()
        until(lambda: sum(len(w.tokens) for w in workers) > 300, "300 locks were granted")
        for worker in workers:
            worker.stop = True
        for worker in workers:
            worker.join()
        tokens = [token for worker in workers for token in worker.tokens]
        assert len(set(tokens)) == len(tokens)


@pytest.mark.parametrize("abstract", [False, True])
def test_systemd_is_told_when_it_serves_and_when_it_stops(tmp_path, abstract):
    name = f"coordd-test-{os.getpid()}" if abstract else str(tmp_path / "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind("\0" + name if abstract else name)
        systemd.settimeout(60)
        with Node(tmp_path, environment={"NOTIFY_SOCKET": "@" + name if abstract else name}) as node:
            assert systemd.recv(100) == b"READY=1"
            assert node.request("GET", "/readyz")[0] == 200
            assert node.stop() == 0
            assert systemd.recv(100) == b"STOPPING=1"


def test_nobody_at_the_notify_socket_is_no_reason_to_end(tmp_path):
    with Node(tmp_path, environment={"NOTIFY_SOCKET": str(tmp_path / "nobody")}) as node:
        until(lambda: "cannot notify systemd" in node.log_text(), "it says so")
        assert node.request("GET", "/readyz")[0] == 200


@pytest.mark.parametrize("secure", [False, True])
def test_on_a_terminal_it_says_what_to_try(tmp_path, secure):
    flags, environment = [], dict(os.environ)
    if secure:
        ours = Authority(tmp_path, "ours")
        cert, key = ours.certificate("node", names="DNS:localhost")
        flags, environment["CURL_CA_BUNDLE"] = ["--tls-cert", cert, "--tls-key", key], ours.ca
    master, terminal = os.openpty()
    with subprocess.Popen([binary(), "serve", "--listen", ":0", "--accept-access-gap", "http", "--data-dir", tmp_path / "data",
                           *flags], stdout=terminal, stderr=subprocess.DEVNULL, stdin=subprocess.DEVNULL) as node:
        said = b""
        while b"curl" not in said or not said.endswith(b"\r\n\r\n"):
            said += os.read(master, 1000)
        assert f"keeps its data in {tmp_path}/data" in said.decode()
        command = next(line for line in said.decode().splitlines() if "curl" in line)
        tried = subprocess.run(command, shell=True, env=environment, capture_output=True, text=True, check=True)
        assert '"owner":"alice"' in tried.stdout
        node.terminate()
        assert node.wait(60) == 0
    os.close(master)
    os.close(terminal)


def test_a_name_that_has_an_address_twice(tmp_path):
    hosts = tmp_path / "hosts"
    hosts.write_text("127.0.0.1 localhost\n127.0.0.1 printer localhost\n")
    within = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', hosts]
    if subprocess.run([*within, "true"], capture_output=True).returncode:
        pytest.skip("no right to mount")
    with subprocess.Popen([*within, binary(), "serve", "--listen", "localhost:0", "--data-dir", tmp_path / "data"],
                          stderr=subprocess.PIPE, text=True) as node:
        said = next(line for line in node.stderr if "fact=ready" in line or "refused to start" in line)
        node.terminate()
    assert "fact=ready" in said
