"""A Kubernetes cluster whose store is coordd and whose only machine is the guest."""

import contextlib
import ctypes
import json
import os
from collections.abc import Iterator
from pathlib import Path

from tests.deploy.kubelet import guest, images
from tests.etcd.programs.kubernetes import PACKAGES, TOKEN, ApiServer
from tests.etcd.programs.program import Program, from_conda, run
from tests.support.node import Node

CLONE_NEWNET = 0x40000000
CONTROLLERS = ("statefulset,job,endpointslice,garbagecollector,disruption,serviceaccount,namespace,"
               "persistentvolume-binder,pvc-protection")
COREFILE = f""".:53 {{
    bind {guest.HOST}
    kubernetes cluster.local {{
        kubeconfig kubeconfig test
        ttl 30
    }}
    cache 30
}}
"""


@contextlib.contextmanager
def private_network() -> Iterator[None]:
    """Moves this thread into a new network namespace, which has routes only to the guest."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net", "rb") as original:
        if libc.unshare(CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "cannot create a network namespace")
        try:
            run("ip", "-batch", "-", stdin=f"""link set lo up
                tuntap add guest mode tap
                address add {guest.HOST}/24 dev guest
                link set guest up
                route add {guest.PODS} via {guest.GUEST}
                route add {guest.SERVICES} via {guest.GUEST}\n""")
            yield
        finally:
            libc.setns(original.fileno(), CLONE_NEWNET)


def add_volumes(api: ApiServer) -> None:
    api("POST", "/apis/storage.k8s.io/v1/storageclasses", {
        "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "provisioner": "kubernetes.io/no-provisioner", "allowVolumeExpansion": True, "volumeBindingMode": "WaitForFirstConsumer"})
    machine = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["guest"]}]}
    for number in range(guest.VOLUMES):
        api("POST", "/api/v1/persistentvolumes", {"metadata": {"name": f"volume-{number}"}, "spec": {
            "storageClassName": "local", "capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"],
            "local": {"path": f"/volumes/{number}"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [machine]}}}})


@contextlib.contextmanager
def kubernetes(directory: Path, servers: dict[str, str]) -> Iterator[dict[str, str]]:
    """Yields the environment in which kubectl and helm use the cluster."""
    programs, node, helm, dns = (from_conda(*packages) for packages in (
        PACKAGES, ["kubernetes-node=1.34.3"], ["kubernetes-helm=4.2.0"], ["coredns=1.8.4"]))
    guest.system()  # Nothing can be downloaded in the private network.
    with private_network(), contextlib.ExitStack() as stack:
        stack.enter_context(Node(directory / "store", "--etcd-listen", "127.0.0.1:2379"))
        api = stack.enter_context(ApiServer(
            programs, directory, ["http://127.0.0.1:2379"], "--bind-address=0.0.0.0", "--event-ttl=1h",
            "--kubelet-preferred-address-types=InternalIP", "--disable-admission-plugins=TaintNodesByCondition"))
        config = directory / "kubeconfig"
        config.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": f"https://{guest.HOST}:{api.port}",
                                                      "insecure-skip-tls-verify": True}}],
            "users": [{"name": "test", "user": {"token": TOKEN}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        machine = stack.enter_context(guest.boot(directory, node, config, images.build(servers, directory)))
        api.wait_ready()
        add_volumes(api)
        for name, *flags in (["kube-scheduler"],
                             ["kube-controller-manager", f"--controllers={CONTROLLERS}", "--flex-volume-plugin-dir=plugins"]):
            stack.enter_context(Program(directory / f"{name}.log", programs / name, f"--kubeconfig={config}", "--secure-port=0",
                                        "--leader-elect=false", *flags))
        (directory / "Corefile").write_text(COREFILE)
        stack.enter_context(Program(directory / "coredns.log", dns / "coredns"))
        machine.until(lambda: "KubeletReady" in str(api("GET", "/api/v1/nodes")), "the kubelet is ready", 600)
        yield {"PATH": f"{programs}:{helm}:{os.environ['PATH']}", "HOME": str(directory), "KUBECONFIG": str(config)}
