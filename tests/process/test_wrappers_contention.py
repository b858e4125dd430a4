"""Wrappers that are in each other's way: nested ones never wait forever, and a preempting leader never overlaps the old one."""

import pytest

from tests.support.client import alive, ended, lines, pids
from tests.support.node import Node, binary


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


def test_a_preempting_leader_starts_after_the_old_command_has_ended(node, client, tmp_path):
    """The test stands in for an old leader with a long TTL, which revokes its lease after it has stopped."""
    lease = node.request("POST", "/v1/leases?ttl=1h")[2]["lease"]
    node.request("POST", f"/v1/elections/db/campaign?candidate=old&lease={lease}")
    new = client("elect", "db", "--priority", 1, "--preempt", "--ttl", "30m", "--", "sh", "-c", "echo ran >>ran")
    assert "waiting for the preempted leader" in new.stderr.readline()
    equal = ended(client("elect", "db", "--priority", 1, "--preempt", "--wait", "10ms", "--", "true"))
    assert equal[0] == 124 and not lines(tmp_path / "ran")
    node.request("DELETE", f"/v1/leases/{lease}")
    assert ended(new)[0] == 0 and lines(tmp_path / "ran") == ["ran"]


def test_a_candidate_that_restarts_during_a_preemption_waits_again(node, client):
    node.request("POST", "/v1/elections/db/campaign?candidate=old&ttl=1h")
    command = ["elect", "db", "--candidate", "new", "--priority", 1, "--preempt", "--ttl", "30m", "--on-conflict", "takeover"]
    for start in range(3):
        new = client(*command, "--", "true")
        assert "waiting for the preempted leader" in new.stderr.readline()
        assert start or "the same --ttl" in new.stderr.readline()
        new.kill()


@pytest.mark.timing
def test_a_preempted_wrapper_stops_and_names_its_successor(client, tmp_path):
    old = client("elect", "db", "--ttl", "3s", "--", "sh", "-c", "echo $$ >pids; exec sleep 1000")
    pid = pids(tmp_path, 1)[0]
    new = client("elect", "db", "--candidate", "primary", "--priority", 1, "--preempt", "--", "sh", "-c", f"! kill -0 {pid}")
    code, _, said = ended(old)
    assert code == 120 and "primary" in said and not alive(pid) and ended(new)[0] == 0
