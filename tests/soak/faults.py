"""What happens to the cluster of the soak test while it is under load."""

import contextlib
import random
import time

from tests.cluster import damage
from tests.etcd.programs.program import run
from tests.soak.secured import SecuredCluster
from tests.soak.workloads import GRANT_TTL_S, check_writes
from tests.support.cluster_state import subjects
from tests.support.node import binary
from tests.support.releases import SHIPPED, SHIPPED_LEVEL, level, swap

FAULT_CODES = "no_leader", "member_down", "member_behind", "member_repairing", "disk_full", "storage_full"


def diagnosed(cluster, load, code, subject):
    for name in cluster.running():
        if name != subject:
            load.until(lambda: subject in subjects(cluster.view(name), code), f"{name} reports {code} for {subject}")
    load.log(f"the diagnosis reports {code} for {subject or 'the cluster'}")


def recovered(cluster, load):
    def reports_no_fault(name):
        view = cluster.view(name)
        return view and not any(subjects(view, code) for code in FAULT_CODES)

    cluster.wait_ready(*cluster.nodes)
    load.until(lambda: all(map(reports_no_fault, cluster.nodes)), "the diagnosis reports no fault")


def upgrade(cluster, load):
    assert cluster.wait_view()["level"] < SHIPPED_LEVEL
    for name in reversed(cluster.roles()):
        load.continues()
        swap(cluster, name, SHIPPED)
        load.log(f"{name} is upgraded")
    load.until(lambda: all(level(cluster, name) == SHIPPED_LEVEL for name in cluster.nodes), "the feature level rises")


def kill_leader(cluster, load, name):
    cluster.make_leader(name)
    cluster.kill9(name)
    diagnosed(cluster, load, "member_down", name)
    load.continues()
    cluster.launch(name)


def lose_the_majority(cluster, load, grants, zookeeper):
    """This is the only fault that may cost a healthy client its grants."""
    zookeeper.check()  # The outage must not hide an earlier loss.
    grants.release()
    with load.without_majority():
        cluster.kill9("n1", "n2")
        diagnosed(cluster, load, "no_leader", None)
        cluster.kill9("n3")
        cluster.launch()
        recovered(cluster, load)
        zookeeper.remember_sessions()
    grants.take()


def damage_disk(cluster, load, name, draw):
    """Damage to a free page is harmless, so it is repeated until the node repairs itself."""
    node, seen = cluster[name], set()

    def noticed():
        return damage.REPAIRING in node.log.read_text(errors="replace")

    def strike():
        for kind in ("flip", "zero", "misplace") * 2:
            with contextlib.suppress(FileNotFoundError, IndexError):  # A repair moves the files.
                path = damage.choose_file(node.data, "state", "running", draw)
                if not noticed():
                    damage.damage(path, kind, "state", b"", draw)
        load.continues()
        assert node.process.poll() is None, f"{name} has ended"
        if not noticed():  # A start verifies everything, and is quicker than the next scrub.
            cluster.kill9(name)
            cluster.launch(name)
            load.until(lambda: noticed() or cluster.ask(name, "GET", "/readyz")[0] == 200, f"{name} has verified its data")
        return noticed()

    def repaired():
        seen.update(each["code"] for each in cluster.wait_view()["problems"] if each["member"] == name)
        return "member_repaired" in seen

    assert not noticed(), f"{name} has repaired data that was not damaged"
    load.until(strike, f"{name} notices the damage")
    load.until(repaired, "the diagnosis reports the repair")
    load.log(f"the diagnosis has reported {', '.join(sorted(seen))} for {name}")


def slow_link(cluster, load, name):
    """A follower gets 20 Mbit/s with a round trip of 70 ms. It also has to catch up."""
    others = [other for other in cluster.nodes if other != name]
    cluster.make_leader(others[0])
    for other in others:
        for ends in (name, other), (other, name):
            cluster.proxy.set(*ends, delay_s=0.035, rate=2_500_000)
    for number in range(20):
        cluster.call("PUT", f"kv/slow/{number}", random.Random(number).randbytes(500_000), at=others[0])
    load.run_until(time.monotonic() + GRANT_TTL_S)
    load.continues()
    cluster.call("DELETE", "kv?prefix=slow/", at=name)
    cluster.proxy.heal()


def fill_disk(cluster, load, name, leader, draw):
    filler = cluster[name].data.with_name("filler")

    def is_reported(*codes):
        """Also takes the space that the node has freed meanwhile."""
        with contextlib.suppress(OSError), open(filler, "ab", buffering=0) as file:
            while True:
                file.write(bytes(1 << 20))
        view = cluster.view()
        return any(name in subjects(view, code) for code in codes)

    def is_full():
        """The node continues to work until new data has used up the free space inside its files."""
        cluster.call("PUT", f"kv/filler/{draw.getrandbits(64)}", draw.randbytes(1_000_000))
        return is_reported("disk_full")

    cluster.make_leader(leader)
    load.until(lambda: is_reported("disk_low", "disk_full"), f"the diagnosis reports the disk of {name}")
    load.until(is_full, f"the diagnosis reports disk_full for {name}")
    load.log(f"the diagnosis reports disk_full for {name}")
    load.run_until(time.monotonic() + GRANT_TTL_S)
    load.continues()
    load.until(is_full, f"the diagnosis still reports disk_full for {name}")
    filler.unlink()
    load.until(lambda: not cluster.call("DELETE", "kv?prefix=filler/")["more"], "the new data is deleted")


def restore_elsewhere(cluster, load, directory):
    written, holds, other = dict(load.written), list(load.holds), SecuredCluster(directory)
    run(binary(), "backup", directory / "backup", "--endpoints", ",".join(cluster.urls), "--ca", cluster.authority.ca,
        "--token-file", cluster.admin_file)
    run(binary(), "restore", directory / "backup", "--data-dir", other["n1"].data)
    with other:
        check_writes(other, written, holds)
        assert other.call("POST", "locks/restored/acquire?ttl=1m")["token"] > max(hold.token for hold in load.holds)
    load.log(f"the restored cluster has all {len(written)} keys that were acknowledged before the backup")
