"""Creates and watches objects in a Kubernetes control plane."""

import json

from tests.etcd.programs.control_plane import NODES

DEPLOYMENT, PODS = "/apis/apps/v1/namespaces/test/deployments/web", "/api/v1/namespaces/test/pods"
MAPS, EVENTS = "/api/v1/namespaces/test/configmaps", "/api/v1/namespaces/test/events"


def config_map(name, value="first", **metadata):
    return {"metadata": {"name": name, **metadata}, "data": {"value": value}}


def next_events(watch, count):
    events = [json.loads(watch.readline()) for _ in range(count)]
    return ", ".join(f"{event['type']} {event['object']['metadata'].get('name', event)}" for event in events)


def check_compaction(api):
    old = api("GET", "/api/v1/namespaces")["metadata"]["resourceVersion"]
    path = f"/api/v1/namespaces?resourceVersion={old}&resourceVersionMatch=Exact"
    api.until(lambda: api.request("GET", path)[0] == 410, "the API server has compacted the old revision")


def deploy(api):
    api.kubectl("create", "namespace", "test")
    api.kubectl("create", "deployment", "web", "--image=web.invalid/web")


def scale(api, count):
    """Returns the resource version of each pod, once exactly that many are ready."""
    def pods():
        ready = api.request("GET", DEPLOYMENT)[1]["status"]
        items = api.request("GET", PODS)[1].get("items", [])
        return isinstance(ready, dict) and ready.get("readyReplicas") == len(items) == count and items

    body = {"metadata": {"name": "web", "namespace": "test"}, "spec": {"replicas": count}}
    api.until(lambda: api.request("PUT", f"{DEPLOYMENT}/scale", body)[0] == 200, "the Deployment is changed")
    running = api.until(pods, f"{count} pods are ready", 300)
    assert {pod["spec"]["nodeName"] for pod in running} <= set(NODES)
    return {pod["metadata"]["uid"]: pod["metadata"]["resourceVersion"] for pod in running}
