"""A command line is read as it was meant, or is rejected with the cause."""

import re
import subprocess

from tests.support.client import ended


def test_a_dash_is_standard_input_unless_it_follows_two_dashes(client):
    for arguments, value in [(["k", "-"], "piped"), (["k", "--", "-"], "-"), (["--", "k", "-ttl=5s"], "-ttl=5s"),
                             (["k", "-5"], "-5")]:
        assert client("put", *arguments, stdin=subprocess.PIPE).communicate("piped", timeout=120) == ("", "")
        assert ended(client("get", "k"))[1] == value


def test_restore_reads_standard_input_if_it_is_a_file(client, tmp_path):
    assert ended(client("backup", "file"))[0] == 0
    with open(tmp_path / "file", "rb") as file:
        assert ended(client("restore", "-", "--data-dir", "restored", stdin=file))[0] == 0
    code, _, error = ended(client("restore", "-", "--data-dir", "piped", stdin=subprocess.PIPE))
    assert code == 1 and "write it to a file first" in error


def test_mistakes_are_rejected_before_anything_is_written(node, client):
    for arguments, cause in [
            (["put", "k", "-ttl=5s"], "needs two dashes"), (["put", "k", "\u2014ttl=5s"], "needs two dashes"),
            (["put", "k", "v", "--lease", "--if-exists"], "--lease needs a value"),
            (["put", "k", "v", "--ttl", "5s", "--ttl", "1h"], "--ttl is repeated"),
            (["put", "k", "v", "--token-file", "a", "--token-file", "b"], "--token-file is repeated"),
            (["put", "k", "v", "--if-match", ""], "--if-match is empty"),
            (["put", "k", "v", "--json=false"], "does not take a value"),
            (["call", "kv.put", "k", "value=v", "ttl=5s", "ttl=1h"], "ttl"),
            (["call", "queue.enqueue", "q", "priority:=1", "priority=2"], "priority"),
            (["watch", "--initial", "--since", "1"], "cannot be combined"), (["top", "--every", "0"], "at least 100ms"),
            (["events", "--limit", "9" * 30], "--limit")]:
        code, out, error = ended(client(*arguments))
        assert (code, out) == (2, "") and cause in error, (arguments, error)
    process = client("put", "k", "--token-file", "-", stdin=subprocess.PIPE)
    assert "cannot provide both" in process.communicate("token", timeout=120)[1] and process.returncode == 2
    assert node.request("GET", "/v1/kv/k")[0] == 404


def test_repeated_lists_are_added_up_without_a_limit(node, client):
    down = ",".join(["http://127.0.0.1:1"] * 40)
    endpoints = ["--endpoints", down, "--endpoints", f"127.0.0.1:{node.port}", "--endpoints", "http://127.0.0.1:1"]
    assert ended(client("member", "web", "n1", "--tags", "a", "--tags=b,c", *endpoints, "--", "true"))[0] == 0
    assert node.request("GET", "/v1/groups/web/members/n1")[2]["tags"] == ["a", "b", "c"]
    assert ended(client("put", "k", "v", "--endpoints", "http://127.0.0.1:1"))[0] == 3, "an option replaces its variable"


def test_probable_mistakes_are_rejected(client):
    for ttl in "3600", "86400", "2592000", "30000", "12500", "86400ms":
        rejected = ttl in ("3600", "86400", "2592000")
        code, _, error = ended(client("put", "k", "v", "--ttl", ttl))
        assert (code, f"write {ttl}s for seconds" in error) == (2 * rejected, rejected), (ttl, error)
    assert "milliseconds" in ended(client("once", "job", "--window", "86400", "--", "true"))[2]
    assert "write 30s" in ended(client("call", "kv.get", "k", "since=1", "wait=30"))[2]
    assert "options start with --" in ended(client("list", "-l"))[2]


def test_every_option_has_a_description_that_fits_the_screen(client):
    commands = set(re.findall(r"^  ([a-z]+) ", ended(client("help"))[1], re.M)) - {"serve", "restore", "recover", "version"}
    commands.remove("convert")
    assert {"get", "lock", "backup"} <= commands
    for command in commands:
        code, out, _ = ended(client(command, "--help"))
        assert code == 0 and max(map(len, out.splitlines())) <= 100, command
        assert all(re.match(r"  --\S+( \S+)?  +\w", line) for line in out.splitlines() if line.startswith("  --")), command


def test_restore_finds_its_file_and_help_among_the_flags(client):
    assert ended(client("backup", "file"))[0] == 0
    for line in "--data-dir a file --name n2", "--data-dir=b file --name=n2", "--data-dir c --name n2 file":
        assert "as node n2" in ended(client("restore", *line.split()))[1]
    code, _, said = ended(client("restore", "--data-dir", "d"))
    assert code == 2 and "usage: coordd restore FILE" in said
    for line in "restore file --help", "recover --data-dir a --help":
        code, out, _ = ended(client(*line.split()))
        assert code == 0 and f"usage: coordd {line.split()[0]}" in out
