"""Incidents that only one member observes, or that have passed, as every node diagnoses them."""

import signal
import subprocess
import time
from pathlib import Path
from typing import Any

from tests.support.cluster import STEADY, Cluster, free_ports
from tests.support.cluster_state import subjects
from tests.support.node import Client, Node, binary, until

OLD, NEW = "the-old-secret-value", "the-new-secret-value"


def ask(node: Node, method: str, path: str, token: str = OLD) -> Any:
    return node.request(method, path, None, {"Authorization": f"Bearer {token}"})


def wait_problem(node: Node, code: str, *expected: str | None, token: str = OLD) -> Any:
    def view() -> Any:
        status, _, body = ask(node, "GET", "/v1/cluster", token)
        return status == 200 and sorted(subjects(body, code), key=str) == list(expected) and body

    return until(view, f"{code}: {expected}", pause_s=0.1)


def mount(node: Node, value: str) -> None:
    """Swaps a symbolic link, as the kubelet does."""
    version = node.directory / f"version-{value}"
    version.mkdir(parents=True)
    (version / "secret").write_text(value)
    (node.directory / "next").symlink_to(version)
    (node.directory / "next").rename(node.directory / "mounted")


def secured(directory: Path, *flags: str) -> Cluster:
    cluster = Cluster(directory, 3, *flags, "--admin-token-file", "mounted/secret")
    for node in cluster.nodes.values():
        node.flags[node.flags.index("--cluster-secret-file") + 1] = "mounted/secret"
        mount(node, OLD)
    return cluster


def test_replaced_secrets_reach_the_nodes_one_by_one(tmp_path: Path) -> None:
    with secured(tmp_path, *STEADY) as cluster:
        mount(cluster["n1"], "t")
        wait_problem(cluster["n2"], "reload_failed", "n1", "n1")
        assert ask(cluster["n1"], "GET", "/v1/kv", "t")[0] == cluster["n1"].request("GET", "/v1/kv")[0] == 401
        mount(cluster["n1"], NEW)
        mount(cluster["n2"], NEW)
        view = wait_problem(cluster["n1"], "cluster_secret_differs", "n3", token=NEW)
        assert subjects(view, "admin_token_differs") == ["n3"] and not subjects(view, "reload_failed")
        cluster.stop("n3")
        cluster.restart("n3")  # It has only the old secret.
        assert ask(cluster["n1"], "GET", "/v1/kv")[0] == 200
        mount(cluster["n3"], NEW)
        view = wait_problem(cluster["n3"], "secret_rotating", "n1", "n1", "n2", "n2", "n3", "n3", token=NEW)
        assert not subjects(view, "cluster_secret_differs")
        cluster.stop("n3")
        cluster.restart("n3")  # It has only the new one.


def test_a_secured_node_shows_its_state_after_a_restart_without_a_quorum(tmp_path: Path) -> None:
    with secured(tmp_path) as cluster:
        for name in cluster.nodes:
            cluster.stop(name)
        node, (etcd_port,) = cluster["n1"], free_ports(1)
        node.flags += ["--etcd-listen", f"127.0.0.1:{etcd_port}"]
        cluster.launch("n1")
        until(lambda: cluster.ask("n1", "GET", "/livez")[0] == 200, "the node listens", pause_s=0.1)
        assert wait_problem(node, "member_down", "n2", "n3")["commit_index"]
        assert ask(node, "GET", "/v1/events?consistency=stale")[0] == 200
        assert "n2" in cluster.ask("n1", "GET", "/v1/kv", 60, headers={"Authorization": f"Bearer {OLD}"})[2]["detail"]
        wrong = {"Authorization": f"Bearer {NEW}"}
        for path, headers in ("/v1/cluster", {}), ("/v1/kv?consistency=stale", wrong), ("/v1/kv", {}), ("/v1/kv", wrong):
            status, _, body = cluster.ask("n1", "GET", path, timeout_s=60, headers=headers)
            assert status == 503 and "n2" not in str(body)
        with Client(etcd_port) as etcd:
            assert etcd.request("POST", "/v3/auth/authenticate", {"name": "root", "password": NEW})[0] == 503
            token = etcd.request("POST", "/v3/auth/authenticate", {"name": "root", "password": OLD})[2]["token"]
            assert len(etcd.request("POST", "/v3/cluster/member/list", {}, {"Authorization": token})[2]["members"]) == 3
            assert "n2" not in str(etcd.request("POST", "/v3/cluster/member/list", {})[2])


def test_doctor_fails_if_its_endpoints_are_separate_clusters(tmp_path: Path) -> None:
    with Node(tmp_path / "a") as one, Node(tmp_path / "b") as other:
        line = [binary(), "doctor", "--endpoints", f"http://127.0.0.1:{one.port},http://127.0.0.1:{other.port}"]
        done = subprocess.run(line, capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 1 and "different clusters" in done.stderr


def test_crashes_are_remembered_but_planned_restarts_are_not(tmp_path: Path) -> None:
    with Cluster(tmp_path, 3, *STEADY) as cluster:
        cluster.rolling_restart()
        for times in range(1, 4):
            cluster.kill9("n2")
            cluster.restart("n2")
            until(lambda times=times: f"power {times} time" in str(cluster.view("n1")), "the crash counts", pause_s=0.1)
        for node in cluster.nodes.values():
            assert not subjects(wait_problem(node, "member_crashing", "n2"), "member_crashed")


def test_all_nodes_name_a_missing_link_between_the_followers(tmp_path: Path) -> None:
    with Cluster(tmp_path, 3, *STEADY, proxied=True) as cluster:
        cluster.make_leader("n1")
        assert cluster.proxy
        cluster.proxy.both("n2", "n3", hold=True)
        for node in cluster.nodes.values():
            wait_problem(node, "link_down", "n2")
            until(lambda node=node: 'link_down",severity="warning"} 1' in ask(node, "GET", "/metrics")[2], "the metric",
                  pause_s=0.2)
        cluster.proxy.heal()
        wait_problem(cluster["n3"], "link_down")
        until(lambda: "reconnected to n3" in str(ask(cluster["n1"], "GET", "/v1/events?path=/cluster/links/n2")), "the event",
              pause_s=0.2)


def test_only_operators_learn_which_client_is_denied(tmp_path: Path) -> None:
    (tmp_path / "admin").write_text(OLD)
    with Node(tmp_path, "--admin-token-file", "admin", "--api-threads", "1") as node:
        node.request("PUT", "/v1/auth/policies/p", {"rules": [{"path": "/cluster", "may": ["read"]}]},
                     {"Authorization": f"Bearer {OLD}"})
        revoked, viewer = (ask(node, "POST", f"/v1/auth/tokens?name={name}&policies=p")[2]["token"]
                           for name in ("checkout", "viewer"))
        assert ask(node, "GET", "/v1/auth/me", revoked)[0] == 200
        ask(node, "DELETE", "/v1/auth/tokens/checkout")

        def is_reported() -> bool:
            assert ask(node, "GET", "/v1/kv/a", revoked)[0] == node.request("GET", "/v1/kv/a")[0] == 401
            assert ask(node, "GET", "/v1/kv/a", viewer)[0] == 403 and ask(node, "GET", "/v1/auth/me", viewer)[0] == 200
            assert ask(node, "GET", "/v1/kv/a", "a-guess")[0] == 401
            view = str(ask(node, "GET", "/v1/cluster"))
            return "is checkout at 127.0.0.1" in view and "it sends no credential" in view and view.count("is wrong") == 2

        until(is_reported, "three clients are reported", pause_s=0.5)
        assert subjects(ask(node, "GET", "/v1/cluster")[2], "client_failing") == ["n1", "n1"]  # Strangers cause no warning.
        assert "checkout" not in str(wait_problem(node, "client_denied", "n1", token=viewer))


def test_a_backup_counts_only_once_it_is_stored(tmp_path: Path) -> None:
    with Node(tmp_path) as node:
        line = [binary(), "backup", str(tmp_path / "backup"), "--endpoints", f"http://127.0.0.1:{node.port}"]
        assert ask(node, "GET", "/v1/snapshot?confirm=true")[0] == 200
        limited = ["sh", "-c", 'trap "" XFSZ; ulimit -f 0; exec "$@"', "sh", *line]
        assert subprocess.run(limited, capture_output=True, timeout=120, check=False).returncode == 1
        assert wait_problem(node, "backup_failed", None)["last_backup"] is None
        subprocess.run(line, timeout=120, check=True)
        assert wait_problem(node, "backup_failed")["last_backup"]


def test_claims_that_keep_expiring_are_named(tmp_path: Path) -> None:
    with Node(tmp_path) as node:
        for _ in range(5):
            node.request("POST", "/v1/queues/render/tasks", {})
            assert node.request("POST", "/v1/queues/render/claim?ttl=1s")[0] == 200
        until(lambda: "render has had 5 expired claims" in str(ask(node, "GET", "/v1/cluster")), "the notice", 60, 0.2)


def test_a_long_election_timeout_does_not_hide_a_freeze(tmp_path: Path) -> None:
    with Node(tmp_path, "--election-timeout-ms", "5000") as node:
        node.signal(signal.SIGSTOP)
        time.sleep(1.5)  # This is the fault.
        node.signal(signal.SIGCONT)
        until(lambda: "resumed after a pause" in str(ask(node, "GET", "/v1/events")), "the event", 60, 0.2)
