"""No legal request stops a node, changes the term or costs a client its lock. See largest/README.md."""

import os
import shutil
from pathlib import Path

import pytest

from tests.cluster.largest import table
from tests.cluster.largest.cases import LARGE_STATES, example_cases
from tests.cluster.largest.specification import Specification
from tests.cluster.largest.trial import SmallCluster, Trial
from tests.etcd.messages import METHODS
from tests.support.node import Node, binary

from tests.cluster.largest import state_groups, state_keys, state_leases, state_lists, state_queues  # noqa: F401 (they add cases)

ALL = example_cases() + LARGE_STATES
SELECTED = set(os.environ.get("LARGEST_OPERATIONS", "").split()) or {name for case in ALL for name in case.operations}
# The sample has every operation with short bursts, and one case each for the work of an entry and of a burst.
SAMPLE = example_cases(copies=4) + [case for case in LARGE_STATES if case.name in ("dead_worker", "counting_keys")]
ETCD_KV = {f"etcd.{name}" for name, method in METHODS.items() if method.grpc_path.startswith("/etcdserverpb.KV/")}


@pytest.fixture(scope="module")
def specification(tmp_path_factory):
    with Node(tmp_path_factory.mktemp("node")) as node:
        return Specification(node.request("GET", "/v1/openapi.json")[2])


@pytest.fixture(scope="module")
def steps():
    measured = []
    yield measured
    path = Path(os.environ.get("LARGEST_TABLE") or Path(binary()).parent / "reports" / "largest.md")
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(table.markdown(measured))


@pytest.fixture
def small(request, spares):
    for cluster in spares.provide(request, lambda directory: SmallCluster(directory, 3)):
        yield cluster
        cluster.close()  # A case can leave gigabytes on the disk.
        for node in cluster.nodes.values():
            shutil.rmtree(node.data)


def test_every_operation_has_a_case(specification):
    covered = {name for case in ALL for name in case.operations}
    assert not specification.names - covered, "add these to tests/reference/example_scenarios.py"
    assert not SELECTED - covered, "LARGEST_OPERATIONS names operations that no case measures"
    grow_with_the_state = ETCD_KV | {name for name in specification.names if specification.is_paged(name)}
    assert not grow_with_the_state - {name for case in LARGE_STATES for name in case.operations}, (
        "these need a case in tests/cluster/largest/ that gives them their largest result")


def run(case, cluster, specification, steps):
    with Trial(cluster, specification, case.name, SELECTED, steps) as trial:
        try:
            case.run(trial)
        except BaseException:
            cluster.close()  # This ends the requests that still wait.
            print(*trial.faults, sep="\n")
            raise
        trial.finish()
    assert trial.measured & SELECTED == case.operations & SELECTED, "the case must name the operations that it measures"


def each_of(cases):
    return pytest.mark.parametrize("case", [pytest.param(case, id=case.name) for case in cases if case.operations & SELECTED])


@pytest.mark.timing
@each_of(SAMPLE)
def test_sample(case, small, specification, steps):
    run(case, small, specification, steps)


@pytest.mark.timing
@pytest.mark.campaign
@each_of(ALL)
def test_all(case, small, specification, steps):
    run(case, small, specification, steps)
