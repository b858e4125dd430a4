"""`coordd watch PREFIX -- COMMAND`."""

import json
import signal

import pytest

from tests.clients.relay import PASS, Relay, response, stream
from tests.support.client import alive, ended, lines, pids
from tests.support.node import until
from tests.support.wrappers import UNTIL_GO


def test_changes_during_a_run_cause_one_more_run(node, client, tmp_path):
    node.request("PUT", "/v1/kv/a", "first\n")
    script = f'mkdir running || touch overlap; "$COORDD" get a >>seen; {UNTIL_GO}; rmdir running'
    watch = client("watch", "/kv/", "--", "sh", "-c", script)
    pids(tmp_path, 1)
    for number in range(20):
        node.request("PUT", "/v1/kv/a", f"{number}\n")
    (tmp_path / "go").touch()
    pids(tmp_path, 2)
    node.kill9()
    node.start().request("PUT", "/v1/kv/a", "last\n")
    until(lambda: "last" in lines(tmp_path / "seen"), "it runs after the restart")
    assert lines(tmp_path / "seen") == ["first", "19", "last"] and not (tmp_path / "overlap").exists()
    watch.terminate()
    assert ended(watch)[:2] == (-signal.SIGTERM, "")


def test_a_failed_run_is_repeated_and_sigterm_reaches_the_command(client, tmp_path):
    watch = client("watch", "/kv/", "--", "sh", "-c", f"[ -e failed ] || {{ touch failed; exit 7; }}; {UNTIL_GO}")
    command, = pids(tmp_path, 1)
    watch.terminate()
    assert "exit status 7; retrying" in ended(watch)[2] and not alive(command)


@pytest.mark.parametrize("gap", [response(410, "revision_gone"), stream({"type": "reset", "revision": 9})], ids=["410", "reset"])
def test_a_gap_in_the_history_is_repaired_or_ends_the_watch(node, client, tmp_path, gap):
    """The first stream ends after a bookmark, and the request that resumes it finds the gap."""
    node.request("PUT", "/v1/kv/a", "1")

    def watch(*arguments):
        replies = [stream({"type": "bookmark", "revision": 1}, {"type": "end"}) + b"0\r\n\r\n", gap]
        relay.rule = lambda request: replies.pop(0) if "/watch" in request.target and replies else PASS
        return client("watch", "/kv/", "--endpoints", relay.url, *arguments)

    with Relay(node.port) as relay:
        code, out, said = ended(watch(), 60)
        assert (code, out) == (1, "") and "some changes were missed" in said
        code, out, _ = ended(watch("--initial", "--json", "--events=1"))
        assert (code, [json.loads(line)["type"] for line in out.splitlines()]) == (0, ["reset", "present"])
        runner = watch("--", "sh", "-c", '"$COORDD" get a >seen')
        assert "starting again" in runner.stderr.readline()
        node.request("PUT", "/v1/kv/a", "2")
        until(lambda: lines(tmp_path / "seen") == ["2"], "the command runs after the gap")


def test_arguments(node, client):
    node.request("PUT", "/v1/kv/a", "1")
    assert "/kv/a" in ended(client("watch", "--initial", "--events", 1, "--", "/kv/"))[1]
    assert ended(client("watch", "/kv/", "--", "./missing"))[0] == 127
    assert ended(client("watch", "/kv/", "--initial", "--", "true"))[0] == 2
    assert "write -- before the command" in ended(client("watch", "/kv/", "true"))[2]


def test_a_hung_run_is_reported_stopped_and_repeated(client, tmp_path):
    script = f"[ -e pids ] && exec touch again; trap '' TERM; (sh -c '{UNTIL_GO}' &); {UNTIL_GO}"
    watch = client("watch", "/kv/", "--run-timeout", "7s", "--", "sh", "-c", script)
    hung = pids(tmp_path)
    until(lambda: (tmp_path / "again").exists() and not any(map(alive, hung)), "the next run", pause_s=0.1)
    watch.terminate()
    said = ended(watch)[2]
    assert "has been running for 10" in said and "did not finish within --run-timeout" in said
    assert ended(client("watch", "/kv/", "--run-timeout", "1s"))[0] == 2
