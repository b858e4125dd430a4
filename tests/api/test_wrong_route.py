"""A request with a wrong path or method learns the routes of its object."""

import re

import pytest


def routes(problem):
    return re.findall(r"([A-Z]+) (/\S+) \((\S+)\)", problem["detail"].replace("...}", "}"))


@pytest.mark.parametrize(("path", "status", "wanted", "unrelated"), [
    ("/v1/queues/q/tasks/1/renew", 404, "queue.extend", "queue.pause"),
    ("/v1/elections/e/release", 404, "election.resign", "election.list"),
    ("/v1/groups/g/members/m/renew", 404, "group.heartbeat", "group.pick"),
    ("/v1/locks/a/unlock", 404, "lock.release", "lock.list"), ("/v1/locks/a", 405, "lock.acquire", "lock.list"),
    ("/v1/locks/a/b/acquire", 404, "lock.acquire", "lock.list"), ("/v1/locks/a/acquire/", 404, "lock.acquire", "lock.list"),
    ("/v1/lock/a", 404, "lock.acquire", "lock.list"), ("/locks/a/acquire", 404, "lock.acquire", "lock.list"),
    ("/api/v2/queues", 404, "queue.list", "lock.list"), ("/v1/kv/a/b", 405, "kv.put", "kv.list")])
def test_the_error_lists_the_routes(node, path, status, wanted, unrelated):
    got, _, problem = node.request("POST", path)
    names = [name for _, _, name in routes(problem)]
    assert got == status and wanted in names and unrelated not in names


def test_the_guessed_verb_comes_first(node):
    assert routes(node.request("POST", "/v1/groups/g/join")[2])[0] == ("PUT", "/v1/groups/{group}/members/{id}", "group.join")


def test_every_route_of_an_object_is_listed(node):
    paths = node.request("GET", "/v1/openapi.json")[2]["paths"]
    objects = [path for path in paths if path.endswith("}")]
    assert len(objects) > 20
    for each in objects:
        status, _, problem = node.request("OPTIONS", re.sub(r"{\w+}", "1", each))
        expected = [(method.upper(), path) for path in paths if path.startswith(each) for method in paths[path]]
        assert status == 405 and sorted(route[:2] for route in routes(problem)) == sorted(expected)


@pytest.mark.parametrize("path", ["/health", "/v1/health", "/healthz/", "/ready", "/actuator/health"])
def test_a_guessed_health_path_names_the_real_ones(node, path):
    status, _, problem = node.request("GET", path)
    assert status == 404 and all(name in problem["detail"] for name in ("/healthz", "/readyz", "/livez"))


def test_an_unknown_collection_lists_the_collections_once(node):
    names = node.request("GET", "/v1/mutexes/a")[2]["detail"].partition("start with ")[2].partition(";")[0].split(", ")
    assert {"locks", "queues", "kv"} <= set(names) and len(set(names)) == len(names)
