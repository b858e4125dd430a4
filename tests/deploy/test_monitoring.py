"""The alerts by `promtool test rules`; queries of dashboard and alerts on what real nodes tell a real Prometheus."""

import json
import re
import shutil
from pathlib import Path
from urllib.parse import quote

import pytest

from tests.deploy.conftest import docker, run
from tests.support.node import TOP, Client, until
from tests.support.prometheus import all_up, ask, prometheus_image  # noqa: F401

MONITORING = TOP / "deploy" / "monitoring"
MAY_BE_EMPTY = ("Mean wait", "Problems", "Age of the last backup", "Requests: etcd")  # This cluster is idle and healthy.

needs_promtool = pytest.mark.skipif(not shutil.which("promtool"), reason="no promtool here: Debian's package prometheus has it")


@needs_promtool
def test_alerts_come_when_they_should():
    run("promtool", "test", "rules", str(Path(__file__).with_name("alerts.yml")))


@needs_promtool
def test_prometheus_takes_the_settings():
    run("promtool", "check", "config", "--syntax-only", str(MONITORING / "prometheus.yml"))


def test_a_stat_shows_what_is_now():
    """Without `instant` Grafana would show the last value of each series in the hour, and without the mode no name."""
    dashboard = json.loads((MONITORING / "dashboard.json").read_text(encoding="utf-8"))
    stats = [panel for panel in dashboard["panels"] if panel["type"] == "stat"]
    assert len(stats) == 4
    for panel in stats:
        assert all(target["instant"] for target in panel["targets"]), panel["title"]
        named = "{{" in panel["targets"][0]["legendFormat"]
        assert panel.get("options", {}).get("textMode") == ("name" if named else None), panel["title"]


@pytest.fixture(scope="module")
def prometheus(compose, prometheus_image):  # noqa: F811
    """Scrapes the three nodes, in which there is something of everything."""
    compose("--profile", "monitoring", "up", "-d", "--no-build", "prometheus")
    until(lambda: all_up(), "all nodes are scraped", 120, 0.2)
    for method, path, body in (("POST", "/v1/queues/mail/tasks", {"payload": "x"}), ("POST", "/v1/locks/a/acquire?ttl=1h", None),
                               ("PUT", "/v1/groups/web/members/m1?ttl=60s", None), ("POST", "/v1/cluster/transfer", None)):
        status, _, answer = compose.request("n1", method, path, body)
        assert status < 300, answer
    scrapes = quote("min(count_over_time(coordd_queue_tasks[5m]))")
    until(lambda: int((ask(f"/api/v1/query?query={scrapes}")["result"] or [{"value": (0, 0)}])[0]["value"][1]) >= 4,
          "what is a rate has a value", 120, 0.5)
    yield
    compose("--profile", "monitoring", "rm", "-s", "-f", "prometheus", "prometheus-access")


@pytest.mark.campaign
def test_prometheus_may_read_only_the_metrics_and_gets_a_new_token_if_it_needs_one(compose, prometheus):
    def read(*command):
        return docker("exec", compose.container("prometheus"), *command)

    def status(path):
        with Client(7400) as client:
            return client.request("GET", path, headers={"Authorization": "Bearer " + read("cat", "/etc/coordd-client/token")})[0]

    def start_again():
        compose("--profile", "monitoring", "up", "-d", "--no-build", "prometheus-access")
        assert docker("wait", compose.container("prometheus-access")) == "0"
        return read("cat", "/etc/coordd-client/token")

    first = read("cat", "/etc/coordd-client/token")
    assert [status(path) for path in ("/metrics", "/v1/locks", "/v1/snapshot")] == [200, 403, 403]
    assert start_again() == first
    assert compose.request("n1", "DELETE", "/v1/auth/tokens/prometheus")[0] == 204
    second = start_again()
    assert second != first and status("/metrics") == 200
    assert not [token for token in (first, second) if token in compose("--profile", "monitoring", "logs")]


def queries():
    dashboard = json.loads((MONITORING / "dashboard.json").read_text(encoding="utf-8"))
    for panel in dashboard["panels"]:
        for target in panel.get("targets", []):
            expression = target["expr"].replace("$job", "coordd").replace("$__rate_interval", "1m")
            yield f"{panel['title']}: {target['legendFormat']}", expression, target["legendFormat"]


@pytest.mark.campaign
def test_every_graph_shows_something(prometheus):
    empty = []
    for name, expression, legend in queries():
        found = ask(f"/api/v1/query?query={quote(expression)}")["result"]
        if not found and not name.startswith(MAY_BE_EMPTY):
            empty.append((name, expression))
        for row in found:
            assert set(re.findall(r"{{(\w+)}}", legend)) <= set(row["metric"]), (name, row)
    assert not empty


@pytest.mark.campaign
def test_the_alerts_know_what_the_nodes_tell(prometheus):
    rules = [rule for group in ask("/api/v1/rules")["groups"] for rule in group["rules"]]
    assert len(rules) == (MONITORING / "alerts.yml").read_text(encoding="utf-8").count("- alert:")
    assert all(rule["health"] == "ok" and rule["state"] != "firing" for rule in rules), rules
    names = {name for rule in rules for name in re.findall(r"coordd_[a-z_]+", rule["query"])}
    known = set(ask("/api/v1/label/__name__/values"))
    assert names - known == {f"coordd_{kind}_certificate_expiry_timestamp_seconds" for kind in ("peer", "http")}
