"""A cluster in which one member has a small disk."""

import random
from contextlib import contextmanager

from tests.support.cluster import Cluster
from tests.support.mounts import founding, mounted
from tests.support.node import until

VALUE = random.Random(1).randbytes(500_000)


@contextmanager
def without_small_member(tmp_path, size="200m", *flags):
    """Yields a cluster whose member n3 has a small disk and is down."""
    with mounted(tmp_path / "disk", size) as disk:
        cluster = Cluster(tmp_path, 3, "--log-keep-mb", "16", *flags)
        cluster.make("n3", *founding(cluster), data=disk / "data")
        with cluster:
            cluster.make_leader("n2")
            cluster.kill9("n3")
            # A leader that has just heard from n3 would write its snapshot while the state is still small.
            cluster.make_leader("n1")
            yield cluster


def write(cluster, keys):
    for key in keys:
        until(lambda key=key: cluster["n1"].request("PUT", f"/v1/kv/{key}", VALUE)[0] < 300, "the write succeeds")
