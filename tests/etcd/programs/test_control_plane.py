"""A whole Kubernetes control plane runs a Deployment while the store fails over, and while it moves from etcd to coordd."""

import contextlib

from tests.etcd.programs.control_plane import control_plane
from tests.etcd.programs.kubernetes import PACKAGES
from tests.etcd.programs.program import from_conda
from tests.etcd.programs.stores import Etcd, contents, move
from tests.support.kubernetes import EVENTS, MAPS, check_compaction, config_map, deploy, next_events, scale


def delete_namespace(api, store):
    api("DELETE", "/api/v1/namespaces/test")
    api.until(lambda: api.request("GET", "/api/v1/namespaces/test")[0] == 404, "the namespace is deleted", 300)
    assert not [key for key in contents(store) if key.startswith(b"/registry/pods/")]


def cache_initializations(api):
    """A cache is initialized again whenever its watch cannot resume."""
    with api.open("GET", "/metrics") as response:
        return {line for line in response.read().splitlines() if line.startswith(b"apiserver_watch_cache_initializations_total")}


def test_a_deployment_scales_through_failovers(store, tmp_path):
    with control_plane(from_conda(*PACKAGES), tmp_path, store.urls, "--etcd-compaction-interval=20s") as (api, other):
        deploy(api)
        pods = scale(api, 20)
        for _ in store.failovers():
            before, pods = pods, scale(other, len(pods) + 20)
            assert before.keys() < pods.keys()
        assert scale(api, 5).keys() < pods.keys()
        check_compaction(api)
        delete_namespace(api, store)


def test_a_running_control_plane_moves_from_etcd(tmp_path):
    with Etcd(tmp_path) as etcd, contextlib.ExitStack() as later, \
            control_plane(from_conda(*PACKAGES), tmp_path, etcd.urls, "--event-ttl=60s") as (api, other):
        deploy(api)
        pods = scale(api, 20)
        settings = api("POST", MAPS, config_map("settings"))
        version, caches = settings["metadata"]["resourceVersion"], cache_initializations(other)
        api("POST", EVENTS, {"metadata": {"name": "old"}, "involvedObject": {"namespace": "test"}})
        with other.open("GET", f"{MAPS}?watch=true&fieldSelector=metadata.name=settings&resourceVersion={version}") as watch:
            store = later.enter_context(move(etcd))
            assert store.call("Range", key=b"/registry/events/test/old").kvs[0].lease
            assert pods.items() < scale(api, 40).items()
            api("PUT", f"{MAPS}/settings", config_map("settings", "moved", resourceVersion=version))
            assert next_events(watch, 1) == "MODIFIED settings"
        for _, count in zip(store.failovers(), (10, 30, 20)):
            scale(other, count)
        api.until(lambda: api.request("GET", f"{EVENTS}/old")[0] == 404, "the event ends with the lease that etcd granted")
        assert caches and cache_initializations(other) == caches
        delete_namespace(api, store)
