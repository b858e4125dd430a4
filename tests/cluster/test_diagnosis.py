"""The status and the problems of real clusters, as the API, the metrics and the command line show them."""

import json
import subprocess
import tarfile
from contextlib import ExitStack

import pytest

from tests.support.authority import Authority
from tests.support.cluster import STEADY, Cluster
from tests.support.cluster_state import subjects
from tests.support.mounts import fill, founding, mounted
from tests.support.node import Node, binary, until
from tests.support.releases import SHIPPED_LEVEL, level

ADMIN = "a" * 44


def command(nodes, *arguments, token=""):
    endpoints = ",".join(f"http://127.0.0.1:{node.port}" for node in nodes)
    return subprocess.run([binary(), *map(str, arguments), "--endpoints", endpoints], capture_output=True, text=True,
                          timeout=120, check=False, env={"COORDD_ACCESS_TOKEN": token})


def call(node, method, path, body=None, token=ADMIN):
    status, _, answer = node.request(method, path, body, {"Authorization": f"Bearer {token}"})
    assert status < 300, answer
    return answer


def wait_problem(cluster, at, code, *expected):
    return until(lambda: subjects(view := cluster.view(at), code) == list(expected) and view, f"{code}: {expected}", pause_s=0.05)


def wait_metric(node, line):
    until(lambda: f"\n{line}" in node.metrics(), line, pause_s=0.1)


def outages(cluster, query="path=/cluster/members/n3"):
    def listed():
        status, _, answer = cluster.ask("n2", "GET", f"/v1/events?kind=member&{query}")
        return status == 200 and answer

    return [each for each in until(listed, "the events")["events"] if each["reason"] in ("down", "up")]


def contents(bundle):
    with tarfile.open(bundle) as archive:
        return {each.name.removeprefix("coordd-bundle/"): archive.extractfile(each).read().decode() for each in archive}


@pytest.fixture
def secured(tmp_path):
    (tmp_path / "admin").write_text(ADMIN)
    with Node(tmp_path / "node", "--admin-token-file", str(tmp_path / "admin"), "--slow-request", "1ms") as node:
        yield node


def test_an_outage_is_recorded_once_across_leaders_and_doctor_needs_no_quorum(tmp_path):
    with Cluster(tmp_path, 3, "--label", "production (eu)") as cluster:
        nodes = list(cluster.nodes.values())
        until(lambda: level(cluster, "n2") == SHIPPED_LEVEL, "the cluster has a journal with filters")
        cluster.make_leader("n1")
        cluster.kill9("n3")
        down = until(lambda: outages(cluster), "the outage is recorded", pause_s=0.1)[-1]
        cluster.make_leader("n2")
        view = wait_problem(cluster, "n1", "member_down", "n3")
        (dead,) = [member for member in view["members"] if member["name"] == "n3"]
        assert view["status"] != "healthy" and dead["down_since"] and dead["disk"] is None
        assert 0 < dead["lag"] < 10**6  # The new leader does not know its position, and indexes begin near 10^12.
        wait_metric(cluster["n1"], 'coordd_problems{code="member_down",severity="warning"} 1')
        cluster.launch("n3")
        until(lambda: [each["reason"] for each in outages(cluster)][-2:] == ["up", "down"], "the return is recorded", pause_s=0.1)
        assert outages(cluster, f"path={down['path']}&until_time={down['time']}") == [down]
        assert down in outages(cluster, "path=/cluster") and outages(cluster, "path=/cluster/members/n") == []

        cluster.kill9("n1", "n2")
        wait_problem(cluster, "n3", "no_leader", None)
        view = wait_problem(cluster, "n3", "member_down", "n1", "n2")
        assert [0 < member["lag"] < 10**6 for member in view["members"]] == [True, True, False]
        done = command(nodes, "doctor", "--bundle", tmp_path / "report.tar")
        assert done.returncode == 1 and "label: production (eu)\nstatus: failing\ncritical: " in done.stdout
        assert "1 of 3 voters" in done.stdout and "what to do: Start or reconnect" in done.stdout
        assert "status: failing" in command(nodes, "top").stdout
        files = contents(tmp_path / "report.tar")
        assert "cluster.json is missing" in files["1/notes.txt"] and json.loads(files["3/cluster.json"])["status"] == "failing"
        assert {"3/metrics.txt", "3/stats.json", "3/clients.json", "3/slow-requests.json", "3/events-member.json"} <= set(files)
        assert command(nodes[:2], "doctor").returncode == 3


def test_full_disks_are_the_first_thing_that_every_command_shows(tmp_path):
    """Each node has its own disk. On a shared one, the ballast that two nodes release is free space for the third."""
    with ExitStack() as mounts:
        cluster = Cluster(tmp_path, 3, *STEADY)
        disks = {name: mounts.enter_context(mounted(tmp_path / f"{name}-disk", "96m")) for name in cluster.founders}
        for name, disk in disks.items():
            cluster.make(name, *founding(cluster), data=disk / "data")
        with cluster:
            view = wait_problem(cluster, "n2", "disk_low", "n1", "n2", "n3")
            assert all(each["disk"] and each["data_bytes"] for each in view["members"])
            for disk in disks.values():
                fill(disk)

            def all_full():
                cluster.ask("n1", "PUT", "/v1/kv/k", body=b"x" * 100_000)
                return len(subjects(cluster.view("n2"), "disk_full")) == 3

            until(all_full, "all disks are full", pause_s=0.05)
            verdict = "status: failing\ncritical: The storage of 3 of 3"
            for name in "status", "top", "doctor":
                until(lambda name=name: verdict in command([cluster["n2"]], name).stdout, f"{name} shows it", pause_s=0.1)


def test_a_node_reports_the_certificate_and_the_rejections_of_another(tmp_path):
    certificate, key = Authority(tmp_path, "ca").certificate("n3", days=3)
    cluster = Cluster(tmp_path, 3, *STEADY)
    cluster.make("n2", *founding(cluster), "--client-requests-per-second", "1")
    cluster.make("n3", *founding(cluster), "--tls-cert", str(certificate), "--tls-key", str(key))
    with cluster:
        until(lambda: cluster.ask("n2", "GET", "/v1/kv/k")[0] == 429, "a rejection")
        assert "client_requests_per_second" in str(wait_problem(cluster, "n1", "clients_rejected", "n2"))
        assert "expires in 2d 23h" in str(wait_problem(cluster, "n1", "certificate_expiring", "n3"))


def test_a_team_sees_only_its_own_problems(secured):
    for queue in [f"a/{number}" for number in range(12)] + ["b/mail"]:
        path = f"/v1/queues/{queue.replace('/', '%2F')}"
        call(secured, "POST", f"{path}/tasks", {"payload": 1})
        claim = call(secured, "POST", f"{path}/claim?ttl=1h")
        call(secured, "POST", f"{path}/tasks/{claim['tasks'][0]['id']}/fail", {"token": claim["token"], "permanent": True})
    rules = [{"path": path, "may": ["read"]} for path in ("/cluster", "/queues/b/*")]
    call(secured, "PUT", "/v1/auth/policies/b", {"rules": rules})
    token = call(secured, "POST", "/v1/auth/tokens", {"name": "b", "policies": ["b"]})["token"]
    wait_metric(secured, "coordd_queues_dead_tasks 13\n")
    view = call(secured, "GET", "/v1/cluster", token=token)
    assert subjects(view, "dead_tasks") == ["/queues/b/mail"] and view["problems_omitted"] == 0
    done = command([secured], "doctor", token=ADMIN)
    assert "and 3 more problems" in done.stdout and (done.returncode == 0) == ("status: healthy" in done.stdout)
    assert done.stdout.count(f"  see: http://127.0.0.1:{secured.port}/guide/reference/problems.html#dead_tasks\n") == 1
    assert command([secured], "doctor").returncode == 4


def test_a_bundle_has_no_secrets_and_replaces_no_file(secured, tmp_path):
    call(secured, "PUT", "/v1/kv/SECRET", b"SECRET" * 100_000)
    call(secured, "POST", "/v1/queues/mail/tasks", {"payload": "SECRET"})
    call(secured, "POST", "/v1/locks/deploy/acquire?ttl=1h&owner=SECRET")
    call(secured, "POST", "/v1/locks/deploy/break?reason=SECRET")
    assert command([secured], "backup", tmp_path / "backup", token=ADMIN).returncode == 0
    until(lambda: call(secured, "GET", "/v1/cluster")["last_backup"], "the backup is recorded")
    bundle = tmp_path / "report.tar"
    assert "last backup: " in command([secured], "doctor", "--bundle", bundle, token=ADMIN).stdout
    data = bundle.read_bytes()
    assert b"SECRET" not in data and ADMIN.encode() not in data and bundle.stat().st_mode & 0o777 == 0o600
    assert "taken" in contents(bundle)["1/events-backup.json"]
    assert command([secured], "doctor", "--bundle", bundle, token=ADMIN).returncode == 2 and bundle.read_bytes() == data


def test_invalid_filters_and_labels_are_rejected(secured, tmp_path):
    assert "begin with a slash" in command([secured], "events", "--path", "locks", token=ADMIN).stderr
    times = "--since-time", "2026-02-01T00:00:00Z", "--until-time", "2026-01-01T00:00:00Z"
    assert "swap them" in command([secured], "events", *times, token=ADMIN).stderr
    for label in b"a\x1b[2J", b"\xff", b"x" * 256:
        done = subprocess.run([binary(), "serve", "--listen", "127.0.0.1:0", "--label", label], cwd=tmp_path,
                              capture_output=True, timeout=120, check=False)
        assert done.returncode == 2 and b"--label must be" in done.stderr


def test_a_full_quota_is_a_problem_until_data_is_deleted(secured):
    def wait_for(*expected):
        until(lambda: subjects(call(secured, "GET", "/v1/cluster"), "quota_full") == list(expected), "the quota", pause_s=0.1)

    for name in [*range(501), "team"]:  # The survey needs two steps for these.
        call(secured, "PUT", f"/v1/quotas/{name}", {"paths": [f"/kv/{name}/*"], "max_bytes": 100_000})
    call(secured, "PUT", "/v1/kv/0/k", b"x" * 80_000)
    call(secured, "PUT", "/v1/kv/team/k", b"x" * 95_000)
    wait_for("/quotas/team")
    call(secured, "DELETE", "/v1/kv/team/k")
    wait_for()


def test_only_a_caller_who_sees_all_clients_sees_the_busiest(secured):
    call(secured, "PUT", "/v1/auth/policies/b", {"rules": [{"path": "/cluster", "may": ["read"]}]})
    token = call(secured, "POST", "/v1/auth/tokens", {"name": "b", "policies": ["b"]})["token"]

    def view_with(field, token):
        view = call(secured, "GET", "/v1/cluster", token=token)
        return view if view["members"][0][field] else None

    until(lambda: " at 127.0.0.1" in str(view_with("busiest_client", ADMIN)), "the busiest client")
    view = until(lambda: view_with("request_rate", token), "a rate")
    assert " at 127" not in str(view) and view["members"][0]["busiest_client_rate"] is None


def test_direction_controls_are_escaped(secured):
    def logged():
        call(secured, "PUT", "/v1/kv/a%E2%80%AE%E2%81%A6z", b"x" * 1_000_000)
        return "/kv/a" in secured.log_text()

    until(logged, "a slow request", pause_s=0.1)
    for text in secured.log_text(), command([secured], "du", "/kv/", token=ADMIN).stdout:
        assert "a\\u202e\\u2066z" in text and "\u202e" not in text
