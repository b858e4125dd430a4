"""A member gets a snapshot although no disk has space for a second copy of the state."""

import contextlib
import itertools
import os
import random
import shutil
from pathlib import Path

from tests.support.cluster import STEADY, Cluster
from tests.support.full_disk import fills_a_disk
from tests.support.mounts import founding, mounted
from tests.support.node import until

pytestmark = fills_a_disk


def test_a_member_is_repaired_and_replaced_on_disks_that_are_mostly_full(tmp_path: Path) -> None:
    cluster, numbers, draw = Cluster(tmp_path, 3, *STEADY, "--log-keep-mb", "0"), itertools.count(), random.Random(1)
    with contextlib.ExitStack() as stack:
        for name in "n1", "n2", "n3":
            disk = stack.enter_context(mounted(tmp_path / f"disk-{name}", "160m"))
            cluster.make(name, *founding(cluster), data=disk / "data")
        stack.enter_context(cluster).make_leader("n1")
        leader, victim = cluster["n1"], cluster["n3"]
        for _ in range(180):  # With the log and the ballast, these take more than 70% of each disk.
            assert leader.request("PUT", f"/v1/kv/{next(numbers)}", draw.randbytes(520_000))[0] == 201

        def has_caught_up() -> bool:
            assert leader.request("POST", f"/v1/locks/{next(numbers)}/acquire?ttl=1h")[0] == 201
            return "installed a snapshot" in victim.log_text() and cluster.member("n3", "n1")["role"] == "follower"

        for harm in lambda data: os.truncate(next(data.glob("state-*/data.mdb")), 50_000_000), shutil.rmtree:
            cluster.kill9("n3")
            harm(victim.data)
            cluster.launch("n3")
            until(has_caught_up, "n3 votes again", pause_s=0.05)
            assert "cannot be received" not in victim.log_text()
        cluster.stop("n3")
        for _ in range(40):  # These writes fail their condition, so they move only the log past n3.
            assert leader.request("PUT", "/v1/kv/0?if_none_match=true", draw.randbytes(520_000))[0] == 412
        last = max(leader.data.glob("log/*.log"))
        until(lambda: leader.request("PUT", "/v1/kv/tick", "") and min(leader.data.glob("log/*.log")) >= last,
              "the log is trimmed", pause_s=0.1)
        cluster.launch("n3")
        until(has_caught_up, "n3 has replaced its outdated state", 60, pause_s=0.2)
        assert "no space for a snapshot beside it" in victim.log_text()
        usage = shutil.disk_usage(leader.data)
        assert usage.used > 0.7 * usage.total and "the disk is full" not in leader.log_text()
