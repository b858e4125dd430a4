"""A node with the variables of the image generates an admin token only if that cannot lock out a cluster's clients."""

import re
import shutil
import signal
from pathlib import Path

import pytest

from tests.support.access import ADMIN
from tests.support.admin import admin_token_flags
from tests.support.authority import Authority
from tests.support.cluster import free_ports
from tests.support.node import TOP, Node, until

STAGE = (TOP / "deploy" / "Dockerfile").read_text(encoding="utf-8").rpartition("\nFROM ")[2]
VARIABLES = dict(re.findall(r"(COORD\w+)=(\S+)", STAGE))


def container(directory: Path, *flags: str, host: str = "") -> Node:
    (port,) = free_ports(1)
    node = Node(directory, "--listen", f"{host}:{port}", *flags, environment=VARIABLES)
    node.port = port
    return node


def listening(node: Node) -> Node:
    node.launch()
    until(lambda: re.search("fact=ready|listening:", node.log_text()) or node.process.poll() is not None, "the node listens")
    assert node.process.poll() is None, node.log_text()
    return node


def status(node: Node, token: str = "") -> int:
    return int(node.request("PUT", "/v1/kv/a", "b", {"Authorization": f"Bearer {token}"} if token else {})[0])


def test_a_new_node_generates_a_token_and_keeps_it(tmp_path: Path) -> None:
    file = tmp_path / "data" / ".admin-token"
    with listening(container(tmp_path)) as node:
        token = file.read_text().strip()
        assert len(token) == 44 and file.stat().st_mode & 0o777 == 0o600 and f"cat {file}" in node.log_text()
        assert (status(node), status(node, token)) == (401, 201)
        node.process.send_signal(signal.SIGHUP)
        until(lambda: "SIGHUP" in node.log_text(), "the node has reloaded")
        assert "need_a_restart=none" in node.log_text()
    with listening(container(tmp_path)) as node:
        assert (status(node), status(node, token)) == (401, 200)
    with listening(container(tmp_path / "other")) as other:
        assert status(other, token) == 401
    assert token not in node.log.read_text()


@pytest.mark.parametrize("reason", ["accepted", "own token", "loopback", "certificates"])
def test_a_node_that_needs_no_token_generates_none(tmp_path: Path, reason: str) -> None:
    authority = Authority(tmp_path, "ca")
    cert, key = map(str, authority.certificate("n1"))
    flags = {"accepted": ["--accept-access-gap", "http"], "own token": admin_token_flags(tmp_path, ADMIN), "loopback": [],
             "certificates": ["--tls-cert", cert, "--tls-key", key, "--tls-client-ca", str(authority.ca),
                              "--tls-client-auth", "required"]}[reason]
    with listening(container(tmp_path, *flags, host="127.0.0.1" if reason == "loopback" else "")) as node:
        assert not list(node.data.glob(".admin-token*"))
        assert reason == "certificates" or status(node) == (401 if reason == "own token" else 201)


def test_an_empty_variable_accepts_no_gap(tmp_path: Path) -> None:
    node = container(tmp_path)
    node.environment = VARIABLES | {"COORDD_ACCEPT_ACCESS_GAP": ""}
    with listening(node):
        assert status(node) == 401 and (node.data / ".admin-token").exists()


def test_a_node_with_data_generates_none(tmp_path: Path) -> None:
    with Node(tmp_path) as node:
        assert status(node) == 201
    with container(tmp_path).launch() as node:
        assert node.wait_exit() == 2 and "--accept-access-gap" in node.log_text()
    assert not list(node.data.glob(".admin-token*"))
    with listening(container(tmp_path, "--accept-access-gap", "http")) as node:
        assert status(node) == 200


@pytest.mark.parametrize("setting", ["--peer-listen", "--join", "--initial-cluster"])
@pytest.mark.parametrize("ran_alone", [False, True])
def test_a_node_with_a_peer_setting_neither_generates_nor_uses_one(tmp_path: Path, setting: str, ran_alone: bool) -> None:
    if ran_alone:
        with listening(container(tmp_path)) as node:
            pass
        for path in node.data.glob("[!.]*"):  # The operator has run `rm -r /data/*`.
            shutil.rmtree(path) if path.is_dir() else path.unlink()
    own, other = (f"127.0.0.1:{port}" for port in free_ports(2))
    flags = {"--peer-listen": [own], "--join": [other, "--peer-listen", own], "--initial-cluster": [f"n1={own}"]}[setting]
    with listening(container(tmp_path, "--name", "n1", setting, *flags)) as node:
        assert (node.data / ".admin-token").exists() == ran_alone and "generated admin token" not in node.log_text()


def test_a_directory_with_other_files_gets_none(tmp_path: Path) -> None:
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "photo").touch()
    with container(tmp_path).launch() as node:
        assert node.wait_exit() != 0 and "contains other files" in node.log_text()
    assert not list(node.data.glob(".admin-token*"))
