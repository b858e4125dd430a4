"""Creates and scales a Deployment in a Kubernetes control plane."""

from tests.etcd.programs.control_plane import NODES

DEPLOYMENT, PODS = "/apis/apps/v1/namespaces/test/deployments/web", "/api/v1/namespaces/test/pods"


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
