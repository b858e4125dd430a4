"""The mutex, election and watch of etcd's own Go library. recipes.go checks them."""

from pathlib import Path

import pytest

from tests.etcd.programs.program import Program
from tests.support.go import go

EVERY_CLIENT = {f"{event} {name}" for event in ("locked", "elected") for name in ("ann", "bob", "cy")}


@pytest.fixture(scope="module")
def recipes(tmp_path_factory):
    program = tmp_path_factory.mktemp("go") / "recipes"
    go("build", "-o", program, "recipes.go", cwd=Path(__file__).parent)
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
