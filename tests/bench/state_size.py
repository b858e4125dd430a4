#!/usr/bin/env python3
"""Measures the state file of one node that stores Kubernetes pods, or random values of 4 to 6 KiB.

    tests/bench/state_size.py build/coordd /usr/bin/etcd

Each program gets the same values through etcd's JSON gateway. The pods are generated. They have the fields of a
Deployment's running pod, in protobuf's wire format, with managedFields as JSON, as an API server stores them."""

import argparse
import base64
import http.client
import json
import random
import socket
import subprocess
import tempfile
import time
import uuid
from pathlib import Path
from typing import Any

BATCH = 20
WORDS = ("account billing cache catalog checkout database endpoint export feature gateway history identity index kafka "
         "ledger metrics notify order payment profile queue region replica search session timeout tracing worker").split()
MAPS = {"labels", "annotations", "limits", "requests"}


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def protobuf(message: dict[str, Any]) -> bytes:
    """Numbers the fields by their position."""
    parts = []
    for tag, (name, field) in enumerate(message.items(), 1):
        if name in MAPS:
            field = [{"key": key, "value": value} for key, value in field.items()]
        for item in field if isinstance(field, list) else [field]:
            if isinstance(item, int):
                parts += [varint(tag << 3), varint(item)]
            else:
                data = item.encode() if isinstance(item, str) else protobuf(item)
                parts += [varint(tag << 3 | 2), varint(len(data)), data]
    return b"".join(parts)


def field_set(value: Any) -> dict[str, Any]:
    if isinstance(value, dict):
        return {"f:" + name: field_set(value[name]) for name in sorted(value)}
    if isinstance(value, list):
        return {'k:{"%s":"%s"}' % next(iter(item.items())): {".": {}, **field_set(item)} for item in value}
    return {}


def container(draw: random.Random, app: str) -> dict[str, Any]:
    probe = {"httpGet": {"path": "/healthz", "port": 8080, "scheme": "HTTP"}, "timeoutSeconds": 1, "periodSeconds": 10,
             "successThreshold": 1, "failureThreshold": 3}
    return {"name": app, "image": f"registry.example.com/{app}:{draw.randbytes(4).hex()}",
            "ports": [{"containerPort": 8080, "name": "http", "protocol": "TCP"}],
            "env": [{"name": "_".join(draw.sample(WORDS, 2)).upper(), "value": f"{draw.choice(WORDS)}:{draw.randrange(9999)}"}
                    for _ in range(draw.randrange(4, 22))],
            "resources": {"limits": {"cpu": "2", "memory": "1Gi"}, "requests": {"cpu": "250m", "memory": "512Mi"}},
            "livenessProbe": probe, "readinessProbe": probe, "terminationMessagePath": "/dev/termination-log",
            "imagePullPolicy": "IfNotPresent", "terminationMessagePolicy": "File"}


def pod(draw: random.Random) -> bytes:
    app, template, now = "-".join(draw.sample(WORDS, 2)), draw.randbytes(5).hex(), 1700000000 + draw.randrange(10**7)
    address, host = (socket.inet_ntoa(b"\x0a" + draw.randbytes(3)) for _ in range(2))
    uid, owner = (str(uuid.UUID(bytes=draw.randbytes(16))) for _ in range(2))
    main, volume = container(draw, app), "kube-api-access-" + draw.randbytes(3).hex()
    metadata: dict[str, Any] = {
        "generateName": f"{app}-{template}-", "labels": {"app.kubernetes.io/name": app, "pod-template-hash": template},
        "annotations": {"checksum/config": draw.randbytes(32).hex(), "prometheus.io/scrape": "true"},
        "ownerReferences": [{"uid": owner, "kind": "ReplicaSet", "name": f"{app}-{template}", "apiVersion": "apps/v1"}]}
    spec: dict[str, Any] = {
        "containers": [main], "restartPolicy": "Always", "terminationGracePeriodSeconds": 30, "dnsPolicy": "ClusterFirst",
        "serviceAccountName": app, "securityContext": {}, "schedulerName": "default-scheduler", "enableServiceLinks": 1}
    status: dict[str, Any] = {
        "phase": "Running", "hostIP": host, "podIP": address, "podIPs": [{"ip": address}], "startTime": now,
        "conditions": [{"type": kind, "status": "True", "lastProbeTime": "", "lastTransitionTime": now + draw.randrange(30)}
                       for kind in ("PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled")],
        "containerStatuses": {}}
    managed = [{"manager": manager, "operation": "Update", "apiVersion": "v1", "time": now, "fieldsType": "FieldsV1",
                "fieldsV1": json.dumps(field_set(fields), separators=(",", ":"))}
               for manager, fields in (("kube-controller-manager", {"metadata": metadata, "spec": spec}),
                                       ("kubelet", {"status": status}))]
    metadata.update(name=f"{app}-{template}-{draw.randbytes(3).hex()}", namespace=draw.choice(WORDS), uid=uid,
                    managedFields=managed)
    main["volumeMounts"] = {"name": volume, "readOnly": 1, "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount"}
    spec.update(nodeName=f"ip-{host.replace('.', '-')}.eu-west-1.compute.internal", preemptionPolicy="PreemptLowerPriority",
                volumes={"name": volume, "token": {"expirationSeconds": 3607, "path": "token"},
                         "configMap": {"name": "kube-root-ca.crt", "key": "ca.crt", "path": "ca.crt"},
                         "downwardAPI": {"path": "namespace", "apiVersion": "v1", "fieldPath": "metadata.namespace"}},
                tolerations=[{"key": "node.kubernetes.io/" + taint, "operator": "Exists", "effect": "NoExecute", "seconds": 300}
                             for taint in ("not-ready", "unreachable")])
    status.update(qosClass="Burstable", containerStatuses={
        "name": app, "state": {"running": {"startedAt": now}}, "ready": 1, "restartCount": 0, "image": main["image"],
        "imageID": f"registry.example.com/{app}@sha256:{draw.randbytes(32).hex()}",
        "containerID": "containerd://" + draw.randbytes(32).hex()})
    return b"k8s\0" + protobuf({"type": {"apiVersion": "v1", "kind": "Pod"},
                                "raw": {"metadata": metadata, "spec": spec, "status": status}})


def noise(draw: random.Random) -> bytes:
    return draw.randbytes(draw.randrange(4096, 6144))


def start(program: str, folder: str) -> tuple[subprocess.Popen[bytes], str]:
    listeners = [socket.create_server(("127.0.0.1", 0)) for _ in range(3)]
    client, peer, native = (f"127.0.0.1:{listener.getsockname()[1]}" for listener in listeners)
    for listener in listeners:
        listener.close()
    flags = ["serve", "--listen", native, "--peer-listen", peer, "--etcd-listen", client]
    if Path(program).name == "etcd":
        flags = [f"--listen-client-urls=http://{client}", f"--advertise-client-urls=http://{client}",
                 f"--listen-peer-urls=http://{peer}", f"--initial-advertise-peer-urls=http://{peer}",
                 f"--initial-cluster=default=http://{peer}"]
    return subprocess.Popen([program, *flags, "--data-dir", folder], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL), client


def transact(connection: http.client.HTTPConnection, operations: list[dict[str, Any]]) -> None:
    """Retries while the node is starting or busy."""
    for _ in range(300):
        try:
            connection.request("POST", "/v3/kv/txn", json.dumps({"success": operations}))
            response = connection.getresponse()
            failure = response.read().decode()
            if response.status == 200:
                return
        except OSError as error:
            failure = str(error)
            connection.close()
        time.sleep(0.1)
    raise SystemExit(f"a transaction failed: {failure}")


def measure(program: str, values: list[bytes], count: int) -> int:
    """Returns the size of the state file. Neither program shares bytes between values, so they may repeat."""
    draw, texts = random.Random(2), [base64.b64encode(value).decode() for value in values]
    with tempfile.TemporaryDirectory() as folder:
        process, address = start(program, folder + "/data")
        try:
            connection = http.client.HTTPConnection(address, timeout=60)
            for first in range(0, count, BATCH):
                keys = {i: f"/registry/pods/{draw.choice(WORDS)}/{draw.choice(WORDS)}-{draw.randbytes(5).hex()}-{i}"
                        for i in range(first, min(first + BATCH, count))}
                transact(connection, [{"request_put": {"key": base64.b64encode(key.encode()).decode(),
                                                       "value": texts[i % len(texts)]}} for i, key in keys.items()])
            connection.close()
        finally:
            process.terminate()
            process.wait()
        return sum(path.stat().st_blocks * 512 for path in Path(folder).rglob("*") if path.name in ("data.mdb", "db"))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="+", help="paths of coordd and etcd binaries")
    parser.add_argument("--count", type=int, default=150000, help="number of keys (default: 150000)")
    arguments = parser.parse_args()
    for name, generate in (("random", noise), ("pods", pod)):
        draw = random.Random(1)
        values = [generate(draw) for _ in range(3001)]
        print(f"{name}: {sum(len(values[i % len(values)]) for i in range(arguments.count)) >> 20} MiB of values")
        for program in arguments.programs:
            print(f"  {program}: {measure(program, values, arguments.count) >> 20} MiB", flush=True)


if __name__ == "__main__":
    main()
