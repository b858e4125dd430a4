"""The mutex, election and watch of etcd's own Go library. recipes.go checks them."""

import os
from pathlib import Path

import pytest

from tests.etcd.programs.program import Program
from tests.support.go import go
from tests.support.toolchains import directory_of

EVERY_CLIENT = {f"{event} {name}" for event in ("locked", "elected") for name in ("ann", "bob", "cy")}


@pytest.fixture(scope="module", params=["3.5", "3.7"])
def recipes(request, tmp_path_factory):
    program = tmp_path_factory.mktemp("go") / "recipes"
    module, toolchain = "go.mod", None
    if request.param == "3.7":
        if os.environ.get("TEST_REAL_ETCD") or not (newest := directory_of("go", "newest")):
            pytest.skip("clientv3 3.7 needs the newest Go, and rejects Debian's etcd")
        module, toolchain = "current/go.mod", newest / "go"
    go("build", "-modfile", module, "-o", program, "recipes.go", cwd=Path(__file__).parent, program=toolchain)
    return program


def test_the_mutex_and_the_election_exclude_each_other_client_through_failovers(recipes, store, tmp_path):
    with Program(tmp_path / "recipes.log", recipes, *store.hosts) as program:
        def wait_for_every_client():
            start = len(program.output())
            program.until(lambda: EVERY_CLIENT <= set(program.output()[start:].splitlines()), "every client has had a turn")

        wait_for_every_client()
        for _ in store.failovers():
            wait_for_every_client()
        program.process.stdin.close()
        assert program.process.wait(120) == 0
        assert int(store.call("Range", key=b"counter").kvs[0].value) == program.output().count("locked ")
