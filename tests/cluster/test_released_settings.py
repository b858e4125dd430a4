"""Settings as people write them: what the released version starts with starts this one, too, and finds the data again."""

import re

import pytest

from tests.cluster.conftest import PACE
from tests.support.cluster import Cluster
from tests.support.node import Node, until
from tests.support.releases import RELEASED, SHIPPED, needs_released, run, swap

HOSTS = ["coord.example:7400,coord.example", "http://coord.example", "https://coord.example:7400/", "*.example.com,coord.example",
         "coord.example.", "a.example;b.example", "::1,coord.example", "[::1]:7400", "a.example, b.example",
         "a.example,,b.example,",
         "bücher.example", "10.0.0.1:7400", "10.0.0.0/8", "*:7400", "*", '"coord.example"', "a|b", ""]
LISTENS = ["localhost:0", "0.0.0.0:0", "[::]:0", ":0", "*:0", "0:0", "127.1:0", "LOCALHOST:0"]
FLAGS = [["--advertise-peer", "h"], ["--advertise-peer", "h:0"], ["--advertise-peer", "h:70000"], ["--advertise-peer", ""],
         ["--api-threads", "04"], ["--connections-max", "1"], ["--connections-max", "1000000"], ["--streams-max", "1"],
         ["--log-keep-mb", "0"], ["--heartbeat-ms", "10", "--election-timeout-ms", "50"], ["--log-format=json"],
         ["--config", "/dev/null"],
         ["--name", "CORP\\web1"], ["--name", "n1#x"], ["--data-dir", "./a/"]]
VARIABLES = [{"HOSTS": "a.example,\n b.example\n"}, {"HOSTS": '"a.example,b.example"'}, {"HOSTS": ""}, {"ADVERTISE_PEER": ""},
             {"DATA_DIR": '"state"'}, {"DATA_DIR": "'state'"}, {"DATA_DIR": "state # x"}, {"DATA_DIR": "state "},
             {"DATA_DIR": "“state”"},
             {"NAME": "'n1'"}, {"NAME": "n1\r"}]
LINES = ["data-dir = state  # where it is kept", 'data-dir = "state"', "data-dir = 'state'  # text", "data-dir = “state”",
         'data-dir = "state', 'data-dir = state"', "data-dir = it's", "data-dir = 'a' b", "data-dir = state\u00a0",
         "data-dir = #1",
         "data-dir = a=b", "name = 'n1'", "name = “n1”", "name = 'n1", "name = n1\u00a0", "name = #1", "hosts = a.example # b",
         'hosts = "a.example, b.example"', "hosts = 'a.example', 'b.example'", "hosts = “a.example”", "hosts = #a", "hosts =",
         "hosts = a.example\r", "advertise-peer = 'h:7401", "name = n1\n\0\0\0", "# from\r a table\nname = n1\n"]
# Once there are data, these need not be read.
LATER = [["--join", ""], ["--join", "h"], ["--join", "h:0"], ["--initial-cluster", ""], ["--initial-cluster", "n1"],
         ["--initial-cluster", "n1=h:70000"], ["--initial-cluster", "http://n1:7401"], ["--initial-cluster", "n1=h:1,n1=h:2"],
         ["--initial-cluster", "n1=h:7401, n2=127.0.0.1:1,"]]
FLAGS += [["--hosts", text] for text in HOSTS] + [["--listen", text] for text in LISTENS]

pytestmark = needs_released


def holds(node, program, method, *statuses):
    """Started with that program, it takes the key, or has it."""
    with run(program, node.start):
        body = "1" if method == "PUT" else None
        until(lambda: node.request(method, "/v1/kv/kept", body)[0] in statuses, "the key is there")


def upgraded(directory, *flags, **variables):
    node = Node(directory, *flags, environment={f"COORDD_{name}": value for name, value in variables.items()})
    node.data = None  # where the settings say, or coordd-data
    holds(node, RELEASED, "PUT", 201)
    holds(node, SHIPPED, "GET", 200)


@pytest.mark.parametrize("flags", FLAGS, ids=" ".join)
def test_flags(tmp_path, flags):
    upgraded(tmp_path, *flags)


@pytest.mark.parametrize("variables", VARIABLES, ids=str)
def test_variables(tmp_path, variables):
    upgraded(tmp_path, **variables)


@pytest.mark.parametrize("line", LINES, ids=repr)
def test_lines_of_a_file(tmp_path, line):
    (tmp_path / "settings").write_text(line)
    upgraded(tmp_path, "--config", "settings")


def test_a_secret_saved_on_windows(tmp_path):
    """The released version took the CR for a part of it. Nodes of both versions link, and later those whose file has none."""
    with run(RELEASED, lambda: Cluster(tmp_path, 3, *PACE, secret="fifteen letters\r").start()) as cluster:
        for name in cluster.founders:
            swap(cluster, name, SHIPPED)
            until(lambda: all(member["healthy"] for member in cluster.wait_view(name)["members"]), "all are linked", pause_s=0.02)
        cluster.secret.write_text("sixteen letters.\r\n")
        cluster.kill9(*cluster.founders)
        cluster.start()
        cluster.stop("n1")
        cluster.secret.write_text("sixteen letters.\n")
        cluster.restart("n1")


@pytest.mark.parametrize("flags", LATER, ids=" ".join)
def test_what_a_node_with_data_needs_no_more(tmp_path, monkeypatch, flags):
    holds(Node(tmp_path), RELEASED, "PUT", 201)
    node = Node(tmp_path, *flags)
    holds(node, RELEASED, "PUT", 200)
    # A node whose flags name peers first checks that they belong to no other cluster, so it logs "listening".
    monkeypatch.setattr("tests.support.node.READY", re.compile(r'fact=(?:ready|"listening:).*\blisten=[^" ]*:(\d+)'))
    holds(node, SHIPPED, "GET", 200)
