"""`coordd convert --to etcd`. Put another etcd and its etcdutl first in PATH to test their version."""

import random
import shutil
from contextlib import closing

import pytest

from tests.etcd.client import prefix_range
from tests.etcd.servers import EtcdNode, RealEtcd
from tests.etcd.snapshots import convert, restore, restore_for_etcd, save
from tests.etcd.users import PASSWORD, add_root, add_user, login
from tests.support.admin import admin_token_flags
from tests.support.etcd_access import ADMIN, as_admin, create_token
from tests.support.etcd_watches import events, put_together, watch

pytestmark = pytest.mark.skipif(not (shutil.which("etcd") and shutil.which("etcdctl")), reason="etcd is not installed")
ALL = {"key": b"\0", "range_end": b"\0"}


def etcd_from(snapshot):
    restore_for_etcd(snapshot, snapshot.parent / "etcd" / "data")
    return closing(RealEtcd(snapshot.parent / "etcd"))


def write_randomly(client, generator):
    """Returns the revisions. There are enough keys for two levels of branches."""
    leases = [0, 0, client.grant(900), client.call("LeaseGrant", ID=7, TTL=800).ID]
    revisions = [put_together(client, [b"many/%d/%d" % (n, m) for m in range(100)], bytes(400)) for n in range(12)]
    client.put(b"\xff\0" * 2048, generator.randbytes(200000))
    for _ in range(150):
        key, choice = b"app/%d" % generator.randrange(30), generator.random()
        if choice < 0.15:
            client.call("DeleteRange", **prefix_range(key))
        elif choice < 0.2:
            client.call("LeaseRevoke", ID=leases[2])
            leases[2] = client.grant(900)
        else:
            value = generator.randbytes(generator.choice([0, 9, 5000]))
            revisions.append(client.put(key, value, lease=generator.choice(leases)))
    return revisions


def describe(client, revisions):
    """Returns everything that a client can see, from the first of the revisions on."""
    assert "compacted" in client.error("Range", key=b"a", revision=revisions[0] - 1).message
    leases = [client.call("LeaseTimeToLive", ID=lease.ID, keys=True) for lease in client.call("LeaseLeases").leases]
    with watch(client, **ALL, start_revision=revisions[0] + 1, prev_kv=True) as stream:
        history = []
        while not history or history[-1].kv.key != b"last":
            history += stream.receive().events
    return {"keys": list(client.call("Range", **ALL).kvs), "history": history,
            "old": [list(client.call("Range", **prefix_range(b"app/"), revision=each).kvs) for each in revisions[::10]],
            "leases": {lease.ID: (lease.grantedTTL, sorted(lease.keys)) for lease in leases},
            "users": {name: list(client.call("UserGet", name=name).roles) for name in client.call("UserList").users},
            "roles": {name: list(client.call("RoleGet", role=name).perm) for name in client.call("RoleList").roles}}


def test_everything_survives_the_move_to_etcd_and_back(own_node, tmp_path):
    node = own_node()
    with node.grpc() as client:
        revisions = write_randomly(client, random.Random(1))[40:]
        client.call("Compact", revision=revisions[0])
        last = client.put(b"last")
        add_user(client, "app", prefix_range(b"app/"), {"key": b"flag"}, {"key": b"x", "range_end": b"\0"})
        add_user(client, "tenant", options={"no_password": True})
        expected = describe(client, revisions)
        add_root(client)
    expected["users"]["root"] = ["root"]

    def check(server):
        with login(server, "root", transport="grpc") as root, login(server, "app", transport="grpc") as app:
            for part, actual in describe(root, revisions).items():
                same = actual == expected[part]  # A difference would take pytest minutes to print.
                assert same, part
            assert app.error("Range", key=b"last").code == "PERMISSION_DENIED"
            return app.call("Range", key=b"flag").header.revision

    as_root = f"--user=root:{PASSWORD}", "--dial-timeout=60s"
    report = convert(save(node, tmp_path / "backup", *as_root), tmp_path / "etcd.db")
    assert f"keys: {len(expected['keys'])}, leases: 2, users: 3, roles: 2" in report and "warning" not in report
    with etcd_from(tmp_path / "etcd.db") as etcd:
        assert check(etcd) == last
        back = EtcdNode(tmp_path / "back")
        restore(save(etcd, tmp_path / "back.db", *as_root), back.data)
        with login(etcd, "root", transport="grpc") as root:  # This makes bbolt merge and free the pages.
            assert root.call("DeleteRange", **ALL).deleted == len(expected["keys"])
            root.call("Compact", revision=root.put(b"a"), physical=True)
            assert root.call("Defragment") and root.get(b"a").mod_revision == last + 2
    with back:
        assert check(back) > last and login(back, "app").call("LeaseRevoke", ID=7)


def test_a_revision_that_no_key_shows_is_kept(own_node, tmp_path):
    restored = EtcdNode(tmp_path / "restored")
    restore(save(own_node(), tmp_path / "first"), restored.data)
    with restored:
        revision = restored.gateway().call("Range", key=b"a").header.revision
        convert(save(restored, tmp_path / "backup"), tmp_path / "etcd.db")
    with etcd_from(tmp_path / "etcd.db") as etcd, etcd.grpc() as client:
        assert not client.call("Range", **ALL).kvs and client.put(b"a") == revision + 1 > 2**30


def test_native_keys_are_kept_and_the_rest_is_reported(own_node, tmp_path):
    node = own_node(*admin_token_flags(tmp_path, ADMIN))
    create_token(node, "app", {})
    as_admin(node, "POST", "/v1/locks/a/acquire?ttl=1h")
    as_admin(node, "PUT", "/v1/kv/timed?ttl=600500ms", "1")
    lease = as_admin(node, "POST", "/v1/leases?ttl=1h")["lease"]
    start = as_admin(node, "PUT", f"/v1/kv/again?lease={lease}", "1")["revision"]
    as_admin(node, "POST", "/v1/txn", {"then": [{"op": "kv.put", "key": "brief", "value": "1", "lease": lease},
                                                {"op": "lease.revoke", "id": lease},
                                                {"op": "kv.put", "key": "again", "value": "2"}]})
    report = convert(save(node, tmp_path / "backup", f"--user=root:{ADMIN}", "--dial-timeout=60s"), tmp_path / "etcd.db")
    for part in "keys: 2, leases: 1,", "native locks: 1\n", "access tokens: 1\n", "policies: 1\n", "will accept every client":
        assert part in report
    with etcd_from(tmp_path / "etcd.db") as etcd, etcd.grpc() as client:
        assert client.call("LeaseTimeToLive", ID=client.get(b"timed").lease).grantedTTL == 601
        with watch(client, **ALL, start_revision=start + 1) as stream:
            assert [(each.kv.key, each.kv.version) for each in events(stream, 4)] == [
                (b"again", 0), (b"again", 1), (b"brief", 1), (b"brief", 0)]
        assert client.put(b"again") and client.get(b"again").version == 2 and not client.get(b"brief")


def test_a_failure_leaves_no_file_and_replaces_none(node, tmp_path):
    backup, output, damaged = save(node, tmp_path / "backup"), tmp_path / "etcd.db", tmp_path / "damaged"
    damaged.write_bytes(backup.read_bytes()[:200])
    assert "--to must name" in convert(backup, output, code=2, to="consul")
    assert str(damaged) in convert(damaged, output, code=1)
    assert "cannot be read" in convert(tmp_path / "missing", output, code=1)
    assert "cannot be written" in convert(backup, tmp_path / "missing" / "etcd.db", code=1)
    assert "already exists" in convert(backup, backup, code=1)
    convert(backup, output)
    assert "is a snapshot of etcd" in convert(output, tmp_path / "again", code=1)
    assert set(tmp_path.iterdir()) == {backup, output, damaged} and output.stat().st_mode & 0o777 == 0o600
