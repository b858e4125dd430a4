"""Three containers on their good and bad days: what was acknowledged is there afterwards, and no lock has two holders."""

import os
import signal

import pytest

from tests.deploy.conftest import IMAGE, PORTS, PROJECT, code_blocks, docker, inspect, run
from tests.support.bare_system import RELEASE, VERSION, needs_release
from tests.support.node import until

NETWORK = f"{PROJECT}_default"


@pytest.fixture
def kept(compose):
    """A lock that is held from before the test until its end."""
    status, _, grant = compose.request("n1", "POST", "/v1/locks/kept/acquire?ttl=1h&owner=before&wait=10s")
    assert status == 201, grant
    yield
    for name in PORTS:
        assert compose.request(name, "GET", f"/v1/locks/kept/check?token={grant['token']}")[0] == 200, name
    assert compose.request("n1", "POST", f"/v1/locks/kept/release?token={grant['token']}")[0] == 200


def kill9(compose, *names):
    """As when the process dies: `docker kill` would count as stopped by hand, and nothing would start it again."""
    pids = [inspect(compose.container(name), ".State.Pid") for name in names]
    for name, pid in zip(names, pids):
        inside = docker("exec", compose.container(name), "readlink", "/proc/self/ns/pid")
        if not os.path.exists(f"/proc/{pid}") or os.readlink(f"/proc/{pid}/ns/pid") != inside:
            pytest.skip("the engine's processes are not this machine's: they cannot be killed from here")
    for pid in pids:
        os.kill(pid, signal.SIGKILL)


def restarts(compose):
    return {name: inspect(compose.container(name), ".RestartCount") for name in PORTS}


def test_the_image_is_small(engine):
    assert inspect(IMAGE, ".Size") < 100e6


@pytest.mark.skipif("TEST_COMMIT" not in os.environ, reason="tests/deploy/run.sh tells what the image was built of")
def test_it_says_what_it_was_built_of(engine):
    assert docker("run", "--rm", IMAGE, "version").endswith(f" ({os.environ['TEST_COMMIT']})")


@pytest.mark.campaign
def test_one_node_alone_at_another_port(engine):
    node = docker("run", "-d", "-e", "COORDD_LISTEN=:7500", IMAGE)
    try:
        until(lambda: inspect(node, ".State.Health.Status") == "healthy", "it is healthy", 120, 0.2)
    finally:
        docker("rm", "-f", "-v", node)


def test_a_single_container_generates_its_token(engine):
    commands = code_blocks("README.md", "A single container")[0]
    start, read = commands.replace("-p 127.0.0.1:7400:7400 -v coordd:/data", "").splitlines()
    node = docker(*start.split()[1:])
    try:
        until(lambda: inspect(node, ".State.Health.Status") == "healthy", "it is healthy", 120, 0.2)
        token, log = docker(*read.split()[1:]), run("sh", "-c", f"docker logs {node} 2>&1")
        assert read.replace("exec coordd", "exec CONTAINER") in log and token not in log
        docker("exec", f"-eCOORDD_ACCESS_TOKEN={token}", node, "coordd", "put", "a", "b")
        pytest.raises(AssertionError, docker, "exec", node, "coordd", "get", "a").match("credential")
    finally:
        docker("rm", "-f", "-v", node)


def test_a_new_cluster_is_closed_and_logs_no_token(compose):
    for name in PORTS:
        for path in "/v1/locks", "/v1/snapshot", "/metrics":
            assert compose.ask(name, "GET", path, anonymous=True)[0] == 401, (name, path)
    token, log = compose("exec", "-T", "n1", "cat", "/etc/coordd/admin-token"), compose("logs")
    assert token == compose.read_token() and token not in log and "cat /etc/coordd/admin-token" in log
    assert "n3" in compose("run", "--rm", "-T", "--no-deps", "init", "coordd status")


def test_the_zookeeper_port_can_be_added(engine, compose):
    settings = compose("-f", str(compose.files[0].with_name("docker-compose.zookeeper.yml")), "config")
    assert settings.count("COORDD_ZOOKEEPER_LISTEN") >= 3
    assert "127.0.0.1:2183:2181" in settings and "127.0.0.1:7420:7400" in settings


def test_ports_can_be_chosen(engine, compose, monkeypatch):
    monkeypatch.setenv("N1_PORT", "7500")
    assert "127.0.0.1:7500:7400" in compose("config")


def test_a_lock_through_each_node(compose):
    tokens = []
    for name in PORTS:
        status, _, grant = compose.request(name, "POST", "/v1/locks/deploy/acquire?ttl=30s&owner=alice")
        assert status == 201, grant
        tokens.append(grant["token"])
        other = "n1" if name == "n3" else "n3"
        assert compose.request(other, "POST", "/v1/locks/deploy/acquire?ttl=30s&owner=bob")[0] == 423
        assert compose.request(other, "POST", f"/v1/locks/deploy/release?token={grant['token']}")[0] == 200
    assert tokens == sorted(set(tokens))


def test_a_container_may_next_to_nothing(compose):
    container = compose.container("n1")
    status = docker("exec", container, "cat", "/proc/1/status")
    for line in ("Uid:\t7400\t7400\t7400\t7400", "CapEff:\t0000000000000000", "CapBnd:\t0000000000000000", "NoNewPrivs:\t1"):
        assert line in status, status
    assert "Read-only file system" in docker("exec", container, "sh", "-c", "touch /usr/x 2>&1 || true")
    files = "/data", "/etc/coordd/cluster-secret", "/etc/coordd/admin-token"
    assert docker("exec", container, "stat", "-c", "%a %u", *files) == "700 7400\n600 7400\n600 7400"


def test_others_in_its_network_reach_it_by_name(compose):
    docker("run", "--rm", "--network", NETWORK, IMAGE, "health", "--endpoints", "http://n2:7400")


@pytest.mark.parametrize("whose", ["leader", pytest.param("follower", marks=pytest.mark.campaign)])
def test_a_killed_node_comes_back(compose, load, kept, whose):
    leader, before = compose.leader(), restarts(compose)
    victim = leader if whose == "leader" else next(name for name in PORTS if name != leader)
    load.goes_on()
    kill9(compose, victim)
    load.goes_on()
    until(lambda: restarts(compose)[victim] > before[victim], "the engine starts it again", 120, 0.1)
    compose.wait_healthy()


@pytest.mark.campaign
def test_all_are_killed_at_once(compose, load, kept):
    before = restarts(compose)
    kill9(compose, *PORTS)
    until(lambda: all(restarts(compose)[name] > before[name] for name in PORTS), "the engine starts them again", 120, 0.1)
    compose.wait_healthy()


@pytest.mark.campaign
def test_all_are_restarted_at_once(compose, load, kept):
    compose("restart")
    compose.wait_healthy()


@pytest.mark.campaign
def test_a_node_is_cut_off(compose, load, kept):
    """The other two go on; it comes back at another address."""
    victim = compose.leader()
    container = compose.container(victim)
    address = f'(index .NetworkSettings.Networks "{NETWORK}").IPAddress'
    before = inspect(container, address)
    load.goes_on()
    docker("network", "disconnect", NETWORK, container)
    load.goes_on()
    taker = docker("run", "-d", "--rm", "--network", NETWORK, IMAGE)
    try:
        docker("network", "connect", "--alias", victim, NETWORK, container)
        assert inspect(container, address) != before
        compose.wait_healthy()
        load.goes_on()
    finally:
        docker("rm", "-f", "-v", taker)


@pytest.mark.campaign
def test_a_lost_volume(compose, load, kept):
    compose("rm", "-s", "-f", "n3")
    docker("volume", "rm", f"{PROJECT}_n3")
    load.goes_on()
    compose.up("n3")
    load.goes_on()
    compose("stop", "n1")
    load.goes_on()  # with the new n3 for a quorum
    compose.up("n1")


@pytest.mark.campaign
def test_who_has_no_quorum_is_unhealthy(compose, kept):
    compose("stop", "n1", "n2")
    until(lambda: inspect(compose.container("n3"), ".State.Health.Status") == "unhealthy", "n3 is unhealthy", 120, 0.2)
    compose("start", "n1", "n2")
    compose.wait_healthy()


@pytest.mark.campaign
def test_another_image_node_by_node(compose, load, kept):
    """What deploy/README.md says of an upgrade."""
    old = docker("image", "inspect", "-f", "{{.Id}}", IMAGE)
    docker("build", "-q", "-t", IMAGE, "-", input=f"FROM {IMAGE}\nLABEL upgraded=yes\n")
    try:
        for name in PORTS:
            load.goes_on()
            compose("up", "-d", "--no-build", "--no-deps", name)
            compose.wait_healthy()
        assert all(inspect(compose.container(name), ".Config.Labels.upgraded") == "yes" for name in PORTS)
    finally:
        docker("tag", old, IMAGE)


@pytest.mark.campaign
def test_down_and_up_at_other_addresses(compose, load, kept, tmp_path):
    compose("down")
    other = tmp_path / "network.yml"
    other.write_text("networks: {default: {ipam: {config: [{subnet: 10.77.0.0/24}]}}}\n", encoding="utf-8")
    compose.files.append(other)
    compose.up()
    assert docker("exec", compose.container("n1"), "hostname", "-I").startswith("10.77.0.")


@needs_release
@pytest.mark.campaign
def test_a_node_runs_from_the_image_of_the_release(compose, kept, monkeypatch, tmp_path):
    ready, archive = f"coordd:{VERSION}", tmp_path / "image.tar"
    run("skopeo", "copy", f"oci-archive:{RELEASE}/coordd-{VERSION}-image.oci.tar", f"docker-archive:{archive}:{ready}")
    docker("load", "-i", str(archive))
    with monkeypatch.context() as patch:
        patch.setenv("COORDD_IMAGE", ready)
        pytest.raises(AssertionError, compose, "build").match(f"docker pull {ready}")
        compose.up("n1")
        assert inspect(compose.container("n1"), ".Config.Image") == ready
    compose.up("n1")
