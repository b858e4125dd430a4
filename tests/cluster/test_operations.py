"""The commands of the manual upgrade a released cluster, replace, add and move its nodes, and restore and recover it."""

import re
import subprocess
from functools import partial
from pathlib import Path

from tests.cluster.machines import GUIDE, Machines
from tests.support.node import TOP, Node, until
from tests.support.releases import LAST_RELEASE, RELEASES, SHIPPED, SHIPPED_LEVEL, needs_released

START = """head -c 32 /dev/urandom | base64 >cluster-secret
for i in 1 2 3; do
    printf '%s\\n' "name = n$i" "listen = 10.0.0.$i:7400" "peer-listen = 10.0.0.$i:7401" \\
        "initial-cluster = n1=10.0.0.1:7401,n2=10.0.0.2:7401,n3=10.0.0.3:7401" \\
        "cluster-secret-file = /run/credentials/coordd.service/coordd_cluster-secret" >coordd.conf
    scp -q coordd.conf cluster-secret root@10.0.0.$i:/etc/coordd/
    ssh root@10.0.0.$i 'apt install /root/coordd-old.deb && systemctl enable --now coordd'
done"""


def wait_for_three_voters(machines, network="127.1.0"):
    def voters(number):
        status, _, cluster = machines.request(number, "GET", "/v1/cluster")
        return sorted((member["name"], member["peer"].split(":")[0]) for member in (cluster["members"] if status == 200 else [])
                      if member["role"] in ("leader", "follower") and member["healthy"])

    expected = [(f"n{i}", f"{network}.{i}") for i in (1, 2, 3)]
    until(lambda: all(voters(i) == expected for i in (1, 2, 3)), "three voters", pause_s=0.05)


def upgrade(machines, old):
    def level():
        return machines.request(2, "GET", "/v1/cluster")[2]["level"]

    until(lambda: level() == (len(RELEASES) if old != SHIPPED else SHIPPED_LEVEL), "the level of the old version")
    before = level()
    machines.follow("upgrade.md", "Restart without downtime")
    machines.follow("upgrade.md", "1. Note the current level")
    machines.follow("upgrade.md", "2. Install the new version on one node at a time")
    machines.follow("upgrade.md", "Roll back")
    assert level() == before and (machines.machine(1) / "program").resolve() == Path(old).resolve()
    machines.run("on_node 1 'apt install /root/coordd-new.deb'")
    machines.follow("upgrade.md", "3. Raise the level")
    until(lambda: level() == SHIPPED_LEVEL, "the level rises")


def start(machines, old):
    """Starts three nodes of the old program with a key and a lock, and returns the lock's token."""
    for number in 1, 2, 3:
        (machines.machine(number) / "root" / "coordd-old.deb").symlink_to(Path(old).resolve())
        (machines.machine(number) / "root" / "coordd-new.deb").symlink_to(Path(SHIPPED).resolve())
    machines.run(START)
    if old == SHIPPED:
        machines.run("coordd init --endpoints 10.0.0.1:7400")
    wait_for_three_voters(machines)
    assert machines.request(1, "PUT", "/v1/kv/kept", "1")[0] == 201
    return machines.request(2, "POST", "/v1/locks/kept/acquire?ttl=1h")[2]["token"]


def check_kept(machines, token, network):
    wait_for_three_voters(machines, network)
    for number in 1, 2, 3:
        until(lambda number=number: machines.request(number, "GET", "/readyz")[0] == 200, "the node is ready")
        assert machines.request(number, "GET", "/v1/kv/kept")[0] == 200
        assert machines.request(number, "GET", f"/v1/locks/kept/check?token={token}")[0] == 200


def test_the_procedures_keep_keys_and_locks(tmp_path):
    old = LAST_RELEASE if Path(LAST_RELEASE).is_file() else SHIPPED
    with Machines(tmp_path, 4) as machines:
        check = partial(check_kept, machines, start(machines, old))
        upgrade(machines, old)
        check("127.1.0")
        for headings in ("Replace, add, remove and move nodes", "Replace a node"), ("Add a node", "Remove a node"):
            for heading in headings:
                machines.follow("replace-a-node.md", heading)
            check("127.1.0")
        machines.follow("replace-a-node.md", "Change addresses")
        check("127.1.1")
        machines.run("coordd backup monday.coordd")
        for page, heading in ("backup.md", "Restore"), ("recovery.md", "Recover from the loss of a majority"):
            cluster = machines.request(1, "GET", "/v1/cluster")[2]["cluster_id"]
            machines.follow(page, heading)
            check("127.1.1")
            assert machines.request(1, "GET", "/v1/cluster")[2]["cluster_id"] != cluster


@needs_released
def test_the_restart_of_all_nodes_keeps_keys_and_locks(tmp_path):
    old_level = SHIPPED_LEVEL - 2
    with Machines(tmp_path, 3) as machines:
        token = start(machines, RELEASES[old_level - 1])
        machines.run(f"for i in 1 2 3; do ssh root@10.0.0.$i \"echo 'max-level = {old_level}' >>/etc/coordd/coordd.conf\"; done")
        machines.follow("upgrade.md", "Restart all nodes")
        check_kept(machines, token, "127.1.0")
        until(lambda: machines.request(2, "GET", "/v1/cluster")[2]["level"] == SHIPPED_LEVEL, "the level rises")


@needs_released
def test_compose_sets_nothing_that_would_prevent_a_rollback():
    known = subprocess.check_output([LAST_RELEASE, "serve", "--help"], text=True)
    settings = re.findall(r"^  COORDD_(\w+): [^#]", (TOP / "deploy/docker-compose.yml").read_text(), re.MULTILINE)
    assert settings and not [name for name in settings if f"--{name.lower().replace('_', '-')}" not in known]


def test_the_metrics_and_alerts_that_the_pages_name_exist(tmp_path):
    with Node(tmp_path) as node:
        metrics = node.request("GET", "/metrics")[2]
    pages = "monitoring", "troubleshooting", "sizing", "architecture", "backup", "access"
    text = "".join((GUIDE / f"{page}.md").read_text() for page in pages)
    for name in set(re.findall(r"`(coordd_\w+)", text)):
        if "certificate_expiry" not in name:  # These exist only with certificates; process/test_tls.py checks them.
            assert f"# TYPE {name} " in metrics, name
    alerts = (Path(TOP) / "deploy" / "monitoring" / "alerts.yml").read_text()
    assert set(re.findall(r"`(Coordd\w+)`", text)) <= set(re.findall(r"alert: (\w+)", alerts))


def test_the_listed_log_messages_exist():
    rows = (GUIDE / "troubleshooting.md").read_text().split("## Log messages")[1].split("|---|---|\n")[1].splitlines()
    sources = "".join(path.read_text() for path in (Path(TOP) / "coordd").rglob("*.c"))
    sources = re.sub(r'"\s*\n\s*"', "", sources)  # The formatter splits long messages into several literals.
    messages = [text for row in rows for text in re.findall(r"`([^`]+)`", row.split("|")[1])]
    assert messages and not [text for text in messages if text not in sources]
