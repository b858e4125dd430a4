"""Traefik reads its routes from the store, and follows their changes through a watch."""

import pytest

from tests.etcd.programs.program import Program, fetch, from_conda
from tests.support.cluster import free_ports

HEADER = "traefik/http/middlewares/mark/headers/customResponseHeaders/X-Mark"
ROUTE = {"rule": "Path(`/app`)", "service": "noop@internal", "middlewares/0": "mark"}


@pytest.mark.parametrize("kind", ["store", "guarded_store"])
def test_routes_follow_the_keys_through_failovers(request, kind, tmp_path):
    traefik = from_conda("traefik=3.7.1") / "traefik"
    store, (port,) = request.getfixturevalue(kind), free_ports(1)
    flags = [f"--entrypoints.web.address=127.0.0.1:{port}", f"--providers.etcd.endpoints={','.join(store.hosts)}"]
    if kind == "guarded_store":
        flags += ["--providers.etcd.username=traefik",
                  f"--providers.etcd.password={store.add_user('traefik', 'traefik', may=['read'])}"]
    store.put(HEADER, "first")
    for key, value in ROUTE.items():
        store.put(f"traefik/http/routers/app/{key}", value)

    def mark():
        with fetch(f"http://127.0.0.1:{port}/app") as response:
            return response.headers.get("X-Mark", response.status)

    with Program(tmp_path / "traefik.log", traefik, "--global.checknewversion=false", "--global.sendanonymoususage=false",
                 *flags) as program:
        program.until(lambda: mark() == "first", "Traefik serves the route")
        for name in store.failovers():
            store.put(HEADER, name)
            program.until(lambda: mark() == name, f"Traefik sees a change while {name} is down")
        store.call("DeleteRange", key=b"traefik/http/routers/", range_end=b"traefik/http/routers0")
        program.until(lambda: mark() == 404, "Traefik removes the route")
