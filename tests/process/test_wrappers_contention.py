"""Wrappers that are in each other's way: nested ones never wait forever, and a preempting leader never overlaps the old one."""

import pytest

from tests.support.client import alive, ended, lines, pids
from tests.support.node import Node, binary, until


@pytest.mark.parametrize("command", ["lock", "elect", "once"])
def test_a_wrapper_does_not_wait_for_the_one_that_it_runs_under(client, command):
    name = "a/b \u00e9"
    code, out, said = ended(client(command, name, "--", binary(), "lock", "other", "--", binary(), command, name, "--", "echo"))
    assert (code, out) == (125, "") and "deadlock" in said


def test_a_nested_wrapper_is_refused_without_permission_to_read_the_lock(client, tmp_path):
    admin = tmp_path / "admin"
    admin.touch(mode=0o600)
    admin.write_text("Zm9yIHRoaXMgdGVzdCBvbmx5LCBub3Qgc2VjcmV0")
    with Node(tmp_path / "secured", "--admin-token-file", str(admin)) as secured:
        endpoint = {"COORDD_ENDPOINTS": f"127.0.0.1:{secured.port}"}

        def call(*arguments):
            code, out, said = ended(client("call", *arguments, "--token-file", admin, environment=endpoint))
            assert code == 0, said
            return out.strip()

        call("policy.put", "app", 'rules:=[{"path":"/locks/*","may":["use"]}]')
        app = endpoint | {"COORDD_ACCESS_TOKEN": call("token.create", "name=app", "policies=app", "--field", "token")}
        code, _, said = ended(client("lock", "job", "--", binary(), "lock", "job", "--wait", "20s", "--", "true",
                                     environment=app))
        assert code == 125 and "deadlock" in said


def test_nested_locks_that_need_not_wait_are_granted(client):
    for options in (["--mode", "shared"], ["--mode", "semaphore", "--limit", "2"]):
        assert ended(client("lock", "job", *options, "--", binary(), "lock", "job", *options, "--", "true")) == (0, "", "")


def test_a_nested_lock_waits_for_an_unrelated_holder(node, client):
    """The variable is left over from a wrapper that has ended."""
    held = ended(client("lock", "job", "--", "printenv", "COORD_HELD"))[1].strip()
    token = node.request("POST", "/v1/locks/job/acquire?ttl=1h&owner=ann")[2]["token"]
    inner = client("lock", "job", "--", "true", environment={"COORD_HELD": held})
    assert "held by ann" in inner.stderr.readline()
    node.request("POST", f"/v1/locks/job/release?token={token}")
    assert ended(inner)[0] == 0


def test_exactly_one_job_in_a_cycle_gives_up(client):
    script = 'touch $0; until [ -e a ] && [ -e b ] && [ -e c ]; do sleep 0.02; done; exec "$COORDD" lock $1 -- true'
    jobs = [client("lock", outer, "--", "sh", "-c", script, outer, inner) for outer, inner in ("ab", "bc", "ca")]
    results = sorted(ended(job) for job in jobs)
    assert [code for code, _, _ in results] == [0, 0, 125] and "in the same order" in results[-1][2]


def election(node):
    return node.request("GET", "/v1/elections/db")[2]


def candidate(node, client, name, *options):
    """Starts a candidate whose command records its name, and waits until the election lists it."""
    process = client("elect", "db", "--candidate", name, *options, "--", "sh", "-c", f"echo {name} >>ran")
    until(lambda: f"'{name}'" in str(election(node)), "it campaigns")
    return process


def test_chained_preemptions_wait_for_the_first_leader(node, client, tmp_path):
    """The test stands in for a leader that is slow to stop."""
    token = node.request("POST", "/v1/elections/db/campaign?candidate=a&ttl=1h")[2]["token"]
    second = candidate(node, client, "b", "--priority", 1, "--ask-to-yield", "--ttl", "1m")
    third = candidate(node, client, "c", "--priority", 2, "--ask-to-yield", "--ttl", "1m")
    status, _, renewed = node.request("POST", f"/v1/elections/db/renew?token={token}")
    assert status == 200 and renewed["outranked_by"] == "c" and not lines(tmp_path / "ran")
    node.request("POST", f"/v1/elections/db/resign?token={token}")
    assert ended(third)[0] == ended(second)[0] == 0 and lines(tmp_path / "ran") == ["c", "b"]


@pytest.mark.parametrize("end", ["terminate", "kill"])
def test_the_leader_keeps_its_term_if_the_preempting_candidate_leaves(node, client, tmp_path, end):
    token = node.request("POST", "/v1/elections/db/campaign?candidate=a&ttl=1h")[2]["token"]
    ordinary = candidate(node, client, "c", "--ttl", "1m")
    getattr(candidate(node, client, "b", "--priority", 1, "--ask-to-yield", "--ttl", "1m"), end)()
    until(lambda: not election(node)["yield"], "the request is withdrawn")
    assert node.request("POST", f"/v1/elections/db/renew?token={token}")[0] == 200 and not lines(tmp_path / "ran")
    node.request("POST", f"/v1/elections/db/resign?token={token}")
    assert ended(ordinary)[0] == 0 and lines(tmp_path / "ran") == ["c"]


@pytest.mark.timing
def test_a_wrapper_that_yields_stops_and_names_its_successor(client, tmp_path):
    script = "trap 'sleep 0.2; exit' TERM; echo $$ >pids; sleep 1000 & wait"
    old = client("elect", "db", "--ttl", "3s", "--", "sh", "-c", script)
    pid = pids(tmp_path, 1)[0]
    new = client("elect", "db", "--candidate", "primary", "--priority", 1, "--ask-to-yield", "--", "sh", "-c", f"! kill -0 {pid}")
    code, _, said = ended(old)
    assert code == 120 and "primary" in said and not alive(pid) and ended(new)[0] == 0


@pytest.mark.parametrize("options, warns", [("--ask-to-yield", True), ("--ask-to-yield --priority 0", True),
                                            ("--ask-to-yield --priority 10", False), ("--priority 0", False)])
def test_a_candidate_that_cannot_outrank_any_leader_gets_a_warning(client, options, warns):
    code, _, said = ended(client("elect", "db", *options.split(), "--", "true"))
    assert code == 0 and ("set --priority" in said) == warns


@pytest.mark.parametrize("words", ["db --preempt -- true", "db --preempt=true --pipe", "-preempt -- true",
                                   "db --value --preempt -- true"])
def test_preempt_names_its_replacement(client, words):
    code, _, said = ended(client("elect", *words.split()))
    assert code == 125 and "use --ask-to-yield" in said
    assert "preempt" not in ended(client("elect", "--help"))[1]
    assert ended(client("elect", "db", "--", "echo", "--preempt"))[:2] == (0, "--preempt\n")
