"""Uses everything together, through an upgrade and a series of faults. README.md describes the options and the checks."""

import contextlib
import itertools
import os
import random
import time

import pytest

from tests.clients.driver import LANGUAGES, Driver, missing_tools
from tests.cluster.damage import REPAIRING
from tests.etcd.programs.control_plane import control_plane
from tests.etcd.programs.kubernetes import PACKAGES
from tests.etcd.programs.program import from_conda
from tests.soak import backlog, faults, workloads
from tests.soak.resources import Curves
from tests.soak.secured import SecuredCluster
from tests.soak.zookeeper import ZooKeeperClients
from tests.support.celery_workers import Site, secured_url
from tests.support.dns import Dns
from tests.support.kubernetes import deploy
from tests.support.mounts import mounted
from tests.support.releases import LAST_RELEASE, needs_released, run

pytestmark = [pytest.mark.campaign, needs_released]
DURATION_S = 60 * float(os.environ.get("TEST_SOAK_MINUTES", 60))
SEED = int(os.environ.get("TEST_SOAK_SEED", 1))
FAULTS_S = 0.4 * DURATION_S
DISCOVERY_CLIENTS = 300
SLOW, FILLED, DAMAGED = "n1", "n2", "n3"


@pytest.fixture
def cluster(tmp_path):
    with mounted(tmp_path / "disk", "2g") as disk:
        nodes = SecuredCluster(tmp_path / "cluster", proxied=True, **{FILLED: disk / "data"})
        for node in nodes.nodes.values():
            node.add_zookeeper_port()
        with run(LAST_RELEASE, nodes.launch):
            nodes.wait_ready()
            yield nodes


@pytest.fixture
def clients(cluster, tmp_path_factory):
    if reasons := list(filter(None, map(missing_tools, LANGUAGES))):
        pytest.skip(reasons[0])
    drivers = []
    token = cluster.new_token("app", "/kv/app/*", "/locks/app-*", "/queues/app-*", "/elections/app-*", "/groups/app-*")
    with contextlib.ExitStack() as stack:
        for name, language in LANGUAGES.items():
            directory = tmp_path_factory.mktemp(name)
            drivers += [stack.enter_context(Driver(*each, directory)) for each in language.drivers(directory).items()]
        yield [driver.client(cluster.urls, token=token, ca=cluster.authority.ca, timeout=60) for driver in drivers]


@pytest.fixture
def fleet(cluster, clients):
    token = cluster.new_token("fleet", "/groups/app-fleet")
    return [client.driver.client(cluster.urls, token=token, ca=cluster.authority.ca, timeout=60)
            for client in itertools.islice(itertools.cycle(clients), DISCOVERY_CLIENTS)]


@pytest.fixture
def zookeeper(cluster):
    with ZooKeeperClients(cluster) as clients:
        yield clients


@pytest.fixture
def kubernetes(cluster, tmp_path):
    certificate, key = cluster.authority.certificate("kube-apiserver")
    cluster.set_policy("cert:kube-apiserver", "/kv/*")
    urls = [f"https://127.0.0.1:{node.etcd_port}" for node in cluster.nodes.values()]
    flags = f"--etcd-cafile={cluster.authority.ca}", f"--etcd-certfile={certificate}", f"--etcd-keyfile={key}"
    with control_plane(from_conda(*PACKAGES), tmp_path, urls, *flags, kubelet_pause_s=3) as servers:
        deploy(servers[0])
        yield servers


@pytest.fixture
def celery(cluster, tmp_path):
    for queue in "celery", "mail":
        cluster.call("PUT", f"queues/shop.{queue}?retain_max=100")
    with Site(tmp_path, secured_url(cluster, "shop"), result_expires=300, result_backend_always_retry=True) as site:
        yield site


@pytest.fixture
def dns(cluster, tmp_path):
    with Dns(tmp_path, cluster.ports.values(), "--ca", cluster.authority.ca, "--token-file", cluster.admin_file,
             scheme="https") as server:
        yield server


def fill_history(cluster):
    """Writes more than the log and the history keep regardless of age."""
    writes = workloads.overwrite(cluster, "bulk", random.Random(SEED))
    for _ in range(400):
        next(writes)


def start_workloads(cluster, load, clients, kubernetes):
    fill_history(cluster)
    cluster.call("PUT", "kv/app/count", "0")
    load.add("large values", 2, workloads.overwrite(cluster, "large", random.Random(SEED)))
    load.add("kubernetes", 3, workloads.use_kubernetes(kubernetes, load.written))
    for client, producer in zip(clients, clients[1:] + clients[:1]):
        load.add(f"keys {client.driver.name}", 0.5, workloads.write_keys(client, load.written))
        load.add(f"lock {client.driver.name}", 0.5, workloads.contend(client, load))
        load.add(f"tasks {client.driver.name}", 1.5, workloads.run_tasks(cluster, producer, client))


def upgrade_and_set_limits(cluster, load, zookeeper):
    tasks = backlog.rounds(cluster)
    next(tasks)  # The old version stores the first backlog.
    faults.upgrade(cluster, load)
    load.add("backlog", 1, tasks)
    zookeeper.start(load)
    cluster.call("PUT", f"cluster/history?keep={min(DURATION_S / 4, 900):.0f}s")  # An hour's run has the default.
    load.add("team at its quota", 2, workloads.stay_at_quota(cluster))
    faults.diagnosed(cluster, load, "quota_full", "/quotas/team")


@pytest.mark.expects("storage_full", "outcome_unknown")
def test_everything_together(cluster, clients, fleet, zookeeper, kubernetes, celery, dns, tmp_path, request):
    print(f"\n{DURATION_S / 60:g} minutes, seed {SEED}")
    grants = workloads.Grants(clients)
    steps = [(upgrade_and_set_limits, zookeeper), *((faults.kill_leader, name) for name in cluster.nodes),
             (faults.lose_the_majority, grants, zookeeper), (faults.slow_link, SLOW),
             (faults.damage_disk, DAMAGED, random.Random(SEED)),
             *((faults.fill_disk, FILLED, leader, random.Random(SEED)) for leader in (FILLED, SLOW)),
             (faults.restore_elsewhere, tmp_path / "restored")]
    curves = Curves(cluster)
    request.addfinalizer(curves.print)
    with workloads.Load() as load:
        load.add("resource samples", 1, curves.record())
        start_workloads(cluster, load, clients, kubernetes)
        grants.take()
        load.add("celery", 2, workloads.use_celery(celery))
        load.add("dns", 1, workloads.resolve(dns, grants))
        load.add("discovery", 5, workloads.discover(cluster, fleet))
        for number, (step, *arguments) in enumerate(steps, 1):
            load.run_until(load.began + FAULTS_S * number / len(steps))
            load.log(step.__name__)
            step(cluster, load, *arguments)
            faults.recovered(cluster, load)
            grants.check()
            load.continues()
            zookeeper.check()
            workloads.check_holds(list(load.holds))
            workloads.check_writes(cluster, dict(load.written), list(load.holds))
        fill_history(cluster)  # The full disk has shortened it.
        load.log("the fault-free phase begins")
        start = time.monotonic()
        load.run_until(end := start + DURATION_S - FAULTS_S)
        load.continues()
        faults.recovered(cluster, load)
        faults.diagnosed(cluster, load, "quota_full", "/quotas/team")
        grants.release()
    zookeeper.check()
    workloads.check_holds(load.holds)
    workloads.check_writes(cluster, load.written, load.holds)
    print(f"Every node has all {len(load.written)} acknowledged keys, and none of {len(load.holds)} grants overlapped.")
    for name, node in cluster.nodes.items():
        log = node.log.read_text(errors="replace")
        assert log.count(REPAIRING) == (name == DAMAGED), f"{name} has repaired data that the test did not damage"
    curves.check_level(start, end)
