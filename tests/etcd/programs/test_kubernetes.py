"""A Kubernetes API server keeps its objects in the store. There are no controllers and no kubelets."""

import os

import pytest

from tests.etcd.programs.kubernetes import PACKAGES, ApiServer
from tests.etcd.programs.program import Mirror, from_conda
from tests.etcd.programs.stores import Coordd, Etcd, contents, move, move_back
from tests.support.authority import Authority
from tests.support.kubernetes import EVENTS, MAPS, check_compaction, config_map, next_events


@pytest.fixture(scope="module")
def programs():
    return from_conda(*PACKAGES)


def names(listing):
    return " ".join(item["metadata"]["name"] for item in listing["items"])


def create_objects(api):
    """Returns the first page of a list of them."""
    api.kubectl("create", "namespace", "test")
    for name in "abcde":
        api("POST", MAPS, config_map(name))
    assert api.request("POST", MAPS, config_map("a"))[1]["reason"] == "AlreadyExists"
    assert api.kubectl("get", "configmaps", "--chunk-size=2", "-o", "jsonpath={.items[*].metadata.name}") == "a b c d e"
    page = api("GET", f"{MAPS}?limit=2")
    assert (names(page), page["metadata"]["remainingItemCount"]) == ("a b", 3)
    return page["metadata"]


CHANGES = "MODIFIED c, DELETED d, ADDED f"


def change_objects(api):
    version = api("GET", f"{MAPS}/c")["metadata"]["resourceVersion"]
    api("PUT", f"{MAPS}/c", config_map("c", "second", resourceVersion=version))
    assert api.request("PUT", f"{MAPS}/c", config_map("c", "third", resourceVersion=version))[1]["reason"] == "Conflict"
    api.kubectl("delete", "configmap", "d")
    assert api.request("GET", f"{MAPS}/d")[0] == 404
    api("POST", MAPS, config_map("f", "x" * 2**20))  # This is the largest ConfigMap that Kubernetes allows.


def check_an_event_expires(api):
    api("POST", EVENTS, {"metadata": {"name": "brief"}, "involvedObject": {"namespace": "test"}})
    api.until(lambda: api.request("GET", f"{EVENTS}/brief")[0] == 404, "the event ends with its lease")


def check_failovers(api, store):
    """One watch stays open throughout. Each list must include the latest write, although it comes from the watch cache."""
    with api.open("GET", f"{MAPS}?watch=true&resourceVersion={api('GET', MAPS)['metadata']['resourceVersion']}") as watch:
        for name in store.failovers():
            api.until(lambda: api.request("POST", MAPS, config_map(name))[0] in (201, 409), f"a write while {name} is down")
            listing = api.until(lambda: (response := api.request("GET", MAPS))[0] == 200 and response[1], "a list")
            assert name in names(listing).split()
            assert next_events(watch, 1) == f"ADDED {name}"


def lists_from_cache(api):
    """Counts the consistent lists that the watch cache served. They depend on the store's progress notifications."""
    with api.open("GET", "/metrics") as response:
        return sum(int(line.split()[-1]) for line in response.read().decode().splitlines()
                   if line.startswith("apiserver_watch_cache_consistent_read_total") and 'success="true"' in line
                   and 'fallback="false"' in line)


def test_objects_lists_and_watches_through_failovers_and_a_restart(programs, store, tmp_path):
    with ApiServer(programs, tmp_path, store.urls) as api:
        api.wait_ready()
        page = create_objects(api)
        old_watch = f"{MAPS}?watch=true&resourceVersion={page['resourceVersion']}"
        with api.open("GET", old_watch) as watch:
            change_objects(api)
            assert next_events(watch, 3) == CHANGES
        check_an_event_expires(api)
        check_failovers(api, store)
        if isinstance(store, Coordd):  # The API server does not trust the progress notifications of Debian's etcd 3.4.23.
            assert lists_from_cache(api) > 0

    with ApiServer(programs, tmp_path, store.urls, "--watch-cache=false") as api:  # Every list and watch now reaches the store.
        api.wait_ready()
        assert names(api("GET", MAPS)) == "a b c e f n1 n2 n3"
        rest = api("GET", f"{MAPS}?limit=10&continue={page['continue']}")
        assert names(rest) == "c d e" and {item["data"]["value"] for item in rest["items"]} == {"first"}
        with api.open("GET", old_watch) as watch:
            assert next_events(watch, 3) == CHANGES
        api.kubectl("delete", "configmaps", "--all")
        assert names(api("GET", MAPS)) == ""


def test_objects_move_from_etcd_and_the_history_is_compacted(programs, real_etcd, store, tmp_path):
    compact_often = "--etcd-compaction-interval=5s"
    with ApiServer(programs, tmp_path, [real_etcd.etcd_url], compact_often) as api:
        api.wait_ready()
        create_objects(api)
        uids = [item["metadata"]["uid"] for item in api("GET", MAPS)["items"]]
        check_compaction(api)
    with real_etcd.grpc() as source, Mirror(tmp_path, real_etcd, store) as mirror:
        mirror.until(lambda: contents(store) == contents(source), "the keys are copied")
    store.call("DeleteRange", key=b"compact_rev_key")  # Its value is a revision of the old store.
    with ApiServer(programs, tmp_path, store.urls, compact_often) as api:
        api.wait_ready()
        assert [item["metadata"]["uid"] for item in api("GET", MAPS)["items"]] == uids
        change_objects(api)
        check_compaction(api)


@pytest.mark.skipif("TEST_REAL_ETCD" in os.environ, reason="only coordd has policies")
def test_tls_with_a_client_certificate_and_a_policy(programs, tmp_path):
    authority = Authority(tmp_path, "authority")
    certificate, key = authority.certificate("kube-apiserver")
    with Coordd(tmp_path, access_control=True, authority=authority) as store:
        store.set_policy("cert:kube-apiserver", {"/kv/*": ["read", "use", "manage"]})
        with ApiServer(programs, tmp_path, store.urls, f"--etcd-cafile={authority.ca}", f"--etcd-certfile={certificate}",
                       f"--etcd-keyfile={key}", "--etcd-compaction-interval=10s") as api:
            api.wait_ready()
            create_objects(api)
            change_objects(api)
            check_an_event_expires(api)
            check_failovers(api, store)
            check_compaction(api)
            assert lists_from_cache(api) > 0 and "permission denied" not in api.output()


def test_an_api_server_moves_from_etcd_and_back_without_a_restart(programs, tmp_path):
    def write_and_list(name):
        api.until(lambda: api.request("POST", MAPS, config_map(name))[0] in (201, 409), "a write succeeds")
        return api.until(lambda: (response := api.request("GET", MAPS))[0] == 200 and response[1], "a list")

    with Etcd(tmp_path) as etcd, ApiServer(programs, tmp_path, etcd.urls) as api:
        api.wait_ready()
        create_objects(api)
        with move(etcd) as store:
            write_and_list("x")
            change_objects(api)
            before = api("GET", MAPS)
            move_back(store, etcd)
        after = write_and_list("y")
        assert names(after) == "a b c e f x y" and after["items"][:-1] == before["items"]
        assert int(after["items"][-1]["metadata"]["resourceVersion"]) > int(before["metadata"]["resourceVersion"])
        check_an_event_expires(api)
