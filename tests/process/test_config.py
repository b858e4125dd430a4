"""What `coordd serve` is told: everything unknown or out of range is refused by name, before anything is touched."""

import json
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.node import TOP, Node, binary, until


@pytest.mark.parametrize("arguments, named", [
    (["--colour", "red"], "--colour"),
    (["colour"], "colour"),
    (["--listen"], "--listen"),
    (["--hosts", "a", "--hosts", "b"], "--hosts"),
    (["--socket-mode", "777"], "--socket-mode"),
    (["--heartbeat-ms", "soon"], "--heartbeat-ms"),
    (["--heartbeat-ms", "-1"], "--heartbeat-ms"),
    (["--heartbeat-ms", "100x"], "--heartbeat-ms"),
    (["--heartbeat-ms", "9"], "--heartbeat-ms"),
    (["--heartbeat-ms", "99999999999999999999"], "--heartbeat-ms"),
    (["--election-timeout-ms", "100"], "--election-timeout-ms"),
    (["--api-threads", "0"], "--api-threads"),
    (["--api-threads", "65"], "--api-threads"),
    (["--api-threads=1x"], "--api-threads"),
    (["--name", "a", "--name", "b"], "--name"),
    (["--heartbeat-ms", "500"], "--election-timeout-ms"),
    (["--log-format", "xml"], "--log-format"),
    (["--log-format", ""], "--log-format"),
    (["--log-level", "loud"], "--log-level"),
    (["--name", ""], "--name"),
    (["--name", "a b"], "--name"),
    (["--name", "x" * 64], "--name"),
    (["--config", "/nowhere/at/all"], "/nowhere/at/all"),
    *[(["--listen", listen], "--listen") for listen in [
        "nonsense", "127.0.0.1", "127.0.0.1:", "127.0.0.1:port", "127.0.0.1:70000", "127.0.0.1:0,", ",".join(["[::1]:0"] * 33)]],
    (["--peer-listen", "127.0.0.1"], "--peer-listen"),
    (["--advertise-peer", "x" * 130 + ":1"], "--advertise-peer"),
    (["--peer-cert", "a", "--peer-key", "b"], "--peer-ca"),
    (["--data-dir", "x/" * 200], "--data-dir"),
    (["--idle-timeout", "60"], "add the unit s"),
    (["--max-level", "0"], "--max-level"),
    (["--observer"], "--join"),
    (["--observer=perhaps"], "--observer"),
])
def test_a_bad_flag_is_refused_by_name(run, tmp_path, arguments, named):
    code, said = run("serve", *arguments)
    assert code == 2
    assert named in said and said.count("\n") == 1
    assert not (tmp_path / "coordd-data").exists()


@pytest.mark.parametrize("variable, value, named", [
    ("COORDD_COLOUR", "red", "COORDD_COLOUR"),
    ("COORDD_DATA_DIRECTORY", "x", "COORDD_DATA_DIRECTORY"),
    ("COORDD_data_dir", "x", "COORDD_data_dir"),
    ("COORDD_", "x", "COORDD_"),
    ("COORDD_HEARTBEAT_MS", "soon", "heartbeat-ms"),
    ("COORDD_LOG_FORMAT", "xml", "log-format"),
])
def test_a_bad_variable_is_refused_by_name(run, tmp_path, variable, value, named):
    code, said = run("serve", environment={variable: value})
    assert code == 2
    assert named in said and said.count("\n") == 1
    assert not (tmp_path / "coordd-data").exists()


@pytest.mark.parametrize("text, line, named", [
    ("# a comment\ncolour = red\n", 2, "colour"),
    ("data-dir\n", 1, "key = value"),
    ("\n\nheartbeat-ms = 100\nheartbeat-ms = 100\n", 4, "heartbeat-ms"),
    ("config = other\n", 1, "config"),
])
def test_a_bad_line_of_the_file_is_refused_by_number(run, tmp_path, text, line, named):
    file = tmp_path / "settings"
    file.write_text(text)
    code, said = run("serve", "--config", file)
    assert code == 2
    assert f"{file}:{line}:" in said and named in said and said.count("\n") == 1


@pytest.mark.parametrize("flags, named", [
    (["--initial-cluster", "n2=127.0.0.1:1"], "does not name this node"),
    (["--initial-cluster", "n1"], "NAME=HOST:PORT"),
    (["--join", "nonsense"], "HOST:PORT"),
    (["--peer-listen", "0.0.0.0:0"], "--cluster-secret-file"),
    (["--peer-listen", "0.0.0.0:0", "--cluster-secret-file", "secret"], "--advertise-peer"),
])
def test_settings_that_cannot_work_with_this_data_directory_exit_with_2(run, tmp_path, flags, named):
    """The systemd unit restarts the node after every other failure."""
    (tmp_path / "secret").write_text("a secret of the cluster")
    code, said = run("serve", "--listen", "127.0.0.1:0", *flags)
    assert code == 2 and named in said


def test_the_help_describes_every_setting():
    text = subprocess.run([binary(), "serve", "--help"], capture_output=True, text=True, check=True).stdout
    entries = {name: " ".join(rest.split()) for name, rest in re.findall(r"^  --([a-z-]+)(.*\n(?:      .*\n)+)", text, re.M)}
    assert len(entries) == text.count("\n  --") > 30
    for name, entry in entries.items():
        variable = "COORDD_" + name.upper().replace("-", "_")
        assert re.fullmatch(rf"\S+ [A-Z].+\. \(default: .+; variable: {variable}(;.+)?\)", entry), entry
    assert entries["log-level"].startswith("debug|info|warn|error ") and "SIGHUP" in entries["log-level"]
    assert entries["log-format"].startswith("text|json ") and "SIGHUP" not in entries["listen"]


@pytest.mark.parametrize("listen", ["999.1.1.1:7400", "192.0.2.1:7400"])
def test_an_address_that_cannot_be_had_is_refused(run, tmp_path, listen):
    code, said = run("serve", "--data-dir", tmp_path / "data", "--listen", listen, "--accept-access-gap", "http")
    assert code == 1
    refusals = [line for line in said.splitlines() if "refused to start" in line]
    assert len(refusals) == 1 and listen in refusals[0]


@pytest.mark.parametrize("flag", ["--listen", "--etcd-listen", "--peer-listen"])
def test_a_port_in_use_is_refused(run, node, tmp_path, flag):
    busy = f"127.0.0.1:{node.port}"
    others = [] if flag == "--listen" else ["--listen", "127.0.0.1:0"]
    code, said = run("serve", "--data-dir", tmp_path / "other", flag, busy, *others)
    assert code == 1
    assert busy in said and "in use" in said
    assert not (tmp_path / "other").exists()


def test_a_port_in_use_is_refused_with_an_existing_directory(run, node, tmp_path):
    (tmp_path / "other").mkdir()
    code, said = run("serve", "--data-dir", tmp_path / "other", "--listen", f"127.0.0.1:{node.port}")
    assert code == 1
    assert f"127.0.0.1:{node.port}" in said and "in use" in said


def test_flag_then_variable_then_file(tmp_path):
    file = tmp_path / "settings"
    file.write_text("# where and how\n  name =  from-file \nheartbeat-ms=50\nlog-format = json\n")
    with Node(tmp_path, "--config", str(file), "--log-format", "text",
              environment={"COORDD_NAME": "from-variable", "COORDD_LOG_FORMAT": "json"}) as node:
        assert "fact=ready" in node.log_text()
        assert node.request("GET", "/version")[2]["node"] == "from-variable"


def test_variables_of_a_service_do_not_stop_it(tmp_path):
    """As Kubernetes gives them to each pod beside a Service called coordd."""
    told = {"COORDD_SERVICE_HOST": "10.96.0.17", "COORDD_SERVICE_PORT_HTTP": "7400", "COORDD_PORT": "tcp://10.96.0.17:7400",
            "COORDD_PORT_7400_TCP_ADDR": "10.96.0.17"}
    with Node(tmp_path, environment=told) as node:
        assert "from a Service called coordd" in node.log_text()


@pytest.mark.parametrize("line", ["data-dir = state  # where it is kept", 'data-dir = "state"', "data-dir = “state” # text"])
def test_comments_and_quotes_are_no_part_of_a_directory(tmp_path, line):
    (tmp_path / "settings").write_text(line)
    node = Node(tmp_path, "--config", "settings")
    node.data = None
    with node:
        assert sorted(path.name for path in tmp_path.iterdir()) == ["log", "settings", "state"]


def test_json_log_lines_are_json(tmp_path):
    with Node(tmp_path, "--log-format", "json") as node:
        lines = [json.loads(line) for line in node.log_text().splitlines()]
        assert "ready" in [line["fact"] for line in lines] and all({"time", "level"} <= line.keys() for line in lines)


def test_refusals_are_json_where_the_log_is(run, tmp_path):
    code, said = run("serve", "--log-format", "json", "--heartbeat-ms", "soon")
    assert code == 2 and "soon" in json.loads(said)["why"]
    code, said = run("serve", "--log-format", "json", "--data-dir", tmp_path / "missing" / "data")
    assert code == 1 and json.loads(said.splitlines()[-1])["fact"] == "refused to start"


@pytest.mark.parametrize("arguments, code", [([], 2), (["dance"], 2), (["version"], 0), (["help"], 0),
                                             (["-h"], 0), (["lock", "-h"], 0), (["serve", "-h"], 0), (["restore", "-h"], 0),
                                             (["serve", "--help"], 0)])
def test_usage(run, arguments, code):
    assert run(*arguments)[0] == code


def test_an_unknown_command_is_named(run):
    assert run("dance")[1].startswith("coordd: unknown command 'dance'\n")


@pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")
def test_the_version_names_the_commit():
    said = subprocess.run([binary(), "version"], capture_output=True, text=True, check=True).stdout
    head = subprocess.run(["git", "-c", "safe.directory=*", "-C", TOP, "rev-parse", "HEAD"], capture_output=True, text=True, check=False)
    if head.returncode:
        pytest.skip("this is not a git checkout")
    assert re.fullmatch(r"coordd [\d.]+ \(" + head.stdout[:12] + r"(-dirty)?\)\n", said), said


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="no systemd here")
def test_systemd_knows_all_that_the_unit_says(tmp_path):
    unit = (Path(TOP) / "deploy" / "coordd.service").read_text()
    (tmp_path / "coordd.service").write_text(unit.replace("/usr/bin/coordd", binary()))
    done = subprocess.run(["systemd-analyze", "verify", tmp_path / "coordd.service"], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")


def test_the_unit_reloads_without_any_program_but_the_shell(node):
    line = re.search(r"^ExecReload=(.*)", (Path(TOP) / "deploy" / "coordd.service").read_text(), re.M)[1]
    command = shlex.split(line.replace("$$", "$"))
    assert command[0] == "/bin/sh"
    subprocess.run(command, env={"MAINPID": str(node.pid), "PATH": "/nonexistent"}, check=True)
    until(lambda: "SIGHUP" in node.log_text(), "the node reloads")
