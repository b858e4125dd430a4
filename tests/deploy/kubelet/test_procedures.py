"""Runs the commands of deploy/kubernetes/README.md under a real kubelet. Each case continues from the previous one."""

import base64
import contextlib
import json
import os
import re
import shutil
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.deploy.conftest import code_blocks, https
from tests.deploy.kubelet.cluster import kubernetes
from tests.deploy.kubelet.guest import HOST
from tests.deploy.released_files import released_deploy
from tests.etcd.programs.program import Program
from tests.support.node import TOP, binary, until
from tests.support.releases import RELEASES, SHIPPED_LEVEL

OLD, NEW = "test.invalid/coordd:old", "test.invalid/coordd:new"


def manual(heading):
    return [block.replace("REGISTRY/coordd:TAG", NEW) for block in code_blocks("kubernetes/README.md", heading)]


class Operator:
    """A shell with the manual's functions, and a client of the Service."""

    def __init__(self, environment):
        self.environment, self.home, self.address = environment, Path(environment["HOME"]), None

    def __call__(self, script, fails=False):
        script = manual("Operating the cluster")[0] + script
        done = subprocess.run(["timeout", "600", "bash", "-euo", "pipefail", "-c", script], cwd=self.home, env=self.environment,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        assert bool(done.returncode) == fails, done.stdout + done.stderr
        return done.stdout + done.stderr if fails else done.stdout.strip()

    def connect(self):
        self.address = self("kubectl get service coordd -o jsonpath={.spec.clusterIP}")
        for name, content in json.loads(self("kubectl get secret coordd -o jsonpath={.data}")).items():
            (self.home / name).write_bytes(base64.b64decode(content))

    def request(self, method, path, body=None):
        return https(self.home, self.address, 7400, "admin", method, path, body, name="coordd")

    def call(self, *request):
        return until(lambda: (result := self.request(*request))[0] in (200, 201) and result[1], str(request), pause_s=1)

    def check(self, value="first", voters=3):
        """Waits for the voters, checks the test's key, and returns the cluster's level."""
        def complete():
            view = json.loads(self.call("GET", "/v1/cluster"))
            voting = [each["healthy"] and each["role"] in ("leader", "follower") for each in view["members"]]
            return voting == [True] * voters and view

        self.connect()
        level = until(complete, f"{voters} healthy voters", pause_s=1)["level"]
        assert value in self.call("GET", "/v1/kv/kept")
        return level


@pytest.fixture(scope="module")
def operator(tmp_path_factory):
    if os.geteuid() or not shutil.which("qemu-system-x86_64") or not Path(RELEASES[-1]).is_file():
        pytest.skip("this test needs root, QEMU and a build of the last release")
    with kubernetes(tmp_path_factory.mktemp("kubelet"), {"old": RELEASES[-1], "new": binary()}) as environment:
        shell = Operator(environment)
        shell(f"cp -r '{TOP}/deploy' .")
        yield shell


@contextlib.contextmanager
def undisturbed_clients(operator):
    """One client writes through the Service. Two hold locks, through the Service and through the pods' cached DNS names."""
    def write():
        last, longest = time.monotonic(), 0
        while not stopped.wait(0.3):
            status = operator.request("PUT", "/v1/kv/pulse", "x")[0]
            longest = max(longest, time.monotonic() - last)
            last = time.monotonic() if status in (200, 201) else last
        return longest

    def hold(name, hosts):
        endpoints = ",".join(f"https://{host}.default.svc:7400" for host in hosts)
        holder = stack.enter_context(Program(
            operator.home / f"{name}.log", "unshare", "--mount",
            "sh", "-ec", 'mount --bind resolv.conf /etc/resolv.conf; exec "$@"',
            "-", binary(), "lock", name, "--endpoints", endpoints, "--ca", "clients.pem", "--token-file", "admin-token",
            "--", "sh", "-c", "echo holding; exec cat"))
        holder.until(lambda: "holding" in holder.output(), "the lock is held")
        return holder

    stopped = threading.Event()
    (operator.home / "resolv.conf").write_text(f"nameserver {HOST}\nsearch cluster.local\noptions ndots:5\n")
    with contextlib.ExitStack() as stack:
        holders = hold("service", ["coordd"]), hold("pods", [f"coordd-{number}.coordd-nodes" for number in range(3)])
        writer = stack.enter_context(ThreadPoolExecutor()).submit(write)
        stack.callback(stopped.set)
        yield
        stopped.set()
        print(f"the longest time between two writes was {writer.result():.1f} s")
        assert writer.result() < 10 and [holder.process.poll() for holder in holders] == [None, None]


@pytest.fixture
def own_namespace(operator, request):
    """For a case that does not use the shared installation."""
    name = request.node.name.replace("_", "-")[:20].rstrip("-")
    operator(f"kubectl create namespace {name}; kubectl config set-context --current --namespace={name}")
    yield
    operator("""kubectl delete statefulset,job --all; kubectl delete pod --all --grace-period=1
        kubectl config set-context --current --namespace=default""")


def lose_all_volumes(operator):
    operator("kubectl delete pvc data-coordd-{0,1,2} --wait=false; kubectl delete pod coordd-{0,1,2} --grace-period=1")


def check_that_no_cluster_exists(operator):
    """A job that runs `coordd init` completes only after a cluster serves."""
    operator("for job in $(kubectl get jobs -o name); do kubectl wait --for=condition=Complete --timeout=5m $job; done")
    for number in range(3):
        health = f"kubectl exec coordd-{number} -- coordd health 2>&1 || true"
        until(lambda health=health: "has no data" in operator(health), f"coordd-{number} waits", 300, 2)


@pytest.mark.usefixtures("own_namespace")
def test_helm_creates_a_cluster_only_at_its_first_installation(operator):
    replace, _, init, move_away = manual("Replace lost volumes")
    install = f"helm install coordd deploy/helm/coordd --set image={NEW},minReadySeconds=0"
    operator(f"{install} --wait --timeout 9m")
    operator.connect()
    operator.call("PUT", "/v1/kv/kept", "first")
    operator("kubectl wait --for=condition=Complete --timeout=3m job/coordd-init")
    for commands in "kubectl delete pod coordd-{0,1,2} --grace-period=1", replace, move_away:
        operator(commands)
        operator.check()

    lose_all_volumes(operator)
    operator("helm upgrade coordd deploy/helm/coordd --reset-then-reuse-values; helm rollback coordd 1")
    check_that_no_cluster_exists(operator)
    assert "only the installation" in operator("kubectl logs job/coordd-init")
    operator(f"helm uninstall coordd; kubectl delete pod --all --grace-period=1; {install}")
    check_that_no_cluster_exists(operator)
    assert "Created cluster" in operator(init)
    operator.connect()
    until(lambda: operator.request("GET", "/v1/kv/kept")[0] == 404, "the cluster is empty", pause_s=1)


@pytest.mark.usefixtures("own_namespace")
def test_the_manifest_creates_a_cluster_only_with_its_secret(operator):
    install, ready = manual("The manifest")[0], "kubectl rollout status statefulset/coordd"
    operator(f"sed -i 's|image: coordd|image: {NEW}|' deploy/kubernetes/{{coordd,backup,init/job}}.yaml\n{install}{ready}")
    operator("kubectl wait --for=condition=Complete --timeout=3m job --all; kubectl delete job --all")
    operator("kubectl exec coordd-2 -- coordd put kept first")
    lose_all_volumes(operator)
    operator(install)
    check_that_no_cluster_exists(operator)
    operator(f"kubectl delete secret coordd-secure\n{install}{ready}")
    assert "first" not in operator("kubectl exec coordd-2 -- coordd get kept", fails=True)


def test_upgrade_from_the_released_chart_and_roll_back(operator, tmp_path):
    upgrade, roll_back, _ = manual("Upgrade and roll back")
    operator(f"helm install coordd {released_deploy(tmp_path)}/helm/coordd --set image={OLD},etcd=true")
    operator("kubectl rollout status statefulset/coordd")
    operator.connect()
    operator.call("PUT", "/v1/kv/kept", "first")
    for commands, image in (upgrade, NEW), (roll_back, OLD), (upgrade, NEW):
        operator(commands.replace("image=", "minReadySeconds=0,image="))
        assert operator.check() == len(RELEASES)
        assert operator("kubectl get pod coordd-{0,1,2} -o jsonpath={..spec.containers[0].image}").split() == [image] * 3


def test_an_update_and_an_eviction_do_not_disturb_clients(operator):
    def evict(pod, **options):
        body = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}})
        return operator(f"kubectl create --raw /api/v1/namespaces/default/pods/{pod}/eviction -f - <<<'{body}'", **options)

    operator.connect()
    with undisturbed_clients(operator):
        operator(manual("Upgrade and roll back")[2].replace("change ", "change label=updated,minReadySeconds=35,"))
        until(lambda: operator.check() == SHIPPED_LEVEL, "the level has risen", pause_s=1)
        members = json.loads(operator.call("GET", "/v1/cluster"))["members"]
        leader, follower, _ = (each["name"] for each in sorted(members, key=lambda each: each["role"] != "leader"))
        identify = f"kubectl get pod {leader} --ignore-not-found -o jsonpath={{.metadata.uid}}"
        evicted = operator(identify)
        evict(leader)
        assert "disruption budget" in evict(follower, fails=True)
        until(lambda: operator(identify) not in ("", evicted), "the pod is replaced", pause_s=2)
        operator(f"kubectl wait --for=condition=Ready --timeout=5m pod/{leader}")


def test_enlarge_the_disks(operator):
    pods = "kubectl get pod coordd-{0,1,2} -o jsonpath={.items[*].metadata.uid}"
    before = operator(pods)
    operator(manual("Enlarge the disks")[0].replace("change ", "change minReadySeconds=0,"))
    assert operator("kubectl get sts/coordd pvc/data-coordd-{0,1,2} -o jsonpath={..requests.storage}").split() == ["20Gi"] * 4
    assert operator(pods) == before


def test_rotate_every_secret(operator):
    accept, finish = manual("Rotate the secrets")
    operator.connect()
    assert "rotate accept" in operator("operate secrets ~/new-secrets; operate rotate switch ~/new-secrets", fails=True)
    operator(accept)
    assert "rotate switch" in operator("operate rotate finish ~/new-secrets", fails=True)
    operator.call("GET", "/v1/kv/kept")
    operator(finish + "cp new-secrets/clients.pem .")
    until(lambda: operator.request("GET", "/v1/kv/kept")[0] == 401, "the old token is revoked", 30, 1)
    refusal = operator("helm rollback coordd", fails=True)
    assert "replace the secrets in use" in refusal
    operator(re.search("kubectl delete secret .*pending-rollback", refusal)[0])
    operator.check()
    operator('for file in new-secrets/coordd/*; do cmp "$file" "${file##*/}"; done')


def test_restore_a_scheduled_backup(operator):
    download, restore = manual("Restore a backup")
    operator.connect()
    operator("kubectl create job first --from=cronjob/coordd-backup")
    operator("kubectl wait --for=condition=Complete --timeout=3m job/first")
    operator.call("PUT", "/v1/kv/kept", "second")
    operator(download)
    assert "is not stopped" in operator("operate restore backup.db", fails=True)
    operator(restore)
    operator.check("first")


def test_recover_from_one_survivor(operator):
    replace, recover, *_ = manual("Replace lost volumes")
    operator("kubectl delete pvc data-coordd-0 --wait=false\n"
             + replace.replace("pod coordd-2", "pod coordd-0 coordd-2 --grace-period=1"))
    stop, rest = recover.split("\n", 1)
    operator(stop)
    assert "changed no data" in operator("head -c 100 backup.db >cut.db; operate restore cut.db", fails=True)
    operator("operate recover coordd-0", fails=True)  # It has no data.
    operator(rest)
    operator.check()


def test_shrink_and_grow_again(operator):
    shrink, grow = manual("Shrink and grow")
    assert "would stop the members coordd-1 coordd-2" in operator("change replicas=1", fails=True)
    shrink, delete_volumes = shrink.split("&&")
    operator(shrink)
    operator.check(voters=1)
    assert "kubectl delete pvc data-coordd-1 data-coordd-2" in operator(grow, fails=True)
    operator(delete_volumes + grow)
    operator.check()


def test_no_update_starts_while_a_pod_is_down(operator):
    operator("kubectl create configmap coordd-maintenance --from-literal=state=stopped; kubectl delete pod coordd-0")
    assert "would lose the quorum" in operator("change label=new", fails=True)


def test_move_in_from_etcd(operator, tmp_path):
    url = "http://127.0.0.1:12379"
    with Program(tmp_path / "etcd.log", "etcd", "--listen-client-urls", url, "--advertise-client-urls", url):
        etcdctl = f"etcdctl --endpoints {url} --dial-timeout 60s --command-timeout 60s"
        operator(f"{etcdctl} put kept from-etcd; {etcdctl} snapshot save backup.db")
    operator(manual("Restore a backup")[1])
    operator.check("from-etcd")


def test_an_arbitrary_user_with_separate_certificates_and_a_backup_token(operator):
    """The test assigns the user as OpenShift would, and writes the Secrets as cert-manager would."""
    operator(f"""helm uninstall coordd; kubectl delete pod --all --grace-period=1
        kubectl create namespace platform; kubectl config set-context --current --namespace=platform
        for port in tls:clients peer:peers; do
            kubectl create secret generic coordd-${{port%:*}} \
                --from-file=tls.crt=${{port%:*}}.pem,tls.key=${{port%:*}}.key,ca.crt=${{port#*:}}.pem
        done
        helm template coordd deploy/helm/coordd --set image={NEW},replicas=1,openshift=true,init=true,skipCheck=true \
            --set podSecurityContext.runAsUser=1000680000,podSecurityContext.fsGroup=1000680000 \
            --set certManager.clientIssuer.name=a,certManager.peerIssuer.name=b,backup.tokenSecret=backup \
            --set 'backup.pipe=cat >/tmp/copy; coordd restore /tmp/copy --data-dir /tmp/data; echo "$WORD" >&2' \
            --set 'backup.env[0].name=WORD,backup.env[0].value=piped' >all.yaml""")
    objects = [text for text in (operator.home / "all.yaml").read_text().split("\n---\n") if "kind: Certificate" not in text]
    (operator.home / "all.yaml").write_text("\n---\n".join(objects))
    assert "piped" in operator("""kubectl apply -f all.yaml; kubectl rollout status statefulset/coordd
        kubectl exec coordd-0 -- coordd call policy.put backup 'rules:=[{"path": "/cluster/backup", "may": ["operate"]}]'
        kubectl exec coordd-0 -- coordd call token.create name=backup 'policies:=["backup"]' --field token >token
        kubectl create secret generic backup --from-file=token
        kubectl create job first --from=cronjob/coordd-backup; kubectl wait --for=condition=Complete --timeout=3m job/first
        kubectl logs job/first; kubectl delete statefulset coordd""")


def test_the_released_manifest_is_upgraded_with_the_open_one(operator, tmp_path):
    def apply(file, image):
        return f"sed -E 's|image: .*|image: {image}|' '{file}' | kubectl apply -f -\n"

    ready, folder = "kubectl rollout status statefulset/coordd\n", TOP / "deploy" / "kubernetes"
    secret = re.search(r"head -c .*", (folder / "open" / "README.md").read_text())[0]
    operator(f"kubectl create namespace plain; kubectl config set-context --current --namespace=plain\n{secret}")
    operator(apply(released_deploy(tmp_path) / "kubernetes" / "coordd.yaml", OLD) + ready)
    token = operator("kubectl exec coordd-0 -- coordd call lock.acquire kept ttl=1h --field token")
    renew = f"kubectl exec coordd-0 -- coordd call lock.renew kept token={token} --endpoints http://coordd.plain:7400"
    operator(apply(folder / "coordd.yaml", NEW))  # The operator takes the wrong file.
    until(lambda: "coordd-secure" in operator("kubectl get events --field-selector=reason=FailedMount"), "a pod waits", 300, 2)
    operator(renew)
    operator(apply(folder / "open" / "coordd.yaml", NEW) + ready + renew)


def test_upgrade_from_a_level_below_the_floor(operator, tmp_path):
    upgrade, level = manual("Upgrade from an older version")[0], SHIPPED_LEVEL - 2
    operator(f"""kubectl delete statefulset coordd --ignore-not-found
        kubectl create namespace older; kubectl config set-context --current --namespace=older
        helm install coordd {released_deploy(tmp_path)}/helm/coordd --set image={OLD},minReadySeconds=0,settings.max-level={level}
        kubectl rollout status statefulset/coordd; kubectl exec coordd-0 -- coordd put kept first""")
    assert f"settings.max-level={level}" in operator(f"change image={NEW}", fails=True)
    assert f"the cluster has level {level}" in operator(upgrade.splitlines()[1], fails=True)
    operator(upgrade)
    until(lambda: operator.check() == SHIPPED_LEVEL, "the level has risen", pause_s=1)
