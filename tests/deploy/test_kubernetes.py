"""deploy/kubernetes without a kubelet: a real API server takes the manifest, and containers made as it says are a cluster."""

import base64
import json
import os
import re
import subprocess

import pytest

from tests.deploy.conftest import IMAGE, PROGRAMS, code_blocks, docker, https, inspect, run
from tests.support.node import BROKEN, TOP, Client, until
from tests.support.prometheus import IMAGE as PROMETHEUS, all_up, prometheus_image  # noqa: F401

MANIFEST = TOP / "deploy" / "kubernetes" / "open" / "coordd.yaml"
NETWORK = "coordd-test-pods"
SERVER = ["--server=https://127.0.0.1:6443", "--insecure-skip-tls-verify", "--token=token"]
NAMES = ["coordd-0", "coordd-1", "coordd-2"]

pytestmark = [pytest.mark.campaign, pytest.mark.skipif(
    not (PROGRAMS / "kube-apiserver").exists(), reason="no kube-apiserver: tests/deploy/run.sh installs one where micromamba is")]


def kubectl(*words, **options):
    return run(str(PROGRAMS / "kubectl"), *SERVER, *words, **options)


@pytest.fixture(scope="module")
def api(tmp_path_factory):
    """An API server with its etcd, on loopback."""
    place = tmp_path_factory.mktemp("kubernetes")
    run("openssl", "genrsa", "-out", str(place / "key"), "2048")
    (place / "tokens").write_text("token,admin,admin,system:masters\n", encoding="ascii")
    commands = [
        ["etcd", "--data-dir", place / "etcd"],
        ["kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
         f"--cert-dir={place}/certificates", f"--token-auth-file={place}/tokens", "--service-cluster-ip-range=10.0.0.0/24",
         f"--service-account-key-file={place}/key", f"--service-account-signing-key-file={place}/key",
         "--service-account-issuer=https://127.0.0.1"]]
    with open(place / "log", "wb") as log:
        running = [subprocess.Popen([PROGRAMS / command[0], *command[1:]], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
                   for command in commands]
    try:
        until(lambda: kubectl("get", "--raw", "/readyz", check=False) == "ok", f"the API server is ready: {place}/log", 120, 0.5)
        yield
    finally:
        for process in running:
            process.kill()
            process.wait()


@pytest.fixture(scope="module")
def stateful_set(api):
    """As the API server has it, with all defaults."""
    kubectl("apply", "--validate=strict", "-f", str(MANIFEST))
    return json.loads(kubectl("get", "statefulset", "coordd", "-o", "json"))["spec"]


def test_the_api_server_finds_errors(api):
    text = MANIFEST.read_text(encoding="utf-8").replace("readinessProbe", "readynessProbe")
    with pytest.raises(AssertionError, match="unknown field.*readynessProbe"):
        kubectl("apply", "--dry-run=server", "--validate=strict", "-f", "-", input=text)


def test_the_secret_is_made_as_the_readme_says(api):
    commands = re.search(r"head -c .*", MANIFEST.with_name("README.md").read_text(encoding="utf-8"))[0]
    run("bash", "-euo", "pipefail", "-c", commands.replace("kubectl", " ".join([str(PROGRAMS / "kubectl"), *SERVER])), cwd=TOP)
    secret = json.loads(kubectl("get", "secret", "coordd", "-o", "json"))["data"]["cluster-secret"]
    assert len(base64.b64decode(secret)) == 45


class Pods:
    """What a kubelet would make of the template: containers."""

    def __init__(self, spec, secret):
        self.service, self.pod, self.secret = spec["serviceName"], spec["template"]["spec"], secret
        self.container = self.pod["containers"][0]
        assert spec["replicas"] == len(NAMES)

    def environment(self, name):
        # Docker assigns the address only at the start, so the container's name takes its place.
        fields, values = {"metadata.name": name, "metadata.namespace": "default", "status.podIP": name}, {}
        for row in self.container["env"]:
            value = row.get("value") or fields[row["valueFrom"]["fieldRef"]["fieldPath"]]
            values[row["name"]] = re.sub(r"\$\((\w+)\)", lambda match: values[match[1]], value)
        return values

    def start(self, name):
        user = self.pod["securityContext"]
        assert self.container["securityContext"] == {
            "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]}, "allowPrivilegeEscalation": False}
        places = {mount["name"]: mount["mountPath"] for mount in self.container["volumeMounts"]}
        docker("run", "-d", "--name", name, "--network", NETWORK, "--network-alias", f"{name}.{self.service}",
               "--network-alias", f"{self.service}.default.svc", "--network-alias", "coordd.default.svc",
               "--read-only", "--cap-drop", "ALL", "--security-opt", "no-new-privileges",
               "--user", f"{user['runAsUser']}:{user['runAsGroup']}", "-v", f"{name}:{places['data']}",
               "-v", f"{self.secret}:{places['secret']}:ro",
               *[f"-e{key}={value}" for key, value in self.environment(name).items()],
               self.container["image"])

    def run_job(self):
        """Runs the container of the job in deploy/kubernetes/init."""
        job = json.loads(kubectl("create", "--dry-run=server", "-o", "json", "-f", str(MANIFEST.parents[1] / "init/job.yaml")))
        (container,) = job["spec"]["template"]["spec"]["containers"]
        docker("run", "--rm", "--network", NETWORK, "--read-only",
               *[f"-v{self.secret}:{mount['mountPath']}:ro" for mount in container.get("volumeMounts", [])],
               *[f"-e{row['name']}={row['value']}" for row in container["env"]], container["image"], *container["args"],
               timeout=120)

    def address(self, name):
        return inspect(name, f'(index .NetworkSettings.Networks "{NETWORK}").IPAddress')

    def can_stop(self, name):
        token = self.environment(name).get("COORDD_ADMIN_TOKEN_FILE", "")
        return docker("exec", f"-eCOORDD_TOKEN_FILE={token}", name, "coordd", "call", "cluster.can_stop", f"node={name}",
                      "--field", "can_stop", check=False) == "true"

    def probe(self, name, which):
        """As the kubelet asks: by address."""
        probe = self.container[which]["httpGet"]
        port = next(port["containerPort"] for port in self.container["ports"] if port["name"] == probe["port"])
        try:
            with Client(port, self.address(name), timeout_s=5) as client:
                return client.request("GET", probe["path"])[0]
        except BROKEN:
            return 0

    def before_stop(self, name, limit_s=120.0):
        """Runs the hook, and returns False if it is still waiting after the limit. A hook that gives up fails the test."""
        try:
            docker("exec", name, *self.container["lifecycle"]["preStop"]["exec"]["command"], timeout=limit_s)
        except subprocess.TimeoutExpired:
            return False
        return True


def test_its_pods_are_a_cluster(engine, stateful_set, tmp_path):
    tmp_path.chmod(0o755)
    (tmp_path / "cluster-secret").write_text("0123456789abcdef0123", encoding="ascii")
    (tmp_path / "cluster-secret").chmod(0o444)
    check_cluster(Pods(stateful_set, tmp_path), lambda: docker("exec", "coordd-0", "coordd", "init", timeout=120))


@pytest.mark.usefixtures("prometheus_image")
def test_its_pods_are_a_cluster_with_tls_and_access_control(engine, stateful_set, tmp_path):
    commands = code_blocks("kubernetes/README.md", "The manifest")[0].replace("~", "$HOME").replace("$HOME", str(tmp_path))
    secrets, job = tmp_path / "coordd-secrets", code_blocks("kubernetes/README.md", "Monitor the cluster")[1]
    function = f'kubectl() {{ {PROGRAMS}/kubectl {" ".join(SERVER)} "$@"; }}; export -f kubectl\n'
    run("bash", "-euo", "pipefail", "-c", function + commands.replace("operate.sh", "operate.sh -n default"), cwd=TOP)
    spec = json.loads(kubectl("get", "statefulset", "coordd", "-o", "json"))["spec"]
    source, = [volume["secret"] for volume in spec["template"]["spec"]["volumes"]]
    mounted = tmp_path / "mounted"
    mounted.mkdir()
    mounted.chmod(0o755)
    for name, content in json.loads(kubectl("get", "secret", source["secretName"], "-o", "json"))["data"].items():
        (mounted / name).write_bytes(base64.b64decode(content))
        (mounted / name).chmod(source["defaultMode"])
        os.chown(mounted / name, 0, spec["template"]["spec"]["securityContext"]["fsGroup"])

    pods = Pods(spec, mounted)

    def check_access():
        for host in ("coordd.default.svc", "coordd-1.coordd-nodes"):
            client = ["exec", "-eCOORDD_TOKEN_FILE=", "coordd-0", "coordd", "call", "lock.list",
                      "--endpoints", f"https://{host}:7400"]
            docker(*client, "--token-file", "/etc/coordd/admin-token")
        with pytest.raises(AssertionError, match="credential"):
            docker(*client)
        with_exec = function.replace("{ ", '{ [ "$1" != exec ] || { docker exec "$2" "${@:6}"; return; }; ', 1)
        run("bash", "-euc", with_exec + "bash deploy/kubernetes/operate.sh coordd metrics-token coordd-metrics", cwd=TOP)
        (files := tmp_path / "prometheus").mkdir()
        (files / "token").write_bytes(base64.b64decode(kubectl("get", "secret/coordd-metrics", "-ojsonpath={.data.token}")))
        (files / "clients.pem").write_bytes((secrets / "clients.pem").read_bytes())
        for name in NAMES:
            until(lambda name=name: https(secrets, pods.address(name), 7400, None, "GET", "/metrics", name="coordd")[0] == 401,
                  f"the metrics of {name} are protected")
        check_prometheus(job, files)

    check_cluster(pods, pods.run_job, check_access)


def check_prometheus(job, files):
    """Runs Prometheus with the given job and credentials until it has scraped all pods."""
    (files / "prometheus.yml").write_text("global: {scrape_interval: 1s}\n" + job, encoding="utf-8")
    try:
        docker("run", "-d", "--name", "coordd-test-prometheus", "--network", NETWORK, "-p", "127.0.0.1:9090:9090", "--user", "0",
               "-v", f"{files}:/etc/coordd-client:ro", PROMETHEUS, "--config.file=/etc/coordd-client/prometheus.yml")
        until(all_up, "Prometheus scrapes all pods", 120, 0.2)
    finally:
        docker("rm", "-f", "-v", "coordd-test-prometheus", check=False)


def check_cluster(pods, create, check_more=lambda: None):
    """Checks the probes and the preStop hook, also while a node is missing."""
    assert pods.container["image"] == IMAGE

    def all_ready():
        until(lambda: all(pods.probe(name, "readinessProbe") == 200 for name in NAMES), "all are ready", 120, 0.2)

    docker("network", "create", NETWORK)
    try:
        for name in NAMES:
            pods.start(name)
        create()
        all_ready()
        docker("run", "--rm", "--network", NETWORK, IMAGE, "health", "--endpoints", "http://coordd.default.svc:7400")
        docker("run", "--rm", "--network", NETWORK, IMAGE, "health", "--endpoints", "http://coordd-1.coordd-nodes:7400")
        assert pods.before_stop("coordd-0")
        check_more()

        # A volume is lost with its node: whoever is to stop meanwhile waits for the new one.
        docker("rm", "-f", "coordd-2")
        docker("volume", "rm", "coordd-2")
        until(lambda: not pods.can_stop("coordd-1"), "the cluster notices that coordd-2 is gone", 120, 0.1)
        assert not pods.before_stop("coordd-1", limit_s=9) and pods.probe("coordd-1", "livenessProbe") == 200
        pods.start("coordd-2")
        assert pods.before_stop("coordd-1")
        all_ready()
    finally:
        docker("rm", "-f", *NAMES, check=False)
        docker("volume", "rm", *NAMES, check=False)
        docker("network", "rm", NETWORK)
