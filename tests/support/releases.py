"""Runs nodes of the released versions, of this one and of an imagined next one, and compares their responses."""

import os
import re
from pathlib import Path

import pytest

from tests.support.node import until

RELEASES = os.environ.get("TEST_RELEASED", "").split(":")  # the first does what level 1 says, the next level 2
FIRST_RELEASE, LAST_RELEASE = RELEASES[0], RELEASES[-1]
NEXT, SHIPPED = os.environ.get("TEST_NEXT", ""), os.environ.get("TEST_COORDD", "")
SHIPPED_LEVEL = int(re.search(r"define COORDD_LEVEL (\d+)", (Path(__file__).parents[2] / "lib/coord/level.h").read_text())[1])
NEXT_LEVEL = SHIPPED_LEVEL + 1
LEVELS = range(1, len(RELEASES) + 1)
TOO_OLD = "too old for this cluster"
needs_released = pytest.mark.skipif(not Path(FIRST_RELEASE).is_file(),
                                    reason="the released version could not be built: no history here (see cluster.released)")


def run(program, start):
    """Calls start() so that the nodes it starts run that program."""
    before = os.environ["TEST_COORDD"]
    os.environ["TEST_COORDD"] = program
    try:
        return start()
    finally:
        os.environ["TEST_COORDD"] = before


def swap(cluster, name, program):
    """As an operator does it: may it stop, stop, start the other version, is it ready."""
    until(lambda: cluster.can_stop(name), f"{name} may stop", pause_s=0.02)
    cluster.stop(name)
    run(program, lambda: cluster.launch(name))
    cluster.wait_ready(name)


def restart_all(cluster):
    """Upgrades from an older release: every node stops before the first one starts with this version."""
    for name in cluster.running():
        cluster[name].stop()
    run(SHIPPED, cluster.start)


def level(cluster, name):
    return (cluster.view(name) or {}).get("level")


def launch(cluster, name, program, environment):
    cluster[name].environment = dict(environment)
    run(program, lambda: cluster.launch(name))
    cluster.wait_ready(name)


def restart(cluster, name, program, environment):
    until(lambda: cluster.can_stop(name), f"{name} may stop", pause_s=0.02)
    cluster.stop(name)
    launch(cluster, name, program, environment)


PASSING = {"expires_in_ms", "waited_ms", "oldest_ready_ms", "oldest_claimed_ms", "rates", "waiters", "waiter_count",
           "candidates", "candidate_count", "revision", "uptime_ms", "up_ms", "retry_after_ms"}


def changed(old, new, where=""):
    """What the new answer does not say as the old one did."""
    if isinstance(old, dict) and isinstance(new, dict):
        return [found for key in old if key not in PASSING
                for found in (changed(old[key], new[key], f"{where}.{key}") if key in new else [f"{where}.{key} is gone"])]
    if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        return [found for i, each in enumerate(old) for found in changed(each, new[i], f"{where}[{i}]")]
    return [] if old == new else [f"{where}: {old!r} became {new!r}"]
