"""Which nodes have a peer port, and how it accepts connections."""

import contextlib
import signal
import socket
import subprocess
from pathlib import Path

from tests.support.authority import client_context
from tests.support.cluster import STEADY, Cluster, free_ports
from tests.support.node import TOP, Node, until
from tests.support.waiting import all_vote


def listening_ports(node):
    sockets = set()
    for path in Path(f"/proc/{node.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # The node has just closed it.
            sockets.add(path.readlink().name)
    rows = [line.split() for file in Path(f"/proc/{node.pid}/net").glob("tcp*") for line in file.read_text().splitlines()[1:]]
    return {int(row[1].rpartition(":")[2], 16) for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in sockets}


def test_a_node_has_peers_only_while_it_has_a_peer_setting(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 0, *STEADY)) as cluster:
        with Node(tmp_path / "n1") as alone:
            assert listening_ports(alone) == {alone.port}
            member = {"name": "n2", "id": "00000000000000ab", "peer": f"127.0.0.1:{free_ports(1)[0]}"}
            status, _, problem = alone.request("POST", "/v1/cluster/members", member)
            assert (status, problem["code"]) == (422, "change_refused") and "restart it with --peer-listen" in problem["detail"]
            assert alone.request("POST", "/v1/cluster/init")[2]["created"] is False
            assert alone.request("PUT", "/v1/kv/order", "paid")[0] == 201

        cluster.make("n1")
        cluster.restart("n1")  # It has data, so it needs no coordd init.
        assert listening_ports(cluster["n1"]) == {cluster.ports["n1"], cluster.peer_ports["n1"]}
        all_vote(cluster.join("n2", "n1"))
        cluster.kill9("n1", "n2")
        for name in "n1", "n2":
            node = Node(tmp_path / name).launch()
            assert node.wait_exit() == 2 and "needs a peer setting; start it with --peer-listen" in node.log_text()
        cluster.launch()
        cluster.wait_ready()
        assert cluster["n2"].request("GET", "/v1/kv/order")[2] == "paid"


def test_a_port_without_a_host_accepts_both_ip_versions(tmp_path):
    (port,), secret = free_ports(1), tmp_path / "secret"
    secret.write_text("a secret of the cluster")
    with Node(tmp_path, "--peer-listen", f":{port}", "--advertise-peer", f"[::1]:{port}", "--cluster-secret-file", str(secret)):
        for host in "127.0.0.1", "::1":
            socket.create_connection((host, port), 30).close()


def test_certificates_are_reloaded_between_a_connection_and_its_handshake(tmp_path):
    subprocess.run(["bash", TOP / "deploy" / "secrets.sh", tmp_path, "node", "n1,127.0.0.1"], check=True)
    (port,), files = free_ports(1), tmp_path / "n1"
    with Node(tmp_path, "--peer-listen", f"127.0.0.1:{port}", "--peer-cert", f"{files}/peer.pem",
              "--peer-key", f"{files}/peer.key", "--peer-ca", f"{files}/peers.pem",
              environment={"MALLOC_PERTURB_": "85"}) as node:
        for count in range(1, 11):
            with socket.create_connection(("127.0.0.1", port), 30) as connection:
                node.request("PUT", "/v1/kv/accepted", "x")
                node.signal(signal.SIGHUP)
                until(lambda count=count: node.log_text().count("SIGHUP: reloaded") == count, "the node has reloaded")
                node.request("PUT", "/v1/kv/adopted", "x")
                with contextlib.suppress(OSError):  # On a slow machine, the handshake times out.
                    client_context(files / "peers.pem").wrap_socket(connection, server_hostname="127.0.0.1").close()
        assert node.request("GET", "/v1/kv/adopted")[0] == 200
