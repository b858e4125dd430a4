"""A script can trust the exit code of a command, whatever responds at the endpoint."""

import http.server
import os
import pty
import signal
import socket
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from tests.support.client import ended, holders
from tests.support.fake_servers import Scripted, from_node, need_namespaces
from tests.support.node import Node, binary, until

PAGE = (200, {"Content-Type": "text/html"}, b"<html>Please sign in</html>")


@pytest.fixture
def mock(node):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Scripted) as server:
        server.node, server.seen, server.respond = node, [], lambda _: PAGE
        server.address = f"127.0.0.1:{server.server_port}"
        server.option = f"--endpoints=http://{server.address}"
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield server
        server.shutdown()


def test_a_web_page_fails_every_command_after_one_request(client, mock):
    queries = ["get k", "put k v", "delete k", "list", "watch", "locks", "status", "doctor", "events", "top", "backup file",
               "call lock.acquire job", "call lock.hold job"]
    wrappers = ["lock job --wait 1h", "elect job", "once job", "work jobs", "member web n1"]
    for command, code in [("health", 1)] + [(each, 3) for each in queries] + [(each, 125) for each in wrappers]:
        mock.seen.clear()
        result = ended(client(*command.split(), mock.option, *(["--", "echo", "ran"] if code == 125 else [])))
        assert result[:2] == (code, "") and "is not a coordd node" in result[2] and len(mock.seen) == 1, (command, result)


def test_a_foreign_response_is_followed_by_the_next_endpoint(node, client, mock):
    for response in PAGE, (302, {"Location": "/login"}, b""), (404, {}, b'{"code":"key_not_found"}'):
        mock.respond = lambda _, response=response: response
        assert ended(client("get", "k", mock.option))[0] == 3
        assert ended(client("put", "k", "v", mock.option, "--endpoints", f"127.0.0.1:{node.port}")) == (0, "", "")


def test_the_errors_of_a_proxy_are_an_outage(node, client, mock):
    """After the first contact, that includes a 404. Taken as the node's, it would leave the lock held."""
    statuses = {"leases": [502, 503, 504], "release": [404, 200]}

    def respond(path):
        left = statuses.get(path.split("?")[0].rsplit("/", 1)[1])
        return (left.pop(), {}, b"proxy") if left else None

    mock.respond = respond
    assert ended(client("lock", "job", "--ttl", "1h", mock.option, "--", "true")) == (0, "", "")
    assert not holders(node) and not any(statuses.values())


def test_retry_after_delays_only_the_endpoint_that_sent_it(client, mock):
    responses = [from_node(200, {}), from_node(429, {"code": "too_many_requests"}, **{"Retry-After": 1})]
    mock.respond = lambda _: responses.pop()
    assert ended(client("put", "k", "v", mock.option, "--endpoints", "http://127.0.0.1:1"))[0] == 0
    assert mock.seen[1][0] - mock.seen[0][0] > 0.99


def test_an_interrupted_stream_is_reopened_with_backoff(client, mock):
    mock.respond = lambda _: (200, {"Coord-Node": "n1"}, b"")
    for command in "locks", "watch":
        mock.seen.clear()
        process = client(command, mock.option)
        until(lambda: len(mock.seen) >= 4, "it has reconnected three times")
        process.kill()
        process.wait()
        assert mock.seen[3][0] - mock.seen[0][0] > 0.69


def test_exit_codes_tell_no_from_denied_and_from_failure(client, tmp_path):
    (tmp_path / "secured").mkdir()
    (tmp_path / "admin").write_text("a" * 44)
    with Node(tmp_path / "secured", "--admin-token-file", str(tmp_path / "admin")) as node:
        url = f"http://127.0.0.1:{node.port}"

        def run(command, token, endpoint=url):
            return ended(client(*command.split(), "--endpoints", endpoint, environment={"COORDD_ACCESS_TOKEN": token}))

        assert "--token-file" in run("get k", "")[2]
        assert run('call policy.put app rules:=[{"path":"/kv/*","may":["read"]}]', "a" * 44)[0] == 0
        token = run("call token.create name=app policies=app --field token", "a" * 44)[1].strip()
        for command, code in ("get k", 1), ("get k --at x", 2), ("put k v", 4), ("backup file", 4), ("call lock.get job", 4):
            assert run(command, token)[0] == code, command
        assert run("get k", "revoked")[0] == 4
        code, _, error = run("get k", token, f"{url}/v1")
        assert code == 3 and "does not end with /v1" in error


def test_top_reports_a_list_that_failed(client, mock):
    bookmark = (200, {"Coord-Node": "n1"}, b'{"type":"bookmark"}\n')
    denial = from_node(403, {"code": "forbidden", "detail": "not allowed"})
    mock.respond = lambda path: denial if "locks" in path else bookmark if "watch" in path else None
    code, out, error = ended(client("top", mock.option))
    assert code == 4 and "NODE" in out and "cannot list the locks: not allowed" in error


@pytest.mark.parametrize(("leader", "me", "off"), [
    (None, from_node(200, {"access_control": False}), False), ("n1", from_node(503, {"code": "no_quorum"}), False),
    ("n1", from_node(200, {"access_control": True}), False), ("n1", None, True)],
    ids=["no leader", "no quorum", "outdated status", "confirmed"])
def test_status_reports_open_access_only_if_the_leader_confirms_it(client, mock, leader, me, off):
    status = from_node(200, {"leader": leader, "access_control": False, "members": []})
    mock.respond = lambda path: status if path == "/v1/cluster" else me
    assert ("access control is off" in ended(client("status", mock.option))[1]) == off


def test_a_password_in_an_endpoint_is_sent_but_never_printed(client, mock):
    for arguments in (["--endpoints", f"http://ann:s3cret@{mock.address}"], ["--endpoints", "ann:s3cret@127.0.0.1:1"],
                      ["--endpoints", "ftp://ann:s3cret@127.0.0.1:1"], ["http://ann:s3cret@127.0.0.1:1"]):
        code, _, error = ended(client("get", "k", *arguments))
        assert code in (2, 3) and "127.0.0.1" in error and "s3cret" not in error, error
    assert mock.seen[0][2]["Authorization"].startswith("Basic ")


def test_a_token_is_not_sent_without_tls_if_tls_was_requested(client, mock):
    def get(*options):
        return ended(client("get", "k", *options, environment={"COORDD_ACCESS_TOKEN": "secret"}))

    code, _, error = get("--endpoints", mock.address, "--endpoints", "https://127.0.0.1:1")
    assert code == 3 and "does not use TLS" in error, error
    code, _, error = get("--endpoints", mock.address, "--ca", "missing")
    assert code == 3 and "cannot read --ca missing" in error, error
    # 0.0.0.0 reaches this machine, but is not a loopback address.
    code, _, error = get("--endpoints", f"http://0.0.0.0:{mock.server_port}", "--ca", "ca")
    assert code == 3 and "without TLS" in error, error
    assert not mock.seen


def test_a_token_from_a_pipe_is_read_once_and_reaches_nested_commands(client, mock, tmp_path):
    mock.respond = lambda _: None
    os.mkfifo(tmp_path / "fifo")
    for source in "fifo", "-":
        mock.seen.clear()
        process = client("lock", "job", mock.option, "--token-file", source, "--", binary(), "put", "k", "v",
                         stdin=subprocess.PIPE)
        if source == "fifo":
            (tmp_path / "fifo").write_text("secret\n")
        assert process.communicate("secret\n" if source == "-" else "", timeout=120) == ("", "") and process.returncode == 0
        assert {headers["Authorization"] for _, _, headers in mock.seen} == {"Bearer secret"}
        assert "/v1/kv/k" in [path for _, path, _ in mock.seen]
    assert "--token-file - is empty" in ended(client("get", "k", "--token-file", "-"))[2]


def test_a_backup_is_not_written_to_a_terminal(client):
    master, slave = pty.openpty()
    code, _, error = ended(client("backup", "-", stdout=slave))
    os.close(master)
    os.close(slave)
    assert code == 2 and "terminal" in error


@pytest.mark.parametrize("command", ["watch", "call lock.hold job", "get k"])
def test_process_1_exits_at_sigterm(client, mock, command):
    flags = ["-rpf", "--mount-proc", "--kill-child"]
    need_namespaces(*flags)
    mock.respond = lambda _: (503, {"Retry-After": 20}, b"")
    outer = client(*flags, binary(), *command.split(), mock.option, program="unshare")
    until(lambda: mock.seen, "it has sent a request")
    os.kill(int(Path(f"/proc/{outer.pid}/task/{outer.pid}/children").read_text()), signal.SIGTERM)
    assert ended(outer)[0] == 128 + signal.SIGTERM


# Brings up the loopback interface, and runs a command next to a name server that never responds.
SILENT_NAME_SERVER = """
import fcntl, socket, struct, subprocess, sys
SIOCSIFFLAGS, IFF_UP = 0x8914, 1
server = socket.socket(type=socket.SOCK_DGRAM)
fcntl.ioctl(server, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
server.bind(("127.0.0.1", 53))
sys.exit(subprocess.call(sys.argv[1:]))
"""
LOOKUP_HANGS = """
set -e
printf 'nameserver 127.0.0.1\\noptions timeout:30 attempts:5\\n' >resolv.conf
echo '127.0.0.1 n1.test' >hosts
mount --bind resolv.conf /etc/resolv.conf
mount --bind hosts /etc/hosts
"$COORDD" serve --data-dir private --listen 127.0.0.1:7411 --hosts n1.test 2>private.log &
trap 'kill $!; wait' EXIT
until "$COORDD" health --endpoints 127.0.0.1:7411 2>/dev/null; do kill -0 $!; sleep 0.1; done
"$COORDD" once job --ttl 12s --endpoints n1.test:7411 -- sh -c ': >hosts'
"$COORDD" call once.get job --field state --endpoints 127.0.0.1:7411
"""


def test_the_last_address_is_used_while_name_lookups_hang(client):
    """The command removes the node's name from the hosts file, so the completion needs the name server."""
    need_namespaces("-rnm")
    result = ended(client("-rnm", sys.executable, "-c", SILENT_NAME_SERVER, "sh", "-c", LOOKUP_HANGS, program="unshare"))
    assert result == (0, "done\n", "")


CONNECT_TIMES_OUT = """
import os, socket, subprocess, time
from pathlib import Path
subprocess.run("ip link set lo up && echo 127.0.0.1 n1.test >hosts && mount --bind hosts /etc/hosts", shell=True, check=True)
for setting in Path("/proc/sys/net/ipv4").glob("tcp_syn_*"):
    setting.write_text("1" if setting.name == "tcp_syn_retries" else "0")

def connecting():
    time.sleep(0.05)
    return [line.split()[1] for line in Path("/proc/net/tcp").read_text().splitlines() if line.split()[3] == "02"]

with socket.create_server(("127.0.0.1", 7411), backlog=0), socket.create_connection(("127.0.0.1", 7411)):
    job = subprocess.Popen([os.environ["COORDD"], "lock", "a", "--wait", "1m", "--endpoints", "n1.test:7411", "--", "true"])
    while not (first := connecting()) and job.poll() is None:
        pass
    while first and connecting() == first:
        pass
with subprocess.Popen([os.environ["COORDD"], "serve", "--listen", "127.0.0.1:7411", "--hosts", "n1.test"]) as node:
    print(job.wait())
    node.terminate()
"""


def test_the_only_address_of_a_name_is_tried_again_after_a_connection_timed_out(client):
    """In a private network, a full backlog makes the kernel give up on the first connection."""
    need_namespaces("-rnm")
    _, output, said = ended(client("-rnm", sys.executable, "-c", CONNECT_TIMES_OUT, program="unshare"))
    assert output == "0\n", said


def test_a_missing_socket_and_a_port_without_http_are_named(client):
    code, _, said = ended(client("get", "k", "--endpoints", "unix:missing"))
    assert code == 3 and "socket" in said and "port 80" not in said
    with socket.create_server(("127.0.0.1", 0)) as server:
        command = client("get", "k", "--endpoints", f"127.0.0.1:{server.getsockname()[1]}")
        server.settimeout(120)
        with server.accept()[0] as connection:
            connection.sendall(b"a binary protocol\n")
            code, _, said = ended(command)
    assert code == 3 and "peer port" in said


def test_a_worker_returns_the_task_of_a_claim_whose_response_was_truncated(client, mock, node):
    def truncate_first_claim(path):
        if "/claim" in path:
            mock.respond = lambda _: None
            return from_node(200, {"lease": node.request("POST", path)[2]["lease"], "response_truncated": True})

    mock.respond = truncate_first_claim
    assert node.request("POST", "/v1/queues/truncated/tasks", {"payload": "x"})[0] == 201
    ended(client("work", "truncated", "--tasks=1", "--wait=3s", mock.option, "--", "true"))
    assert node.request("GET", "/v1/queues/truncated")[2]["done"] == 1


def test_call_does_not_print_a_truncated_field_as_empty(client, mock):
    mock.respond = lambda _: from_node(200, {"succeeded": True, "response_truncated": True})
    assert ended(client("call", "txn", "--field=succeeded", mock.option))[:2] == (0, "true\n")
    code, printed, said = ended(client("call", "txn", "--field=results.0.status", mock.option))
    assert (code, printed) == (3, "") and "was executed" in said
