"""`coordd restore` with snapshots of etcd. Put another etcd first in PATH to test its version."""

import random
import struct
import subprocess

import pytest

from tests.etcd import snapshots
from tests.etcd.client import prefix_range
from tests.etcd.conftest import start_real_etcd
from tests.etcd.servers import EtcdCluster, EtcdNode, environment_without_etcd_settings
from tests.etcd.snapshots import BRANCH, HISTORY, PAGE, database, delete, put, restore, save, with_hash
from tests.support.cluster import STEADY
from tests.support.etcd_watches import create, events, watch
from tests.support.node import binary, until

ALL = {"key": b"\0", "range_end": b"\0"}


@pytest.fixture
def etcd(tmp_path):
    (tmp_path / "etcd").mkdir()
    server = start_real_etcd(tmp_path / "etcd")
    yield server
    server.close()


def written(directory, data):
    (directory / "snapshot.db").write_bytes(data)
    return directory / "snapshot.db"


def restored(file):
    node = EtcdNode(file.parent / "node")
    node.report = restore(file, node.data)
    return node


def is_compacted(client, start):
    with client.stream("Watch", create(**ALL, start_revision=start)) as stream:
        return stream.receive().created and stream.receive().compact_revision > 0


def write_randomly(client, generator):
    leases = [0, 0, client.grant(), client.grant(10**9), *(client.call("LeaseGrant", ID=n, TTL=900).ID for n in (1, 2**20, -5))]
    keys = [b"%d/%d" % divmod(n, 8) for n in range(60)] + [b"\xff\0", b"k" * 4096]
    for _ in range(300):
        choice = generator.random()
        if choice < 0.08:
            client.call("DeleteRange", **prefix_range(b"%d/" % generator.randrange(8)))
        elif choice < 0.11:
            client.call("LeaseRevoke", ID=leases[2])
            leases[2] = client.call("LeaseGrant", ID=generator.choice([0, leases[2]]), TTL=800).ID
        else:
            client.call("Txn", success=[
                {"request_put": {"key": key, "value": generator.randbytes(generator.choice([0, 9, 200, 9000])),
                                 "lease": generator.choice(leases)}} for key in generator.sample(keys, generator.randint(1, 3))])
    return client.put(b"large", generator.randbytes(1400 * 1024))


def leases_of(client):
    views = (client.call("LeaseTimeToLive", ID=lease.ID, keys=True) for lease in client.call("LeaseLeases").leases)
    return {view.ID: (view.grantedTTL, sorted(view.keys)) for view in views}


def history(client, start, last):
    found = []
    with watch(client, **ALL, start_revision=start, prev_kv=True) as stream:
        while not found or found[-1].kv.mod_revision < last:
            found += stream.receive().events
    return found


@pytest.mark.parametrize("compacted", [0, 150])
def test_keys_leases_and_history_equal_those_of_etcd(etcd, tmp_path, compacted):
    with etcd.grpc() as old:
        last = write_randomly(old, random.Random(compacted))
        if compacted:
            old.call("Compact", revision=compacted, physical=True)
        with restored(save(etcd, tmp_path / "snapshot.db")) as node, node.grpc() as new:
            for at in 0, last, *range(compacted or 1, last, 7):
                assert new.call("Range", **ALL, revision=at).kvs == old.call("Range", **ALL, revision=at).kvs, at
            assert history(new, compacted + 1, last) == history(old, compacted + 1, last)
            assert leases_of(new) == leases_of(old)
            assert f"at revision {last}: {old.call('Range', **ALL).count} keys, 5 leases" in node.report
            if compacted:
                assert "compacted" in new.error("Range", **ALL, revision=compacted - 1).message
            for lease in leases_of(old):
                for client in old, new:
                    client.call("LeaseRevoke", ID=lease)
                assert new.call("Range", **ALL).kvs == old.call("Range", **ALL).kvs


def test_clients_continue_on_a_cluster_whose_members_were_all_restored(etcd, tmp_path):
    with etcd.grpc() as old:
        locked = old.put(b"lock", lease=(lease := old.grant()))
        last = old.put(b"other")
        file = save(etcd, tmp_path / "snapshot.db")
        lost = old.put(b"too late")
    cluster = EtcdCluster(tmp_path, 3, *STEADY)
    for name, member in cluster.nodes.items():
        restore(file, member.data, name)
    with cluster, cluster[cluster.followers()[0]].grpc() as new, watch(new, key=b"lock", start_revision=locked + 1) as quiet:
        with new.stream("LeaseKeepAlive", {"ID": lease}) as renewals:
            assert renewals.receive().TTL == 3600
        assert new.call("Range", **ALL).header.revision > lost
        assert is_compacted(new, lost + 1) and "compacted" in new.error("Range", **ALL, revision=lost).message
        assert new.call("Txn", compare=[{"key": b"lock", "target": 2, "mod_revision": locked},
                                        {"key": b"lock", "target": 4, "lease": lease}],
                        success=[{"request_put": {"key": b"lock", "lease": lease}}]).succeeded
        changed = events(quiet, 1)[0].kv
        assert (changed.create_revision, changed.version, changed.lease) == (locked, 2, lease) and changed.mod_revision > lost
        assert [event.kv for event in history(new, last + 1, changed.mod_revision)] == [changed]


def test_members_with_different_snapshots_of_one_revision_do_not_form_a_cluster(tmp_path):
    cluster = EtcdCluster(tmp_path, 2)
    for name, member in cluster.nodes.items():
        restore(written(tmp_path, with_hash(database([put(2, name.encode())]))), member.data, name)
    try:
        cluster.launch()
        until(lambda: "restored from a different backup" in cluster["n1"].log_text(), "n1 reports the difference")
    finally:
        for member in cluster.nodes.values():
            member.kill9()


def test_a_lease_that_is_not_renewed_expires(tmp_path):
    data = database([put(2, b"brief", lease=7), put(3, b"orphan", lease=8)], lease=[(b"7", snapshots.message(7, 2))])
    with restored(written(tmp_path, with_hash(data))) as node, node.grpc() as client:
        with watch(client, **ALL, start_revision=4, prev_kv=True) as stream:
            assert events(stream, 1)[0].prev_kv.lease == 7
        assert [(kv.key, kv.lease) for kv in client.call("Range", **ALL).kvs] == [(b"orphan", 8)]


def test_users_and_roles_are_imported(etcd, tmp_path):
    for command in ("user add root:secret", "role add app", "role grant-permission app readwrite /app/ --prefix",
                    "role grant-permission app read flag", "user add web:secret", "user grant-role web app", "auth enable"):
        subprocess.run(["etcdctl", "--endpoints", etcd.etcd_url, "--command-timeout=60s", *command.split()], check=True,
                       env=environment_without_etcd_settings())
    with restored(save(etcd, tmp_path / "snapshot.db", "--user=root:secret", "--dial-timeout=60s")) as node:
        for part in "at revision 1: 0 keys", "2 users and 2 roles", "etcd required authentication":
            assert part in node.report
        anonymous = node.gateway()
        assert "authentication failed" in anonymous.error("Authenticate", name="web", password="wrong").message
        web = node.gateway(token=anonymous.call("Authenticate", name="web", password="secret").token)
        assert web.put(b"/app/a") and not web.get(b"flag") and web.error("Put", key=b"flag").code == "PERMISSION_DENIED"
        assert "user name is empty" in anonymous.error("Range", key=b"/app/a").message


@pytest.mark.parametrize("users", [[], [(b"web", snapshots.message(b"web"))]])
def test_users_without_authentication_cause_a_warning(tmp_path, users):
    report = restored(written(tmp_path, with_hash(database([], authUsers=users)))).report
    assert ("warning: etcd had authentication disabled" in report) == bool(users), report


def test_names_cannot_control_the_terminal(tmp_path):
    report = restored(written(tmp_path, with_hash(database([], **snapshots.ACCESS)))).report
    assert r'user "eve\x1b[2J\x0a" was not imported' in report and "0 users and 1 role." in report


def many(change, count, at, **options):
    return [change(at, b"%05d" % n, sub=n, **options) for n in range(count)]


UNUSUAL = {  # Each has a database, the floor of its history, and its number of keys.
    "unfinished compaction": (lambda: database(HISTORY, [7, -1], 7), 7, 2),
    "bumped revision": (lambda: database([*HISTORY, (snapshots.revision(2**42), b"")], [7, -1], 2**42), 2**42, 2),
    "tombstone of a long key": (lambda: database([put(2, b"a"), delete(4, b"k" * 5000)], compacted=4), 4, 1),
    "key changed twice": (lambda: database([put(2, b"a"), delete(3, b"a"), put(3, b"a", sub=1), put(4, b"b")]), 3, 2),
    "very large revision": (lambda: database([*many(put, 64001, 2), delete(3, b"00007")]), 2, 64000),
}


@pytest.mark.parametrize("name", UNUSUAL)
def test_the_history_starts_after_what_cannot_be_replayed(tmp_path, name):
    build, floor, count = UNUSUAL[name]
    with restored(written(tmp_path, with_hash(build()))) as node, node.grpc() as client:
        assert f"the history after revision {floor}." in node.report
        assert client.call("Range", **ALL, count_only=True).count == count
        assert (last := client.put(b"new")) > floor
        assert is_compacted(client, floor) and history(client, floor + 1, last)[-1].kv.key == b"new"


def patched(offset, data):
    whole = database(HISTORY)
    return whole[:offset] + data + whole[offset + len(data):]


REJECTED = {
    "no hash": (lambda: database(HISTORY), "does not end with a hash"),
    "changed byte": (lambda: patched(600, b"x") + with_hash(database(HISTORY))[-32:], "does not match its SHA-256"),
    "meta page": (lambda: with_hash(patched(64, b"x")), "is damaged"),
    "cycle": (lambda: with_hash(patched(2 * PAGE, snapshots.node(2, BRANCH, [(b"a", 2)] * 20))), "is damaged"),
    "huge page": (lambda: with_hash(patched(2 * PAGE + 12, b"\xff" * 4)), "is damaged"),
    "value outside its page": (lambda: with_hash(patched(2 * PAGE + 28, struct.pack("<I", 2**32 - 1))), "is damaged"),
    "wrong order": (lambda: with_hash(database(HISTORY[::-1])), "is damaged"),
    "other program": (lambda: with_hash(database([], meta=None)), "is not an etcd snapshot"),
    "newer etcd": (lambda: with_hash(database([], meta=[(b"storageVersion", b"3.10.0")])), "has a newer format"),
    "high revision": (lambda: with_hash(database([put(2**62, b"a")])), "above 2^43"),
    "long key": (lambda: with_hash(database([put(2, b"\n" * 4097)])), r'\x0a"... is longer than 4 KiB; delete it'),
    "large value": (lambda: with_hash(database([put(2, b"a", bytes(1536 * 1024 + 1))])), '"a" has a value of more than'),
    "full lease": (lambda: with_hash(database(many(put, 10001, 2, lease=255), [255])), "00ff has more than 10,000 keys"),
}


@pytest.mark.parametrize("name", REJECTED)
def test_a_rejected_file_leaves_no_data(tmp_path, name):
    build, error = REJECTED[name]
    assert error in restore(written(tmp_path, build()), tmp_path / "data", code=1)
    assert {path.name for path in tmp_path.glob("data/*")} <= {"LOCK"}


def test_a_backup_of_imported_data_may_end_with_a_hash(tmp_path):
    with restored(written(tmp_path, with_hash(database(HISTORY, [7, -1])))) as node:
        subprocess.run([binary(), "backup", tmp_path / "backup", "--endpoints", f"http://127.0.0.1:{node.port}"], check=True)
    data, again = with_hash((tmp_path / "backup").read_bytes()), tmp_path / "again"
    again.mkdir()
    assert "has extra data" in restore(written(again, data[:-32] + bytes(32)), again / "data", code=1)
    with restored(written(again, data)) as node, node.grpc() as client:
        assert leases_of(client) == {7: (3600, []), -1: (3600, [b"b", b"c"])}


@pytest.mark.parametrize("version, code", [(b"3.7.0", 0), (b"3.8.0", 1)])
def test_the_newest_known_format_is_accepted(tmp_path, version, code):
    snapshot = written(tmp_path, with_hash(database([put(2, b"a")], meta=[(b"storageVersion", version)])))
    assert ("has a newer format" if code else "1 key") in restore(snapshot, tmp_path / "data", code=code)
